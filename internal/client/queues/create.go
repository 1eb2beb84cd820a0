package queues

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// The keys of a queue's group.
const (
	KeyAttempts      = "share.delivery.count.limit"
	KeyRetryDelay    = "klamm.share.redelivery.delay.ms"
	KeyMaxRetryDelay = "klamm.share.redelivery.delay.max.ms"
	KeyLock          = "share.record.lock.duration.ms"
	KeyOrdering      = "klamm.share.ordering"
	KeyDeadTopic     = "errors.deadletterqueue.topic.name"
)

// KeyMaxBytes limits the size of a queue's jobs.
const KeyMaxBytes = "max.message.bytes"

// KeyTimestampType says whose clock dates a queue's jobs. A new queue has the brokers' time, because ids and expiry rest on the
// timestamp, and a producer may give the same or a long past one to many records.
const KeyTimestampType = "message.timestamp.type"

const (
	keyTakesLetters = "errors.deadletterqueue.group.enable"
	// segmentBytes is small, because finished jobs free their space one segment at a time.
	segmentBytes = 64 << 20
	// letterBytes has room for a job that was sent compressed, and for the headers of its dead letter.
	letterBytes = 64 << 20
)

// Spec describes a new queue, or the changes to one.
type Spec struct {
	// Partitions and Replicas are 0 for the brokers' default, or for no change.
	Partitions int32
	Replicas   int16
	// Topic and Group are configs of the queue's topic and of its group.
	Topic, Group map[string]string
	// DryRun only asks the brokers whether they would accept it.
	DryRun bool
	// Adopt lets Create turn an existing topic into the queue.
	Adopt bool
	// Note receives what the user should know about a new queue. It may be nil.
	Note func(format string, args ...any)
}

// GroupDefaults returns the configs that a queue's group gets. They also keep its jobs on brokers that know no queues.
func GroupDefaults(deadTopic string) map[string]string {
	return map[string]string{
		"share.auto.offset.reset":                   "earliest",
		"share.isolation.level":                     "read_committed",
		"errors.deadletterqueue.copy.record.enable": "true",

		KeyDeadTopic:  deadTopic,
		KeyRetryDelay: "1000",
	}
}

// Part is one of a queue's topics.
type Part struct {
	Topic string
	// Key is the config whose value shows that a topic is this part.
	Key string
	// Partitions is -1 if the brokers choose.
	Partitions int32
	Configs    map[string]string
}

// Parts returns the topics of a new queue. Its own comes first, so that whatever an interrupted creation leaves behind
// is listed.
func Parts(name, deadTopic string, spec Spec) []Part {
	part := func(topic, key, value string, partitions int32, more map[string]string) Part {
		configs := map[string]string{"segment.bytes": strconv.Itoa(segmentBytes)}
		maps.Copy(configs, more)
		configs[key] = value
		return Part{Topic: topic, Key: key, Partitions: partitions, Configs: configs}
	}

	own := map[string]string{KeyTimestampType: "LogAppendTime"}
	maps.Copy(own, spec.Topic)

	dead := queue.KeepAll()
	dead[KeyMaxBytes] = strconv.Itoa(letterBytes)

	return []Part{
		part(name, queue.KeyEnable, "true", cmp.Or(spec.Partitions, -1), own),
		part(deadTopic, keyTakesLetters, "true", 1, dead),
		part(DelayTopic(name), delay.KeyTarget, name, -1, spec.delayConfigs()),
	}
}

// delayConfigs returns the configs of the queue's topic that its delay topic shares, because jobs are sent to either.
func (s Spec) delayConfigs() map[string]string {
	configs := map[string]string{}
	for _, key := range []string{KeyMaxBytes, dedup.KeyWindow, dedup.KeyMaxIDs} {
		if value, ok := s.Topic[key]; ok {
			configs[key] = value
		}
	}

	return configs
}

// creation is one call of Create.
type creation struct {
	cl   *client.Client
	name string
	spec Spec

	current   *settings.Resource // the configs that the group has
	adopted   map[string]string  // the configs to set on an existing topic, or nil
	deadTopic string
	group     map[string]string      // the configs to set
	missing   []string               // the topics to create, in order
	specs     map[string]topics.Spec // of those
}

