// Package controller decides about the cluster: its topics, partitions, leaders, brokers and configs.
// It is asked by message, and Decide names the decision on each. A decision is a pure function of an
// image of the metadata and an Env, which returns records for the metadata log and a response. The
// package has no goroutine, clock or I/O; internal/cluster/quorum hosts it.
package controller

import (
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/quota"
)

// Env is everything that a decision can use besides the image.
type Env struct {
	// Now is the time of the decision.
	Now time.Time
	// Rand is used for ids and for the order in which brokers are chosen.
	Rand *rand.Rand
	// Keys are the known config keys. They validate values.
	Keys *config.Set
	// Static is the configuration file, which applies where no dynamic config is set.
	Static map[string]string
	// Defaults are the controller's own configs.
	Defaults Defaults
	// FirstUsers are the records of users to create together with a new cluster.
	FirstUsers []metadata.Record
	// FirstACLs are created together with a new cluster. They have no ids.
	FirstACLs []wire.AccessControlEntryRecord
	// NextOffset is the offset that the decision's record will get when there is only one. If there are
	// several, a begin record comes first.
	NextOffset int64
	// Sessions are the sessions of the brokers. Heartbeats renew them.
	Sessions *Sessions
	// SessionGrace is how much longer than the session timeout Expire waits, because the host may be slow to read heartbeats.
	SessionGrace time.Duration
	// Mutations is what clients have used of their quotas.
	Mutations Mutations
	// Moves collects why decisions change leaders. The host logs and clears it.
	Moves []LeaderMove
}

// Defaults are the controller's own configs. DefaultDefaults returns Kafka's values.
type Defaults struct {
	NumPartitions           int32         // num.partitions
	ReplicationFactor       int16         // default.replication.factor
	DeleteTopicEnable       bool          // delete.topic.enable
	SessionTimeout          time.Duration // broker.session.timeout.ms
	RecoveryTimeout         time.Duration // klamm.unclean.recovery.timeout.ms
	AutoRebalance           bool          // auto.leader.rebalance.enable
	MutationWindow          quota.Window  // controller.quota.window.num and .size.seconds
	MaxPartitionsPerRequest int           // ours: how many partitions one request may create
}

// DefaultDefaults returns the configs of a controller that was not configured.
func DefaultDefaults() Defaults {
	return Defaults{NumPartitions: 1, ReplicationFactor: 1, DeleteTopicEnable: true, SessionTimeout: 9 * time.Second, AutoRebalance: true,
		RecoveryTimeout: 15 * time.Second, MaxPartitionsPerRequest: 200_000}
}

// DefaultsFrom reads Defaults from effective config values; get returns the value of one of ConfigKeys.
func DefaultsFrom(get func(name string) string) Defaults {
	d := DefaultDefaults()
	number := func(name string, or int64) int64 {
		if n, err := strconv.ParseInt(get(name), 10, 64); err == nil {
			return n
		}
		return or
	}
	d.NumPartitions = int32(number("num.partitions", int64(d.NumPartitions)))
	d.ReplicationFactor = int16(number("default.replication.factor", int64(d.ReplicationFactor)))
	d.DeleteTopicEnable = get("delete.topic.enable") != "false"
	d.SessionTimeout = time.Duration(number("broker.session.timeout.ms", d.SessionTimeout.Milliseconds())) * time.Millisecond
	d.RecoveryTimeout = time.Duration(number(recoveryTimeout, d.RecoveryTimeout.Milliseconds())) * time.Millisecond
	d.AutoRebalance = get("auto.leader.rebalance.enable") != "false"
	d.MutationWindow = quota.Window{Samples: int(number(quotaSamples, 11)), Size: time.Duration(number(quotaSampleSize, 1)) * time.Second}
	return d
}

// newID returns a random id (version 4), and none that is reserved.
func (e *Env) newID() wire.UUID {
	for {
		var u wire.UUID
		for i := 0; i < 16; i += 8 {
			n := e.Rand.Uint64()
			for j := range 8 {
				u[i+j] = byte(n >> (8 * j))
			}
		}
		u[6], u[8] = u[6]&0x0f|0x40, u[8]&0x3f|0x80
		// A command line takes an id that begins with a dash for a flag.
		if s := u.String(); s[0] != '-' {
			return u
		}
	}
}

// layers returns the layers that a topic's effective configs come from. resource has its own values.
func (e *Env) layers(img *metadata.Image, resource map[string]string) config.Layers {
	return config.Layers{Resource: resource, ClusterDefault: img.Config(metadata.BrokerResource, ""), Static: e.Static}
}

// minISR returns a topic's min.insync.replicas. The file does not count, because all nodes must agree on the value.
func (e *Env) minISR(img *metadata.Image, topic string) int {
	l := e.layers(img, img.Config(metadata.TopicResource, topic))
	l.Static = nil
	return max(1, int(e.Keys.Int64(config.Topic, minInsyncReplicas, l)))
}

// unclean reports whether a replica of the topic may lead that was not in sync.
func (e *Env) unclean(img *metadata.Image, topic string) bool {
	return e.Keys.Bool(config.Topic, uncleanLeaderElection, e.layers(img, img.Config(metadata.TopicResource, topic)))
}

// durable reports whether a broker has synced everything that it had acknowledged of a topic, even if it did not stop
// cleanly. old is its last registration. pageCache says that the broker's file turns log.flush.before.ack off.
func (e *Env) durable(img *metadata.Image, topic string, old *metadata.Broker, pageCache bool) bool {
	own := img.Config(metadata.TopicResource, topic)
	if _, set := own[flushBeforeAck]; pageCache && !set {
		return false
	}
	for _, values := range []map[string]string{own, img.Config(metadata.BrokerResource, "")} {
		if since, err := strconv.ParseInt(values[KeyDurableSince], 10, 64); err == nil && old.Epoch < since {
			return false
		}
	}
	return e.Keys.Bool(config.Topic, flushBeforeAck, e.layers(img, own))
}
