package iosched

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"
)

var common = volume{bandwidth: 125e6, operations: 3000, latency: 900 * time.Microsecond}

var volumes = map[string]volume{
	"common":         common,
	"few operations": {bandwidth: 125e6, operations: 750, latency: 900 * time.Microsecond},
	"far away":       {bandwidth: 125e6, operations: 3000, latency: 5 * time.Millisecond},
	"small":          {bandwidth: 30e6, operations: 3000, latency: 900 * time.Microsecond},
	"large":          {bandwidth: 1000e6, operations: 16000, latency: 900 * time.Microsecond},
	"local":          {bandwidth: 3000e6, operations: 500000, latency: 300 * time.Microsecond},
}

const measured = 10 * time.Second

func TestCommitsStayQuickBesideAReplayThatGetsTheRest(t *testing.T) {
	for name, v := range volumes {
		for _, replayFirst := range []bool{false, true} {
			w := newWorld(v)
			writes := time.Duration(8)
			if replayFirst {
				writes = 12 // the machine never sees a commit by itself. A producer waits for two, and is promised 25
				w.work(Consume, 8)
				w.run(5 * time.Second)
				w.produce(.3)
			} else {
				w.produce(.3)
				w.run(5 * time.Second)
				w.work(Consume, 8)
			}

			// An estimate of the usual latency that learned from delayed commits would creep up over the minutes.
			for range 9 {
				w.run(measured)

				write := max(v.latency, seconds(1/v.operations))
				if p99, replay := w.p99(), w.share(Consume, measured); p99 > writes*write || replay < .8*.7 {
					t.Fatalf("%s, replay first %t, after %v: p99 is %v, and the replay gets %.2f",
						name, replayFirst, w.clock, p99, replay)
				}
			}
			if w.saturated > time.Second {
				t.Errorf("%s was saturated for %v", name, w.saturated)
			}
		}
	}
}

func TestAnIdleDeviceGivesTheBackgroundEverything(t *testing.T) {
	for name, v := range volumes {
		w := newWorld(v)
		w.work(Bulk, 8)
		w.run(measured)
		if got := w.share(Bulk, measured); got < .95 {
			t.Errorf("%s: %.2f", name, got)
		}

		w.produce(.3)
		w.run(time.Second)
		if first := w.latencies[0]; first > 2*minQueueDelay {
			t.Errorf("%s: the first commit took %v", name, first)
		}
	}
}

func TestClassesKeepTheirOrderAndNoneStarves(t *testing.T) {
	w := newWorld(common)
	w.produce(2)
	for class := Sync; class <= Bulk; class++ {
		w.work(class, 4)
	}
	w.run(measured)

	got := w.served[Sync:]
	if !slices.IsSortedFunc(got, func(a, b int64) int { return int(b - a) }) || w.share(Bulk, measured) < .005 {
		t.Errorf("the classes got %d bytes", got)
	}
	if commits := w.share(Foreground, measured); commits < 2./3 || w.saturated < measured*9/10 {
		t.Errorf("commits got %.2f, and the device was saturated for %v", commits, w.saturated)
	}
}

func TestOverdueSyncsKeepUpWithCommits(t *testing.T) {
	for name, v := range volumes {
		w := newWorld(v)
		w.produce(2)
		w.work(Overdue, 4)
		w.run(measured)

		if syncs, commits := w.served[Overdue], w.served[Foreground]; syncs < commits {
			t.Errorf("%s: %d bytes were committed, and %d synced", name, commits, syncs)
		}
	}
}

func TestOnlyWorkThatStaysOverdueSaturatesADevice(t *testing.T) {
	m := newMachine()
	for now := time.Duration(0); now < time.Minute; now += time.Second {
		m.ask(now, &request{class: Overdue, want: MinStep})
		m.grant()
		m.done(now+700*time.Millisecond, Overdue, MinStep, 700*time.Millisecond)
	}

	w := newWorld(common)
	w.work(Overdue, 4)
	w.run(measured)
	if m.saturated > 0 || w.saturated < measured*3/4 {
		t.Errorf("saturated for %v with breaks, and for %v without", m.saturated, w.saturated)
	}
}

func TestTheWindowFollowsADeviceThatChanges(t *testing.T) {
	w := newWorld(volumes["large"])
	w.produce(.02)
	w.work(Consume, 8)
	w.run(measured)

	w.volume.bandwidth /= 8 // its credit is used up
	w.run(time.Second)
	if w.run(measured); w.p99() > 8*w.volume.latency {
		t.Errorf("with less bandwidth, p99 is %v", w.p99())
	}

	w.volume.latency = 10 * time.Millisecond
	w.run(3 * minimumLife)
	if w.run(measured); w.share(Consume, measured) < .7 {
		t.Errorf("with more latency, the replay gets %.2f", w.share(Consume, measured))
	}
}

func TestNoRequestWaitsWhileNothingIsInFlight(t *testing.T) {
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		duration := func() time.Duration { return time.Duration(rng.Int64N(1 << rng.IntN(31))) }
		size := func() int64 { return rng.Int64N(1 << rng.IntN(28)) }

		m := newMachine()
		var flying []*request
		for i, now := 0, time.Duration(0); i < 2000; i++ {
			now += duration()
			switch n := rng.IntN(4); {
			case n == 0:
				m.ask(now, &request{class: Overdue + Class(rng.IntN(int(Bulk))), want: size()})
			case n == 1:
				m.committed(now, size(), duration())
			case len(flying) > 0:
				m.done(now, flying[0].class, flying[0].granted, duration())
				flying = flying[1:]
			}

			for r := m.grant(); r != nil; r = m.grant() {
				flying = append(flying, r)
				part := r.granted > 0 && r.granted < r.want && r.granted%MinStep == 0
				if r.granted != r.want && !part || m.inFlight > m.limit()+OperationBytes {
					t.Fatalf("seed %d: granted %d of %d; %d of %d are in flight", seed, r.granted, r.want, m.inFlight, m.limit())
				}
			}
			if len(flying) == 0 && m.waiting.peek() != nil || m.saturated > now {
				t.Fatalf("seed %d, step %d: %+v", seed, i, m)
			}
		}
	}
}

func TestADeviceServesManyGoroutinesAndThenAllocatesNothing(t *testing.T) {
	var devices Devices
	var all sync.WaitGroup
	for class := Overdue; class <= Bulk; class++ {
		all.Go(func() {
			for left := int64(100 << 20); left > 0; {
				grant := devices.Get("a").Acquire(class, left)
				left -= grant.Bytes
				grant.Done()
			}
		})
	}
	all.Wait()

	d := devices.Get("a")
	if got := d.Stats().Bytes; got[Sync] != 100<<20 || got[Bulk] != 100<<20 || d == devices.Get("b") {
		t.Errorf("the classes got %d", got)
	}

	allocations := testing.AllocsPerRun(100, func() {
		d.Acquire(Consume, 1).Done()
		d.Committed(1, time.Millisecond)
	})
	if allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}
