package restore

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// This file has what differs when a point is restored into a cluster that is in use.

// mergedPrefix begins the step which says that the brokers have begun to merge a point. The point's name follows.
const mergedPrefix = "merged "

// namedConflicts is how many conflicts a failure names.
const namedConflicts = 20

// mergedPoints returns the points of the old cluster that earlier runs have merged into this one.
func (r *restoration) mergedPoints() (all []points.ID) {
	for _, step := range r.contents.Restored {
		name, isMerge := strings.CutPrefix(step, mergedPrefix)
		if id, ok := points.ParseID(name); isMerge && ok {
			all = append(all, id)
		}
	}
	return all
}

// continueMerge adapts the plan for a point that an earlier run has merged. Its topics look like conflicts by now.
func (p *pointRestore) continueMerge(ctx context.Context) (*pointRestore, error) {
	if p.Again { // it brings back the topics that were deleted since
		q := p.query
		q.KeepExisting = true
		again, err := p.planPoint(ctx, q)
		if err != nil {
			return nil, err
		}
		return again, again.obstacle()
	}

	p.plan.Source.Point = p.query.Point // also if it has expired
	p.plan.Begun = true
	p.plan.Merge = true
	p.ended = true
	for i := range p.plan.Topics {
		p.plan.Topics[i].Action = ""
	}
	return p, nil
}

// conflicts returns the failure for a plan that would leave out records of the point.
func (p *pointRestore) conflicts() *failure.Error {
	all := p.plan.Conflicts
	named := all[:min(len(all), namedConflicts)]

	lines := client.Map(named, func(c points.Conflict) string { return c.Topic + ": " + c.Reason })
	if more := len(all) - len(named); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}

	skip := p.command(p.query.Point)
	for _, c := range named {
		skip += " --skip " + c.Topic
	}

	try := fmt.Sprintf("restore the rest with %s; then klamm topic restore NAME%s --at %s --as OTHER brings back such a topic",
		skip, backups.FromStore(p.From), p.query.Point)
	if slices.ContainsFunc(all, func(c points.Conflict) bool { return p.existing.Has(c.Topic) }) {
		try = "stop their clients, delete those topics here with klamm topic delete, and run this again. Or " + try
	}

	return &failure.Error{
		Code: failure.CodeExists,
		What: fmt.Sprintf("nothing is restored, because %s of point %s cannot come back into this cluster",
			humanize.Count(len(all), "topic"), p.query.Point),
		Why: strings.Join(lines, "\n"),
		Try: try,
	}
}

// checkFallback fails if a restore without the point would leave out records that the point has. That is the only way into a
// cluster in use whose brokers cannot merge a point.
func (p *pointRestore) checkFallback() error {
	var lost []string
	for _, t := range p.plan.Topics {
		isWanted := !copying.IsLocal(t.Name) && !slices.Contains(p.Skip, t.Name)
		if isWanted && t.HasRecords() && !tiering.Enabled(t.Configs) {
			lost = append(lost, t.Name)
		}
	}
	if lost == nil {
		return nil
	}

	return &failure.Error{
		Code: failure.CodeRefused,
		What: fmt.Sprintf("nothing is restored, because this cluster is in use, and cannot get the records of %s from point %s",
			humanize.Some(lost, 3, "and other topics"), p.query.Point),
		Why: p.plan.InUse,
		Try: "if nodes run release " + releases.Oldest + ", finish the upgrade; or --latest, which restores only tiered records",
	}
}

// checkSkipped fails unless the point has all topics that the options skip.
func (p *pointRestore) checkSkipped() error {
	for _, name := range p.Skip {
		if !slices.ContainsFunc(p.plan.Topics, func(t points.PlannedTopic) bool { return t.Name == name }) {
			return &failure.Error{
				Code: failure.CodeNotFound,
				What: fmt.Sprintf("--skip %s: point %s has no such topic", name, p.query.Point),
				Try:  "--dry-run without --skip lists its topics",
			}
		}
	}
	return nil
}

// noteMerge says how the result differs from a restore into a new cluster.
func (p *pointRestore) noteMerge() {
	p.note("this cluster is in use, so it keeps its own topics and groups, and gets the point's topics with new ids; " +
		"restart the old cluster's clients")

	isServices := func(t points.PlannedTopic) bool { return t.Action == points.ActionReplace && topics.OfService(t.Name) }
	if slices.ContainsFunc(p.plan.Topics, isServices) {
		p.note("restart this cluster's services, because their empty topics are replaced with the point's")
	}
}
