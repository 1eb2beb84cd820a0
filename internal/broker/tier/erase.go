package tier

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/eraser"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// erasuresOf returns the erasures that wait for the leaders of tiered partitions.
func erasuresOf(image *metadata.Image) map[metadata.PartitionID][]*erasing.Erasure {
	waiting, index := map[metadata.PartitionID][]*erasing.Erasure{}, image.ErasureIndex()
	for e := range image.Erasures() {
		topic := index.Topic(e)
		if e.Done() || topic == nil {
			continue
		}

		for _, partition := range index.Waits(e).Tiers {
			id := metadata.PartitionID{Topic: topic.ID, Index: partition}
			waiting[id] = append(waiting[id], e)
		}
	}
	return waiting
}

// rewriting is a leader's work on some erasures. Those that come meanwhile wait for the next one.
//
// The leader replaces the extents that have erased records, and commits them. A sweep then finds the old objects, including any
// from earlier leaders and failed uploads, and the leader reports once it has discarded them all.
type rewriting struct {
	erasures []*erasing.Erasure
	// left are the records that no committed rewrite has passed yet.
	left erasure.Set
	// swept says that the garbage was queued, and discardedAt is when the last of it is due.
	swept       bool
	discardedAt time.Time
	// yielded says that an upload was tried since the last step.
	yielded bool
}

// erasesFirst reports whether an erasure's step comes before an upload. They take turns, so that neither holds the other up.
func (l *leader) erasesFirst(now time.Time) bool {
	return l.nextErasureStep(now) != nil && l.rewriting.yielded
}

// erase takes the step that is due.
func (l *leader) erase(ctx context.Context) error {
	step := l.nextErasureStep(time.Now())
	l.rewriting.yielded = false
	return withSlot(ctx, l.engine.steps, step)
}

// nextErasureStep returns the step that erasures need now, or nil.
func (l *leader) nextErasureStep(now time.Time) func(ctx context.Context) error {
	if l.rewriting == nil {
		id := metadata.PartitionID{Topic: l.replica.TopicID(), Index: l.replica.Index()}
		if waiting := l.engine.view.Load().erasures[id]; len(waiting) > 0 {
			l.rewriting = newRewriting(waiting, id.Index)
		}
	}

	switch r := l.rewriting; {
	case r == nil:
		return nil
	case !r.left.Empty():
		return l.rewriteErased
	case !r.swept:
		return l.sweepErased
	case now.Before(r.discardedAt) || len(l.garbage.queue) > 0 && !l.garbage.queue[0].at.After(r.discardedAt):
		return nil
	}
	return l.reportErased
}

func newRewriting(all []*erasing.Erasure, partition int32) *rewriting {
	var records []erasure.Record
	for _, e := range all {
		records = append(records, e.Part(partition).Records.Records()...)
	}
	return &rewriting{erasures: all, left: erasure.NewSet(records...)}
}

// rewriteErased replaces the first extent that may have erased records. One at a time, so that uploads can go on in between.
func (l *leader) rewriteErased(ctx context.Context) error {
	d, err := l.beginDraft(ctx)
	if err != nil {
		return err
	}

	// Uploads read the log, which hides these records since before this leader knew of them. So later extents never have any.
	r := l.rewriting
	left := r.left.Between(d.firstStored(), d.End)
	offset, found := left.Next(0)
	if !found {
		r.left = erasure.Set{}
		return nil
	}

	end, changed, err := d.rewriteAt(ctx, offset, left)
	if err == nil && changed {
		err = d.commit(ctx, controller.TierCommit)
	}
	if err != nil {
		return fmt.Errorf("erase offset %d: %w", offset, err)
	}

	r.left = left.Between(end, d.End)
	return nil
}

// firstStored returns the first offset in the draft's objects. It may be before the partition's start.
func (d *draft) firstStored() int64 {
	if all := d.All(); len(all) > 0 {
		return all[0].Base
	}
	return d.End
}

