package iosched

import (
	"slices"
	"sort"
	"time"
)

// volume is a model of a network volume: one queue, a budget of bytes and one of operations, and credit for a short burst.
type volume struct {
	bandwidth  float64 // bytes a second
	operations float64 // a second
	latency    time.Duration

	bytesUntil, operationsUntil time.Duration
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// book returns when a request ends.
func (v *volume) book(now time.Duration, bytes int64) time.Duration {
	const burst = 50 * time.Millisecond

	operations := (bytes + fullStep - 1) / fullStep
	v.bytesUntil = max(v.bytesUntil, now-burst) + seconds(float64(bytes)/v.bandwidth)
	v.operationsUntil = max(v.operationsUntil, now-burst) + seconds(float64(operations)/v.operations)
	return max(now, v.bytesUntil, v.operationsUntil) + v.latency
}

type event struct {
	at time.Duration
	do func()
}

// world runs a machine, a volume and their users in virtual time.
type world struct {
	machine
	volume volume
	clock  time.Duration
	events []event // in order

	served    [classes]int64
	latencies []time.Duration // of commits
}

func newWorld(v volume) *world { return &world{machine: newMachine(), volume: v} }

func (w *world) at(when time.Duration, do func()) {
	i := sort.Search(len(w.events), func(i int) bool { return w.events[i].at > when })
	w.events = slices.Insert(w.events, i, event{when, do})
}

// run lets time pass, and measures only that.
func (w *world) run(d time.Duration) {
	w.served, w.latencies = [classes]int64{}, nil

	until := w.clock + d
	for len(w.events) > 0 && w.events[0].at <= until {
		e := w.events[0]
		w.events = w.events[1:]
		w.clock = e.at
		e.do()
	}
	w.clock = until
}

// work adds workers that always want a MiB more.
func (w *world) work(class Class, workers int) {
	for range workers {
		w.ask(w.clock, &request{class: class, want: 1 << 20})
	}
	w.dispatch()
}

func (w *world) dispatch() {
	for r := w.grant(); r != nil; r = w.grant() {
		began := w.clock
		w.at(w.volume.book(began, r.granted), func() {
			w.served[r.class] += r.granted
			w.done(w.clock, r.class, r.granted, w.clock-began)
			w.dispatch()
			w.work(r.class, 1)
		})
	}
}

// produce commits a share of the bandwidth in a loop. Each commit has what arrived during the last one, up to a MiB.
func (w *world) produce(share float64) {
	rate := share * w.volume.bandwidth

	var commit func(bytes int64)
	commit = func(bytes int64) {
		began := w.clock
		w.at(w.volume.book(began, bytes), func() {
			took := w.clock - began
			w.served[Foreground] += bytes
			w.latencies = append(w.latencies, took)
			w.committed(w.clock, bytes, took)
			commit(min(max(int64(rate*took.Seconds()), 512), 1<<20))
		})
	}
	commit(512)
}

// share returns the part of the bandwidth that a class got in a run of that length.
func (w *world) share(class Class, d time.Duration) float64 {
	return float64(w.served[class]) / d.Seconds() / w.volume.bandwidth
}

func (w *world) p99() time.Duration {
	slices.Sort(w.latencies)
	return w.latencies[len(w.latencies)*99/100]
}
