package engine

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/protocol/taskmeta"
	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// ViewEntryBytes is the max.message.bytes of a view's changelog. An entry may hold the rows of several inputs.
const ViewEntryBytes = "8388608"

var errMoved = restartError{errors.New("the view has moved to another instance")}

// viewHost lends a session to a materialized view that has a group of its own. The view decides what to read and when to
// commit. It implements materialize.Host.
type viewHost struct {
	viewStore
	viewCluster
	s      *session
	slot   *slot
	chores *time.Ticker

	record kgo.Record
	opened time.Time // when the transaction got its first record, or zero
}

// runView runs the task of a view until the session ends.
func (s *session) runView(application context.Context, sl *slot) (err error) {
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	defer context.AfterFunc(application, cancel)()

	sub := s.subtopology(sl.id)
	h := &viewHost{s: s, slot: sl, chores: time.NewTicker(choreInterval)}
	h.viewCluster = viewCluster{view: sub.View, topics: s.topics, viewReader: &viewReader{
		in:          s.in,
		ctx:         ctx,
		fetcher:     s.fetcher,
		wake:        s.wake,
		setStall:    func(stall error) { s.in.board.setStall(sl.id, stall) },
		checkTopics: s.doChores,
	}}
	h.viewStore = viewStore{Storage: s.storage, store: task.StoreOf(sl.task, sub.Stores[0]), now: time.Now().UnixMilli()}
	defer h.chores.Stop()
	defer h.endTransaction()
	defer recoverPanic(&err)

	s.active = append(s.active, sl)
	s.in.board.setRunning(sl.id)
	return classifyFetch(materialize.Run(h, *sub.View))
}

func (h *viewHost) IsRestored() bool { return h.slot.fromStart }

func (h *viewHost) Wait(longest time.Duration, stall error) error {
	s := h.s
	h.setStall(stall)
	h.sleep(longest)
	h.now = time.Now().UnixMilli()

	select {
	case <-h.chores.C:
		s.doChores()
	default:
	}

	if !slices.Contains(s.member.Assignment().Active, h.slot.id) {
		return errMoved
	}
	return h.ctx.Err()
}

func (h *viewHost) Send(key, value []byte, timestamp time.Time) {
	h.beginTransaction()
	h.record = kgo.Record{Topic: h.view.Result, Key: key, Value: value, Timestamp: timestamp}
	h.s.producer.send(&h.record)
}

func (h *viewHost) Flush() (int64, error) { return h.s.producer.flushResult(h.view.Result) }

func (h *viewHost) Snapshot() materialize.Snapshot {
	return viewSnapshot{Snapshot: h.DB.Snapshot(), specOf: func(string) *state.Spec { return h.store.Spec }}
}

func (h *viewHost) Commit(offsets []materialize.Offset) error {
	h.beginTransaction()
	defer h.endTransaction()

	h.slot.viewOffsets = offsets
	h.slot.task.Touch()
	return h.s.commit()
}

func (h *viewHost) Report(offsets []materialize.Offset) error {
	ctx, cancel := h.s.producer.commitContext()
	defer cancel()

	h.slot.viewOffsets = offsets
	return h.s.producer.commitOffsets(ctx, []*slot{h.slot})
}

func (h *viewHost) beginTransaction() {
	if h.opened.IsZero() {
		h.opened = time.Now()
	}
}

// endTransaction gives the next session enough time for it, because a cut's result cannot be divided.
func (h *viewHost) endTransaction() {
	if !h.opened.IsZero() {
		h.s.longestTurn = max(h.s.longestTurn, time.Since(h.opened))
	}

	h.opened = time.Time{}
}

// viewOffset returns what to commit for a partition of a view. The first of each topic has the notes for the next start.
func (s *session) viewOffset(sl *slot, o materialize.Offset) partitionOffset {
	m := taskmeta.Metadata{Time: taskmeta.NoTime, Entries: slices.Clone(o.Entries)}
	if o.Number == 0 && !s.env.Topology.IsPool() {
		sl.task.AddNotes(&m, s.notes(sl, o.Topic))
	}

	return partitionOffset{o.Number, task.Offset{Offset: o.Next, Metadata: m.Encode()}}
}

// flushResult waits for all records, and returns the offset after the last one in a view's topic.
func (p *producer) flushResult(topic string) (int64, error) {
	if err := p.flush(); err != nil {
		return 0, err
	}

	return p.outputs.prepare(topic).target.End(0), nil
}

// recoverPanic is catchFailure that also turns any other panic into an error. It must be deferred.
func recoverPanic(err *error) {
	switch p := recover().(type) {
	case nil:
	case *state.Failure:
		*err = p
	default:
		*err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
	}
}
