package engine

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// planCreateAs plans CREATE … AS SELECT. If the subject of a table's key has only milliseconds, the query reads its
// sources in milliseconds. Otherwise groups within one millisecond would get the same key, and overwrite each other.
func (x *persistentQueries) planCreateAs(s *syntax.CreateSource) (*plan.Plan, plan.TopicSpec, error) {
	warnings := slices.Clone(x.planner.Warnings)
	p, spec, err := x.planResult(s)
	if err != nil || s.Kind != syntax.Table {
		return p, spec, err
	}

	key := p.Sink.FormatOptions(plan.KeyRole, x.Cluster.Registry())
	units, err := key.SubjectUnits(x.ctx)
	if units == nil || len(units.Truncated) == 0 {
		return p, spec, err
	}

	resolve := x.planner.Resolve
	defer func() { x.planner.Resolve = resolve }()
	x.planner.Resolve = func(name syntax.Name) (*plan.Source, int32, error) {
		source, partitions, err := resolve(name)
		if err != nil {
			return source, partitions, err
		}
		return source.WithoutMicros(), partitions, nil
	}

	x.planner.Warnings = warnings
	x.topics.warnAboutMillis(key, units, "reads all times without their microseconds")
	return x.planResult(s)
}

func (x *persistentQueries) planResult(s *syntax.CreateSource) (*plan.Plan, plan.TopicSpec, error) {
	p, spec, err := x.planner.CreateAs(s)
	if err == nil {
		p.Sink.Statement = x.sql
		p.Sink.Topic = strings.Replace(p.Sink.Topic, p.Sink.Name, localName(p.Sink.Name), 1)
	}
	return p, spec, err
}

// warnAboutFractions warns of times that a reader of whole milliseconds cannot parse, unless columns is empty.
func (x *persistentQueries) warnAboutFractions(topic string, columns []string) {
	if len(columns) > 0 {
		x.warn(fmt.Sprintf("topic %s gets the times in %s as milliseconds with a fraction if they have microseconds; "+
			"for whole milliseconds, use the type timestamptz(3), timestamp(3) or time(3)", topic, columnList(columns)))
	}
}

func columnList(names []string) string {
	return syntax.Shorten("`" + strings.Join(names, "`, `") + "`")
}
