package restorepoint

import (
	"context"
	"crypto/sha256"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/points"
)

// baseline is what the store has that the next point can share. The zero value has nothing.
type baseline struct {
	// newest is the newest point, or 0. base is its contents, or nil if they cannot be used.
	newest points.ID
	base   *contents

	// parts and pieces are the base's. Attempts that have failed since may have added to parts, which ahead says.
	parts  map[points.PartitionID]*points.Partition
	pieces map[digest]points.Piece
	ahead  bool

	// sparse are the packs that also have records which the base no longer needs.
	sparse map[points.Object]bool
	// outdated asks for a point although nothing has changed, so that the base can expire.
	outdated bool
	// emptiedAt is the point that has begun with nothing, if this checkpointer has begun it.
	emptiedAt points.ID
}

func baselineOf(c *contents) baseline {
	return baseline{newest: c.head.ID, base: c, parts: c.parts, pieces: c.pieces}
}

// follow makes the newest of the heads the base, unless it is already.
func (s *baseline) follow(ctx context.Context, from repository, heads []points.Head) error {
	if len(heads) == 0 {
		if s.newest != 0 {
			*s = baseline{}
		}
		return nil
	}

	head := heads[len(heads)-1]
	if head.ID == s.newest {
		return nil
	}

	c, err := from.open(ctx, head)
	if isUnusable(err) {
		*s = baseline{newest: head.ID}
		return nil
	}
	if err == nil {
		*s = baselineOf(c)
	}
	return err
}

// discard has the next point upload everything.
func (s *baseline) discard() { *s = baseline{newest: s.newest} }

// rewritten returns the erasure up to which the base's ranges have no erased records.
func (s *baseline) rewritten() erasing.ID {
	if s.base == nil {
		return 0
	}
	return erasing.ID(s.base.point.Rewritten)
}

// hasErased reports whether a new point would have fewer erased records than the base.
func (s *baseline) hasErased(m *points.Metadata, erasures pointErasures, o options, at time.Time) bool {
	if s.rewritten() < erasures.image.LatestErasure() || erasing.ID(s.base.point.Erased) < erasures.outOf(m, s.parts) {
		return true
	}

	return len(erasures.byPartition) > 0 && slices.ContainsFunc(m.Topics, func(t points.Topic) bool {
		return slices.ContainsFunc(partitionsOf(&t), func(id points.PartitionID) bool {
			return s.parts[id] != nil && erasures.wantsRenewal(&t, s.parts[id], o, at)
		})
	})
}

// addIncluded adds the topics that the base includes. While a coordinator does not answer, any of them may be an input.
func (s *baseline) addIncluded(all inputs) {
	if s.base == nil {
		return
	}

	for _, t := range s.base.metadata.Topics {
		all[t.KafkaID] = all[t.KafkaID] || !t.LeftOut
	}
}

// lacks reports whether a new point would differ from the base, as far as the leaders have answered.
func (s *baseline) lacks(m *points.Metadata, now *census, o options, at time.Time) bool {
	if s.base == nil || s.ahead || s.outdated || len(s.sparse) > 0 {
		return true
	}
	if _, same := s.pieces[sha256.Sum256(points.Encode(m))]; !same {
		return true
	}

	if s.hasErased(m, erasuresOf(now.image), o, at) {
		return true
	}

	changed := func(id points.PartitionID) bool {
		p, err := now.find(id)
		if err != nil {
			return false
		}

		old, manifest := s.parts[id], ""
		if old.Tier != nil {
			manifest = old.Tier.Manifest
		}
		return old.Span != p.Span || manifest != p.Manifest || isStale(old, p, o, at)
	}
	return slices.ContainsFunc(m.Topics, func(t points.Topic) bool {
		return !t.LeftOut && slices.ContainsFunc(partitionsOf(&t), changed)
	})
}
