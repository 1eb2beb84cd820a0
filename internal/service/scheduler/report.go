package scheduler

import (
	"time"

	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// Report returns a job for each delay topic, also for those that another scheduler serves at the moment.
func (s *Service) Report() (report reports.Report, used bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, w := range s.workers {
		report.Jobs = append(report.Jobs, w.job())
	}
	return report, len(report.Jobs) > 0
}

// job counts as its lag only the time since the next record was due, because pending records are not late.
func (w *worker) job() reports.Job {
	job := reports.Job{
		Kind:  reports.Delay,
		Name:  w.topic.Name,
		State: reports.Running,
		Lag:   reports.UnknownLag,
		Uses: reports.Uses{
			Reads:  []string{w.topic.Name},
			Writes: []string{w.topic.Target},
			Groups: []string{delay.Group(w.topic.Name)},
		},
	}

	w.mu.Lock()
	nextDue := w.current.nextDue
	w.mu.Unlock()
	if nextDue != 0 {
		job.LagMs = max(w.now().UnixMilli()-nextDue, 0)
	}

	if w.problem() != nil {
		job.State = reports.Retrying
		job.Cause = "cannot deliver its records on time"
		job.Remedy = delays.FindStall
	}
	if late := time.Duration(job.LagMs) * time.Millisecond; late > delays.StalledAfter {
		job.State = reports.Failed
		job.Cause = "has had a record due for " + humanize.Duration(late.Round(time.Second))
	}

	return job
}
