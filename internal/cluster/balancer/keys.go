package balancer

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/placement"
	"github.com/klamm/klamm/internal/protocol/balancing"
)

// The values of balancing.KeyTrigger.
const (
	anyUnevenLoad = "ANY_UNEVEN_LOAD"
	emptyBroker   = "EMPTY_BROKER"
)

// Limits of the keys, which keep sums of rates and times from overflowing.
const (
	maxThrottle         = 1 << 40
	maxFailureThreshold = 365 * 24 * time.Hour
	maxInterval         = time.Hour
)

// ConfigKeys returns the broker keys of the balancer.
func ConfigKeys() []config.Key {
	policy := placement.DefaultPolicy()
	key := func(name string, kind config.Kind, value string, check func(string) error, doc string) config.Key {
		return config.Key{Name: name, Scope: config.Broker, Update: config.ClusterWide, Kind: kind, Default: value,
			Check: check, Since: "0.5", Doc: doc}
	}
	number := func(n int64) string { return strconv.FormatInt(n, 10) }

	return []config.Key{
		key(balancing.KeyEnable, config.Boolean, "true", nil,
			"Whether the controller moves replicas by itself. Running moves finish when it is turned off."),
		key(balancing.KeyTrigger, config.String, anyUnevenLoad, config.OneOf(anyUnevenLoad, emptyBroker),
			"When the balancer evens out the load: at ANY_UNEVEN_LOAD, or only to fill an EMPTY_BROKER."),
		key(balancing.KeyFailureThreshold, config.Long, number(policy.RebuildAfter.Milliseconds()),
			config.Range(-1, maxFailureThreshold.Milliseconds()),
			"How long a broker may be down before its replicas are rebuilt on others, in milliseconds. -1 never rebuilds them."),
		key(balancing.KeyThrottle, config.Long, number(balancing.DefaultThrottle), config.Range(1, maxThrottle),
			"How many bytes per second each broker may send, and receive, for the balancer's moves. "+
				"What producers write to the moving partitions comes on top."),
		key(balancing.KeyMaxDiskLoad, config.Double, config.FormatDouble(policy.MaxDiskLoad, 64), config.RangeFloat(0.1, 1),
			"The used part of a disk above which the balancer relieves it. "+
				"Only a rebuild fills a disk to more than 0.05 below that."),
		key(balancing.KeyExcludeNames, config.List, "", nil,
			"Topics that the balancer does not move to even out the load."),
		key(balancing.KeyExcludePrefixes, config.List, "", nil,
			"Prefixes of topics that the balancer does not move to even out the load."),
		key(balancing.KeyMaxMoves, config.Int, number(int64(policy.MaxMoves)), config.Range(1, math.MaxInt32),
			"How many partitions the balancer moves at a time. It moves half as many while a disk is slow."),
		key(balancing.KeyMaxMovesPerBroker, config.Int, number(int64(policy.MaxMovesPerBroker)), config.Range(1, math.MaxInt32),
			"How many of the balancer's moves one broker sends or receives at a time."),
		key(balancing.KeyInterval, config.Long, number(balancing.DefaultInterval.Milliseconds()),
			config.Range(balancing.MinInterval.Milliseconds(), maxInterval.Milliseconds()),
			"How often brokers report their load, and the balancer looks at it, in milliseconds."),
		{
			Name: balancing.KeyDrain, Scope: config.Broker, Update: config.PerBroker, Kind: config.Boolean, Default: "false",
			Since: "0.5",
			Doc: "Whether the broker takes no new replicas, and the balancer moves its replicas to others. " +
				"klamm node drain sets it; it cannot be set in the file.",
		},
	}
}

// Settings are the values of the keys.
type Settings struct {
	enabled  bool
	policy   placement.Policy
	throttle int64
	interval time.Duration

	excludedNames, excludedPrefixes []string
}

// ReadSettings returns the settings that the layers of a cluster's configuration give.
func ReadSettings(keys *config.Set, layers config.Layers) Settings {
	number := func(key string) int64 { return keys.Int64(config.Broker, key, layers) }
	millis := func(key string) time.Duration { return time.Duration(number(key)) * time.Millisecond }

	return Settings{
		enabled: keys.Bool(config.Broker, balancing.KeyEnable, layers),
		policy: placement.Policy{
			RebuildAfter:      millis(balancing.KeyFailureThreshold),
			MaxDiskLoad:       keys.Float(config.Broker, balancing.KeyMaxDiskLoad, layers),
			EmptyBrokersOnly:  keys.String(config.Broker, balancing.KeyTrigger, layers) == emptyBroker,
			MaxMoves:          int(number(balancing.KeyMaxMoves)),
			MaxMovesPerBroker: int(number(balancing.KeyMaxMovesPerBroker)),
		},
		throttle:         number(balancing.KeyThrottle),
		interval:         millis(balancing.KeyInterval),
		excludedNames:    keys.List(config.Broker, balancing.KeyExcludeNames, layers),
		excludedPrefixes: keys.List(config.Broker, balancing.KeyExcludePrefixes, layers),
	}
}

func (s *Settings) excludes(topic string) bool {
	hasPrefix := func(prefix string) bool { return prefix != "" && strings.HasPrefix(topic, prefix) }
	return slices.Contains(s.excludedNames, topic) || slices.ContainsFunc(s.excludedPrefixes, hasPrefix)
}

// staleAfter is the age from which a report is not trusted.
func (s *Settings) staleAfter() time.Duration { return 3 * s.interval }

// window is the time over which rates are smoothed.
func (s *Settings) window() time.Duration { return min(30*s.interval, 5*time.Minute) }

// lasting is how long a difference in bytes or traffic must last before it is evened out.
func (s *Settings) lasting() time.Duration { return min(12*s.interval, 2*time.Minute) }

// stuckAfter is how long a move may copy nothing before it counts as a stall.
func (s *Settings) stuckAfter() time.Duration { return max(6*s.interval, time.Minute) }
