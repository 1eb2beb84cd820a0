package team

import (
	"errors"
	"math"
	"math/rand/v2"
	"sync"
	"testing"
	"time"
)

func TestNamesCannotMakePrefixesOverlap(t *testing.T) {
	for name, ok := range map[string]bool{
		"payments": true, "pay": true, "Team_7-a": true,
		"payments.eu": false, "": false, "__consumer": false, "-x": false, "*": false, "a b": false, "zähler": false,
	} {
		if err := CheckName(name); (err == nil) != ok {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func TestLimitsSurviveTheirStoredForm(t *testing.T) {
	l := Limits{Produce: 1, Consume: 2, Storage: 1 << 53, Partitions: 4, Retention: 5, Compaction: true, Replicas: 6}
	for key, value := range l.Quotas() {
		if err := CheckValue(key, value); err != nil || !IsKey(key) {
			t.Errorf("%s: %v", key, err)
		}
	}
	if got := LimitsOf(l.Quotas()); got != l {
		t.Errorf("%+v came back as %+v", l, got)
	}
}

func TestAMeterWakesItsBrokerOnlyWhenItWasIdle(t *testing.T) {
	now, wakes := time.Unix(0, 0), 0
	m := NewMeter(now, func() { wakes++ })
	m.Buckets[Consume].Charge(0, now) // a consumer that waits for records
	if m.Busy() || wakes != 0 {
		t.Fatalf("an empty fetch counts as traffic, with %d wakes", wakes)
	}

	for range 3 {
		m.Buckets[Produce].Charge(1, now)
		if !m.Busy() {
			t.Fatal("traffic went unnoticed")
		}
	}
	if m.Busy() || wakes != 1 {
		t.Fatalf("%d wakes for one stretch of traffic, or it never ends", wakes)
	}

	full := errors.New("full")
	m.Refuse(full)
	if err := m.Admit(); err != full || wakes != 2 || m.Refused() != 1 {
		t.Errorf("%v, %d wakes, %d refusals", err, wakes, m.Refused())
	}
}

func TestABucketPaysItsDebtAtTheNewShare(t *testing.T) {
	now := time.Unix(0, 0)
	m := NewMeter(now, func() {})
	b := &m.Buckets[Produce]
	b.SetShare(1000, now)

	var clients sync.WaitGroup
	for range 11 {
		clients.Go(func() { b.Charge(1000, now) })
	}
	clients.Wait()
	if wait := b.Owes(now); wait != restingWait {
		t.Errorf("before the first report, clients wait %v", wait)
	}

	m.SetResting(false)
	for _, step := range []struct {
		share float64
		want  time.Duration
	}{{1000, 10 * time.Second}, {5000, 2 * time.Second}, {0, 0}} {
		b.SetShare(step.share, now)
		if wait := b.Owes(now); wait != step.want {
			t.Errorf("at %v B/s, clients wait %v, want %v", step.share, wait, step.want)
		}
	}
}

// Each broker has a client that sends requests of one size as fast as it may, while it is among the busy ones.
func TestAPoolHoldsManyBrokersToOneRate(t *testing.T) {
	const limit, tick, length = 20e6, 10 * time.Millisecond, time.Minute
	for _, c := range []struct {
		brokers, busy, request int
		shift                  time.Duration
	}{
		{1, 1, 100_000, length},
		{3, 3, 5_000_000, length},
		{3, 1, 1_000_000, time.Second},
		{30, 30, 1_000_000, length},
		{30, 3, 1_000_000, 2 * time.Second},
		{300, 300, 16_000, length},
		{300, 10, 100_000, 5 * time.Second},
		{300, 1, 1_000_000, time.Second},
	} {
		random := rand.New(rand.NewPCG(1, 2))
		began := time.Unix(0, 0)
		meters, muted := make([]*Meter, c.brokers), make([]time.Time, c.brokers)
		for i := range meters {
			meters[i] = NewMeter(began, func() {})
			meters[i].Buckets[Produce].SetShare(limit/float64(c.brokers), began)
		}

		var pool Pool
		var busy []int
		sent := 0
		for at := time.Duration(0); at < length; at += tick {
			now := began.Add(at)
			if at%c.shift == 0 {
				busy = random.Perm(c.brokers)[:c.busy]
			}
			for _, i := range busy {
				for !muted[i].After(now) {
					muted[i] = now.Add(meters[i].Buckets[Produce].Charge(c.request, now))
					sent += c.request
				}
			}

			for i, m := range meters {
				if (at+time.Duration(i)*tick)%ReportInterval != 0 {
					continue
				}
				d := m.Buckets[Produce].Measure(now)
				share := pool.Report(int32(i), d, limit, c.brokers, now).Share
				if d == (Demand{}) {
					share = limit / float64(c.brokers)
				}
				m.Buckets[Produce].SetShare(share, now)
				m.SetResting(d == Demand{})
			}
		}

		got := float64(sent) / length.Seconds() / limit
		t.Logf("%+v: %.1f %%", c, 100*got)
		if math.Abs(got-1) > 0.15 {
			t.Errorf("%+v: %.1f %% of the limit", c, 100*got)
		}
	}
}
