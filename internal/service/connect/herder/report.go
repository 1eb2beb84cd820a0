package herder

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/service/connect/store"
)

const keyDeadLetters = "errors.deadletterqueue.topic.name"

// Report returns a job for each connector of which this worker has a part. It leaves out the traces, because they can
// quote records.
func (h *Herder) Report() (report reports.Report, used bool) {
	if h.o.Mode != Standalone {
		report.StateTopic = h.o.Worker.Topic("config").Name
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
		Uses:  usesOf(c, h.statuses.Topics(c.Name)),
	}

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

// usesOf reads the configuration with its references unresolved, so it reveals no secret. tracked are the topics that the
// connector has used so far.
func usesOf(c store.Connector, tracked []string) reports.Uses {
	value := func(key string) string { return strings.TrimSpace(c.Config[key]) }
	if value("topics") == "" && value("topics.regex") == "" {
		return reports.Uses{Writes: tracked}
	}

	return reports.Uses{
		Reads:        config.SplitList(value("topics")),
		ReadsPattern: value("topics.regex"),
		Writes:       config.SplitList(value(keyDeadLetters)),
		Groups:       []string{cmp.Or(value("consumer.override.group.id"), "connect-"+c.Name)},
	}
}
