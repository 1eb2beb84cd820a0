package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// copyOverhead is what the scheduler's producer may need besides a record's key, value and headers.
const copyOverhead = 512

// DelayTopics knows the delay topics, and refuses records that the scheduler could not deliver.
// It must observe the metadata before the replicas do, so that a new topic never accepts an unchecked record.
type DelayTopics struct {
	codecs  *record.Codecs
	options func(*metadata.Image, string) (commitlog.Options, error)
	current atomic.Pointer[delaySet]
	// queues has the topics that are job queues, which refuse delays. The map is immutable.
	queues atomic.Pointer[map[string]bool]
}

// delaySet is immutable.
type delaySet struct {
	topics   map[string]delayTopic // nil if there are none
	replaced chan struct{}         // closed when another set is current
}

type delayTopic struct {
	delay.Topic
	maxDelay       int64 // in milliseconds
	targetMaxBytes int   // 0 means no limit
	targetNeedsKey bool
	lacksWindow    bool         // its target has a dedup.KeyWindow, and it has none
	takesSchedules bool         // no node of 0.7 can run a scheduler
	owner          string       // empty if none is on record
	warned         *atomic.Bool // about the missing owner
}

// NewDelayTopics returns an empty set. options returns the effective configuration of a topic.
func NewDelayTopics(codecs *record.Codecs, options func(*metadata.Image, string) (commitlog.Options, error)) *DelayTopics {
	d := &DelayTopics{codecs: codecs, options: options}
	d.current.Store(&delaySet{replaced: make(chan struct{})})
	d.queues.Store(&map[string]bool{})
	return d
}

