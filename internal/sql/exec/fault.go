package exec

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/streams"
)

// Position names a record.
type Position struct {
	Topic     string
	Partition int32
	Offset    int64
}

// FaultKind says what has happened to a record.
type FaultKind int

// The kinds of faults.
const (
	Unreadable       FaultKind = iota // the record is skipped
	FailedExpression                  // an expression or an aggregate is NULL
	Late                              // the row is dropped, because its windows have closed
	Dropped                           // a row has no key or no group, a result cannot be written, or a state cannot be stored
	Warning                           // the row is processed, but its result may differ from what the user expects
	faultKinds
)

// Fault is a problem with one record. Its error shows no values.
type Fault struct {
	// Position is the record that was read last.
	Position
	Kind FaultKind
	Err  error
}

// Error names the record and the problem.
func (f Fault) Error() string {
	if f.Topic == "" {
		return f.Err.Error()
	}
	return fmt.Sprintf("topic %s, partition %d, offset %d: %v", f.Topic, f.Partition, f.Offset, f.Err)
}

// Unwrap returns the problem.
func (f Fault) Unwrap() error { return f.Err }

// Faults counts the faults of a query, and keeps the first of each kind. The zero value has none. It is safe for concurrent use.
type Faults struct {
	counts [faultKinds]atomic.Int64
	first  [faultKinds]atomic.Pointer[Fault]
	// overflow is kept apart from the other warnings, so that a harmless one cannot hide a wrong number.
	overflow atomic.Pointer[Fault]
}

// Add counts a fault.
func (f *Faults) Add(fault Fault) {
	first := &f.first[fault.Kind]
	if fault.Kind == Warning && errors.Is(fault.Err, types.ErrOverflowed) {
		first = &f.overflow
	}

	if first.Load() == nil {
		first.CompareAndSwap(nil, new(fault))
	}
	f.counts[fault.Kind].Add(1)
}

// Reset sets the counts to 0, for a query that reads its records again.
func (f *Faults) Reset() {
	for kind := range f.counts {
		f.counts[kind].Store(0)
	}
}

// Count returns how many faults of a kind there were.
func (f *Faults) Count(kind FaultKind) int64 { return f.counts[kind].Load() }

// Examples returns the texts of the first faults of a kind.
func (f *Faults) Examples(kind FaultKind) (texts []string) {
	if first := f.first[kind].Load(); first != nil {
		texts = append(texts, first.Error())
	}
	if overflow := f.overflow.Load(); overflow != nil && kind == Warning {
		texts = append(texts, overflow.Error())
	}

	return texts
}

// LateFault returns the fault for a late record of a topology.
func LateFault(r streams.LateRecord) Fault {
	const layout = "2006-01-02T15:04:05.000Z"
	text := fmt.Sprintf("a row is late: its time is %s, and the query's is %s",
		r.Time.UTC().Format(layout), r.Clock.UTC().Format(layout))
	if by := r.MovedBy; by.Topic != "" {
		text += fmt.Sprintf(", since the record in topic %s, partition %d, offset %d", by.Topic, by.Partition, by.Offset)
	}

	return Fault{Position(r.RecordID), Late, errors.New(text + "; to include such rows, use a longer GRACE PERIOD")}
}

// FailLate fails the record that a topology is processing, because it is late.
func FailLate(r streams.LateRecord) { panic(&meter.Abort{Err: LateFault(r)}) }
