package restorepoint

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/klamm/klamm/internal/broker/barrier"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

const (
	// concurrentUploads is how many partitions a broker uploads at a time. Each has one object in memory.
	concurrentUploads = 4
	// mergeFactor is how many times larger a merged range is than each of its parts. It bounds how often a byte is written.
	mergeFactor = 5
)

// task tells a leader what the store has of a partition. It has nothing of use if End is 0.
type task struct {
	points.PartitionID
	End   int64 `json:"end,omitempty"`
	Epoch int32 `json:"epoch,omitempty"`
	// Bytes is the size of all its ranges, and Tail has the small ones at their end.
	Bytes int64      `json:"bytes,omitempty"`
	Tail  []tailPart `json:"tail,omitempty"`
}

// tailPart is a small range that an upload may replace.
type tailPart struct {
	Base  int64 `json:"base"`
	Bytes int64 `json:"bytes"`
}

// upload is what a leader has stored for a task. After an error, it may have the first part.
type upload struct {
	points.PartitionID
	// Ranges replace all earlier ones that end after their base, or with Anew all.
	Ranges []points.Range `json:"ranges,omitempty"`
	Anew   bool           `json:"anew,omitempty"`
	// Epoch is the leader epoch of their last record.
	Epoch int32  `json:"epoch"`
	Error string `json:"error,omitempty"`
}

// uploader stores one broker's part of a cut.
type uploader struct {
	engine     *Engine
	repository repository
	point      points.ID
	sizes      sizes
	pack       *packer

	tasks   []task
	members map[points.PartitionID]barrier.Member

	stopped context.Context
	stop    context.CancelFunc

	bytes, total atomic.Int64
	uploads      atomic.Pointer[[]upload] // nil until all are done
}

// newUploader closes the cuts that no task needs.
func newUploader(e *Engine, point points.ID, members []barrier.Member, tasks []task) *uploader {
	u := &uploader{engine: e, repository: e.repository(e.image().PointsFolder()), point: point, sizes: e.sizes(), tasks: tasks}
	u.pack = newPacker(u.repository, point, points.PackExtension, u.sizes.full)
	u.stopped, u.stop = context.WithCancel(context.Background())

	u.members = make(map[points.PartitionID]barrier.Member, len(tasks))
	for _, t := range tasks {
		u.members[t.PartitionID] = barrier.Member{}
	}
	for _, m := range members {
		if _, needed := u.members[idOf(m.Replica)]; needed {
			u.members[idOf(m.Replica)] = m
		} else if m.Cut != nil {
			m.Cut.Close()
		}
	}
	return u
}

func (u *uploader) report() *result {
	r := &result{Progress: points.Progress{Bytes: u.bytes.Load(), Total: u.total.Load()}}
	if uploads := u.uploads.Load(); uploads != nil {
		r.Done, r.Uploads = true, *uploads
	}
	return r
}

func (u *uploader) run(ctx context.Context) {
	// One failure of the store ends all uploads. Otherwise each would wait for it.
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	defer context.AfterFunc(u.stopped, func() { fail(nil) })()

	uploads := make([]upload, len(u.tasks))
	next := make(chan *copier, len(u.tasks))
	for i, t := range u.tasks {
		uploads[i] = upload{PartitionID: t.PartitionID, Error: errLeaderChanges.Error()}
		if m := u.members[t.PartitionID]; m.Cut != nil {
			next <- u.plan(t, m, &uploads[i], fail)
		}
	}
	close(next)

	var workers sync.WaitGroup
	for range concurrentUploads {
		workers.Go(func() {
			var buffer []byte
			for c := range next {
				buffer = c.run(ctx, buffer)
			}
		})
	}
	workers.Wait()

	if err := u.pack.flush(ctx); err != nil {
		fail(err)
	}
	for i := range uploads {
		u.conclude(ctx, &uploads[i])
	}
	u.uploads.Store(&uploads)
}

// conclude removes a last range whose pack was not written.
func (u *uploader) conclude(ctx context.Context, out *upload) {
	n := len(out.Ranges)
	if n > 0 && out.Ranges[n-1].Object.Shared() && !u.pack.has(out.Ranges[n-1].Object) {
		n--
		out.Ranges, out.Error = out.Ranges[:n], fmt.Sprint(context.Cause(ctx))
	}
	if n > 0 {
		out.Epoch = u.members[out.PartitionID].Cut.EpochAt(out.Ranges[n-1].End - 1)
	}
}

