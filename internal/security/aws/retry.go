package aws

import (
	"context"
	"crypto/tls"
	"errors"
	"math/rand/v2"
	"net"
	"net/http"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
)

// The policy for all requests to the store and to the services that issue credentials. It rides out throttling and
// single failures. An outage becomes an error within seconds, so that callers can report it.
const (
	// MaxAttempts is how often a request is sent at most.
	MaxAttempts = 8
	// maxDialAttempts applies if no connection can be made, which is no sign of throttling.
	maxDialAttempts = 4
	// The pauses double from firstPause up to maxPause, and each is shortened by up to half at random. Together they
	// last from 2.5 to 5.2 seconds, which outlasts a limit of one write a second. minio-go adds up to 0.2 s to each.
	firstPause = 50 * time.Millisecond
	maxPause   = 2 * time.Second
	// retryWindow is how long after the first attempt another one may begin.
	retryWindow = 20 * time.Second
	// silenceTimeout is how long the first attempt at a GET waits for its response to begin. Later attempts wait for
	// as long as the caller does, so that a slow store still works.
	silenceTimeout = 10 * time.Second
)

var errSilent = Outage{Err: errors.New("the store did not answer")}

// Retry calls attempt until it succeeds or the policy gives up, and returns its last result.
func Retry[T any](ctx context.Context, attempt func(context.Context) (T, error)) (T, error) {
	end := time.Now().Add(retryWindow)
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(end) {
		end = deadline
	}

	result, err := firstAttempt(ctx, attempt)
	for n := 1; err != nil && n < attemptsFor(err); n++ {
		pause := backoff.Nth(n, firstPause, maxPause)
		pause -= rand.N(pause / 2)
		if time.Until(end) <= pause || !backoff.Sleep(ctx, pause) {
			break
		}

		previous := err
		result, err = attempt(ctx)
		if err != nil && ctx.Err() != nil {
			return result, previous // it says why the time has run out
		}
	}
	return result, err
}

// RetryCall is Retry for a request without a result.
func RetryCall(ctx context.Context, attempt func(context.Context) error) error {
	_, err := Retry(ctx, func(ctx context.Context) (any, error) { return nil, attempt(ctx) })
	return err
}

// attemptsFor returns how often a request that fails with err is sent in all.
func attemptsFor(err error) int {
	if _, ok := errors.AsType[Retried](err); ok {
		return 1
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return 1
	}
	if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "dial" {
		return maxDialAttempts
	}
	if e, ok := errors.AsType[*Error](err); ok && e.lingers() || !IsTransient(err) {
		return 1
	}
	return MaxAttempts
}

// Retried marks the error of a request that has had its attempts, so that one which depends on it does not multiply
// them.
type Retried struct{ Err error }

// Error returns the message of Err.
func (r Retried) Error() string { return r.Err.Error() }

// Unwrap returns Err.
func (r Retried) Unwrap() error { return r.Err }

// abandonKey is the context key of the function that ends a first attempt.
type abandonKey struct{}

func firstAttempt[T any](ctx context.Context, attempt func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	result, err := attempt(context.WithValue(ctx, abandonKey{}, func() { cancel(errSilent) }))
	if err != nil && errors.Is(context.Cause(ctx), errSilent) {
		err = errSilent
	}
	return result, err
}

// DoOrAbandon sends a request, and applies silenceTimeout.
func DoOrAbandon(client *http.Client, q *http.Request) (*http.Response, error) {
	if abandon, first := q.Context().Value(abandonKey{}).(func()); first && q.Method == http.MethodGet {
		defer time.AfterFunc(silenceTimeout, abandon).Stop()
	}
	return client.Do(q)
}
