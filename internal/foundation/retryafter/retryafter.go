// Package retryafter honors the HTTP header Retry-After, with which a server asks for a pause.
package retryafter

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
)

const header = "Retry-After"

// maxPause limits the pause that a server may ask for, so that one wrong header stops nothing for hours.
const maxPause = 5 * time.Minute

// ErrPaused means that a request was not sent, because it could not wait for the end of a pause.
var ErrPaused = errors.New("the server has asked for a pause")

// IsOutage reports whether a status says that the same request may succeed later.
func IsOutage(status int) bool {
	return status == http.StatusRequestTimeout || status == http.StatusTooManyRequests || status >= 500
}

// Pauses remembers which hosts have asked for a pause. Its zero value is ready, and it is safe for concurrent use.
type Pauses struct {
	mu       sync.Mutex           // guards resumeAt
	resumeAt map[string]time.Time // by host
}

// Transport returns a transport that holds back all requests to a host for as long as that has asked in an outage. After a
// server's error it connects again, because the server may be demoted, and the address may lead to another by now. It repeats
// nothing, so it goes below whatever does. All transports of p share their pauses.
func (p *Pauses) Transport(next http.RoundTripper) http.RoundTripper {
	return transport{pauses: p, next: next}
}

// Wait returns once a request may be sent to a host. It fails at once if the pause outlasts the deadline of ctx.
//
// The transport waits by itself, but within the request's timeout. Call Wait first if the request needs all of that time.
func (p *Pauses) Wait(ctx context.Context, host string) error {
	for pause := p.Remaining(host); pause > 0; pause = p.Remaining(host) {
		if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= pause {
			return errPaused(pause, context.DeadlineExceeded)
		}
		if !backoff.Sleep(ctx, pause) {
			return errPaused(pause, ctx.Err())
		}
	}
	return nil
}

// Remaining returns how much longer the requests to a host are held back, or 0.
func (p *Pauses) Remaining(host string) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()

	return max(time.Until(p.resumeAt[host]), 0)
}

// Extend holds back the requests to a host for at least pause from now.
func (p *Pauses) Extend(host string, pause time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.resumeAt == nil {
		p.resumeAt = map[string]time.Time{}
	}
	if until := time.Now().Add(pause); pause > 0 && until.After(p.resumeAt[host]) {
		p.resumeAt[host] = until
	}
}

func errPaused(pause time.Duration, cause error) error {
	return fmt.Errorf("%w of %s: %w", ErrPaused, pause.Round(time.Second), cause)
}

type transport struct {
	pauses *Pauses
	next   http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(q *http.Request) (*http.Response, error) {
	if err := t.pauses.Wait(q.Context(), q.URL.Host); err != nil {
		if q.Body != nil {
			_ = q.Body.Close() // as every RoundTripper must
		}
		return nil, err
	}

	response, err := t.next.RoundTrip(q)
	if err != nil {
		return nil, err
	}

	if IsOutage(response.StatusCode) {
		t.pauses.Extend(q.URL.Host, parse(response.Header.Get(header)))
		response.Header.Del(header) // Azure's SDK would give up if the pause is longer than its own
	}
	if response.StatusCode >= http.StatusInternalServerError {
		response.Body = lastBody{ReadCloser: response.Body, transport: t}
	}
	return response, nil
}

// lastBody closes the idle connections once its own is among them.
type lastBody struct {
	io.ReadCloser
	transport transport
}

func (b lastBody) Close() error {
	defer b.transport.CloseIdleConnections()
	return b.ReadCloser.Close()
}

// CloseIdleConnections lets http.Client reach that method of the next transport.
func (t transport) CloseIdleConnections() { (&http.Client{Transport: t.next}).CloseIdleConnections() }

// parse returns the pause in a header, which has seconds or a date. It is not positive if there is none.
func parse(value string) time.Duration {
	var pause time.Duration
	if seconds, err := strconv.ParseUint(value, 10, 31); err == nil {
		pause = time.Duration(seconds) * time.Second
	} else if date, err := http.ParseTime(value); err == nil {
		pause = time.Until(date)
	}
	return min(pause, maxPause)
}
