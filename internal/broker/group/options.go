package group

import (
	"fmt"
	"strconv"
	"time"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// Options configure a shard. OptionsFrom reads them from a broker's configuration.
type Options struct {
	MinSessionTimeout time.Duration // group.min.session.timeout.ms
	MaxSessionTimeout time.Duration // group.max.session.timeout.ms
	InitialDelay      time.Duration // group.initial.rebalance.delay.ms
	MaxSize           int           // group.max.size
	MaxShareSize      int           // group.share.max.size
	MaxMetadata       int           // offset.metadata.max.bytes, in UTF-16 characters as in Kafka
	Retention         time.Duration // offsets.retention.minutes
	CheckInterval     time.Duration // offsets.retention.check.interval.ms
	// MaxRecordBytes limits the size of a group's record, which has to fit into a batch.
	MaxRecordBytes int
	// Value returns the value of a configuration key for a group: what is set on the group itself, or else the broker's.
	// image is the cluster's present state. Nil means that everything has its default.
	Value func(image *metadata.Image, group, key string) string
	// MaxConsumers is how many members a consumer group may have (group.consumer.max.size).
	MaxConsumers int
	// Assignors are the names that members of consumer groups can choose from, separated by
	// commas. The first one is the default (group.consumer.assignors).
	Assignors string
	// Upgrade and Downgrade say whether groups with members may move to the consumer
	// protocol and back (group.consumer.migration.policy).
	Upgrade, Downgrade bool
}

// batchOverhead is what a batch's header and a record's other fields take, at most.
const batchOverhead = 512

// OptionsFrom returns the options for a broker's configuration. get returns the
// effective value of a key, without units.
func OptionsFrom(get func(name string) string) (Options, error) {
	var failed error
	number := func(name string) int64 {
		n, err := strconv.ParseInt(get(name), 10, 64)
		if err != nil && failed == nil {
			failed = fmt.Errorf("group: %s=%q is not a number", name, get(name))
		}
		return n
	}
	ms := func(name string) time.Duration { return time.Duration(number(name)) * time.Millisecond }
	o := Options{
		MinSessionTimeout: ms("group.min.session.timeout.ms"),
		MaxSessionTimeout: ms("group.max.session.timeout.ms"),
		InitialDelay:      ms("group.initial.rebalance.delay.ms"),
		MaxSize:           int(number("group.max.size")),
		MaxShareSize:      int(number("group.share.max.size")),
		MaxMetadata:       int(number("offset.metadata.max.bytes")),
		Retention:         time.Duration(number("offsets.retention.minutes")) * time.Minute,
		CheckInterval:     ms("offsets.retention.check.interval.ms"),
		// The limit is for clients. The log accepts larger batches from the coordinator,
		// and a low limit must not make groups impossible.
		MaxRecordBytes: max(int(number("message.max.bytes")), 1<<20) - batchOverhead,
		MaxConsumers:   int(number("group.consumer.max.size")),
		Assignors:      get("group.consumer.assignors"),
	}
	switch get("group.consumer.migration.policy") {
	case "bidirectional":
		o.Upgrade, o.Downgrade = true, true
	case "upgrade":
		o.Upgrade = true
	case "downgrade":
		o.Downgrade = true
	}
	return o, failed
}

// ConfigKeys returns the configuration keys of groups and their offsets, including
// those of newer group protocols, which have no effect yet.
func ConfigKeys() []config.Key {
	keys := []config.Key{
		{Name: "group.coordinator.rebalance.protocols", Scope: config.Broker, Kind: config.List, Default: "classic,consumer,streams", Check: config.ListOf("classic", "consumer", "share", "streams"),
			Doc: "The group protocols that are served, besides classic, which always is."},
		{Name: "group.min.session.timeout.ms", Scope: config.Broker, Kind: config.Int, Default: "6000",
			Doc: "The shortest session timeout in milliseconds that a member of a classic group may ask for. A shorter one detects dead consumers sooner but takes more heartbeats."},
		{Name: "group.max.session.timeout.ms", Scope: config.Broker, Kind: config.Int, Default: "1800000",
			Doc: "The longest session timeout in milliseconds that a member of a classic group may ask for. A longer one allows more time between heartbeats but detects dead consumers later."},
		{Name: "group.initial.rebalance.delay.ms", Scope: config.Broker, Kind: config.Int, Default: "3000",
			Doc: "How long in milliseconds an empty classic group waits for more members before its first rebalance. Each new member extends the wait, up to the rebalance timeout."},
		{Name: "group.max.size", Scope: config.Broker, Kind: config.Int, Default: "2147483647", Check: config.Positive(),
			Doc: "The most members that a classic group may have. Further members are refused."},
		{Name: "offset.metadata.max.bytes", Scope: config.Broker, Kind: config.Int, Default: "4096",
			Doc: "The longest text that may be committed with an offset, in characters."},
		{Name: "offsets.retention.minutes", Scope: config.Broker, Kind: config.Int, Default: "10080", Check: config.Positive(),
			Doc: "How many minutes committed offsets are kept after their group has lost its last member or stopped reading their topic. Without a group, the time starts with the commit."},
		{Name: "offsets.retention.check.interval.ms", Scope: config.Broker, Kind: config.Long, Default: "600000", Check: config.Positive(),
			Doc: "How often in milliseconds expired offsets and empty groups are removed."},
	}
	return append(keys, newerProtocolKeys()...)
}

// newerProtocolKeys are the keys of consumer, share and streams groups. Each has a reason if it has no effect.
func newerProtocolKeys() []config.Key {
	var keys []config.Key
	broker := func(reason, name string, kind config.Kind, value string, update config.Update, doc string) {
		k := config.Key{Name: name, Scope: config.Broker, Kind: kind, Default: value, Update: update, Doc: doc, NoEffect: reason}
		switch {
		case kind == config.Int:
			k.Check = config.NotNegative()
		case kind == config.Class:
			k.Null = value == ""
		}
		keys = append(keys, k)
	}
	group := func(reason, name string, kind config.Kind, value, synonym, doc string) {
		k := config.Key{Name: name, Scope: config.Group, Kind: kind, Default: value, Doc: doc, NoEffect: reason}
		if synonym != "" {
			k.Synonyms = []string{synonym}
		}
		if kind == config.Int {
			k.Check = config.NotNegative()
		}
		keys = append(keys, k)
	}
	const ro, all = config.ReadOnly, config.ClusterWide
	for _, p := range []struct {
		prefix, what, max string
	}{
		{"group.consumer.", "consumer group", "2147483647"},
		{"group.share.", "share group", "200"},
		{"group.streams.", "streams group", "2147483647"},
	} {
		broker("", p.prefix+"session.timeout.ms", config.Int, "45000", ro, "How long the broker waits for a heartbeat before it removes a member of a "+p.what+", in milliseconds.")
		broker("", p.prefix+"min.session.timeout.ms", config.Int, "45000", ro, "The minimum session timeout of a "+p.what+", in milliseconds.")
		broker("", p.prefix+"max.session.timeout.ms", config.Int, "60000", ro, "The maximum session timeout of a "+p.what+", in milliseconds.")
		broker("", p.prefix+"heartbeat.interval.ms", config.Int, "5000", ro, "How often members of a "+p.what+" send heartbeats, in milliseconds.")
		broker("", p.prefix+"min.heartbeat.interval.ms", config.Int, "5000", ro, "The minimum heartbeat interval of a "+p.what+", in milliseconds.")
		broker("", p.prefix+"max.heartbeat.interval.ms", config.Int, "15000", ro, "The maximum heartbeat interval of a "+p.what+", in milliseconds.")
		broker("", p.prefix+"assignment.interval.ms", config.Int, "1000", all, "The minimum time between two assignments of a "+p.what+", in milliseconds.")
		broker("", p.prefix+"min.assignment.interval.ms", config.Int, "0", ro, "The minimum assignment interval of a "+p.what+", in milliseconds.")
		broker("", p.prefix+"max.assignment.interval.ms", config.Int, "15000", ro, "The maximum assignment interval of a "+p.what+", in milliseconds.")
		broker("", p.prefix+"max.size", config.Int, p.max, ro, "The maximum number of members of a "+p.what+".")
	}
	broker("", "group.consumer.assignors", config.List, "uniform,range", ro, "The partition assignors that consumer groups can use, uniform and range. The first is the default.")
	keys[len(keys)-1].Check = config.ListOf("uniform", "range")
	keys = append(keys, config.Key{Name: "group.consumer.migration.policy", Scope: config.Broker, Kind: config.String, Default: "bidirectional",
		Check: config.OneOf("disabled", "downgrade", "upgrade", "bidirectional"),
		Doc:   "Whether a group with members can change from the classic protocol to the consumer protocol (upgrade), back (downgrade), in both directions or not at all."})
	broker("there is only one", "group.share.assignors", config.List, "simple", ro, "The partition assignors that share groups can use.")
	broker("there is only one", "group.streams.assignors", config.List, "sticky", ro, "The task assignors that streams groups can use.")
	broker("", "group.streams.initial.rebalance.delay.ms", config.Int, "3000", ro, "How long an empty streams group waits for more members before its first assignment, in milliseconds.")
	broker("", "group.streams.num.standby.replicas", config.Int, "0", ro, "The number of standby replicas for each stateful task of a streams group.")
	broker("", "group.streams.max.standby.replicas", config.Int, "2", ro, "The maximum number of standby replicas that a streams group can set.")
	broker("", "group.streams.rack.aware.assignment.tags", config.List, "", ro, "The client tags that standby replicas are spread over.")
	broker("the broker keeps topology descriptions itself", "group.streams.topology.description.plugin.class", config.Class, "", ro, "A Java class that stores topology descriptions.")

	group("", "consumer.session.timeout.ms", config.Int, "45000", "group.consumer.session.timeout.ms", "How long the broker waits for a heartbeat before it removes a member of the group, in milliseconds.")
	group("", "consumer.heartbeat.interval.ms", config.Int, "5000", "group.consumer.heartbeat.interval.ms", "How often members of the group send heartbeats, in milliseconds.")
	group("", "consumer.assignment.interval.ms", config.Int, "1000", "group.consumer.assignment.interval.ms", "The minimum time between two assignments of the group, in milliseconds.")
	group("", "share.session.timeout.ms", config.Int, "45000", "group.share.session.timeout.ms", "How long the broker waits for a heartbeat before it removes a member of the group, in milliseconds.")
	group("", "share.heartbeat.interval.ms", config.Int, "5000", "group.share.heartbeat.interval.ms", "How often members of the group send heartbeats, in milliseconds.")
	group("", "share.assignment.interval.ms", config.Int, "1000", "group.share.assignment.interval.ms", "The minimum time between two assignments of the group, in milliseconds.")
	group("", "streams.session.timeout.ms", config.Int, "45000", "group.streams.session.timeout.ms", "How long the broker waits for a heartbeat before it removes a member of the group, in milliseconds.")
	group("", "streams.heartbeat.interval.ms", config.Int, "5000", "group.streams.heartbeat.interval.ms", "How often members of the group send heartbeats, in milliseconds.")
	group("", "streams.assignment.interval.ms", config.Int, "1000", "group.streams.assignment.interval.ms", "The minimum time between two assignments of the group, in milliseconds.")
	group("there is only one", "streams.assignor.name", config.String, "sticky", "group.streams.assignors", "The task assignor of the group.")
	keys[len(keys)-1].Check = config.OneOf("sticky")
	group("", "streams.initial.rebalance.delay.ms", config.Int, "3000", "group.streams.initial.rebalance.delay.ms", "How long the group, when it is empty, waits for more members before its first assignment, in milliseconds.")
	group("", "streams.num.standby.replicas", config.Int, "0", "group.streams.num.standby.replicas", "The number of standby replicas for each stateful task of the group.")
	group("", "klamm.streams.warmup.replicas", config.Int, "0", "", "How many stateful tasks of a streams group can prepare a move at the same time: the next member restores the state while the task still runs where it was. With 0, as in Apache Kafka, tasks move at once and stop until their state is restored.")
	keys[len(keys)-1].Check = config.Range(0, 20)
	group("", "streams.rack.aware.assignment.tags", config.List, "", "group.streams.rack.aware.assignment.tags", "The client tags that standby replicas of the group are spread over.")
	return keys
}
