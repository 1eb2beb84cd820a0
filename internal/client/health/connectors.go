package health

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/security/auth"
)

const (
	taskFailed = "FAILED"
	// abandoned is a state of our own, for a task whose worker has left. Its status still says that it runs.
	abandoned = "ABANDONED"
)

// jobState is the state of a connector or a task. The trace is not shown, because Java's workers leave secrets in it.
type jobState struct{ State, Trace string }

// connectorFacts is what is known about the connectors of all workers.
type connectorFacts struct {
	url     string                // of the worker that the user has named, or ""
	jobs    map[string][]jobState // the connector and its tasks, by its name
	unrun   []string              // connectors that no worker runs
	topic   string                // has the first of those
	unfed   []string              // sinks whose topics do not exist
	dropped map[string]int64      // the bad records that each has skipped
	lag     int64                 // of the sinks that run
	unknown *gap
}

// findConnectors takes the workers' reports, and asks the named worker. It turns only to the config topics that no
// worker has.
func (s *Cluster) findConnectors(ctx context.Context, cl *client.Client, found *serviceFacts) *connectorFacts {
	c := &connectorFacts{url: found.named.Connect, jobs: map[string][]jobState{}, dropped: map[string]int64{}}
	answered := false
	if c.url != "" {
		err := c.askWorker(ctx, cl)
		answered = err == nil
		if err != nil && !found.speaksFor("connect", c.url) {
			c.unknown = &gap{what: "the worker does not list them: " + ErrorText(err)}
		}
	}

	c.unknown = cmp.Or(c.unknown, found.gap(reports.Connector))
	for _, job := range found.jobs(reports.Connector) {
		c.addReport(job)
		if s.lacksInput(ctx, job) && !slices.Contains(c.unfed, job.Name) {
			c.unfed = append(c.unfed, job.Name)
		}
	}
	c.lag = found.groups.lagOf(ctx, cl, found.jobs(reports.Connector))

	for _, g := range found.groups.workers {
		c.addAbandoned(g)

		slots := unreportedSlots(g, found.current)
		switch h, isDown := found.unhealthy(g.Topics.Config); {
		case len(slots) == 0, answered && len(found.groups.workers) == 1:
		case isDown: // it has stopped its connectors, so it reports none
			what := fmt.Sprintf("%s may not run, because a worker cannot do its work", nameSlots(slots))
			c.unknown = cmp.Or(c.unknown, &gap{what: what, try: h.remedy()})
		default:
			what := "a worker does not report on " + nameSlots(slots) + ", so failures would not show"
			c.unknown = cmp.Or(c.unknown, found.unreported(what))
		}
	}

	for _, t := range s.Topics.Sorted() {
		isRun := found.isKept(t.Topic) || found.groups.mayKeep(t.Topic)
		if reports.MayHaveConnectors(t) && !isRun && !isMirror(ctx, cl, t.Topic) {
			c.readUnrun(ctx, cl, t.Topic)
		}
	}

	return c
}

// lacksInput reports whether a job is a running sink, and none of the topics that it names exists.
func (s *Cluster) lacksInput(ctx context.Context, job reports.Job) bool {
	mayExist := func(topic string) bool {
		isReference := strings.Contains(topic, "${")
		return isReference || s.Topics.Has(topic) || client.Forbidden(ctx, auth.Describe, auth.Topic, topic) != nil
	}

	return job.State == reports.Running && len(job.Reads) > 0 && !job.Partial && !slices.ContainsFunc(job.Reads, mayExist)
}

func (c *connectorFacts) addReport(job reports.Job) {
	state := jobState{State: running}
	switch job.State {
	case reports.Failed:
		state.State = taskFailed
	case reports.Retrying:
		state.Trace = cmp.Or(job.Cause, string(job.State))
	case reports.Paused:
		state = jobState{State: Paused, Trace: job.Cause}
	default:
		c.dropped[job.Name] += job.Dropped
	}

	c.jobs[job.Name] = append(c.jobs[job.Name], state)
}

// unreportedSlots returns the connectors and tasks of a group that have a worker, and are in no report.
func unreportedSlots(g workerGroup, all []reports.Report) []workerSlot {
	known := map[workerJob]bool{}
	for _, report := range all {
		for _, job := range report.Jobs {
			for _, task := range job.Tasks {
				if report.StateTopic == g.Topics.Config {
					known[workerJob{job.Name, task}] = true
				}
			}
		}
	}

	return slices.DeleteFunc(slices.Clone(g.Slots), func(slot workerSlot) bool { return slot.Owner == "" || known[slot.Job] })
}

func nameSlots(slots []workerSlot) string {
	names := client.Map(slots, func(slot workerSlot) string { return slot.Job.Connector })
	slices.Sort(names)
	return nameConnectors(slices.Compact(names))
}

func nameConnectors(names []string) string {
	return humanize.Pick(len(names), "connector ", "connectors ") + humanize.List(names)
}

// askWorker adds the connectors that the named worker lists.
func (c *connectorFacts) askWorker(ctx context.Context, cl *client.Client) error {
	var all map[string]struct {
		Status struct {
			Connector jobState
			Tasks     []jobState
		}
	}
	if err := askService(ctx, cl.Config.HTTPClient(), "Connect worker", c.url+"/connectors?expand=status", "", &all); err != nil {
		return err
	}

	for name, connector := range all {
		c.jobs[name] = append(connector.Status.Tasks, connector.Status.Connector)
	}

	return nil
}

