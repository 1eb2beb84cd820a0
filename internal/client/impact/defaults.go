package impact

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/security/auth"
)

// maxNamedTopics is how many topics a warning about a broker's setting names.
const maxNamedTopics = 5

// limitKeys are the keys of a topic that limit how long records stay, and have a default for all brokers.
var limitKeys = []string{keyPolicy, keyRetention, keyBytes, "delete.retention.ms", "min.compaction.lag.ms"}

// BrokerKey returns the default for all brokers that a topic's key inherits, for the keys that limit how long records stay.
func BrokerKey(key string) string {
	switch key {
	case "delete.retention.ms", "min.compaction.lag.ms":
		return "log.cleaner." + key
	case "segment.ms":
		return "log.roll.ms"
	}
	return "log." + key
}

// PointsLoss says which restore points a change of points.KeyRetention deletes, or returns "".
func PointsLoss(old, next string) string {
	if !isTighter(next, old) {
		return ""
	}
	return fmt.Sprintf("restore points beyond %s=%s", points.KeyRetention, next)
}

// Defaults is a change of the configuration of brokers, which topics inherit.
type Defaults struct {
	// Layer is the layer of one broker, or the defaults for all.
	Layer kmsg.ConfigSource
	// Broker is that one broker, or nil.
	Broker *int32
	// Config is the configuration of a broker before the change, and Steps are what its Plan has worked out.
	Config *settings.Resource
	Steps  []settings.Step
}

// Warnings says which records the change deletes, and which jobs that concerns. harms is as in Impact, and
// sqlServer as for FindJobs.
func (d Defaults) Warnings(ctx context.Context, cl *client.Client, sqlServer string) (all []string, harms bool) {
	if s := d.step(points.KeyRetention); s != nil {
		if loss := PointsLoss(client.Deref(s.Old), client.Deref(s.New)); loss != "" {
			all = append(all, "the change deletes "+loss)
			harms = true
		}
	}
	if !slices.ContainsFunc(limitKeys, func(key string) bool { return d.step(BrokerKey(key)) != nil }) {
		return all, harms
	}

	changes, err := d.lossyChanges(ctx, cl)
	if loss := d.inheritedLoss(); err != nil && loss != "" {
		all = append(all, fmt.Sprintf("the change deletes %s in the topics that inherit it; not all are known, because %v",
			loss, err))
		harms = true
	}
	if len(changes) == 0 {
		return all, harms
	}

	jobs := FindJobs(ctx, cl, sqlServer)
	impacts := Of(ctx, cl, jobs, changes)
	all = append(all, summarize(impacts)...)

	var ofJobs []string
	for _, i := range impacts {
		ofJobs = append(ofJobs, i.JobWarnings()...)
		harms = harms || i.Harms
	}
	if more := len(ofJobs) - maxNamedTopics; more > 1 {
		ofJobs = append(ofJobs[:maxNamedTopics], "jobs use more of these topics; klamm topic describe shows them")
	}
	return slices.Concat(all, ofJobs, jobs.Notes()), harms
}

// lossyChanges returns a change for each topic that can lose records. The error says why some topics may be missing.
func (d Defaults) lossyChanges(ctx context.Context, cl *client.Client) (changes []Change, missing error) {
	ctx = client.WithRightsCheck(ctx, acls.RightsCheck(cl))
	listed, err := cl.Admin.ListTopics(ctx)
	if err != nil {
		return nil, fmt.Errorf("they cannot be listed: %s", health.ErrorText(err))
	}

	// A name that no ACL is likely to have shows whether the user may describe every topic.
	if client.Forbidden(ctx, auth.Describe, auth.Topic, "klamm-any-topic") != nil {
		missing = errors.New("this user may not describe all topics")
	}
	if d.Broker != nil {
		maps.DeleteFunc(listed, func(_ string, t kadm.TopicDetail) bool { return !hasReplica(t, *d.Broker) })
	}

	const atOnce = 2000
	keys := append(slices.Clone(limitKeys), keyDurable)
	for names := range slices.Chunk(listed.Names(), atOnce) {
		configs := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: names, Keys: keys})
		for _, name := range names {
			if err := configs[name].Err; err != nil {
				missing = fmt.Errorf("the configuration of topic %s cannot be read: %s", name, health.ErrorText(err))
				continue
			}

			change := OfSteps(configs[name], d.stepsFor(configs[name]))
			if Loss(change.Before, change.After) != "" {
				changes = append(changes, change)
			}
		}
	}
	return changes, missing
}

// stepsFor returns the changes of a topic's values. A value from a layer above the one that changes stays.
func (d Defaults) stepsFor(topic *settings.Resource) (steps []settings.Step) {
	for _, row := range topic.Rows {
		if s := d.step(BrokerKey(row.Key)); s != nil && row.From() >= d.Layer {
			steps = append(steps, settings.Step{Key: row.Key, New: s.New})
		}
	}
	return steps
}

// inheritedLoss returns the Loss of a topic that sets no key itself.
func (d Defaults) inheritedLoss() string {
	before := func(key string) (string, bool) {
		if s := d.step(BrokerKey(key)); s != nil {
			return cmp.Or(client.Deref(s.Old), "-1"), true // an unknown limit counts as the longest
		}
		value := d.Config.Value(BrokerKey(key))
		return value, value != ""
	}
	after := func(key string) (string, bool) {
		if s := d.step(BrokerKey(key)); s != nil {
			return client.Deref(s.New), s.New != nil
		}
		return before(key)
	}
	return Loss(before, after)
}

// step returns the change of a broker's key, or nil.
func (d Defaults) step(key string) *settings.Step {
	i := slices.IndexFunc(d.Steps, func(s settings.Step) bool { return s.Key == key })
	if i < 0 {
		return nil
	}

	s := d.Steps[i]
	if key == BrokerKey(keyRetention) {
		s.Old = cmp.Or(s.Old, d.coarseRetention())
		s.New = cmp.Or(s.New, d.coarseRetention())
	}
	return &s
}

// coarseRetention returns the retention that applies without log.retention.ms, in milliseconds, or nil. Its keys cannot change
// while a broker runs.
func (d Defaults) coarseRetention() *string {
	unit := time.Minute
	count, ok := d.Config.Int("log.retention.minutes")
	if !ok {
		unit = time.Hour
		count, ok = d.Config.Int("log.retention.hours")
	}
	if !ok {
		return nil
	}
	return new(fmt.Sprint(max(count*unit.Milliseconds(), -1)))
}

func hasReplica(t kadm.TopicDetail, broker int32) bool {
	isOnBroker := func(p kadm.PartitionDetail) bool { return slices.Contains(p.Replicas, broker) }
	return slices.ContainsFunc(t.Partitions.Sorted(), isOnBroker)
}

// summarize returns a sentence for each kind of loss, with the topics that have it.
func summarize(impacts []Impact) (all []string) {
	names := map[string][]string{}
	sums := map[string]Impact{}
	for _, i := range impacts {
		names[i.Loss] = append(names[i.Loss], i.Topic)
		if sum := sums[i.Loss]; sum.Expired > 0 {
			i.Expired += sum.Expired
			i.expiry = sum.expiry
		}
		sums[i.Loss] = i
	}

	for _, loss := range slices.Sorted(maps.Keys(names)) {
		all = append(all, fmt.Sprintf("in %s (%s), the change deletes %s",
			humanize.Count(len(names[loss]), "topic"),
			humanize.Some(names[loss], maxNamedTopics, "and more"),
			sums[loss].LossText()))
	}
	return all
}
