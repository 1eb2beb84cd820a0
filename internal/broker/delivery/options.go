package delivery

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/share"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/releases"
)

// Settings are the configuration of a share group that matters to its share partitions.
type Settings struct {
	share.Options
	// Reset says where the group begins in a partition that it has never read: Latest, Earliest, or at the records of the
	// last Back.
	Reset string
	Back  time.Duration
	// Committed says that the group does not get records of open and aborted transactions.
	Committed bool
	// Renew says that members may extend their locks.
	Renew bool
	// LetterTopic is the dead letter topic, or empty.
	LetterTopic string
	// DefaultLetters says that the cluster may use queue.DefaultLetterTopic.
	DefaultLetters bool
	// CopyLetters says that dead letters contain the record, not only where it is.
	CopyLetters bool
	// QueueTopic is the topic with which the group forms a job queue, or empty. Options.Queue is set only for that topic.
	QueueTopic string
	// Paused says that the queue delivers no jobs.
	Paused bool
	// TTL is the queue's queue.KeyTTL.
	TTL int64
}

// The values of share.auto.offset.reset, except for durations.
const (
	Latest   = "latest"
	Earliest = "earliest"
)

// Settings returns the configuration of a share group.
func (s *Set) Settings(group string) Settings {
	s.mu.Lock()
	defer s.mu.Unlock()
	if o, ok := s.settings[group]; ok {
		return o
	}

	// The name may be part of a request's buffer. The next request would change the key in the map, and so give another group
	// these settings.
	group = strings.Clone(group)

	l := s.layers()
	l.Resource = s.image.Config(metadata.GroupResource, group)
	isQueue := s.queues[group]

	text := func(key string) string { return s.cfg.Keys.String(config.Group, key, l) }
	number := func(key string) int64 {
		lowest, highest := s.cfg.Keys.Limits(key, l) // they may have changed since the value was set
		if isQueue {
			lowest, highest = queue.Widen(key, lowest, highest)
		}
		return min(max(s.cfg.Keys.Int64(config.Group, key, l), lowest.Value), highest.Value)
	}
	o := Settings{
		Options: share.Options{
			MaxDeliveries: int16(min(max(number("share.delivery.count.limit"), 1), math.MaxInt16)),
			Lock:          time.Duration(number("share.record.lock.duration.ms")) * time.Millisecond,
			MaxLocks:      int(number("share.partition.max.record.locks")),
			Delay:         time.Duration(number("klamm.share.redelivery.delay.ms")) * time.Millisecond,
			MaxDelay:      time.Duration(number("klamm.share.redelivery.delay.max.ms")) * time.Millisecond,
			MaxWaiting:    int(number("klamm.share.max.waiting.records")),
			Ordered:       text("klamm.share.ordering") != "none",
			OnePerKey:     text("klamm.share.ordering") == "key_strict",
		},
		Reset:       text("share.auto.offset.reset"),
		Committed:   text("share.isolation.level") == "read_committed",
		Renew:       text("share.renew.acknowledge.enable") == "true",
		LetterTopic: text("errors.deadletterqueue.topic.name"),
		CopyLetters: text("errors.deadletterqueue.copy.record.enable") == "true",
	}
	o.DefaultLetters = s.image.Feature(releases.Feature) >= releases.Level08
	o.DeadLetters = o.LetterTopic != "" || o.DefaultLetters
	if isQueue {
		o.QueueTopic = group
		o.MaxRun = queue.MaxRun(l.Resource)
		o.Paused = queue.IsPaused(l.Resource)
		o.Notes = true

		topic := config.Layers{Resource: s.image.Config(metadata.TopicResource, group)}
		o.TTL = s.cfg.Keys.Int64(config.Topic, queue.KeyTTL, topic)
	}
	if back, ok := strings.CutPrefix(o.Reset, "by_duration:"); ok {
		o.Back, _ = parseDuration(back) // checked when it was set
	}
	s.settings[group] = o
	return o
}

// layers returns the layers of the broker's configuration. mu is held.
func (s *Set) layers() config.Layers {
	return config.Layers{Broker: s.image.Config(metadata.BrokerResource, strconv.Itoa(int(s.cfg.NodeID))), ClusterDefault: s.image.Config(metadata.BrokerResource, ""), Static: s.cfg.Static}
}

var iso8601 = regexp.MustCompile(`^P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$`)

// parseDuration parses an ISO 8601 duration of days, hours, minutes and seconds, such as P1DT12H.
func parseDuration(s string) (d time.Duration, err error) {
	m := iso8601.FindStringSubmatch(strings.ToUpper(s))
	if m == nil || strings.Join(m[1:], "") == "" {
		return 0, fmt.Errorf("%q is not an ISO 8601 duration such as PT1H or P7D", s)
	}
	for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
		n, _ := strconv.ParseFloat("0"+m[i+1], 64)
		if d += time.Duration(n * float64(unit)); n*float64(unit) > math.MaxInt64/8 {
			return 0, fmt.Errorf("%q is too long", s)
		}
	}
	return d, nil
}

// checkReset checks a value of share.auto.offset.reset.
func checkReset(value string) error {
	back, ok := strings.CutPrefix(value, "by_duration:")
	if !ok && value != Latest && value != Earliest {
		return fmt.Errorf("must be latest, earliest, or by_duration: and an ISO 8601 duration such as PT1H")
	}
	if ok {
		_, err := parseDuration(back)
		return err
	}
	return nil
}

