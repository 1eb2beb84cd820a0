package produce

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/errclass"
)

const (
	// The first delay is short, because the usual cause is a coordinator that is still ending the previous transaction.
	firstRetryDelay = 2 * time.Millisecond
	maxRetryDelay   = 250 * time.Millisecond

	defaultMissingTimeout = 5 * time.Second
)

var errIncomplete = errors.New("the broker's response is incomplete")

// attempts decides whether and when a request is repeated.
type attempts struct {
	deadline       time.Time // zero without a limit
	missingTimeout time.Duration
	sent           int64 // how many requests with the batch have failed
	missingSince   time.Time
	delays         backoff.Backoff
}

func (w *Writer) newAttempts() *attempts {
	a := &attempts{delays: backoff.New(firstRetryDelay, maxRetryDelay), missingTimeout: w.o.MissingTimeout}
	if w.o.Timeout > 0 {
		a.deadline = time.Now().Add(w.o.Timeout)
	}
	return a
}

// allow reports whether to try again after an error.
func (a *attempts) allow(err error) bool {
	isLate := !a.deadline.IsZero() && time.Now().After(a.deadline)
	if isLate || errors.Is(err, errRecreated) || errors.Is(err, kgo.ErrClientClosed) {
		return false
	}

	return errclass.IsTransient(err) || errors.Is(err, kerr.ConcurrentTransactions) || errors.Is(err, kerr.OperationNotAttempted)
}

// staysMissing takes the result of describing a topic, and reports whether the brokers have not known it for too long.
func (a *attempts) staysMissing(err error) bool {
	if !errors.Is(err, kerr.UnknownTopicOrPartition) {
		a.missingSince = time.Time{}
		return false
	}

	if a.missingSince.IsZero() {
		a.missingSince = time.Now()
	}
	return time.Since(a.missingSince) > a.missingTimeout
}

// wait sleeps until the next attempt. It returns false if ctx has ended.
func (a *attempts) wait(ctx context.Context) bool { return a.delays.Wait(ctx) }

// retry repeats a request while its error may pass, and returns the last one.
func (w *Writer) retry(ctx context.Context, request func() error) error {
	attempts := w.newAttempts()
	for {
		err := request()
		if err == nil || !attempts.allow(err) || !attempts.wait(ctx) {
			return err
		}
	}
}
