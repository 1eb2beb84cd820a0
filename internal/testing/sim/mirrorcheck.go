package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/record"
)

// The oracle of a mirrored run reads both clusters as a consumer does, and knows what the applications have written and
// processed. It believes nothing that the mirror says.

// The isolation levels.
const (
	uncommittedLevel int8 = iota
	committedLevel
)

// extent is how much of its original a copy must have.
type extent int

const (
	prefix     extent = iota
	whole             // everything
	failedOver        // a prefix, and markers that abort what was open
)

// promise is what a group that moves may expect.
type promise int

const (
	atLeastOnce promise = iota
	exactly
)

// anomaly is what the oracle has found. Any other error says that it could not look.
type anomaly struct{ error }

func found(format string, args ...any) error { return anomaly{fmt.Errorf(format, args...)} }

// check reports an anomaly that lasts. A leader that is cut off, or has just been elected, shows an older state.
func (a *application) check(look func() error) {
	var seen time.Duration
	a.retry("a check", func() error {
		err := look()
		if _, ok := errors.AsType[anomaly](err); !ok {
			return err
		}

		if seen += time.Second; seen > outageLimit/2 {
			a.m.problem("%v", err)
		}
		return err
	})
}

// read returns the records of a partition from an offset on, or from its start. Markers are among the uncommitted ones.
func (a *application) read(side *run, partition int32, from int64, level int8) (view, error) {
	return readPartition(a.m.late, a.clients[side], a.topic, partition, from, level, a.trimmed || a.compacted)
}

// readPartition is application.read for any topic. trimmed says that it may begin after offset 0.
func readPartition(ctx context.Context, cl *kgo.Client, name string, partition int32, from int64, level int8, trimmed bool) (
	v view, err error,
) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()

	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	described, err := metadata.RequestWith(ctx, cl)
	if err != nil {
		return v, err
	}

	topic := described.Topics[0]
	i := slices.IndexFunc(topic.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == partition })
	if i < 0 || topic.Partitions[i].Leader < 0 {
		return v, fmt.Errorf("%s has no leader", keyOf(name, partition))
	}
	v.broker = topic.Partitions[i].Leader

	if trimmed {
		starts, err := kadm.NewClient(cl).ListStartOffsets(ctx, name)
		start, _ := starts.Lookup(name, partition)
		if err = errors.Join(err, start.Err); err != nil {
			return v, err
		}
		v.start = start.Offset
	}

	options := kgo.ProcessFetchPartitionOpts{Offset: max(from, v.start), Topic: name, Partition: partition}
	options.KeepControlRecords = level == uncommittedLevel
	if level == committedLevel {
		options.IsolationLevel = kgo.ReadCommitted()
	}
	return v, v.fetch(ctx, cl, topic.TopicID, options, level)
}

func (v *view) fetch(ctx context.Context, cl *kgo.Client, id [16]byte, options kgo.ProcessFetchPartitionOpts, level int8) error {
	for wait := int32(0); ; wait = 500 { // uploaded records have to be loaded first
		asked := kmsg.NewFetchRequestTopicPartition()
		asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = options.Partition, options.Offset, 1<<20
		q := kmsg.NewPtrFetchRequest()
		q.IsolationLevel, q.MinBytes, q.MaxBytes, q.MaxWaitMillis = level, 1, 1<<20, wait
		q.Topics = []kmsg.FetchRequestTopic{{Topic: options.Topic, TopicID: id,
			Partitions: []kmsg.FetchRequestTopicPartition{asked}}}

		response, err := q.RequestWith(ctx, cl.Broker(int(v.broker)))
		if err != nil {
			return err
		}
		if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
			return fmt.Errorf("the response has no partition: %v", kerr.ErrorForCode(response.ErrorCode))
		}

		got, next := kgo.ProcessFetchPartition(options, &response.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		if got.Err != nil {
			return fmt.Errorf("at offset %d: %w", options.Offset, got.Err)
		}

		v.stable, v.high, v.records = got.LastStableOffset, got.HighWatermark, append(v.records, got.Records...)
		if next >= v.end(level) {
			return nil
		}
		options.Offset = next
	}
}

func (v view) end(level int8) int64 {
	if level == committedLevel {
		return v.stable
	}
	return v.high
}