// Create sets up a queue, and returns the topics that it has created. It completes a queue that lacks a part, so an
// interrupted call can be repeated. A whole queue is a failure with CodeExists.
func Create(ctx context.Context, cl *client.Client, name string, spec Spec) (created []string, err error) {
	c := &creation{cl: cl, name: name, spec: spec, specs: map[string]topics.Spec{}}
	if err := c.planGroup(ctx); err != nil {
		return nil, err
	}
	if err := c.planTopics(ctx); err != nil {
		return nil, err
	}

	if len(c.missing)+len(c.group)+len(c.adopted) == 0 {
		return nil, &failure.Error{
			Code: failure.CodeExists, What: "queue " + name + " exists already",
			Try: "klamm queue describe " + humanize.Quote(name),
		}
	}
	maps.Copy(c.group, spec.Group)
	c.planLease()

	if err := c.validate(ctx); err != nil {
		return c.missing, err
	}
	c.noteRetries()

	if spec.DryRun {
		return c.missing, nil
	}
	return c.missing, c.apply(ctx)
}

// isNew reports whether the queue's own topic is yet to be created or adopted.
func (c *creation) isNew() bool { return c.adopted != nil || slices.Contains(c.missing, c.name) }

func (c *creation) note(format string, args ...any) {
	if c.spec.Note != nil {
		c.spec.Note(format, args...)
	}
}

// planned returns the number that a key of the group is going to have.
func (c *creation) planned(key string) int64 {
	n, _ := strconv.ParseInt(cmp.Or(c.group[key], c.current.Value(key)), 10, 64) // the brokers refuse other text
	return n
}

// planLease gives a new queue leases. They are written down, because brokers of 0.7 have a fixed lock by default.
// A queue that is only completed keeps what it has.
func (c *creation) planLease() {
	if c.group[queue.KeyMaxRun] == "" && c.isNew() {
		c.group[queue.KeyMaxRun] = DefaultMaxRun()
	}
}

func (c *creation) noteRetries() {
	attempts := c.planned(KeyAttempts)
	span := RetrySpan(attempts, millis(c.planned(KeyRetryDelay)), millis(c.planned(KeyMaxRetryDelay)))
	c.note("a failing job is dead after %d attempts within about %s; --attempts and --retry-delay change that",
		attempts, humanize.Duration(span))
}

// CheckFree returns an error if the cluster has no queues, or uses one of a queue's names for something else.
func CheckFree(ctx context.Context, cl *client.Client, name string) error {
	c := &creation{cl: cl, name: name, specs: map[string]topics.Spec{}}
	if err := c.planGroup(ctx); err != nil {
		return err
	}
	return c.planTopics(ctx)
}

func (c *creation) planGroup(ctx context.Context) error {
	listed, _, _ := groups.List(ctx, c.cl) // a worker would report it too
	for _, g := range listed {
		if g.Group == c.name && g.Type != shares.Type {
			refusal := c.taken(fmt.Sprintf("group %s exists, and is a %s group", g.Group, g.Type))
			refusal.Try += "; or " + freeGroupName(c.name)
			return refusal
		}
	}

	configs := groupConfigs(ctx, c.cl, c.name)
	if configs.Err != nil {
		return configs.Failure("could not read the configuration of group %s", c.name)
	}
	if _, known := configs.Row(KeyRetryDelay); !known {
		return &failure.Error{Code: failure.CodeNotHere, What: "queues need Klamm's brokers", Try: "klamm share --help"}
	}

	c.current = configs
	c.deadTopic = cmp.Or(configs.Value(KeyDeadTopic), DeadPrefix(ctx, c.cl)+c.name)
	c.group = GroupDefaults(c.deadTopic)
	maps.DeleteFunc(c.group, func(key, value string) bool {
		isChosen := key == KeyRetryDelay && configs.Value(KeyDeadTopic) != ""
		return configs.Value(key) == value || isChosen
	})

	return c.checkGroupIsFree(ctx)
}

