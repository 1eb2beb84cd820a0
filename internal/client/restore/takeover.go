package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// Each leader checks for itself that it may take over. The checks in this file come earlier, so that a refusal changes
// nothing, and a dry run can foresee it.

// longestWatchPause is the longest time between two looks at the old cluster's activity.
const longestWatchPause = 5 * time.Second

// awaitSilence waits until the old cluster counts as gone, and fails if it writes meanwhile.
func (r *restoration) awaitSilence(ctx context.Context, topics []tiering.StoredTopic) error {
	if !r.TakeOver {
		return nil
	}

	for _, interval := range r.uploadIntervals(topics) {
		wait, err := r.watch(ctx, tiering.WatchQuery{UploadIntervalMs: interval})
		if err != nil {
			return err
		}
		if wait > 0 {
			r.note("cluster %s has written to the store lately; --take-over would watch it for %s, and refuse if it "+
				"writes again", r.Cluster.ID, humanize.Duration(wait.Round(time.Second)))
			break
		}
	}
	return nil
}

// uploadIntervals returns the different intervals of the tiered topics in ms, the longest first. 0 is the brokers' default.
func (r *restoration) uploadIntervals(topics []tiering.StoredTopic) (all []int64) {
	const key = tiering.KeyUploadInterval
	for _, t := range topics {
		if len(t.Stored) > 0 {
			ms, _ := strconv.ParseInt(cmp.Or(t.Configs[key], r.brokerDefaults()[key]), 10, 64)
			all = append(all, ms)
		}
	}

	slices.Sort(all)
	slices.Reverse(all)
	return slices.Compact(all)
}

// watch returns when the old cluster counts as gone. A dry run returns at once, with the time until then.
func (r *restoration) watch(ctx context.Context, q tiering.WatchQuery) (time.Duration, error) {
	var w tiering.Watch
	for {
		catalog, err := tiers.Catalog(ctx, r.cl, tiering.CatalogQuery{Cluster: r.Cluster.ID, Watch: &q})
		if err != nil {
			return 0, err
		}
		if catalog.Activity == nil {
			return 0, errors.New("the broker has not said whether the cluster still writes to the store")
		}

		wait := w.Observe(*catalog.Activity, time.Now())
		if w.Running {
			return 0, &failure.Error{
				Code: failure.CodeRefused,
				What: fmt.Sprintf("cluster %s still runs, so nothing is restored or taken over", r.Cluster.ID),
				Why:  "it has just written to " + r.Store,
				Try:  "stop all its nodes for good first; for a drill, leave out --take-over",
			}
		}
		if wait == 0 || r.DryRun {
			return wait, nil
		}

		r.progress("watching for %s that cluster %s no longer writes", humanize.Duration(wait.Round(time.Second)), r.Cluster.ID)
		if !client.Sleep(ctx, min(max(wait/10, pollInterval), longestWatchPause)) {
			f := failure.Wrap(ctx.Err(), "cluster %s does not count as gone yet, so nothing is taken over", r.Cluster.ID)
			f.Why = "it has written to the store lately, and must stay silent for another " +
				humanize.Duration(wait.Round(time.Second))
			f.Try = "this command again, without --timeout; a restore without --take-over does not wait"
			return 0, f
		}
	}
}

// wasRestored reports whether an earlier run has restored the whole cluster.
func (r *restoration) wasRestored(ctx context.Context, topics []tiering.StoredTopic) (bool, error) {
	if r.Again || r.doneSteps.done[stepBegun] {
		return r.doneSteps.done[stepComplete], nil
	}

	return r.hasRestoredTopics(ctx, topics)
}

// changeOwner takes over for a cluster that was restored before, and changes nothing else.
func (r *restoration) changeOwner(ctx context.Context, topics []tiering.StoredTopic) {
	r.note("this cluster was restored before, so only the owner of the objects changes")

	for _, t := range topics {
		if !tiering.Enabled(t.Configs) {
			continue
		}

		switch source, f := r.sourceOf(ctx, t.Name); {
		case f != nil:
			r.fail(f)
		case source == r.homeOf(t):
			r.recognize(t, source)
		case len(t.Stored) > 0:
			r.add("topic", t.Name, Skipped, "this cluster does not have its records, so they stay in the store",
				"klamm topic restore --from-store brings them back")
		}
	}

	r.awaitLeaders(ctx)
	r.readEnds(ctx)
	r.takeOver(ctx)
}

