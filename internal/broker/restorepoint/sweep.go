package restorepoint

import (
	"context"
	"sync"

	"github.com/klamm/klamm/internal/protocol/points"
)

// sweep deletes the objects that no point needs, and reads few points for that.
//
// A point has only objects that its base has, or that were written after its base. So an object is needed only if it was
// written for a point that exists, or a root has it: a point whose base is gone.
type sweep struct {
	repository
	heads []points.Head
	// below limits the sweep to the objects of earlier points.
	below points.ID

	purgedTopics map[points.UUID]bool
	// listed has the objects that are left.
	listed map[points.Object]stored
}

// list comes before run.
func (s *sweep) list(ctx context.Context) (err error) {
	if s.purgedTopics, err = s.purged(ctx); err != nil {
		return err
	}

	s.listed, err = s.objects(ctx, s.folder.Data())
	return err
}

func (s *sweep) run(ctx context.Context) error {
	inherited, err := s.inherited(ctx)
	if err != nil {
		return err
	}

	var garbage []points.Object
	written := map[points.ID]bool{}
	for object := range s.listed {
		id := object.Point()
		if _, known := written[id]; !known {
			written[id] = id >= s.below || s.wasWrittenFor(id)
		}

		topic, single := object.Topic()
		if single && s.purgedTopics[topic] || !written[id] && !inherited[object] {
			garbage = append(garbage, object)
			delete(s.listed, object)
		}
	}

	return inParallel(ctx, garbage, func(ctx context.Context, o points.Object) error {
		return s.store.Delete(ctx, s.keyOf(o))
	})
}

// wasWrittenFor reports whether a point may have the objects of an attempt without its base having them.
func (s *sweep) wasWrittenFor(attempt points.ID) bool {
	for i := len(s.heads) - 1; i >= 0 && s.heads[i].ID >= attempt; i-- {
		if s.heads[i].Base < attempt {
			return true
		}
	}
	return false
}

// inherited returns the objects of the roots. If one cannot be read, the points that are based on it are roots too.
func (s *sweep) inherited(ctx context.Context) (map[points.Object]bool, error) {
	objects, covered := map[points.Object]bool{}, map[points.ID]bool{}
	for _, head := range s.heads {
		if covered[head.ID] = covered[head.Base]; covered[head.ID] {
			continue
		}

		var pieces []points.Piece
		c, err := s.open(ctx, head)
		if err == nil {
			pieces, err = s.pieces(ctx, c, s.purgedTopics)
		}
		if _, lost := damageOf(err); err != nil && !lost {
			return nil, err
		}

		covered[head.ID] = err == nil
		for _, p := range pieces {
			objects[p.Object] = true
		}
	}
	return objects, nil
}

// pieces returns a point's pieces, except for purged topics. If a page is lost, it returns the rest with the error.
func (s repository) pieces(ctx context.Context, c *contents, purged map[points.UUID]bool) ([]points.Piece, error) {
	all := append([]points.Piece{c.point.Metadata}, c.point.Blocks...)

	var mu sync.Mutex // guards all and lost
	var lost error
	err := inParallel(ctx, c.partsOf(c.topicsWithout(purged)), func(ctx context.Context, p *points.Partition) error {
		ranges, err := s.ranges(ctx, p)

		mu.Lock()
		defer mu.Unlock()
		all = append(all, documentsOf(p)...)
		for _, r := range ranges {
			all = append(all, r.Piece)
		}

		if _, ok := damageOf(err); ok {
			lost, err = err, nil
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return all, lost
}

// documentsOf returns the pieces that describe a partition, besides its block.
func documentsOf(p *points.Partition) (all []points.Piece) {
	if p.Tier != nil {
		all = append(all, p.Tier.Piece)
	}
	for _, page := range p.Pages {
		all = append(all, page.Piece)
	}
	return all
}
