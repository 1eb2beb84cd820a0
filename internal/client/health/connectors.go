package health

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
)

// abandoned is a state of our own, for a task whose worker has left. Its status still says that it runs.
const abandoned = "ABANDONED"

// jobState is the state of a connector or a task. The trace is not shown, because Java's workers leave secrets in it.
type jobState struct{ State, Trace string }

// connectorSurvey is what is known about the connectors of all workers.
type connectorSurvey struct {
	url     string                // of the worker that the user has named, or ""
	jobs    map[string][]jobState // the connector and its tasks, by its name
	unrun   []string              // connectors that no worker runs
	topic   string                // has the first of those
	unknown error                 // why some connectors may be missing
}

// findConnectors asks the named worker, the topics of the other workers, and the config topics that no worker has.
func (s *Cluster) findConnectors(
	ctx context.Context, cl *client.Client, url string, beside []serviceHealth, groups serviceGroups,
) *connectorSurvey {
	c := &connectorSurvey{url: url, jobs: map[string][]jobState{}}
	answered := url != "" && c.askWorker(ctx, cl)

	for _, g := range groups.workers {
		if s.Topics.Has(g.Topics.Status) && (!answered || len(groups.workers) > 1) {
			c.readStatuses(ctx, cl, g)
		}
		c.addAbandoned(g)
	}

	for _, t := range s.Topics.Sorted() {
		if mayHaveConnectors(t) && !keepsTopic(beside, t.Topic) && !groups.mayKeep(t.Topic) && !isMirror(ctx, cl, t.Topic) {
			c.readUnrun(ctx, cl, t.Topic)
		}
	}

	return c
}

// mayHaveConnectors reports whether a topic looks like a config topic, such as connect-configs or docker-connect-configs.
func mayHaveConnectors(t kadm.TopicDetail) bool {
	name := strings.ToLower(t.Topic)
	if strings.Contains(name, javaWorkersMark) {
		return false
	}
	return len(t.Partitions) == 1 && strings.Contains(name, "connect") && strings.Contains(name, "config")
}

// askWorker reports whether the named worker has listed its connectors.
func (c *connectorSurvey) askWorker(ctx context.Context, cl *client.Client) bool {
	var all map[string]struct {
		Status struct {
			Connector jobState
			Tasks     []jobState
		}
	}
	if err := askService(ctx, cl.Config.HTTPClient(), c.url+"/connectors?expand=status", "", &all); err != nil {
		c.unknown = fmt.Errorf("the worker does not list them: %s", ErrorText(err))
		return false
	}

	for name, connector := range all {
		c.jobs[name] = append(connector.Status.Tasks, connector.Status.Connector)
	}

	return true
}

// readStatuses takes the jobs from the group's plan, because the topic can have statuses of jobs that are gone.
func (c *connectorSurvey) readStatuses(ctx context.Context, cl *client.Client, g workerGroup) {
	if len(g.Slots) == 0 {
		return
	}

	statuses := map[string]jobState{}
	err := readState(ctx, cl, g.Topics.Status, func(r *kgo.Record) {
		var status jobState
		_ = json.Unmarshal(r.Value, &status) // a tombstone leaves it empty
		statuses[string(r.Key)] = status
	})
	if err != nil {
		c.unknown = cmp.Or(c.unknown, err)
		return
	}

	for _, slot := range g.Slots {
		name := slot.Job.Connector
		key := "status-connector-" + name
		if slot.Job.Task >= 0 {
			key = fmt.Sprintf("status-task-%s-%d", name, slot.Job.Task)
		}
		c.jobs[name] = append(c.jobs[name], statuses[key])
	}
}

func (c *connectorSurvey) addAbandoned(g workerGroup) {
	for _, slot := range g.Slots {
		if name := slot.Job.Connector; slot.Owner == "" {
			c.jobs[name] = append(c.jobs[name], jobState{State: abandoned})
		}
	}
}

