package restorepoint

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

const (
	// readAheadBytes and readAheadRanges limit what a restore has requested from the store and not written yet.
	readAheadBytes  = 64 << 20
	readAheadRanges = 64
	// largeBuffer is the size of the buffers that are used again: a full range's. Smaller ranges get their own.
	largeBuffer = 8 << 20
)

// filler copies the ranges of a point into the logs of replicas. It reads ahead in the order in which it writes, so its
// memory depends on neither the size nor the number of partitions.
type filler struct {
	repository repository
	targets    map[*replica.Partition]*target
	room       *semaphore.Weighted
	idle       chan []byte
	// outcomes is nil if the point's coordinators come back too.
	outcomes *outcomes

	bytes, total atomic.Int64
}

// target is a replica that is being filled. A process always begins with an empty log, since it cannot tell what an
// earlier one has left there.
type target struct {
	replica *replica.Partition
	part    *points.Partition
	erased  *erasedKeys // may be nil

	// fill is nil until the log was emptied.
	fill *replica.Fill
	done bool
	// next is the end of the last range that was written.
	next   int64
	failed atomic.Bool
	err    error
}

// download is a range on its way from the store.
type download struct {
	points.Range
	target *target
	ready  chan struct{}
	data   []byte
	err    error
}

func newFiller(s repository) *filler {
	return &filler{
		repository: s,
		targets:    map[*replica.Partition]*target{},
		room:       semaphore.NewWeighted(readAheadBytes),
		idle:       make(chan []byte, readAheadBytes/largeBuffer),
	}
}

func (f *filler) targetOf(p *replica.Partition, part *points.Partition, erased func() *erasedKeys) *target {
	if f.targets[p] == nil {
		f.targets[p] = &target{replica: p, part: part, erased: erased(), next: part.From}
		f.total.Add(part.Local().Size)
	}
	return f.targets[p]
}

// fill continues with the targets that are not done. The failure of one does not hold up the others.
func (f *filler) fill(ctx context.Context, all []*target) (problems []error) {
	var open []*target
	for _, t := range all {
		if !t.done {
			t.err = nil
			t.failed.Store(false)
			open = append(open, t)
		}
	}

	var reads sync.WaitGroup
	downloads := make(chan *download, readAheadRanges)
	reads.Go(func() {
		defer close(downloads)
		for _, t := range open {
			f.request(ctx, t, downloads, &reads)
		}
	})
	for d := range downloads {
		f.write(d)
	}
	reads.Wait()

	// Each log needs an fsync, and these can overlap.
	_ = inParallel(ctx, open, func(_ context.Context, t *target) error {
		if t.err == nil {
			t.err = t.finish(f.outcomes)
			t.done = t.err == nil
		}
		return nil
	})

	for _, t := range open {
		if t.err != nil {
			problems = append(problems, fmt.Errorf("restore %s:%d: %w", t.replica.Topic(), t.replica.Index(), t.err))
		}
	}
	if ctx.Err() != nil {
		return []error{ctx.Err()}
	}
	return problems
}

// request begins to read a target's ranges, as fast as there is room for them.
func (f *filler) request(ctx context.Context, t *target, downloads chan<- *download, reads *sync.WaitGroup) {
	from := t.next // before anything of it is written
	ranges, err := f.repository.ranges(ctx, t.part)

	for _, r := range ranges {
		if r.End <= from || t.failed.Load() {
			continue
		}
		if err = f.room.Acquire(ctx, weightOf(r)); err != nil {
			break
		}

		d := &download{Range: r, target: t, ready: make(chan struct{})}
		reads.Go(func() {
			defer close(d.ready)
			d.data, d.err = f.repository.read(ctx, r.Piece, f.buffer(r))
		})
		downloads <- d
	}

	if err != nil {
		d := &download{target: t, ready: make(chan struct{}), err: err}
		close(d.ready)
		downloads <- d
	}
}

func isLarge(r points.Range) bool { return r.Bytes > largeBuffer/4 && r.Bytes <= largeBuffer }

func weightOf(r points.Range) int64 {
	if isLarge(r) {
		return largeBuffer
	}
	return min(r.Bytes, readAheadBytes)
}

func (f *filler) buffer(r points.Range) []byte {
	if !isLarge(r) {
		return nil
	}

	select {
	case b := <-f.idle:
		return b
	default:
		return make([]byte, largeBuffer)
	}
}

func (f *filler) write(d *download) {
	<-d.ready
	t := d.target
	if t.err == nil {
		if t.err = d.err; t.err == nil {
			t.err = t.append(d.data)
		}
		if t.err == nil {
			t.next = d.End
			f.bytes.Add(d.Bytes)
		}
		t.failed.Store(t.err != nil)
	}

	if isLarge(d.Range) {
		f.idle <- d.data
	}
	f.room.Release(weightOf(d.Range))
}

// append writes the batches that the log lacks. The first range may begin before the partition, and one that has failed
// may have been written in part.
func (t *target) append(batches []byte) error {
	batches, err := t.erased.filter(batches)
	if err != nil {
		return err
	}

	from := t.part.From
	if t.fill != nil {
		from = max(from, t.replica.Log().Bounds().End)
	}

	for len(batches) > 0 {
		b, rest, err := record.Next(batches)
		if err != nil {
			return fmt.Errorf("%w: %w", tiering.ErrDamaged, err)
		}
		if b.NextOffset() > from {
			return t.appendFrom(min(from, b.BaseOffset()), batches)
		}
		batches = rest
	}
	return nil
}

func (t *target) appendFrom(start int64, batches []byte) error {
	if err := t.begin(start); err != nil {
		return err
	}
	return t.fill.Append(batches)
}

func (t *target) begin(start int64) error {
	if t.fill != nil {
		return nil
	}

	var err error
	t.fill, err = t.replica.BeginFill(start)
	return err
}

func (t *target) finish(outcomes *outcomes) error {
	if err := t.begin(t.part.From); err != nil {
		return err
	}
	if end := t.replica.Log().Bounds().End; end != t.part.End {
		t.fill, t.next = nil, t.part.From
		return fmt.Errorf("its log ends at offset %d instead of %d", end, t.part.End)
	}
	if outcomes != nil {
		if err := outcomes.end(t.replica.Log(), t.fill); err != nil {
			return err
		}
	}
	if err := t.erased.appendDeletes(t.replica, t.fill); err != nil {
		return err
	}
	if err := t.fill.End(t.part.From); err != nil {
		return err
	}

	// Unless the whole cluster comes back, running producers may have the ids that the log knows: those that wrote the records,
	// or strangers if the point is another cluster's. They count from zero in a new topic. If the log remembered the old
	// sequence numbers, it would take a new record for a duplicate, and acknowledge it without storing it.
	if outcomes != nil {
		t.replica.Log().ForgetProducers(outcomes.clock.Now())
	}
	return nil
}
