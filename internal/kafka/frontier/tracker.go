package frontier

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/protocol/erasure"
)

const (
	// markerWait is how long a reader waits once for a frontier that may explain some records.
	markerWait = 250 * time.Millisecond
	// deniedPause is how long a tracker that may not read the frontiers goes without asking again.
	deniedPause = 30 * time.Second
	// missingLimit is how long brokers have to deny the topic, once it was read. One that has just started may not know it.
	missingLimit = 5 * time.Second
)

// Tracker follows all frontiers of a cluster. It reads only when it is asked, and is safe for concurrent use. It finds no
// frontiers if their topic is missing, or if it may not read that. Any other problem is an error, because a reader that
// went on without its frontier would see a part of a transaction.
type Tracker struct {
	// turn has a token while somebody uses what follows. It is no mutex, because its holder waits for the brokers.
	turn chan struct{}
	log  log
	// syncedAt is when the last successful read began. It also serves the callers that were waiting by then.
	syncedAt    time.Time
	deniedUntil time.Time
	isDenied    bool // the last read was
	tails       map[partition]*tail
}

// deniedNotice is for a reader that cannot even know whether a topic has a frontier.
const deniedNotice = "the rows may include parts of transactions, and rows that a snapshot has removed, because SQL lacks " +
	"the right to read topic " + TopicName

type partition struct {
	topic  string
	id     [16]byte
	number int32
}

// tail is what a partition has after the last record that a frontier explains.
type tail struct {
	owner ID
	from  int64
	// scanned is the offset before which it has no committed record, except for the deletes of erasures. hasRecord says that
	// one is at that offset.
	scanned    int64
	hasRecord  bool
	hasDeletes bool
	// explainedBy is an offset in the partition of the owner's frontier. A task writes its frontier before it commits, so if
	// the record is the task's own, then a frontier before this offset says so.
	explainedBy int64
}

// NewTracker returns a tracker that has read nothing.
func NewTracker() *Tracker {
	return &Tracker{turn: make(chan struct{}, 1), tails: map[partition]*tail{}}
}

// Statuses returns the status of each topic that has a frontier. They may be as old as maxAge.
func (t *Tracker) Statuses(
	ctx context.Context, cl *kgo.Client, topics []string, maxAge time.Duration,
) (statuses map[string]Status, err error) {
	err = t.withFrontiers(ctx, cl, maxAge, func() error {
		statuses = map[string]Status{}
		for _, topic := range topics {
			if writers := t.log.writersOf(topic); writers != nil {
				statuses[topic] = statusOf(writers, time.Now())
			}
		}
		return nil
	})

	return statuses, err
}

// Bounds returns the bound of each topic that has a frontier. stable has the last stable offset of each partition, from
// before the call. The bounds of one connector's topics are at the same transaction.
//
// cl reads the frontiers, and reader looks at the topics, which cl may have no right to.
func (t *Tracker) Bounds(
	ctx context.Context, cl, reader *kgo.Client, stable map[string][]int64,
) (bounds map[string]Bound, err error) {
	err = t.withFrontiers(ctx, cl, 0, func() error {
		observations, err := t.observe(ctx, cl, reader, stable)
		if err != nil {
			return err
		}

		bounds = map[string]Bound{}
		if t.isDenied {
			for topic := range stable {
				bounds[topic] = Bound{Status: Status{Notices: []string{deniedNotice}}}
			}
		}
		for _, o := range observations {
			bounds[o.name] = boundOf(t.log.writersOf(o.name), o, time.Now())
		}
		return nil
	})

	return bounds, err
}