// plan decides from which offset on a partition is uploaded.
func (u *uploader) plan(t task, m barrier.Member, out *upload, fail func(error)) *copier {
	span, log := partOfMember(m).Span, m.Replica.Log()
	sizeFrom := func(offset int64) int64 { return max(0, log.SizeFrom(offset)-log.SizeFrom(span.End)) }

	// The store's copy needs every tombstone and marker after its end, like a follower's.
	continues := t.End > span.From && t.End <= span.End && m.Cut.EpochAt(t.End-1) == t.Epoch && m.Cut.Purged <= t.End
	bloated := log.Options().Compact && t.Bytes > 2*log.Size()+int64(u.sizes.small)

	from := span.From
	if out.Anew = !continues || bloated; !out.Anew {
		from = max(from, mergeFrom(t, sizeFrom(t.End), m.Cut.Purged, int64(u.sizes.small)))
	}

	u.total.Add(sizeFrom(from))
	return &copier{uploader: u, Member: m, out: out, fail: fail, next: newRange(from), end: span.End}
}

// mergeFrom returns the base of the small ranges that an upload of some fresh bytes takes in, so that few remain.
func mergeFrom(t task, fresh, purged, small int64) int64 {
	from := t.End
	total := fresh
	largest := int64(0)
	for _, r := range slices.Backward(t.Tail) {
		if r.Base < purged { // the earlier ranges need a tombstone in it, which the log no longer has
			break
		}

		total, largest = total+r.Bytes, max(largest, r.Bytes)
		if total >= small || total >= mergeFactor*largest {
			from = r.Base
		}
	}
	return from
}

// copier uploads the ranges of one partition.
type copier struct {
	*uploader
	barrier.Member
	out  *upload
	fail func(error)

	next points.Range
	data []byte // of next
	end  int64
}

func newRange(base int64) points.Range {
	return points.Range{Base: base, End: base, FirstTimestamp: -1, MaxTimestamp: -1}
}

// run returns the buffer for the next partition.
func (c *copier) run(ctx context.Context, buffer []byte) []byte {
	defer c.Cut.Close()

	c.data = buffer[:0]
	c.out.Error = ""
	if err := c.copy(ctx); err != nil {
		c.out.Error = err.Error()
	}
	return c.data
}

func (c *copier) copy(ctx context.Context) error {
	err := c.Cut.Read(c.next.Base, func(b record.Batch) error {
		if len(c.data) > 0 && len(c.data)+b.Size() > c.sizes.full {
			if err := c.store(ctx, false); err != nil {
				return err
			}
		}

		c.add(b)
		return context.Cause(ctx)
	})
	if err != nil {
		return err
	}

	if c.next.End != c.end || len(c.data) == 0 {
		return fmt.Errorf("its log has no batch from offset %d to %d", c.next.End, c.end)
	}
	return c.store(ctx, len(c.data) < c.sizes.small)
}

func (c *copier) add(b record.Batch) {
	if len(c.data) == 0 {
		c.next.FirstTimestamp = min(b.BaseTimestamp(), b.MaxTimestamp())
	}
	if len(c.data)+b.Size() > max(cap(c.data), c.sizes.small) { // in one step, since append would copy it many times
		c.data = slices.Grow(c.data, c.sizes.full-min(len(c.data), c.sizes.full))
	}

	c.data = append(c.data, b...)
	c.next.End = b.NextOffset()
	c.next.MaxTimestamp = max(c.next.MaxTimestamp, b.MaxTimestamp())
}

// store uploads the next range, into a pack or as an object of its own.
func (c *copier) store(ctx context.Context, shared bool) error {
	err := c.engine.cfg.Tiers.PaceUpload(ctx, len(c.data))
	switch {
	case err != nil:
	case shared:
		c.next.Piece, err = c.pack.add(ctx, c.out.Topic, c.data)
	default:
		object := points.NewLog(c.point, c.out.Topic)
		c.next.Piece = points.Piece{Object: object, Bytes: int64(len(c.data)), CRC: tiering.Checksum(c.data)}
		err = c.repository.put(ctx, c.repository.keyOf(object), c.data)
	}
	if err != nil {
		c.fail(err)
		return context.Cause(ctx)
	}

	c.bytes.Add(c.next.Bytes)
	c.out.Ranges = append(c.out.Ranges, c.next)
	c.next, c.data = newRange(c.next.End), c.data[:0]
	return nil
}
