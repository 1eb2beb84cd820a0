package team

import (
	"maps"
	"math"
	"time"
)

// ReportInterval is how often a broker reports on a team that is busy.
const ReportInterval = 500 * time.Millisecond

const (
	// demandLifetime is how long a broker's last report counts.
	demandLifetime = 3 * ReportInterval
	// payback is the time over which a pool evens out its balance. Reports lag by about a second, so a shorter time would make
	// the shares oscillate.
	payback = 2 * time.Second
	// mostCredit and mostDebt bound the balance, as time at the full rate.
	mostCredit, mostDebt = time.Second, 10 * time.Second
	// mostOwed replaces mostCredit while clients wait. If the team stays below its rate even then, its traffic moves faster than
	// the shares, and these have to be larger.
	mostOwed = 2500 * time.Millisecond
	// leastPart is the part of its limit that a team gets while it pays back.
	leastPart = 0.25
	// averageOver is the time constant of the rate that is shown.
	averageOver = 3 * time.Second
	// headroom is how much more than it uses a broker keeps when it loses the controller.
	headroom = 1.25
)

// Demand is what a team has used of one direction on one broker, since that broker's last report.
type Demand struct {
	// Rate is in bytes per second.
	Rate float64
	// Throttled says that clients had to wait, so they would use more.
	Throttled bool
}

// Grant is a broker's share of a rate, in bytes per second. Zero means no limit.
type Grant struct {
	// Share applies until the next report.
	Share float64
	// Fallback applies if that report fails.
	Fallback float64
}

// Pool divides one rate of a team between the brokers. Brokers that throttle split what the others leave. Each of the others may
// take the same, so that traffic can shift between two reports. That overbooks the limit, so the pool also keeps a balance of
// the limit against actual use, and hands out more or less until it is even. The zero value has seen no traffic.
type Pool struct {
	demands map[int32]reported
	at      time.Time // up to which balance and average are computed
	balance float64   // in bytes; negative after the team has used too much
	average float64
}

type reported struct {
	Demand
	until time.Time
}

// Report notes a broker's demand, and returns its share of limit. brokers is how many brokers are active.
func (p *Pool) Report(broker int32, d Demand, limit float64, brokers int, now time.Time) Grant {
	p.advance(limit, now)

	delete(p.demands, broker)
	var unthrottled, throttled, busy float64
	for _, other := range p.demands {
		busy++
		if other.Throttled {
			throttled++
		} else {
			unthrottled += other.Rate
		}
	}
	if d.Rate > 0 || d.Throttled {
		p.demands[broker] = reported{d, now.Add(demandLifetime)}
	}
	if limit == 0 {
		return Grant{}
	}

	// No busy broker gets less than an equal part, however much the others use.
	level := func(total float64) float64 { return max((total-unthrottled)/(throttled+1), total/(busy+1)) }
	g := Grant{Share: level(max(leastPart*limit, limit+p.balance/payback.Seconds())), Fallback: level(limit)}
	if !d.Throttled {
		g.Fallback = min(g.Fallback, max(headroom*d.Rate, limit/float64(max(1, brokers))))
	}
	return g
}

// Rate returns the bytes per second on all brokers, averaged over the last few seconds.
func (p *Pool) Rate(limit float64, now time.Time) float64 {
	p.advance(limit, now)
	return p.average
}

// advance accounts for the time since the last call, in which each broker is taken to go on as it has reported.
func (p *Pool) advance(limit float64, now time.Time) {
	if p.demands == nil {
		p.demands, p.at = map[int32]reported{}, now
	}

	for p.at.Before(now) {
		var used float64
		until, credit := now, mostCredit
		for _, d := range p.demands {
			used += d.Rate
			if d.Throttled {
				credit = mostOwed
			}
			if d.until.Before(until) {
				until = d.until
			}
		}

		seconds := until.Sub(p.at).Seconds()
		p.balance = min(max(p.balance+(limit-used)*seconds, -limit*mostDebt.Seconds()), limit*credit.Seconds())
		p.average = used + (p.average-used)*math.Exp(-seconds/averageOver.Seconds())
		p.at = until
		maps.DeleteFunc(p.demands, func(_ int32, d reported) bool { return !d.until.After(until) })
	}
}