// KeyLetterOwner names the principal with whose rights a group writes its dead letters.
const KeyLetterOwner = "klamm.share.deadletter.owner"

// ConfigKeys returns the configuration keys that say how share groups get their records, and what becomes of those that they
// give up on.
func ConfigKeys() []config.Key {
	keys := []config.Key{
		handoverKey(),
		{Name: "errors.deadletterqueue.auto.create.topics.enable", Scope: config.Broker, Kind: config.Boolean, Default: "false", Update: config.ClusterWide,
			Doc: "Whether dead letter topics for share groups are created automatically."},
		{Name: "errors.deadletterqueue.topic.name.prefix", Scope: config.Broker, Kind: config.String, Default: "dlq.", Update: config.ClusterWide,
			Doc: "The prefix that names of dead letter topics for share groups must have."},
		{Name: "errors.deadletterqueue.group.enable", Scope: config.Topic, Kind: config.Boolean, Default: "false",
			Doc: "Whether share groups may use the topic as a dead letter queue."},
		{Name: "errors.deadletterqueue.copy.record.enable", Scope: config.Group, Kind: config.Boolean, Default: "true",
			Doc: "Whether the dead letter topic gets a copy of each record that the group gives up on, " +
				"instead of a reference (KIP-1191). " +
				"Kafka's default is false, which loses the record when its topic deletes it."},
		{Name: "errors.deadletterqueue.topic.name", Scope: config.Group, Kind: config.String, Default: "",
			Doc: "The dead letter topic for records that the group gives up on (KIP-1191). " +
				"Without one, " + queue.DefaultLetterTopic + " says where they are."},
		{Name: KeyLetterOwner, Scope: config.Group, Kind: config.String, Default: "", Since: "0.6",
			Doc: "The principal that chose the dead letter topic, unless that was an operator; the brokers set it. " +
				"A member is refused unless it or this principal may write there."},
		{Name: "share.auto.offset.reset", Scope: config.Group, Kind: config.String, Default: Latest, Check: checkReset,
			Doc: "Where the group starts in a partition that it has not read yet: latest, earliest, or by_duration: followed by an ISO 8601 duration."},
		{Name: "share.isolation.level", Scope: config.Group, Kind: config.String, Default: "read_uncommitted", Check: config.OneOf("read_uncommitted", "read_committed"),
			Doc: "Whether the group reads records of open and aborted transactions (read_uncommitted) or not (read_committed)."},
		{Name: "share.renew.acknowledge.enable", Scope: config.Group, Kind: config.Boolean, Default: "true",
			Doc: "Whether members can extend the lock on a record."},
		{Name: "klamm.share.ordering", Scope: config.Group, Kind: config.String, Default: "none",
			Check: config.OneOf("none", "key", "key_strict"),
			Doc: "With key, a share group gets the records of each key in order, " +
				"and no two members have records of the same key at the same time. " +
				"With key_strict, a member also gets only one record of a key at a time. With none, " +
				"as in Apache Kafka, records are delivered in any order."},
		{Name: "klamm.share.redelivery.delay.ms", Scope: config.Group, Kind: config.Int, Default: "0", Check: config.Range(0, 3_600_000),
			Doc: "How long a share group's record is held back after it was released or its lock ran out, in milliseconds. " +
				"The time doubles with each delivery, and up to a fifth is added at random."},
		{Name: "klamm.share.redelivery.delay.max.ms", Scope: config.Group, Kind: config.Int, Default: "3600000", Since: "0.5",
			Check: config.Positive(),
			Doc:   "The longest that klamm.share.redelivery.delay.ms holds a record back, in milliseconds."},
		// At the most, the coordinator's snapshot of the partition still fits into one record.
		{Name: "klamm.share.max.waiting.records", Scope: config.Group, Kind: config.Int, Default: "10000", Since: "0.5",
			Check: config.Range(1, 15_000),
			Doc: "How many records of a partition may wait for their delay or their turn before a share group gets " +
				"no later ones."},
	}
	for _, k := range []struct{ name, min, value, max, doc string }{
		{"delivery.count.limit", "2", "5", "10", "How often a record is delivered to a share group before the broker gives up on it."},
		{"record.lock.duration.ms", "15000", "30000", "60000", "How long a record is locked for the member of a share group that received it, in milliseconds."},
		{"partition.max.record.locks", "100", "2000", "4000", "How many records of a partition a share group can lock at the same time."},
	} {
		key := func(scope config.Scope, name, value, doc string, synonyms ...string) {
			keys = append(keys, config.Key{Name: name, Scope: scope, Kind: config.Int, Default: value, Check: config.NotNegative(), Doc: doc, Synonyms: synonyms})
		}
		key(config.Broker, "group.share."+k.name, k.value, k.doc)
		key(config.Broker, "group.share.min."+k.name, k.min, "The lowest value of share."+k.name+" that a share group can set.")
		key(config.Broker, "group.share.max."+k.name, k.max, "The highest value of share."+k.name+" that a share group can set.")
		key(config.Group, "share."+k.name, k.value, k.doc, "group.share."+k.name)
	}
	return append(keys, queue.ConfigKeys()...)
}
