package keyindex

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

const (
	// checkInterval is how often the background looks for segments that were sealed or cleaned.
	checkInterval = time.Minute
	// retryDelay is how long a segment is left alone after an error.
	retryDelay = 5 * time.Minute
)

// background builds and stores indexes, one segment at a time. The logs take turns, so that a large one holds up no other.
type background struct {
	o     Options
	cache *cache
	wake  chan struct{}
	// hasSwept says that the files which an earlier release has left are removed. Only Run uses it.
	hasSwept bool

	mu     sync.Mutex              // guards what follows
	asked  map[*commitlog.Log]bool // the logs that had a search
	queue  []*commitlog.Log
	queued map[*commitlog.Log]bool
	isBusy bool // with a log that has left the queue
}

func newBackground(o Options, c *cache) *background {
	return &background{
		o:      o,
		cache:  c,
		wake:   make(chan struct{}, 1),
		asked:  map[*commitlog.Log]bool{},
		queued: map[*commitlog.Log]bool{},
	}
}

// Run builds indexes until ctx ends. It returns nil.
func (s *Set) Run(ctx context.Context) error {
	b := s.background
	check := time.NewTicker(checkInterval)
	defer check.Stop()

	for {
		select {
		case <-ctx.Done():
			return nil
		case <-check.C:
			b.check(ctx)
		case <-b.wake:
			b.step(ctx)
		}
	}
}

// noteSearch reports whether this is the first search of a log.
func (b *background) noteSearch(l *commitlog.Log) (isFirst bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	isFirst = !b.asked[l]
	b.asked[l] = true
	return isFirst
}

// want asks for the index of a segment to be extended.
func (b *background) want(l *commitlog.Log, e *entry) {
	if !e.wanted.Swap(true) {
		b.enqueue(l)
	}
}

func (b *background) enqueue(l *commitlog.Log) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if !b.queued[l] {
		b.queued[l] = true
		b.queue = append(b.queue, l)
	}
	b.wakeLocked()
}

func (b *background) wakeLocked() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// pending returns how many logs have work, as far as that is known.
func (b *background) pending() int {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.isBusy {
		return max(len(b.queue), 1)
	}
	return len(b.queue)
}

// check forgets what is gone, and gives a turn to each log that should have an index.
func (b *background) check(ctx context.Context) {
	b.cache.prune()

	b.mu.Lock()
	maps.DeleteFunc(b.asked, func(l *commitlog.Log, _ bool) bool { return l.Failed() != nil })
	asked := maps.Clone(b.asked)
	b.mu.Unlock()

	for l, leads := range b.o.Logs {
		if !b.hasSwept && ctx.Err() == nil && l.Failed() == nil {
			if err := l.RemoveStrayKeyFiles(); err != nil && l.Failed() == nil {
				b.o.Logger.Warn("a deleted file could not be removed", "event", "file_not_removed",
					"path", l.ID().Dir(), "err", err)
			}
		}

		if leads && (asked[l] || b.o.IsWanted(l)) {
			b.enqueue(l)
		}
	}
	b.hasSwept = true
}

// step gives the first log in the queue its turn.
func (b *background) step(ctx context.Context) {
	b.mu.Lock()
	if len(b.queue) == 0 {
		b.mu.Unlock()
		return
	}
	l := b.queue[0]
	b.queue[0], b.queue = nil, b.queue[1:]
	delete(b.queued, l)
	b.isBusy = true
	b.mu.Unlock()

	if b.extendNext(ctx, l) {
		b.enqueue(l)
	}

	b.mu.Lock()
	b.isBusy = false
	b.wakeLocked()
	b.mu.Unlock()
}

// extendNext extends the newest index of a log that needs it, because searches go backwards. It reports false if none does.
func (b *background) extendNext(ctx context.Context, l *commitlog.Log) bool {
	if l.Failed() != nil {
		return false
	}

	// Records above the high watermark may still be replaced, and no search needs them.
	committed := l.HighWatermark()
	for _, s := range slices.Backward(l.KeySegments()) {
		s.Sealed = s.Sealed && s.End <= committed
		e := b.cache.entry(s.File)
		if time.Now().Before(e.retryAt) {
			continue
		}
		if isWanted := e.wanted.Swap(false); !isWanted && (!s.Sealed || e.isComplete) {
			continue
		}

		r := &reader{log: l, codecs: b.o.Codecs, class: iosched.Bulk}
		err := b.extend(ctx, r, e, s, min(s.End, committed))
		e.isComplete = err == nil && s.Sealed
		if err != nil {
			b.failed(ctx, e, s.File, err)
		}
		return true
	}
	return false
}

// extend stores the blocks of a segment up to an offset.
func (b *background) extend(ctx context.Context, r *reader, e *entry, s commitlog.KeySegment, to int64) error {
	e.changing.Lock()
	defer e.changing.Unlock()

	// If the index has changed since the search, that may only have met a block that was being replaced.
	if suspect := e.suspect.Swap(nil); suspect != nil && suspect == e.index.Load() {
		b.cache.evict(e)
		if err := s.File.Remove(); err != nil {
			return err
		}
	}

	x, err := b.cache.load(ctx, e, r, s)
	if err != nil {
		return err
	}

	hasWork := true
	if unstored, _ := x.unstored(); unstored == 0 {
		if hasWork, err = r.hasAny(ctx, x.end(), to); err != nil {
			return err
		}
	}

	if hasWork {
		x = x.first(x.kept(s))
	}
	for hasWork {
		made, err := buildBlock(ctx, r, x.end(), to, math.MaxInt64)
		if err != nil {
			return err
		}
		if made == nil {
			break
		}

		if x, err = x.store(s.File, made); err != nil {
			b.cache.evict(e) // the file may no longer have the blocks that were to be replaced
			return err
		}
		b.cache.publish(e, x)
	}

	if s.Sealed {
		b.cache.publish(e, &index{blocks: x.blocks, base: x.base, emptyTo: s.End})
	}
	return nil
}

// failed deals with an error of extend. Searches go on without the index.
func (b *background) failed(ctx context.Context, e *entry, file commitlog.KeyFile, err error) {
	if ctx.Err() != nil || !file.Current() {
		return
	}
	if errors.Is(err, errShortFile) { // the next turn loads what is left
		e.wanted.Store(true)
		return
	}

	e.retryAt = time.Now().Add(retryDelay)

	// The log reports its own damage and failures, and a full disk. Its start may also have moved past the reader.
	if _, isOfLog := errors.AsType[code.Error](err); !isOfLog && !errors.Is(err, disk.ErrFull) {
		b.o.Logger.Warn("a key index could not be built; lookups scan its segment", "event", "key_index_failed",
			"path", file.Path(), "err", err)
	}
}