// difference compares the copy with the original, at both isolation levels.
func (a *application) difference(must extent) error {
	for partition := range a.partitions {
		for _, level := range []int8{uncommittedLevel, committedLevel} {
			if level == uncommittedLevel && a.rewritten() {
				continue
			}

			c := comparison{application: a, partition: partition, level: level, must: must}
			if err := c.run(); err != nil {
				return fmt.Errorf("%w (%s, isolation level %d)", err, keyOf(a.topic, partition), level)
			}
		}
	}
	return nil
}

// comparison is one look at a partition in both clusters.
type comparison struct {
	*application
	partition      int32
	level          int8
	must           extent
	copied, source view
}

func (c *comparison) run() (err error) {
	// The copy comes first, so that the original has everything in it.
	if c.copied, err = c.read(c.copy(), c.partition, 0, c.level); err != nil {
		return err
	}
	if c.source, err = c.read(c.original, c.partition, 0, c.level); err != nil {
		return err
	}

	if c.must == failedOver {
		if c.copied.stable < c.copied.high {
			return found("open-transaction: the copy has one at offset %d after the failover", c.copied.stable)
		}
		c.dropAborts()
	}
	if len(c.elections) > 0 && c.must != whole {
		return c.checkOneHistory()
	}

	for _, check := range []func() error{c.checkStart, c.checkNothingElse, c.checkNothingMissing, c.checkWhole} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// dropAborts leaves out the markers with which the copy may end.
func (c *comparison) dropAborts() {
	for n := len(c.copied.records); n > 0; n-- {
		last := c.copied.records[n-1]
		if !last.Attrs.IsControl() || last.Key[3] != 0 {
			return
		}
		c.copied.records, c.copied.high = c.copied.records[:n-1], last.Offset
	}
}

// place returns what a record has in common with its counterpart.
func (c *comparison) place(r *kgo.Record) int64 {
	if c.rewritten() {
		return numberOf(r)
	}
	return r.Offset
}

// bounds returns the places that a view covers.
func (c *comparison) bounds(v view) (from, to int64) {
	switch {
	case !c.rewritten():
		return v.start, v.end(c.level)
	case len(v.records) == 0:
		return math.MaxInt64, 0
	case v.start > 0 || c.trimmed:
		from = numberOf(v.records[0])
	}
	return from, numberOf(v.records[len(v.records)-1]) + 1
}

func (c *comparison) byPlace(v view) map[int64]*kgo.Record {
	all := map[int64]*kgo.Record{}
	for _, r := range v.records {
		all[c.place(r)] = r
	}
	return all
}

// removable reports whether compaction may have removed a record. The only markers in the compacted topic are those that fence
// the mirror, and they end no records.
func (a *application) removable(r *kgo.Record) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.compacted && (r.Attrs.IsControl() || r.Value == nil || a.latest[string(r.Key)] > numberOf(r))
}

func same(a, b *kgo.Record) bool {
	return numberOf(a) == numberOf(b) && bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) &&
		(a.Value == nil) == (b.Value == nil) && a.Timestamp.Equal(b.Timestamp)
}

func show(r *kgo.Record) string {
	if r == nil {
		return "nothing"
	}
	return fmt.Sprintf("record %d with the key %q at offset %d", numberOf(r), r.Key, r.Offset)
}

func (c *comparison) checkStart() error {
	if !c.m.hasty && !c.inherited && !c.rewritten() && c.copied.start > c.source.start {
		return found("copy-trimmed: the copy begins at offset %d, and the original at %d", c.copied.start, c.source.start)
	}
	return nil
}

// checkNothingElse checks that the original has each record of the copy.
func (c *comparison) checkNothingElse() error {
	originals := c.byPlace(c.source)
	from, _ := c.bounds(c.source)
	previous := int64(-1)

	for _, r := range c.copied.records {
		original := originals[c.place(r)]
		switch {
		case c.place(r) <= previous:
			return found("copy-differs: it has %s twice, or out of order", show(r))
		case original == nil && (c.place(r) < from || c.removable(r)):
		case original == nil || !same(r, original):
			return found("copy-differs: it has %s, and the original has %s", show(r), show(original))
		}
		previous = c.place(r)
	}
	return nil
}

