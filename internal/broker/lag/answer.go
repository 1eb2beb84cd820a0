package lag

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/broker/sharestate"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// An answer has one of these for an offset if it lacks the timestamp of the first record from there on.
const (
	noTimestamp = -1 // the record has none
	notRead     = -2 // there is a record, but no time was left to read it
	noRecord    = -3 // there are only markers and aborted records, up to the end or to an open transaction
	notScanned  = -4 // it is unknown whether there is a record
)

const (
	// answerTime limits the work on what verdicts need. Results are cached, so a later query gets further.
	answerTime = 1500 * time.Millisecond
	// timestampTime limits the work on the other timestamps, which only metrics show.
	timestampTime = 200 * time.Millisecond
	// atOnce limits the share partitions and queues for which an answer waits at the same time.
	atOnce = 32
)

// Answer answers the query of a coordinator.
func (s *Surveyor) Answer(ctx context.Context, q *wire.LagQuery) *wire.LagAnswer {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()

	a := emptyAnswer(q)
	if q.WithTroubles {
		for _, k := range s.cfg.Delivery.Troubled() {
			a.Troubles = append(a.Troubles, wire.LagAnswerTrouble{GroupId: k.Group, TopicId: k.Topic})
		}
	}

	// Each part may use up the time, and must not take it from the others.
	var parts sync.WaitGroup
	parts.Go(func() { s.answerShareStates(ctx, q, a) })
	parts.Go(func() { s.answerQueues(ctx, q, a) })
	s.answerPartitions(ctx, q, a)
	parts.Wait()

	return a
}

// emptyAnswer returns an answer that knows nothing.
func emptyAnswer(q *wire.LagQuery) *wire.LagAnswer {
	return &wire.LagAnswer{
		Partitions:  make([]wire.LagAnswerPartition, len(q.Partitions)),
		ShareStates: make([]wire.LagAnswerShareState, len(q.ShareStates)),
		Queues:      make([]wire.LagAnswerQueue, len(q.Queues)),
	}
}

func (s *Surveyor) answerShareStates(ctx context.Context, q *wire.LagQuery, a *wire.LagAnswer) {
	var decisions errgroup.Group
	decisions.SetLimit(atOnce)

	for i, asked := range q.ShareStates {
		if ctx.Err() != nil {
			break
		}

		decisions.Go(func() error {
			// The decision may outlive the request, whose memory the name is in.
			key := sharestate.Key{Group: strings.Clone(asked.GroupId), Topic: asked.TopicId, Partition: asked.PartitionIndex}
			state := s.cfg.Shares.Decide(ctx, key, sharestate.Summarize(key))
			a.ShareStates[i] = wire.LagAnswerShareState{
				Known:       state.Err == nil,
				StartOffset: state.Start,
				Finished:    state.Complete,
			}
			return nil
		})
	}

	_ = decisions.Wait() // a state that fails stays unknown
}

func (s *Surveyor) answerPartitions(ctx context.Context, q *wire.LagQuery, a *wire.LagAnswer) {
	if len(q.Partitions) == 0 {
		return
	}

	// If the time is too short for all partitions, it must not always be the same ones that are left out.
	first := rand.IntN(len(q.Partitions))
	scanners := make([]*scanner, len(q.Partitions))
	for n := range q.Partitions {
		i := (first + n) % len(q.Partitions)
		asked := &q.Partitions[i]

		scanners[i] = s.newScanner(asked.TopicId, asked.PartitionIndex)
		if scanners[i] != nil {
			a.Partitions[i] = answerPartition(ctx, scanners[i], asked)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, timestampTime)
	defer cancel()

	for n := range q.Partitions {
		i := (first + n) % len(q.Partitions)
		for k, ms := range slices.Backward(a.Partitions[i].Timestamps) {
			if ms == notRead {
				a.Partitions[i].Timestamps[k] = scanners[i].timestampOfKnown(ctx, q.Partitions[i].Offsets[k])
			}
		}
	}
}

// answerPartition finds out at which offsets a record is left, and reads the urgent timestamps.
func answerPartition(ctx context.Context, scan *scanner, asked *wire.LagQueryPartition) wire.LagAnswerPartition {
	a := wire.LagAnswerPartition{
		Known:        true,
		StartOffset:  scan.start,
		StableOffset: scan.stable,
		EndOffset:    scan.end,
		Timestamps:   make([]int64, len(asked.Offsets)),
	}

	// A committed record after one offset is also after all lower ones, so most partitions need one read, however many groups
	// are behind in them.
	found := false
	for k, offset := range slices.Backward(asked.Offsets) {
		_, urgent := slices.BinarySearch(asked.Urgent, offset)
		switch {
		case !found:
			a.Timestamps[k] = scan.timestamp(ctx, offset)
			found = a.Timestamps[k] >= notRead && offset <= scan.stable
		case urgent:
			a.Timestamps[k] = scan.timestampOfKnown(ctx, offset)
		default:
			a.Timestamps[k] = notRead
		}
	}

	if scan.stable < scan.end && slices.Contains(a.Timestamps, noRecord) {
		a.Open = scan.openTimestamp(ctx)
	}

	return a
}

func (s *Surveyor) answerQueues(ctx context.Context, q *wire.LagQuery, a *wire.LagAnswer) {
	var counts errgroup.Group
	counts.SetLimit(atOnce)

	for i, name := range q.Queues {
		counts.Go(func() error {
			a.Queues[i] = s.answerQueue(ctx, name)
			return nil
		})
	}

	_ = counts.Wait() // a queue says of how many partitions its numbers are
}

// answerQueue counts the jobs in the partitions of a queue that this broker leads. All records of another topic, such
// as one with dead letters, count as waiting.
func (s *Surveyor) answerQueue(ctx context.Context, name string) (a wire.LagAnswerQueue) {
	image := s.cfg.Image()
	topic := image.Topic(name)
	if topic == nil {
		return a
	}

	if !queue.IsQueue(image.Config(metadata.TopicResource, name)) {
		for index := range int32(len(topic.Partitions)) {
			if scan := s.newScanner(topic.ID, index); scan != nil {
				a.Partitions++
				a.Waiting += scan.count(ctx, 0)
			}
		}
		return a
	}

	for _, backlog := range s.cfg.Delivery.Backlogs(ctx, topic.Name) {
		scan := s.newScanner(topic.ID, backlog.Partition)
		if scan == nil {
			continue
		}

		a.Partitions++
		a.Waiting += backlog.Waiting + scan.count(ctx, backlog.Next)
		a.Running += backlog.Running
		a.GivenUp += backlog.GivenUp
	}

	return a
}
