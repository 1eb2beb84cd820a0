package streams

import (
	"errors"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/streams/internal/task"
)

// RecordError says which record has stopped an application: it could not be decoded, or user code has failed or panicked on it.
// The application starts again at or before this record.
type RecordError struct {
	Topic     string
	Partition int32
	Offset    int64
	Err       error
	// Stack is the stack trace of a panic, or empty.
	Stack string

	// advice says how to skip only this record. It may be empty.
	advice string
}

// Error names the record, the reason and the remedies.
func (e *RecordError) Error() string {
	remedy := "fix the code or the serde, or set DeadLetterTopic or SkipBadRecords"
	if e.advice != "" {
		remedy += "; " + e.advice
	}

	return strings.TrimSpace(fmt.Sprintf("streams: topic %s, partition %d, offset %d: %v; %s\n%s",
		e.Topic, e.Partition, e.Offset, e.Err, remedy, e.Stack))
}

// Unwrap returns the reason.
func (e *RecordError) Unwrap() error { return e.Err }

// publicError returns an error of the engine as callers see it.
func publicError(err error) error {
	if bad, ok := errors.AsType[*task.RecordError](err); ok {
		r := bad.Record
		public := &RecordError{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Err: bad.Err, Stack: bad.Stack}
		if stopped, ok := errors.AsType[*loss.Error](err); ok {
			public.advice = stopped.Advice
		}
		return public
	}
	if err != nil {
		return fmt.Errorf("streams: %w", err)
	}
	return nil
}
