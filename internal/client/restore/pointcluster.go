package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// choosePoint plans the restore of a whole cluster from a point. If it returns neither a plan nor an error, the newest
// uploads are restored instead, and why says why.
func (r *restoration) choosePoint(ctx context.Context) (p *pointRestore, why string, err error) {
	choice := r.choice()
	explicit := backups.Explicit(choice)

	status, err := backups.Status(ctx, r.cl)
	if backups.Unsupported(err) && !explicit {
		return nil, "this cluster's brokers are too old to read restore points", nil
	}
	if err != nil {
		return nil, "", err
	}

	// The old cluster may have newer points by now, and another run must not mix them in.
	earlier := status.Restored
	continues := earlier != nil && r.isSource(earlier.Source)
	merged := r.mergedPoints()
	switch {
	case r.Latest:
		return nil, "you have asked for --latest", r.checkLatest(status, continues)
	case continues && !explicit:
		choice.Point = earlier.Point
	case status.Restore != nil && status.Restore.Merge && r.isSource(status.Restore.Source) && !explicit:
		choice.Point = status.Restore.Point
	case len(merged) > 0 && !explicit:
		choice.Point = slices.Max(merged)
	case r.doneSteps.done[stepBegun] && !explicit:
		return nil, "an earlier run has begun without a restore point", nil
	}

	p, err = r.planPoint(ctx, points.RestoreQuery{Choice: choice, Merge: true, Skip: r.Skip})
	if err != nil {
		return nil, "", err
	}
	if earlier != nil && p.plan.Begun && !p.plan.Merge || continues && p.query.Point == earlier.Point {
		p.plan.Source = earlier.Source // also if the point has expired
		p.plan.Begun = true
		p.ended = status.Restore == nil || !status.Restore.Whole
		return p, "", nil
	}

	switch plan := p.plan; {
	case !plan.Begun && slices.Contains(merged, p.query.Point):
		p, err = p.continueMerge(ctx)
		return p, "", err
	case explicit:
	case plan.InUse != "" && plan.Point != nil:
		return nil, fmt.Sprintf("this cluster is in use (%s), and cannot be restored from point %s",
			plan.InUse, plan.Point.ID), cmp.Or(checkIdle(status), p.checkFallback())
	case plan.Point == nil && len(plan.Damage) == 0:
		return nil, fmt.Sprintf("cluster %s has no restore point", r.Cluster.ID), r.checkNoPoints(ctx, status)
	}
	return p, "", cmp.Or(p.obstacle(), p.checkSkipped())
}

// isSource reports whether a point belongs to the old cluster, and not to another one with its id.
func (r *restoration) isSource(s points.Source) bool {
	return s.Folder.Cluster() == r.Cluster.ID &&
		(len(r.contents.Others) == 0 || slices.Contains(r.contents.Restored, seriesStep(s)))
}

// checkLatest keeps the newest uploads from being added to a cluster that has come from a point of the same one.
func (r *restoration) checkLatest(status *points.Status, continues bool) error {
	if err := checkIdle(status); err != nil || !continues || r.Again {
		return err
	}

	return &failure.Error{
		Code: failure.CodeRefused,
		What: fmt.Sprintf("this cluster was restored from point %s, so --latest cannot add newer records to its topics",
			status.Restored.Point),
		Try: "a new cluster; or for one tiered topic: klamm topic restore NAME" + backups.FromStore(r.From) + " --as NAME",
	}
}

// checkIdle fails while the whole cluster is being restored from a point.
func checkIdle(status *points.Status) error {
	if status.Restore == nil || !status.Restore.Whole && !status.Restore.Merge {
		return nil
	}

	return &failure.Error{
		Code: failure.CodeRefused,
		What: fmt.Sprintf("this cluster is being restored from point %s of cluster %s",
			status.Restore.Point, status.Restore.Folder.Cluster()),
		Try: "wait until klamm cluster health no longer says so, or use a new cluster",
	}
}

// checkNoPoints fails if the old cluster has points, although none is complete and can be read.
func (r *restoration) checkNoPoints(ctx context.Context, status *points.Status) error {
	listing, err := backups.List(ctx, r.cl, r.choice().Cluster)
	if err != nil {
		return err
	}

	const latest = "--latest restores the tiered topics without a point"
	f := listing.Unreadable()
	switch newest := listing.Newest(); {
	case newest != nil && !newest.Complete:
		f = newest.Incompleteness()
		f.What = fmt.Sprintf("cluster %s has no complete point, and its newest %s", r.Cluster.ID, f.What)
		f.Try = fmt.Sprintf("--at %s restores it all the same, and %s", newest.Name, latest)
	case newest != nil: // it has just been stored
		f = backups.NoSuchPoint(points.Choice{Cluster: r.From}, nil)
		f.Try = "this command again"
	case f != nil:
		f.Try = "put the objects back from an earlier version; " + latest
	default:
		return checkIdle(status)
	}
	return f
}

