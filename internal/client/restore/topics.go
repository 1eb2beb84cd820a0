package restore

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// restoreTopics creates the topics that the cluster lacks, and waits until they have their records.
func (r *restoration) restoreTopics(ctx context.Context, all []tiering.StoredTopic) {
	isDelayed := func(t tiering.StoredTopic) bool { return t.Configs[delay.KeyTarget] != "" }
	for _, delayed := range []bool{false, true} { // a delay topic needs its target
		for i, t := range all {
			if isDelayed(t) == delayed && ctx.Err() == nil {
				r.progress("topic %d of %d: %s", i+1, len(all), t.Name)
				r.restoreTopic(ctx, t)
			}
		}
	}

	if slices.ContainsFunc(all, func(t tiering.StoredTopic) bool { return !tiering.Enabled(t.Configs) }) {
		r.note("topics without tiered storage have lost their records, including compacted ones: " +
			"schemas, connectors, SQL statements and the state of streams")
	}
	r.awaitLeaders(ctx)
	r.readEnds(ctx)

	// Only a run for the whole cluster vouches for topics that it has found; see wasRestored.
	for _, t := range r.targets {
		if !t.damaged && (t.created || r.topic == "") {
			r.doneSteps.add(topicStep(t.source))
		}
	}
}

func topicStep(t tiering.StoredTopic) string { return stepOf("topic", t.ID, t.Name) }

func (r *restoration) restoreTopic(ctx context.Context, t tiering.StoredTopic) {
	source, f := r.sourceOf(ctx, t.Name)
	exists := r.existing.Has(t.Name)
	gone := !exists || len(t.Stored) > 0 && source != r.homeOf(t)

	switch {
	case f != nil:
		r.fail(f)
	case gone && r.doneSteps.done[topicStep(t)]:
		r.add("topic", t.Name, Skipped, changedSince)
	case exists:
		r.recognize(t, source)
	case t.Owner != "" && r.topic != "" && len(t.Stored) > 0: // the store may have records that the owner lacks
		r.noteOwner(t.Owner, r.topic)
		r.createTopic(ctx, t)
	case t.Owner != "":
		r.fail(takenOver(t.Owner, cmp.Or(r.topic, t.Name)))
	default:
		r.createTopic(ctx, t)
	}
}

func (r *restoration) noteOwner(owner tiering.Home, topic string) {
	r.note("cluster %s has taken over topic %s, and deletes the objects that it has adopted", owner.Cluster(), topic)
}

func takenOver(owner tiering.Home, topic string) *failure.Error {
	return &failure.Error{
		Code: failure.CodeRefused,
		What: fmt.Sprintf("cluster %s has taken over topic %s", owner.Cluster(), topic),
		Why:  "that cluster has its records now, and deletes the old objects",
		Try:  "--from-store=" + humanize.Quote(owner.Cluster()),
	}
}

func (r *restoration) createTopic(ctx context.Context, t tiering.StoredTopic) {
	losses := r.findLosses(ctx, t)
	configs, retention := r.configsOf(t)
	spec := topics.Spec{
		Partitions: t.Partitions,
		Replicas:   int16(min(int(t.ReplicationFactor), r.brokers)),
		Configs:    map[string]*string{},

		WantedReplicas: max(t.WantedReplicas, t.ReplicationFactor),
		StoredAt:       storedAt(t.Stored),
	}
	for key, value := range configs {
		spec.Configs[key] = &value
	}

	if !r.DryRun || configs[delay.KeyTarget] == "" { // in a dry run, the target does not exist
		_, fails, err := spec.Create(ctx, r.cl, []string{t.Name}, topics.CreateOptions{DryRun: r.DryRun})
		if err != nil {
			fails = append(fails, failure.Wrap(err, "could not create topic %s", t.Name))
		}
		if fails != nil {
			r.fail(fails...)
			return
		}
	}

	created := newTarget(t, t.Partitions, len(t.Stored) > 0)
	created.created = true
	created.damaged = len(losses) > 0
	r.targets[t.ID] = created
	r.describeTopic(t, spec, retention, losses)
}

// storedAt returns when the store last got any of a topic's partitions, in ms since 1970, or 0.
func storedAt(partitions []tiering.StoredPartition) (ms int64) {
	for _, p := range partitions {
		ms = max(ms, p.WrittenAt)
	}
	return ms
}

// sourceOf returns the home that a topic of this cluster was restored from. It is empty for any other name.
func (r *restoration) sourceOf(ctx context.Context, name string) (string, *failure.Error) {
	if !r.existing.Has(name) {
		return "", nil
	}

	configs := settings.Describe(ctx, r.cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{name}})[name]
	return configs.Value(tiering.KeyRestoreFrom), configs.Failure("could not read the configuration of topic %s", name)
}

// recognize deals with a topic whose name is taken, be it by an earlier attempt or by a client.
func (r *restoration) recognize(t tiering.StoredTopic, source string) {
	partitions := int32(len(r.existing[t.Name].Partitions))
	switch {
	case source == r.homeOf(t):
		r.targets[t.ID] = newTarget(t, partitions, true)
		r.add("topic", t.Name, Exists, "it was restored before")
	case len(t.Stored) > 0 && source != "":
		r.fail(&failure.Error{
			Code: failure.CodeExists,
			What: fmt.Sprintf("topic %s exists already, and was restored from %s", t.Name, source),
			Try:  r.restoreAs(t.Name),
		})
	case len(t.Stored) > 0:
		r.fail(&failure.Error{
			Code: failure.CodeExists,
			What: fmt.Sprintf("topic %s exists already, without the records in the store", t.Name),
			Why:  "a client may have created it by using it",
			Try:  "stop its clients, delete it and run this again; or " + r.restoreAs(t.Name),
		})
	case partitions != t.Partitions:
		r.targets[t.ID] = newTarget(t, partitions, false)
		r.add("topic", t.Name, Exists, "the store has no records of it",
			fmt.Sprintf("it has %s instead of %d", humanize.Count(partitions, "partition"), t.Partitions))
	default:
		r.targets[t.ID] = newTarget(t, partitions, false)
		r.add("topic", t.Name, Exists, "the store has no records of it")
	}
}

