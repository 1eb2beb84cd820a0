package restproxy

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/coder/websocket"

	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/queue"
)

const (
	// pingInterval is how often a WebSocket checks that its client is still there.
	pingInterval = 20 * time.Second
	// maxFrameHeader is the most that a server's frame adds to a message.
	maxFrameHeader = 10
)

// socket is a WebSocket for one topic. It carries out the client's messages in order, while a pump sends records.
type socket struct {
	request *request
	conn    *websocket.Conn
	out     *corkedConn // below conn
	format  format
	pump    *pump // nil if the client only produces
	queued  [][]byte
}

// command is a message from a client.
type command struct {
	Type string `json:"type"`
	// ID is any value, which the reply repeats.
	ID      json.RawMessage `json:"id"`
	Records json.RawMessage `json:"records"`
	Acks    []ack           `json:"acks"`
}

// serveSocket produces, consumes and acknowledges over a WebSocket.
func serveSocket(q *request) (any, error) {
	if !strings.EqualFold(q.Header.Get("Upgrade"), "websocket") {
		return nil, refuse(http.StatusUpgradeRequired, "this route is a WebSocket; for plain HTTP, use /topics/TOPIC/events")
	}
	if len(q.Header.Values(headerIdempotencyKey)) > 0 {
		return nil, invalid("%s is for one request, and a WebSocket has many; put %s in each record's headers",
			headerIdempotencyKey, queue.HeaderID)
	}
	query, f, err := q.streamQuery("group", "max_records")
	if err != nil {
		return nil, err
	}

	ctx, end, err := q.beginStream()
	if err != nil {
		return nil, err
	}
	defer end()

	s := &socket{request: q, format: f}
	s.pump, err = q.openPump(ctx, query, f)
	if s.pump != nil {
		defer s.pump.close()
	}

	// A page cannot read the response to a failed handshake, so it gets the problem as a message.
	options := &websocket.AcceptOptions{InsecureSkipVerify: true} // admitOrigin has checked the origin
	response := &corkedWriter{ResponseWriter: q.w}
	conn, refused := websocket.Accept(response, q.Request, options)
	if refused != nil {
		return answered{}, nil
	}
	s.conn, s.out = conn, &response.out
	s.conn.SetReadLimit(-1) // read has a limit with a better message

	if err != nil {
		s.close(err)
	} else {
		s.run(ctx)
	}
	return answered{}, nil
}

// openPump returns nil for a socket that only produces.
func (q *request) openPump(ctx context.Context, query url.Values, f format) (p *pump, err error) {
	shared := query.Has("group")
	switch {
	case shared && (query.Has("from") || query.Has("partition") || query.Has("last_event_id")):
		return nil, invalid("a share group keeps its own position; leave out from, partition and last_event_id")
	case !shared && query.Has("max_records"):
		return nil, invalid("max_records is for a share group; add group=NAME")
	case query.Get("from") == "none":
		return nil, nil
	}

	p = &pump{service: q.service, limit: math.MaxInt64}
	if p.printer, err = q.service.newPrinter(q.user.config, f); err != nil {
		return nil, err
	}
	if shared {
		p.printer.group = query.Get("group")
		p.member, err = q.joinShareGroup(ctx, query)
	} else {
		p.tail, err = q.openTail(ctx, query)
	}
	if err != nil {
		return nil, err
	}
	return p, nil
}

func (q *request) joinShareGroup(ctx context.Context, query url.Values) (_ *shareConsumer, err error) {
	settings := consumerSettings{group: query.Get("group")}
	if settings.group == "" || len(settings.group) > maxNameBytes {
		return nil, invalid("group: write a name of at most %d bytes", maxNameBytes)
	}
	if query.Has("max_records") {
		if settings.maxRecords, err = parseCount(query.Get("max_records"), 1, maxShareRecords); err != nil {
			return nil, invalid("max_records: %v", err)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, q.user.config.Timeout)
	defer cancel()
	return newShareConsumer(ctx, q.user.config, q.service.env.Memory, settings, []string{q.PathValue("topic")})
}

// run returns when the socket is closed.
func (s *socket) run(ctx context.Context) {
	ctx, cancel := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	defer running.Wait()

	ready := []byte(`{"type":"ready"}`)
	if s.pump != nil && s.pump.tail != nil {
		ready = fmt.Appendf(nil, `{"type":"ready","event_id":"%s"}`, s.pump.tail.id())
	}
	if err := s.write(ready); err != nil {
		cancel(err)
	}

	running.Go(func() { cancel(s.serveCommands(ctx)) })
	running.Go(func() { cancel(s.keepPinging(ctx)) })
	if s.pump != nil {
		running.Go(func() { cancel(s.pump.run(ctx, s)) })
	}
	if s.pump != nil && s.pump.member != nil {
		running.Go(func() { cancel(s.pump.member.keepJobs(ctx, s.ping)) })
	}

	<-ctx.Done()
	s.close(context.Cause(ctx))
}

// close tells the client the reason if it is still there, and ends all reads and writes.
func (s *socket) close(reason error) {
	defer time.AfterFunc(leaveTimeout, func() { _ = s.conn.CloseNow() }).Stop()

	p := problemOf(reason)
	_ = s.write(errorMessage(nil, p))

	status := websocket.StatusPolicyViolation
	if p.status() >= http.StatusInternalServerError {
		status = websocket.StatusTryAgainLater
	}
	_ = s.conn.Close(status, http.StatusText(p.status()))
}

func (s *socket) keepPinging(ctx context.Context) error {
	ticker := time.NewTicker(pingInterval)
	defer ticker.Stop()

	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}

		if err := s.ping(ctx); err != nil {
			return err
		}
	}
}