// readUnrun adds the connectors of a config topic that are neither paused nor stopped.
func (c *connectorSurvey) readUnrun(ctx context.Context, cl *client.Client, topic string) {
	exists := map[string]bool{}
	halted := map[string]bool{}
	err := readState(ctx, cl, topic, func(r *kgo.Record) {
		var value struct {
			Properties map[string]string
			State      string
		}
		_ = json.Unmarshal(r.Value, &value) // a tombstone leaves it empty

		if name, ok := strings.CutPrefix(string(r.Key), "connector-"); ok {
			exists[name] = value.Properties != nil
		}
		if name, ok := strings.CutPrefix(string(r.Key), "target-state-"); ok {
			halted[name] = value.State == Paused
		}
	})
	if err != nil {
		c.unknown = cmp.Or(c.unknown, err)
		return
	}

	for _, name := range slices.Sorted(maps.Keys(exists)) {
		if exists[name] && !halted[name] {
			c.unrun = append(c.unrun, name)
			c.topic = cmp.Or(c.topic, topic)
		}
	}
}

// check looks for connectors that have failed, have no worker, or wait for an outage to end. It returns nothing if there are no
// connectors.
func (c *connectorSurvey) check() []Result {
	failed := c.with(func(s jobState) bool { return s.State == "FAILED" })
	retrying := c.with(func(s jobState) bool { return s.State == running && s.Trace != "" })
	paused := c.with(func(s jobState) bool { return s.State == Paused || s.State == "STOPPED" })
	restored := c.with(func(s jobState) bool { return s.State == Paused && s.Trace != "" }) // a user gives no reason
	waiting := c.with(func(s jobState) bool { return s.State == abandoned })
	waiting = slices.DeleteFunc(waiting, func(name string) bool { return slices.Contains(paused, name) })

	switch count := len(c.jobs); {
	case len(failed) > 0:
		detail := fmt.Sprintf("%s failed: %s", humanize.Have(len(failed), count, "connector"), humanize.List(failed))
		return []Result{{Connectors, statusBad, detail, c.describe(failed[0])}}
	case len(c.unrun) > 0:
		noun := humanize.Pick(len(c.unrun), "connector", "connectors")
		detail := fmt.Sprintf("no worker runs %s %s", noun, humanize.List(c.unrun))
		try := "add connect to klamm.services, or run klamm connect serve; " +
			"if they are no longer needed, delete topic " + c.topic
		return []Result{{Connectors, statusBad, detail, try}}
	case len(waiting) > 0:
		detail := fmt.Sprintf("tasks of %s wait for a worker that has left", humanize.List(waiting))
		return []Result{{Connectors, statusBad, detail, "start it again, or wait for scheduled.rebalance.max.delay.ms"}}
	case len(retrying) > 0:
		detail := fmt.Sprintf("%s retrying after an error: %s", humanize.Are(len(retrying), count, "connector"), humanize.List(retrying))
		return []Result{{Connectors, StatusWarning, detail, c.describe(retrying[0])}}
	case len(restored) > 0:
		detail := fmt.Sprintf("%s paused since the cluster was restored: %s",
			humanize.Are(len(restored), count, "connector"), humanize.List(restored))
		try := fmt.Sprintf("unless this is a drill, klamm connect resume %s --url %s", humanize.Quote(restored[0]), c.quotedURL())
		return []Result{{Connectors, StatusWarning, detail, try}}
	case c.unknown != nil:
		return []Result{{Connectors, statusUnknown, c.unknown.Error(), ""}}
	case count > 0:
		return []Result{{Connectors, statusOK, noneFailed(count, paused), ""}}
	}

	return nil
}

// with returns the sorted names of the connectors that have a job in some state.
func (c *connectorSurvey) with(state func(jobState) bool) []string {
	names := slices.Sorted(maps.Keys(c.jobs))
	return slices.DeleteFunc(names, func(name string) bool { return !slices.ContainsFunc(c.jobs[name], state) })
}

// describe returns the command that shows a connector's status.
func (c *connectorSurvey) describe(name string) string {
	return fmt.Sprintf("klamm connect status %s --url %s", humanize.Quote(name), c.quotedURL())
}

func (c *connectorSurvey) quotedURL() string { return humanize.Quote(cmp.Or(c.url, "URL")) }
