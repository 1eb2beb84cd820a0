package api

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/changes"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// auditor writes the changes that clients ask for to the audit log. It decodes their requests again, so
// no handler has to know of it. A nil auditor does nothing.
type auditor struct {
	log      audit.Log
	feed     Feed
	settings settings
	codecs   *record.Codecs
}

func newAuditor(d *Deps, s settings) *auditor {
	if d.Audit == nil {
		return nil
	}
	return &auditor{log: audit.Log{Logger: d.Audit}, feed: d.Feed, settings: s, codecs: d.Codecs}
}

// watch returns a handler that also logs the changes of an API, if it has any.
func (a *auditor) watch(key int16, h handler) handler {
	if a == nil || !changes.Covers(key) {
		return h
	}

	secret := a.settings.string("delegation.token.secret.key")
	return handler{waits: h.waits, call: func(ctx context.Context, c *rpc.Call, r *rpc.Reply) wire.Message {
		before := changes.Cluster{Image: a.feed.Image(), Keys: a.settings.keys, TokenSecret: secret}
		response := h.call(ctx, c, r)
		if r.Close || isRoutine(c) {
			return response
		}

		// Handlers edit their requests, and a parked reply outlives the request's memory.
		request := decodeMessage(wire.NewRequest(key), slices.Clone(c.Body), c.Header.Version)
		if request == nil || isOwnLeave(c, request) {
			return response
		}

		call := a.begin(c, before, request)
		if r.Parked() == nil {
			call.end(response)
		} else {
			r.Park(&auditedReply{Parked: r.Parked(), call: call, version: c.Header.Version})
		}
		return response
	}}
}

// isRoutine reports whether a call that has been handled is the daily work of a consumer or a coordinator.
func isRoutine(c *rpc.Call) bool {
	switch c.Header.Key {
	case keyOffsetCommit:
		s, _ := c.Conn.Attach.(*connState)
		return s == nil || !s.commits.takeReset()
	case keyWriteTxnMarkers:
		// An operator who aborts a transaction may have the listener and the rights of a node.
		return c.Conn.Node.Load() && strings.HasPrefix(c.Header.ClientID, "klamm-node-")
	}
	return false
}

// isOwnLeave reports whether a member leaves its group, instead of being removed by somebody else.
func isOwnLeave(c *rpc.Call, request wire.Message) bool {
	q, ok := request.(*wire.LeaveGroupRequest)
	if !ok {
		return false
	}

	_, _, groups := c.Conn.Did.Names()
	return slices.Contains(groups, q.GroupId)
}

// decodeMessage returns m, or nil if the bytes are malformed.
func decodeMessage(m wire.Message, data []byte, version int16) wire.Message {
	d := wire.NewDecoder(data)
	if m.Decode(&d, version); d.Err() != nil {
		return nil
	}
	return m
}

// created logs the topics that the broker has created for a request of another API. response may be nil.
func (a *auditor) created(c *rpc.Call, q *wire.CreateTopicsRequest, response wire.Message) {
	if a != nil {
		a.begin(c, changes.Cluster{Keys: a.settings.keys}, q).end(response)
	}
}

// appended logs the commands among the records that a partition has accepted.
func (a *auditor) appended(c *rpc.Call, l *slot) {
	if a == nil || l.mirrored || !changes.HasCommands(l.partition.Topic()) {
		return
	}

	batch, _, err := record.Next(l.produced.Records)
	if err != nil {
		return // no command uses an old format
	}

	call := a.begin(c, changes.Cluster{}, new(wire.ProduceRequest))
	_ = batch.Each(a.codecs, record.MinOutputLimit, func(r record.Record) error { // no service can read a malformed one either
		if e, ok := changes.OfCommand(l.partition.Topic(), r.Key, r.Value); ok {
			call.write(e)
		}
		return nil
	})
}

// auditedCall is a call whose outcome is not known yet.
type auditedCall struct {
	log     audit.Log
	caller  audit.Caller
	before  changes.Cluster
	request wire.Message
}

func (a *auditor) begin(c *rpc.Call, before changes.Cluster, request wire.Message) auditedCall {
	return auditedCall{log: a.log, caller: callerOf(c), before: before, request: request}
}

func callerOf(c *rpc.Call) audit.Caller {
	return audit.Caller{
		Principal: c.Conn.Principal.String(),
		Person:    c.Conn.Login.Person(),
		Remote:    fmt.Sprint(c.Conn.Remote),
		ClientID:  strings.Clone(c.Header.ClientID),
	}
}

func (c auditedCall) end(response wire.Message) {
	c.before.Report(c.request, response, c.write)
}

func (c auditedCall) write(e audit.Entry) {
	known, _ := wire.APIOf(c.request.Key())
	e.Caller, e.API = c.caller, known.Name
	c.log.Change(e)
}

// auditedReply logs a call once its reply is complete.
type auditedReply struct {
	rpc.Parked
	call    auditedCall
	version int16
}

// Finish implements rpc.Parked.
func (p *auditedReply) Finish(r *rpc.Reply, now time.Time) bool {
	start := len(r.Buf)
	if !p.Parked.Finish(r, now) {
		return false
	}

	p.call.end(decodeMessage(wire.NewResponse(p.call.request.Key()), r.Buf[start:], p.version))
	return true
}

// Drop implements rpc.Parked.
func (p *auditedReply) Drop() {
	p.Parked.Drop()
	p.call.end(nil)
}
