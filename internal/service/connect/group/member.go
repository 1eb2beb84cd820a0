// Package group spreads connectors and tasks over the workers of a cluster. The workers form a classic group of protocol type
// "connect", which works on any broker, and rebalance incrementally (KIP-415). Their protocol has its own name, so the broker
// refuses a group that mixes them with Java's workers.
package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/member"
	"github.com/klamm/klamm/internal/service/connect/store"
)

const (
	protocolType = "connect"
	// protocol names the version of report and plan.
	protocol     = "klamm-v1"
	retryDelay   = 250 * time.Millisecond
	leaveTimeout = 2 * time.Second
)

// ErrMixed says that the group has other members than workers of this kind.
var ErrMixed = errors.New("the group has Java workers or consumers; stop them all first. " +
	"Klamm's worker runs Java plugins too; to keep Java's workers beside it, choose another group.id and other storage topics")

// Worker runs the jobs of a member.
type Worker interface {
	// Jobs returns all jobs of the cluster, including the latest changes.
	Jobs(ctx context.Context) ([]store.Job, error)
	// Assign sets the jobs to run. It does not wait for them to start or stop.
	Assign(generation int32, jobs []store.Job)
	// Running returns the jobs that have not stopped yet.
	Running() []store.Job
	// Unavailable reports why the worker is not a member.
	Unavailable(err error)
}

// Topics name the internal topics of a cluster of workers.
type Topics struct {
	// Config has the connectors, and Status their states.
	Config string `json:"config"`
	Status string `json:"status"`
}

// Options configure a Member.
type Options struct {
	// Group is the group's id.
	Group string
	// Topics are published in the member's metadata.
	Topics Topics
	// SessionTimeout is how long a silent member stays in the group.
	SessionTimeout time.Duration
	// HeartbeatInterval is the time between two heartbeats.
	HeartbeatInterval time.Duration
	// RebalanceTimeout is how long a rebalance waits for a member.
	RebalanceTimeout time.Duration
	// MaxDelay is how long the tasks of a worker that has left wait for it to return.
	MaxDelay time.Duration
	// Logger receives the results of rebalances.
	Logger *slog.Logger
}

// Member is one worker's membership.
type Member struct {
	o       Options
	classic *member.Classic
	worker  Worker
	pokes   chan struct{}

	// Only Run uses what follows.
	generation int32 // of plan; 0 without one
	plan       plan
	planned    time.Time
	assigned   []store.Job
}

// NewMember returns a member that joins when Run is called.
func NewMember(o Options, cl *client.Client, worker Worker) *Member {
	m := &Member{o: o, worker: worker, pokes: make(chan struct{}, 1)}
	m.classic = member.NewClassic(cl, member.Options{
		Group:            o.Group,
		ProtocolType:     protocolType,
		Protocol:         protocol,
		SessionTimeout:   o.SessionTimeout,
		RebalanceTimeout: o.RebalanceTimeout,
		Assign:           m.lead,
	})

	return m
}

// Poke tells the member that the cluster's jobs have changed, or that one of its own has stopped.
func (m *Member) Poke() {
	select {
	case m.pokes <- struct{}{}:
	default:
	}
}

// Run stays in the group until ctx ends, and then leaves it. The caller stops its jobs first.
func (m *Member) Run(ctx context.Context) {
	defer m.leave(ctx)
	contact := time.Now()
	for ctx.Err() == nil {
		err := m.join(ctx)
		if err == nil {
			contact, err = m.heartbeat(ctx)
		}
		switch {
		case err == nil, ctx.Err() != nil, member.MustRejoin(err):
			continue
		case errors.Is(err, kerr.UnknownMemberID):
			m.classic.Reset()
			m.lose(err)
		case errors.Is(err, kerr.InconsistentGroupProtocol):
			m.lose(ErrMixed)
		case m.generation == 0 || time.Since(contact) > m.o.SessionTimeout:
			m.lose(err)
		}
		client.Sleep(ctx, retryDelay)
	}
}

// lose stops all jobs, because other workers may have them by now.
func (m *Member) lose(reason error) {
	m.generation, m.plan, m.assigned = 0, plan{}, nil
	m.worker.Unavailable(fmt.Errorf("group %s: %w", m.o.Group, reason))
}

