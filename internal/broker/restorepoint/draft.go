package restorepoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// draft is a point while its records are stored.
type draft struct {
	*cut
	engine     *Engine
	repository repository
	sizes      sizes
	// tiers has the copies of the manifests.
	tiers map[points.PartitionID]*points.Tier

	mu sync.Mutex // guards what follows while the brokers upload
	// parts are replaced and never changed, because earlier points share them.
	parts    map[points.PartitionID]*points.Partition
	failures map[points.PartitionID]error
	uploaded int64
}

func newDraft(e *Engine, c *cut) *draft {
	return &draft{
		cut:        c,
		engine:     e,
		repository: e.repository(c.held.image.PointsFolder()),
		sizes:      e.sizes(),
		tiers:      map[points.PartitionID]*points.Tier{},
		parts:      map[points.PartitionID]*points.Partition{},
		failures:   map[points.PartitionID]error{},
	}
}

// plan begins with what the store has, and returns each leader's tasks.
func (d *draft) plan(stored map[points.PartitionID]*points.Partition, o options) map[int32][]task {
	tasks := map[int32][]task{}
	for i := range d.metadata.Topics {
		topic := &d.metadata.Topics[i]
		for _, id := range partitionsOf(topic) {
			if topic.LeftOut {
				d.leaveOut(id, stored[id])
			} else if t := d.include(topic, id, stored[id], o); t != nil {
				leader := placementOf(d.held.image, id).Leader
				tasks[leader] = append(tasks[leader], *t)
			}
		}
	}
	return tasks
}

func emptyAt(id points.PartitionID, end int64) *points.Partition {
	return &points.Partition{PartitionID: id, Span: points.Span{Start: end, From: end, End: end, Epoch: -1}}
}

func (d *draft) leaveOut(id points.PartitionID, old *points.Partition) {
	var end int64
	if p, err := d.ends.find(id); err == nil {
		end = p.End
	} else if old != nil {
		end = old.End
	}
	d.parts[id] = emptyAt(id, end)
}

// include takes what is still of use in the store, and returns the task for the rest, or nil. old may be nil.
func (d *draft) include(topic *points.Topic, id points.PartitionID, old *points.Partition, o options) *task {
	if old == nil {
		old = emptyAt(id, 0)
	}
	d.parts[id] = old

	p, err := d.held.find(id)
	if err != nil {
		d.failures[id] = err
		return nil
	}

	stale := isStale(old, p, o, d.takenAt) || d.erasures.wantsRenewal(topic, old, o, d.takenAt)
	usable := old.From <= p.From && old.End > p.From && !stale
	if p.From == p.End || usable && old.End == p.End && old.Epoch == p.Epoch {
		d.parts[id] = d.continued(old, p.Span, nil)
		return nil
	}

	t := &task{PartitionID: id}
	if !usable {
		return t
	}

	t.End = old.End
	t.Epoch = old.Epoch
	t.Bytes = old.Local().Size
	for _, r := range tailOf(old) {
		t.Tail = append(t.Tail, tailPart{Base: r.Base, Bytes: r.Bytes})
	}
	return t
}

// isStale reports whether the store may have kept values for too long that compaction has removed from the log.
func isStale(old *points.Partition, p *part, o options, now time.Time) bool {
	since := time.UnixMilli(int64(old.Since))
	return p.From < p.End && p.CleanedAt > int64(old.Since) && now.Sub(since) > max(o.retention, o.interval)
}

// continued returns a partition with another span, whose ranges go on with fresh ones.
func (d *draft) continued(old *points.Partition, span points.Span, fresh []points.Range) *points.Partition {
	next := &points.Partition{PartitionID: old.PartitionID, Span: span, Tier: d.tiers[old.PartitionID]}
	if span.From == span.End {
		return next
	}

	until := span.End
	if len(fresh) > 0 {
		until = fresh[0].Base
	}
	for _, page := range old.Pages {
		if page.End > span.From {
			next.Pages = append(next.Pages, page)
		}
	}
	for _, r := range old.Ranges {
		if r.End > span.From && r.End <= until {
			next.Ranges = append(next.Ranges, r)
		}
	}

	next.Ranges = append(next.Ranges, fresh...)
	next.Since = old.Since
	return next
}

