package restore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// pollInterval is how often a restore asks whether the leaders have read the store.
const pollInterval = 100 * time.Millisecond

// target is a topic in the new cluster that stands for one of the old cluster.
type target struct {
	name string
	// adopts says that it has the old topic's records.
	adopts bool
	// ends has the offset after the last restored record of each partition.
	ends []int64
}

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
	if !r.DryRun {
		r.awaitLeaders(ctx)
		r.readEnds(ctx)
	}
}

func (r *restoration) restoreTopic(ctx context.Context, t tiering.StoredTopic) {
	if r.existing.Has(t.Name) {
		r.recognize(ctx, t)
		return
	}

	losses := r.findLosses(ctx, t)
	configs, retention := r.configsOf(t)
	spec := topics.Spec{
		Partitions: t.Partitions,
		Replicas:   int16(min(int(t.ReplicationFactor), r.brokers)),
		Configs:    map[string]*string{},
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

	r.targets[t.ID] = newTarget(t, t.Partitions, len(t.Stored) > 0)
	r.describeTopic(t, spec, retention, losses)
}

// recognize deals with a topic whose name is taken, be it by an earlier attempt or by a client.
func (r *restoration) recognize(ctx context.Context, t tiering.StoredTopic) {
	query := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{t.Name}}
	configs := settings.Describe(ctx, r.cl, query)[t.Name]
	if f := configs.Failure("could not read the configuration of topic %s", t.Name); f != nil {
		r.fail(f)
		return
	}

	partitions := int32(len(r.existing[t.Name].Partitions))
	switch {
	case configs.Value(tiering.KeyRestoreFrom) == r.homeOf(t):
		r.targets[t.ID] = newTarget(t, partitions, true)
		r.add("topic", t.Name, Exists, "it was restored before")
	case len(t.Stored) > 0:
		r.fail(&failure.Error{
			Code: failure.CodeExists,
			What: fmt.Sprintf("topic %s exists already, without the records in the store", t.Name),
			Why:  "a client may have created it by using it",
			Try: fmt.Sprintf("stop its clients, delete it and run this again; "+
				"or klamm topic restore %s --from-store %s --as NAME",
				t.Name, humanize.Quote(r.From)),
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

func newTarget(t tiering.StoredTopic, partitions int32, adopts bool) *target {
	ends := make([]int64, partitions)
	for _, p := range t.Stored {
		if p.Partition >= 0 && p.Partition < partitions {
			ends[p.Partition] = p.End
		}
	}
	return &target{name: t.Name, adopts: adopts, ends: ends}
}

func (r *restoration) homeOf(t tiering.StoredTopic) string { return r.Cluster.ID + "/" + t.ID }

// configsOf returns the configuration of a new topic, and the retention that it will have.
func (r *restoration) configsOf(t tiering.StoredTopic) (map[string]string, time.Duration) {
	configs := map[string]string{}
	if tiering.Enabled(t.Configs) {
		maps.Copy(configs, r.lostDefaults())
	}
	maps.Copy(configs, t.Configs)
	if tiering.Enabled(t.Configs) {
		maps.Copy(configs, r.Configs)
	}
	if len(t.Stored) > 0 {
		configs[tiering.KeyRestoreFrom] = r.homeOf(t)
	}

	ms, err := strconv.ParseInt(configs["retention.ms"], 10, 64)
	if err != nil {
		ms = r.contents.RetentionHere.Ms
		if r.contents.Retention != nil {
			ms = r.contents.Retention.Ms
		}
	}
	return configs, time.Duration(min(ms, int64(maxRetention/time.Millisecond))) * time.Millisecond
}

// maxRetention fits into a time.Duration.
const maxRetention = 200 * 365 * 24 * time.Hour

// lostDefaults returns the retention that the old brokers gave to topics and that the new ones will not. Without it, a
// forgotten line in server.properties would delete years of records.
func (r *restoration) lostDefaults() map[string]string {
	old, here := r.contents.Retention, r.contents.RetentionHere
	if old == nil {
		return nil
	}

	lost := map[string]string{}
	restored := r.brokerDefaults()
	if old.Ms != here.Ms && restored["log.retention.ms"] == "" {
		lost["retention.ms"] = strconv.FormatInt(old.Ms, 10)
	}
	if old.Bytes != here.Bytes && restored["log.retention.bytes"] == "" {
		lost["retention.bytes"] = strconv.FormatInt(old.Bytes, 10)
	}
	return lost
}

// keepsRetention reports whether the topics may be created: not if the brokers' old retention could not be set.
func (r *restoration) keepsRetention() bool {
	restored := r.brokerDefaults()
	if restored["log.retention.ms"] == "" && restored["log.retention.bytes"] == "" {
		return true
	}
	if slices.ContainsFunc(r.Items, func(i Item) bool { return i.Name == allBrokers && i.Result != Missing }) {
		return true
	}
	r.note("no topic is restored until the settings of all brokers are, because these decide how long records stay")
	return false
}

func (r *restoration) describeTopic(
	t tiering.StoredTopic, spec topics.Spec, retention time.Duration, losses []tiering.Loss,
) {
	shape := humanize.Count(t.Partitions, "partition")
	if spec.Replicas < t.ReplicationFactor {
		shape += fmt.Sprintf(" with %s instead of %d", humanize.Count(int(spec.Replicas), "replica"),
			t.ReplicationFactor)
	}
	if !tiering.Enabled(t.Configs) {
		r.add("topic", t.Name, Empty, shape, "it was not tiered")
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
	if cutoff := r.cl.Now().Add(-retention).UnixMilli(); retention >= 0 && extent.Records > 0 && extent.First < cutoff {
		const warning = "records from before %s expire at once (--set retention.ms=-1 keeps them)"
		details = append(details, fmt.Sprintf(warning, humanize.Time(cutoff)))
	}
	for _, key := range slices.Sorted(maps.Keys(r.lostDefaults())) {
		if t.Configs[key] == "" && r.Configs[key] == "" {
			details = append(details, fmt.Sprintf("%s=%s, the old brokers' default", key, *spec.Configs[key]))
		}
	}

	item := r.add("topic", t.Name, result, details...)
	item.Losses = losses
	item.Partitions = t.Stored
	item.UpTo = extent.UpTo()
}

// adopting returns the names of the topics that have old records, sorted.
func (r *restoration) adopting() (names []string) {
	for _, t := range r.targets {
		if t.adopts {
			names = append(names, t.name)
		}
	}
	slices.Sort(names)
	return names
}

// awaitLeaders waits until the leaders have adopted the manifests. It gives up on the remaining topics once no
// partition has become ready within the client's timeout.
func (r *restoration) awaitLeaders(ctx context.Context) {
	names := r.adopting()
	if names == nil {
		return
	}

	var status *tiers.Status
	least, deadline := -1, time.Time{}
	for {
		status, _ = tiers.Describe(ctx, r.cl, tiers.Options{Topics: names}) // without it, no partition is ready
		waiting := 0
		for _, t := range r.targets {
			waiting += t.waiting(status)
		}
		if waiting == 0 {
			return
		}

		if least < 0 || waiting < least {
			least, deadline = waiting, time.Now().Add(r.cl.Timeout)
		}
		r.progress("the leaders of %s are reading the store", humanize.Count(waiting, "partition"))
		if time.Now().After(deadline) || !client.Sleep(ctx, pollInterval) {
			break
		}
	}

	for _, id := range slices.Sorted(maps.Keys(r.targets)) {
		if t := r.targets[id]; t.waiting(status) > 0 {
			r.fail(t.notReady(status))
			delete(r.targets, id)
		}
	}
}

// waiting returns how many partitions do not serve their old records yet.
func (t *target) waiting(status *tiers.Status) int {
	if !t.adopts {
		return 0
	}
	if topic := status.Topic(t.name); topic != nil {
		return max(0, len(t.ends)-len(topic.Partitions)) + topic.Restoring
	}
	return len(t.ends)
}

func (t *target) notReady(status *tiers.Status) *failure.Error {
	f := &failure.Error{
		Code: failure.CodeTimeout,
		What: fmt.Sprintf("topic %s is not ready in %s", t.name, humanize.Count(t.waiting(status), "partition")),
		Why:  "the leaders have not read the store yet, and keep trying",
		Try:  fmt.Sprintf("klamm topic describe %s, and then this command again", t.name),
	}
	if topic := status.Topic(t.name); topic != nil && topic.Upload != nil {
		f.Why = topic.Upload.Error
	}
	return f
}

// readEnds lowers the ends to what the partitions have, because a leader passes over a manifest whose objects are
// missing. It never raises them: later records may be new ones.
func (r *restoration) readEnds(ctx context.Context) {
	names := r.adopting()
	if names == nil {
		return
	}
	asked := client.Map(names, func(name string) kadm.TopicDetail { return kadm.TopicDetail{Topic: name} })
	ends, err := topics.ListOffsets(ctx, r.cl, asked, topics.AtEnd)

	for _, id := range slices.Sorted(maps.Keys(r.targets)) {
		t := r.targets[id]
		for i := 0; t.adopts && i < len(t.ends); i++ {
			end, ok := ends[kadm.Partition{Topic: t.name, Partition: int32(i)}]
			if !ok {
				r.fail(failure.Wrap(err, "could not find out where partition %d of topic %s ends", i, t.name))
				delete(r.targets, id)
				break
			}
			if end.Offset < t.ends[i] {
				r.fail(&failure.Error{
					Code: failure.CodeUnhealthy,
					What: fmt.Sprintf("%s:%d ends at offset %d instead of %d", t.name, i, end.Offset, t.ends[i]),
					Why:  "objects of its newest manifest are missing; the leader's log names them",
					Try:  "put them back, delete the topic, and run this again",
				})
				t.ends[i] = end.Offset
			}
		}
	}
}

// takeOver lets the topics delete the old objects. It comes late, because it removes what another attempt would read.
func (r *restoration) takeOver(ctx context.Context) {
	names := r.adopting()
	switch {
	case names == nil:
		return
	case !r.TakeOver:
		r.note("the old cluster's objects are only read, and must stay; with --take-over, retention deletes them")
		return
	case r.Failures != nil:
		r.note("nothing is taken over, because of the failures; run this again once they are fixed, "+
			"or set %s=true on each topic", tiering.KeyTakeOver)
		return
	case r.DryRun:
		r.note("%s would take over the old objects, so cluster %s must never run again",
			humanize.Count(len(names), "topic"), r.Cluster.ID)
		return
	}

	changes := []settings.Change{{Key: tiering.KeyTakeOver, Value: new("true")}}
	for _, o := range settings.Alter(ctx, r.cl, kmsg.ConfigResourceTypeTopic, names, changes, false) {
		if f := o.Failure("could not take over the objects of topic %s", o.Name); f != nil {
			r.fail(f)
		}
	}
	if r.Failures == nil {
		r.note("%s took over the old objects, so the old cluster must never run again",
			humanize.Count(len(names), "topic"))
	}
}
