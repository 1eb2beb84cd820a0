package restore

import (
	"cmp"
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// topicFromPoint restores one topic from a point. from is NAME or NAME/ID. Unless the options name a point or a time,
// otherwise is the failure for a cluster without any point.
func (r *restoration) topicFromPoint(ctx context.Context, from, as string, otherwise *failure.Error) (*Result, error) {
	name := cmp.Or(as, r.topic)
	choice := r.choice()
	explicit := backups.Explicit(choice)

	status, err := backups.Status(ctx, r.cl)
	if backups.Unsupported(err) && !explicit {
		return nil, otherwise
	}
	if err != nil {
		return nil, err
	}
	if status.Restore != nil && status.Restore.Topic == name && !explicit {
		choice.Point = status.Restore.Point // it may no longer be the newest
	}

	p, err := r.planPoint(ctx, points.RestoreQuery{Choice: choice, Topic: from, As: as})
	if err != nil {
		return nil, err
	}
	if !explicit && len(p.plan.Damage) == 0 && len(p.plan.Topics) == 0 {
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
	}
	return nil
}

func (p *pointRestore) restoreTopic(ctx context.Context, job backups.Job) (*Result, error) {
	p.adopt()
	p.contents.Settings = nil
	tiered := p.tiered()

	if p.existing.Has(job.Topic) && !p.plan.Begun {
		if err := p.recognizeTopic(ctx, job.Topic, tiered); err != nil {
			return nil, err
		}
	}
	if err := p.awaitSilence(ctx, tiered); err != nil {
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

	return &failure.Error{
		Code: failure.CodeExists,
		What: fmt.Sprintf("topic %s exists already", name),
		Why:  "a restore never changes a topic, and creates a new one",
		Try:  "--as with another name",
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
