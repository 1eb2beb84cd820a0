package delivery

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/share"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// trimInterval is how often the finished jobs of queues are looked for.
	trimInterval = 2 * cadence.Idle
	peekTimeout  = 3 * time.Second
	// maxMarks limits what is remembered of a partition's progress.
	maxMarks = 16
)

// forTopic returns a group's settings for one topic. A queue loses no job, whatever its group's configuration says.
func (s Settings) forTopic(topic string) Settings {
	if s.QueueTopic != topic {
		s.MaxRun = 0
		s.Paused, s.Notes = false, false
		return s
	}

	s.Queue = true
	s.Reset = Earliest
	s.DeadLetters, s.CopyLetters = true, true
	return s
}

// queuePartition is a partition of a queue that this broker leads.
type queuePartition struct {
	key     Key
	replica *replica.Partition
	epoch   int32
}

// ledPartitions returns nothing unless the topic is a queue.
func (s *Set) ledPartitions(image *metadata.Image, name string) (led []queuePartition) {
	topic := image.Topic(name)
	if topic == nil || !queue.IsQueue(image.Config(metadata.TopicResource, name)) {
		return nil
	}

	for index := range int32(len(topic.Partitions)) {
		r, err := s.cfg.Replicas.PartitionByID(topic.ID, index)
		if err != nil {
			continue
		}
		if epoch, leading := r.Leading(); leading {
			led = append(led, queuePartition{Key{Group: name, Topic: topic.ID, Index: index}, r, epoch})
		}
	}

	return led
}

// peek returns a partition as the next worker would find it, from the share coordinator's state. It needs no member.
func (s *Set) peek(ctx context.Context, q queuePartition) (*share.Partition, error) {
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()

	p := newPartition(s, q.key, q.replica, q.epoch)
	p.log = slog.New(slog.DiscardHandler) // no client waits for it
	defer p.kill()

	// A topic that was restored has its state under an earlier id, until a worker has joined.
	ids := []wire.UUID{q.key.Topic}
	if t := s.latest().TopicByID(q.key.Topic); t != nil {
		ids = append(ids, t.Origin.IDs()...)
	}

	for _, id := range ids {
		switch stored, err := p.readState(ctx, id); {
		case errors.Is(err, code.InvalidRequest), errors.Is(err, code.GroupIdNotFound): // the group has not begun there
		case err != nil:
			return nil, err
		case stored.StartOffset >= 0:
			return s.resume(q, stored)
		}
	}

	return share.New(q.replica.Start()), nil
}

func (s *Set) resume(q queuePartition, stored wire.ReadShareGroupStateResponsePartitionResult) (*share.Partition, error) {
	state, err := share.Load(stored.StartOffset, stored.StateBatches)
	if err != nil {
		return nil, err
	}

	options := s.Settings(q.key.Group).forTopic(q.key.Group).Options
	state.StartMoved(q.replica.Start())
	state.Resume(s.instant(), &options)
	state.Cancel(erasedIn(s.latest(), q.replica, q.key, state.Start()))
	return state, nil
}

// Queues returns the names of all queues of the cluster, sorted.
func (s *Set) Queues() []string {
	s.mu.Lock()
	defer s.mu.Unlock()

	return slices.Sorted(maps.Keys(s.queues))
}

// Backlogs counts the unfinished jobs of a queue in the partitions that this broker leads. It leaves out those whose state it
// cannot get.
func (s *Set) Backlogs(ctx context.Context, name string) (list []queue.Backlog) {
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()

	for _, q := range s.ledPartitions(s.latest(), name) {
		backlog, loaded := s.Find(q.key).backlog()
		switch start := q.replica.Start(); {
		case loaded:
		case start >= q.replica.HighWatermark(): // an idle queue costs the share coordinator nothing
			backlog.Next = start
		default:
			state, err := s.peek(ctx, q)
			if err != nil {
				continue
			}
			backlog = state.Backlog(time.Now())
		}

		s.mu.Lock()
		backlog.Expired = s.expired[q.key]
		s.mu.Unlock()

		backlog.Partition = q.key.Index
		list = append(list, backlog)
	}

	return list
}

