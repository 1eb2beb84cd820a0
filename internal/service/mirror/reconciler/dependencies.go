package reconciler

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/service/mirror/layout"
	"github.com/klamm/klamm/internal/service/mirror/offsets"
)

const (
	// reportsInterval is the pause between two readings of the services' reports.
	reportsInterval = 15 * time.Second
	// refusedInterval is the pause after a reading that the mirror can do without has failed. Brokers log each refusal.
	refusedInterval = 2 * time.Minute
)

// dependencies are the topics that a group reads, or that can have the results of its work. Nil stands for all topics.
type dependencies struct {
	topics, prefixes []string
}

// firstOf returns one of some sorted topics that the group depends on, or "".
func (d *dependencies) firstOf(sorted []string) string {
	switch {
	case len(sorted) == 0:
		return ""
	case d == nil:
		return sorted[0]
	}

	for _, topic := range d.topics {
		if _, found := slices.BinarySearch(sorted, topic); found {
			return topic
		}
	}
	for _, prefix := range d.prefixes {
		if i, _ := slices.BinarySearch(sorted, prefix); i < len(sorted) && strings.HasPrefix(sorted[i], prefix) {
			return sorted[i]
		}
	}
	return ""
}

// knownJobs are the jobs of Klamm's own services in one cluster. Only for their groups is it known where the results go: any
// other consumer can write to any topic, with or without a transaction.
type knownJobs struct {
	// reported are the jobs in the services' reports, which are read again at due.
	reported []reports.Job
	due      time.Time
	// targets has the target of each delay topic whose schedulers have a group.
	targets map[string]string
	// delivering has those of them whose group has members.
	delivering map[string]string
}

// dependencies returns those of the groups of the source, or else of the home, as far as they are known.
func (k *knownJobs) dependencies(ctx context.Context, v *clusterView, groups *offsets.Reading, inSource bool,
) map[string]*dependencies {
	if len(where(v.topics, func(t *mirrors.Topic) bool { return t.Flows() && t.Reversed != inSource })) == 0 {
		*k = knownJobs{}
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, layout.Timeout)
	defer cancel()

	cl := v.link(!inSource, true).From
	k.targets = readTargets(ctx, cl, groups, inSource)
	k.delivering = map[string]string{}
	for group, members := range groups.Groups(inSource) {
		if topic, _ := delay.TopicOf(group); members && k.targets[topic] != "" {
			k.delivering[topic] = k.targets[topic]
		}
	}

	if _, listed := v.source.Topics[reports.Topic]; listed || !inSource {
		k.readReports(ctx, cl)
	}

	known := dependenciesOf(k.reported, k.targets)
	for group, d := range known {
		d.topics = append(d.topics, groups.Topics(group)...)
	}
	return known
}

// readReports leaves no jobs if it fails, so that their groups wait for all topics.
func (k *knownJobs) readReports(ctx context.Context, cl *client.Client) {
	if time.Now().Before(k.due) {
		return
	}

	var err error
	k.reported, err = reports.Jobs(ctx, cl)
	k.due = time.Now().Add(reportsInterval)
	if err != nil {
		k.due = time.Now().Add(refusedInterval)
	}
}

// readTargets asks for the targets of delay topics. They are known even if a scheduler may not publish reports.
func readTargets(ctx context.Context, cl *client.Client, groups *offsets.Reading, inSource bool) map[string]string {
	query := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Keys: []string{delay.KeyTarget}}
	for group := range groups.Groups(inSource) {
		if topic, ok := delay.TopicOf(group); ok {
			query.Names = append(query.Names, topic)
		}
	}
	if len(query.Names) == 0 {
		return nil
	}

	targets := map[string]string{}
	for topic, configs := range settings.Describe(ctx, cl, query) {
		if target := strings.TrimSpace(configs.Value(delay.KeyTarget)); target != "" {
			targets[topic] = target
		}
	}
	return targets
}

// dependenciesOf returns the dependencies of the groups of some jobs, and of the schedulers of some delay topics.
func dependenciesOf(jobs []reports.Job, targets map[string]string) map[string]*dependencies {
	known := map[string]*dependencies{}
	for topic, target := range targets {
		known[delay.Group(topic)] = &dependencies{topics: []string{topic, target}}
	}

	var doubtful []string
	for _, job := range jobs {
		// A job of a later release may have results that these fields do not name.
		understood := job.Kind == reports.Query || job.Kind == reports.View || job.Kind == reports.Connector
		switch {
		case job.Kind == reports.Delay:
		case !understood || job.Partial || job.State == reports.Unknown:
			doubtful = append(doubtful, job.Groups...)
		default:
			addJob(known, job)
		}
	}

	for _, group := range append(doubtful, otherGroups) {
		delete(known, group)
	}
	return known
}

// addJob adds to the dependencies of a job's groups, which it may share with other jobs.
func addJob(known map[string]*dependencies, job reports.Job) {
	for _, group := range job.Groups {
		if known[group] == nil {
			known[group] = &dependencies{}
		}

		d := known[group]
		d.topics = slices.Concat(d.topics, job.Reads, job.Writes, job.Owns)
		if job.OwnsPrefix != "" {
			d.prefixes = append(d.prefixes, job.OwnsPrefix)
		}
	}
}

// deliveries returns the delay topics that a scheduler delivers in the cluster of the originals, with their targets.
func (r *Reconciler) deliveries(topics map[string]*mirrors.Topic) (all map[string]string) {
	for inSource, k := range r.jobs {
		isOriginal := func(name string) bool {
			return topics[name] != nil && topics[name].Flows() && topics[name].Reversed != inSource
		}
		for topic, target := range k.delivering {
			if !isOriginal(topic) && !isOriginal(target) {
				continue
			}

			if all == nil {
				all = map[string]string{}
			}
			all[topic] = target
		}
	}
	return all
}
