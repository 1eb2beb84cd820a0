// Package faults injects faults into the requests of a node, for tests of clients: delays, errors, lost requests and lost
// responses. It implements node.Interceptor, and only package klamm links it.
package faults

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/broker/api"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Keys of the APIs that need special treatment.
const (
	produceKey         = 0
	fetchKey           = 1
	metadataKey        = 3
	findCoordinatorKey = 10
	apiVersionsKey     = 18
)

// anyAPI is the key of a fault for every API.
const anyAPI = -1

// Fault selects requests, and says what goes wrong with them. A request has to match all selecting fields that are set.
// If several faults match, only the oldest applies.
type Fault struct {
	// API is the name of an API, such as Produce, or its key; empty means every API.
	API string
	// Topic and Group select requests that name the topic or group, possibly among others. ClientID selects
	// requests by client id. Empty means all.
	Topic, Group, ClientID string
	// Times is how often the fault occurs; 0 means no limit.
	Times int
	// Probability is the chance that the fault occurs for a matching request, greater than 0 and at most 1; 0 means 1.
	Probability float64
	// Seed makes Probability reproducible: with the same seed, the same requests in the same order fail.
	Seed uint64
	// Delay delays the response, or the fault that replaces it.
	Delay time.Duration
	// Error is an error code, by name or number. The response has it wherever there is a field for one, and the
	// request is not handled. Metadata is handled, and has the code for every topic.
	Error string
	// DropRequest closes the connection without handling the request.
	DropRequest bool
	// DropAnswer handles the request, and closes the connection instead of sending the response.
	DropAnswer bool
}

// Faults are the faults of one node. The zero value has none and is ready to use as the Interceptor of a node. It is safe
// for concurrent use.
type Faults struct {
	mu   sync.Mutex // guards changes of list
	list atomic.Pointer[[]*fault]
}

// fault is an active Fault.
type fault struct {
	Fault
	key  int16 // or anyAPI
	code code.Error

	mu   sync.Mutex // guards the fields below
	rng  *rand.Rand // nil if Probability is 1
	left int        // how often it will still occur; -1 means no limit
}

// Add activates a fault and returns a function that removes it, which may be called repeatedly. The error names the
// invalid field and the reason.
func (f *Faults) Add(what Fault) (remove func(), err error) {
	s, err := newFault(what)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	list := append(slices.Clone(f.all()), s)
	f.list.Store(&list)
	return func() { f.remove(s) }, nil
}

// newFault validates a Fault.
func newFault(what Fault) (*fault, error) {
	s := &fault{Fault: what, key: anyAPI, left: -1}
	if what.API != "" {
		served := api.Services()
		i := slices.IndexFunc(served, func(a api.Service) bool {
			return strings.EqualFold(a.Name, what.API) || strconv.Itoa(int(a.Key)) == what.API
		})
		if i < 0 {
			return nil, fmt.Errorf("fault with API=%q: unknown API; use its name in Kafka, such as Produce, or its key", what.API)
		}
		s.key = served[i].Key
	}
	switch {
	case what.Times < 0:
		return nil, fmt.Errorf("fault with Times=%d: must not be negative; 0 means no limit", what.Times)
	case what.Times > 0:
		s.left = what.Times
	}
	switch p := what.Probability; {
	case !(p >= 0 && p <= 1):
		return nil, fmt.Errorf("fault with Probability=%v: must be greater than 0 and at most 1", p)
	case p > 0 && p < 1:
		s.rng = rand.New(rand.NewPCG(what.Seed, 0x6661756c74))
	}
	if what.Error != "" {
		all := code.All()
		i := slices.IndexFunc(all, func(c code.Error) bool {
			return c != code.None && (strings.EqualFold(c.Error(), what.Error) || strconv.Itoa(int(c)) == what.Error)
		})
		if i < 0 {
			return nil, fmt.Errorf("fault with Error=%q: unknown error code; use its name in Kafka, such as NOT_LEADER_OR_FOLLOWER, or its number", what.Error)
		}
		s.code = all[i]
	}
	ends := 0
	for _, set := range []bool{what.Error != "", what.DropRequest, what.DropAnswer} {
		if set {
			ends++
		}
	}
	switch {
	case what.Delay < 0:
		return nil, fmt.Errorf("fault with Delay=%s: must not be negative", what.Delay)
	case ends > 1:
		return nil, errors.New("fault with more than one of Error, DropRequest and DropAnswer; set only one")
	case ends == 0 && what.Delay == 0:
		return nil, errors.New("fault without an effect; set Delay, Error, DropRequest or DropAnswer")
	}
	return s, nil
}

