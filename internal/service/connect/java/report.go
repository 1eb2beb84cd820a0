package java

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// stallTime is how long a connector may wait for its tasks before its status says so.
const stallTime = 45 * time.Second

// Report is the state of a connector on Java's workers. It has no secrets.
type Report struct {
	// Connector is the status of the connector itself.
	Connector store.Status
	// Tasks are the statuses of its tasks, in order.
	Tasks []store.Status
}

// Report returns the state of a connector when the topics were last read, which is at least once a second.
func (w *Worker) Report(c store.Connector) Report {
	v := w.current()
	jvm, _ := w.jvm.current()

	status := func(task int) store.Status {
		s := v.judge(c, task, jvm)
		s.Trace = w.describe(c.Name, s.Trace)
		return s
	}

	r := Report{Connector: status(-1)}
	tasks := len(v.connectors[c.Name].Tasks)
	if verdict, isGuilty := v.isolation.Guilty[c.Name]; isGuilty {
		tasks = verdict.Tasks
	}
	for task := range tasks {
		r.Tasks = append(r.Tasks, status(task))
	}

	if len(r.Tasks) > 0 {
		r.Tasks[0].Warnings = strings.Join(w.warningsOf(c, jvm.api), "\n")
	}

	if since, waits := v.waiting[c.Name]; waits && v.read.Sub(since) > stallTime {
		r.Connector.Trace = cmp.Or(r.Connector.Trace, "Java's workers do not run all of its tasks. The connector may have no "+
			"work; otherwise look for connect_java_error in the workers' logs, and check that they can reach each other at "+
			"klamm.connect."+spec.KeyJavaListener)
	}

	return r
}

// warningsOf says why the target of a connector may differ from its source. api may be nil.
func (w *Worker) warningsOf(c store.Connector, api *API) (warnings []string) {
	if api != nil {
		warnings = append(warnings, api.Warnings(c.Config)...)
	}

	for _, problem := range spec.KeyErrors(w.o.Spec.CheckReferences(c.Config)) {
		warnings = append(warnings, "a task that starts now gets the text of a reference: "+problem.Error())
	}

	if c.Runtime.Moved && c.Runtime.Type == "source" {
		warnings = append(warnings, "the plugin has continued from the offsets of Klamm's connector, and may have repeated or "+
			"skipped records there; compare the topics with their source, and store the same configuration again to clear this")
	}

	return warnings
}

// judge returns the status of a job, and explains why no JVM has it.
func (v view) judge(c store.Connector, task int, jvm jvmState) store.Status {
	s := v.status(c.Name, task)

	switch {
	case v.err != nil && errclass.IsPermanent(v.err):
		s.State, s.Trace = store.StateFailed, v.err.Error()
	case v.err != nil:
		s.State, s.Trace = store.StateUnassigned, "its state is unknown: "+v.err.Error()
	case c.Runtime.Control.Problem != "" && c.Target == store.Started:
		s.State, s.Trace = store.StateFailed, c.Runtime.Control.Problem
	case c.Runtime.Control.Problem != "" && c.Target == store.Paused:
		s.State, s.Trace = store.StatePaused, ""
	case v.isolation.holds(c.Name) && c.Target == cmp.Or(v.isolation.Guilty[c.Name].Target, store.Started):
		s.State, s.Trace = v.isolation.explain(c.Name)
	case v.isolation.holds(c.Name) && c.Target != store.Started:
		s.State, s.Trace = store.State(c.Target), ""
	case s.State != store.StateUnassigned:
	case c.Target != store.Started: // which needs no JVM
		s.State = store.State(c.Target)
	case len(v.members) > 0:
	case jvm.problem != nil:
		s.State, s.Trace = store.StateFailed, jvm.problem.Error()
	default:
		s.Progress.Step = "starting Java's worker"
	}

	return s
}

// describe returns a stack trace without secrets. Its first line, which lists show, gets the root cause.
func (w *Worker) describe(name, trace string) string {
	trace = w.secrets.scrub(trace)
	if _, rest, found := strings.Cut(trace, "\n"); found {
		trace = summarize(trace) + "\n" + rest
	}

	// Java's own words for this name neither the cause nor the remedy.
	if strings.Contains(trace, "not a recognizable type") || strings.Contains(trace, "Failed to find any class") {
		trace = "the machine of this worker lacks the plugin; run klamm connect plugins add there\n" + trace
	}

	if first, _, isJavas := strings.Cut(trace, "\n"); isJavas && strings.Contains(first, outOfMemory) {
		trace = fmt.Sprintf("connector %s has run out of memory. %s. Then run: klamm connect restart %[1]s. %[3]s",
			name, memoryRemedy, trace)
	}

	return strings.ToValidUTF8(trace[:min(len(trace), maxShownBytes)], "")
}

// Overall returns one status for the connector and its tasks, for the readers of Klamm's status topic.
func (r Report) Overall() store.Status {
	s := r.Connector
	for task, status := range r.Tasks {
		if status.State == store.StateFailed && s.State != store.StateFailed {
			s.State, s.Trace = store.StateFailed, fmt.Sprintf("task %d: %s", task, status.Trace)
		}
	}

	// This is how Klamm's own jobs say that they wait for an outage to end.
	if s.State == store.StateUnassigned && s.Trace != "" {
		s.State = store.StateRunning
	}

	return s
}

// Tasks returns the configurations of a connector's tasks, with their secrets.
func (w *Worker) Tasks(name string) []map[string]string { return w.current().connectors[name].Tasks }

// Topics returns the topics that a connector has used, sorted.
func (w *Worker) Topics(ctx context.Context, name string) ([]string, error) {
	v, err := w.refresh(ctx)
	if err != nil {
		return nil, err
	}

	return append([]string{}, v.topics.statuses.Topics(name)...), nil
}

// ResetTopics forgets which topics a connector has used.
func (w *Worker) ResetTopics(ctx context.Context, name string) error {
	v, err := w.refresh(ctx)
	if err != nil {
		return err
	}

	v.topics.statuses.ResetTopics(name)
	return v.topics.statuses.Flush(ctx)
}
