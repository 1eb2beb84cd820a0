package balancing

import (
	"time"

	"github.com/klamm/klamm/internal/protocol/releases"
)

// KeyPrefix begins the names of the balancer's keys.
const KeyPrefix = "klamm.balancer."

// Broker configs that apply to the whole cluster.
const (
	KeyEnable            = "klamm.balancer.enable"
	KeyTrigger           = "klamm.balancer.heal.uneven.load.trigger"
	KeyFailureThreshold  = "klamm.balancer.heal.broker.failure.threshold.ms"
	KeyThrottle          = "klamm.balancer.throttle.bytes.per.second"
	KeyMaxDiskLoad       = "klamm.balancer.disk.max.load"
	KeyExcludeNames      = "klamm.balancer.exclude.topic.names"
	KeyExcludePrefixes   = "klamm.balancer.exclude.topic.prefixes"
	KeyInterval          = "klamm.balancer.interval.ms"
	KeyMaxMoves          = "klamm.balancer.max.moves"
	KeyMaxMovesPerBroker = "klamm.balancer.max.moves.per.broker"
)

// What brokers assume until the balancer has answered them, and the least interval that it may ask for.
const (
	DefaultThrottle = 50_000_000
	DefaultInterval = 10 * time.Second
	MinInterval     = 100 * time.Millisecond
)

// KeyDrain is the config of one broker that makes the balancer move all replicas away from it.
const KeyDrain = "klamm.drain"

// Feature is 0 while a controller of releases.Oldest runs no balancer, and so takes no load reports.
const Feature = releases.BalancerFeature
