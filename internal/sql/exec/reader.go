package exec

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/timeformat"
	"github.com/klamm/klamm/internal/kafka/frontier"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/confidential"
	"github.com/klamm/klamm/internal/sql/current"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

// maxTime is the latest time of a row in milliseconds. It leaves room for the end of any window.
const maxTime = math.MaxInt64/4 - 1

// keyError says that the key of a record is unreadable.
type keyError struct{ error }

// Unwrap returns the reason.
func (e keyError) Unwrap() error { return e.error }

// reader turns the records of a source into the rows of a Read step.
type reader struct {
	*plan.Source
	keys       *KeyCodec
	values     format.Codec        // nil without value columns
	changes    *format.ChangeCodec // the same, if the source has change events
	width      int
	keyIndexes []int
	// valueIndexes are the value columns that the query uses.
	valueIndexes []int
	// headerIndexes are the columns for headers that the query uses.
	headerIndexes []int
	used          []bool
	usesMetadata  bool
	timeOf        func(types.Row) (int64, error) // nil without a column for the time

	// isExact makes a record unreadable if one of its values would change, or seems to be a time in another unit.
	isExact bool
	// times are the used columns that can have such a time.
	times []int

	// mismatch says how the last record differs from its columns, or is nil.
	mismatch error
	// change is what the last record means, if it is a change event.
	change format.Change
	// removals has the snapshots that have replaced the rows of such events.
	removals current.Removals
	// wantsKey says that the query would select the key, if the sample had had one.
	wantsKey bool

	expansion format.Expansion
	memory    budget.Reservation // for the last row
}

// newReader takes the columns for format.Options.Skimmed, if there are any.
func (q *query) newReader(s *plan.Read, skimmed ...int) *reader {
	width := plan.FirstColumn + len(s.Source.Columns)
	registry := q.Registry
	r := &reader{Source: s.Source, keys: NewKeyCodec(s.Source, registry), width: width, used: make([]bool, width)}
	for _, i := range s.Used {
		r.used[i] = true
	}
	if r.timeOf = timeOf(s.Source); r.timeOf != nil {
		r.used[r.Index(r.TimeColumn)] = true
	}
	decoded, keyIndexes := r.Part(plan.KeyRole)
	r.keyIndexes = keyIndexes
	for i, c := range r.Columns {
		if index := plan.FirstColumn + i; r.used[index] && (c.Role == plan.HeadersRole || c.Role == plan.HeaderRole) {
			r.headerIndexes = append(r.headerIndexes, index)
		}
	}
	o := r.FormatOptions(plan.ValueRole, registry)
	_, o.Positions = r.Part(plan.ValueRole)
	for i, position := range o.Positions {
		if !r.used[position] {
			o.Positions[i] = -1
		} else {
			r.valueIndexes = append(r.valueIndexes, position)
			decoded = append(decoded, o.Columns[i])
		}
	}
	r.expansion = format.ExpansionOf(r.Value.Format, decoded)
	r.memory = q.meter.NewReservation()
	r.usesMetadata = r.used[plan.RowTime] || r.used[plan.RowPartition] || r.used[plan.RowOffset] || len(r.headerIndexes) > 0
	o.Bulk, o.Skimmed = q.bulk, skimmed
	o.OnTruncation = func(err error) { r.mismatch = err }
	if r.Inferred {
		o.Guess = r.watchGuess(s, q.plan.Mode, registry)
	}
	if len(o.Columns) > 0 || r.HasChangeEvents() {
		r.values = format.New(o)
		r.changes, _ = r.values.(*format.ChangeCodec)
	}
	r.applyTimeUnit()

	r.isExact = q.plan.IsStrict()
	r.times = r.timeColumns()
	if r.isExact {
		r.refuseFarRowTimes()
	}
	return r
}

// needsOnlyValue reports whether a row depends on nothing but its record's value, and the header that names its schema.
func (r *reader) needsOnlyValue() bool {
	needsKey := len(r.keyIndexes) > 0 || r.Window != nil || r.wantsKey
	return !needsKey && !r.usesMetadata && r.timeOf == nil && r.values != nil
}

// skipUnusedKey makes the reader ignore keys that the query does not use, if no key can be unreadable.
func (r *reader) skipUnusedKey() {
	if r.Key.Format != format.Kafka || r.Window != nil || len(r.keyIndexes) != 1 || r.used[r.keyIndexes[0]] {
		return
	}

	kind := r.Columns[r.keyIndexes[0]-plan.FirstColumn].Type.Kind
	if kind == types.KindString || kind == types.KindBytes {
		r.keyIndexes, r.keys.width = nil, 0
	}
}

