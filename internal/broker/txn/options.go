package txn

import (
	"strconv"
	"time"

	"github.com/klamm/klamm/internal/foundation/config"
)

// OptionsFrom returns the options for a broker's configuration. get returns the effective value of a key.
func OptionsFrom(get func(name string) string) Options {
	ms := func(key string) time.Duration {
		n, _ := strconv.ParseInt(get(key), 10, 64) // checked when it was set
		return time.Duration(n) * time.Millisecond
	}
	return Options{MaxTimeout: ms("transaction.max.timeout.ms"), Expiration: ms("transactional.id.expiration.ms")}
}

// KeyAbortHanging is the key that decides when transactions are aborted that no coordinator knows.
const KeyAbortHanging = "klamm.transaction.hanging.abort.ms"

// KeyVerify is the key that decides whether brokers check the partitions of transactions.
const KeyVerify = "transaction.partition.verification.enable"

// ConfigKeys returns the configuration keys of transactions. Those of their topic are in package coordinator.
func ConfigKeys() []config.Key {
	return []config.Key{
		{Name: "transaction.max.timeout.ms", Scope: config.Broker, Kind: config.Int, Default: "900000", Check: config.Positive(),
			Doc: "The longest transaction.timeout.ms that a producer may ask for, in milliseconds. A transaction that takes longer than its timeout is aborted."},
		{Name: KeyAbortHanging, Scope: config.Broker, Kind: config.Long, Default: "0", Check: config.AtLeast(0),
			Doc: "How long in milliseconds after it was found a transaction that its coordinator does not know is aborted, unless it may have been committed. With 0, it stays until klamm txn abort --hanging ends it, and readers of committed records wait."},
		{Name: KeyVerify, Scope: config.Broker, Kind: config.Boolean, Default: "true", Update: config.ClusterWide,
			Doc: "Whether a broker asks the transaction coordinator if a partition belongs to the transaction, before it accepts the first records. Without that, late records of clients before Kafka 4.0 can begin a transaction that nobody ends."},
		{Name: "transactional.id.expiration.ms", Scope: config.Broker, Kind: config.Int, Default: "604800000", Check: config.Positive(),
			Doc: "How long in milliseconds an unused transactional id is remembered."},
	}
}
