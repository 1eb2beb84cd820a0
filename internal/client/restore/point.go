package restore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// pointRestore is a run that restores from a point. The brokers do most of it.
type pointRestore struct {
	*restoration
	// query names the point by its id once there is a plan, so that a newer point changes nothing.
	query points.RestoreQuery
	plan  *backups.Planned
	// ended says that the brokers had restored the point before this run.
	ended bool
	// tier has what the store has of the old cluster now, by the topics' ids.
	tier map[string]tiering.StoredTopic
}

// choice returns the point that the options ask for.
func (r *restoration) choice() points.Choice {
	c := points.Choice{Cluster: r.From, Point: r.Point, At: r.At}
	if r.From != "" && r.Cluster.Generation != "" {
		c.Cluster = r.Cluster.ID + "/" + r.Cluster.Generation
	}
	return c
}

func (r *restoration) planPoint(ctx context.Context, q points.RestoreQuery) (*pointRestore, error) {
	r.progress("listing the objects of the restore point")
	q.Configs = r.Configs
	plan, err := backups.Plan(ctx, r.cl, q)
	if err != nil {
		return nil, err
	}

	p := &pointRestore{restoration: r, query: q, plan: plan, tier: map[string]tiering.StoredTopic{}}
	if plan.Point != nil {
		p.query.Choice = points.Choice{Cluster: q.Cluster, Point: plan.Point.ID}
	}
	for _, t := range r.contents.Topics {
		p.tier[t.ID] = t
	}
	return p, nil
}

// noSuchPoint returns the failure for a plan without a point.
func (p *pointRestore) noSuchPoint() *failure.Error {
	return backups.NoSuchPoint(points.Choice{Cluster: p.From, Point: p.query.Point, At: p.query.At}, p.plan.Oldest)
}

// adopt makes the point's contents the ones to restore, instead of the newest snapshot's.
func (p *pointRestore) adopt() {
	if p.plan.Contents != nil {
		p.contents = p.plan.Contents
	}
	p.Store = p.plan.Store

	// So far, these are about snapshots and manifests, and the point has its own copies.
	for _, f := range p.Failures {
		p.note("an object that the point does not need cannot be read: %s", f.Why)
	}
	p.Failures = nil
}

// tiered returns the topics whose records stay in the old cluster's objects.
func (p *pointRestore) tiered() (all []tiering.StoredTopic) {
	for _, t := range p.plan.Topics {
		if tiering.Enabled(t.Configs) && !t.LeftOut && t.ComesBack() {
			all = append(all, tiering.StoredTopic{Topic: t.Topic, Stored: t.Stored})
		}
	}
	return all
}

// run begins the job unless that has been done, and waits until it has ended.
func (p *pointRestore) run(ctx context.Context, job backups.Job) error {
	if !p.plan.Begun {
		q := p.query
		q.Begin = true
		plan, err := backups.Plan(ctx, p.cl, q)
		if err != nil {
			return err
		}

		p.plan = plan
		if err := p.obstacle(); err != nil {
			return err
		}
	}

	job.Merge = p.plan.Merge
	if job.Merge {
		p.doneSteps.add(mergedPrefix + job.Point.String())
		p.saveDoneSteps(ctx)
	}

	damage, err := job.Await(ctx, p.cl, p.Progress)
	if len(damage) > 0 {
		return p.stuck(ctx, job, damage)
	}
	if err != nil {
		return err
	}

	cluster, err := p.cl.CurrentMetadata(ctx)
	if err != nil {
		return failure.Wrap(err, "the restore has ended, but the cluster could not be described")
	}
	p.existing = cluster.Topics
	return nil
}

// obstacle returns the failure for a plan that cannot begin, or nil.
func (p *pointRestore) obstacle() error {
	switch plan := p.plan; {
	case plan.Begun:
		return nil
	case plan.Point != nil && plan.InUse != "" && p.topic == "":
		return &failure.Error{
			Code: failure.CodeRefused,
			What: fmt.Sprintf("this cluster is in use, so it cannot be restored from point %s", plan.Point.ID),
			Why:  plan.InUse,
			Try: fmt.Sprintf("restore into a new cluster; or one topic: klamm topic restore NAME%s --at %s --as NAME",
				backups.FromStore(p.From), plan.Point.ID),
		}
	case len(plan.Conflicts) > 0:
		return p.conflicts()
	case len(plan.Damage) > 0:
		return p.damaged(plan.Damage, plan.Whole)
	case plan.Point == nil:
		return p.noSuchPoint()
	}
	return nil
}

