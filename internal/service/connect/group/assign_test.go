package group

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/service/connect/store"
)

// workers are members that follow each plan at once.
type workers map[string]report

// rebalance runs one generation, and fails if a job starts on one member while another still runs it.
func (w workers) rebalance(t *testing.T, jobs []store.Job, maxDelay time.Duration) plan {
	t.Helper()
	p, before := assign(jobs, w, maxDelay), maps.Clone(w)
	for id := range w {
		next := report{Plan: p}
		for other, r := range before {
			next.Generation = max(next.Generation, r.Generation+1)
			for _, s := range p.Slots {
				if s.Owner == id && s.From == "" && other != id && slices.Contains(r.Running, s.Job) {
					t.Fatalf("%v runs on %s and %s", s.Job, id, other)
				}
			}
		}
		for _, s := range p.Slots {
			if s.Owner == id && s.From == "" {
				next.Running = append(next.Running, s.Job)
			}
		}
		w[id] = next
	}
	return p
}

func tasks(n int) (jobs []store.Job) {
	for task := range n {
		jobs = append(jobs, store.Job{Connector: "c", Task: task})
	}
	return jobs
}

func TestTwoGenerationsSpreadAllJobsEvenly(t *testing.T) {
	for seed := range uint64(50) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng, w := rand.New(rand.NewPCG(seed, 0)), workers{"0": {}}
			for step := range 20 {
				if ids := slices.Sorted(maps.Keys(w)); len(ids) > 1 && rng.IntN(2) == 0 {
					delete(w, ids[rng.IntN(len(ids))])
				} else {
					w[fmt.Sprint(step+1)] = report{}
				}
				jobs := tasks(rng.IntN(20))
				w.rebalance(t, jobs, 0)
				w.rebalance(t, jobs, 0)
				var all []store.Job
				for id, r := range w {
					if all = append(all, r.Running...); len(r.Running) < len(jobs)/len(w) || len(r.Running) > len(jobs)/len(w)+1 {
						t.Fatalf("%s has %d of %d jobs among %d", id, len(r.Running), len(jobs), len(w))
					}
				}
				if slices.SortFunc(all, store.Job.Compare); !slices.Equal(all, jobs) {
					t.Fatalf("got %v, want %v", all, jobs)
				}
			}
		})
	}
}

func TestTheTasksOfALostWorkerWaitForTheDelayOrANewWorker(t *testing.T) {
	jobs := append(tasks(4), store.ConnectorJob("c"))
	lose := func() workers {
		w := workers{"a": {}, "b": {}}
		w.rebalance(t, jobs, time.Minute)
		delete(w, "a")
		if p := w.rebalance(t, jobs, time.Minute); p.DelayMillis != 60_000 || len(w["b"].Running) != 3 {
			t.Fatalf("got %+v; want only the connector moved", p)
		}
		return w
	}
	w := lose()
	for _, remaining := range []int64{10, 0} {
		r := w["b"]
		r.Plan.DelayMillis = remaining
		w["b"] = r
		if p := w.rebalance(t, jobs, time.Minute); p.DelayMillis != remaining || remaining == 0 && len(w["b"].Running) != len(jobs) {
			t.Errorf("with %d ms left: %+v", remaining, p)
		}
	}
	w = lose()
	w["c"] = report{}
	if p := w.rebalance(t, jobs, time.Minute); p.DelayMillis != 0 || len(w["c"].Running) != 2 || len(w["b"].Running) != 3 {
		t.Errorf("with a new worker: %+v", p)
	}
}
