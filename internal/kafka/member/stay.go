package member

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/backoff"
)

const (
	// StaySession is how long a group waits for a member of Stay that has died. Brokers allow no less by default.
	StaySession = 6 * time.Second

	stayHeartbeat  = 2 * time.Second
	stayFirstRetry = 50 * time.Millisecond
	// stayJoinTimeout allows for a rebalance that waits for a dead member, and for one more.
	stayJoinTimeout = 2*StaySession + 5*time.Second
)

// Stay is a membership for work that two members can safely do at the same time for a moment. A member keeps its assignment
// during a rebalance, and while it cannot reach the coordinator.
type Stay struct {
	// Options need no timeouts.
	Options
	// Name is the client id if a restart keeps it and no other member has it, or "".
	Name string
	// Metadata returns what the member tells the leader. It may be nil.
	Metadata func() []byte
	// HasChanged reports whether the member should join again, to tell the leader something new. It may be nil.
	HasChanged func() bool
	// Assigned gets each assignment, and nil when the member has lost its own.
	Assigned func(assignment []byte)
	// Report gets the reason why this is not a member, or nil.
	Report func(error)
}

// Run takes part in the group until ctx ends.
func (s Stay) Run(ctx context.Context, cl *kgo.Client) {
	s.SessionTimeout, s.RebalanceTimeout = StaySession, StaySession
	coordinator := NewCoordinator(cl, s.Group)
	m := NewClassic(coordinator, s.Options)

	retry := backoff.New(stayFirstRetry, stayHeartbeat)
	for ctx.Err() == nil {
		err := s.join(ctx, m)
		for err == nil {
			retry.Reset()
			s.Report(nil)
			err = heartbeat(ctx, m)
			if err == nil && s.HasChanged != nil && s.HasChanged() {
				err = kerr.RebalanceInProgress
			}
		}

		switch {
		case MustRejoin(err), ctx.Err() != nil:
		case errors.Is(err, kerr.UnknownMemberID):
			s.Assigned(nil)
			m.Reset()
		default:
			coordinator.Forget()
			if retry.Last() >= stayHeartbeat { // longer than the election of a coordinator takes
				s.Report(err)
			}
			backoff.Sleep(ctx, retry.Next())
		}
	}

	s.Assigned(nil)

	leaving, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_ = m.Leave(leaving) // otherwise its session expires
}

func (s Stay) join(ctx context.Context, m *Classic) error {
	ctx, cancel := context.WithTimeout(ctx, stayJoinTimeout)
	defer cancel()

	if id, _ := m.Identity(); id == "" && s.Name != "" {
		_ = m.RemovePredecessor(ctx, s.Name) // otherwise its session expires
	}

	var metadata []byte
	if s.Metadata != nil {
		metadata = s.Metadata()
	}

	joined, err := m.Join(ctx, metadata)
	if err == nil {
		s.Assigned(joined.Assignment)
	}
	return err
}

// heartbeat waits for the time of the next heartbeat, and sends it.
func heartbeat(ctx context.Context, m *Classic) error {
	if !backoff.Sleep(ctx, stayHeartbeat) {
		return ctx.Err()
	}

	ctx, cancel := context.WithTimeout(ctx, stayHeartbeat)
	defer cancel()
	return m.Heartbeat(ctx)
}
