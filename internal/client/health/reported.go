package health

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reports"
)

// allowReports is the remedy for a service that runs, and has no report.
const allowReports = "let the service's user create and write topic " + reports.Topic + ", and let yours read it"

// reported is what the services have published.
type reported struct {
	current []reports.Report
	// doubtful are the reports that are stale, incomplete or unreadable.
	doubtful []reports.Report
	err      error
	// isAbsent says that the topic does not exist, or that the user may not describe it.
	isAbsent bool
}

// readReports asks for the topic only if the user can see it, because brokers log each refusal. watch may be nil.
func (s *Cluster) readReports(ctx context.Context, cl *client.Client, watch *reports.Watch) (r reported) {
	if !s.Topics.Has(reports.Topic) {
		return reported{isAbsent: true}
	}

	read := reports.Read
	if watch != nil {
		read = watch.Read
	}

	var all []reports.Report
	all, r.err = read(ctx, cl)
	for _, report := range all {
		if report.Unknown == "" {
			r.current = append(r.current, report)
		} else {
			r.doubtful = append(r.doubtful, report)
		}
	}

	return r
}

// covers reports whether an instance with some state topic has a current report.
func (r reported) covers(stateTopic string) bool {
	has := func(report reports.Report) bool { return report.StateTopic == stateTopic }
	return stateTopic != "" && slices.ContainsFunc(r.current, has)
}

// jobs returns the jobs of some kinds in the current reports.
func (r reported) jobs(kinds ...reports.Kind) (jobs []reports.Job) {
	for _, report := range r.current {
		for _, job := range report.Jobs {
			if slices.Contains(kinds, job.Kind) {
				jobs = append(jobs, job)
			}
		}
	}
	return jobs
}

// gap returns why the state of a job of some kinds is not known, or nil.
func (r reported) gap(kinds ...reports.Kind) *gap {
	for _, job := range r.jobs(kinds...) {
		if job.State == reports.Unknown {
			return unreadable(job)
		}
	}

	// The instances that share a state topic take over each other's jobs, and know which of them still exist.
	for _, report := range r.doubtful {
		i := slices.IndexFunc(report.Jobs, func(job reports.Job) bool { return slices.Contains(kinds, job.Kind) })
		if i >= 0 && !r.covers(report.StateTopic) {
			h := healthOf(report)
			what := fmt.Sprintf("%s has no current report; %s", report.Jobs[i].Title(), h.describe())
			return &gap{what: what, try: h.try}
		}
	}

	return nil
}

// unreported returns the gap for a report that is missing. what blames the service, which only holds if the user can read
// the reports.
func (r reported) unreported(what string) *gap {
	if r.err != nil {
		return unreadableTopic(reports.Topic, r.err)
	}
	if r.isAbsent {
		what += "; or you may not see topic " + reports.Topic
	}

	return &gap{what: what, try: allowReports}
}

// upgradeReader is the remedy for a report that cannot be read.
const upgradeReader = "use the service's release of klamm; or delete topic " + reports.Topic + ", which the services create again"

// healthOf returns what a report says about its instance.
func healthOf(report reports.Report) serviceHealth {
	h := serviceHealth{
		Name:    report.Service,
		Problem: report.Problem,
		Unknown: report.Starting,
		Topic:   report.StateTopic,
		place:   "on " + cmp.Or(report.Instance, "an unknown host"),
	}

	if report.Unknown != "" {
		h.Problem = report.Unknown
		h.Unknown = true
		h.try = upgradeReader
	}
	if report.Silent {
		h.try = fmt.Sprintf("if it runs, let its user write topic %s, or look at its log; otherwise start it again; "+
			"if it is gone for good, it is forgotten within %s", reports.Topic, humanize.Duration(2*reports.ForgetAfter))
	}

	// The kinds that are left have no check that reads their reports.
	checked := []reports.Kind{reports.Connector, reports.Query, reports.View, reports.Delay}
	for _, job := range report.Jobs {
		if h.Problem == "" && job.State == reports.Unknown && !slices.Contains(checked, job.Kind) {
			h.Problem = job.Title() + " " + job.Cause
			h.Unknown = true
			h.try = upgradeReader
		}
	}

	return h
}

// gap is what a check could not find out.
type gap struct{ what, try string }

// unreadable returns the gap for a job in the state Unknown.
func unreadable(job reports.Job) *gap {
	return &gap{what: job.Title() + " " + job.Cause, try: upgradeReader}
}

// unreadableTopic returns the gap for a service's topic that cannot be read.
func unreadableTopic(topic string, err error) *gap {
	g := &gap{what: fmt.Sprintf("topic %s cannot be read: %s", topic, ErrorText(err))}
	if failure.From(err).Code == failure.CodeAuth {
		g.try = "let your user read topic " + topic
	}

	return g
}

// gapOf returns nil for a nil error.
func gapOf(err error) *gap {
	if err == nil {
		return nil
	}
	return &gap{what: err.Error()}
}

func (g *gap) result(check string) Result { return Result{check, statusUnknown, g.what, g.try} }
