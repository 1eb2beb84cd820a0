package restproxy

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/sharemember"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/access"
)

const (
	// sendTimeout is how long a client may leave a response unread.
	sendTimeout = time.Minute
	// streamTick is how often a quiet stream shows that it is alive, and how often it looks for new partitions.
	streamTick = 5 * time.Second
)

// beginStream counts a request that has no end. Its context ends when the login does, or when the service stops. The caller
// must call end.
func (q *request) beginStream() (_ context.Context, end func(), err error) {
	s := q.service
	if err := budget.FromContext(q.Context()).Await(q.Context(), "a stream", clientBytes); err != nil {
		return nil, nil, err
	}
	if err := s.streams.take(q.user.owner); err != nil {
		return nil, nil, err
	}

	login, stopWatch := context.Background(), func() {}
	if s.logins != nil {
		credentials := &http.Request{Header: http.Header{"Authorization": {q.Header.Get("Authorization")}}}
		login, stopWatch = access.Watch(func(ctx context.Context) (*access.Caller, error) {
			return s.logins.Authenticate(credentials.WithContext(ctx))
		})
	}

	ctx, cancel := context.WithCancelCause(q.Context())
	stopLogin := context.AfterFunc(login, func() { cancel(context.Cause(login)) })
	stopRunning := context.AfterFunc(s.running, func() {
		cancel(refuse(http.StatusServiceUnavailable, "the proxy is stopping; connect again"))
	})

	return ctx, func() {
		stopRunning()
		stopLogin()
		cancel(nil)
		stopWatch()
		s.streams.release(q.user.owner)
	}, nil
}

// send writes a part of a response at once.
func (q *request) send(b []byte) error {
	control := http.NewResponseController(q.w)
	_ = control.SetWriteDeadline(time.Now().Add(sendTimeout)) // works on all our listeners
	if _, err := q.w.Write(b); err != nil {
		return err
	}
	return control.Flush()
}

// streamQuery returns the parameters of a stream, and its format. It refuses parameters other than the common ones and own.
func (q *request) streamQuery(own ...string) (url.Values, format, error) {
	return q.formatQuery(append([]string{"from", "partition", "format", "last_event_id", "access_token"}, own...))
}

// formatQuery returns the parameters of a request for records, and their format. It refuses parameters that are not known.
func (q *request) formatQuery(known []string) (url.Values, format, error) {
	query, err := url.ParseQuery(q.URL.RawQuery)
	if err != nil {
		return nil, "", invalid("the query is invalid: %v", err)
	}

	for name := range query {
		if !slices.Contains(known, name) {
			return nil, "", invalid("unknown parameter %.40q; this route takes %s", name, strings.Join(known, ", "))
		}
	}

	if !query.Has("format") {
		return query, formatAuto, nil
	}
	f, err := parseFormat(query.Get("format"))
	return query, f, err
}

// sink is the client's end of a stream.
type sink interface {
	// record queues the JSON of a record. id is where the stream resumes after it, and is empty in a share group.
	record(json, id []byte)
	// notice queues a message about missed records.
	notice(text string)
	// flush sends what is queued, or else a sign of life.
	flush(ctx context.Context) error
}

// pump moves records from a source to a sink.
type pump struct {
	service *Service
	printer printer
	// One of these is set.
	tail   *tail
	member *shareConsumer
	// limit is how many records are left to send.
	limit int64
}

// run returns nil when it has reached the limit.
func (p *pump) run(ctx context.Context, to sink) error {
	for p.limit > 0 {
		source, next, err := p.next(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			return err
		}

		for _, text := range source.takeNotices() {
			to.notice(text)
		}
		sent, err := p.send(ctx, next[:min(int64(len(next)), p.limit)], to)
		if budget.IsTemporary(err) { // the source keeps the records
			backoff.Sleep(ctx, memoryPause)
			err = to.flush(ctx)
		}
		if err != nil && p.member != nil && problemOf(err).Code == codeWrongFormat {
			// Closing the socket would cost all its records an attempt.
			to.notice("a record was released: " + problemOf(err).Message)
			sharemember.SetReason(next[0], problemOf(err).Message)
			p.member.release(next[0])
			err = to.flush(ctx)
		}
		if err != nil {
			return err
		}

		source.advance(next[:sent])
		p.limit -= int64(sent)
		p.service.metrics.delivered.Add(float64(sent))
	}
	return nil
}

// next waits for records, but at most for a tick.
func (p *pump) next(ctx context.Context) (source, []*kgo.Record, error) {
	tick, cancel := context.WithTimeout(ctx, streamTick)
	defer cancel()

	if p.tail != nil {
		p.tail.grow(tick)
		next, err := p.tail.peek(tick)
		return p.tail, next, err
	}

	next, err := p.member.refill(tick)
	return p.member, next, err
}

// send sends the first records, and returns their number. It fails if it cannot print the first.
func (p *pump) send(ctx context.Context, next []*kgo.Record, to sink) (sent int, err error) {
	ctx, account := budget.Scope(ctx)
	defer account.Close()

	bytes := 0
	for _, r := range next {
		var json, id []byte
		if json, err = p.printer.appendCharged(ctx, nil, r); err != nil {
			break
		}
		if p.tail != nil {
			id = p.tail.idAfter(r)
			_ = account.Charge("the response", int64(len(id))) // the next record is refused instead
		}

		to.record(json, id)
		sent++
		bytes += len(json) + len(id)
		if bytes > printedBytes {
			break
		}
	}

	if sent == 0 && err != nil {
		return 0, err
	}
	return sent, to.flush(ctx)
}

func (p *pump) close() {
	if p.tail != nil {
		p.tail.close()
	} else {
		p.member.close()
	}
}
