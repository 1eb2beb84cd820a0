// Package meter accounts for the memory and the work of a statement while it is planned and while it runs.
//
// Expressions return no errors, so a Meter ends a statement by panicking with an *Abort. The engine recovers it, and so does a
// task of package streams.
package meter

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/process/budget"
)

// MaxWork limits the work for one row. A unit is a byte or a value that a function reads, or a step of a search.
const MaxWork = 4_000_000_000

// ErrTooMuchWork is the error of a function that would exceed MaxWork.
var ErrTooMuchWork = fmt.Errorf("the functions of one row have reached the limit of %d billion steps", MaxWork/1_000_000_000)

// Abort is the panic that ends a statement.
type Abort struct {
	// Err is the reason.
	Err error
}

// Error returns the reason.
func (a *Abort) Error() string { return a.Err.Error() }

// Unwrap returns the reason.
func (a *Abort) Unwrap() error { return a.Err }

// Meter belongs to one goroutine of one statement.
type Meter struct {
	ctx    context.Context
	what   string
	memory budget.Reservation
	held   int
	work   int64
}

// New returns a Meter that charges the account of ctx, and aborts when ctx ends. what names its memory in errors.
func New(ctx context.Context, what string) *Meter {
	return &Meter{ctx: ctx, what: what, memory: budget.NewReservation(budget.FromContext(ctx))}
}

// Check aborts the statement if its context has ended.
func (m *Meter) Check() {
	if m.ctx.Err() != nil {
		panic(&Abort{context.Cause(m.ctx)})
	}
}

// Hold charges for bytes that are about to be allocated. It aborts the statement if the budget has no room: that depends on other
// users, so it must not change a result.
func (m *Meter) Hold(bytes int) {
	if err := m.memory.Resize(m.what, m.held+bytes); err != nil {
		panic(&Abort{err})
	}

	m.held += bytes
}

// Release gives back bytes that Hold has charged.
func (m *Meter) Release(bytes int) { m.Hold(-bytes) }

// Close gives back all that the meter holds.
func (m *Meter) Close() {
	m.memory.Release()
	m.held = 0
}

// NewReservation returns an empty reservation in the same account, for a caller that can return an error.
func (m *Meter) NewReservation() budget.Reservation {
	return budget.NewReservation(budget.FromContext(m.ctx))
}

// BeginRow starts counting the work for another row.
func (m *Meter) BeginRow() { m.work = 0 }

// WorkDone returns the work for the current row so far.
func (m *Meter) WorkDone() int64 { return m.work }

// Work counts steps, and returns ErrTooMuchWork once the row has had too many. It includes Check.
func (m *Meter) Work(steps int) error {
	m.Check()

	m.work += int64(steps)
	if m.work > MaxWork {
		return ErrTooMuchWork
	}

	return nil
}
