package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// topicFromPoint restores one topic from a point. from is NAME or NAME/ID. Unless it is nil, otherwise is the failure if
// the newest point lacks the topic.
func (r *restoration) topicFromPoint(ctx context.Context, from, as string, otherwise *failure.Error) (*Result, error) {
	name := cmp.Or(as, r.topic)
	choice := r.choice()
	explicit := backups.Explicit(choice)

	status, err := backups.Status(ctx, r.cl)
	if backups.Unsupported(err) && otherwise != nil {
		return nil, otherwise
	}
	if err != nil {
		return nil, err
	}
	if status.Restore != nil && status.Restore.Topic == name && !explicit {
		choice.Point = status.Restore.Point // it may no longer be the newest
	}

	p, err := r.planPoint(ctx, points.RestoreQuery{Choice: choice, Topic: from, As: as, Groups: true, Replace: r.Replace})
	if err != nil {
		return nil, err
	}
	if otherwise != nil && len(p.plan.Damage) == 0 && len(p.plan.Topics) == 0 {
		if p.plan.Point != nil {
			otherwise.Try += "; an earlier point may have it: --at TIME"
		}
		return nil, otherwise
	}

	job := backups.Job{Source: p.plan.Source, Topic: name}
	p.plan.Begun = job.Running(status)
	if err := p.checkTopic(status); err != nil {
		return nil, err
	}

	p.plan.Topics[0].Name = name
	return p.restoreTopic(ctx, job)
}

// checkTopic fails unless the plan has one topic with its records, and no other restore is under way.
func (p *pointRestore) checkTopic(status *points.Status) error {
	if running := status.Restore; running != nil && !p.plan.Begun {
		return cmp.Or(checkIdle(status), error(&failure.Error{
			Code: failure.CodeRefused,
			What: fmt.Sprintf("topic %s is being restored from point %s, and one restore runs at a time",
				running.Topic, running.Point),
			Why: backups.DescribeRestore(running),
			Try: "wait until klamm cluster health no longer says so, or give it up with klamm topic delete " + running.Topic,
		}))
	}
	if err := p.obstacle(); err != nil {
		return err
	}

	switch {
	case len(p.plan.Topics) == 0:
		return &failure.Error{
			Code: failure.CodeNotFound,
			What: fmt.Sprintf("point %s has no topic %s", p.query.Point, p.query.Topic),
			Why:  "the topic did not exist then, has been purged, or is a coordinator's, which comes back only with the cluster",
			Try:  "another --at; " + backups.ListCommand(p.From) + " lists the points",
		}
	case p.plan.Topics[0].LeftOut:
		return &failure.Error{
			Code: failure.CodeNotFound,
			What: fmt.Sprintf("point %s has no records of topic %s", p.query.Point, p.query.Topic),
			Why:  fmt.Sprintf("%s or the topic's %s left it out", points.KeyScope, points.KeyInclude),
		}
	case p.queue && !queue.IsQueue(p.plan.Topics[0].Configs):
		return &failure.Error{
			Code: failure.CodeNotFound,
			What: fmt.Sprintf("topic %s is not a queue in point %s", p.topic, p.query.Point),
			Try:  "klamm topic restore",
		}
	case (p.queue || p.Replace) && !p.plan.Groups:
		return &failure.Error{
			Code: failure.CodeNotHere,
			What: fmt.Sprintf("this cluster cannot restore %s with its groups", p.topic),
			Why:  "it runs release " + releases.Oldest + " with low feature levels",
			Try:  "klamm cluster upgrade",
		}
	}
	return nil
}

