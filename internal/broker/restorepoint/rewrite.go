package restorepoint

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// Points are never changed, but a new one shares the ranges of the one before. This file keeps erased records from being
// passed on in that way, so that they leave the store with the points of their time.

// renewInterval is how often a compacted partition is uploaded anew for its erased keys, at most.
const renewInterval = 24 * time.Hour

// pointErasures is what the erasures of an image mean for the next point.
type pointErasures struct {
	image *metadata.Image
	// byPartition has the erasures by the ids that their topics have now, oldest first.
	byPartition map[points.PartitionID][]*erasing.Erasure
}

func erasuresOf(image *metadata.Image) pointErasures {
	all := pointErasures{image: image, byPartition: map[points.PartitionID][]*erasing.Erasure{}}
	index := image.ErasureIndex()
	for e := range image.Erasures() {
		topic := index.Topic(e)
		if topic == nil {
			continue
		}

		for _, part := range e.Parts {
			id := points.PartitionID{Topic: points.UUID(topic.ID), Index: part.Partition}
			all.byPartition[id] = append(all.byPartition[id], e)
		}
	}
	return all
}

// firstWithOldVersions returns the first erasure whose keys may have records in a compacted partition's ranges, or nil. The
// log had dropped those, so no erasure names them. They are gone once the partition is uploaded anew from a log without them.
func (pe pointErasures) firstWithOldVersions(p *points.Partition) *erasing.Erasure {
	for _, e := range pe.byPartition[p.PartitionID] {
		renewed := e.Done() && int64(p.Since) > e.DoneAt
		if !renewed && p.From < p.End && e.Part(p.Index).Keys.Len() > 0 {
			return e
		}
	}
	return nil
}

// wantsRenewal reports whether a partition is due to be uploaded anew.
func (pe pointErasures) wantsRenewal(t *points.Topic, p *points.Partition, o options, now time.Time) bool {
	if !isCompacted(t) || now.Sub(time.UnixMilli(int64(p.Since))) < min(renewInterval, o.retention) {
		return false
	}

	e := pe.firstWithOldVersions(p)
	return e != nil && e.Done()
}

// outOf returns the erasure up to which a complete point with these partitions has no erased records, once it is rewritten.
func (pe pointErasures) outOf(m *points.Metadata, parts map[points.PartitionID]*points.Partition) erasing.ID {
	last := pe.image.ErasureIndex().OutOfTiers()
	if len(pe.byPartition) == 0 {
		return last
	}

	for i := range m.Topics {
		if !isCompacted(&m.Topics[i]) {
			continue
		}
		for _, id := range partitionsOf(&m.Topics[i]) {
			if p := parts[id]; p != nil {
				if e := pe.firstWithOldVersions(p); e != nil {
					last = min(last, e.ID-1)
				}
			}
		}
	}
	return last
}

// rewriter replaces the ranges of a new point that have erased records.
type rewriter struct {
	*draft
	pack, documents *packer
}

// removeErased replaces the ranges that have records of the erasures after one, and returns how many bytes it has written. It
// looks at the fresh ranges too, since a leader may have learned of an erasure only after its upload.
func (d *draft) removeErased(ctx context.Context, c *contents, after erasing.ID, documents *packer) (int64, error) {
	erased := map[points.PartitionID]erasure.Set{}
	var affected []*points.Partition
	for id, all := range d.erasures.byPartition {
		var records []erasure.Record
		for _, e := range all {
			if e.ID > after {
				records = append(records, e.Part(id.Index).Records.Records()...)
			}
		}

		if p := c.parts[id]; p != nil && len(records) > 0 {
			erased[id] = erasure.NewSet(records...)
			affected = append(affected, p)
		}
	}

	r := rewriter{d, newPacker(d.repository, d.point, points.PackExtension, d.sizes.full), documents}
	var written int64

	var mu sync.Mutex // guards c and written
	turns := make(chan struct{}, concurrentUploads)
	err := inParallel(ctx, affected, func(ctx context.Context, p *points.Partition) error {
		turns <- struct{}{} // each has a range in memory
		defer func() { <-turns }()

		next, bytes, err := r.partition(ctx, p, erased[p.PartitionID])

		mu.Lock()
		defer mu.Unlock()
		c.parts[p.PartitionID] = next
		written += bytes
		return err
	})
	if err == nil {
		err = r.pack.flush(ctx)
	}
	return written, err
}

func (r rewriter) partition(ctx context.Context, p *points.Partition, erased erasure.Set) (*points.Partition, int64, error) {
	next := *p
	next.Pages, next.Ranges = slices.Clone(p.Pages), slices.Clone(p.Ranges)

	var written, base int64
	for i, page := range p.Pages {
		if erased.Overlaps(base, page.End-1) {
			bytes, err := r.page(ctx, p, &next.Pages[i], erased)
			written += bytes
			if err != nil {
				return p, written, err
			}
		}
		base = page.End
	}

	bytes, err := r.ranges(ctx, p, next.Ranges, erased)
	return &next, written + bytes, err
}

func (r rewriter) page(ctx context.Context, p *points.Partition, page *points.Page, erased erasure.Set) (int64, error) {
	var list points.RangeList
	if _, err := r.repository.document(ctx, page.Piece, &list); err != nil {
		return 0, err
	}

	written, err := r.ranges(ctx, p, list.Ranges, erased)
	if err != nil || written == 0 {
		return written, err
	}

	data, err := points.EncodeChecked(&list)
	if err != nil {
		return written, err
	}
	page.Totals = points.Sum(list.Ranges)
	page.Piece, err = r.documents.add(ctx, p.Topic, data)
	return written, err
}

// ranges gives new pieces to the ranges that have erased records.
func (r rewriter) ranges(
	ctx context.Context, p *points.Partition, ranges []points.Range, erased erasure.Set,
) (written int64, err error) {
	for i, old := range ranges {
		if old.End <= p.From || !erased.Overlaps(old.Base, old.End-1) { // the object of the first kind may be gone
			continue
		}

		data, err := r.repository.read(ctx, old.Piece, nil)
		if err != nil {
			return written, err
		}
		data, removed, err := erased.Filter(r.engine.cfg.Codecs, data)
		if err != nil {
			return written, err
		}
		if !removed {
			continue
		}

		if ranges[i].Piece, err = r.put(ctx, p.Topic, data, old.Object.Shared()); err != nil {
			return written, err
		}
		written += int64(len(data))
	}
	return written, nil
}

func (r rewriter) put(ctx context.Context, topic points.UUID, data []byte, shared bool) (points.Piece, error) {
	if err := r.engine.cfg.Tiers.PaceUpload(ctx, len(data)); err != nil {
		return points.Piece{}, err
	}
	if shared {
		return r.pack.add(ctx, topic, data)
	}

	object := points.NewLog(r.point, topic)
	piece := points.Piece{Object: object, Bytes: int64(len(data)), CRC: tiering.Checksum(data)}
	return piece, r.repository.put(ctx, r.repository.keyOf(object), data)
}

// OutOfPoints returns the erasure up to which none of this cluster's points has erased records.
func (e *Engine) OutOfPoints(ctx context.Context) (erasing.ID, error) {
	image := e.image()
	last := image.LatestErasure()
	if !image.Backup().Kept {
		return last, nil
	}

	from := e.repository(image.PointsFolder())
	heads, err := from.heads(ctx)
	if err != nil || len(heads) == 0 {
		return 0, err
	}

	oldest, err := e.catalog.summary(ctx, from, heads[0])
	if err != nil {
		return 0, err
	}
	return min(last, erasing.ID(oldest.Erased)), nil
}
