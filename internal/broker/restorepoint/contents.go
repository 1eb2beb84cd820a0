package restorepoint

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// digest identifies the content of a document.
type digest = [sha256.Size]byte

// contents is a point with its metadata and its blocks. Nothing in it is changed.
type contents struct {
	head     points.Head
	point    *points.Point
	metadata *points.Metadata
	parts    map[points.PartitionID]*points.Partition
	// pieces has the metadata and the blocks, so that the next point can share them.
	pieces map[digest]points.Piece
}

// open reads a point.
func (s repository) open(ctx context.Context, head points.Head) (*contents, error) {
	point, err := s.point(ctx, head)
	if err != nil {
		return nil, err
	}

	c := &contents{head: head, point: point, metadata: new(points.Metadata)}
	data, err := s.document(ctx, point.Metadata, c.metadata)
	if err != nil {
		return nil, err
	}
	c.parts = map[points.PartitionID]*points.Partition{}
	c.pieces = map[digest]points.Piece{sha256.Sum256(data): point.Metadata}

	var mu sync.Mutex // guards c
	err = inParallel(ctx, point.Blocks, func(ctx context.Context, piece points.Piece) error {
		var block points.Block
		data, err := s.document(ctx, piece, &block)
		if err != nil {
			return err
		}

		mu.Lock()
		defer mu.Unlock()
		c.pieces[sha256.Sum256(data)] = piece
		for i := range block.Partitions {
			c.parts[block.Partitions[i].PartitionID] = &block.Partitions[i]
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return c, readError(s.folder.Key(head), c.check())
}

func (c *contents) check() error {
	for _, t := range c.metadata.Topics {
		for i := range t.Partitions {
			if c.parts[points.PartitionID{Topic: t.KafkaID, Index: i}] == nil {
				return fmt.Errorf("%w: it lacks partition %d of topic %s", tiering.ErrDamaged, i, t.Name)
			}
		}
	}
	return nil
}

// topicsWithout returns the topics that were not purged since.
func (c *contents) topicsWithout(purged map[points.UUID]bool) []points.Topic {
	return slices.DeleteFunc(slices.Clone(c.metadata.Topics), func(t points.Topic) bool { return purged[t.KafkaID] })
}

// partsOf returns the partitions of some of its topics.
func (c *contents) partsOf(topics []points.Topic) (all []*points.Partition) {
	for i := range topics {
		for _, id := range partitionsOf(&topics[i]) {
			all = append(all, c.parts[id])
		}
	}
	return all
}

// partsNamed returns the partitions of a topic, or nil if the point lacks it.
func (c *contents) partsNamed(topic string) []*points.Partition {
	i := slices.IndexFunc(c.metadata.Topics, func(t points.Topic) bool { return t.Name == topic })
	if i < 0 {
		return nil
	}
	return c.partsOf(c.metadata.Topics[i : i+1])
}

// ranges returns the ranges that a partition needs, including those in its pages.
func (s repository) ranges(ctx context.Context, p *points.Partition) (all []points.Range, err error) {
	for _, page := range p.Pages {
		var list points.RangeList
		if _, err := s.document(ctx, page.Piece, &list); err != nil {
			return nil, err
		}
		all = append(all, list.Ranges...)
	}

	all = append(all, p.Ranges...)
	return slices.DeleteFunc(all, func(r points.Range) bool { return r.End <= p.From }), nil
}

// manifest returns the copy of a partition's manifest, or nil if it has no tiered records.
func (s repository) manifest(ctx context.Context, p *points.Partition) (*tiering.Manifest, error) {
	if p.Tier == nil {
		return nil, nil
	}

	data, err := s.read(ctx, p.Tier.Piece, nil)
	if err != nil {
		return nil, err
	}

	m := new(tiering.Manifest)
	return m, decodeError(s.keyOf(p.Tier.Object), tiering.Decode(data, m))
}

// extents returns the tiered extents that a partition needs.
func (s repository) extents(ctx context.Context, p *points.Partition) (all []tiering.Extent, err error) {
	m, err := s.manifest(ctx, p)
	if err != nil || m == nil {
		return nil, err
	}

	for _, e := range m.Pages[tiering.Search(m.Pages, p.Start):] {
		var page tiering.Page
		if err := tierDocument(ctx, s, e.Object, &page); err != nil {
			return nil, err
		}
		all = append(all, page.Extents...)
	}

	all = append(all, m.Extents...)
	return all[tiering.Search(all, p.Start):], nil
}

// inParallel calls f for some items at a time, until one call fails.
func inParallel[T any](ctx context.Context, items []T, f func(context.Context, T) error) error {
	calls, limited := errgroup.WithContext(ctx)
	calls.SetLimit(parallelCalls)
	for _, item := range items {
		if limited.Err() != nil {
			break
		}
		calls.Go(func() error { return f(limited, item) })
	}

	if err := calls.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}
