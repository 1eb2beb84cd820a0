package java

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/service/connect/store"
)

const (
	// maxReasonBytes keeps the verdicts of many connectors within one record.
	maxReasonBytes = 500

	memoryRemedy = "Raise the JVM's limit, such as -Xmx, in klamm.connect.java.options, or make the connector need less memory"
)

// isolation returns the shared state of the search as far as it has been read.
func (t *topics) isolation() (s isolation) {
	if json.Unmarshal(t.configs.Isolation(), &s) != nil {
		return isolation{} // further crashes would rebuild it
	}

	return s
}

// recordsAfter returns the record that stores a state, unless that is the same as before.
func (s isolation) recordsAfter(before isolation) []store.Record {
	if s.Step == before.Step {
		return nil
	}

	return []store.Record{store.IsolationRecord(s)}
}

// noteCrash tells the search about a JVM that has ended by its own fault. It returns the next state, which is zero if
// the crash proves nothing or cannot be stored. The next crash then tries again.
func (w *Worker) noteCrash(ctx context.Context, f *fault) isolation {
	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()

	p := f.process
	v, err := w.refresh(ctx)
	if err != nil || p.api.validations.Load() > 0 { // a plugin may have ended it over a configuration that is not stored
		return isolation{}
	}

	// The JVM may not have stopped a connector yet that another worker has just held back. That one may have ended it,
	// and the blame must not go to those on trial.
	if v.heldAt.After(p.started) && time.Since(v.heldAt) < w.stopTime() {
		return isolation{}
	}

	c := crash{reason: strings.ToValidUTF8(f.Error()[:min(len(f.Error()), maxReasonBytes)], "")}
	var lastStart time.Time
	c.ran, lastStart = p.evidence.jobs()
	c.hint = p.evidence.hint()

	// With a logging configuration of the user's, only the statuses tell. Those of a JVM that has never answered may be
	// from an earlier one on the same port.
	if len(c.ran) == 0 && p.answered {
		lastStart = p.started
		for job, status := range v.statuses {
			if status.Worker == p.id && status.State != store.StateUnassigned {
				c.ran[job.Connector] = true
			}
		}
	}

	// A sink may first have to wait until its group has dropped the consumer of the last JVM.
	c.probation = 2 * (min(time.Since(lastStart), calmTime) + w.o.Spec.Config.Millis("session.timeout.ms"))

	next := v.isolation.afterCrash(c, v.connectors)
	if !w.advance(ctx, v, next) {
		return isolation{}
	}
	return next
}

// advance stores a view's next state, unless another worker has been faster. It reports whether it has.
func (w *Worker) advance(ctx context.Context, v view, next isolation) bool {
	records := next.recordsAfter(v.isolation)
	if records == nil {
		return false
	}

	var isCurrent bool
	err := v.topics.configs.Update(ctx, func(store.Snapshot) ([]store.Record, error) {
		if isCurrent = v.topics.isolation().Step == v.isolation.Step; !isCurrent {
			return nil, nil
		}
		return records, nil
	})
	if err != nil || !isCurrent {
		return false
	}

	if len(next.Waiting) > len(v.isolation.Waiting) {
		w.o.Logger.Warn("holding back Java connectors, to find the one that ends the JVM", "event", "connect_java_held",
			"connectors", strings.Join(next.Waiting, ","))
	}

	for name, verdict := range next.Guilty {
		if !v.isolation.holds(name) {
			w.o.Logger.Error("stopped a Java connector that keeps ending the JVM", "event", "connect_java_isolated",
				"connector", name, "error", verdict.Reason)
		}
	}

	for name := range v.connectors {
		if next.holds(name) != v.isolation.holds(name) {
			_ = w.Align(ctx, name) // the connector's job tries again
		}
	}
	return true
}

// release lets a connector run again that has ended the JVMs. It reports whether the connector was such a one.
func (w *Worker) release(ctx context.Context, name string) (released bool, err error) {
	v, err := w.refresh(ctx)
	if _, isGuilty := v.isolation.Guilty[name]; err != nil || !isGuilty {
		return false, err
	}

	err = v.topics.configs.Update(ctx, func(copies store.Snapshot) ([]store.Record, error) {
		before := v.topics.isolation()
		return before.release(name, copies).recordsAfter(before), nil
	})
	if err != nil {
		return false, err
	}

	return true, w.Align(ctx, name)
}

// noteTrial keeps the times that the search needs. Each worker measures them by its own clock.
func (v *view) noteTrial(before view) {
	v.stepAt = before.stepAt
	if before.read.IsZero() || v.isolation.Step != before.isolation.Step {
		v.stepAt = v.read
	}

	v.heldAt = before.heldAt
	for name := range v.connectors {
		if v.isolation.holds(name) && !before.isolation.holds(name) {
			v.heldAt = v.read
		}
	}

	// A probation counts only while the suspects run. One that never gets its tasks must not hold up the others for ever.
	isStarting := slices.ContainsFunc(slices.Collect(maps.Values(v.waiting)), func(since time.Time) bool {
		return v.read.Sub(since) < stallTime
	})
	isInterrupted := v.isolation.Probation > 0 && (isStarting || len(v.members) == 0 || !maps.Equal(v.members, before.members))

	v.calmSince = before.calmSince
	if isInterrupted || before.err != nil || v.stepAt.Equal(v.read) {
		v.calmSince = v.read
	}
}

// explain returns the status of a connector that is held back.
func (s isolation) explain(name string) (store.State, string) {
	v, isGuilty := s.Guilty[name]
	if !isGuilty {
		return store.StateUnassigned, "it waits while Klamm tries the Java connectors in turn, to find the one that keeps " +
			"ending the JVM; it continues by itself"
	}

	remedy := "Correct or replace its plugin, or skip the record that causes this"
	if strings.Contains(v.Reason, outOfMemory) {
		remedy = memoryRemedy
	}

	return store.StateFailed, fmt.Sprintf("connector %s keeps ending the JVM, and was stopped so that the other Java "+
		"connectors can run. %s. Then run: klamm connect restart %[1]s. The last time, %[3]s", name, remedy, v.Reason)
}
