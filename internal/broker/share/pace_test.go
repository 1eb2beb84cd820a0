package share

import (
	"testing"
	"time"
)

// rounds lets a worker take what it may, and answer for all of it at once. It returns what the worker got in each round.
func rounds(p *Pace, now *time.Time, job time.Duration, count int) (got []int) {
	for range count {
		jobs := p.Prefetch(*now)
		acquired := *now
		*now = now.Add(time.Duration(jobs) * job)

		p.Add(Finished{Jobs: jobs, Acquired: acquired, At: *now})
		got = append(got, jobs)
	}

	return got
}

func TestAWorkerGetsAboutAsManyJobsAsItFinishesInASecond(t *testing.T) {
	for _, job := range []time.Duration{
		time.Millisecond, 20 * time.Millisecond, 200 * time.Millisecond, 2 * time.Second, time.Hour,
	} {
		var p Pace
		now := time.Unix(1_800_000_000, 0)
		got := rounds(&p, &now, job, 40)

		perSecond := max(1, int(time.Second/job))
		if last := got[len(got)-1]; got[0] != 1 || last < perSecond || last > perSecond*3/2 {
			t.Errorf("with jobs of %v, a worker gets %v", job, got)
		}
		for i := 1; i < len(got); i++ {
			if got[i] > 2*got[i-1]+1 {
				t.Errorf("with jobs of %v, a worker gets %d after %d", job, got[i], got[i-1])
			}
		}
	}
}

func TestAQuickWorkerGetsOneJobAfterAPauseOrASlowRound(t *testing.T) {
	var p Pace
	now := time.Unix(1_800_000_000, 0)
	rounds(&p, &now, time.Millisecond, 40)
	if got := p.Prefetch(now.Add(10 * time.Second)); got != 1 {
		t.Errorf("after a pause it gets %d", got)
	}

	if got := rounds(&p, &now, 5*time.Second, 2); got[1] != 1 {
		t.Errorf("with slow jobs it gets %v", got)
	}
}

func TestWaitsAtOtherBrokersDoNotKeepAWorkerAtOneJob(t *testing.T) {
	for _, away := range []time.Duration{time.Second, 10 * time.Second} {
		for _, answersAtOnce := range []bool{true, false} {
			p := Pace{Away: away}
			now := time.Unix(1_800_000_000, 0)
			for range 10 {
				f := Finished{Jobs: p.Prefetch(now), Acquired: now, At: now}
				now = now.Add(away)
				if !answersAtOnce {
					f.At = now
				}
				p.Add(f)
			}

			if got := p.Prefetch(now); got < 500 {
				t.Errorf("with %v away, a quick worker gets %d", away, got)
			}
			if got := rounds(&p, &now, time.Minute, 2); got[1] != 1 {
				t.Errorf("with %v away and slow jobs, it gets %v", away, got)
			}
		}
	}
}
