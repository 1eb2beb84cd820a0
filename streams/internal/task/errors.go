package task

import (
	"errors"
	"fmt"
	"runtime/debug"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/state"
)

var errNegativeTime = errors.New("the record has no timestamp, or one before 1970; derive one with the option Timestamps")

// RecordError says why an input record could not be processed.
type RecordError struct {
	Record *kgo.Record
	Err    error
	// Stack is the stack trace if user code has panicked.
	Stack string
}

// Error names the record and the reason.
func (e *RecordError) Error() string {
	return fmt.Sprintf("topic %s, partition %d, offset %d: %v", e.Record.Topic, e.Record.Partition, e.Record.Offset, e.Err)
}

// Unwrap returns the reason.
func (e *RecordError) Unwrap() error { return e.Err }

// DeadLetter returns the record for a dead-letter topic: the original, with the headers of KIP-1034.
func (e *RecordError) DeadLetter(topic string) *kgo.Record {
	r := e.Record
	headers := append([]kgo.RecordHeader{}, r.Headers...)
	for _, h := range [][2]string{
		{"exception", fmt.Sprintf("%T", rootCause(e.Err))},
		{"message", e.Err.Error()},
		{"stacktrace", e.Stack},
		{"topic", r.Topic},
		{"partition", strconv.Itoa(int(r.Partition))},
		{"offset", strconv.FormatInt(r.Offset, 10)},
	} {
		headers = append(headers, kgo.RecordHeader{Key: "__streams.errors." + h[0], Value: []byte(h[1])})
	}
	return &kgo.Record{Topic: topic, Partition: -1, Key: r.Key, Value: r.Value, Headers: headers}
}

func rootCause(err error) error {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err
}

// Operators report errors by panicking, so that the chain of calls for a record carries no results.
type (
	recordFailure struct{ err error }
	taskFailure   struct{ err error }
)

// Fail ends the processing of the current record, which is at fault.
func Fail(err error) { panic(recordFailure{err}) }

// Stop ends the task for a reason that is not the current record's fault, so it is never skipped.
func Stop(err error) { panic(taskFailure{err}) }

// Lose is Stop for a wrong result, unless an operator has accepted that.
func (t *Task) Lose(l loss.Loss) {
	if t.Env.OnLoss == nil {
		Stop(fmt.Errorf("%s: %s; %s", l.Position, l.Cause, l.Remedy))
	}

	if err := t.Env.OnLoss(l); err != nil {
		Stop(err)
	}
}

// guard runs operators, and turns their panics into errors. The error is a *RecordError if the current record is at fault.
func (t *Task) guard(f func()) (err error) {
	defer func() {
		var stack string
		switch p := recover().(type) {
		case nil:
			return
		case *state.Failure:
			err = p
			return
		case taskFailure:
			err = fmt.Errorf("task %s: %w", t.ID, p.err)
			return
		case recordFailure:
			err = p.err
		case error:
			err, stack = fmt.Errorf("panic: %w", p), string(debug.Stack())
		default:
			err, stack = fmt.Errorf("panic: %v", p), string(debug.Stack())
		}

		// An operator that has stopped at a loss of its own does not blame the record.
		hasStopped := errors.As(err, new(*loss.Error))
		if t.current == nil || hasStopped || errors.Is(err, serde.ErrUnavailable) || t.Env.Context.Err() != nil {
			err = fmt.Errorf("task %s: %w\n%s", t.ID, err, stack)
			return
		}
		err = &RecordError{Record: t.current, Err: err, Stack: stack}
	}()
	f()
	return nil
}

// handleBadRecord returns nil if the task may go on without the record that caused err.
func (t *Task) handleBadRecord(err error) error {
	t.current, t.Headers = nil, nil
	if bad, ok := err.(*RecordError); ok {
		return t.Env.OnBadRecord(bad)
	}
	return err
}

// BadRecordPolicy says what happens to a record that cannot be processed. The zero value stops the task.
type BadRecordPolicy struct {
	Skip            bool
	DeadLetterTopic string
}

// Handler returns a function for Env.OnBadRecord.
func (p BadRecordPolicy) Handler(send func(*kgo.Record)) func(*RecordError) error {
	return func(e *RecordError) error {
		switch {
		case p.DeadLetterTopic != "":
			send(e.DeadLetter(p.DeadLetterTopic))
		case !p.Skip:
			return e
		}
		return nil
	}
}
