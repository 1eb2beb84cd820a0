package restorepoint

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/backup"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// ConfigKeys returns the keys of restore points.
func ConfigKeys() []config.Key {
	return []config.Key{
		{Name: points.KeyScope, Scope: config.Broker, Kind: config.String, Default: points.ScopeAll, Since: "0.6",
			Update: config.ClusterWide, Check: config.OneOf(points.ScopeState, points.ScopeAll, points.ScopeNone),
			Doc: "Which topics' records the restore points of a cluster with a store include: all, none, or state for " +
				"tiered and compacted topics, queues, delay topics and their targets, internal topics, " +
				"and the inputs of views, queries and stream applications."},
		{Name: points.KeyRetention, Scope: config.Broker, Kind: config.Long, Default: "86400000", Since: "0.6",
			Update: config.ClusterWide, Check: config.NotNegative(),
			Doc: "How long restore points are kept, in milliseconds. The newest complete one stays in any case. " +
				"Deleted records stay in the store for that long."},
		{Name: points.KeyKeepDaily, Scope: config.Broker, Kind: config.Int, Default: "0", Since: "0.7",
			Update: config.ClusterWide, Check: config.Range(0, mostScheduled),
			Doc: "For how many days the last restore point of each day, in UTC, is kept beyond " + points.KeyRetention + "."},
		{Name: points.KeyKeepWeekly, Scope: config.Broker, Kind: config.Int, Default: "0", Since: "0.7",
			Update: config.ClusterWide, Check: config.Range(0, mostScheduled),
			Doc: "For how many weeks the last restore point of each week, which ends with Sunday in UTC, is kept beyond " +
				points.KeyRetention + "."},
		{Name: points.KeyInclude, Scope: config.Topic, Kind: config.String, Default: points.IncludeByScope, Since: "0.6",
			Check: config.OneOf(points.IncludeByScope, "true", "false"),
			Doc:   "Whether restore points include the topic's records; scope leaves that to " + points.KeyScope + "."},
	}
}

// mostScheduled limits the daily points, and the weekly ones. Each cleanup reads the index of all of them.
const mostScheduled = 1000

// options are the broker's, for one image.
type options struct {
	// off says why no points are taken, or is empty.
	off       string
	scope     string
	interval  time.Duration
	retention time.Duration
	schedule  schedule
}

func (e *Engine) options(image *metadata.Image) options {
	keys, layers := e.cfg.Keys, e.cfg.Layers(image)
	o := options{
		scope:     strings.TrimSpace(keys.String(config.Broker, points.KeyScope, layers)),
		interval:  millis(keys.Int64(config.Broker, tiering.KeySnapshotInterval, layers)),
		retention: millis(keys.Int64(config.Broker, points.KeyRetention, layers)),
		schedule: schedule{
			daily:  int(keys.Int64(config.Broker, points.KeyKeepDaily, layers)),
			weekly: int(keys.Int64(config.Broker, points.KeyKeepWeekly, layers)),
		},
	}

	anyIncluded := o.scope != points.ScopeNone
	for resource, values := range image.ConfigResources() {
		if resource.Type != metadata.TopicResource {
			continue
		}

		anyIncluded = anyIncluded || tiering.IsTrue(values[points.KeyInclude])
		layers.Resource = values
		if tiering.Enabled(values) {
			o.interval = min(o.interval, millis(keys.Int64(config.Topic, tiering.KeyUploadInterval, layers)))
		}
	}
	o.interval = max(o.interval, shortestInterval)

	switch {
	case image.Feature(releases.BackupFeature) == 0:
		o.off = "the active controller runs release " + releases.Oldest + " without restore points; finish the upgrade"
	case !anyIncluded:
		o.off = fmt.Sprintf("%s is %s; set it to %s or %s", points.KeyScope, o.scope, points.ScopeState, points.ScopeAll)
	}
	return o
}

// shortestInterval is the least time between two points, whatever a topic's upload interval is.
const shortestInterval = 100 * time.Millisecond

// housekeeping is the time between two looks for expired points.
func (o options) housekeeping() time.Duration { return min(max(o.retention/24, o.interval), time.Hour) }

// millis converts milliseconds, and limits them so that a few times the result is still a duration.
func millis(ms int64) time.Duration {
	const longest = 50 * 365 * 24 * time.Hour
	return time.Duration(min(ms, longest.Milliseconds())) * time.Millisecond
}

