package restproxy

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"
)

// serveEvents sends the records of a topic as server-sent events.
func serveEvents(q *request) (any, error) {
	query, f, err := q.streamQuery("limit")
	if err != nil {
		return nil, err
	}
	p := &pump{service: q.service}
	if p.limit, err = q.number("limit", math.MaxInt64); err != nil {
		return nil, err
	}
	if p.printer, err = q.service.newPrinter(q.user.config, f); err != nil {
		return nil, err
	}

	ctx, end, err := q.beginStream()
	if err != nil {
		return nil, err
	}
	defer end()

	if p.tail, err = q.openTail(ctx, query); err != nil {
		return nil, err
	}
	defer p.close()

	_ = http.NewResponseController(q.w).SetReadDeadline(time.Time{}) // the limit for a body would end the request
	q.w.Header().Set("Content-Type", typeEvents)
	q.w.Header().Set("X-Accel-Buffering", "no") // or nginx holds events back

	// Without a first id, a client that reconnects before its first record would begin at the new end.
	events := &eventSink{request: q}
	events.queued = fmt.Appendf(nil, "event: position\nid: %s\ndata: {}\n\n", p.tail.id())
	if err = events.flush(ctx); err == nil {
		err = p.run(ctx, events)
	}

	if err != nil {
		q.sendProblemEvent(err)
	}
	return answered{}, nil
}

// sendProblemEvent does not use the name "error", which browsers have for lost connections.
func (q *request) sendProblemEvent(err error) {
	_ = q.send(fmt.Appendf(nil, "event: problem\ndata: %s\n\n", marshal(problemOf(err)))) // the client may have gone
}

// shouldReconnect reports whether an EventSource has met a problem that will pass. It must get that as an event, because it never
// connects again after a status other than 200.
func shouldReconnect(r *http.Request, p *problem) bool {
	passing := []int{
		http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
	}
	return r.Header.Get("Accept") == typeEvents && strings.HasSuffix(r.Pattern, "/events") && slices.Contains(passing, p.status())
}

// eventSink is a sink that writes server-sent events.
type eventSink struct {
	request *request
	queued  []byte
}

func (s *eventSink) record(json, id []byte) {
	s.queued = fmt.Appendf(s.queued, "id: %s\ndata: %s\n\n", id, json)
}

func (s *eventSink) notice(text string) {
	s.queued = fmt.Appendf(s.queued, "event: notice\ndata: %s\n\n", marshal(map[string]string{"message": text}))
}

func (s *eventSink) flush(context.Context) error {
	queued := s.queued
	s.queued = nil
	if len(queued) == 0 {
		queued = []byte(":\n\n")
	}
	return s.request.send(queued)
}