func (m *Member) join(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, m.o.RebalanceTimeout+m.o.SessionTimeout)
	defer cancel()
	r := report{Generation: m.generation, Running: slices.Concat(m.assigned, m.worker.Running()), Plan: m.plan}
	r.Topics = m.o.Topics
	r.Plan.DelayMillis = max(0, m.plan.DelayMillis-time.Since(m.planned).Milliseconds())
	slices.SortStableFunc(r.Running, store.Job.Compare)
	r.Running = slices.Compact(r.Running)
	metadata, _ := json.Marshal(r) // only strings and numbers

	joined, err := m.classic.Join(ctx, metadata)
	if err != nil {
		return err
	}

	return m.follow(joined)
}

// follow runs the jobs that the leader's plan gives to this member.
func (m *Member) follow(joined member.Joined) error {
	var p plan
	if err := json.Unmarshal(joined.Assignment, &p); err != nil {
		return fmt.Errorf("the leader's assignment is invalid: %w", err)
	}
	m.generation, m.plan, m.planned, m.assigned = joined.Generation, p, time.Now(), nil
	for _, s := range p.Slots {
		if s.Owner == m.id() && s.From == "" {
			m.assigned = append(m.assigned, s.Job)
		}
	}
	m.o.Logger.Info("joined the group of workers", "event", "connect_rebalanced",
		"generation", m.generation, "leader", joined.Leader, "jobs", len(m.assigned), "delay_ms", p.DelayMillis)
	m.worker.Assign(m.generation, m.assigned)
	return nil
}

func (m *Member) lead(ctx context.Context, members []member.Peer) (map[string][]byte, error) {
	jobs, err := m.worker.Jobs(ctx)
	if err != nil {
		return nil, err
	}
	reports := map[string]report{m.id(): {}}
	for _, peer := range members {
		var r report
		if err := json.Unmarshal(peer.Metadata, &r); err != nil {
			return nil, fmt.Errorf("the metadata of member %s is invalid: %w", peer.ID, err)
		}
		reports[peer.ID] = r
	}
	encoded, _ := json.Marshal(assign(jobs, reports, m.o.MaxDelay)) // only strings and numbers

	plans := map[string][]byte{}
	for _, peer := range members {
		plans[peer.ID] = encoded
	}

	return plans, nil
}

// heartbeat returns when the member has to join again, with the last time at which the coordinator knew it.
func (m *Member) heartbeat(ctx context.Context) (contact time.Time, err error) {
	ticker := time.NewTicker(m.o.HeartbeatInterval)
	defer ticker.Stop()
	var delayed <-chan time.Time
	if m.plan.DelayMillis > 0 {
		delayed = time.After(time.Duration(m.plan.DelayMillis) * time.Millisecond)
	}
	contact = time.Now()
	for check := true; ; {
		if check {
			outdated, err := m.outdated(ctx)
			if outdated {
				return contact, nil
			}
			check = err != nil
		}
		select {
		case <-ctx.Done():
			return contact, nil
		case <-delayed:
			return contact, nil
		case <-m.pokes:
			check = true
		case <-ticker.C:
			sent := time.Now()
			switch err := m.beat(ctx, contact.Add(m.o.SessionTimeout)); {
			case err == nil:
				contact = sent
			case errors.Is(err, kerr.RebalanceInProgress):
				return sent, err
			case errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.IllegalGeneration), time.Since(contact) >= m.o.SessionTimeout:
				return contact, err
			}
		}
	}
}

func (m *Member) beat(ctx context.Context, deadline time.Time) error {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	return m.classic.Heartbeat(ctx)
}

// outdated reports whether the plan needs another round: the member has stopped what it had to hand over, or the jobs have changed.
func (m *Member) outdated(ctx context.Context) (bool, error) {
	running := m.worker.Running()
	planned := make(map[store.Job]bool, len(m.plan.Slots))
	var released, releasing bool
	for _, s := range m.plan.Slots {
		planned[s.Job] = true
		if s.From == m.id() {
			released, releasing = true, releasing || slices.Contains(running, s.Job)
		}
	}
	if released && !releasing {
		return true, nil
	}
	ctx, cancel := context.WithTimeout(ctx, m.o.HeartbeatInterval)
	defer cancel()
	jobs, err := m.worker.Jobs(ctx)
	if err != nil {
		return false, err
	}
	return len(jobs) != len(planned) || slices.ContainsFunc(jobs, func(job store.Job) bool { return !planned[job] }), nil
}

func (m *Member) leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
	defer cancel()

	_ = m.classic.Leave(ctx) // otherwise the session expires
}

func (m *Member) id() string {
	id, _ := m.classic.Identity()
	return id
}
