package herder

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service/connect/java"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/service/secrets"
)

const (
	// javaLogger is the logger for the JVM.
	javaLogger = "klamm.connect.java"
	// javaReadTimeout keeps a fault of Java's topics from delaying the statuses of the other connectors.
	javaReadTimeout = 5 * time.Second
)

func (h *Herder) newJava() *java.Worker {
	return java.New(java.Options{
		Spec:       h.o.Worker,
		Client:     h.cl,
		Link:       &h.link,
		Configs:    h.configs,
		Offsets:    h.offsets,
		Alone:      h.o.Mode == Standalone || h.o.Mode == OnDemandAlone,
		Standalone: h.o.Mode == Standalone,
		Forbidden:  func() error { return cmp.Or(h.mirror(), h.Health()) },
		Logger:     h.Loggers.logger(javaLogger),
	})
}

// UseJava calls f with Java's worker, and starts that if necessary.
func (h *Herder) UseJava(ctx context.Context, f func(context.Context, *java.API) error) error {
	ctx = patient(ctx)
	if err := h.Ready(ctx); err != nil {
		return err
	}

	return h.java.Load().Use(ctx, func(api *java.API) error { return f(ctx, api) })
}

// javaOf returns Java's worker if it runs a connector, and otherwise nil.
func (h *Herder) javaOf(ctx context.Context, name string) (*java.Worker, error) {
	c, err := h.Connector(ctx, name)
	if err != nil || !c.InJava() {
		return nil, err
	}
	if err := h.Ready(ctx); err != nil {
		return nil, err
	}

	return h.java.Load(), nil
}

// WithJavaTasks gives a connector that runs in Java the tasks that it has there.
func (h *Herder) WithJavaTasks(c store.Connector) store.Connector {
	if worker := h.java.Load(); worker != nil && c.InJava() {
		c.Tasks = worker.Tasks(c.Name)
	}

	return c
}

// addJavaStatuses replaces the statuses of the connectors that run in Java with what their workers report. It returns the
// connectors with their tasks there.
func (h *Herder) addJavaStatuses(ctx context.Context, connectors store.Snapshot, into map[store.Job]store.Status) store.Snapshot {
	ctx, cancel := context.WithTimeout(ctx, javaReadTimeout)
	defer cancel()

	worker, fresh := h.java.Load(), false
	shown := store.Snapshot{}
	for name, c := range connectors {
		if c.InJava() && !fresh {
			worker.Refresh(ctx)
			fresh = true
		}

		if c.InJava() {
			report := javaReport(worker, c, into[store.ConnectorJob(name)])
			into[store.ConnectorJob(name)] = report.Connector
			for task, status := range report.Tasks {
				into[store.Job{Connector: name, Task: task}] = status
			}
			c.Tasks = make([]map[string]string, len(report.Tasks))
		}

		shown[name] = c
	}

	return shown
}

// javaReport returns the state of a connector that runs in Java. own is the status of its job on Klamm's worker.
func javaReport(worker *java.Worker, c store.Connector, own store.Status) java.Report {
	report := worker.Report(c)

	switch {
	case c.PausedByRestore && report.Connector.State == store.StatePaused:
		report.Connector.Trace = restoreReason(c.Name).Error()
	case own.Trace != "" && !worker.IsAligned(c): // it says why Java's workers lack the latest change
		report.Connector = own
	}

	return report
}

func javaOffsets(ctx context.Context, worker *java.Worker, name string) ([]store.Offset, error) {
	var answer struct{ Offsets []store.Offset }
	err := worker.Call(patient(ctx), http.MethodGet, name, "/offsets", nil, &answer)

	return answer.Offsets, err
}

// runInJava is the job of a connector that runs in Java. It keeps the copy for Java's workers up to date, and relays their
// statuses to the health checks and the metrics.
func (r *runner) runInJava(ctx context.Context) error {
	worker, guard := r.h.java.Load(), r.newControlGuard()
	current := func() store.Connector {
		c := r.connector
		c.Tasks = nil
		c.Runtime.Control = r.h.configs.Snapshot()[c.Name].Runtime.Control
		return c
	}

	for first := true; first || client.Sleep(ctx, tick); first = false {
		// This comes first, so that Java's workers never start a connector that has to be held. Later, the report shows an
		// outage, and the next tick tries again.
		if guard != nil {
			if err := guard.check(ctx, current()); err != nil && first {
				return err
			}
		}

		c := current()
		if first || !worker.IsAligned(c) {
			if err := r.handOver(ctx, worker); err != nil {
				return err
			}
		}

		r.relay(javaReport(worker, c, store.Status{}))
	}

	return nil
}

// handOver ends the connector's tasks on Klamm's workers first, so that Java's tasks start from their last offsets.
func (r *runner) handOver(ctx context.Context, worker *java.Worker) error {
	ctx, cancel := context.WithTimeout(ctx, 4*requestTimeout)
	defer cancel()

	name := r.job.Connector
	if len(r.h.configs.Snapshot()[name].Tasks) == 0 {
		return worker.Align(ctx, name)
	}

	// Their workers have stopped them because of the new runtime, or are about to.
	if err := r.h.awaitStop(ctx, name); err != nil {
		return err
	}
	err := r.h.update(ctx, func(snapshot store.Snapshot) ([]store.Record, error) {
		if !snapshot[name].InJava() {
			return nil, errChanged
		}
		return store.TaskRecords(name, nil), nil
	})
	if err != nil {
		return err
	}

	return worker.Align(ctx, name)
}

func (r *runner) relay(report java.Report) {
	overall := report.Overall()
	if overall.State == store.StateFailed && r.currentStatus().State != store.StateFailed {
		r.h.metrics.failures.WithLabelValues(labels(r.job)...).Inc()
		r.log.Error("failed in Java", "event", "connect_failed", "error", overall.Trace)
	}

	var trace error
	if overall.Trace != "" {
		trace = errors.New(overall.Trace)
	}
	r.set(overall.State, trace)

	r.mu.Lock()
	defer r.mu.Unlock()

	r.status.Version = overall.Version
	r.javaTasks = report.Tasks
	r.worked = true
}

// reclaim is the reverse of handOver. It waits until no task of a connector runs in Java any more.
func (h *Herder) reclaim(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()

	return connect.Retriable(h.java.Load().Reclaim(ctx, name))
}

// scrubCopies removes the secrets that a plugin has copied to other keys of a task.
func scrubCopies(task, connector map[string]string, scrubber secrets.Scrubber) {
	for key, value := range task {
		if value != connector[key] {
			task[key] = scrubber.Scrub(value)
		}
	}
}
