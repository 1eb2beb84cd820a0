package sql_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/sqltest"
)

var (
	errCrash = errors.New("the host has crashed")
	errIdle  = errors.New("the host has nothing more to do")
)

type partition = materialize.Partition

// world is a cluster in memory whose pull queries read at a chosen cut.
type world struct {
	sqltest.Cluster
	*rand.Rand
	now time.Time
	// logs has nil for the marker of a transaction.
	logs map[partition][]*kgo.Record
	cut  map[partition]int64
	// hasGaps makes each fetch look like one from a compacted log.
	hasGaps bool
}

func (w *world) append(p partition, key, value []byte) {
	w.now = w.now.Add(time.Millisecond)
	w.logs[p] = append(w.logs[p], &kgo.Record{
		Topic:     p.Topic,
		Partition: p.Number,
		Offset:    int64(len(w.logs[p])),
		Timestamp: w.now,
		Key:       key,
		Value:     value,
	})
}

func (w *world) Partitions(topic string) int32 {
	t, _ := w.Topic(context.Background(), topic)
	return t.Partitions
}

func (w *world) Cut(_ context.Context, topics []string) (spans []records.Span, _ error) {
	for _, topic := range topics {
		for number := range w.Partitions(topic) {
			p := partition{Topic: topic, Number: number}
			end, ok := w.cut[p]
			if !ok {
				end = int64(len(w.logs[p]))
			}
			spans = append(spans, records.Span{Topic: topic, Partition: number, End: end, Next: end})
		}
	}

	return spans, nil
}

func (w *world) Spans(ctx context.Context, topic string, b exec.Bounds) ([]records.Span, error) {
	spans, err := w.Cut(ctx, []string{topic})
	return b.Clip(spans), err
}

func (w *world) ReadBatches(_ context.Context, spans []records.Span, each func([]*kgo.Record) error) error {
	for _, s := range spans {
		if batch := w.read(partition{Topic: s.Topic, Number: s.Partition}, s.Start, s.End); len(batch) > 0 {
			if err := each(batch); err != nil {
				return err
			}
		}
	}

	return nil
}

func (w *world) read(p partition, start, end int64) []*kgo.Record {
	return slices.DeleteFunc(slices.Clone(w.logs[p][start:end]), func(r *kgo.Record) bool { return r == nil })
}

// memoryHost is a materialize.Host that can crash at each commit.
type memoryHost struct {
	*world
	result partition
	// capacity is the number of changes that are due for a commit.
	capacity int
	// crashes is how many are still to come.
	crashes int
	// onIdle reports whether the run should go on.
	onIdle   func() bool
	onCommit func(sent []kgo.Record)

	committed, changed map[string][]byte
	sorted             []string // all keys that were ever set
	sent               []kgo.Record
	member             materialize.Member
	offsets            map[partition]materialize.Offset
	progress           materialize.Progress
	// work counts the entries that were read and written.
	work int
}

// run starts the view again after each crash.
func (h *memoryHost) run(o materialize.Options) error {
	h.member = o.Member()
	for {
		h.changed, h.sent = map[string][]byte{}, nil
		switch err := h.runOnce(o); {
		case errors.Is(err, errIdle):
			return nil
		case !errors.Is(err, errCrash):
			return err
		}
	}
}

// runOnce runs the view as a server does: in a pool, which it catches up with first unless it has the pool's last cut.
func (h *memoryHost) runOnce(o materialize.Options) error {
	isBehind := len(h.offsets) == 0 || h.groupProgress().IsBehind

	v, err := materialize.Start(h, o)
	if err != nil {
		return err
	}
	defer v.Close()

	if isBehind {
		if err := v.CatchUp(); err != nil {
			return err
		}
	}

	pool := materialize.NewPool(poolOfOne{h})
	defer pool.Close()

	pool.Add(v)
	for {
		if err := cmp.Or(pool.Advance(), v.Failure()); err != nil {
			return err
		}
		if err := cmp.Or(pool.Await(), v.Failure()); err != nil {
			return err
		}
	}
}

func (h *memoryHost) groupProgress() materialize.Progress {
	return h.member.Progress(slices.Collect(maps.Values(h.offsets)))
}

// poolOfOne is the materialize.PoolHost of a memoryHost's view.
type poolOfOne struct{ *memoryHost }

func (p poolOfOne) HasChanges() bool                             { return false }
func (p poolOfOne) Ends([]string) (map[partition]int64, error)   { return p.memoryHost.Ends() }
func (p poolOfOne) Starts([]string) (map[partition]int64, error) { return nil, nil }

func (p poolOfOne) Commit(_ []materialize.Host, offsets []materialize.Offset) error {
	return p.memoryHost.Commit(offsets)
}

func (p poolOfOne) Snapshot() materialize.Snapshot {
	return memorySnapshot{p.member.Changelog: maps.Clone(p.committed)}
}

func (h *memoryHost) Get(key []byte) []byte {
	h.work++
	if value, ok := h.changed[string(key)]; ok {
		return value
	}

	return h.Committed(key)
}

func (h *memoryHost) Set(key, value []byte) {
	h.work++
	if i, found := slices.BinarySearch(h.sorted, string(key)); !found {
		h.sorted = slices.Insert(h.sorted, i, string(key))
	}

	// The real store overwrites a value in place.
	value = bytes.Clone(value)
	clear(h.changed[string(key)])
	h.changed[string(key)] = value
}

