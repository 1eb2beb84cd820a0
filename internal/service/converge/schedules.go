package converge

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/schedules"
	"github.com/klamm/klamm/internal/protocol/recurring"
	"github.com/klamm/klamm/internal/security/auth"
)

// kindSchedule is the kind of a change whose name is QUEUE/NAME.
const kindSchedule = "schedule"

// planSchedules adds and changes schedules. It leaves a queue without the key schedules alone, because programs add them too.
func (p *planner) planSchedules(ctx context.Context) error {
	p.schedules = map[string]map[string]schedules.Definition{}
	for _, queue := range sortedKeys(p.files.Queues) {
		want := p.files.Queues[queue].Schedules
		if want == nil {
			continue
		}

		if has(p.state.Topics, queues.DelayTopic(queue)) {
			have, err := schedules.Definitions(ctx, p.Client, queue)
			if !p.check(p.files.Place(manifest.Queues, queue, ""), err) {
				continue
			}
			p.schedules[queue] = have
		}

		for _, name := range sortedKeys(want) {
			p.planSchedule(ctx, queue, name, want[name])
		}
	}
	return nil
}

func (p *planner) planSchedule(ctx context.Context, queue, name string, want schedules.Definition) {
	have, exists := p.schedules[queue][name]
	if exists && have.Equal(want) {
		return
	}

	change := &Change{Action: Create, Kind: kindSchedule, Name: queue + "/" + name, Details: differences(nil, timesOf(want))}
	if exists {
		change.Action = Update
		change.Details = differences(timesOf(have), timesOf(want))
		if !have.SameJob(want) { // a plan does not show the job, since it often ends up in a log
			change.Details = append(change.Details, "its job changes")
		}
	}

	p.check(p.files.Place(manifest.Queues, queue, manifest.ScheduleKey(name)), p.checkSchedulable(ctx, queue))
	p.add(change, func(ctx context.Context) error { return schedules.Put(ctx, p.Client, queue, name, want) })
}

func timesOf(d schedules.Definition) map[string]string {
	return map[string]string{"cron": recurring.Normalize(d.Cron), "zone": d.Zone}
}

// checkSchedulable stands in for a dry run, which Produce lacks.
func (p *planner) checkSchedulable(ctx context.Context, queue string) error {
	topic := queues.DelayTopic(queue)
	if p.CompareOnly {
		return nil
	}
	if mirror := mirrorOf(p.state.Topics[topic]); mirror != "" {
		return failure.Invalid("mirror %s writes the schedules of queue %s; change them in its source", mirror, queue)
	}

	right := auth.Right{Operation: auth.Write, Resource: auth.Topic, Name: topic}
	if lacks, _ := acls.Lacks(ctx, p.Client, right); lacks { // if that is unknown, the brokers decide later
		return failure.Invalid("changing the schedules of queue %s needs the right write on topic %s", queue, topic)
	}
	return schedules.CheckCluster(ctx, p.Client)
}

// pruneSchedules removes the schedules that a queue's key schedules does not have.
func (p *planner) pruneSchedules(ctx context.Context) {
	for _, queue := range sortedKeys(p.schedules) {
		var extra []string
		for _, name := range sortedKeys(p.schedules[queue]) {
			if !has(p.files.Queues[queue].Schedules, name) {
				extra = append(extra, name)
			}
		}

		if len(extra) == 0 {
			continue
		}
		if !p.Prune.match(queue) {
			p.warn("queue %s has schedules that the files lack, and only pruning removes them: %s", queue, humanize.List(extra))
			continue
		}

		p.check(p.files.Place(manifest.Queues, queue, ""), p.checkSchedulable(ctx, queue))
		for _, name := range extra {
			p.add(deletion(kindSchedule, queue+"/"+name, "its future runs"), func(ctx context.Context) error {
				return schedules.Put(ctx, p.Client, queue, name, schedules.Definition{Cron: recurring.Never})
			})
		}
	}
}

// schedules adds the schedules to the exported queues. A queue without the key keeps those that it has, so an export that
// lacks some is safe to apply.
func (e *exporter) schedules(ctx context.Context) error {
	var hidden []string
	for _, name := range sortedKeys(e.out.Queues) {
		q := e.out.Queues[name]
		right := auth.Right{Operation: auth.Read, Resource: auth.Topic, Name: queues.DelayTopic(name)}
		if lacks, _ := acls.Lacks(ctx, e.Client, right); lacks { // brokers would log the refusal
			hidden = append(hidden, name)
			continue
		}

		var err error
		q.Schedules, err = schedules.Definitions(ctx, e.Client, name)
		if isCode(err, failure.CodeAuth) {
			hidden = append(hidden, name)
		} else {
			e.lacks(err)
		}
		e.out.Queues[name] = q
	}

	if len(hidden) > 0 {
		e.out.Warnings = append(e.out.Warnings,
			fmt.Sprintf("any schedules of %s are left out, because this user may not read their jobs", humanize.List(hidden)))
	}
	return nil
}