// sizes follow the size of tiered objects, so that tests reach them with few records.
type sizes struct {
	// full is the size of an object: 8 MiB by default. A range below small, an eighth of that, shares one.
	full, small int
	// page is how many ranges go into a page.
	page int
}

func (e *Engine) sizes() sizes {
	const largest = 16 << 20
	full := int(min(e.cfg.Tiers.ObjectBytes()/8, largest))
	return sizes{full: full, small: full / 8, page: min(max(full>>15, 4), 256)}
}

// keyDeadLetters is the group key with a share group's dead letter topic.
const keyDeadLetters = "errors.deadletterqueue.topic.name"

// internalSuffixes end the names of stream applications' internal topics.
var internalSuffixes = []string{
	"-repartition", "-changelog", "-subscription-registration-topic", "-subscription-response-topic",
}

func hasInternalSuffix(topic string) bool {
	return slices.ContainsFunc(internalSuffixes, func(suffix string) bool { return strings.HasSuffix(topic, suffix) })
}

func isInternal(topic string) bool { return strings.HasPrefix(topic, "_") || hasInternalSuffix(topic) }

func isCompacted(t *points.Topic) bool { return slices.Contains(config.SplitList(t.Policy), "compact") }

// describe returns the metadata of a point, and decides which topics it includes.
func (e *Engine) describe(image *metadata.Image, scope string, read inputs) *points.Metadata {
	layers := e.cfg.Layers(image)
	m := &points.Metadata{ClusterSnapshot: *backup.Snapshot(image, e.cfg.Keys, layers)}
	m.Version = points.Version
	m.FileSettings = map[string]string{}
	for _, key := range []string{points.KeyScope, points.KeyRetention, points.KeyKeepDaily, points.KeyKeepWeekly} {
		if value, _, source := e.cfg.Keys.Value(config.Broker, key, layers); source == config.StaticBroker {
			m.FileSettings[key] = value
		}
	}

	targets := map[string]bool{}
	for resource, values := range image.ConfigResources() {
		if resource.Type == metadata.GroupResource {
			targets[strings.TrimSpace(values[keyDeadLetters])] = true
		} else {
			targets[delay.Target(values)] = true
		}
	}

	for _, stored := range m.ClusterSnapshot.Topics {
		topic := image.Topic(stored.Name)
		if image.Backup().Loading(topic.ID) {
			continue
		}

		layers.Resource = stored.Configs
		t := points.Topic{
			Topic:   stored,
			KafkaID: points.UUID(topic.ID),
			Policy:  e.cfg.Keys.String(config.Topic, "cleanup.policy", layers),
			Origin:  topic.Origin.Stored(),

			AwaySince: topic.Origin.DeletedAt,
			Away:      topic.Origin.Away,
		}
		t.LeftOut = !includes(scope, &t, targets[t.Name] || read[t.KafkaID])
		m.Topics = append(m.Topics, t)
	}

	m.ClusterSnapshot.Topics = nil
	return m
}

// includes reports whether a point has a topic's records. needed says that other state depends on them.
func includes(scope string, t *points.Topic, needed bool) bool {
	switch {
	case backup.IsCoordinators(t.Name):
		return true
	case overridesScope(t):
		return tiering.IsTrue(t.Configs[points.KeyInclude])
	case scope != points.ScopeState:
		return scope == points.ScopeAll
	}

	hasJobs := queue.IsQueue(t.Configs) || delay.Target(t.Configs) != ""
	return needed || hasJobs || tiering.Enabled(t.Configs) || isCompacted(t) || isInternal(t.Name)
}

func overridesScope(t *points.Topic) bool {
	own := strings.TrimSpace(t.Configs[points.KeyInclude])
	return own != "" && own != points.IncludeByScope
}

// isLeftOutByScope reports whether a point leaves a topic out although the topic does not ask for that.
func isLeftOutByScope(t points.Topic) bool { return t.LeftOut && !overridesScope(&t) }

// partitionsOf returns the partitions of a topic.
func partitionsOf(t *points.Topic) []points.PartitionID {
	all := make([]points.PartitionID, t.Partitions)
	for i := range all {
		all[i] = points.PartitionID{Topic: t.KafkaID, Index: int32(i)}
	}
	return all
}

// placementOf returns what the controller has decided about a partition of the image.
func placementOf(image *metadata.Image, id points.PartitionID) *metadata.Partition {
	return &image.TopicByID(wire.UUID(id.Topic)).Partitions[id.Index]
}
