package plan

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// KeepsVersions reports whether the query has to write each row that its result has at any time.
func (p *Plan) KeepsVersions() bool {
	return p.Mode == Persistent && p.Settings.Bool(settings.KeepVersions)
}

// LosesVersions reports whether the query may merge the updates of its table, or apply its input out of time order. It is
// false for a plan that is damaged or from a later version, which WithVersions would spoil.
func (p *Plan) LosesVersions() bool {
	return p.isKnown() && !p.KeepsVersions() && p.hasVersionedSteps()
}

// ReordersUpdates reports whether the query may apply its input out of time order, even if it KeepsVersions.
func (p *Plan) ReordersUpdates() (reorders bool) {
	p.Root.Walk(func(s *Step) {
		switch op := s.Op.(type) {
		case *Aggregate:
			reorders = reorders || len(s.Inputs) > 0 && s.Inputs[0].Table || op.FollowsOffsets() && s.MixesTimes()
		case *KeyJoin:
			reorders = reorders || op.ForeignKey != nil
		}
	})
	return reorders
}

// FollowsOffsets reports whether one of the functions keeps the order in which its rows were written, so they must not be sorted.
func (a *Aggregate) FollowsOffsets() bool {
	return slices.ContainsFunc(a.Functions(), func(call *check.Expr) bool {
		name := call.Name
		return strings.HasSuffix(name, "_BY_OFFSET") || strings.HasPrefix(name, "COLLECT_") || strings.HasSuffix(name, "_AGG")
	})
}

func (p *Plan) isKnown() bool {
	known := p.Version <= Version
	p.Root.Walk(func(s *Step) {
		known = known && !Is[*Unknown](s) && (Is[*Read](s) || len(s.Inputs) > 0) && (!Is[*KeyJoin](s) || len(s.Inputs) == 2)
	})
	return known
}

// WithVersions returns a copy of a persistent query's plan that KeepsVersions, and continues with the same state. There is no way
// back, because that state may then have rows that wait for their turn.
func (p *Plan) WithVersions() *Plan {
	changed := *p
	changed.keepVersions()
	return &changed
}

func (p *Plan) keepVersions() {
	all := settings.Settings{}
	maps.Copy(all, p.Settings)
	all[settings.KeepVersions] = "true"

	p.Settings = all
	p.Version = Version
}

// SortsTable reports whether a join sorts the updates of its table by time.
func (p *Plan) SortsTable(join *Step) (sorts bool) {
	if op, isJoin := join.Op.(*KeyJoin); !isJoin || !op.AsOf || !p.KeepsVersions() {
		return false
	}

	join.Inputs[1].Walk(func(s *Step) {
		read, isRead := s.Op.(*Read)
		sorts = sorts || isRead && !read.Source.Derived
	})
	return sorts
}

// GathersJoinedTable reports whether the query joins a table that has keys in several partitions.
func (p *Plan) GathersJoinedTable() (gathers bool) {
	p.Root.Walk(func(s *Step) {
		if join, isJoin := s.Op.(*KeyJoin); isJoin && join.AsOf {
			rekey, isRekey := s.Inputs[1].Op.(*Rekey)
			gathers = gathers || isRekey && rekey.Ordered
		}
	})
	return gathers
}

// hasVersionedSteps reports whether the query computes a table in a way that KeepsVersions changes.
func (p *Plan) hasVersionedSteps() (has bool) {
	p.Root.Walk(func(s *Step) {
		switch op := s.Op.(type) {
		case *Aggregate:
			has = has || s.Table && !op.Final
		case *KeyJoin:
			has = has || s.Table && op.ForeignKey == nil
		case *Top:
			has = has || op.OrderBy != nil && op.Window == nil && !op.OfClosed
		}
	})
	return has
}

// JoinedTables returns the tables whose versions the query joins a stream with, and the longest grace period of those joins.
func (p *Plan) JoinedTables() (tables []*Source, grace time.Duration) {
	p.Root.Walk(func(s *Step) {
		join, ok := s.Op.(*KeyJoin)
		if !ok || !join.AsOf || len(s.Inputs) != 2 { // a stored plan may be damaged
			return
		}

		grace = max(grace, join.Grace)
		s.Inputs[1].Walk(func(s *Step) {
			if read, ok := s.Op.(*Read); ok {
				tables = append(tables, read.Source)
			}
		})
	})
	return tables, grace
}

// MixesTimes reports whether the rows of a step can be out of time order although each partition of its sources is in order.
func (s *Step) MixesTimes() (mixes bool) {
	s.Walk(func(s *Step) {
		switch op := s.Op.(type) {
		case *Read:
			mixes = mixes || op.Source.Derived
		case *Rekey:
			mixes = mixes || op.Repartition
		case *Aggregate:
			mixes = mixes || op.Repartition
		case *KeyJoin:
			mixes = mixes || op.Within != nil && op.Kind != syntax.InnerJoin
		}
	})
	return mixes
}
