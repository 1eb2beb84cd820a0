package restorepoint

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"hash/fnv"
	"maps"
	"math"
	"math/bits"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/broker/backup"
	"github.com/klamm/klamm/internal/protocol/points"
)

// namedGaps is how many gaps a point names.
const namedGaps = 20

// writeIndex stores the documents that describe the draft, except for its head. It changes neither the draft nor the baseline.
func (d *draft) writeIndex(ctx context.Context, s *baseline) (*contents, error) {
	c := &contents{
		head:     points.Head{ID: d.point, Base: s.newest},
		metadata: d.metadata,
		parts:    maps.Clone(d.parts),
		pieces:   map[digest]points.Piece{},
	}
	moved, err := d.repack(ctx, c, s.sparse)
	if err != nil {
		return nil, err
	}

	documents := newPacker(d.repository, d.point, points.IndexExtension, d.sizes.full)
	rewritten, err := d.removeErased(ctx, c, s.rewritten(), documents)
	if err != nil {
		return nil, err
	}
	if err := d.spill(ctx, c, documents); err != nil {
		return nil, err
	}

	var pieces []points.Piece
	for _, document := range append([]points.Document{d.metadata}, blocksOf(c.parts)...) {
		data, err := points.EncodeChecked(document)
		if err != nil {
			return nil, err
		}

		sum := sha256.Sum256(data)
		piece, shared := s.pieces[sum]
		if !shared {
			if piece, err = documents.add(ctx, points.UUID{}, data); err != nil {
				return nil, err
			}
		}
		c.pieces[sum] = piece
		pieces = append(pieces, piece)
	}
	if err := documents.flush(ctx); err != nil {
		return nil, err
	}

	c.point = d.summarize(c)
	c.point.Metadata, c.point.Blocks = pieces[0], pieces[1:]
	c.point.Uploaded = d.uploaded + moved + rewritten + documents.written

	// An incomplete point has older manifests, so it claims nothing.
	c.point.Rewritten = int64(d.erasures.image.LatestErasure())
	if c.point.Complete() {
		c.point.Erased = int64(d.erasures.outOf(c.metadata, c.parts))
	}
	return c, nil
}

// repack copies the ranges that are left in sparse packs, so that the deleted records beside them can leave the store. It
// returns how many bytes it has written.
func (d *draft) repack(ctx context.Context, c *contents, sparse map[points.Object]bool) (int64, error) {
	var affected []*points.Partition
	for _, p := range c.parts {
		if slices.ContainsFunc(p.Ranges, func(r points.Range) bool { return sparse[r.Object] }) {
			affected = append(affected, p)
		}
	}

	var mu sync.Mutex // guards c
	pack := newPacker(d.repository, d.point, points.PackExtension, d.sizes.full)
	err := inParallel(ctx, affected, func(ctx context.Context, p *points.Partition) error {
		next := *p
		next.Ranges = slices.Clone(p.Ranges)
		for i, r := range next.Ranges {
			if !sparse[r.Object] {
				continue
			}

			data, err := d.repository.read(ctx, r.Piece, nil)
			if err == nil {
				next.Ranges[i].Piece, err = pack.add(ctx, p.Topic, data)
			}
			if err != nil {
				return err
			}
		}

		mu.Lock()
		defer mu.Unlock()
		c.parts[p.PartitionID] = &next
		return nil
	})
	if err == nil {
		err = pack.flush(ctx)
	}
	return pack.written, err
}

// spill moves the older ranges of long partitions into pages. The small ones at the end stay, since uploads merge them.
func (d *draft) spill(ctx context.Context, c *contents, documents *packer) error {
	n := d.sizes.page
	for id, p := range c.parts {
		for len(p.Ranges)-len(tailOf(p)) >= n {
			list := &points.RangeList{Version: points.Version, Ranges: p.Ranges[:n]}
			data, err := points.EncodeChecked(list)
			if err != nil {
				return err
			}

			piece, err := documents.add(ctx, p.Topic, data)
			if err != nil {
				return err
			}

			next := *p
			page := points.Page{Piece: piece, End: list.Ranges[n-1].End, Totals: points.Sum(list.Ranges)}
			next.Pages, next.Ranges = append(slices.Clip(p.Pages), page), p.Ranges[n:]
			p, c.parts[id] = &next, &next
		}
	}
	return nil
}

// tailOf returns the ranges at the end of a partition that are in packs.
func tailOf(p *points.Partition) []points.Range {
	i := len(p.Ranges)
	for i > 0 && p.Ranges[i-1].Object.Shared() {
		i--
	}
	return p.Ranges[i:]
}

// blocksOf divides the partitions into about as many blocks as each has partitions. A partition stays in its block until
// the cluster has four times as many, so a point after few changes writes few blocks.
func blocksOf(parts map[points.PartitionID]*points.Partition) (all []points.Document) {
	const fewest = 16
	wanted := min(math.Sqrt(float64(len(parts))), float64(len(parts)/fewest))
	blocks := make([]points.Block, 1<<bits.Len(uint(wanted)/2))

	for id, p := range parts {
		hash := fnv.New32a()
		hash.Write(id.Topic[:])
		block := &blocks[(hash.Sum32()+uint32(id.Index/fewest))%uint32(len(blocks))]
		block.Partitions = append(block.Partitions, *p)
	}

	for i := range blocks {
		block := &blocks[i]
		block.Version = points.Version
		slices.SortFunc(block.Partitions, func(a, b points.Partition) int {
			return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Index, b.Index))
		})
		if len(block.Partitions) > 0 {
			all = append(all, block)
		}
	}
	return all
}

func (d *draft) summarize(c *contents) *points.Point {
	image, gaps := d.held.image, d.gaps()
	p := &points.Point{Version: points.Version, NextProducerID: image.NextProducerID()}
	p.Summary = points.Summary{
		ID:         d.point,
		TakenAt:    d.takenAt,
		HoldMicros: d.holdMicros,
		Lacking:    len(gaps),
		Gaps:       gaps[:min(len(gaps), namedGaps)],
	}

	for _, t := range c.metadata.Topics {
		switch {
		case backup.IsCoordinators(t.Name):
		case t.LeftOut:
			p.LeftOut++
		default:
			p.Topics++
		}
	}
	for id, part := range c.parts {
		p.Bytes += part.Totals().Size
		p.LeaderEpoch = max(p.LeaderEpoch, placementOf(image, id).LeaderEpoch)
	}
	return p
}
