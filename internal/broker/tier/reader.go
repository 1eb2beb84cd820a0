package tier

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// reader serves uploaded records to consumers. It implements replica.Remote.
type reader struct {
	engine    *Engine
	documents *cache
	chunks    *cache
}

const (
	// documentCacheBytes limits the manifests, pages and indexes in memory.
	documentCacheBytes = 16 << 20
	// readAhead is how many chunks are loaded ahead of a consumer that has gone from one chunk to the next.
	readAhead = 4
	// failureLinger is how long the status shows an error of a read after the last reader got it.
	failureLinger = 5 * time.Minute
)

func newReader(e *Engine) *reader {
	return &reader{
		engine:    e,
		documents: newCache(documentCacheBytes, e.tasks),
		chunks:    newCache(e.cfg.CacheBytes, e.tasks),
	}
}

// location is a chunk, with all that is needed to load and to serve it.
type location struct {
	extent tiering.Extent
	meta   *tiering.Meta
	chunk  tiering.Chunk
}

// Read implements replica.Remote.
func (r *reader) Read(p *replica.Partition, tier *metadata.Tier, q *replica.ReadQuery, limit int64,
	out *replica.ReadResult) error {
	out.Data.Release()
	if q.Offset >= limit {
		return nil
	}

	var it *item
	at, err := r.locate(p, tier, q.Offset, p)
	if err == nil {
		it, err = r.chunks.get(r.chunkRequest(at), p)
	}
	if err != nil {
		out.Loading = !IsLost(err)
		return r.report(p, err)
	}

	out.Data.Borrow(it, it.value.(*chunk).from(q.Offset), q.Offset, limit, q.MaxBytes, q.MinOne)
	if err := r.hideErased(p, &out.Data); err != nil {
		return r.report(p, err)
	}

	first, next := out.Data.FirstOffset(), out.Data.NextOffset()
	if q.Committed {
		out.Aborted = abortedIn(at.meta, first, next)
	}
	if next >= at.chunk.End {
		it.finish()
	}

	// Somebody who only looks at a few records should cost no more than a chunk or two.
	ahead := 1
	if it.ahead {
		ahead = readAhead
	}
	r.prefetch(p, tier, at.chunk.End, min(limit, p.Log().Bounds().Start), ahead)
	return r.report(p, nil)
}

// hideErased replaces what was read with a copy if it has erased records. The cache keeps the objects as they are.
func (r *reader) hideErased(p *replica.Partition, s *commitlog.Slice) error {
	erased, first, next := p.Erased(), s.FirstOffset(), s.NextOffset()
	if s.Len() == 0 || !erased.Overlaps(first, next-1) {
		return nil
	}

	batches, removed, err := erased.Filter(r.engine.cfg.Codecs, s.Bytes())
	if err != nil || removed {
		s.Release()
	}
	if err == nil && removed {
		s.Borrow(heap{}, batches, first, next, len(batches), true)
	}
	return err
}

// heap lends bytes that the garbage collector frees.
type heap struct{}

// Release implements commitlog.Lender.
func (heap) Release() {}

// report notes the result of a read in the partition's status, and returns the error that the consumer gets.
func (r *reader) report(p *replica.Partition, err error) error {
	if errors.Is(err, errLoading) {
		return nil
	}

	state := r.engine.find(p)
	switch {
	case state == nil:
	case err == nil: // that says nothing about an object that is lost
		state.reads.clear(func(err error, _ time.Time) bool { return !IsLost(err) })
	case state.reads.note(time.Now(), err):
		state.log.Error("consumers cannot read uploaded records", "event", "tier_read_failed", "error", err)
	}

	switch {
	case err == nil:
		return nil
	case IsLost(err):
		return code.Errorf(code.CorruptMessage, "%v", err)
	}
	return code.Errorf(code.KafkaStorageError, "%v", err)
}

// prefetch starts to load up to n chunks from an offset on.
func (r *reader) prefetch(p *replica.Partition, tier *metadata.Tier, offset, limit int64, n int) {
	for ; n > 0 && offset < limit; n-- {
		at, err := r.locate(p, tier, offset, p)
		if err != nil {
			return
		}
		r.chunks.prefetch(r.chunkRequest(at))
		offset = at.chunk.End
	}
}

// locate finds the chunk that has an offset, without waiting. After errLoading, w is woken when it can get further.
func (r *reader) locate(p *replica.Partition, tier *metadata.Tier, offset int64, w replica.Waker) (location, error) {
	m, err := r.manifest(p, tier, w)
	if err != nil {
		return location{}, err
	}

	extents, listedBy := m.Extents, tier.Manifest
	if i := tiering.Search(m.Pages, offset); i < len(m.Pages) {
		if extents, err = r.page(m.Pages[i], w); err != nil {
			return location{}, err
		}
		listedBy = m.Pages[i].Object
	}

	i := tiering.Search(extents, offset)
	if i == len(extents) || extents[i].Base > offset {
		return location{}, r.lacks(listedBy, offset)
	}
	meta, err := r.meta(extents[i], w)
	if err != nil {
		return location{}, err
	}

	k := sort.Search(len(meta.Chunks), func(k int) bool { return meta.Chunks[k].End > offset })
	if k == len(meta.Chunks) || meta.Chunks[k].Base > offset {
		return location{}, r.lacks(extents[i].Meta, offset)
	}
	return location{extent: extents[i], meta: meta, chunk: meta.Chunks[k]}, nil
}

