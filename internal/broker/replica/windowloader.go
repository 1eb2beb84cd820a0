package replica

import (
	"context"
	"errors"
	"time"

	"github.com/klamm/klamm/internal/broker/replica/idset"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/iosched"
)

const (
	// loadStep is how many bytes of the log a loader reads at a time.
	loadStep = 1 << 20
	// storeTimeout limits one request of a loader to the store.
	storeTimeout = 30 * time.Second
	// quietLoadFailures is how many attempts may fail without a warning. A new leader may lack its manifest, or be replaced.
	quietLoadFailures = 8
)

// load reads the window's ids from the log, and tries again until it has them, the window is closed, or ctx ends.
func (w *window) load(ctx context.Context) {
	p := w.partition
	retry := backoff.New(20*time.Millisecond, 2*time.Second)

	for failures := 1; ; failures++ {
		err := newWindowLoader(w).run(ctx)
		if err == nil || w.closed.Load() || ctx.Err() != nil {
			return
		}

		w.mu.Lock()
		w.failure = err
		w.mu.Unlock()

		if failures == quietLoadFailures {
			w.all.log.Warn("a leader cannot read its window, and refuses records with ids", "event", "dedup_load_failed",
				"topic", p.topic, "partition", p.index, "error", err)
		}
		if !retry.Wait(ctx) {
			return
		}
	}
}

// windowLoader is one attempt to fill a window from the log.
//
// Only the records' timestamps say how old their ids are. A timestamp in the future comes from a clock that was ahead, and counts
// as now. One that is less than an earlier record's comes from a clock that went back, and counts as that record's.
type windowLoader struct {
	window    *window
	partition *Partition
	opts      commitlog.Options
	end       int64 // of the log; the records from there on have no ids, because the window refuses those
	wall      int64 // when the attempt began, by the wall clock
	began     int64 // the same instant by the clock of the windows
	latest    int64 // the greatest timestamp so far that is not in the future
	isFull    bool  // ids were evicted, so older ones would be too
}

func newWindowLoader(w *window) *windowLoader {
	p := w.partition

	// The lock waits for the change of role that has opened the window. Records above the high watermark count too: they
	// stay for as long as this broker leads.
	p.mu.Lock()
	defer p.mu.Unlock()

	return &windowLoader{
		window:    w,
		partition: p,
		opts:      p.Log().Options(),
		end:       p.Log().Bounds().End,
		wall:      p.Log().Now().UnixMilli(),
		began:     w.all.now(),
	}
}

func (l *windowLoader) run(ctx context.Context) error {
	since := l.wall - l.opts.DedupWindowMs + 1
	isLocal := l.logCovers(since)

	places := l.window.all.remoteLoads
	if isLocal {
		places = l.window.all.localLoads
	}
	select {
	case places <- struct{}{}:
		defer func() { <-places }()
	case <-ctx.Done():
		return ctx.Err()
	}

	first, err := l.firstOffset(ctx, since, isLocal)
	if err != nil {
		return err
	}

	// A long window can have far more records than ids are remembered. So this begins near the end, and goes further back
	// only while there is room for more.
	for distance := 2 * int64(l.opts.DedupMaxIDs); ; distance *= 8 {
		from := max(first, l.end-distance)
		if err := l.readFrom(ctx, from); err != nil {
			return err
		}
		if from == first || l.isFull {
			break
		}
	}

	return l.locked(func() { l.window.loaded.Store(true) })
}

// logCovers reports whether the store has no record from a time on that the log lacks.
func (l *windowLoader) logCovers(since int64) bool {
	start := l.partition.Log().Bounds().Start
	if tier := l.partition.Tier(); tier == nil || start <= tier.Start || tier.MaxTimestamp < since {
		return true
	}

	oldest, err := l.partition.TimestampAt(start)
	return err == nil && oldest >= 0 && oldest < since
}

