package converge

import (
	"context"
	"strings"

	"github.com/klamm/klamm/internal/client/impact"
	"github.com/klamm/klamm/internal/client/reports"
)

// findJobs returns the cluster's jobs without the connectors that the plan deletes. It reads them once, and only for a
// plan that changes or prunes topics.
func (p *planner) findJobs(ctx context.Context) *impact.Jobs {
	if p.jobs != nil {
		return p.jobs
	}

	p.jobs = impact.FindJobs(ctx, p.Client, p.SQLServer)
	for _, c := range p.Changes {
		if c.connector != nil && c.Action == Delete {
			p.jobs.Forget(reports.Connector, c.connector.name)
		}
	}
	return p.jobs
}

// addImpacts says how many records the changes of topics delete, and which jobs they concern.
func (p *planner) addImpacts(ctx context.Context) error {
	var planned []*Change
	var changes []impact.Change
	for _, c := range p.Changes {
		switch {
		case c.Action == Create || c.Kind != "topic" && c.Kind != "queue":
			continue
		case c.Action == Delete:
			changes = append(changes, impact.Change{Topic: c.Name, Deletes: true})
		default:
			want := p.want.Topics[c.Name]
			change := p.topicChange(c.Name, want.Configs)
			change.From, change.To = int(p.state.Topics[c.Name].Partitions), int(want.Partitions)
			changes = append(changes, change)
		}
		planned = append(planned, c)
	}
	if len(changes) == 0 {
		return nil
	}

	jobs := p.findJobs(ctx)
	concernsJobs := false
	for n, i := range impact.Of(ctx, p.Client, jobs, changes) {
		if i.Expired > 0 {
			planned[n].Loss = i.LossText()
		}
		if i.StrandsKeys {
			planned[n].Loss = strings.TrimPrefix(planned[n].Loss+"; "+impact.StrandedKeys, "; ")
			planned[n].Confirm = planned[n].Name
			p.Warnings = append(p.Warnings, "topic "+i.Topic+" is compacted; "+impact.ReplayAdvice(i.Topic))
		}
		if i.Disorder != "" {
			planned[n].Loss = strings.TrimPrefix(planned[n].Loss+"; "+i.Disorder, "; ")
			planned[n].Confirm = planned[n].Name
		}
		p.Warnings = append(p.Warnings, i.JobWarnings()...)
		concernsJobs = concernsJobs || i.Loss != "" || changes[n].Grows()
	}

	if concernsJobs {
		p.Warnings = append(p.Warnings, jobs.Notes()...)
	}
	return nil
}
