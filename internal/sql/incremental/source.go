package incremental

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Record is a decoded record of a source.
type Record struct {
	// Key identifies the row of a table. It is nil if it is missing or unreadable.
	Key       types.Row
	Partition int32
	Offset    int64
	Timestamp int64
	// Row is nil for a deletion.
	Row types.Row
	// Fault fails the view for as long as the record counts. Row then has the values that are known, or is nil.
	Fault error
	format.Change
}

// Source turns the records of a Read into changes.
type Source struct {
	*plan.Read
	// Unavailable returns the error for a column that a change event leaves out, and that no earlier one has.
	Unavailable func(column int) error

	circuit *Circuit
	out     flow
	table   *table // nil for a stream
	// condition may be nil. The table does not keep the rows that fail it.
	condition eval.Func
	farKeys   part

	// times are the positions in used that can have a timestamp.
	times      []int
	used, full types.Row
	encoded    []byte
}

func (c *Circuit) source(step *plan.Step, op *plan.Read) *flow {
	s := &Source{Read: op, circuit: c, used: make(types.Row, len(op.Used)), full: make(types.Row, step.Width)}
	s.times = timeColumns(op)
	if op.Source.Kind == syntax.Table {
		s.table = c.newTable(s, step.State.ID)
		s.farKeys = c.newPart(step.State.ID, farKeysPart)
	}

	c.Sources = append(c.Sources, s)
	return &s.out
}

// adopt makes a table apply a condition itself, and reports whether it does. A change event may need the row before it.
func (s *Source) adopt(condition *check.Expr) bool {
	if s.table != nil && !s.Source.HasChangeEvents() {
		s.condition = s.circuit.condition(condition)
	}

	return s.condition != nil
}

// Add takes the next record of a partition.
func (s *Source) Add(r *Record) {
	c := s.circuit
	c.origin = c.origins.of(materialize.Partition{Topic: s.Source.Topic, Number: r.Partition}, r.Offset)

	switch {
	case r.Ignore:
	case r.Truncates:
		s.table.truncate(r.Position)
	case s.table != nil && r.Key != nil:
		s.table.add(r.Key, s.versionOf(r))
	case r.Fault != nil:
		c.fail(r.Fault, nil, 1)
	case s.table == nil && r.Row != nil:
		s.emit(s.pick(r.Row), 1)
	}
}

// pick returns the used columns. A decoder may fill others too.
func (s *Source) pick(row types.Row) types.Row {
	for i, column := range s.Used {
		s.used[i] = row[column]
	}

	return s.used
}

func (s *Source) emit(used types.Row, weight int64) {
	for i, column := range s.Used {
		s.full[column] = used[i]
	}

	if s.hasFarTime(used) {
		s.circuit.head.FarTimes += weight
	}
	s.out.emit(s.full, weight)
}

// versionOf returns bytes that are valid until the next call.
func (s *Source) versionOf(r *Record) version {
	v := version{partition: int64(r.Partition), timestamp: r.Timestamp, position: r.Position}

	holds, fault := true, r.Fault
	if s.condition != nil {
		holds, fault = s.test(r)
	}
	if fault != nil {
		v.fault = types.AppendRow(nil, errorRow(fault))
	}
	if r.Row == nil {
		return v
	}

	if holds {
		s.encoded = types.AppendRow(s.encoded[:0], s.pick(r.Row))
	} else {
		s.encoded = append(s.encoded[:0], rejected...)
	}
	v.row = s.encoded

	for _, column := range r.Unchanged {
		if i := slices.Index(s.Used, column); i >= 0 {
			v.missing = binary.AppendVarint(v.missing, int64(i))
		}
	}

	return v
}

// test applies the condition to the row of a record, if that has one. Its error is the record's fault.
func (s *Source) test(r *Record) (holds bool, fault error) {
	if r.Row == nil || r.Fault != nil {
		s.noteFarKey(r.Key, false)
		return true, r.Fault
	}

	holds = true
	isFar, err := s.circuit.catchWatching(func() { holds = s.condition(r.Row) == true })
	s.noteFarKey(r.Key, isFar || !holds && s.hasFarTime(s.pick(r.Row)))

	// The table keeps the error, and takes it back from there, so it can name its record.
	if err != nil {
		return holds, fmt.Errorf("topic %s, partition %d, offset %d: %w", s.Source.Topic, r.Partition, r.Offset, err)
	}
	return holds, nil
}