// all returns the active faults.
func (f *Faults) all() []*fault {
	if list := f.list.Load(); list != nil {
		return *list
	}
	return nil
}

// remove deactivates a fault.
func (f *Faults) remove(s *fault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	list := slices.DeleteFunc(slices.Clone(f.all()), func(o *fault) bool { return o == s })
	if len(list) == 0 {
		f.list.Store(nil)
		return
	}
	f.list.Store(&list)
}

// Over returns table with the faults applied to its APIs. topic returns the name of a topic, or "" if it does not exist.
func (f *Faults) Over(table rpc.Table, topic func(wire.UUID) string, log *slog.Logger) rpc.Table {
	return &faultyTable{rpc: table, faults: f, topic: topic, log: log}
}

// faultyTable is a table of APIs with faults.
type faultyTable struct {
	rpc    rpc.Table
	faults *Faults
	topic  func(id wire.UUID) string
	log    *slog.Logger
}

// Lookup implements rpc.Table.
func (t *faultyTable) Lookup(listener string, key int16) *rpc.API {
	a := t.rpc.Lookup(listener, key)
	if a == nil {
		return nil
	}
	faulty := *a
	if a.Run != nil {
		faulty.Run = func(ctx context.Context, calls []rpc.Call, replies []*rpc.Reply) { t.run(ctx, a, calls, replies) }
	} else {
		faulty.Handle = func(ctx context.Context, c *rpc.Call, r *rpc.Reply) { t.handle(ctx, a, c, r) }
	}
	return &faulty
}

// handle handles one call, with a fault if one matches.
func (t *faultyTable) handle(ctx context.Context, a *rpc.API, c *rpc.Call, r *rpc.Reply) {
	if t.faults.list.Load() == nil {
		a.Handle(ctx, c, r)
		return
	}
	if a.Key == fetchKey && t.outOfSession(c, r) {
		return
	}
	if s := t.strike(c); s != nil {
		s.answer(c, r, func() { a.Handle(ctx, c, r) })
		return
	}
	a.Handle(ctx, c, r)
}

// run handles a run of calls. Calls without a fault stay together.
func (t *faultyTable) run(ctx context.Context, a *rpc.API, calls []rpc.Call, replies []*rpc.Reply) {
	from := 0
	if t.faults.list.Load() != nil {
		for i := range calls {
			s := t.strike(&calls[i])
			if s == nil {
				continue
			}
			if from < i {
				a.Run(ctx, calls[from:i], replies[from:i])
			}
			from = i + 1
			s.answer(&calls[i], replies[i], func() { a.Run(ctx, calls[i:i+1], replies[i:i+1]) })
			if replies[i].Close {
				return // later calls of the connection are not handled
			}
		}
	}
	if from < len(calls) {
		a.Run(ctx, calls[from:], replies[from:])
	}
}

// strike returns the fault that applies to a call, or nil.
func (t *faultyTable) strike(c *rpc.Call) *fault {
	var names *named
	for _, s := range t.faults.all() {
		if s.key != anyAPI && s.key != c.Header.Key || s.ClientID != "" && s.ClientID != c.Header.ClientID {
			continue
		}
		if s.Topic != "" || s.Group != "" {
			if names == nil {
				names = t.read(c)
			}
			if s.Topic != "" && !slices.Contains(names.topics, s.Topic) || s.Group != "" && !slices.Contains(names.groups, s.Group) {
				continue
			}
		}
		hit, last := s.roll()
		if last {
			t.faults.remove(s)
		}
		if hit {
			t.log.Debug("fault injected", "event", "fault_injected", "api_key", c.Header.Key, "correlation_id", c.Header.CorrelationID, "connection", c.Conn.ID, "fault", s.Fault)
			return s
		}
	}
	return nil
}

