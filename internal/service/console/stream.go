package console

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"
)

const (
	// heartbeatInterval is how often a stream shows that it is alive, and checks that its user is still logged in.
	heartbeatInterval = 5 * time.Second
	// sendTimeout is how long a browser may leave a stream unread.
	sendTimeout = time.Minute
)

// streamer is a result of a route that takes as long as it needs. ctx ends when the browser leaves or the login ends.
type streamer interface {
	serve(ctx context.Context, out *output)
}

// output is the body of a streamed response. It is safe for concurrent use.
type output struct {
	mu sync.Mutex // guards w
	w  http.ResponseWriter
	// heartbeat is written regularly once the response has begun, if it is not empty.
	heartbeat string
}

// Write sends b at once.
func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	control := http.NewResponseController(o.w)
	_ = control.SetWriteDeadline(time.Now().Add(sendTimeout)) // works on all our listeners
	n, err := o.w.Write(b)
	if err != nil {
		return n, err
	}
	return n, control.Flush()
}

func (o *output) setHeartbeat(text string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.heartbeat = text
}

func (o *output) beat() {
	o.mu.Lock()
	text := o.heartbeat
	o.mu.Unlock()
	if text != "" {
		_, _ = o.Write([]byte(text)) // the request's context ends if the browser has gone
	}
}

func (q *request) serveStream(w http.ResponseWriter, st streamer) {
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{}) // the limit for the body would end the request
	ctx, cancel := context.WithCancel(q.http.Context())
	out := &output{w: w}
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	watching.Go(func() {
		ticker := time.NewTicker(heartbeatInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-q.interrupted:
				cancel()
			case <-ticker.C:
				out.beat()
				_, _ = q.console.sessions.of(ctx, q.http) // it ends the session if the cluster no longer knows the user
				if q.session.awaitsToken() {
					cancel() // the page tries again after an outage, but not after the brokers' refusal
				}
			}
		}
	})
	st.serve(ctx, out)
}

// events is a streamer of server-sent events. After the last of its own, the page gets "end", or "error" with a problem.
type events func(ctx context.Context, send sender) error

// sender sends v as JSON in an event. It is safe for concurrent use, and fails if the browser has gone.
type sender func(event string, v any) error

func (produce events) serve(ctx context.Context, out *output) {
	out.w.Header().Set("Content-Type", "text/event-stream")
	out.w.Header().Set("X-Accel-Buffering", "no") // or nginx holds events back
	out.setHeartbeat(":\n\n")
	out.beat()
	send := func(event string, v any) error {
		data, err := marshal(v)
		if err == nil {
			_, err = fmt.Fprintf(out, "event: %s\ndata: %s\n\n", event, data)
		}
		return err
	}
	err := produce(ctx, send)
	switch {
	case ctx.Err() != nil:
		// The page sees a lost connection, and learns the reason from its next request.
	case err != nil:
		_ = send("error", problemOf(err))
	default:
		_ = send("end", nil)
	}
}
