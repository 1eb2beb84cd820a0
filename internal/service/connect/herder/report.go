package herder

import (
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/service/connect/store"
)

const keyDeadLetters = "errors.deadletterqueue.topic.name"

// Report returns a job for each connector that has a part on this worker. It leaves out the traces, because they can
// quote records.
func (h *Herder) Report() (report reports.Report, used bool) {
	if h.o.Mode != Standalone {
		report.StateTopic = h.o.Worker.Topic("config").Name
		report.OtherTopics = []string{h.o.Worker.Topic("offset").Name, h.o.Worker.Topic("status").Name}
	}
	used = h.configs.Used()

	h.mu.Lock()
	defer h.mu.Unlock()

	parts := map[string][]*runner{}
	for _, job := range slices.SortedFunc(maps.Keys(h.runners), store.Job.Compare) {
		parts[job.Connector] = append(parts[job.Connector], h.runners[job])
	}
	for _, runners := range parts {
		report.Jobs = append(report.Jobs, h.jobOf(runners))
	}

	return report, used
}

// jobOf sums up the runners of one connector. The lag of a sink is its group's, which the brokers know.
func (h *Herder) jobOf(runners []*runner) reports.Job {
	c := runners[0].connector
	job := reports.Job{
		Kind:  reports.Connector,
		Name:  c.Name,
		State: reports.Running,
		Lag:   reports.UnknownLag,
		LagMs: reports.UnknownLag,
		Uses:  reports.ConnectorUses(c.Name, c.Config, h.statuses.Topics(c.Name)),
	}
	job.Buffers = h.keeperOf(c) != nil

	for _, r := range runners {
		job.Tasks = append(job.Tasks, r.job.Task)
		job.State = reports.Worse(job.State, stateOf(r.currentStatus()))
		job.Dropped += r.dropped.Load()
	}

	switch {
	case job.State == reports.Failed:
		job.Cause = "has failed"
	case job.State == reports.Retrying:
		job.Cause = "is retrying after an error"
	case job.State == reports.Paused && c.PausedByRestore:
		job.Cause = "is paused since the cluster was restored"
	case job.State != reports.Paused && job.Dropped > 0:
		job.Cause = "has skipped " + humanize.Count(job.Dropped, "bad record")
	}
	if job.Cause != "" {
		job.Remedy = "klamm connect status " + humanize.Quote(c.Name)
	}

	return job
}

func stateOf(status store.Status) reports.State {
	switch status.State {
	case store.StateFailed:
		return reports.Failed
	case store.StatePaused, store.StateStopped:
		return reports.Paused
	case store.StateRunning:
		if status.Trace != "" {
			return reports.Retrying
		}
		return reports.Running
	}
	return reports.Starting
}