// ping returns once the client has answered.
func (s *socket) ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()

	return s.conn.Ping(ctx)
}

// serveCommands replies to each message. A message that fails does not end the socket, unless it cannot be read.
func (s *socket) serveCommands(ctx context.Context) error {
	for {
		if err := s.serveCommand(ctx); err != nil {
			return err
		}
	}
}

func (s *socket) serveCommand(ctx context.Context) error {
	ctx, account := budget.Scope(ctx)
	defer account.Close()

	// The end of a read's context would drop the connection before close has told the reason.
	_, reader, err := s.conn.Reader(context.WithoutCancel(ctx))
	if err != nil {
		return err
	}
	message, err := text.ReadAllBytes(account.Request(io.NopCloser(reader)), maxBodyBytes)
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	var c command
	reply, err := s.execute(ctx, message, &c)
	if err != nil {
		reply = errorMessage(c.ID, problemOf(err))
	}
	return s.write(reply)
}

// execute reads a message into c, and returns the reply.
func (s *socket) execute(ctx context.Context, message []byte, c *command) ([]byte, error) {
	if err := charge(ctx, "the message", budget.JSONBytes(message)); err != nil {
		return nil, err
	}
	if !isJSON(message) {
		return nil, invalid(`the message is not JSON; write {"type":"produce","records":[{"value":...}]}`)
	}
	if err := unmarshal(message, c); err != nil {
		return nil, err
	}

	switch c.Type {
	case "produce":
		return s.produce(ctx, c)
	case "ack":
		return append(beginMessage("acked", c.ID), '}'), s.acknowledge(c.Acks)
	}
	return nil, invalid("%.40q is not a type of message; use produce or ack", c.Type)
}

func (s *socket) produce(ctx context.Context, c *command) ([]byte, error) {
	if c.Records == nil {
		return nil, invalid(`the message has no records; write {"type":"produce","records":[{"value":...}]}`)
	}

	e, err := parseEnvelope(ctx, fmt.Appendf(nil, `{"records":%s}`, []byte(c.Records)), s.format)
	if err != nil {
		return nil, err
	}
	response, _, err := s.request.produceEnvelope(ctx, e, s.format)
	if err != nil {
		return nil, err
	}
	return withFields(beginMessage("produced", c.ID), response), nil
}

func (s *socket) acknowledge(acks []ack) error {
	if s.pump == nil || s.pump.member == nil {
		return refuse(codeIllegalState, "only a member of a share group acknowledges; connect with group=NAME")
	}
	if acks == nil { // records may be on their way that the client has not seen
		return invalid(`the message has no acks; write {"type":"ack","acks":[{"partition":0,"offset":7}]}`)
	}

	for i := range acks {
		if acks[i].Topic == "" {
			acks[i].Topic = s.request.PathValue("topic")
		}
	}

	return s.pump.member.acknowledge(acks)
}

func (s *socket) record(json, id []byte) {
	message := beginMessage("record", nil)
	if len(id) > 0 {
		message = fmt.Appendf(message, `,"event_id":"%s"`, id)
	}
	s.queued = append(s.queued, withFields(message, json))
}

func (s *socket) notice(text string) {
	s.queued = append(s.queued, marshal(map[string]string{"type": "notice", "message": text}))
}

func (s *socket) flush(context.Context) error {
	queued := s.queued
	s.queued = nil

	size := 0
	for _, message := range queued {
		size += maxFrameHeader + len(message)
	}

	// These writes go to memory, and together has the time limit.
	return s.out.together(size, func() error {
		for _, message := range queued {
			if err := s.conn.Write(context.Background(), websocket.MessageText, message); err != nil {
				return err
			}
		}
		return nil
	})
}

// write is safe for concurrent use.
func (s *socket) write(message []byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), sendTimeout)
	defer cancel()

	return s.conn.Write(ctx, websocket.MessageText, message)
}

// beginMessage returns an object that is still open. id may be nil.
func beginMessage(kind string, id json.RawMessage) []byte {
	message := fmt.Appendf(nil, `{"type":%q`, kind)
	if id != nil {
		message = append(append(message, `,"id":`...), id...)
	}
	return message
}

// withFields ends an open object with the fields of another.
func withFields(open, object []byte) []byte { return append(append(open, ','), object[1:]...) }

func errorMessage(id json.RawMessage, p *problem) []byte {
	return withFields(beginMessage("error", id), marshal(p))
}