// checkNothingMissing checks that the copy has each record of the original, as far as it reaches.
func (c *comparison) checkNothingMissing() error {
	copies := c.byPlace(c.copied)
	from, to := c.bounds(c.copied)
	if c.must == failedOver && c.level == committedLevel && c.transactional && !c.rewritten() {
		to = 0 // the original may have committed what the copy has aborted
		if n := len(c.copied.records); n > 0 {
			to = c.copied.records[n-1].Offset
		}
	}

	for _, r := range c.source.records {
		if place := c.place(r); place >= from && place < to && copies[place] == nil && !c.removable(r) {
			return found("copy-lacks: the original has %s", show(r))
		}
	}
	return nil
}

// checkWhole checks that the copy reaches the original's end, and that each key has the same value in both.
func (c *comparison) checkWhole() error {
	if c.must != whole {
		return nil
	}

	_, copied := c.bounds(c.copied)
	_, end := c.bounds(c.source)
	expired := c.rewritten() && (c.compacted || end == 0 || c.m.hasty && c.trimmed && copied == 0 && c.source.expired())
	if c.source.stable < c.source.high || copied != end && !expired {
		return found("copy-short: it ends at %d, and the original at %d, with the high watermark %d", copied, end, c.source.high)
	}
	if !c.compacted {
		return nil
	}

	copies, originals := c.copied.state(0, true), c.source.state(0, true)
	for _, key := range slices.Concat(slices.Sorted(maps.Keys(copies)), slices.Sorted(maps.Keys(originals))) {
		if a, b := copies[key], originals[key]; a == nil || b == nil || !same(a, b) {
			return found("copy-differs: for %s, it has %s, and the original has %s", key, show(a), show(b))
		}
	}
	return nil
}

// expired reports whether retention may have deleted all records of a view in a hasty run.
func (v view) expired() bool {
	return time.Since(v.records[len(v.records)-1].Timestamp) > hastyRetention
}

// checkOneHistory checks that a copy with a record that an election has lost has none from after that election.
func (c *comparison) checkOneHistory() error {
	originals := c.byPlace(c.source)
	i := slices.IndexFunc(c.copied.records, func(r *kgo.Record) bool {
		return originals[c.place(r)] == nil || !same(r, originals[c.place(r)])
	})
	if i < 0 {
		return c.checkNothingMissing()
	}

	lost, last := c.copied.records[i], c.copied.records[len(c.copied.records)-1]
	election, _ := slices.BinarySearch(c.elections, numberOf(lost))
	if election == len(c.elections) || numberOf(last) > c.elections[election] {
		return found("diverged-copy: the original has lost %s, and the copy has continued with %s", show(lost), show(last))
	}
	return nil
}

// checkStop checks that the original has done something that stops a mirror.
func (a *application) checkStop() {
	t, _, _ := a.describe()
	a.m.say("%s has stopped: %s", a.topic, t.Reason)
	if a.m.hasty && (a.compacted || a.trimmed && a.rewritten()) {
		return // that depends on how long it has lagged
	}

	a.check(func() error {
		for partition := range a.partitions {
			c := comparison{application: a, partition: partition}
			var errs [2]error
			c.copied, errs[0] = a.read(a.copy(), partition, 0, uncommittedLevel)
			c.source, errs[1] = a.read(a.original, partition, 0, uncommittedLevel)
			if err := errors.Join(errs[:]...); err != nil {
				return err
			}

			// A coordinator also writes the marker of an old transaction to a topic that was created again.
			if a.rewritten() && slices.ContainsFunc(c.copied.records, func(r *kgo.Record) bool { return r.Attrs.IsControl() }) {
				return nil
			}

			// An instance that was cut off may append what it had fetched before the original deleted it.
			if a.m.hasty && c.source.start > 0 || len(a.elections) > 0 && c.checkNothingElse() != nil {
				return nil
			}
		}
		return found("false-stop: %s has stopped, although the original has all that it needs: %s", a.topic, t.Reason)
	})

	a.compare()
}

// adoptHistory takes what the original has now for what it must keep. No writer runs.
func (a *application) adoptHistory() {
	var all []*kgo.Record
	a.retry("the original's records", func() error {
		all = nil
		for partition := range a.partitions {
			v, err := a.read(a.original, partition, 0, committedLevel)
			if err != nil {
				return err
			}
			all = append(all, v.records...)
		}
		return nil
	})

	a.mu.Lock()
	defer a.mu.Unlock()
	a.acked = all
}

