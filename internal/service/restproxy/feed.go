package restproxy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// feedBytes is how much a feed reads ahead of its client.
	feedBytes = 1 << 20
	// scarceFeedBytes replaces feedBytes while memory is scarce.
	scarceFeedBytes = 64 << 10
	// memoryPause is how long a reader waits after a refusal of memory before it tries again.
	memoryPause = 100 * time.Millisecond
	// feedTimeout is how long a full feed waits for its client. Then it stops reading, which frees the memory of the fetch.
	feedTimeout = 2 * time.Second
	// maxNotices is how many notices a feed keeps for its client.
	maxNotices = 10
)

// positions has an offset for each partition.
type positions map[kadm.Partition]int64

// source is where the records of a client come from.
type source interface {
	// peek returns the next records, and waits for some until ctx ends. It returns the same ones until advance has them.
	peek(ctx context.Context) ([]*kgo.Record, error)
	// advance notes that the first records of the last peek were delivered.
	advance(delivered []*kgo.Record)
	// takeNotices returns what the client should be told, once.
	takeNotices() []string
}

// feed is a source that reads partitions from given offsets. One goroutine at a time may call peek, and any may call the rest.
type feed struct {
	client    *client.Client
	committed bool
	account   *budget.Account
	ctx       context.Context
	cancel    context.CancelFunc
	readers   sync.WaitGroup
	// changed wakes peek, and drained wakes the reader.
	changed, drained signal

	mu sync.Mutex // guards what follows
	// fetched has the offsets after the buffer, and delivered those before it.
	fetched, delivered positions
	topicIDs           map[string]kadm.TopicID
	buffer             []*kgo.Record
	bytes              int64
	notices            []string
	err                error
	// stopReader is nil unless a reader runs whose records are wanted.
	stopReader context.CancelFunc
}

// signal wakes one goroutine, now or when it next waits.
type signal chan struct{}

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// newFeed returns a feed without partitions. committed leaves out the records of open and aborted transactions. The caller
// must close it.
func newFeed(cl *client.Client, memory *budget.Pool, committed bool) *feed {
	f := &feed{
		client:    cl,
		committed: committed,
		account:   memory.Open(),
		changed:   make(signal, 1),
		drained:   make(signal, 1),
		fetched:   positions{},
		delivered: positions{},
		topicIDs:  map[string]kadm.TopicID{},
	}
	f.ctx, f.cancel = context.WithCancel(budget.NewContext(context.Background(), f.account))
	return f
}

// add starts partitions at offsets, or moves them there.
func (f *feed) add(offsets positions) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.addLocked(offsets)
}

// seek is add for partitions that the feed must have already.
func (f *feed) seek(offsets positions) error {
	f.mu.Lock()
	defer f.mu.Unlock()

	for p := range offsets {
		if _, ok := f.delivered[p]; !ok {
			return refuse(codeIllegalState, "partition %d of %s is not assigned to this instance; GET its assignments",
				p.Partition, p.Topic)
		}
	}

	f.addLocked(offsets)
	return nil
}

func (f *feed) addLocked(offsets positions) {
	if len(offsets) == 0 {
		return
	}

	f.removeLocked(slices.Collect(maps.Keys(offsets)))
	maps.Copy(f.fetched, offsets)
	maps.Copy(f.delivered, offsets)
}

// remove ends partitions, and drops their records.
func (f *feed) remove(partitions []kadm.Partition) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if len(partitions) > 0 {
		f.removeLocked(partitions)
	}
}

func (f *feed) removeLocked(partitions []kadm.Partition) {
	for _, p := range partitions {
		delete(f.fetched, p)
		delete(f.delivered, p)
	}
	f.dropLocked(func(r *kgo.Record) bool {
		_, kept := f.fetched[partitionOf(r)]
		return !kept
	})

	if f.stopReader != nil {
		f.stopReader()
		f.stopReader = nil
	}
	f.err = nil // it comes again if it is about a partition that stays
	f.changed.raise()
}

// dropLocked removes records from the buffer.
func (f *feed) dropLocked(chosen func(*kgo.Record) bool) {
	f.buffer = slices.DeleteFunc(f.buffer, func(r *kgo.Record) bool {
		if !chosen(r) {
			return false
		}

		size := records.Size(r)
		f.bytes -= size
		f.account.Release(size)
		return true
	})
	f.drained.raise()
}

// position returns the offset after the last delivered record of each partition.
func (f *feed) position() positions {
	f.mu.Lock()
	defer f.mu.Unlock()

	return maps.Clone(f.delivered)
}

// fail makes the next peek without records return an error.
func (f *feed) fail(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.err = err
	f.changed.raise()
}

func (f *feed) peek(ctx context.Context) ([]*kgo.Record, error) {
	for {
		next, err := f.poll()
		if len(next) > 0 || err != nil || ctx.Err() != nil {
			return next, err
		}

		select {
		case <-f.changed:
		case <-ctx.Done():
		}
	}
}