// Observe implements feed.Observer.
func (d *DelayTopics) Observe(delta *metadata.Delta, image *metadata.Image) {
	d.observeQueues(delta, image)

	before := d.current.Load()
	names := slices.Collect(maps.Keys(before.topics))
	for _, t := range delta.Created { // only a new topic can become a delay topic
		if delay.Target(image.Config(metadata.TopicResource, t.Name)) != "" {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 {
		return
	}

	topics := map[string]delayTopic{}
	for _, name := range names {
		if t, ok := d.describe(image, name); ok {
			t.warned = cmp.Or(before.topics[name].warned, new(atomic.Bool))
			topics[name] = t
		}
	}

	if !maps.Equal(topics, before.topics) {
		d.current.Store(&delaySet{topics: topics, replaced: make(chan struct{})})
		close(before.replaced)
	}
}

func (d *DelayTopics) observeQueues(delta *metadata.Delta, image *metadata.Image) {
	queues := *d.queues.Load()
	isCopy := false
	update := func(topic string) {
		isQueue := queue.IsQueue(image.Config(metadata.TopicResource, topic))
		if isQueue == queues[topic] {
			return
		}
		if !isCopy {
			queues, isCopy = maps.Clone(queues), true
		}

		delete(queues, topic)
		if isQueue {
			queues[topic] = true
		}
	}

	for _, resource := range delta.Configs {
		update(resource.Name)
	}
	for _, topic := range slices.Concat(delta.Deleted, delta.Created) {
		update(topic.Name)
	}
	d.queues.Store(&queues)
}

// checkJobs refuses the jobs of a queue that ask for a delay, because they would run at once, and those with a malformed time
// to live, because they would never expire. It removes the headers that were copied from other jobs. d may be nil.
func (d *DelayTopics) checkJobs(p *replica.Partition, produced *replica.Produced, c *rpc.Call, transactionalID string) error {
	if d == nil || !(*d.queues.Load())[p.Topic()] {
		return nil
	}

	now := c.Wall().UnixMilli()
	hasOwn := false
	err := checkEach(p, produced, d.codecs, func(r *record.Record) error {
		var ttl queue.TTL
		headers := r.Headers.Iter()
		for h, ok := headers.Next(); ok; h, ok = headers.Next() {
			hasOwn = hasOwn || isOwnHeader(h.Key, p.Topic())

			if err := ttl.Add(string(h.Key), h.Value); err != nil {
				return err
			}
			if delay.AsksToWait(string(h.Key), h.Value, now) {
				return fmt.Errorf("it has the header %s, but the queue's own topic delivers at once; send it to %s.later",
					h.Key, p.Topic())
			}
		}
		return nil
	})
	if err != nil || !hasOwn || d.resends(p.Topic(), transactionalID, produced) {
		return err
	}

	return d.dropCopiedHeaders(p, produced, p.Topic())
}

func checkTTL(job *record.Record) error {
	var ttl queue.TTL
	headers := job.Headers.Iter()
	for h, ok := headers.Next(); ok; h, ok = headers.Next() {
		if err := ttl.Add(string(h.Key), h.Value); err != nil {
			return err
		}
	}

	return nil
}

// Await returns the delay topics, sorted by name, once they differ from known. It fails only if ctx ends.
func (d *DelayTopics) Await(ctx context.Context, known []delay.Topic) ([]delay.Topic, error) {
	for {
		set := d.current.Load()
		var topics []delay.Topic
		for _, name := range slices.Sorted(maps.Keys(set.topics)) {
			topics = append(topics, set.topics[name].Topic)
		}
		if !slices.Equal(topics, known) {
			return topics, nil
		}

		select {
		case <-set.replaced:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (d *DelayTopics) describe(image *metadata.Image, name string) (delayTopic, bool) {
	configs := image.Config(metadata.TopicResource, name)
	topic := image.Topic(name)
	target := delay.Target(configs)
	if topic == nil || target == "" {
		return delayTopic{}, false
	}

	t := delayTopic{
		Topic:    delay.Topic{Name: name, ID: topic.ID, Partitions: int32(len(topic.Partitions)), Target: target},
		maxDelay: delay.DefaultMaxDelay,
		owner:    strings.TrimSpace(configs[delay.KeyOwner]),
	}
	t.FeedsQueue = queue.IsQueue(image.Config(metadata.TopicResource, target))
	t.lacksWindow = dedup.Window(configs) == 0 && dedup.Window(image.Config(metadata.TopicResource, target)) > 0
	t.takesSchedules = image.Feature(releases.Feature) >= releases.Level08
	if limit, err := strconv.ParseInt(strings.TrimSpace(configs[delay.KeyMaxDelay]), 10, 64); err == nil {
		t.maxDelay = limit
	}
	if options, err := d.options(image, target); err == nil {
		t.targetMaxBytes = options.MaxMessageBytes
		t.targetNeedsKey = options.Compact
	}

	return t, true
}

// feeds reports whether source is a delay topic whose scheduler writes to a topic: to the target, or to source itself when it
// appends old records again. d may be nil.
func (d *DelayTopics) feeds(source, topic string) bool {
	t, ok := d.find(source)
	return ok && (topic == t.Target || topic == source)
}

// find returns the delay topic with a name. d may be nil.
func (d *DelayTopics) find(name string) (t delayTopic, ok bool) {
	if d != nil {
		t, ok = d.current.Load().topics[name]
	}

	return t, ok
}

// checkDelayed notes the invalid records in what was produced to a delay topic. It removes the headers that were copied from
// other jobs of the target.
func (d *DelayTopics) checkDelayed(t delayTopic, p *replica.Partition, produced *replica.Produced, now int64) error {
	hasOwn := false
	err := checkEach(p, produced, d.codecs, func(r *record.Record) error {
		hasOwn = hasOwn || t.FeedsQueue && hasOwnHeader(r, t.Target)
		return t.checkRecord(p, r, now)
	})
	if err != nil || !hasOwn {
		return err
	}

	return d.dropCopiedHeaders(p, produced, t.Target)
}

// checkEach notes the records that check refuses in produced.
func checkEach(p *replica.Partition, produced *replica.Produced, codecs *record.Codecs, check func(*record.Record) error) error {
	var index int32
	for r, err := range record.All(produced.Records, codecs, record.OutputLimit(p.Options().MaxMessageBytes)) {
		if err != nil {
			return err
		}
		if err := check(r); err != nil {
			produced.RecordErrors = append(produced.RecordErrors, record.RecordError{Index: index, Message: err.Error()})
		}
		if len(produced.RecordErrors) == maxInvalidRecords {
			break
		}
		index++
	}

	return refuseInvalid(p, produced)
}

func (t delayTopic) checkRecord(p *replica.Partition, r *record.Record, now int64) error {
	if t.targetNeedsKey && r.Key == nil {
		return errors.New("it has no key, which the compacted topic " + t.Target + " needs")
	}

	size := len(r.Key) + len(r.Value) + len(r.Headers)
	if limit := t.targetMaxBytes - copyOverhead - t.AddedBytes(); t.targetMaxBytes > 0 && size > limit {
		return fmt.Errorf("it has %d bytes without compression, and at most %d fit into topic %s; raise max.message.bytes there",
			size, limit, t.Target)
	}

	// The target does not check what the scheduler delivers.
	if t.lacksWindow {
		if id, _ := dedup.ID(r.Headers, queue.OriginHeader(t.Name)); id != nil {
			return fmt.Errorf("it has an id, and topic %s accepts each only once, but %s would take it twice; set %s there too",
				t.Target, t.Name, dedup.KeyWindow)
		}
	}

	if t.FeedsQueue {
		if err := checkTTL(r); err != nil {
			return err
		}
	}

	if headers, is := scheduleOf(r); is {
		return t.checkSchedule(r, headers, p.Index(), p.Options().MaxMessageBytes)
	}

	var schedule delay.Schedule
	headers := r.Headers.Iter()
	for h, ok := headers.Next(); ok; h, ok = headers.Next() {
		if err := schedule.Add(string(h.Key), h.Value); err != nil {
			return err
		}
	}

	return schedule.Check(now, t.maxDelay)
}

// refuseInvalid returns the error for a batch that has RecordErrors, and nil for others.
func refuseInvalid(p *replica.Partition, produced *replica.Produced) error {
	if len(produced.RecordErrors) == 0 {
		return nil
	}

	first := produced.RecordErrors[0]
	return code.Errorf(code.InvalidRecord, "record %d of the batch for %s-%d is invalid: %s",
		first.Index, p.Topic(), p.Index(), first.Message)
}