// checkAcked checks that the original has each acknowledged record at its offset.
func (a *application) checkAcked() {
	a.mu.Lock()
	acked := slices.Clone(a.acked)
	a.mu.Unlock()

	a.check(func() error {
		for partition := range a.partitions {
			v, err := a.read(a.original, partition, 0, committedLevel)
			if err != nil {
				return err
			}

			stored := map[int64]*kgo.Record{}
			for _, r := range v.records {
				stored[r.Offset] = r
			}
			for _, r := range acked {
				has := stored[r.Offset]
				excused := has == nil && (r.Offset < v.start || a.removable(r))
				if r.Partition == partition && !excused && (has == nil || numberOf(has) != numberOf(r)) {
					return found("lost-write: %s has acknowledged %s, and has %s", keyOf(a.topic, partition), show(r), show(has))
				}
			}
		}
		return nil
	})
}

// writeAsStranger writes the first record of a producer with an id, or with a new one for 0, and returns the id. A cluster may
// give a producer an id that the other one has used. No writer runs.
func (a *application) writeAsStranger(id int64) int64 {
	r := a.newRecord(a.dice)
	r.Partition = 0
	if id == 0 {
		id = 1<<40 + numberOf(r)
	}

	builder := record.NewBuilder(nil, record.BuilderOptions{Producer: &record.Producer{ID: id}})
	header := record.Header{Key: []byte(r.Headers[0].Key), Value: r.Headers[0].Value}
	builder.Append(time.Now().UnixMilli(), r.Key, r.Value, header)
	batch, err := builder.Finish()
	if err != nil {
		panic(err) // it is not compressed
	}

	a.retry("the first record of a producer", func() (err error) {
		r.Offset, err = a.produceBatch(batch)
		return err
	})
	if a.m.late.Err() == nil {
		a.acknowledge(r)
	}
	return id
}

// produceBatch appends a batch to the original's first partition, and returns its offset.
func (a *application) produceBatch(batch []byte) (int64, error) {
	ctx, cancel := context.WithTimeout(a.m.late, 10*time.Second)
	defer cancel()

	cl := a.clients[a.original]
	topics, err := kadm.NewClient(cl).ListTopics(ctx, a.topic)
	if err != nil {
		return 0, err
	}

	q := kmsg.NewPtrProduceRequest()
	q.Acks, q.TimeoutMillis = -1, 5000
	partitions := []kmsg.ProduceRequestTopicPartition{{Records: batch}}
	q.Topics = []kmsg.ProduceRequestTopic{{Topic: a.topic, TopicID: topics[a.topic].ID, Partitions: partitions}}
	response, err := q.RequestWith(ctx, cl.Broker(int(topics[a.topic].Partitions[0].Leader)))
	if err != nil {
		return 0, err
	}

	answer := response.Topics[0].Partitions[0]
	return answer.BaseOffset, kerr.ErrorForCode(answer.ErrorCode)
}

// checkGroup checks where the group would continue in a cluster. Its offsets there are read once: they must be right at once.
func (a *application) checkGroup(to *run, promise promise) func() error {
	var before, after map[int32]int64
	a.retry("the group's offsets", func() error {
		var errs [2]error
		after, errs[0] = a.offsets(to)
		before, errs[1] = a.offsets(a.groupIn)
		return errors.Join(errs[:]...)
	})

	return func() error {
		for partition := range a.partitions {
			if err := a.checkPosition(to, partition, before[partition], after[partition], promise); err != nil {
				return fmt.Errorf("%w (%s, offset %d instead of %d)", err, keyOf(a.topic, partition), after[partition],
					before[partition])
			}
		}
		return nil
	}
}

func (a *application) checkPosition(to *run, partition int32, before, after int64, promise promise) error {
	left, err := a.read(a.groupIn, partition, 0, committedLevel)
	if err != nil {
		return err
	}
	next, err := a.read(to, partition, 0, committedLevel)
	if err != nil {
		return err
	}
	if after > next.high {
		return found("group-ahead: the log ends at offset %d, so the group would skip the next records", next.high)
	}

	var finished int64
	for _, r := range left.records {
		if r.Offset < before {
			finished = numberOf(r)
		}
	}

	for _, r := range next.records {
		switch {
		case r.Offset < after && numberOf(r) > a.processed[partition]:
			return found("group-skips: it has not processed %s", show(r))
		case r.Offset >= after && numberOf(r) <= finished && promise == exactly:
			return found("group-repeats: it has processed %s", show(r))
		}
	}
	return nil
}
