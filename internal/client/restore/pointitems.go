package restore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

func (p *pointRestore) describePoint() {
	name := p.plan.Source.Point.String()
	if p.ended || p.plan.Point == nil {
		if p.topic == "" { // nothing says which point a topic has come from
			p.add("point", name, Exists, "it was restored before")
		}
		return
	}

	point := backups.PointOf(*p.plan.Point)
	takenAt := humanize.Time(point.TakenAt.UnixMilli())
	result, detail := Restored, "topics, groups and transactions as of "+takenAt
	switch {
	case p.plan.Groups:
		detail = "records and groups as of " + takenAt
	case p.topic != "":
		detail = "as of " + takenAt + ", without the groups' offsets"
	}

	if f := point.Incompleteness(); f != nil {
		result = Damaged
		p.note("%s, so the topics need not agree with each other:\n%s", f.What, f.Why)
	}
	p.add("point", name, result, detail).UpTo = &takenAt
}

func (p *pointRestore) describeTopics() {
	for _, t := range p.plan.Topics {
		switch {
		case slices.Contains(p.Skip, t.Name):
			p.add("topic", t.Name, Skipped, "--skip leaves it out")
		case (!t.ComesBack() || p.ended && p.plan.Merge) && p.existing.Has(t.Name):
			p.add("topic", t.Name, Exists, "it keeps its present records and settings")
		case !t.ComesBack():
			p.add("topic", t.Name, Skipped, "an earlier run has left it out")
		case p.ended && p.existing.Has(t.Name):
			p.add("topic", t.Name, Exists, "it was restored before")
		case p.ended:
			p.add("topic", t.Name, Skipped, changedSince)
		case t.LeftOut:
			p.add("topic", t.Name, Empty, shapeOf(t.Topic, t.Replicas), "the point leaves out its records")
		default:
			p.describePlanned(t)
		}
	}
}

func (p *pointRestore) describePlanned(t points.PlannedTopic) {
	extent := tiers.Span(tiering.StoredTopic{Topic: t.Topic, Stored: t.Stored})
	extent.BehindAt = extent.Last // a partition that ends earlier was idle, and has lost nothing

	details := []string{shapeOf(t.Topic, t.Replicas) + ", " + extent.String(), p.expiryOf(t.Topic, extent)}
	if newer := p.newerRecords(t); newer > 0 {
		details = append(details, "the tier has about "+humanize.Count(newer, "newer record"))
	}

	if t.Action == points.ActionReplace {
		details = append(details, "it replaces the present topic")
	}

	result, oldName := Restored, t.Name
	if p.query.As != "" && t.Name == p.query.As {
		oldName = p.topic
	}
	if slices.ContainsFunc(p.plan.Point.Gaps, func(g points.Gap) bool { return g.Topic == oldName }) {
		result = Damaged
		details = append(details, "the point has older records or none of some partitions")
	}

	item := p.add("topic", t.Name, result, details...)
	item.Partitions = t.Stored
	item.UpTo = extent.UpTo()
}

// expiryOf says which of a topic's records retention deletes at once, or returns "".
func (p *pointRestore) expiryOf(t tiering.Topic, extent tiers.Extent) string {
	policies := config.SplitList(cmp.Or(t.Configs["cleanup.policy"], p.brokerDefaults()["log.cleanup.policy"], "delete"))
	if !slices.Contains(policies, "delete") {
		return ""
	}

	expiry := expiryAt(p.plan.Point.TakenAt.UnixMilli(), extent, p.retentionOf(t.Configs))
	if expiry == "" || p.topic == "" && slices.Contains(policies, "compact") { // --set does not apply to it
		return expiry
	}
	return expiry + keepRecords
}

// newerRecords counts the offsets of a topic that the tier has beyond the point.
func (p *pointRestore) newerRecords(t points.PlannedTopic) (count int64) {
	ends := map[int32]int64{}
	for _, s := range t.Stored {
		ends[s.Partition] = s.End
	}

	for _, s := range p.tier[t.ID].Stored {
		count += max(0, s.End-max(s.Start, ends[s.Partition]))
	}
	return count
}

// noteNewerRecords sums up what the tier has beyond the point, including whole topics.
func (p *pointRestore) noteNewerRecords() {
	planned := map[string]points.PlannedTopic{}
	for _, t := range p.plan.Topics {
		planned[t.ID] = t
	}

	var total int64
	names := map[string]bool{}
	for id, stored := range p.tier {
		t := planned[id]
		t.ID = id
		if newer := p.newerRecords(t); newer > 0 && !stored.Deleted {
			total += newer
			names[stored.Name] = true
		}
	}
	if total == 0 {
		return
	}

	remedy := "klamm topic restore NAME" + backups.FromStore(p.From) + " --as OTHER brings them back"
	if p.DryRun {
		remedy = "--latest takes them too, but only the tiered topics, and those need not agree"
	}
	p.note("the tier has about %s of %s that the point lacks; %s",
		humanize.Count(total, "newer record"), humanize.List(slices.Sorted(maps.Keys(names))), remedy)
}

func (p *pointRestore) noteLeftOut() {
	var names []string
	for _, t := range p.plan.Topics {
		if t.LeftOut && t.ComesBack() {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 {
		return
	}

	p.note("%s back empty, at the old end offsets, so what read or wrote %s need not agree with the rest: %s",
		fmt.Sprintf(humanize.Pick(len(names), "%d left-out topic comes", "%d left-out topics come"), len(names)),
		humanize.Pick(len(names), "it", "them"), strings.Join(names, ", "))
}

func (p *pointRestore) describeACLs() {
	for _, a := range p.contents.ACLs {
		p.add("acl", acls.Sentence(entryOf(a)), Restored)
	}
}
