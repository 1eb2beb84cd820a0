package debezium

import (
	"errors"

	"github.com/klamm/klamm/connect"
)

// AfterLoss is the remedy for most changes that a log lacks.
const AfterLoss = "once the loss is accepted, the task copies the table again, but other copies may keep deleted rows; " +
	"if this is routine, set " + KeyUnlogged + "=warn"

// stopError ends a task before it writes something wrong. The records before its cause are right.
type stopError struct{ error }

// Unwrap lets the worker find a loss.
func (e stopError) Unwrap() error { return e.error }

// IsStop reports whether an error comes from a loss that nobody has accepted, or from a value that must stay hidden.
func IsStop(err error) bool {
	_, ok := errors.AsType[stopError](err)
	return ok
}

// Lose stops at changes that the log lacks. It returns nil if the user's setting or an operator accepts that.
func (e *Events) Lose(loss connect.Loss) error {
	if e.ToleratesUnlogged() {
		return nil
	}

	return e.AskOperator(loss)
}

// ToleratesUnlogged reports whether the user has chosen warnings for all changes that the log lacks.
func (e *Events) ToleratesUnlogged() bool { return e.config.String(KeyUnlogged) == "warn" }

// AskOperator is [connect.Env.Lose] with a memory, so it may be called for each row.
func (e *Events) AskOperator(loss connect.Loss) error {
	if e.accepted[loss.Position] {
		return nil
	}
	if err := e.env.Lose(loss); err != nil {
		return stopError{err}
	}

	e.accepted[loss.Position] = true
	return nil
}
