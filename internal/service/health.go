package service

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

const (
	// healthInterval is how often a healthy service is checked, and recheckInterval the pause after a check that has failed.
	healthInterval  = 5 * time.Second
	recheckInterval = time.Second
	// healthTimeout limits a whole check.
	healthTimeout = 15 * time.Second
)

// Reason says why a service cannot do its work, in words that anybody may see.
type Reason string

// The reasons of a Problem.
const (
	Starting    Reason = "it is starting"
	Restoring   Reason = "it waits until the cluster is restored"
	Unreachable Reason = "it cannot use the cluster"
	UnsafeTopic Reason = "a topic with its state is lost or unsafe"
	Behind      Reason = "it has not caught up with its state"
	NotMember   Reason = "it cannot join its group"
	Late        Reason = "it cannot deliver delayed records on time"
	NoListener  Reason = "a listener has failed"
	Stopped     Reason = "it has stopped"
)

// Problem keeps a service from doing its work.
type Problem struct {
	Reason Reason
	// Cause has the details, which name brokers and topics. It may be nil.
	Cause error
}

// Error returns the reason and the cause.
func (p *Problem) Error() string {
	if p.Cause == nil {
		return string(p.Reason)
	}
	return string(p.Reason) + ": " + p.Cause.Error()
}

// Public returns what a client that has not logged in may know. A service without logins has no such clients.
func (p *Problem) Public() string {
	if p.Cause == nil {
		return string(p.Reason)
	}
	return string(p.Reason) + "; its log says why"
}

// Monitor keeps the health of one service, so that those who ask neither wait for the cluster nor put load on it, and
// publishes it with the service's jobs. Its methods are safe for concurrent use.
type Monitor struct {
	check  func(context.Context) *Problem
	logger *slog.Logger

	turn            chan struct{} // holds a value during a check
	checked         chan struct{} // closed after the first check
	found           chan struct{} // signals that a check has found a problem
	changed         chan struct{} // signals that the report may have changed
	problem         atomic.Pointer[Problem]
	failedListeners atomic.Int32
	stopped         atomic.Bool
}

// NewMonitor returns a monitor that calls check once it runs. check returns nil for a healthy service.
func NewMonitor(check func(context.Context) *Problem, logger *slog.Logger) *Monitor {
	m := &Monitor{
		check:   check,
		logger:  logger,
		turn:    make(chan struct{}, 1),
		checked: make(chan struct{}),
		found:   make(chan struct{}, 1),
		changed: make(chan struct{}, 1),
	}
	m.problem.Store(&Problem{Reason: Starting})
	return m
}

// Run repeats the check until ctx ends. From then on, the service counts as stopped.
func (m *Monitor) Run(ctx context.Context) {
	defer m.stopped.Store(true)

	m.Check(ctx)
	close(m.checked)

	for {
		// The services of a process check at the same instants, so that their heartbeats share a wake-up and a disk write.
		pause := cadence.Until(healthInterval)
		if m.Problem() != nil {
			pause = recheckInterval
		}

		select {
		case <-time.After(pause):
			m.Check(ctx)
		case <-m.found: // perhaps another caller's check, so the pause is too long
		case <-ctx.Done():
			return
		}
	}
}

// Check checks the service now, and logs a change.
func (m *Monitor) Check(ctx context.Context) {
	select {
	case m.turn <- struct{}{}:
		defer func() { <-m.turn }()
	case <-ctx.Done():
		return
	}

	limited, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	now := m.check(limited)
	if ctx.Err() != nil {
		return
	}

	before := m.problem.Swap(now)
	if now != nil {
		cadence.Wake(m.found)
	}
	cadence.Wake(m.changed) // also without a change, because the service may be in use by now

	switch {
	case now.failed() && (before == nil || before.Reason != now.Reason):
		m.logger.Warn("a service cannot do its work", "event", "service_unhealthy", "reason", string(now.Reason), "error", now.Cause)
	case now == nil && before.failed():
		m.logger.Info("a service works again", "event", "service_healthy")
	}
}

// Problem returns the result of the latest check, which is nil for a healthy service. It does not wait.
func (m *Monitor) Problem() *Problem {
	switch {
	case m.stopped.Load():
		return &Problem{Reason: Stopped}
	case m.failedListeners.Load() > 0:
		return &Problem{Reason: NoListener, Cause: errors.New("the event service_restarting has its error")}
	}
	return m.problem.Load()
}

// Stopped reports whether the service has been told to stop.
func (m *Monitor) Stopped() bool { return m.stopped.Load() }

// await returns Problem after the first check, or when ctx ends.
func (m *Monitor) await(ctx context.Context) *Problem {
	select {
	case <-m.checked:
	case <-ctx.Done():
	}
	return m.Problem()
}

// countFailedListeners does nothing for a nil Monitor.
func (m *Monitor) countFailedListeners(change int32) {
	if m != nil {
		m.failedListeners.Add(change)
	}
}

// failed reports whether there is a problem other than a normal start.
func (p *Problem) failed() bool { return p != nil && p.Reason != Starting }