// poll returns the buffer, or else the last error. If there is neither, it makes sure that a reader runs.
func (f *feed) poll() ([]*kgo.Record, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if len(f.buffer) > 0 {
		return slices.Clone(f.buffer), nil
	}
	if err := f.err; err != nil {
		f.err = nil
		return nil, err
	}

	if f.stopReader == nil && len(f.fetched) > 0 && f.ctx.Err() == nil {
		ctx, cancel := context.WithCancel(f.ctx)
		f.stopReader = cancel
		from := maps.Clone(f.fetched)
		f.readers.Go(func() { f.endReader(ctx, f.read(ctx, from)) })
	}
	return nil, nil
}

func (f *feed) advance(delivered []*kgo.Record) {
	f.mu.Lock()
	defer f.mu.Unlock()

	// A rebalance may have dropped some of them, and given their partitions other positions.
	gone := make(map[*kgo.Record]bool, len(delivered))
	for _, r := range delivered {
		gone[r] = true
	}
	f.dropLocked(func(r *kgo.Record) bool {
		if gone[r] {
			f.delivered[partitionOf(r)] = r.Offset + 1
		}
		return gone[r]
	})
}

func (f *feed) takeNotices() []string {
	f.mu.Lock()
	defer f.mu.Unlock()

	notices := f.notices
	f.notices = nil
	return notices
}

func (f *feed) close() {
	f.cancel()
	f.readers.Wait()
	f.account.Close()
}

// read fills the buffer until ctx ends, the client falls behind, or something fails.
func (f *feed) read(ctx context.Context, from positions) error {
	var spans []records.Span
	topics := map[string]bool{}
	for p, offset := range from {
		spans = append(spans,
			records.Span{Topic: p.Topic, Partition: p.Partition, Start: offset, Next: offset, End: records.Open})
		topics[p.Topic] = true
	}
	if err := f.checkTopics(ctx, slices.Collect(maps.Keys(topics))); err != nil {
		return err
	}

	options := records.ReadOptions{
		Committed:   f.committed,
		Note:        f.note,
		SkipDeleted: true,
		Idle: func() error {
			f.changed.raise()
			return nil
		},
	}

	var heldUp time.Duration
	err := records.Read(ctx, f.client, spans, options, func(r *kgo.Record) error { return f.push(ctx, r, &heldUp) })
	if budget.IsTemporary(err) { // the next reader continues
		backoff.Sleep(ctx, memoryPause)
		return nil
	}
	return err
}

// checkTopics fails if a topic was replaced since the last reader, because the offsets would then skip records.
func (f *feed) checkTopics(ctx context.Context, names []string) error {
	f.client.PurgeTopicsFromClient(names...) // or the library may answer from its cache
	topics, err := records.LookUp(ctx, f.client, names)
	if err != nil {
		return err
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	for name, topic := range topics {
		if id, known := f.topicIDs[name]; known && id != topic.ID {
			return errRecreated(name)
		}
		f.topicIDs[name] = topic.ID
	}
	return nil
}

func errRecreated(topic string) error {
	return refuse(http.StatusGone, "topic %s was deleted and created again, so the position in it is lost; begin anew", topic)
}

func (f *feed) endReader(ctx context.Context, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if ctx.Err() != nil { // it was replaced
		return
	}

	f.stopReader()
	f.stopReader = nil
	f.err = errors.Join(f.err, err)
	f.changed.raise()
}

// push adds a record to the buffer, and returns when there is room for another. heldUp adds up how long the client has
// made others wait for the memory of the fetch, so that a slow client cannot keep that by taking a little at a time.
func (f *feed) push(ctx context.Context, r *kgo.Record, heldUp *time.Duration) error {
	full, err := f.append(ctx, r)
	if !full || err != nil {
		return err
	}

	f.changed.raise()
	began := time.Now()
	timeout := time.NewTimer(feedTimeout)
	defer timeout.Stop()
	for f.isFull() {
		select {
		case <-f.drained:
		case <-timeout.C:
			return records.ErrStop
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	if f.account.Pool().Contended() {
		*heldUp += time.Since(began)
	}
	if *heldUp > feedTimeout {
		return records.ErrStop
	}
	return nil
}

func (f *feed) append(ctx context.Context, r *kgo.Record) (full bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if err := ctx.Err(); err != nil {
		return false, err
	}
	size := records.Size(r)
	if err := f.account.Charge("the records that it reads", size); err != nil {
		return false, err
	}

	f.buffer = append(f.buffer, records.Detach(r))
	f.bytes += size
	f.fetched[partitionOf(r)] = r.Offset + 1
	return f.isFullLocked(), nil
}

func (f *feed) isFull() bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	return f.isFullLocked()
}

func (f *feed) isFullLocked() bool {
	return f.bytes >= feedBytes || f.bytes >= scarceFeedBytes && f.account.Pool().Scarce()
}

func (f *feed) note(format string, args ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()

	switch {
	case len(f.notices) < maxNotices:
		f.notices = append(f.notices, fmt.Sprintf(format, args...))
	case len(f.notices) == maxNotices:
		f.notices = append(f.notices, "further notices were left out")
	}
}

func partitionOf(r *kgo.Record) kadm.Partition {
	return kadm.Partition{Topic: r.Topic, Partition: r.Partition}
}
