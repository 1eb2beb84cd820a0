package engine

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/kafka/member"
	"github.com/klamm/klamm/streams/internal/task"
)

// freshness is how recently a broker must have said that a partition has no more records, for it to count as idle.
const freshness = time.Second

// slot is a task that a session has been assigned. A goroutine restores its state. Then an active task runs, and a standby keeps
// following its changelogs.
type slot struct {
	id     task.ID
	role   Role
	cancel context.CancelFunc
	ended  chan struct{}

	restored atomic.Bool
	starts   map[string]task.Offset // by topic; the goroutine sets it before restored

	task   *task.Task // nil until it runs
	inputs []*input
}

// input feeds a partition to a task.
type input struct {
	*task.Input
	cursor    *fetch.Cursor
	last      fetch.Batch // without its records
	stall     error
	committed int64
	limit     int64 // where bounded input ends, or math.MaxInt64
}

func (s *session) startSlot(id task.ID, role Role) {
	ctx, cancel := context.WithCancel(s.ctx)
	sl := &slot{id: id, role: role, cancel: cancel, ended: make(chan struct{})}
	s.slots[id] = sl
	go func() {
		defer close(sl.ended)
		if s.in.board.claim(ctx, id, role) != nil { // another thread may still have the local state
			return
		}
		defer s.in.board.release(id)
		if err := s.restore(ctx, sl); err != nil && ctx.Err() == nil {
			s.fail(err)
		}
		<-ctx.Done()
	}()
}

// stopSlot stops a task without committing it.
func (s *session) stopSlot(sl *slot) {
	if sl.task != nil {
		for _, in := range sl.inputs {
			in.cursor.Close()
		}
		sl.task.Close()
		s.active = slices.DeleteFunc(s.active, func(other *slot) bool { return other == sl })
	}
	sl.cancel()
	<-sl.ended
	delete(s.slots, sl.id)
}

// restore runs in the slot's goroutine.
func (s *session) restore(ctx context.Context, sl *slot) (err error) {
	// First the offsets: the coordinator holds them back while the transaction of an earlier owner may still commit.
	if sl.role == Active {
		if sl.starts, err = s.fetchStarts(ctx, sl.id); err != nil {
			return err
		}
	}
	r := s.in.restorer
	stores, storesCtx := errgroup.WithContext(ctx)
	for _, store := range s.subtopology(sl.id).Stores {
		stores.Go(func() (err error) {
			defer catchFailure(&err)
			c, err := r.inspect(storesCtx, s.topics, store, sl.id.Partition)
			if err == nil && !c.usable {
				err = r.clear(c)
			}
			if err == nil {
				err = r.catchUp(storesCtx, c, sl.role)
			}
			if err == nil && sl.role == Standby {
				err = r.follow(storesCtx, c, math.MaxInt64, 0)
			}
			return err
		})
	}
	if err := stores.Wait(); err != nil || sl.role == Standby {
		return err
	}
	sl.restored.Store(true)
	fetch.Signal(s.wake)
	return nil
}

// fetchStarts returns where a task continues in each of its topics.
func (s *session) fetchStarts(ctx context.Context, id task.ID) (map[string]task.Offset, error) {
	starts := map[string]task.Offset{}
	for _, source := range s.subtopology(id).Sources {
		topic := s.env.Topology.TopicName(source.Topic)
		if id.Partition >= s.topics.sizes[topic] {
			continue
		}
		start, err := s.fetchCommitted(ctx, topic, id.Partition)
		if err != nil {
			return nil, err
		}
		first, err := s.in.listOffset(ctx, topic, id.Partition, earliest)
		if err != nil {
			return nil, err
		}
		end, err := s.in.listOffset(ctx, topic, id.Partition, latest)
		switch {
		case err != nil:
			return nil, err
		case start.Offset < 0 && source.FromEnd:
			start.Offset = end
		case start.Offset < 0:
			start.Offset = first
		case start.Offset < first || start.Offset > end:
			s.in.metrics.resets.Inc()
			s.log.Warn("the committed offset is not in the partition, so the task starts at its beginning", "event", "streams_offset_reset",
				"topic", topic, "partition", id.Partition, "committed", start.Offset, "start", first)
			start.Offset = first
		}
		starts[topic] = start
	}
	return starts, nil
}

// fetchCommitted returns a negative offset if the group has none.
func (s *session) fetchCommitted(ctx context.Context, topic string, partition int32) (committed task.Offset, err error) {
	err = s.in.retry(ctx, "read the group's offset in topic "+topic, func(ctx context.Context) (err error) {
		defer func() { s.failIfReplaced(ctx, topic, err) }()

		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group = s.env.Topology.ApplicationID
		g.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: topic, TopicID: s.topics.ids[topic], Partitions: []int32{partition}}}
		q := kmsg.NewPtrOffsetFetchRequest()
		q.RequireStable, q.Groups = true, []kmsg.OffsetFetchRequestGroup{g}
		resp, err := q.RequestWith(ctx, member.NewCoordinator(s.in.admin, g.Group))
		if err != nil {
			return err
		}
		for _, g := range resp.Groups {
			if err := kerr.ErrorForCode(g.ErrorCode); err != nil {
				return err
			}
			if len(g.Topics) == 1 && len(g.Topics[0].Partitions) == 1 {
				p := g.Topics[0].Partitions[0]
				if committed.Offset = p.Offset; p.Metadata != nil {
					committed.Metadata = *p.Metadata
				}
				return kerr.ErrorForCode(p.ErrorCode)
			}
		}
		return kerr.UnknownTopicOrPartition
	})
	return committed, err
}