// takeOver lets the topics delete the old objects. It comes late, because it removes what another attempt would read.
func (r *restoration) takeOver(ctx context.Context) {
	incomplete := r.Failures != nil
	names := r.withoutNewerRecords()
	switch {
	case names == nil, ctx.Err() != nil:
		return
	case !r.TakeOver:
		r.note("the old cluster's objects are only read, and must stay; with --take-over, retention deletes them")
		return
	case incomplete:
		r.note("nothing is taken over, because of the failures; run this again once they are fixed, "+
			"or set %s=true on each topic", tiering.KeyTakeOver)
		return
	case r.DryRun:
		r.note("%s would take over the old objects, so cluster %s must never run again",
			humanize.Count(len(names), "topic"), r.Cluster.ID)
		return
	}

	// An interruption must not leave the key set, or the topics would take over later, when nobody expects it.
	names = r.setTakeOver(context.WithoutCancel(ctx), names, "true")
	taken, others := r.awaitTakeOver(ctx, names)
	if others != nil {
		r.setTakeOver(context.WithoutCancel(ctx), others, "false")
	}
	if taken > 0 {
		r.note("%s took over the old objects, so the old cluster must never run again", humanize.Count(taken, "topic"))
	}
}

// withoutNewerRecords returns the restored topics that have all the store's records, and reports the others.
func (r *restoration) withoutNewerRecords() (names []string) {
	for _, t := range r.adoptingTargets() {
		if t.newer == 0 {
			names = append(names, t.name)
			continue
		}

		what := fmt.Sprintf("topic %s lacks about %s that the old cluster uploaded after the restore",
			t.name, humanize.Count(t.newer, "record"))
		try := r.restoreAs(t.name)
		if !r.TakeOver {
			r.note("%s; to read them: %s", what, try)
			continue
		}

		r.fail(&failure.Error{
			Code: failure.CodeRefused,
			What: what,
			Why:  "the store may have their only copy, so this topic takes nothing over",
			Try:  try,
		})
	}
	return names
}

// setTakeOver sets the key on topics, and returns those that have accepted it.
func (r *restoration) setTakeOver(ctx context.Context, names []string, value string) (accepted []string) {
	ctx, cancel := context.WithTimeout(ctx, r.cl.Timeout)
	defer cancel()

	changes := []settings.Change{{Key: tiering.KeyTakeOver, Value: &value}}
	for _, o := range settings.Alter(ctx, r.cl, kmsg.ConfigResourceTypeTopic, names, changes, false) {
		if f := o.Failure("could not set %s=%s on topic %s", tiering.KeyTakeOver, value, o.Name); f != nil {
			r.fail(f)
		} else {
			accepted = append(accepted, o.Name)
		}
	}
	return accepted
}

// awaitTakeOver waits for the leaders' verdicts. It returns how many topics have taken over, and which have not.
func (r *restoration) awaitTakeOver(ctx context.Context, names []string) (taken int, others []string) {
	targets := slices.DeleteFunc(r.adoptingTargets(), func(t *target) bool { return !slices.Contains(names, t.name) })
	status := r.await(ctx, targets, "are taking over", (*target).undecided)

	for _, t := range targets {
		switch problem := status.Topic(t.name).Find(tiering.TakeOverRefused); {
		case problem != nil:
			others = append(others, t.name)
			r.fail(&failure.Error{
				Code: failure.CodeRefused,
				What: fmt.Sprintf("%s:%d does not take over the old objects", t.name, problem.Partition),
				Why:  problem.Error,
			})
		case t.undecided(status) > 0:
			others = append(others, t.name)
			r.fail(&failure.Error{
				Code: failure.CodeTimeout,
				What: fmt.Sprintf("topic %s has not taken over", t.name),
				Why:  "its leaders are still checking, or a cluster that it comes from has written to the store lately",
				Try:  "klamm cluster stored, and this command again once that cluster has been silent for three minutes",
			})
		default:
			taken++
		}
	}
	return taken, others
}

// undecided returns how many partitions have yet to take over, or 0 if one has refused.
func (t *target) undecided(status *tiers.Status) int {
	topic, left := status.Topic(t.name), len(t.ends)
	switch {
	case topic == nil:
		return left
	case topic.Find(tiering.TakeOverRefused) != nil:
		return 0
	}

	for _, p := range topic.Partitions {
		if p.TakenOver {
			left--
		}
	}
	return max(0, left)
}