// backlog returns false if the share partition is nil or has no state.
func (p *Partition) backlog() (queue.Backlog, bool) {
	if p == nil {
		return queue.Backlog{}, false
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if p.state == nil {
		return queue.Backlog{}, false
	}

	now := time.Now()
	p.refresh(now)
	p.changed()

	backlog := p.state.Backlog(now)
	backlog.Blocked = p.settings.Paused || !p.news(now)
	return backlog, true
}

// mark says that all jobs before an offset were finished at a time.
type mark struct {
	offset int64
	at     time.Time
}

// progress is the marks of a partition, oldest first. A new leader begins without any, and so keeps jobs for longer.
type progress []mark

// advance notes the group's start offset, and returns the offset before which jobs have been finished for keep.
func (p *progress) advance(start int64, now time.Time, keep time.Duration) (expired int64) {
	marks := *p
	for i := range marks {
		marks[i].offset = min(marks[i].offset, start) // an operator may have moved the group back
	}
	if len(marks) == 0 || now.Sub(marks[len(marks)-1].at) >= keep/maxMarks {
		marks = append(marks, mark{start, now})
	}

	for len(marks) > 0 && now.Sub(marks[0].at) >= keep {
		expired = marks[0].offset
		marks = marks[1:]
	}

	*p = marks
	return expired
}

// trimQueues deletes the finished jobs of queues until ctx ends.
func (s *Set) trimQueues(ctx context.Context) {
	var known map[queuePartition]progress
	for backoff.Sleep(ctx, cadence.Until(trimInterval)) {
		s.mu.Lock()
		image, names := s.image, slices.Sorted(maps.Keys(s.queues))
		s.mu.Unlock()

		next := map[queuePartition]progress{}
		for _, name := range names {
			configs := image.Config(metadata.TopicResource, name)
			if mirroring.Name(configs) != "" || image.Backup().Restoring() {
				continue
			}

			millis := s.cfg.Keys.Int64(config.Topic, queue.KeyKeepFinished, config.Layers{Resource: configs})
			keep := time.Duration(min(millis, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
			for _, q := range s.ledPartitions(image, name) {
				next[q] = s.trim(ctx, q, known[q], keep)
			}
		}
		known = next
	}
}

// trim goes by the coordinator's state and not by this broker's, which a failover may take back.
func (s *Set) trim(ctx context.Context, q queuePartition, marks progress, keep time.Duration) progress {
	if q.replica.Start() >= q.replica.HighWatermark() {
		return nil
	}

	state, err := s.peek(ctx, q)
	if err != nil {
		return marks
	}

	// The lock on jobs that an earlier leader has delivered begins when the partition is loaded. Without a worker that would
	// never happen, and the jobs would count as running for ever.
	if state.Held() > 0 && s.Find(q.key) == nil {
		if p, err := s.Open(q.key); err == nil {
			p.leave()
		}
	}

	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()

	expired := marks.advance(min(state.Start(), q.replica.HighWatermark()), time.Now(), keep)
	if expired > q.replica.Start() {
		_, _ = q.replica.DeleteRecords(ctx, expired) // a later mark or the next leader deletes them
	}
	return marks
}

// observeQueues keeps the names of the queues up to date. mu is held.
func (s *Set) observeQueues(delta *metadata.Delta) {
	update := func(topic string) {
		delete(s.queues, topic)
		if queue.IsQueue(s.image.Config(metadata.TopicResource, topic)) {
			s.queues[topic] = true
		}
	}

	for _, resource := range delta.Configs {
		update(resource.Name)
	}
	for _, topic := range slices.Concat(delta.Deleted, delta.Created) {
		update(topic.Name)
		delete(s.settings, topic.Name)
	}
	if len(delta.Deleted) > 0 {
		maps.DeleteFunc(s.expired, func(k Key, _ int64) bool { return s.image.TopicByID(k.Topic) == nil })
	}
}