func (r *reader) lacks(key string, offset int64) error {
	return r.engine.store.damaged(key, fmt.Errorf("%w: it does not list offset %d", tiering.ErrDamaged, offset))
}

func (r *reader) manifest(p *replica.Partition, tier *metadata.Tier, w replica.Waker) (*tiering.Manifest, error) {
	if c := r.committed(p); c != nil && c.key == tier.Manifest {
		return c.manifest, nil
	}
	return cached(r, tier.Manifest, w, func() *tiering.Manifest { return new(tiering.Manifest) })
}

func (r *reader) page(e tiering.Extent, w replica.Waker) ([]tiering.Extent, error) {
	page, err := cached(r, e.Object, w, func() *tiering.Page { return new(tiering.Page) })
	if err != nil {
		return nil, err
	}
	return page.Extents, nil
}

func (r *reader) meta(e tiering.Extent, w replica.Waker) (*tiering.Meta, error) {
	return cached(r, e.Meta, w, func() *tiering.Meta { return new(tiering.Meta) })
}

// cached returns a document from the cache, or starts to load it into a new one.
func cached[D tiering.Document](r *reader, key string, w replica.Waker, newDocument func() D) (D, error) {
	it := r.documents.find(itemKey{object: key})
	if it == nil {
		load := func(ctx context.Context, _ []byte) (any, int64, error) {
			document := newDocument()
			size, err := getDocument(ctx, r.engine.store, key, document)
			return document, int64(size), err
		}

		var err error
		if it, err = r.documents.get(request{key: itemKey{object: key}, load: load}, w); err != nil {
			return nil, err
		}
	}

	defer it.Release()
	return it.value.(D), nil
}

func (r *reader) chunkRequest(at location) request {
	// Nearly full chunks get equal buffers, which they can pass on to each other.
	bytes := at.chunk.Bytes
	if full := r.engine.options().chunkBytes(); bytes > full/2 {
		bytes = max(bytes, full)
	}

	load := func(ctx context.Context, into []byte) (any, int64, error) {
		store, data := r.engine.store, into[:at.chunk.Bytes]
		if err := store.downloads.wait(ctx, at.chunk.Bytes, r.engine.options().fetchRate); err != nil {
			return nil, 0, err
		}
		if err := store.getChunk(ctx, at.extent, at.chunk, data); err != nil {
			return nil, 0, err
		}

		c, err := newChunk(data)
		if err != nil {
			return nil, 0, store.damaged(at.extent.Object, fmt.Errorf("%w: %w", tiering.ErrDamaged, err))
		}
		return c, 0, nil
	}
	return request{key: itemKey{at.extent.Object, at.extent.Position + at.chunk.Position}, bytes: bytes, load: load}
}

// Manifest implements replica.Remote.
func (r *reader) Manifest(p *replica.Partition) *tiering.Manifest {
	if c := r.committed(p); c != nil {
		return c.manifest
	}
	return nil
}

func (r *reader) committed(p *replica.Partition) *committed {
	if state := r.engine.find(p); state != nil {
		if l := state.leader.Load(); l != nil {
			return l.committed.Load()
		}
	}
	return nil
}

// SharedWith implements replica.Remote.
func (r *reader) SharedWith(broker int32) bool { return r.engine.marker.sharedWith(broker) }

// Trim implements replica.Remote.
func (r *reader) Trim(ctx context.Context, p *replica.Partition, start int64) error {
	_, epoch := p.Leader()
	err := r.engine.trim(ctx, p.TopicID(), p.Index(), epoch, start)
	if err == nil || code.Of(err) == code.NotLeaderOrFollower {
		return err
	}
	return code.Errorf(code.RequestTimedOut, "the controller has not confirmed the partition's new start: %v", err)
}

// expire frees what nobody reads, and reports whether anything is left.
func (r *reader) expire(now time.Time) bool {
	documents := r.documents.expire(now)
	return r.chunks.expire(now) || documents
}

// abortedIn returns the aborted transactions with records from offset from up to offset to.
func abortedIn(meta *tiering.Meta, from, to int64) (list []commitlog.AbortedTxn) {
	for _, t := range meta.Aborted {
		if t.Marker >= from && t.First < to {
			list = append(list, commitlog.AbortedTxn{Producer: t.Producer, First: t.First})
		}
	}
	return list
}
