package engine

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// removalCheck is the kind of statement that calls checkRemovedRows.
type removalCheck int

const (
	forReplacement removalCheck = iota
	forRebuild
	forExplain
)

// logStarts returns plan.ViewLayout.Began for a view that starts now.
func (x *viewDefinitions) logStarts(p *plan.Plan) plan.Offsets {
	var starts plan.Offsets
	for _, topic := range p.Topics() {
		spans, _ := x.Cluster.Spans(x.ctx, topic, exec.Everything()) // without them, a later warning is only more cautious
		for _, s := range spans {
			starts.Set(topic, s.Partition, s.First)
		}
	}

	return starts
}

// checkRemovedRows refuses if a view has read records that a plan which starts now can no longer read. It only warns if the
// session accepts that.
func (x *viewDefinitions) checkRemovedRows(old *catalog.Query, next *plan.Plan, use removalCheck) error {
	progress, _ := x.viewWatcher().progress(x.ctx, old) // without it, all that is removed counts

	// A view that has stopped at a loss has no result to protect, and its error names REBUILD as the way to accept that.
	isHarmless := use == forExplain || use == forRebuild && (progress.Lost || x.acceptsLoss)
	action := x.planner.Settings.String(settings.RemovedRows)
	refuses := action == "refuse" || action == "auto" && !isHarmless

	for _, topic := range old.Plan.Topics() {
		var removed int64
		for partition, start := range next.View.Began[topic] {
			if read, isKnown := progress.Read[materialize.Partition{Topic: topic, Number: partition}]; isKnown {
				start = min(start, read)
			}
			removed += max(start-old.Plan.View.Began[topic][partition], 0)
		}
		if removed == 0 || !x.deletesRecords(old.Plan, topic) {
			continue
		}

		loss := fmt.Sprintf("retention has removed %d %s from topic %s, so %s may contain rows that cannot be computed again",
			removed, plural(removed, "offset"), topic, old.Plan.Sink.Noun())
		switch {
		case old.Plan.Expires(topic):
			x.warn(loss + "; its new result lacks those that its bound in time has not passed yet")
		case refuses:
			return sqlstate.ObjectNotInPrerequisiteState.Errorf(
				"%s; nothing has changed. To go on without them, first run: SET '%s'='warn'", loss, settings.RemovedRows)
		default:
			x.warn(loss + "; its new result lacks them")
		}
	}

	return nil
}

// deletesRecords reports whether an input of a plan can lose rows. Compaction moves the start of a log too, but only past the
// rows of a table that have been replaced.
func (x *viewDefinitions) deletesRecords(p *plan.Plan, topic string) bool {
	isStream := slices.ContainsFunc(p.Sources(), func(s *plan.Source) bool { return s.Topic == topic && s.Kind == syntax.Stream })
	policy, _ := x.Cluster.TopicConfig(x.ctx, topic, "cleanup.policy")

	return isStream || policy == "" || strings.Contains(policy, "delete")
}