// rewriteAt replaces the extent with an offset by one without the erased records, if it has any, and returns its end.
func (d *draft) rewriteAt(ctx context.Context, offset int64, erased erasure.Set) (end int64, changed bool, err error) {
	extents, page := d.Extents, tiering.Search(d.Pages, offset)
	if page < len(d.Pages) {
		if extents, err = d.leader.engine.store.unfold(ctx, d.Pages[page]); err != nil {
			return 0, false, err
		}
	}

	i := tiering.Search(extents, offset)
	if i == len(extents) {
		return d.End, false, nil
	}

	old := extents[i]
	if extents[i], err = d.rewriteExtent(ctx, old, erased); err != nil || extents[i].Object == old.Object {
		return old.End, false, err
	}
	d.obsolete = append(d.obsolete, old.Meta, old.Object)

	if page < len(d.Pages) {
		d.obsolete = append(d.obsolete, d.Pages[page].Object)
		d.Pages[page], err = d.putPage(ctx, extents)
	}
	return old.End, true, err
}

// rewriteExtent uploads a copy of an extent without the erased records. It returns the extent itself if that has none.
func (d *draft) rewriteExtent(ctx context.Context, e tiering.Extent, erased erasure.Set) (tiering.Extent, error) {
	l := d.leader
	buffer, err := l.engine.buffers.take(ctx, e.Bytes)
	if err != nil {
		return e, err
	}
	defer l.engine.buffers.give(buffer)

	b := newBuilder(buffer.bytes()[:0], l.engine.options().chunkBytes(), e.Base)
	meta, removed, err := l.loadExtent(ctx, b, e, erased)
	if err != nil || !removed {
		return e, err
	}

	// An extent from another home counts as sealed and without producers, and this one is going to be in the partition's own.
	if l.wrote(e) {
		b.meta.Producers = meta.Producers
	} else {
		b.meta.Sealed = true
	}

	next, err := d.writeExtent(ctx, b)
	next.LastUpload = e.LastUpload // retention goes by it
	return next, err
}

func (l *leader) sweepErased(ctx context.Context) error {
	tier := l.replica.Tier()
	if tier == nil {
		return errResigned
	}
	owned, err := l.engine.owners.check(ctx, tier)
	if err != nil {
		return err
	}

	floor := l.floor
	if err := l.sweep(ctx, l.engine.homesOf(tier), owned); err != nil {
		return err
	}

	// Objects with a later sequence become garbage only with the next commit. Another sweep follows that.
	if l.floor > max(floor, tier.Sequence) {
		return l.rewrite(ctx)
	}

	l.rewriting.swept = true
	if queue := l.garbage.queue; len(queue) > 0 {
		l.rewriting.discardedAt = queue[len(queue)-1].at
	}
	return nil
}

func (l *leader) reportErased(ctx context.Context) error {
	err := l.engine.erasures.Report(ctx, l.rewriting.erasures, erasing.Progress{Tiers: []int32{l.replica.Index()}})
	if err != nil {
		return fmt.Errorf("tell the controller that the objects have no erased records: %w", err)
	}

	l.rewriting = nil
	return nil
}

// repeatErasures erases in a partition what its source had not removed from a manifest yet, or what was erased in an earlier
// restore. It comes before the partition adopts that manifest, so no reader gets those records.
func (l *leader) repeatErasures(ctx context.Context, source tiering.Home, m *tiering.Manifest) error {
	lists, index := eraser.ListsIn(l.engine.cfg.Store), l.replica.Index()
	parts, err := lists.Since(ctx, source, erasing.ID(m.Erased))
	if err != nil {
		return err
	}

	parts = slices.DeleteFunc(parts, func(p erasure.Part) bool { return p.Partition != index })

	var keys []erasure.Key
	for i := range parts {
		keys = append(keys, parts[i].Keys.All()...)
		parts[i] = erasure.Part{Partition: index, Records: parts[i].Records.Between(0, m.End)}
	}
	if err := l.eraseAgain(ctx, parts); err != nil {
		return err
	}
	if err := l.eraseKeysIn(ctx, m, keys); err != nil {
		return err
	}

	if m.Topic != l.replica.Topic() || m.End == 0 {
		return nil
	}
	return lists.AddSuccessor(ctx, source, erasing.Successor{Home: l.home, Ends: map[int32]int64{index: m.End}})
}