// restoreCluster does the steps that the cluster has not done yet.
func (p *pointRestore) restoreCluster(ctx context.Context) (*Result, error) {
	tiered := p.tiered()
	if p.plan.Contents == nil { // it can no longer be read, but was restored
		tiered = slices.DeleteFunc(slices.Clone(p.contents.Topics), func(t tiering.StoredTopic) bool {
			return len(t.Stored) == 0
		})
		p.plan.Contents = new(tiering.Contents)
	}
	p.adopt()

	if !p.checkOwners() {
		return &p.Result, nil
	}
	if err := p.awaitSilence(ctx, tiered); err != nil {
		return nil, err
	}

	if p.ended && p.TakeOver && !p.Again && p.doneSteps.done[pointStep(p.plan.Source)] {
		p.note("this cluster was restored before, so only the owner of the objects changes")
		p.describePoint()
		p.takeOverFrom(ctx, tiered)
		return &p.Result, ctx.Err()
	}

	if !p.prepare(ctx) {
		return &p.Result, ctx.Err()
	}
	if !p.DryRun {
		if err := p.run(ctx, backups.Job{Source: p.plan.Source}); err != nil {
			return p.interrupted(ctx, err)
		}
		p.settle(ctx)
	}

	p.describeCluster(ctx)
	p.takeOverFrom(ctx, tiered)
	p.nameMissingUsers(ctx)
	if p.plan.Merge { // last, as they may take rights away from this client
		p.restoreACLs(ctx)
		p.saveDoneSteps(ctx)
	}
	p.noteSkippedSettings()
	return &p.Result, ctx.Err()
}

// seriesStep says that a point belongs to the generation that the list of done steps is about.
func seriesStep(s points.Source) string { return stepOf("points", s.Folder) }

// pointStep says that the settings and quotas of a point are restored.
func pointStep(s points.Source) string { return stepOf("point", s.Folder, int64(s.Point)) }

// checkOwners reports whether the restore may go on although other clusters may have taken over the tiered objects.
func (p *pointRestore) checkOwners() bool {
	for _, t := range p.tiered() {
		owner := p.tier[t.ID].Owner
		switch {
		case owner == "" || p.plan.Begun:
		case backups.Explicit(p.choice()):
			p.noteOwner(owner, t.Name)
		default:
			f := takenOver(owner, t.Name)
			f.Try += fmt.Sprintf("; or --at %s, to read the objects for as long as they exist", p.query.Point)
			p.fail(f)
		}
	}
	return p.Failures == nil
}

// prepare restores the settings and the quotas, and reports whether the topics may follow. They come first, as the brokers'
// defaults decide how long the topics keep their records, and the point's ACLs may take rights away from this client.
func (p *pointRestore) prepare(ctx context.Context) bool {
	if !p.plan.Begun {
		for _, t := range p.plan.Topics {
			if t.ComesBack() {
				delete(p.existing, t.Name) // it is replaced, so it needs no protection from the old defaults
			}
		}
	}

	p.doneSteps.add(seriesStep(p.plan.Source))
	p.restoreSettings(ctx, isForBrokers)
	p.saveDoneSteps(ctx)
	if !p.plan.Begun && !p.keepsRetention() {
		return false
	}

	p.restoreSettings(ctx, func(s tiering.Settings) bool { return !isForBrokers(s) })
	p.restoreQuotas(ctx)
	if p.Failures == nil && ctx.Err() == nil {
		p.doneSteps.add(pointStep(p.plan.Source))
	}
	p.saveDoneSteps(ctx)
	return ctx.Err() == nil
}

// interrupted returns the result of a run whose job has not ended. It has no items, as nothing can be used yet.
func (p *pointRestore) interrupted(ctx context.Context, err error) (*Result, error) {
	if ctx.Err() == nil {
		return nil, err
	}

	p.Items = []Item{}
	p.Notes = []string{"if the brokers have begun to restore, they go on without this command"}
	return &p.Result, err
}

// settle gives the restored topics a moment to get their leaders.
func (p *pointRestore) settle(ctx context.Context) {
	if p.ended {
		return
	}

	wanted := map[string]int{}
	for _, t := range p.plan.Topics {
		if t.ComesBack() {
			wanted[t.Name] = int(t.Partitions)
		}
	}
	topics.Settle(ctx, p.cl, wanted)
}

func (p *pointRestore) describeCluster(ctx context.Context) {
	prepared := p.Items
	p.Items = nil

	p.describePoint()
	p.describeTopics()
	p.describeGroups(ctx)
	p.Items = append(p.Items, prepared...)
	if p.ended {
		return
	}

	p.noteLeftOut()
	p.noteNewerRecords()
	p.noteNewerPoints(ctx)
	p.noteDrills()
	if p.plan.Merge {
		p.noteMerge()
		return
	}

	p.describeACLs()
	p.note("connectors and mirrors come back paused, so that a drill touches no other system; " +
		"klamm connect resume NAME and klamm mirror resume NAME resume one")
}

// noteNewerPoints says so if the newest complete point is not the newest one.
func (p *pointRestore) noteNewerPoints(ctx context.Context) {
	if backups.Explicit(p.choice()) || p.plan.Point == nil {
		return
	}
	listing, err := backups.List(ctx, p.cl, p.query.Cluster)
	if err != nil {
		return // the restore does not depend on it
	}

	newer := slices.DeleteFunc(listing.Points, func(q backups.Point) bool { return q.ID <= p.query.Point || q.Complete })
	if len(newer) > 0 {
		p.note("the store has %s that %s incomplete, up to %s; %s lists them", humanize.Count(len(newer), "newer point"),
			humanize.Pick(len(newer), "is", "are"), newer[len(newer)-1].Name, backups.ListCommand(p.From))
	}
	if f := listing.Unreadable(); f != nil {
		p.note("%s; %s names the objects", f.What, backups.ListCommand(p.From))
	}
}

func (p *pointRestore) noteSkippedSettings() {
	if p.plan.Merge {
		if p.ended {
			p.noteSkipped()
		}
		return
	}

	if p.ended && (p.Again || slices.ContainsFunc(p.Items, func(i Item) bool { return i.Result == Skipped })) {
		p.note("a cluster is restored from a point only once, and --again repeats only the settings and quotas; "+
			"klamm topic restore NAME%s --at %s brings back a topic", backups.FromStore(p.From), p.query.Point)
	}
}