// restoreAs returns the command that restores a topic of this run under another name.
func (r *restoration) restoreAs(name string) string {
	return fmt.Sprintf("klamm topic restore %s --from-store %s --as NAME", cmp.Or(r.topic, name), humanize.Quote(r.From))
}

func (r *restoration) homeOf(t tiering.StoredTopic) string { return r.Cluster.ID + "/" + t.ID }

// configsOf returns the configuration of a new topic, and the retention that it will have.
func (r *restoration) configsOf(t tiering.StoredTopic) (map[string]string, time.Duration) {
	configs := r.lostDefaults(t)
	maps.Copy(configs, t.Configs)
	if tiering.Enabled(t.Configs) {
		maps.Copy(configs, r.Configs)
	}
	if len(t.Stored) > 0 {
		configs[tiering.KeyRestoreFrom] = r.homeOf(t)
	}
	return configs, r.retentionOf(configs)
}

// retentionOf returns the retention of a new topic with this configuration. It is negative for no limit.
func (r *restoration) retentionOf(configs map[string]string) time.Duration {
	ms, err := strconv.ParseInt(configs["retention.ms"], 10, 64)
	if err != nil {
		ms = r.contents.RetentionHere.Ms
		if r.contents.Retention != nil {
			ms = r.contents.Retention.Ms
		}
	}
	return time.Duration(min(ms, int64(maxRetention/time.Millisecond))) * time.Millisecond
}

// maxRetention fits into a time.Duration.
const maxRetention = 200 * 365 * 24 * time.Hour

// lostDefaults returns the settings that a topic inherited from the old brokers, and now needs as its own.
func (r *restoration) lostDefaults(t tiering.StoredTopic) map[string]string {
	d := copying.Defaults{Here: r.contents.RetentionHere.Values(), Restored: r.brokerDefaults()}
	if old := r.contents.Retention; old != nil {
		d.Old = old.Values()
	}
	return d.Lost(t.Configs)
}

// keepsRetention reports whether the topics may be created: not if the brokers' old retention could not be set.
func (r *restoration) keepsRetention() bool {
	restored := r.brokerDefaults()
	if restored["log.retention.ms"] == "" && restored["log.retention.bytes"] == "" {
		return true
	}
	if slices.ContainsFunc(r.Items, func(i Item) bool { return i.Name == reconcile.AllBrokers && i.Result != Missing }) {
		return true
	}
	r.note("no topic is restored until the settings of all brokers are, because these decide how long records stay")
	return false
}

func (r *restoration) describeTopic(
	t tiering.StoredTopic, spec topics.Spec, retention time.Duration, losses []tiering.Loss,
) {
	shape := shapeOf(t.Topic, spec.Replicas)
	if !tiering.Enabled(t.Configs) {
		r.add("topic", t.Name, Empty, append([]string{shape, "it was not tiered"}, r.describeDefaults(t, spec)...)...)
		return
	}
	if len(t.Stored) == 0 {
		r.add("topic", t.Name, Empty, shape, "the store has no manifest of it")
		return
	}

	extent := tiers.Span(t)
	result, details := Restored, []string{shape + ", " + extent.String()}
	switch {
	case len(losses) > 0:
		result = Damaged
		details = append(details, describeLosses(losses, extent.Records))
	case extent.Records == 0:
		result, details = Empty, []string{shape, whyEmpty(t)}
	}

	if lacking := int(t.Partitions) - len(t.Stored); lacking > 0 {
		details = append(details, "the store has no manifest of "+humanize.Count(lacking, "partition"))
	}
	if expiry := expiryAt(spec.StoredAt, extent, retention); expiry != "" {
		details = append(details, expiry+keepRecords)
	}
	details = append(details, r.describeDefaults(t, spec)...)

	item := r.add("topic", t.Name, result, details...)
	item.Losses = losses
	item.Partitions = t.Stored
	item.UpTo = extent.UpTo()
}

// describeDefaults names the old brokers' defaults that a new topic has as its own settings.
func (r *restoration) describeDefaults(t tiering.StoredTopic, spec topics.Spec) (details []string) {
	lost := r.lostDefaults(t)
	for _, key := range slices.Sorted(maps.Keys(lost)) {
		if *spec.Configs[key] == lost[key] {
			details = append(details, fmt.Sprintf("%s=%s, the old brokers' default", key, lost[key]))
		}
	}
	return details
}

// shapeOf describes a topic's partitions, and its replicas if it gets fewer than it had.
func shapeOf(t tiering.Topic, replicas int16) string {
	shape := humanize.Count(t.Partitions, "partition")
	if replicas < t.ReplicationFactor {
		shape += fmt.Sprintf(" with %s instead of %d", humanize.Count(int(replicas), "replica"), t.ReplicationFactor)
	}
	return shape
}

// keepRecords follows the text of expiryAt.
const keepRecords = " (--set retention.ms=-1 keeps them)"

// expiryAt says which records retention deletes at once, or returns "". They have the age that they had when they were stored.
func expiryAt(storedAt int64, extent tiers.Extent, retention time.Duration) string {
	cutoff := storedAt - retention.Milliseconds()
	if retention < 0 || extent.Records == 0 || extent.First < 0 || extent.First >= cutoff {
		return ""
	}
	return fmt.Sprintf("records from before %s expire at once", humanize.Time(cutoff))
}
