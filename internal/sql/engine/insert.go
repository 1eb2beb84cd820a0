package engine

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/streams"
)

// Inserter turns rows into the records of a stream or a table, which its user may write. It is not safe for concurrent use.
type Inserter struct {
	*exec.Writer
	Target *plan.Source

	cluster    Cluster
	partitions int32
	// partitioner is the one by which queries look for the target's keys, or nil if that is the default.
	partitioner streams.Partitioner
}

// NewInserter returns an inserter for a declared source.
func (s *Session) NewInserter(ctx context.Context, name syntax.Name) (*Inserter, error) {
	c, err := s.Store.Read(ctx)
	if err != nil {
		return nil, err
	}
	x := s.newExecution(ctx, c)
	target, err := x.names.declared(name)
	if err != nil {
		return nil, err
	}
	return x.inserts.inserter(target, name)
}

// inserts carries out INSERT.
type inserts struct {
	*attempt
	guard   *guard
	names   *namespace
	queries *persistentQueries
}

func (x *inserts) inserter(target *plan.Source, name syntax.Name) (*Inserter, error) {
	if _, err := plan.InsertedColumns(target, name, nil); err != nil {
		return nil, err
	}
	if err := x.guard.checkNotOfView(target.Topic); err != nil {
		return nil, err
	}
	t, err := x.guard.authorize(target.Topic, kmsg.ACLOperationWrite)
	if err != nil {
		return nil, err
	}

	i := &Inserter{
		Writer:     exec.NewWriter(target, x.Cluster.Registry(), x.SettingsIn(x.catalog)),
		Target:     target,
		cluster:    x.Cluster,
		partitions: t.Partitions,
	}
	for _, q := range sorted(x.catalog.Queries) {
		if name := q.Plan.Placement(target.Topic).Partitioner(); name != "" {
			i.partitioner = exec.PartitionerOf(name)
		}
	}
	return i, nil
}

// Produce writes records from Record, and waits until they are acknowledged.
func (i *Inserter) Produce(ctx context.Context, rs ...*kgo.Record) error {
	if i.partitioner == nil {
		return i.cluster.Produce(ctx, rs...)
	}

	i.place(rs)
	return i.cluster.ProduceToPartitions(ctx, rs...)
}

// place gives each record its partition, or -1 if the producer may choose it.
func (i *Inserter) place(rs []*kgo.Record) {
	for _, r := range rs {
		r.Partition = -1
		if r.Key != nil && i.partitioner != nil {
			r.Partition = i.partitioner(r.Key, i.partitions)
		}
	}
}

func (x *inserts) insert(s *syntax.Insert) (Result, error) {
	target, err := x.names.declared(s.Target)
	if err != nil {
		return nil, err
	}
	if s.Select != nil {
		return x.queries.insertInto(s, target)
	}
	values, err := x.planner.InsertValues(s, target)
	if err != nil {
		return nil, err
	}
	inserter, err := x.inserter(target, s.Target)
	if err != nil {
		return nil, err
	}
	scope := target.Scope("")
	var failed error
	compiler := &eval.Compiler{Functions: x.Functions, OnError: func(err error) { failed = cmp.Or(failed, err) }, Meter: x.meter}
	compiler.OnWarning = func(err error) { x.planner.Warnf("%v", err) }

	emptyRowBytes := 0 // as a record, which names the columns that the statement leaves out too
	for _, column := range scope {
		emptyRowBytes += len(column.Name) + types.Size(nil)
	}

	var records []*kgo.Record
	for _, exprs := range values.Rows {
		row := make(types.Row, len(scope))
		x.meter.Hold(emptyRowBytes)
		x.meter.Check()

		for i, e := range exprs {
			column := scope[values.Indexes[i]]
			v := compiler.Compile(e)(nil)
			x.meter.Hold(storedCopies * types.CastSize(v, &e.Type, &column.Type))

			if row[values.Indexes[i]], err = store(v, e.Type, column.Type); cmp.Or(failed, err) != nil {
				return nil, e.Errorf("%s cannot be stored in the column %s: %v; nothing was written", e, column.Field, cmp.Or(failed, err))
			}
		}

		x.warnAboutInsertedFractions(target, row)
		record, err := inserter.Record(x.ctx, row)
		if err != nil {
			return nil, err
		}
		records = append(records, record)
	}

	if x.Pending != nil {
		inserter.place(records)
		err = x.Pending.add(x.guard.topicIDs[target.Topic], records)
	} else {
		err = inserter.Produce(x.ctx, records...)
	}
	if err != nil {
		return nil, err
	}

	return &Status{Message: fmt.Sprintf("Rows inserted: %d.", len(records)), Rows: len(records), Warnings: x.planner.Warnings}, nil
}

// store converts a value for a column. Unlike CAST, it refuses to change a number, except to the nearest DOUBLE.
func store(v any, from, to types.Type) (any, error) {
	stored, err := types.Cast(from, to).Apply(v)
	if err != nil {
		return nil, err
	}
	if v != nil && from.IsNumber() && to.IsInteger() && types.Overflows(v, to) {
		return nil, sqlstate.NumericValueOutOfRange.Errorf("it is out of range; give the column a wider type")
	}

	common, _ := types.Common(from, to)
	a, _ := types.Cast(from, common).Apply(v)
	b, _ := types.Cast(to, common).Apply(stored)
	if !types.Equal(a, b) {
		return nil, sqlstate.NumericValueOutOfRange.Errorf("it would lose digits; round it with CAST")
	}
	return stored, nil
}

// warnAboutInsertedFractions warns of the session's first row that is written with a fraction of a millisecond.
func (x *inserts) warnAboutInsertedFractions(target *plan.Source, row types.Row) {
	values := row[len(row)-len(target.Columns):] // after the pseudocolumns
	for i, c := range target.Columns {
		if x.insertedFraction || !target.WritesFractions(c) {
			continue
		}

		if _, err := store(values[i], c.Type, c.Type.WithoutMicros()); err != nil {
			x.insertedFraction = true
			x.queries.warnAboutFractions(target.Topic, []string{c.Name})
		}
	}
}
