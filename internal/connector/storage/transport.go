package storage

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"
)

// silenceTimeout is how long a request may go without moving a byte. A slow transfer may take any time.
const silenceTimeout = time.Minute

var errSilent = fmt.Errorf("the store was silent for %s", silenceTimeout)

// watchedTransport gives up on a server that falls silent, and leaves a name node on standby, which answers 403.
type watchedTransport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t watchedTransport) RoundTrip(q *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(q.Context())
	silence := time.AfterFunc(silenceTimeout, func() { cancel(errSilent) })
	stop := func() {
		silence.Stop()
		cancel(nil)
	}

	// net/http reads the next piece of a body once the connection has taken the last one.
	q = q.WithContext(ctx)
	if q.Body != nil && q.Body != http.NoBody {
		q.Body = watchedBody{ReadCloser: q.Body, silence: silence}
	}
	if getBody := q.GetBody; getBody != nil && q.ContentLength != 0 {
		q.GetBody = func() (io.ReadCloser, error) {
			body, err := getBody()
			return watchedBody{ReadCloser: body, silence: silence}, err
		}
	}

	response, err := t.next.RoundTrip(q)
	if err != nil {
		stop()
		return nil, err
	}

	mayBeDemoted := response.StatusCode == http.StatusForbidden

	silence.Reset(silenceTimeout)
	response.Body = watchedBody{ReadCloser: response.Body, silence: silence, closed: func() {
		stop()
		if mayBeDemoted {
			t.CloseIdleConnections() // now that this one is among them; the address may lead to another server
		}
	}}
	return response, nil
}

// CloseIdleConnections lets http.Client reach that method of the next transport.
func (t watchedTransport) CloseIdleConnections() {
	(&http.Client{Transport: t.next}).CloseIdleConnections()
}

// watchedBody restarts a timer whenever bytes move.
type watchedBody struct {
	io.ReadCloser
	silence *time.Timer
	closed  func() // may be nil
}

func (b watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if n > 0 {
		b.silence.Reset(silenceTimeout)
	}
	return n, err
}

func (b watchedBody) Close() error {
	if b.closed != nil {
		defer b.closed()
	}
	return b.ReadCloser.Close()
}