// firstOffset returns the offset of the first record from a time on, or the end.
func (l *windowLoader) firstOffset(ctx context.Context, since int64, isLocal bool) (offset int64, err error) {
	if isLocal {
		offset, _, _, err = l.partition.Log().OffsetForTime(since, l.end)
	} else {
		ctx, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()

		var found Found
		found, err = l.partition.OffsetForTime(ctx, since, l.end)
		offset = found.Offset
	}

	if offset < 0 {
		offset = l.end
	}
	if err == nil {
		err = l.searchedAll(offset)
	}
	return offset, err
}

// searchedAll returns an error if the search may have passed over damaged records of the window, which a repair will bring back.
// That is only the case for damage right before the offset that it has found.
func (l *windowLoader) searchedAll(found int64) error {
	for _, d := range l.partition.Log().Damage() {
		if d.From < found && found <= d.To && l.partition.mayRepair(d) {
			return d
		}
	}
	return nil
}

// readFrom replaces the window's ids by those from an offset on.
func (l *windowLoader) readFrom(ctx context.Context, offset int64) error {
	l.latest = 0
	err := l.locked(func() { l.window.ids = idset.Set{} })

	for err == nil && offset < l.end {
		offset, err = l.step(ctx, max(offset, l.partition.Start()))
	}
	return err
}

// step adds the ids of some batches from an offset on, and returns where to continue.
func (l *windowLoader) step(ctx context.Context, offset int64) (next int64, err error) {
	if offset >= l.end || ctx.Err() != nil {
		return offset, ctx.Err()
	}

	var result ReadResult
	defer result.Data.Release()

	p := l.partition
	next = l.end
	if start := p.Log().Bounds().Start; offset >= start {
		err = p.Log().Read(&result.Data, offset, l.end, loadStep, true, commitlog.ReadBytes.As(iosched.CatchUp))
	} else {
		ctx, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()

		query := ReadQuery{Offset: offset, MaxBytes: loadStep, MinOne: true, LeaderEpoch: -1, FetchedEpoch: -1}
		err = p.ReadWhenLoaded(ctx, &query, &result)
		next = start
	}

	if d, ok := errors.AsType[*commitlog.Damage](err); ok && !p.mayRepair(d) {
		return max(d.To, offset+1), nil // nobody can read those records, so their duplicates are welcome
	}
	if err != nil {
		return offset, err
	}

	// Without a batch, the rest of the log or of the store is a gap.
	for rest := result.Data.Bytes(); len(rest) > 0; {
		var b record.Batch
		if b, rest, err = record.Next(rest); err != nil {
			return offset, err
		}
		if err := l.locked(func() { l.add(b, offset) }); err != nil {
			return offset, err
		}
		next = b.NextOffset()
	}
	return next, nil
}

// add remembers the ids of a batch from an offset on. The window's mu is held.
func (l *windowLoader) add(b record.Batch, from int64) {
	w := l.window
	w.expire(&l.opts)

	age := w.all.now() - l.began
	if timestamp := b.MaxTimestamp(); timestamp <= l.wall {
		l.latest = max(l.latest, timestamp)
		age += l.wall - l.latest
	}
	if b.IsTransactional() || b.IsControl() || age >= l.opts.DedupWindowMs {
		return
	}

	// If a batch cannot be decoded, it was appended without a window. To insist on its ids would stop the partition.
	records := b.Iter(l.partition.validator.codecs, record.OutputLimit(l.opts.MaxMessageBytes))
	defer records.Close()

	for r := new(record.Record); records.Next(r); {
		// A record from before the window was turned on may have an id that would be refused now.
		if id, _ := dedup.ID(r.Headers, w.exempt); id != nil && r.Offset >= from {
			w.ids.Add(w.all.hash(id), r.Offset, age)
		}
	}

	if w.evict(&l.opts) > 0 {
		l.isFull = true
	}
}

// locked calls f under the window's lock, unless the window is closed.
func (l *windowLoader) locked(f func()) error {
	w := l.window
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.closed.Load() {
		return code.NotLeaderOrFollower
	}

	f()
	w.account()
	return nil
}