// failIfReplaced ends the session if err comes from the id of a topic that is gone, which no retry overcomes.
func (s *session) failIfReplaced(ctx context.Context, topic string, err error) {
	if !errors.Is(err, kerr.UnknownTopicID) {
		return
	}

	now, err := s.in.listTopics(ctx)
	if err != nil {
		return // the request is repeated, and this check with it
	}
	if err := s.topics.checkSource(topic, now); err != nil {
		s.fail(err)
	}
}

// startRestoredTasks starts the active tasks whose state is ready.
func (s *session) startRestoredTasks() (err error) {
	if len(s.active) == len(s.slots) {
		return nil
	}
	for _, sl := range s.slots {
		if sl.task != nil || !sl.restored.Load() {
			continue
		}
		if sl.task, err = task.New(s.env, sl.id); err != nil {
			return err
		}
		for _, in := range sl.task.Inputs {
			sl.task.Resume(in, sl.starts[in.Topic])
			in.Add(nil, in.Position, math.MaxInt64) // until the first fetch tells the end
			limit, err := s.boundedLimit(in, sl.id.Partition)
			if err != nil {
				return err
			}
			cursor := s.fetcher.Open(s.topics.source(in.Topic), sl.id.Partition, in.Position, s.wake)
			sl.inputs = append(sl.inputs, &input{
				Input:     in,
				cursor:    cursor,
				last:      fetch.Batch{Next: in.Position},
				committed: -1,
				limit:     limit,
			})
		}
		sl.task.Touch() // so that a start at the end of a partition is committed
		s.active = append(s.active, sl)
		s.in.board.setRunning(sl.id)
	}
	return nil
}

// feed moves fetched records to the inputs of a task that are empty.
func (s *session) feed(sl *slot) error {
	for _, in := range sl.inputs {
		if !in.Empty() || in.last.Next >= in.limit && !in.last.At.IsZero() {
			continue
		}
		batch := in.cursor.Take(recordsPerTurn)
		in.stall = batch.Stall
		if truncated, ok := errors.AsType[*fetch.TruncatedError](batch.Err); ok && truncated.Lost >= 0 {
			if err := s.rewind(sl, in, truncated); err != nil {
				return err
			}
			continue
		}
		if batch.Err != nil {
			return classifyFetch(batch.Err)
		}
		if batch.At.IsZero() {
			continue
		}
		records := batch.Records
		if batch.Next > in.limit {
			records = slices.DeleteFunc(records, func(r *kgo.Record) bool { return r.Offset >= in.limit })
		}
		in.Add(records, min(batch.Next, in.limit), min(batch.End, in.limit))
		in.last, in.last.Records = batch, nil
	}
	return nil
}

// rewind continues an empty input where its partition has lost records. A new session would start at the committed offset, and so
// skip the records that have taken their place.
func (s *session) rewind(sl *slot, in *input, truncated *fetch.TruncatedError) error {
	offset := min(truncated.Lost, in.last.Next)
	s.in.metrics.resets.Inc()
	s.log.Warn("the partition has lost records, so the task continues with those that replace them",
		"event", "streams_offset_reset", "topic", in.Topic, "partition", sl.id.Partition, "start", offset, "error", truncated)

	limit, err := s.boundedLimit(in.Input, sl.id.Partition)
	if err != nil {
		return err
	}

	in.cursor.Close()
	in.cursor = s.fetcher.Open(s.topics.source(in.Topic), sl.id.Partition, offset, s.wake)
	in.last = fetch.Batch{Next: offset}
	in.limit = limit
	in.Position = offset
	in.Add(nil, offset, math.MaxInt64) // until the first fetch tells the end

	sl.task.Touch()
	return s.commit()
}

// caughtUp reports whether a broker has just said that an input has no more records.
func (sl *slot) caughtUp(of *task.Input) bool {
	in := sl.inputs[slices.Index(sl.task.Inputs, of)]
	return in.last.Next >= in.last.End && time.Since(in.last.At) < freshness
}

func (sl *slot) lag() (lag int64) {
	for _, in := range sl.inputs {
		lag += max(in.last.End-in.Position, 0)
	}
	return lag
}

// stall returns why one of the inputs cannot be fetched, or nil.
func (sl *slot) stall() (err error) {
	for _, in := range sl.inputs {
		err = cmp.Or(err, in.stall)
	}
	return err
}