// stuck returns the failure for a job that has met damage.
func (p *pointRestore) stuck(ctx context.Context, job backups.Job, damage []points.Damage) error {
	q := p.query
	q.Avoid = backups.Objects(damage)
	plan, err := backups.Plan(ctx, p.cl, q)

	var f *failure.Error
	if err == nil {
		f = p.damaged(damage, plan.Whole)
	} else {
		f = p.damageFailure(damage)
		f.Why += "\nit is unknown which point is whole: " + err.Error()
		f.Try = fmt.Sprintf("klamm backup verify %s%s", job.Point, backups.FromStore(p.From))
	}

	if job.Topic != "" {
		parts := p.plannedNames(func(t *points.PlannedTopic) bool { return t.ComesBack() && t != &p.plan.Topics[0] })
		created := append([]string{job.Topic}, parts...)
		f.Try = fmt.Sprintf("give the restore up with klamm topic delete %s; then %s", strings.Join(created, " "), f.Try)
	}
	return f
}

// damaged returns the failure for a point that lacks objects. whole is the newest that lacks none, or nil.
func (p *pointRestore) damaged(damage []points.Damage, whole *points.Summary) *failure.Error {
	f := p.damageFailure(damage)
	if whole != nil {
		f.What += fmt.Sprintf("; the newest whole point is %s, from %s", whole.ID, humanize.Time(whole.TakenAt.UnixMilli()))
		f.Try = p.command(whole.ID)
		return f
	}

	f.What += ", and no point is whole"
	f.Try = "put the objects back from an earlier version, and run this again"
	if p.topic == "" {
		f.Try += "; or, in a new cluster, --latest for the tiered topics, and klamm topic restore for each intact one"
	}
	return f
}

func (p *pointRestore) damageFailure(damage []points.Damage) *failure.Error {
	name := "the point"
	if p.query.Point != 0 {
		name = "point " + p.query.Point.String()
	}

	return &failure.Error{
		Code: failure.CodeUnhealthy,
		What: fmt.Sprintf("%s has %s", name, backups.CountDamage(damage)),
		Why:  backups.DescribeDamage(damage),
	}
}

// command returns the command that does the same with another point.
func (p *pointRestore) command(id points.ID) string {
	words := []string{"klamm cluster restore"}
	if p.topic != "" {
		words = []string{"klamm topic restore", p.query.Topic}
	}
	if p.From != "" {
		words = append(words, "--from-store", humanize.Quote(p.From))
	}
	words = append(words, "--at", id.String())

	if p.query.As != "" {
		words = append(words, "--as", p.query.As)
	}
	if p.Replace {
		words = append(words, "--replace")
	}
	for _, name := range p.Skip {
		words = append(words, "--skip", name)
	}
	for _, key := range slices.Sorted(maps.Keys(p.Configs)) {
		words = append(words, "--set", humanize.Quote(key+"="+p.Configs[key]))
	}
	return strings.Join(words, " ")
}

// takeOverFrom waits for the leaders of the topics that read the old cluster's objects, and lets them take over if the
// options say so. Only they can tell uploads since the restore from those before it, so newer records are no obstacle here.
func (p *pointRestore) takeOverFrom(ctx context.Context, tiered []tiering.StoredTopic) {
	if p.From == "" || p.Cluster.Current {
		return
	}

	for _, t := range tiered {
		next := newTarget(t, t.Partitions, true)
		next.created = p.DryRun && !p.plan.Begun

		switch source, f := p.sourceOf(ctx, t.Name); {
		case f != nil:
			p.fail(f)
		case next.created, source == p.homeOf(t):
			p.targets[t.ID] = next
		}
	}

	p.awaitLeaders(ctx)
	p.takeOver(ctx)
}