// checkGroupIsFree keeps the queue's settings from a share group that does other work.
func (c *creation) checkGroupIsFree(ctx context.Context) error {
	described, _ := shares.Describe(ctx, c.cl, []string{c.name}) // usually it does not exist
	for _, group := range described {
		for _, o := range group.Offsets {
			if o.Topic != c.name && len(c.group) > 0 {
				return c.taken(fmt.Sprintf("share group %s exists, and reads topic %s", c.name, o.Topic))
			}
		}
	}

	return nil
}

// DeadPrefix returns what the names of dead letter topics have to begin with, as far as the client may see that.
func DeadPrefix(ctx context.Context, cl *client.Client) string {
	const key = "errors.deadletterqueue.topic.name.prefix"

	brokers, _ := cl.Admin.ListBrokers(ctx) // the next request reports that
	for _, broker := range brokers[:min(len(brokers), 1)] {
		id := strconv.Itoa(int(broker.NodeID))
		query := settings.Query{Kind: kmsg.ConfigResourceTypeBroker, Names: []string{id}, Keys: []string{key}}
		if prefix := settings.Describe(ctx, cl, query)[id].Value(key); prefix != "" {
			return prefix
		}
	}

	return "dlq."
}

func (c *creation) planTopics(ctx context.Context) error {
	for _, part := range Parts(c.name, c.deadTopic, c.spec) {
		switch existing := topicConfigs(ctx, c.cl, part.Topic); {
		case isMissing(existing):
		case existing.Err != nil:
			return existing.Failure("could not create queue %s, which needs topic %s", c.name, part.Topic)
		case part.Topic == c.name && !isQueue(existing):
			if err := c.planAdoption(ctx, part, existing); err != nil {
				return err
			}
			continue
		case existing.Value(part.Key) != part.Configs[part.Key]:
			refusal := c.taken(fmt.Sprintf("topic %s exists, and lacks %s=%s", part.Topic, part.Key, part.Configs[part.Key]))
			refusal.Try += "; or, if nothing else uses that topic, klamm topic delete " + humanize.Quote(part.Topic)
			return refusal
		default:
			continue
		}

		configs := map[string]*string{}
		for key, value := range part.Configs {
			configs[key] = &value
		}

		c.missing = append(c.missing, part.Topic)
		c.specs[part.Topic] = topics.Spec{Partitions: part.Partitions, Replicas: cmp.Or(c.spec.Replicas, -1), Configs: configs}
	}

	return nil
}

func (c *creation) taken(reason string) *failure.Error {
	return &failure.Error{
		Code: failure.CodeRefused, What: "queue " + c.name + " was not created", Why: reason, Try: "another name",
	}
}

// validate leaves out the keys that name a topic, which the brokers accept only once it exists.
func (c *creation) validate(ctx context.Context) error {
	for _, topic := range c.missing {
		spec := c.specs[topic]
		spec.Configs = maps.Clone(spec.Configs)
		delete(spec.Configs, delay.KeyTarget)

		if _, err := createTopic(ctx, c.cl, topic, spec, topics.CreateOptions{DryRun: true}); err != nil {
			return err
		}
	}

	if err := c.adopt(ctx, Spec{DryRun: true}); err != nil {
		return err
	}

	group := maps.Clone(c.group)
	delete(group, KeyDeadTopic)
	if c.isNew() {
		var err error
		if group, err = WithoutWideLimits(group); err != nil {
			return err
		}
	}
	return Spec{Group: group, DryRun: true}.setConfigs(ctx, c.cl, c.name)
}

func (c *creation) apply(ctx context.Context) error {
	// Once the topic is a queue, another call would leave its max run as it is.
	if maxRun := c.group[queue.KeyMaxRun]; maxRun != "" {
		if err := (Spec{Group: map[string]string{queue.KeyMaxRun: maxRun}}).setConfigs(ctx, c.cl, c.name); err != nil {
			return err
		}
	}

	err := c.addParts(ctx)
	if err == nil {
		return nil
	}

	f := failure.From(err)
	f.What = "queue " + c.name + " is incomplete, and the same command completes it: " + f.What
	return f
}