func (p *pointRestore) restoreTopic(ctx context.Context, job backups.Job) (*Result, error) {
	p.adopt()
	p.contents.Settings = nil
	tiered := p.tiered()

	if p.existing.Has(job.Topic) && !p.plan.Begun && !p.Replace {
		if err := p.recognizeTopic(ctx, job.Topic, tiered); err != nil {
			return nil, err
		}
	}
	if err := p.awaitSilence(ctx, tiered); err != nil {
		return nil, err
	}
	if err := p.checkNoMembers(ctx); err != nil {
		return nil, err
	}

	if !p.DryRun && !p.ended {
		if err := p.run(ctx, job); err != nil {
			return p.interrupted(ctx, err)
		}
		if err := p.awaitTopic(ctx, job.Topic); err != nil {
			return nil, err
		}
	}

	p.describePoint()
	p.describeTopics()
	p.describeGroups(ctx)
	p.noteReplaced()
	p.noteJobs(job.Topic)
	for _, t := range tiered {
		if owner := p.tier[t.ID].Owner; owner != "" {
			p.noteOwner(owner, p.topic)
		}
	}
	p.takeOverFrom(ctx, tiered)
	return &p.Result, ctx.Err()
}

// recognizeTopic fails for a name that is taken, unless that topic was restored before and shall take over now.
func (p *pointRestore) recognizeTopic(ctx context.Context, name string, tiered []tiering.StoredTopic) error {
	source, f := p.sourceOf(ctx, name)
	if f != nil {
		return f
	}
	if p.TakeOver && len(tiered) > 0 && source == p.homeOf(tiered[0]) {
		p.plan.Begun = true
		p.ended = true
		return nil
	}

	f = &failure.Error{
		Code: failure.CodeExists,
		What: fmt.Sprintf("topic %s exists already", name),
		Why:  "a restore creates a new topic",
		Try:  "--as with another name",
	}
	if name == p.topic {
		f.Try = "--replace, which deletes the present topic in a way that it can be restored"
	}
	if name == p.topic && !p.queue {
		f.Try += "; or --as with another name"
	}
	return f
}

// noteReplaced says how to get back what a restore has replaced.
func (p *pointRestore) noteReplaced() {
	replaced := p.plannedNames(isReplaced)
	if replaced == nil {
		return
	}

	p.note("what is replaced can be restored like any deleted topic, and klamm topic list --deleted says until when: %s",
		strings.Join(replaced, ", "))
	p.note("the topic has a new id, so restart its producers; some fail with UNKNOWN_TOPIC_ID until then")
	p.note("nothing else goes back in time, so rebuild the views and reset the stream applications that read it")
	p.note("a mirror that copies it stops, and continues after klamm mirror resync")
}

// noteJobs says so if a queue or a delay topic comes back in a way that it does not simply continue.
func (p *pointRestore) noteJobs(name string) {
	if p.ended {
		return
	}

	restored := p.plan.Topics[0]
	whole := fmt.Sprintf("%s%s --at %s --replace", p.topic, backups.FromStore(p.From), p.query.Point)
	switch {
	case restored.WasDelayed && delay.Target(restored.Configs) == "":
		p.note("%s is a plain topic, so that it delivers nothing twice; klamm topic restore %s brings back the delay topic",
			name, whole)
	case !queue.IsQueue(restored.Configs):
	case !p.plan.Groups:
		p.note("%s has only the queue's records, including finished jobs, which all run after klamm queue create %s; "+
			"klamm queue restore %s brings back the whole queue instead", name, name, whole)
	case !p.Replace && slices.ContainsFunc(p.plan.Topics, func(t points.PlannedTopic) bool { return !t.ComesBack() }):
		p.note("the queue keeps the topics that it still had; klamm queue restore %s takes those back to the point too", whole)
	}
}

// awaitTopic fails if the job has ended because its topic was deleted.
func (p *pointRestore) awaitTopic(ctx context.Context, name string) error {
	p.plan.Topics[0].Name = name
	if !p.existing.Has(name) {
		return &failure.Error{
			Code: failure.CodeStopped,
			What: fmt.Sprintf("topic %s was deleted while it was being restored", name),
			Try:  "this command again",
		}
	}

	p.settle(ctx)
	return nil
}
