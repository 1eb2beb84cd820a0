package sim

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/kgotxn"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// accountsTopic is compacted, and written in transactions. It has one partition.
	accountsTopic = "accounts"
	// agedProducers is how many transactional ids begin a few epochs before their last.
	agedProducers = 12
	// lastClientEpoch is the highest producer epoch that a client gets.
	lastClientEpoch = math.MaxInt16 - 1
	// accountsTimeout is the timeout of transactions in the accounts topic.
	accountsTimeout = 3 * time.Second
	// deleted is the value of a key that has none.
	deleted = 0
)

// accounts is what a client has written to the accounts topic. It uses each key only for a few seconds, so that no later record
// hides one that should be gone.
type accounts struct {
	possible map[string][]int64 // the values that each key may have: several if the outcome of a commit is unknown
}

func newAccounts() *accounts { return &accounts{possible: map[string][]int64{}} }

func accountsProducer(i int) string { return fmt.Sprint("teller", i) }

// ageProducers writes records to __transaction_state that leave transactional ids only a few epochs, because using up 32,766 takes too
// long. They count once the coordinators have read their logs again.
func (a *accounts) ageProducers(l *load) error {
	const topic, partitions = "__transaction_state", 2
	cl := l.client("ager", kgo.ClientID("__admin_client"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite())
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for kadm.NewClient(cl).FindTxnCoordinators(ctx, accountsProducer(0)).Error() != nil && ctx.Err() == nil { // it creates the topic
		time.Sleep(100 * time.Millisecond)
	}
	var records []*kgo.Record
	for i := range agedProducers {
		key, value := wire.TransactionLogKey{TransactionalId: accountsProducer(i)}, wire.NewTransactionLogValue()
		value.ProducerId, value.ProducerEpoch = 1<<40+int64(i), lastClientEpoch-int16((int(l.seed)+i)%4)
		value.TransactionTimeoutMs, value.TransactionPartitions = int32(accountsTimeout.Milliseconds()), nil
		value.TransactionStartTimestampMs, value.TransactionLastUpdateTimestampMs = -1, time.Now().UnixMilli()
		hash := int32(0) // as Java hashes strings
		for _, c := range key.TransactionalId {
			hash = 31*hash + c
		}
		records = append(records, &kgo.Record{
			Topic:     topic,
			Partition: (hash & math.MaxInt32) % partitions,
			Key:       key.Append([]byte{0, 0}, 0),
			Value:     value.Append([]byte{0, 1}, 1),
		})
	}
	return cl.ProduceSync(ctx, records...).FirstErr()
}

// write runs transactions until ctx ends, with one transactional id after another.
func (a *accounts) write(ctx, patience context.Context, l *load) {
	r := rand.New(rand.NewPCG(l.seed, 180))
	for life := 0; ctx.Err() == nil; life++ {
		cl := l.client(fmt.Sprint("teller.", life), kgo.TransactionalID(accountsProducer(life%agedProducers)), kgo.TransactionTimeout(accountsTimeout),
			kgo.ProducerLinger(0), kgo.ProduceRequestTimeout(5*time.Second), kgo.DefaultProduceTopic(accountsTopic))
		for n := 4 + r.IntN(5); n > 0 && ctx.Err() == nil && a.transact(patience, l, cl, r); n-- {
			time.Sleep(time.Duration(r.IntN(400)) * time.Millisecond)
		}
		cl.Close()
		time.Sleep(100 * time.Millisecond)
	}
}

// transact writes and deletes some keys in a transaction, which it commits, aborts or lets time out. It returns false if the
// client cannot go on.
func (a *accounts) transact(ctx context.Context, l *load, cl *kgo.Client, r *rand.Rand) bool {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	_, epoch, err := cl.ProducerID(ctx)
	if err != nil || cl.BeginTransaction() != nil {
		return false
	}
	changes := map[string]int64{}
	var records []*kgo.Record
	for range 1 + r.IntN(4) {
		key := fmt.Sprint("account", l.now()/int64(time.Second)+r.Int64N(8))
		record := &kgo.Record{Key: []byte(key)}
		if changes[key] = deleted; r.IntN(3) > 0 {
			changes[key] = l.values.Add(1)
			record.Value = binary.AppendVarint(nil, changes[key])
		}
		records = append(records, record)
	}
	commit := cl.ProduceSync(ctx, records...).FirstErr() == nil && r.IntN(3) > 0
	time.Sleep(time.Duration(r.IntN(800)) * time.Millisecond) // so that faults meet open transactions
	if epoch == lastClientEpoch && r.IntN(2) == 0 || r.IntN(30) == 0 {
		time.Sleep(accountsTimeout + time.Second)
		commit = commit && r.IntN(4) == 0
	}
	err = kgotxn.End(ctx, cl, commit)
	for key, value := range changes {
		if a.possible[key] == nil {
			a.possible[key] = []int64{deleted}
		}
		switch {
		case commit && err == nil:
			a.possible[key] = []int64{value}
		case commit:
			a.possible[key] = append(a.possible[key], value)
		}
	}
	return err == nil
}

// check returns an error unless the committed records of the topic give each key a value that it may have.
func (a *accounts) check(records []*kgo.Record) error {
	values := map[string]int64{}
	for _, record := range records {
		values[string(record.Key)], _ = binary.Varint(record.Value)
	}
	for _, key := range slices.Sorted(maps.Keys(a.possible)) {
		if !slices.Contains(a.possible[key], values[key]) {
			return fmt.Errorf("wrong-account: %s has the value %d, and must have one of %v, where %d means none", key, values[key], a.possible[key], deleted)
		}
	}
	return nil
}

// commitAndDelete commits an offset for one new group after another until ctx ends, and deletes each group a few seconds later.
func (l *load) commitAndDelete(ctx context.Context) {
	cl := l.client("janitor")
	defer cl.Close()
	adm := kadm.NewClient(cl)
	for i := 0; ctx.Err() == nil; i++ {
		once, cancel := context.WithTimeout(ctx, 10*time.Second)
		var offsets kadm.Offsets
		offsets.Add(kadm.Offset{Topic: l.topic, At: int64(i), LeaderEpoch: -1})
		// Whether these succeed does not matter, as long as all replicas of the offsets agree.
		_ = adm.CommitAllOffsets(once, fmt.Sprint("brief", i), offsets)
		_, _ = adm.DeleteGroups(once, fmt.Sprint("brief", i-2))
		cancel()
		time.Sleep(2 * time.Second)
	}
}
