package plan

import (
	"maps"

	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// KeepsVersions reports whether the query has to write each row that its result has at any time.
func (p *Plan) KeepsVersions() bool {
	return p.Mode == Persistent && p.Settings.Bool(settings.KeepVersions)
}

// LosesVersions reports whether the query may merge the updates of its table, or apply its input out of time order.
func (p *Plan) LosesVersions() bool { return !p.KeepsVersions() && p.hasVersionedSteps() }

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
	p.setVersion()
}

// hasVersionedSteps reports whether KeepsVersions changes how the query runs.
func (p *Plan) hasVersionedSteps() (has bool) {
	p.Root.Walk(func(s *Step) {
		switch op := s.Op.(type) {
		case *Aggregate:
			has = has || s.Table && !s.Inputs[0].Table && !op.Final
		case *Top:
			has = has || op.OrderBy != nil && op.Window == nil && !op.OfClosed
		}
	})
	return has
}

// VersionedTopics returns the topics of the tables whose versions the query needs. It always needs those that it joins a stream
// with. If its own result is such a table, it needs all.
func (p *Plan) VersionedTopics(resultIsNeeded bool) (topics []string) {
	addTables := func(s *Step) {
		if read, ok := s.Op.(*Read); ok && read.Source.Kind == syntax.Table {
			topics = append(topics, read.Source.Topic)
		}
	}

	p.Root.Walk(func(s *Step) {
		if join, ok := s.Op.(*KeyJoin); ok && join.AsOf {
			s.Inputs[1].Walk(addTables)
		}
		if resultIsNeeded && p.Root.Table {
			addTables(s)
		}
	})
	return topics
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
