package service

import (
	"context"
	"log/slog"
	"time"

	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
)

const (
	// publishTimeout limits one write of a report, and stopTimeout how long the last one may delay a stop.
	publishTimeout = 5 * time.Second
	stopTimeout    = 2 * time.Second
	// publishPause is the least time between two writes, so that a job that flaps cannot flood the topic.
	publishPause = 100 * time.Millisecond
	// The pause after a refusal doubles between these, because brokers log each one.
	minRefusalPause = 5 * time.Second
	maxRefusalPause = 10 * time.Minute
	// failuresBeforeWarning keeps a change of leader out of the log.
	failuresBeforeWarning = 5
)

// Describe returns the state topic and the jobs of a service, without waiting for the cluster. used is false while the
// service has neither state nor jobs.
type Describe func() (report reports.Report, used bool)

// Publish writes the service's health and jobs until ctx ends: each change, and a heartbeat. It needs Run. While the service is
// unused, it does not connect and sets no timer. Whatever goes wrong here, the service keeps working.
func (m *Monitor) Publish(ctx context.Context, writer *reports.Writer, describe Describe) {
	p := &publisher{writer: writer, logger: m.logger, refusals: backoff.New(minRefusalPause, maxRefusalPause)}
	defer writer.Close()

	// A write outlasts ctx a little. Otherwise an instance that stops in good order would look like one that has died.
	writing, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stopTimeout, cancel) })()
	defer p.withdraw(writing)

	var heartbeat <-chan time.Time
	for {
		select {
		case <-m.changed:
		case <-heartbeat:
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return
		}

		report, used := m.report(describe)
		if !used {
			p.withdraw(writing)
			heartbeat = nil
			continue
		}

		pause := p.publish(writing, report)
		heartbeat = time.After(time.Until(writer.Deadline())) // only a check that hangs comes later
		backoff.Sleep(ctx, pause)
	}
}

// JobsChanged makes Publish look at the jobs now, instead of with its next heartbeat. It does not wait, and does nothing for a
// nil Monitor.
func (m *Monitor) JobsChanged() {
	if m != nil {
		cadence.Wake(m.changed)
	}
}

// report adds the result of the latest check to a service's description.
func (m *Monitor) report(describe Describe) (report reports.Report, used bool) {
	report, used = describe()

	problem := m.Problem()
	if problem == nil {
		return report, used
	}

	report.Problem = problem.Error()
	report.Starting = problem.Reason == Starting

	// A service that has lost its state may have started without any.
	return report, used || problem.Reason == UnsafeTopic
}

// publisher writes reports, and logs when that stops or starts to work.
type publisher struct {
	writer   *reports.Writer
	logger   *slog.Logger
	refusals backoff.Backoff

	published bool // the topic has a report that is not withdrawn
	failures  int  // in a row
	logged    bool // the log says that reports fail
}

// publish returns how long to wait at least before the next call.
func (p *publisher) publish(ctx context.Context, report reports.Report) (pause time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()

	err := p.writer.Write(ctx, report)
	if err == nil {
		if p.logged {
			p.logger.Info("a service reports its jobs again", "event", "service_reporting")
		}

		p.published = true
		p.failures = 0
		p.logged = false
		p.refusals.Reset()
		return publishPause
	}

	p.failures++
	if reports.IsRefusal(err) {
		// This is no warning, because ACLs that were made for an earlier release are not wrong.
		p.logOnce(slog.LevelInfo, err, "let its user create and write topic "+reports.Topic)
		return p.refusals.Next()
	}

	if p.failures >= failuresBeforeWarning {
		p.logOnce(slog.LevelWarn, err, "klamm topic describe "+reports.Topic)
	}
	return recheckInterval
}

func (p *publisher) logOnce(level slog.Level, err error, remedy string) {
	if !p.logged {
		p.logger.Log(context.Background(), level, "a service cannot report its jobs, so health knows less about them",
			"event", "service_not_reporting", "error", err, "try", remedy)
	}
	p.logged = true
}

// withdraw tells readers not to wait for further heartbeats.
func (p *publisher) withdraw(ctx context.Context) {
	if !p.published {
		return
	}
	p.published = false

	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	_ = p.writer.Stop(ctx) // readers then see a silent instance, until it starts again or is forgotten
}