func (c *creation) addParts(ctx context.Context) error {
	if err := c.adopt(ctx, Spec{}); err != nil {
		return err
	}

	for _, topic := range c.missing {
		created, err := createTopic(ctx, c.cl, topic, c.specs[topic], topics.CreateOptions{Exists: func(string) {}})
		if err != nil {
			return err
		}
		topics.SettleEverywhere(ctx, c.cl, topics.PartitionCounts(created))
	}

	return Spec{Group: c.group}.setConfigs(ctx, c.cl, c.name)
}

func createTopic(ctx context.Context, cl *client.Client, name string, spec topics.Spec,
	o topics.CreateOptions) ([]topics.Summary, error) {
	created, fails, err := spec.Create(ctx, cl, []string{name}, o)
	if len(fails) > 0 {
		return nil, fails[0]
	}

	return created, err
}

// Alter changes the settings of a queue, and adds partitions to it.
func Alter(ctx context.Context, cl *client.Client, name string, spec Spec) error {
	if err := checkIsQueue(ctx, cl, topicConfigs(ctx, cl, name)); err != nil {
		return err
	}

	trial := spec
	trial.DryRun = true
	if err := trial.setConfigs(ctx, cl, name); err != nil {
		return err
	}

	// Topics with a window get no partitions, so a window that is turned off goes first.
	if window, ok := spec.Topic[dedup.KeyWindow]; ok && window == "0" && !spec.DryRun {
		if err := (Spec{Topic: map[string]string{dedup.KeyWindow: window}}).setConfigs(ctx, cl, name); err != nil {
			return err
		}
	}

	if err := spec.grow(ctx, cl, name); err != nil || spec.DryRun {
		return err
	}
	if err := spec.grow(ctx, cl, DelayTopic(name)); err != nil { // which may not have more partitions than its target
		return err
	}
	return spec.setConfigs(ctx, cl, name)
}

func (s Spec) grow(ctx context.Context, cl *client.Client, topic string) error {
	if s.Partitions == 0 {
		return nil
	}

	detail, err := topics.FindOne(ctx, cl, topic)
	if err != nil || len(detail.Partitions) == int(s.Partitions) {
		return err
	}
	if f := topics.Grow(ctx, cl, []kadm.TopicDetail{detail}, int(s.Partitions), s.DryRun)[topic]; f != nil {
		return f
	}

	return nil
}

func (s Spec) setConfigs(ctx context.Context, cl *client.Client, name string) error {
	configs := map[kmsg.ConfigResourceType]map[string]string{
		kmsg.ConfigResourceTypeTopic:       s.Topic,
		kmsg.ConfigResourceTypeGroupConfig: s.Group,
	}

	for _, kind := range slices.Sorted(maps.Keys(configs)) {
		changes := changesOf(configs[kind])
		if len(changes) == 0 {
			continue
		}

		if outcome := settings.Alter(ctx, cl, kind, []string{name}, changes, s.DryRun)[0]; outcome.Err != nil {
			return outcome.Failure("could not configure queue %s", name)
		}
	}

	return s.setDelayConfigs(ctx, cl, name)
}

// setDelayConfigs passes changes on to the delay topic.
func (s Spec) setDelayConfigs(ctx context.Context, cl *client.Client, name string) error {
	changes := changesOf(s.delayConfigs())
	if len(changes) == 0 {
		return nil
	}

	topic := DelayTopic(name)
	switch configs := topicConfigs(ctx, cl, topic); {
	case configs.Err != nil && !isMissing(configs):
		return configs.Failure("could not read the configuration of topic %s", topic)
	case configs.Value(delay.KeyTarget) != name:
		return nil
	}

	outcome := settings.Alter(ctx, cl, kmsg.ConfigResourceTypeTopic, []string{topic}, changes, s.DryRun)[0]
	if outcome.Err != nil {
		return outcome.Failure("could not configure topic %s of queue %s", topic, name)
	}

	return nil
}

func changesOf(configs map[string]string) (changes []settings.Change) {
	for key, value := range configs {
		changes = append(changes, settings.Change{Key: key, Op: kmsg.IncrementalAlterConfigOpSet, Value: &value})
	}

	return changes
}