// upload has the leaders do their tasks, and tells progress how far they are.
func (d *draft) upload(ctx context.Context, tasks map[int32][]task, progress func(*points.Progress)) {
	var sum points.Progress
	each := map[int32]points.Progress{}
	note := func(broker int32, p points.Progress) {
		d.mu.Lock()
		defer d.mu.Unlock()

		sum.Bytes += p.Bytes - each[broker].Bytes
		sum.Total += p.Total - each[broker].Total
		each[broker] = p
		progress(new(sum))
	}

	var brokers sync.WaitGroup
	for broker, list := range tasks {
		brokers.Go(func() {
			uploads, err := d.await(ctx, broker, list, note)
			d.accept(list, uploads, err)
		})
	}

	brokers.Wait()
	d.uploaded += sum.Bytes
}

// missedPolls is how many polls in a row a broker may miss before its uploads are given up.
const missedPolls = 3

func (d *draft) await(ctx context.Context, broker int32, tasks []task, note func(int32, points.Progress)) ([]upload, error) {
	s := &step{Kind: stepUpload, Point: d.point, Try: d.try, Tasks: tasks}
	pause := backoff.New(2*time.Millisecond, 200*time.Millisecond)

	for missed := 0; ; {
		r, err := d.engine.ask(ctx, broker, s)
		if missed++; err == nil {
			note(broker, r.Progress)
			missed, s = 0, &step{Kind: stepUpload, Point: d.point, Try: d.try}
		}

		switch {
		case err == nil && r.Done:
			return r.Uploads, d.checkShared(ctx, broker, r.Uploads)
		case missed == missedPolls:
			return nil, err
		case !pause.Wait(ctx):
			return nil, ctx.Err()
		}
	}
}

// checkShared reads a byte that a broker has uploaded. Its store may be a directory on its own disk.
func (d *draft) checkShared(ctx context.Context, broker int32, uploads []upload) error {
	i := slices.IndexFunc(uploads, func(u upload) bool { return len(u.Ranges) > 0 })
	if i < 0 || broker == d.engine.cfg.NodeID {
		return nil
	}

	err := d.repository.store.GetRange(ctx, d.repository.keyOf(uploads[i].Ranges[0].Object), 0, make([]byte, 1))
	if errors.Is(err, objectstore.ErrNotFound) {
		return fmt.Errorf("broker %d does not find what broker %d has uploaded; give all brokers the same store",
			d.engine.cfg.NodeID, broker)
	}
	return err
}

// accept takes a leader's uploads, which are in the order of its tasks. What a failed one has stored is kept too, so that
// the next attempt continues there.
func (d *draft) accept(tasks []task, uploads []upload, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for i, t := range tasks {
		if err != nil || i >= len(uploads) {
			d.failures[t.PartitionID] = cmp.Or(err, errLeaderChanges)
			continue
		}

		u := uploads[i]
		old := d.parts[t.PartitionID]
		span := d.held.parts[t.PartitionID].Span
		if u.Error != "" {
			d.failures[t.PartitionID] = errors.New(u.Error)
		}
		if len(u.Ranges) == 0 {
			continue
		}

		if u.Anew {
			old = &points.Partition{PartitionID: old.PartitionID, Since: d.point}
		}
		span.End, span.Epoch = u.Ranges[len(u.Ranges)-1].End, u.Epoch
		d.parts[t.PartitionID] = d.continued(old, span, u.Ranges)
	}
}

// gaps returns the included partitions that are not as of the cut.
func (d *draft) gaps() (all []points.Gap) {
	for i := range d.metadata.Topics {
		for _, id := range partitionsOf(&d.metadata.Topics[i]) {
			if err := d.failures[id]; err != nil {
				all = append(all, points.Gap{Topic: d.metadata.Topics[i].Name, Partition: id.Index, Reason: reasonOf(err)})
			}
		}
	}
	return all
}
