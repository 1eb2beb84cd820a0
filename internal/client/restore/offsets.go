package restore

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// group is a group of the old cluster.
type group struct {
	name      string
	share     bool
	positions []tiering.Position
	writtenAt int64
}

// offsetPlan is what a restore does with a group's offsets.
type offsetPlan struct {
	commit kadm.Offsets
	// set counts the offsets in commit, and clamped those among them that were past the restored end.
	set, clamped int
	// kept counts the partitions in which the group has an offset already, and lost those that are not restored.
	kept, lost int
	// skipped counts the offsets that were restored before, and deleted since.
	skipped int
	steps   []string
}

// restoreOffsets gives groups their offsets in the partitions in which they have none, so that it never moves a group
// that has started to read.
func (r *restoration) restoreOffsets(ctx context.Context) {
	all := r.readGroups(ctx)
	if all == nil {
		return
	}
	listed, err := r.cl.Admin.ListGroups(ctx)
	if err != nil {
		r.fail(failure.Wrap(err, "could not list the groups, so no offsets are restored"))
		return
	}

	// A topic that is restored anew has another id, and needs its offsets again.
	cluster, err := r.cl.CurrentMetadata(ctx)
	if err != nil {
		r.fail(failure.Wrap(err, "could not list the topics, so no offsets are restored"))
		return
	}
	for _, t := range r.targets {
		t.id = cluster.Topics[t.name].ID
	}

	for i, g := range all {
		if ctx.Err() != nil {
			return
		}
		r.progress("group %d of %d: %s", i+1, len(all), g.name)
		_, exists := listed[g.name]
		if err := r.restoreGroup(ctx, g, exists); err != nil {
			f := failure.Wrap(err, "could not restore the offsets of group %s", g.name)
			f.Try = "stop the group's members, and run this again"
			r.fail(f)
		}
	}
}

// readGroups returns the groups in all shards, sorted by name. A share group has offsets in several shards.
func (r *restoration) readGroups(ctx context.Context) (all []*group) {
	type key struct {
		name  string
		share bool
	}
	found := map[key]*group{}

	for _, shard := range r.contents.Shards {
		catalog, err := tiers.Catalog(ctx, r.cl, tiering.CatalogQuery{Cluster: r.Cluster.ID, Shard: shard})
		if err != nil {
			r.fail(failure.From(err))
			return nil
		}
		r.failForDamage(catalog)
		if catalog.Offsets == nil {
			continue
		}

		for _, p := range catalog.Offsets.Positions {
			g := found[key{p.Group, p.Share}]
			if g == nil {
				g = &group{name: p.Group, share: p.Share}
				found[key{p.Group, p.Share}] = g
				all = append(all, g)
			}
			g.positions = append(g.positions, p)
			g.writtenAt = max(g.writtenAt, catalog.Offsets.WrittenAt)
		}
	}

	slices.SortStableFunc(all, func(a, b *group) int { return strings.Compare(a.name, b.name) })
	return all
}

func (r *restoration) restoreGroup(ctx context.Context, g *group, exists bool) (err error) {
	var current kadm.Offsets
	if exists {
		if current, err = r.currentOffsets(ctx, g); err != nil {
			return err
		}
	}

	plan := r.planOffsets(g.positions, current)
	if plan.set > 0 && !r.DryRun {
		if err := r.commit(ctx, g, plan.commit); err != nil {
			return err
		}
	}

	r.doneSteps.add(plan.steps...)

	kind := "group"
	if g.share {
		kind = "share group"
	}
	item := r.add(kind, g.name, plan.result(), plan.details(g.writtenAt)...)
	item.UpTo = new(humanize.Time(g.writtenAt))
	return nil
}

// planOffsets clamps offsets to the restored ends. Beyond them, a group would skip the next records that are written.
func (r *restoration) planOffsets(positions []tiering.Position, current kadm.Offsets) (plan offsetPlan) {
	for _, p := range positions {
		t := r.targets[p.TopicID]
		if t == nil {
			plan.lost += len(p.Offsets)
			continue
		}

		step := stepOf("group", p.Group, p.Share, hex.EncodeToString(t.id[:]))
		plan.steps = append(plan.steps, step)

		for _, o := range p.Offsets {
			if !t.has(o.Partition) {
				plan.lost++
				continue
			}
			if now, ok := current.Lookup(t.name, o.Partition); ok && now.At >= 0 {
				plan.kept++
				continue
			}
			if r.doneSteps.done[step] {
				plan.skipped++
				continue
			}

			// The leader epoch and a clamped offset's metadata may describe records that were lost.
			next := kadm.Offset{Topic: t.name, Partition: o.Partition, At: o.Offset, LeaderEpoch: -1}
			if end := t.ends[o.Partition]; o.Offset > end {
				next.At = end
				plan.clamped++
			} else {
				next.Metadata = string(o.Metadata)
			}
			plan.commit.Add(next)
			plan.set++
		}
	}
	return plan
}

func (p offsetPlan) result() string {
	switch {
	case p.set > 0:
		return Restored
	case p.skipped > 0:
		return Skipped
	case p.kept > 0:
		return Exists
	}
	return Missing
}

func (p offsetPlan) details(writtenAt int64) (details []string) {
	if p.set > 0 {
		details = append(details, fmt.Sprintf("%s, as of %s", humanize.Count(p.set, "offset"),
			humanize.Time(writtenAt)))
	}
	if p.clamped > 0 {
		details = append(details, fmt.Sprintf("%d moved back to the restored end", p.clamped))
	}
	if p.kept > 0 {
		details = append(details, "it keeps its own in "+humanize.Count(p.kept, "partition"))
	}
	if p.skipped > 0 {
		details = append(details, humanize.Count(p.skipped, "offset")+" restored before, and deleted since")
	}
	if p.lost > 0 {
		details = append(details, humanize.Count(p.lost, "offset")+" in topics that are not restored")
	}
	return details
}

func (r *restoration) currentOffsets(ctx context.Context, g *group) (current kadm.Offsets, err error) {
	if !g.share {
		fetched, err := r.cl.Admin.FetchOffsets(ctx, g.name)
		return fetched.Offsets(), cmp.Or(err, fetched.Error())
	}

	described, err := r.cl.Admin.DescribeShareGroupOffsets(ctx, g.name)
	err = cmp.Or(err, described[g.name].Err)
	described[g.name].Offsets.Each(func(o kadm.ShareOffset) {
		err = cmp.Or(err, o.Err)
		current.Add(kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.StartOffset})
	})
	return current, err
}

func (r *restoration) commit(ctx context.Context, g *group, offsets kadm.Offsets) error {
	if !g.share {
		return r.cl.Admin.CommitAllOffsets(ctx, g.name, offsets)
	}

	results, err := r.cl.Admin.AlterShareGroupOffsets(ctx, g.name, offsets)
	offsets.Each(func(o kadm.Offset) {
		refusal, _ := results.Lookup(o.Topic, o.Partition)
		err = cmp.Or(err, refusal)
	})
	return err
}
