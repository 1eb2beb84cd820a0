package engine

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// planCreateAs plans CREATE … AS SELECT. If the subject of a table's key has only milliseconds, the query reads its
// sources in milliseconds. Otherwise groups within one millisecond would get the same key, and overwrite each other.
func (x *execution) planCreateAs(s *syntax.CreateSource) (*plan.Plan, plan.TopicSpec, error) {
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
	x.warnAboutMillis(key, units, "reads all times without their microseconds")
	return x.planResult(s)
}

func (x *execution) planResult(s *syntax.CreateSource) (*plan.Plan, plan.TopicSpec, error) {
	p, spec, err := x.planner.CreateAs(s)
	if err == nil {
		p.Sink.Statement = x.sql
		p.Sink.Topic = strings.Replace(p.Sink.Topic, p.Sink.Name, localName(p.Sink.Name), 1)
	}
	return p, spec, err
}

// registerResult registers the schema of a query's keys or values, in the units that their subject has. If those are not
// the columns' own, the source stores the schema's id, so that all servers write with it.
func (x *execution) registerResult(s *plan.Source, o format.Options) error {
	units, err := o.SubjectUnits(x.ctx)
	if err != nil {
		return &format.SubjectError{Subject: o.Subject(), Err: err}
	}

	if units != nil && len(units.Rescaled) > 0 {
		x.warn(fmt.Sprintf("the decimal type in subject %s cannot hold %s, so the new schema has another scale, which "+
			"readers with the old one misread; CAST to the old type, or choose another KAFKA_TOPIC",
			o.Subject(), columnList(units.Rescaled)))
	}
	if units == nil || !units.Differ {
		return format.Prepare(x.ctx, o)
	}
	if len(units.Truncated) > 0 {
		x.warnAboutMillis(o, units, "drops the microseconds")
	}

	if o.IsKey {
		s.Key, err = o.RegisterWith(x.ctx, units)
	} else {
		s.Value, err = o.RegisterWith(x.ctx, units)
	}
	return err
}

func (x *execution) warnAboutMillis(o format.Options, units *format.SubjectUnits, consequence string) {
	x.warn(fmt.Sprintf("subject %s has milliseconds for %s, so the query keeps that type and %s; to write them, choose "+
		"another KAFKA_TOPIC, or register a schema with microseconds first",
		o.Subject(), columnList(units.Truncated), consequence))
}

// warnAboutFractions warns of times that a reader of whole milliseconds cannot parse, unless columns is empty.
func (x *execution) warnAboutFractions(topic string, columns []string) {
	if len(columns) > 0 {
		x.warn(fmt.Sprintf("topic %s gets the times in %s as milliseconds with a fraction if they have microseconds; "+
			"for whole milliseconds, use the type timestamptz(3), timestamp(3) or time(3)", topic, columnList(columns)))
	}
}

// warnAboutInsertedFractions warns of the session's first row that is written with a fraction of a millisecond.
func (x *execution) warnAboutInsertedFractions(target *plan.Source, row types.Row) {
	values := row[len(row)-len(target.Columns):] // after the pseudocolumns
	for i, c := range target.Columns {
		if x.insertedFraction || !target.WritesFractions(c) {
			continue
		}

		if _, err := store(values[i], c.Type, c.Type.WithoutMicros()); err != nil {
			x.insertedFraction = true
			x.warnAboutFractions(target.Topic, []string{c.Name})
		}
	}
}

func columnList(names []string) string {
	return syntax.Shorten("`" + strings.Join(names, "`, `") + "`")
}
