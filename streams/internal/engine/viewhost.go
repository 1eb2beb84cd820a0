package engine

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/protocol/taskmeta"
	"github.com/klamm/klamm/streams/internal/task"
)

// viewHost lends a session to a materialized view, which decides itself what to read and when to commit. It implements
// materialize.Host.
type viewHost struct {
	viewStore
	s    *session
	slot *slot
	view *materialize.Options
	// ctx ends when the application is stopped, or the session fails.
	ctx    context.Context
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
	h := &viewHost{s: s, slot: sl, view: sub.View, ctx: ctx, chores: time.NewTicker(choreInterval)}
	h.viewStore = viewStore{Storage: s.storage, store: task.StoreOf(sl.task, sub.Stores[0]), now: time.Now().UnixMilli()}
	defer h.chores.Stop()
	defer h.endTransaction()

	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	defer catchFailure(&err)

	s.active = append(s.active, sl)
	s.in.board.setRunning(sl.id)
	return classifyFetch(materialize.Run(h, *sub.View))
}

func (h *viewHost) IsRestored() bool { return h.slot.fromStart }

func (h *viewHost) Now() time.Time { return time.Now() }

func (h *viewHost) Wait(longest time.Duration, stall error) error {
	s := h.s
	s.in.board.setStall(h.slot.id, stall)

	if longest > 0 {
		s.fetcher.Starving()
		select {
		case <-s.wake:
		case <-time.After(longest):
		case <-h.ctx.Done():
		}
	}
	h.now = time.Now().UnixMilli()

	select {
	case <-h.chores.C:
		s.doChores()
	default:
	}

	if !slices.Contains(s.member.Assignment().Active, h.slot.id) {
		return restartError{errors.New("the view has moved to another instance")}
	}
	return h.ctx.Err()
}

func (h *viewHost) Send(key, value []byte) {
	h.beginTransaction()
	h.record = kgo.Record{Topic: h.view.Result, Key: key, Value: value, Timestamp: h.opened}
	h.s.producer.send(&h.record)
}

func (h *viewHost) Flush() (int64, error) {
	p := h.s.producer
	if err := p.flush(); err != nil {
		return 0, err
	}

	return p.outputs.prepare(h.view.Result).target.End(0), nil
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
	if o.Number == 0 {
		sl.task.AddNotes(&m, s.notes(sl, o.Topic))
	}

	return partitionOffset{o.Number, task.Offset{Offset: o.Next, Metadata: m.Encode()}}
}

func (h *viewHost) Partitions(topic string) int32 { return h.s.topics.sizes[topic] }

func (h *viewHost) LogStart(p materialize.Partition) (int64, error) {
	starts, err := h.listOffsets(earliest, p.Topic)
	return starts[p], err
}

func (h *viewHost) Open(p materialize.Partition, offset int64) materialize.Cursor {
	return h.s.fetcher.Open(h.s.topics.source(p.Topic), p.Number, offset, h.s.wake)
}

func (h *viewHost) TombstoneLife(topic string) time.Duration {
	const longest = 100 * 365 * 24 * time.Hour

	ms, err := strconv.ParseInt(h.s.in.topicConfigs(h.ctx, topic)["delete.retention.ms"], 10, 64)
	if err != nil {
		return maxTombstoneLife
	}

	return time.Duration(min(ms, longest.Milliseconds())) * time.Millisecond
}

func (h *viewHost) Ends() (map[materialize.Partition]int64, error) {
	return h.listOffsets(latest, append(slices.Clip(h.view.Inputs), h.view.Result)...)
}

func (h *viewHost) listOffsets(timestamp int64, topics ...string) (map[materialize.Partition]int64, error) {
	const readCommitted = 1

	q := kmsg.NewPtrListOffsetsRequest()
	q.IsolationLevel = readCommitted
	for _, topic := range topics {
		t := kmsg.ListOffsetsRequestTopic{Topic: topic}
		for number := range max(h.Partitions(topic), 1) {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp = number, timestamp
			t.Partitions = append(t.Partitions, p)
		}
		q.Topics = append(q.Topics, t)
	}

	offsets := map[materialize.Partition]int64{}
	list := func(ctx context.Context) error {
		resp, err := q.RequestWith(ctx, h.s.in.admin)
		if err != nil {
			return err
		}

		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					return fmt.Errorf("partition %d of topic %s: %w", p.Partition, t.Topic, err)
				}
				offsets[materialize.Partition{Topic: t.Topic, Number: p.Partition}] = p.Offset
			}
		}
		return nil
	}

	return offsets, h.retry("find the offsets of the topics", list)
}

// retry is Instance.retry that shows a long wait as a stall, and ends the session if a topic is gone.
func (h *viewHost) retry(what string, request func(context.Context) error) error {
	began, checked := time.Now(), time.Time{}

	return h.s.in.retry(h.ctx, what, func(ctx context.Context) error {
		err := request(ctx)
		if err != nil && time.Since(checked) > requestTimeout {
			checked = time.Now()
			h.s.doChores()
		}
		if err != nil && time.Since(began) > requestTimeout {
			h.s.in.board.setStall(h.slot.id, wrap(what, err))
		}
		return err
	})
}
