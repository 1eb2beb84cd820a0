package controller

import (
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/slowdisk"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Situation is what the controller knows at one moment, for the balancer to plan with on another goroutine.
type Situation struct {
	Image *metadata.Image
	// AutoRebalance says that leaderships follow the preferred replicas.
	AutoRebalance bool

	env   Env // only the keys and the file
	disks map[int32]disks
	aside slowdisk.List
}

// Take is a Decision that fills in the situation, and changes nothing.
func (s *Situation) Take(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
	*s = Situation{
		Image:         img,
		AutoRebalance: env.Defaults.AutoRebalance,
		env:           Env{Keys: env.Keys, Static: env.Static},
		disks:         map[int32]disks{},
		aside:         env.Sessions.aside,
	}
	for id, d := range env.Sessions.disks {
		s.disks[id] = d
	}
	return nil, nil, nil
}

// Configs returns the keys, and the layers that the cluster's values come from.
func (s *Situation) Configs() (*config.Set, config.Layers) {
	return s.env.Keys, s.env.layers(s.Image, nil)
}

// MinISR returns a topic's min.insync.replicas.
func (s *Situation) MinISR(topic string) int { return s.env.minISR(s.Image, topic) }

// Cordoned reports whether all log directories of a broker are cordoned.
func (s *Situation) Cordoned(b *metadata.Broker) bool { return cordoned(s.Image, b) }

// Draining reports whether a broker has to give up its replicas.
func (s *Situation) Draining(id int32) bool { return draining(s.Image, id) }

// Closed reports whether the operator keeps replicas off a broker. Unlike Cordoned, it does not wait for the broker's heartbeat
// to confirm that a cordon is lifted.
func (s *Situation) Closed(id int32) bool {
	return draining(s.Image, id) || s.Image.Config(metadata.BrokerResource, strconv.Itoa(int(id)))[cordonedLogDirs] != ""
}

// Missing reports whether a broker's replica of a partition is in a log directory that is offline or gone.
func (s *Situation) Missing(b *metadata.Broker, p *metadata.Placement) bool { return missing(b, p) }

// Unwritable reports whether a broker cannot write to one of its log directories at present.
func (s *Situation) Unwritable(broker int32, dir wire.UUID) bool {
	return slices.Contains(s.disks[broker].unwritable, dir)
}

// SlowDisk reports whether any log directory of the cluster is slow.
func (s *Situation) SlowDisk() bool {
	for _, d := range s.disks {
		if len(d.slow) > 0 {
			return true
		}
	}
	return len(s.aside) > 0
}

// SetAside reports whether a broker has a disk that is set aside.
func (s *Situation) SetAside(broker int32) bool { return s.aside.Names(broker) }

// Order is one change that the balancer has planned.
type Order struct {
	Topic          wire.UUID
	Partition      int32
	PartitionEpoch int32   // that the plan is based on
	Replicas       []int32 // nil cancels the running move

	// Balance sets Done if it carries the order out, and Refused if that is impossible. An outdated order gets neither.
	Done    bool
	Refused error
}

// Balance returns the decision that carries out the balancer's orders, and notes the outcome in each. It does nothing if the
// balancer has been turned off since it planned them.
func Balance(orders []Order) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		if !env.Keys.Bool(config.Broker, balancing.KeyEnable, env.layers(img, nil)) {
			return nil, nil, nil
		}

		var recs []metadata.Record
		room := newCapacity(img)
		for i := range orders {
			o := &orders[i]
			r, err := o.decide(img, env, room)
			o.Done, o.Refused = r != nil, err
			if r != nil {
				r.Tags = metadata.WithPlacer(r.Tags, metadata.PlacedByBalancer, env.Now)
				recs = append(recs, r)
			}
		}
		return append(recs, protectMoved(img, env, recs)...), nil, nil
	}
}

func (o *Order) decide(img *metadata.Image, env *Env, room *capacity) (*wire.PartitionChangeRecord, error) {
	t := img.TopicByID(o.Topic)
	if t == nil || t.Partitions[o.Partition].PartitionEpoch != o.PartitionEpoch {
		return nil, nil
	}
	if o.Replicas == nil {
		return cancelReassignment(img, env, t, o.Partition)
	}

	// A broker that has no replica of the partition can change without a new epoch of the partition.
	for _, id := range without(o.Replicas, t.Partitions[o.Partition].Replicas) {
		if !active(img, id) || !takesReplicas(img, img.Broker(id)) {
			return nil, nil
		}
	}
	return reassign(img, env, room, t, o.Partition, o.Replicas, true)
}

// placedByClient returns the tagged fields of a record in which a client places a partition, so that the balancer respects that.
func placedByClient(env *Env, tags *wire.Tags) *wire.Tags {
	return metadata.WithPlacer(tags, metadata.PlacedByClient, env.Now)
}

// draining reports whether a broker has to give up its replicas.
func draining(img *metadata.Image, id int32) bool {
	value := img.Config(metadata.BrokerResource, strconv.Itoa(int(id)))[balancing.KeyDrain]
	return strings.EqualFold(strings.TrimSpace(value), "true")
}

// takesReplicas reports whether the controller may give a broker new replicas.
func takesReplicas(img *metadata.Image, b *metadata.Broker) bool {
	return !cordoned(img, b) && !draining(img, b.ID)
}

// forgetDrain returns the records that end the drain of a broker that is unregistered, if there is one. Otherwise the next
// node with its id would stay empty.
func forgetDrain(img *metadata.Image, id int32) []metadata.Record {
	name := strconv.Itoa(int(id))
	settings := img.Config(metadata.BrokerResource, name)
	if _, set := settings[balancing.KeyDrain]; !set {
		return nil
	}

	forget := func(key string) metadata.Record {
		return &wire.ConfigRecord{ResourceType: metadata.BrokerResource, ResourceName: name, Name: key}
	}
	records := []metadata.Record{forget(balancing.KeyDrain)}

	// A drain that makes the moves itself has closed the node as well.
	if settings[cordonedLogDirs] == "*" {
		records = append(records, forget(cordonedLogDirs))
	}
	return records
}

// onlyDrains reports whether an alteration changes nothing but klamm.drain. Any broker accepts that for any other, which may be
// down.
func (a *alteration) onlyDrains() bool {
	return !a.replace && len(a.ops) == 1 && a.ops[0].key == balancing.KeyDrain
}

// checkBalancerKey refuses settings of the balancer that would have no effect. broker is empty for the default of all brokers.
func checkBalancerKey(env *Env, key, broker string) error {
	if !strings.HasPrefix(key, balancing.KeyPrefix) {
		return nil
	}
	if _, known := env.Keys.Lookup(config.Broker, key); !known {
		return code.Errorf(code.InvalidConfig, "%s", env.Keys.Validate(config.Broker, key, ""))
	}
	if broker != "" {
		return code.Errorf(code.InvalidConfig,
			"%s applies to the whole cluster; set it for all brokers, not for broker %s.", key, broker)
	}
	return nil
}
