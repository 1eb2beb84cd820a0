package incremental

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// deletionHours is how long a deletion outweighs older records of its key in other partitions. By default, a topic keeps the
// tombstone for as long.
const deletionHours = 24

// Record is a decoded record of a source.
type Record struct {
	// Key identifies the row of a table.
	Key       types.Row
	Partition int32
	Timestamp int64
	// Row is nil for a deletion.
	Row types.Row
	// Fault fails the view for as long as the record counts. Row then has the values that are known, or is nil.
	Fault error
	format.Change
}

// Source turns the records of a Read into changes. For a table, it keeps the used columns of each key.
type Source struct {
	*plan.Read
	// Unavailable returns the error for a column that a change event leaves out, and that no earlier one has.
	Unavailable func(column int) error

	circuit *Circuit
	out     flow
	// condition may be nil. The rows that fail it are not kept.
	condition eval.Func

	rows, deletions, truncation part
	truncated                   format.LogPosition
	hasPartitions               bool
	expiredAt                   int64 // the hour

	versions            []version
	used, full          types.Row
	key, encoded, value []byte
	decoder
}

// version is the last record of a key in one partition. A key is only in several after its topic or its partitioner has
// changed. The latest of them counts, as in a pull query.
type version struct {
	partition, timestamp int64
	position             format.LogPosition
	// row is empty for a deletion, and rejected for a row that has failed the condition. fault is an encoded errorRow, or empty.
	row, fault []byte
}

// rejected is no encoded row, because it has a negative width.
const rejected = "\x01"

func (v *version) isDeletion() bool { return len(v.row) == 0 && len(v.fault) == 0 }

func (v *version) hasRow() bool { return len(v.row) > 0 && string(v.row) != rejected }

func (c *Circuit) source(step *plan.Step, op *plan.Read) *flow {
	s := &Source{Read: op, circuit: c, used: make(types.Row, len(op.Used)), full: make(types.Row, step.Width)}
	c.Sources = append(c.Sources, s)
	if op.Source.Kind != syntax.Table {
		return &s.out
	}

	s.rows = c.newPart(step.State.ID, 1)
	s.deletions = c.newPart(step.State.ID, 2)
	s.truncation = c.newPart(step.State.ID, 3)
	s.truncated = format.LogPosition(s.truncation.get(nil))
	s.hasPartitions = c.env.State.Partitions(op.Source.Topic) > 1

	c.steps = append(c.steps, s.expireDeletions)
	return &s.out
}

// adopt makes a table apply a condition itself, and reports whether it does. A change event may need the row before it.
func (s *Source) adopt(condition *check.Expr) bool {
	if s.Source.Kind == syntax.Table && !s.Source.HasChangeEvents() {
		s.condition = s.circuit.condition(condition)
	}

	return s.condition != nil
}

// Add takes the next record of a partition. It may change the record's row.
func (s *Source) Add(r *Record) {
	switch {
	case r.Ignore:
	case r.Truncates:
		s.truncate(r.Position)
	case s.Source.Kind == syntax.Table && r.Key != nil:
		s.replace(r)
	case r.Fault != nil:
		s.circuit.fail(r.Fault, 1)
	case s.Source.Kind != syntax.Table && r.Row != nil:
		s.emitRow(s.pick(r.Row), 1)
	}
}

// pick returns the used columns. A decoder may fill others too, but those are not there when the row is taken back.
func (s *Source) pick(row types.Row) types.Row {
	for i, column := range s.Used {
		s.used[i] = row[column]
	}

	return s.used
}

func (s *Source) emitRow(used types.Row, weight int64) {
	for i, column := range s.Used {
		s.full[column] = used[i]
	}

	s.out.emit(s.full, weight)
}

func (s *Source) replace(r *Record) {
	s.key = types.AppendOrderedRow(s.key[:0], r.Key)
	stored := s.rows.get(s.key)
	before := s.load(stored)

	v := s.versionOf(r, before)
	s.versions = slices.DeleteFunc(s.versions, func(other version) bool { return other.partition == v.partition })
	if s.hasPartitions || v.hasRow() || v.fault != nil {
		s.versions = append(s.versions, v)
	}
	s.save(s.key, stored, before)

	if s.hasPartitions && v.isDeletion() {
		key := append(types.AppendOrdered(nil, s.hour()), s.key...)
		s.deletions.set(key, s.deletions.get(key), binary.AppendVarint(nil, int64(len(s.key))))
	}
}