func (c *connectorFacts) addAbandoned(g workerGroup) {
	for _, slot := range g.Slots {
		if name := slot.Job.Connector; slot.Owner == "" {
			c.jobs[name] = append(c.jobs[name], jobState{State: abandoned})
		}
	}
}

// readUnrun adds the connectors of a config topic that are neither paused nor stopped.
func (c *connectorFacts) readUnrun(ctx context.Context, cl *client.Client, topic string) {
	stored, err := reports.StoredConnectors(ctx, cl, topic)
	if err != nil {
		c.unknown = cmp.Or(c.unknown, unreadableTopic(topic, err))
		return
	}

	for _, connector := range stored {
		if connector.State != reports.Paused {
			c.unrun = append(c.unrun, connector.Name)
			c.topic = cmp.Or(c.topic, topic)
		}
	}
}

// check looks for connectors that have failed, have no worker, wait for an outage to end, or drop records. It returns nothing if
// there are no connectors.
func (c *connectorFacts) check() []Result {
	failed := c.with(func(s jobState) bool { return s.State == taskFailed })
	retrying := c.with(func(s jobState) bool { return s.State == running && s.Trace != "" })
	paused := c.with(func(s jobState) bool { return s.State == Paused || s.State == "STOPPED" })
	restored := c.with(func(s jobState) bool { return s.State == Paused && s.Trace != "" }) // a user gives no reason
	waiting := c.with(func(s jobState) bool { return s.State == abandoned })
	waiting = slices.DeleteFunc(waiting, func(name string) bool { return slices.Contains(paused, name) })

	var dropping []string
	var dropped int64
	for _, name := range slices.Sorted(maps.Keys(c.dropped)) {
		if c.dropped[name] > 0 {
			dropping = append(dropping, name)
			dropped += c.dropped[name]
		}
	}

	switch count := len(c.jobs); {
	case len(failed) > 0:
		detail := fmt.Sprintf("%s failed: %s", humanize.Have(len(failed), count, "connector"), humanize.List(failed))
		retrying = slices.DeleteFunc(retrying, func(name string) bool { return slices.Contains(failed, name) })
		if len(retrying) > 0 {
			detail += "; retrying after an error: " + humanize.List(retrying)
		}
		return []Result{{Connectors, statusBad, detail, c.describe(failed[0])}}
	case len(c.unrun) > 0:
		detail := "no worker runs " + nameConnectors(c.unrun)
		try := "add connect to klamm.services, or run klamm connect serve; " +
			"if they are no longer needed, delete topic " + c.topic
		return []Result{{Connectors, statusBad, detail, try}}
	case len(waiting) > 0:
		detail := fmt.Sprintf("tasks of %s wait for a worker that has left", humanize.List(waiting))
		return []Result{{Connectors, statusBad, detail, "start it again, or wait for scheduled.rebalance.max.delay.ms"}}
	case len(retrying) > 0:
		detail := fmt.Sprintf("%s retrying after an error: %s",
			humanize.Are(len(retrying), count, "connector"), humanize.List(retrying))
		return []Result{{Connectors, StatusWarning, detail, c.describe(retrying[0])}}
	case len(restored) > 0:
		detail := fmt.Sprintf("%s paused since the cluster was restored: %s",
			humanize.Are(len(restored), count, "connector"), humanize.List(restored))
		try := fmt.Sprintf("unless this is a drill, klamm connect resume %s --url %s", humanize.Quote(restored[0]), c.quotedURL())
		return []Result{{Connectors, StatusWarning, detail, try}}
	case len(dropping) > 0:
		detail := fmt.Sprintf("%s %s skipped %s without a dead-letter topic",
			nameConnectors(dropping), humanize.Pick(len(dropping), "has", "have"), humanize.Count(dropped, "bad record"))
		try := "to keep them, set errors.deadletterqueue.topic.name on a sink; to see them, set errors.log.enable=true"
		return []Result{{Connectors, StatusWarning, detail, try}}
	case len(c.unfed) > 0:
		detail := "no topic exists for " + nameConnectors(c.unfed) + " to read"
		return []Result{{Connectors, StatusWarning, detail, "create the topic, or pause or delete the connector"}}
	case c.unknown != nil:
		return []Result{c.unknown.result(Connectors)}
	case count > 0 && c.lag > 0:
		return []Result{{Connectors, statusOK, fmt.Sprintf("%s; the sinks have lag %d", noneFailed(count, paused), c.lag), ""}}
	case count > 0:
		return []Result{{Connectors, statusOK, noneFailed(count, paused), ""}}
	}

	return nil
}

// with returns the sorted names of the connectors that have a job in some state.
func (c *connectorFacts) with(state func(jobState) bool) []string {
	names := slices.Sorted(maps.Keys(c.jobs))
	return slices.DeleteFunc(names, func(name string) bool { return !slices.ContainsFunc(c.jobs[name], state) })
}

// describe returns the command that shows a connector's status.
func (c *connectorFacts) describe(name string) string {
	return fmt.Sprintf("klamm connect status %s --url %s", humanize.Quote(name), c.quotedURL())
}

func (c *connectorFacts) quotedURL() string { return humanize.Quote(cmp.Or(c.url, "URL")) }
