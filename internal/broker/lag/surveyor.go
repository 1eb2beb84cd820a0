// Package lag finds out how far the groups that a broker coordinates are behind, and which of them are stuck. It also counts the
// jobs of queues. Metrics and health checks read the result, and nothing runs unless one of them asks.
//
// A survey copies the committed offsets from the coordinator, and sends one query to each broker that leads some of their
// partitions. Groups at the same offset share an entry. The leader answers with the bounds of each partition, and with the
// timestamp of the first record at each offset. Markers and aborted records do not count, because a consumer never commits
// past them. Share groups need a query before that, to the brokers that keep their start offsets.
//
// What a broker does not answer in time stays unknown. It never counts as no lag.
package lag

import (
	"context"
	"sync/atomic"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/delivery"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/foundation/wall"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Config is what a Surveyor needs. Every field must be set.
type Config struct {
	NodeID   int32
	Replicas *replica.Set
	Groups   *coordinator.Groups
	Shares   *coordinator.Shares
	Delivery *delivery.Set
	// Image returns the cluster as this broker knows it.
	Image func() *metadata.Image
	// Send makes a request to another broker.
	Send func(ctx context.Context, node int32, q wire.Message) (wire.Message, error)
	// Clock is the machine's wall clock.
	Clock wall.Clock
}

// Surveyor makes the surveys of this broker, and answers the queries of others. Its methods are safe for concurrent use.
type Surveyor struct {
	cfg    Config
	groups *sharedSurvey[*Groups]
	queues *sharedSurvey[[]Queue]
	scans  scanCache
	// These belong to the survey of the groups that is running.
	suspects  suspects
	baselines baselines
}

// New returns a Surveyor. It starts nothing.
func New(cfg Config) *Surveyor {
	s := &Surveyor{cfg: cfg}
	s.groups = newSharedSurvey(s.surveyGroups)
	s.queues = newSharedSurvey(s.surveyQueues)

	return s
}

// Groups surveys the groups that this broker coordinates. Callers share the result, and must not change it.
// It fails only if ctx ends.
func (s *Surveyor) Groups(ctx context.Context) (*Groups, error) { return s.groups.get(ctx) }

// Queues counts the jobs of some queues. Each queue of the cluster belongs to one broker, the leader of its first partition that
// has one. Callers share the result, and must not change it. It fails only if ctx ends.
func (s *Surveyor) Queues(ctx context.Context) ([]Queue, error) { return s.queues.get(ctx) }

// sharedSurvey runs one survey at a time, so that any number of callers cost no more than one that asks all the time.
type sharedSurvey[T any] struct {
	survey  func(context.Context) T
	begun   atomic.Uint64 // how many surveys have begun
	callers atomic.Int64

	// turn holds a token, which is needed to run a survey and for the fields below.
	turn   chan struct{}
	last   T
	number uint64 // of last, counted from 1; 0 if there is none
}

func newSharedSurvey[T any](survey func(context.Context) T) *sharedSurvey[T] {
	s := &sharedSurvey[T]{survey: survey, turn: make(chan struct{}, 1)}
	s.turn <- struct{}{}

	return s
}

// get returns the result of a survey that began after this call, so that it covers the caller's own commits and records.
func (s *sharedSurvey[T]) get(ctx context.Context) (result T, err error) {
	var none T
	earlier := s.begun.Load()

	s.callers.Add(1)
	select {
	case <-s.turn:
	case <-ctx.Done():
		s.callers.Add(-1)
		return none, ctx.Err()
	}

	defer func() {
		if s.callers.Add(-1) == 0 { // a survey of a million offsets must not stay in the memory of an idle node
			s.last, s.number = none, 0
		}
		s.turn <- struct{}{}
	}()

	if s.number > earlier {
		return s.last, nil
	}

	number := s.begun.Add(1)
	result = s.survey(ctx)
	if ctx.Err() != nil { // the survey was cut short, which is no reason to tell other callers less
		return none, ctx.Err()
	}

	s.last, s.number = result, number
	return result, nil
}