// roll reports whether the fault occurs now, and whether that was the last time.
func (s *fault) roll() (hit, last bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.left == 0 || s.rng != nil && s.rng.Float64() >= s.Probability {
		return false, s.left == 0
	}
	if s.left > 0 {
		s.left--
	}
	return true, s.left == 0
}

// answer applies the fault to a call. handle is the API's own handler.
func (s *fault) answer(c *rpc.Call, r *rpc.Reply, handle func()) {
	switch {
	case s.DropRequest:
		cut(r)
	case s.DropAnswer:
		handle()
		cut(r)
	case s.code != code.None:
		s.fail(c, r, handle)
	default:
		handle()
	}
	if s.Delay > 0 {
		r.Park(newDelayed(r.Parked(), s.Delay))
	}
}

// cut closes the connection instead of sending a response.
func cut(r *rpc.Reply) {
	r.Close, r.Silent, r.Reason = true, true, "a fault that was injected"
}

// delayed is a reply that waits for a certain time before it is completed.
type delayed struct {
	inner rpc.Parked // nil if the reply is complete
	until time.Time
	waker rpc.Waker
	timer *time.Timer // wakes it at until
	over  bool        // the delay is over
}

// newDelayed delays a reply. inner completes it, or is nil if it is complete.
func newDelayed(inner rpc.Parked, d time.Duration) *delayed {
	return &delayed{inner: inner, until: time.Now().Add(d)}
}

// Await implements rpc.Parked.
func (w *delayed) Await(k rpc.Waker) {
	w.waker = k
	w.timer = time.AfterFunc(time.Until(w.until), k.Wake)
}

// Deadline implements rpc.Parked.
func (w *delayed) Deadline() time.Time {
	if w.inner == nil {
		return w.until
	}
	if d := w.inner.Deadline(); d.IsZero() || d.After(w.until) {
		return d
	}
	return w.until
}

// Finish implements rpc.Parked.
func (w *delayed) Finish(r *rpc.Reply, now time.Time) bool {
	if !w.over && now.Before(w.until) {
		return false
	}
	w.end()
	return w.inner == nil || w.inner.Finish(r, now)
}

// end ends the delay.
func (w *delayed) end() {
	if w.over {
		return
	}
	w.over = true
	w.timer.Stop()
	if w.inner != nil {
		w.inner.Await(w.waker)
	}
}

// End implements rpc.Ending: it ends the delay, but not other waits that the server cannot skip.
func (w *delayed) End(r *rpc.Reply) bool {
	w.end()
	if long, ok := w.inner.(rpc.Ending); ok {
		return long.End(r)
	}
	return w.inner == nil || w.inner.Finish(r, time.Now())
}

// Drop implements rpc.Parked.
func (w *delayed) Drop() {
	if w.timer != nil {
		w.timer.Stop()
	}
	if w.inner != nil {
		w.inner.Drop()
	}
}

// WaitsFor implements rpc.Waiting.
func (w *delayed) WaitsFor() string { return "a fault that was injected" }

// outOfSession makes a client list all partitions in its Fetch requests, so that a fault can match them by topic. In a
// session, requests list only changes (KIP-227). A new session is refused, which the client accepts. For an existing one,
// the response says that the session does not exist, and outOfSession returns true.
func (t *faultyTable) outOfSession(c *rpc.Call, r *rpc.Reply) (answered bool) {
	asks := func(s *fault) bool {
		return (s.key == fetchKey || s.key == anyAPI) && (s.Topic != "" || s.code != code.None)
	}
	if c.Header.Version < 7 || !slices.ContainsFunc(t.faults.all(), asks) {
		return false
	}
	at := 4 + 4 + 4 + 1 + 4 // MaxWaitMs, MinBytes, MaxBytes, IsolationLevel, SessionId
	if c.Header.Version <= 14 {
		at += 4 // ReplicaId
	}
	if len(c.Body) < at+4 {
		return false
	}
	const initial, final = 0, 0xffffffff
	switch epoch := binary.BigEndian.Uint32(c.Body[at:]); epoch {
	case final:
	case initial:
		binary.BigEndian.PutUint32(c.Body[at:], final)
	default:
		a := wire.NewFetchResponse()
		a.ErrorCode = int16(code.FetchSessionIdNotFound)
		r.Buf = a.Append(r.Buf, c.Header.Version)
		return true
	}
	return false
}
