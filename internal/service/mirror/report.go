package mirror

import (
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reports"
)

// jobStates translates the states of mirrors. A mirror in another state runs.
var jobStates = map[string]reports.State{
	mirrors.StateStarting: reports.Starting,
	mirrors.StatePaused:   reports.Paused,
	mirrors.StateWaiting:  reports.Retrying,
	mirrors.StateStopped:  reports.Failed,
}

// Report returns a job for each mirror whose reconciler this instance has.
func (s *Service) Report() (report reports.Report, used bool) {
	return reports.Report{StateTopic: mirrors.StateTopic, Jobs: client.Map(s.describeOwn(), jobOf)}, s.log.Used()
}

// jobOf only counts the problems, because their texts name the source's brokers and users.
func jobOf(d *mirrors.Description) reports.Job {
	job := reports.Job{
		Kind:  reports.Mirror,
		Name:  d.Name,
		State: reports.Worse(reports.Running, jobStates[d.State]),
		Lag:   reports.UnknownLag,
		LagMs: d.Seconds * 1000,
	}
	if d.Offsets != nil {
		job.Lag = *d.Offsets
	}
	if problems := d.Problems(); len(problems) > 0 {
		job.Cause = "has " + humanize.Count(len(problems), "problem")
		job.Remedy = "klamm mirror describe " + d.Name
	}

	for _, t := range d.Topics {
		switch {
		case t.State == mirrors.StatePromoted:
		case t.Reversed:
			job.Reads = append(job.Reads, t.Name)
		default:
			job.Owns = append(job.Owns, t.Name)
		}
	}

	return job
}