func (h *memoryHost) Insert(key, value []byte) {
	if h.Get(key) != nil {
		panic("an inserted key exists")
	}

	h.Set(key, value)
}

func (h *memoryHost) Scan(from, to []byte, each func(key, value []byte) bool) {
	i, _ := slices.BinarySearch(h.sorted, string(from))
	for ; i < len(h.sorted) && h.sorted[i] < string(to); i++ {
		key := []byte(h.sorted[i])
		if value := h.Get(key); value == nil {
			h.work--
		} else if !each(key, value) {
			return
		}
	}
}

func (h *memoryHost) ScanBackward(from, to []byte, each func(key, value []byte) bool) {
	i, _ := slices.BinarySearch(h.sorted, string(to))
	for i--; i >= 0 && h.sorted[i] >= string(from); i-- {
		key := []byte(h.sorted[i])
		if value := h.Get(key); value == nil {
			h.work--
		} else if !each(key, value) {
			return
		}
	}
}

func (h *memoryHost) Load() float64                      { return float64(len(h.changed)) / float64(h.capacity) }
func (h *memoryHost) Committed(key []byte) []byte        { return bytes.Clone(h.committed[string(key)]) }
func (h *memoryHost) IsRestored() bool                   { return true }
func (h *memoryHost) Now() time.Time                     { return h.now }
func (h *memoryHost) LogStart(partition) (int64, error)  { return 0, nil }
func (h *memoryHost) TombstoneLife(string) time.Duration { return time.Hour }

func (h *memoryHost) Ends() (map[partition]int64, error) {
	ends := map[partition]int64{}
	for p, log := range h.logs {
		ends[p] = int64(len(log))
	}

	return ends, nil
}

func (h *memoryHost) Wait(longest time.Duration, _ error) error {
	h.now = h.now.Add(longest)
	if longest > 0 && !h.onIdle() {
		return errIdle
	}

	return nil
}

func (h *memoryHost) Send(key, value []byte, _ time.Time) {
	h.sent = append(h.sent, kgo.Record{Key: bytes.Clone(key), Value: bytes.Clone(value)})
}

func (h *memoryHost) Flush() (int64, error) { return int64(len(h.logs[h.result]) + len(h.sent)), nil }

func (h *memoryHost) Commit(offsets []materialize.Offset) error {
	if err := h.mayCrash(); err != nil {
		h.abort()
		return err
	}

	sent := h.apply()
	for _, o := range offsets {
		h.offsets[o.Partition] = o
	}

	h.progress = h.groupProgress()
	h.onCommit(sent)
	return h.mayCrash()
}

// abort leaves the offsets that the records of a transaction have used up.
func (h *memoryHost) abort() {
	h.logs[h.result] = append(h.logs[h.result], make([]*kgo.Record, len(h.sent))...)
	h.changed, h.sent = map[string][]byte{}, nil
}

// apply commits the records and the changes of the store, and returns the records.
func (h *memoryHost) apply() (sent []kgo.Record) {
	for _, r := range h.sent {
		h.append(h.result, r.Key, r.Value)
	}
	if h.sent != nil {
		h.logs[h.result] = append(h.logs[h.result], nil)
	}

	for key, value := range h.changed {
		h.committed[key] = value
		if value == nil {
			delete(h.committed, key)
		}
	}

	sent, h.changed, h.sent = h.sent, map[string][]byte{}, nil
	return sent
}

// memorySnapshot has the entries of each store.
type memorySnapshot map[string]map[string][]byte

func (s memorySnapshot) Get(store string, key []byte) ([]byte, error) {
	return s[store][string(key)], nil
}
func (s memorySnapshot) Close() { clear(s) }

func (s memorySnapshot) Scan(store string, from, to []byte, each func(key, value []byte) bool) error {
	for _, key := range slices.Sorted(maps.Keys(s[store])) {
		if key >= string(from) && key < string(to) && !each([]byte(key), s[store][key]) {
			break
		}
	}

	return nil
}

func (h *memoryHost) Report(offsets []materialize.Offset) error {
	h.progress.Status = materialize.ProgressOf(offsets).Status
	return nil
}

func (h *memoryHost) mayCrash() error {
	if h.crashes == 0 || h.IntN(25) > 0 {
		return nil
	}

	h.crashes--
	return errCrash
}

func (h *memoryHost) Open(p partition, offset int64) materialize.Cursor {
	return &memoryCursor{h.world, p, offset}
}

type memoryCursor struct {
	*world
	partition partition
	next      int64
}

func (c *memoryCursor) Take(limit int) fetch.Batch {
	end := int64(len(c.logs[c.partition]))
	if c.next > end {
		return fetch.Batch{Err: &fetch.TruncatedError{Offset: c.next, Lost: -1}}
	}

	batch := fetch.Batch{Next: c.next, End: end, HighWatermark: end, At: c.now}
	for len(batch.Records) == 0 && c.next < end {
		batch.Next = min(c.next+int64(min(1+c.IntN(6), limit)), end)
		batch.Records = c.read(c.partition, c.next, batch.Next)
		batch.Gap = batch.Gap || c.hasGaps
		c.next = batch.Next
	}

	return batch
}

func (*memoryCursor) Close() {}