// withFrontiers calls f with frontiers that were read at most maxAge before the call, and again after a transient error.
func (t *Tracker) withFrontiers(ctx context.Context, cl *kgo.Client, maxAge time.Duration, f func() error) error {
	asked := time.Now()

	// The turn is free between the attempts, so that one topic's outage does not hold up the readers of others.
	err := retry(ctx, func() error {
		select {
		case t.turn <- struct{}{}:
			defer func() { <-t.turn }()
		case <-ctx.Done():
			return context.Cause(ctx)
		}

		if err := t.sync(ctx, cl, asked, maxAge); err != nil {
			return err
		}

		// It may have read on, and lost the frontiers to a truncation.
		err := f()
		if err != nil {
			t.syncedAt = time.Time{}
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("read the connectors' frontiers in topic %s: %w", TopicName, err)
	}

	return nil
}

func (t *Tracker) sync(ctx context.Context, cl *kgo.Client, asked time.Time, maxAge time.Duration) error {
	began := time.Now()
	if t.syncedAt.After(asked.Add(-maxAge)) || began.Before(t.deniedUntil) {
		return nil
	}

	err := t.log.locate(ctx, cl)
	if err == nil {
		err = t.log.catchUp(ctx, cl, nil)
	}

	t.isDenied = errors.Is(err, kerr.TopicAuthorizationFailed)
	switch {
	case err == nil:
		t.syncedAt = began
		return nil
	case t.isDenied:
		t.deniedUntil = began.Add(deniedPause)
	case errors.Is(err, kerr.UnknownTopicOrPartition) && (t.log.reader == nil || time.Since(asked) > missingLimit):
	default:
		t.syncedAt = time.Time{}
		return err
	}

	t.log = log{}
	t.syncedAt = began
	clear(t.tails)
	return nil
}

// observe looks at the given topics that have a frontier.
func (t *Tracker) observe(ctx context.Context, cl, reader *kgo.Client, stable map[string][]int64) ([]observation, error) {
	hasNoFrontier := func(topic string) bool { return t.log.writersOf(topic) == nil }
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(stable)), hasNoFrontier)
	if len(names) == 0 {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()

	details, err := kadm.NewClient(reader).ListTopics(ctx, names...)
	if err != nil {
		return nil, err
	}

	// This may read more frontiers, so it comes before anything that depends on them.
	for _, name := range names {
		o := observation{name: name, id: details[name].ID, stable: stable[name]}
		if err := t.scanTails(ctx, cl, reader, o); err != nil {
			return nil, fmt.Errorf("topic %s: %w", name, err)
		}
	}

	var observations []observation
	for _, name := range slices.DeleteFunc(names, hasNoFrontier) {
		if err := details[name].Err; err != nil {
			return nil, fmt.Errorf("topic %s: %w", name, err)
		}

		o := observation{name: name, id: details[name].ID, stable: stable[name]}
		o.hasForeign = t.hasForeign(o)
		o.deletesEnd = t.deletesEnd(o)
		observations = append(observations, o)
	}

	return observations, t.addHighWatermarks(ctx, reader, observations)
}

// scanTails looks for records that the frontier of a topic does not explain. Markers, aborted records and the
// deletes of erasures are none.
func (t *Tracker) scanTails(ctx context.Context, cl, reader *kgo.Client, o observation) error {
	for number, end := range o.stable {
		owner := ownerOf(t.log.writersOf(o.name), o)
		if owner == nil {
			return nil
		}

		p, offsets := partition{o.name, o.id, int32(number)}, owner.offsets.At(number)
		if end <= offsets.Written+offsets.Markers {
			delete(t.tails, p)
			continue
		}

		known := t.tails[p]
		if known == nil || known.owner != owner.ID || known.from != offsets.Written {
			known = &tail{owner: owner.ID, from: offsets.Written, scanned: offsets.Written}
			t.tails[p] = known
		}
		if known.hasRecord || known.scanned >= end {
			continue
		}
		if err := known.scan(ctx, reader, p, end); err != nil {
			return err
		}
		if !known.hasRecord {
			continue
		}

		// The markers of a commit reach its partitions one by one.
		home := owner.Partition(t.log.reader.Partitions())
		known.explainedBy = t.log.high[home]
		err := t.log.readTo(ctx, cl, home, known.explainedBy, time.Now().Add(markerWait))
		if err != nil && !errors.Is(err, errOpenTransaction) {
			return err
		}
	}

	return nil
}

// scan looks for a committed record before an offset.
func (t *tail) scan(ctx context.Context, cl *kgo.Client, p partition, end int64) error {
	topic, err := fetch.Describe(ctx, cl, p.topic)
	if err != nil {
		return err
	}

	reader := fetch.NewReader(fetchTimeout)
	_ = reader.Update(topic) // the first one reports no change
	if p.number >= reader.Partitions() {
		return kerr.UnknownTopicOrPartition
	}

	for !t.hasRecord && t.scanned < end {
		reader.Seek(p.number, t.scanned)
		err := reader.Fetch(ctx, cl, []int32{p.number}, fetchWait, func(_ int32, batch fetch.Batch) {
			t.take(batch, end)
		})
		if trimmed, ok := errors.AsType[*fetch.TrimmedError](err); ok {
			t.scanned = trimmed.Start
		} else if err != nil {
			return err
		}
	}

	return nil
}

// take moves past the next records, up to the first that no erasure has appended.
func (t *tail) take(batch fetch.Batch, end int64) {
	isMark := func(h kgo.RecordHeader) bool { return h.Key == erasure.DeleteHeader }

	for _, r := range batch.Records {
		switch {
		case t.hasRecord || r.Offset >= end:
		case slices.ContainsFunc(r.Headers, isMark):
			t.hasDeletes = true
		default:
			t.hasRecord = true
			t.scanned = r.Offset
		}
	}
	if !t.hasRecord {
		t.scanned = min(batch.Next, end)
	}
}

// deletesEnd returns observation.deletesEnd.
func (t *Tracker) deletesEnd(o observation) map[int]int64 {
	owner := ownerOf(t.log.writersOf(o.name), o)
	if owner == nil {
		return nil
	}

	ends := map[int]int64{}
	for number := range o.stable {
		known := t.tails[partition{o.name, o.id, int32(number)}]
		if known != nil && known.hasDeletes && known.owner == owner.ID && known.from == owner.offsets.At(number).Written {
			ends[number] = known.scanned
		}
	}
	return ends
}

// hasForeign reports whether a topic is known to have a record that its owner did not write. While that is in doubt, the
// reader stays at the frontier.
func (t *Tracker) hasForeign(o observation) bool {
	owner := ownerOf(t.log.writersOf(o.name), o)
	if owner == nil {
		return false
	}

	read := t.log.reader.Offset(owner.Partition(t.log.reader.Partitions()))
	for number := range o.stable {
		known := t.tails[partition{o.name, o.id, int32(number)}]
		isCurrent := known != nil && known.owner == owner.ID && known.from == owner.offsets.At(number).Written
		if isCurrent && known.hasRecord && read >= known.explainedBy {
			return true
		}
	}

	return false
}

// addHighWatermarks tells a frontier that has moved on since the stable offsets were taken from one whose records are lost.
func (t *Tracker) addHighWatermarks(ctx context.Context, cl *kgo.Client, observations []observation) error {
	var behind []string
	for _, o := range observations {
		if slices.ContainsFunc(t.log.writersOf(o.name), func(w writer) bool { return w.offsets.isAheadOf(o.stable) }) {
			behind = append(behind, o.name)
		}
	}
	if behind == nil {
		return nil
	}

	ends, err := HighWatermarks(ctx, cl, behind)
	for i, o := range observations {
		observations[i].high = ends[o.name]
	}
	return err
}

// HighWatermarks returns the end of each partition of some topics, with its open transactions.
func HighWatermarks(ctx context.Context, cl *kgo.Client, topics []string) (map[string][]int64, error) {
	listed, err := kadm.NewClient(cl).ListEndOffsets(ctx, topics...)
	if err != nil || listed.Error() != nil {
		return nil, fmt.Errorf("list the end offsets: %w", errors.Join(err, listed.Error()))
	}

	return offsetsOf(listed), nil
}

// StableOffsets returns the last stable offset of each partition of some topics. It leaves out the topics that are missing
// or forbidden, and repeats the request after a transient error.
func StableOffsets(ctx context.Context, cl *kgo.Client, topics []string) (ends map[string][]int64, err error) {
	err = retry(ctx, func() error {
		listed, err := kadm.NewClient(cl).ListCommittedOffsets(ctx, topics...)
		if errors.Is(err, kerr.TopicAuthorizationFailed) {
			return nil
		}

		maps.DeleteFunc(listed, func(_ string, partitions map[int32]kadm.ListedOffset) bool {
			return errors.Is(partitions[-1].Err, kerr.UnknownTopicOrPartition)
		})
		ends = offsetsOf(listed)
		return errors.Join(err, listed.Error())
	})

	return ends, err
}

func offsetsOf(listed kadm.ListedOffsets) map[string][]int64 {
	ends := map[string][]int64{}
	for topic, partitions := range listed {
		for number := range int32(len(partitions)) {
			ends[topic] = append(ends[topic], partitions[number].Offset)
		}
	}

	return ends
}