// watchGuess makes the reader note records that differ from the sample. It returns the option for the codec of the values.
func (r *reader) watchGuess(s *plan.Read, mode plan.Mode, registry format.Registry) *format.Guess {
	guess := func(part string) *format.Guess {
		return &format.Guess{AllMembers: s.Star, OnMismatch: func(err error) { r.noteMismatch(part, err) }}
	}

	r.wantsKey = s.Star && len(r.keyIndexes) == 0
	if len(r.keyIndexes) > 0 && (r.used[r.keyIndexes[0]] || mode == plan.Persistent) { // that writes the key without a column
		o := r.FormatOptions(plan.KeyRole, registry)
		o.Guess = guess("key")
		r.keys.codec = format.New(o)
	}
	if len(r.valueIndexes) == 0 {
		return nil
	}
	return guess("value")
}

func (r *reader) noteMismatch(part string, err error) {
	if r.mismatch == nil || format.ChangesValue(err) {
		r.mismatch = fmt.Errorf("the %s differs from the sampled ones: %w; declare the columns with CREATE STREAM", part, err)
	}
}

// applyTimeUnit makes a BIGINT column give the right time if its schema counts microseconds or nanoseconds.
func (r *reader) applyTimeUnit() {
	columns, indexes := r.Part(plan.ValueRole)
	column := slices.Index(indexes, r.Index(r.TimeColumn))
	if r.timeOf == nil || column < 0 || r.Value.Format != format.Avro || columns[column].Type.Kind != types.KindBigInt {
		return
	}

	timeOf := r.timeOf
	r.timeOf = func(row types.Row) (int64, error) {
		n, err := timeOf(row)
		return format.Millis(r.values, column, n), err
	}
}

// timeOf returns the function that reads the time of a row from its column, or nil if the source has none.
func timeOf(s *plan.Source) func(types.Row) (int64, error) {
	if s.TimeColumn == "" {
		return nil
	}
	index := s.Index(s.TimeColumn)
	pattern, _ := timeformat.DateTimeFormatter.Compile(s.TimePattern) // the planner has checked it
	return func(row types.Row) (ms int64, err error) {
		switch v := row[index].(type) {
		case nil:
			err = errors.New("it is NULL")
		case int64:
			ms = v
		case types.Timestamp, types.MicroTimestamp:
			ms = types.Millis(v)
		case string:
			var t time.Time
			t, err = pattern.Parse(v, time.UTC)
			ms = t.UnixMilli()
		}
		if err == nil && ms < 0 {
			err = errors.New("it is before 1970")
		}
		if err == nil && ms > maxTime {
			err = errors.New("it is too far in the future")
		}
		if err != nil {
			return 0, fmt.Errorf("the column %s has no valid time: %w", s.TimeColumn, err)
		}
		return ms, nil
	}
}

func (r *reader) unreadableKey(reason error) error {
	return keyError{fmt.Errorf("the key is not readable as %s: %w", r.Key.Format, reason)}
}

func (r *reader) unreadableValue(reason error) error {
	if format.IsMalformed(reason) {
		reason = malformedValue{reason}
	}
	return fmt.Errorf("the value is not readable as %s: %w", r.Value.Format, reason)
}

// decode reads a record into a key and a row, whose values must be NULL. It reports false for a null value. The row also gets the
// columns of the key. A null key has no values.
func (r *reader) decode(ctx context.Context, record *kgo.Record, k *Key, row types.Row) (present bool, err error) {
	if err := r.memory.Resize("a row of the source", r.expansion.Bytes(len(record.Key)+len(record.Value))); err != nil {
		return false, err
	}

	if err := RefuseSecrets(record); err != nil {
		return false, err
	}

	k.Start, k.End = 0, 0
	r.mismatch = nil
	if record.Key != nil {
		if r.wantsKey {
			r.noteMismatch("key", format.ErrNoColumn)
		}
		if err = r.keys.decodeInto(ctx, LastHeader(record.Headers, schema.KeyHeader), record.Key, k); err != nil {
			err = r.unreadableKey(err)
		} else if r.isExact && format.ChangesValue(r.mismatch) {
			err = keyError{r.mismatch}
		}
	}
	for i, index := range r.keyIndexes {
		row[index] = k.Values[i]
	}
	if r.Window != nil {
		if row[plan.WindowStart], row[plan.WindowEnd] = nil, nil; record.Key != nil {
			row[plan.WindowStart], row[plan.WindowEnd] = k.Start, k.End
		}
	}
	if record.Key == nil || len(r.keyIndexes) == 0 {
		k.Values = nil
	}

	var valueErr error
	switch header := LastHeader(record.Headers, schema.ValueHeader); {
	case r.changes != nil:
		r.change, present, valueErr = r.changes.DecodeChange(ctx, header, record, row)
		if r.change.Ignore || r.change.Truncates {
			return false, nil
		}
		if record.Key == nil && valueErr == nil {
			err = errNoKey
		}
	case record.Value == nil || r.values == nil:
		return record.Value != nil, err
	default:
		present, valueErr = r.values.Decode(ctx, header, record.Value, row)
	}

	if valueErr != nil {
		err = errors.Join(err, r.unreadableValue(valueErr))
	}

	if err == nil && present {
		err = r.checkExact(record, row)
	}
	return present, err
}

