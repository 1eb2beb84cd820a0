package herder

import (
	"context"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/service/connect/store"
)

// abandonDelay is how long after its graceful timeout a job may still take to stop.
const abandonDelay = 5 * time.Second

// reconcile starts and stops jobs, and publishes their statuses. Once ctx has ended, and while an internal topic is unsafe, it
// stops them all.
func (h *Herder) reconcile(ctx context.Context) {
	for _, request := range h.configs.TakeLevels() {
		_, _ = h.Loggers.Set(request.Logger, request.Level) // the worker that took the request has checked it
	}
	snapshot := h.configs.Snapshot()
	jobs := snapshot.Jobs()
	slices.SortStableFunc(jobs, store.Job.Compare)
	mayRun := ctx.Err() == nil && h.topicProblem() == nil && h.mirror() == nil

	h.mu.Lock()
	defer h.mu.Unlock()
	assigned := h.assigned
	if h.member == nil {
		assigned = jobs
	}
	wanted := map[store.Job]bool{}
	for _, job := range assigned {
		wanted[job] = snapshot.Has(job) && mayRun
	}
	changed := !slices.Equal(jobs, h.jobs)
	h.jobs = jobs
	for job, r := range h.runners {
		if !wanted[job] || r.outdated(snapshot[job.Connector]) {
			r.stop()
		}
		if !h.ended(r) {
			continue
		}
		delete(h.runners, job)
		if !wanted[job] {
			h.release(r, snapshot)
			changed = true
		}
	}
	for job, run := range wanted {
		if run && h.runners[job] == nil {
			h.runners[job] = startRunner(ctx, h, job, snapshot[job.Connector])
		}
	}

	published := false
	for job, r := range h.runners {
		status := r.currentStatus()
		status.Worker, status.Generation = h.id, h.generation
		if status.State != "" && status != r.published && r.stopping.IsZero() {
			h.statuses.Put(job, status)
			r.published = status
			published = true
		}
	}

	if (changed || published) && h.o.OnChange != nil {
		h.o.OnChange()
	}
	if changed && h.member != nil {
		h.member.Poke()
	}
}

// ended reports whether a runner has stopped, or has ignored the request for so long that the worker goes on without it.
func (h *Herder) ended(r *runner) bool {
	select {
	case <-r.done:
		return true
	default:
	}
	if r.stopping.IsZero() || time.Since(r.stopping) < h.o.Worker.Config.Millis("task.shutdown.graceful.timeout.ms")+abandonDelay {
		return false
	}
	h.log.Error("a job did not stop in time, and is abandoned", "event", "connect_job_abandoned", "job", r.job.String())
	return true
}

// release reports that this worker no longer has a job.
func (h *Herder) release(r *runner, snapshot store.Snapshot) {
	h.metrics.forget(r.job)
	if snapshot.Has(r.job) {
		h.statuses.Put(r.job, store.Status{
			State: store.StateUnassigned, Worker: h.id, Generation: h.generation, Version: r.published.Version,
		})
	} else {
		h.statuses.Delete(r.job)
	}
}
