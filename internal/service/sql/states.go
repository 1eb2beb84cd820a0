package sql

import (
	"time"

	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/service/sql/supervisor"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/settings"
)

// maxViewDelay is how long a record may wait for a view, besides the view's commit interval.
const maxViewDelay = 12 * time.Second

// CommandTopic returns the topic that has the server's streams, tables and queries.
func (s *Service) CommandTopic() string { return catalog.Topic(s.o.Engine.ServiceID) }

// QueryStates returns how the persistent queries are doing on this server, in no order. It does not wait for the cluster.
func (s *Service) QueryStates() (states []health.QueryState) {
	for _, job := range s.jobs() {
		states = append(states, health.QueryStateOf(job))
	}
	return states
}

// Report returns a job for each persistent query, because every server runs every query.
func (s *Service) Report() (report reports.Report, used bool) {
	return reports.Report{StateTopic: s.CommandTopic(), URL: s.AdvertisedURL(), Jobs: s.jobs()}, s.log.Used()
}

func (s *Service) jobs() (jobs []reports.Job) {
	current, _ := s.o.Engine.Store.Current()
	for _, q := range current.Queries {
		jobs = append(jobs, jobOf(q, s.supervisor.StateOf(q), s.supervisor.DelayOf(q)))
	}
	return jobs
}

// jobOf leaves out the texts of failures, stalls and warnings, because they can quote records.
func jobOf(q *catalog.Query, state engine.QueryState, delay time.Duration) reports.Job {
	sink := q.Plan.Sink
	job := reports.Job{
		Kind:    reports.Query,
		Name:    q.ID,
		State:   reports.Running,
		Lag:     state.Lag,
		LagMs:   reports.UnknownLag,
		Dropped: state.Skipped + state.Late + state.Dropped,
		Members: q.Plan.Settings.Int(settings.Threads),
		Uses: reports.Uses{
			Reads:      supervisor.InputsOf(q),
			Writes:     []string{sink.Topic},
			OwnsPrefix: q.Application + "-",
			Groups:     []string{q.Group()},
		},
	}

	query := health.Query{ID: q.ID, State: state.State, Stalled: state.Stall != "", Warnings: state.Warnings}
	query.Faults.UnreadableRecords = state.Skipped
	query.Faults.LateRows = state.Late
	query.Faults.DroppedRows = state.Dropped
	query.Faults.FailedExpressions = state.Failed

	if sink.Materialized {
		job.Kind = reports.View
		job.LagMs = delay.Milliseconds()
		job.Owns = job.Writes
		job.View = &reports.ViewState{
			Name:       sink.Name,
			Building:   state.Building,
			StateBytes: state.StateBytes,
			RowErrors:  state.RowErrors,
			AgeMs:      state.Age.Milliseconds(),
		}

		query.View = health.QueryStateOf(job).View
		if !state.Building && delay > maxViewDelay+commitInterval(q) {
			query.Behind = delay
		}
		if engine.IsOld(q, state.Age) {
			query.Behind = max(query.Behind, state.Age)
		}
	}

	switch {
	case q.Paused || state.State == engine.QueryPaused:
		job.State = reports.Paused
		job.Members = 0
	case state.State == engine.QueryError:
		job.State = reports.Failed
		job.Cause = "has failed"
	default:
		job.State = query.JobState()
		job.Cause = query.Trouble()
	}
	if job.Cause != "" {
		job.Remedy = "klamm sql 'SHOW QUERIES EXTENDED'"
	}

	return job
}

// commitInterval returns the longest time between two commits of a query that has work.
func commitInterval(q *catalog.Query) time.Duration {
	longest := max(q.Plan.Settings.Int(settings.CommitInterval), q.Plan.Settings.Int(settings.BacklogCommitInterval))
	return time.Duration(longest) * time.Millisecond
}