// SecretError is the error of RefuseSecrets.
type SecretError struct{ error }

// Unwrap returns the reason, which has the SQLSTATE.
func (e SecretError) Unwrap() error { return e.error }

// RefuseSecrets returns an error if a record can hold the passwords of connectors, which no query may read.
func RefuseSecrets(record *kgo.Record) error {
	if !confidential.Holds(record.Key, record.Value) {
		return nil
	}

	return SecretError{sqlstate.InsufficientPrivilege.Errorf("SQL does not read offset %d of topic %s, because %s",
		record.Offset, record.Topic, confidential.Reason)}
}

// checkExact returns an error if the reader isExact, and the last value has given a row something that it does not mean.
func (r *reader) checkExact(record *kgo.Record, row types.Row) error {
	switch {
	case !r.isExact:
		return nil
	case format.ChangesValue(r.mismatch):
		return r.mismatch
	}

	return r.checkTimeUnits(record, row)
}

// isReplaced reports whether the last record is older than a complete snapshot of its table. It may then have an earlier key of
// the table. A tombstone names no table, and has only the time of its record.
func (r *reader) isReplaced(record *kgo.Record) bool {
	if record.Value == nil {
		return record.Timestamp.UnixMicro() < r.removals.Replaced[frontier.AnyOrigin]
	}

	return r.removals.Removes(r.change.Position)
}

// setMetadata fills the pseudocolumns and the columns for headers.
func (r *reader) setMetadata(row types.Row, ms int64, at Position, headers []kgo.RecordHeader) {
	if r.used[plan.RowTime] {
		row[plan.RowTime] = ms
	}
	if r.used[plan.RowPartition] {
		row[plan.RowPartition] = at.Partition
	}
	if r.used[plan.RowOffset] {
		row[plan.RowOffset] = at.Offset
	}
	for _, index := range r.headerIndexes {
		switch c := &r.Columns[index-plan.FirstColumn]; c.Role {
		case plan.HeadersRole:
			all := make([]any, len(headers))
			for j, h := range headers {
				all[j] = types.Struct{h.Key, bytesOrNull(h.Value)}
			}
			row[index] = all
		case plan.HeaderRole:
			row[index] = bytesOrNull(LastHeader(headers, c.Header))
		}
	}
}

func bytesOrNull(data []byte) any {
	if data == nil {
		return nil
	}
	return slices.Clone(data)
}

// LastHeader returns the value of the last header with a name, or nil.
func LastHeader(headers []kgo.RecordHeader, name string) []byte {
	for _, h := range slices.Backward(headers) {
		if h.Key == name {
			return h.Value
		}
	}
	return nil
}

// EventTimes returns a function that gives the time of a source's record in milliseconds, as a query sees it. It is 0 for a
// record that the query skips for its time. The function is not safe for concurrent use.
func EventTimes(ctx context.Context, s *plan.Source, env Env) func(*kgo.Record) int64 {
	if s.TimeColumn == "" {
		return func(record *kgo.Record) int64 { return record.Timestamp.UnixMilli() }
	}

	row := make(types.Row, plan.FirstColumn+len(s.Columns))

	// The query itself fails for a value that is not exact, when it is that record's turn.
	lenient := &plan.Plan{Mode: plan.Push, Settings: settings.Settings{settings.Dialect: settings.KsqlDB}}
	r := (&query{Env: env, meter: env.Meter, plan: lenient}).newReader(&plan.Read{Source: s})
	key := make(types.Row, len(r.keyIndexes))

	return func(record *kgo.Record) int64 {
		clear(row)
		clear(key)
		if present, err := r.decode(ctx, record, &Key{Values: key}, row); err != nil || !present {
			return 0
		}

		ms, _ := r.timeOf(row)
		return ms
	}
}