func (s *Source) versionOf(r *Record, before version) version {
	v := version{partition: int64(r.Partition), timestamp: r.Timestamp, position: r.Position}
	if r.Position != "" && !r.Position.IsAfter(s.truncated) {
		return v
	}

	fault := r.Fault
	if r.Row != nil && len(r.Unchanged) > 0 {
		fault = cmp.Or(fault, s.fillUnchanged(r, before))
	}

	var holds any = true
	if r.Row != nil && fault == nil && s.condition != nil {
		fault = catch(func() { holds = s.condition(r.Row) })
	}

	if fault != nil {
		v.fault = types.AppendRow(nil, errorRow(fault))
	}
	if holds != true {
		s.encoded = append(s.encoded[:0], rejected...)
		v.row = s.encoded
	} else if r.Row != nil {
		s.encoded = types.AppendRow(s.encoded[:0], s.pick(r.Row))
		v.row = s.encoded
	}

	return v
}

// fillUnchanged copies the values that an event leaves out. Such a value is large, and so never NULL.
func (s *Source) fillUnchanged(r *Record, before version) (err error) {
	old := make(types.Row, len(s.Used))
	if before.hasRow() {
		old = s.decode(before.row)
	}

	for i, column := range s.Used {
		if !slices.Contains(r.Unchanged, column) {
			continue
		}

		r.Row[column] = old[i]
		if old[i] == nil {
			err = s.Unavailable(column)
		}
	}

	return err
}

// load reads the versions of a key, and returns the latest.
func (s *Source) load(stored fields) version {
	s.versions = s.versions[:0]
	for len(stored) > 0 {
		s.versions = append(s.versions, version{
			partition: stored.int(),
			timestamp: stored.int(),
			position:  format.LogPosition(stored.bytes()),
			row:       stored.bytes(),
			fault:     stored.bytes(),
		})
	}

	return s.latest()
}

func (s *Source) latest() version {
	if len(s.versions) == 0 {
		return version{}
	}

	return slices.MaxFunc(s.versions, func(a, b version) int {
		return cmp.Or(cmp.Compare(a.timestamp, b.timestamp), cmp.Compare(a.partition, b.partition))
	})
}

// save gives the change of a key, and stores its versions. That comes last, because it overwrites their bytes.
func (s *Source) save(key, stored []byte, before version) {
	if after := s.latest(); !bytes.Equal(before.row, after.row) || !bytes.Equal(before.fault, after.fault) {
		s.emit(before, -1)
		s.emit(after, 1)
	}

	if len(s.versions) == 0 {
		s.rows.set(key, stored, nil)
		return
	}

	s.value = s.value[:0]
	for _, v := range s.versions {
		s.value = binary.AppendVarint(binary.AppendVarint(s.value, v.partition), v.timestamp)
		s.value = appendField(appendField(appendField(s.value, v.position), v.row), v.fault)
	}
	s.rows.set(key, stored, s.value)
}

// emit decodes a new row too, so that it is exactly what will be taken back.
func (s *Source) emit(v version, weight int64) {
	if len(v.fault) > 0 {
		s.circuit.newErrors.add(nil, nil, decode(v.fault), weight)
	} else if v.hasRow() {
		s.emitRow(s.decode(v.row), weight)
	}
}

// truncate takes back the rows from before a position. Other partitions may have been read beyond it already.
func (s *Source) truncate(at format.LogPosition) {
	if !at.IsAfter(s.truncated) {
		return
	}

	s.truncated = at
	s.truncation.set(nil, s.truncation.get(nil), []byte(at))

	isGone := func(v version) bool { return !v.isDeletion() && !v.position.IsAfter(at) }
	s.rows.each(nil, nil, func(key, stored []byte) bool {
		before := s.load(stored)
		s.versions = slices.DeleteFunc(s.versions, isGone)
		s.save(key[len(s.rows.prefix):], stored, before)
		return true
	})
}

func (s *Source) hour() int64 {
	return s.circuit.env.State.Time().UnixMilli() / time.Hour.Milliseconds()
}

// expireDeletions waits for a cut, because another partition's backlog may have an older row until then.
func (s *Source) expireDeletions() {
	if !s.circuit.atCut || s.hour() == s.expiredAt {
		return
	}

	s.expiredAt = s.hour()
	s.deletions.each(nil, types.AppendOrdered(nil, s.hour()-deletionHours-1), func(noted, value []byte) bool {
		size := fields(value)
		key := noted[len(noted)-int(size.int()):]

		stored := s.rows.get(key)
		if latest := s.load(stored); latest.isDeletion() {
			s.rows.set(key, stored, nil)
		}

		s.deletions.state.Set(noted, value, nil)
		return true
	})
}
