package placement

import (
	"fmt"
	"math"
	"time"
)

// Bytes and traffic differ for a moment whenever a load begins: brokers report at different times, and busy disks serve their
// partitions in turns. A smoothed rate keeps the proportions of such a moment for minutes. So a Balancer acts on a difference
// only after it has seen it for Policy.Lasting, and for traffic counts only the time in which the latest reports show it too.
// Counts of replicas and leaders are exact, and need no wait.

// trend is what a Balancer remembers about the loads of one broker.
type trend struct {
	filling bool // it was empty, and has not got its share yet, so its differences will not pass
	loads   [numLoads]difference
}

// difference is a load that is off the broker's share. The zero value is one that is not.
type difference struct {
	side   float64 // 1 above the share, and -1 below it
	lasted time.Duration
}

// ignorePassing hides the differences from the plan that have not lasted yet. elapsed is the time since the last round.
func (p *Plan) ignorePassing(elapsed time.Duration) {
	if p.rules.Lasting <= 0 || len(p.open) < 2 {
		return
	}
	p.setShares(p.open)

	var latest map[*broker]loads
	reported := p.rules.EmptyBrokersOnly
	for _, broker := range p.open {
		for _, l := range sizes() {
			d := &broker.trend.loads[l]
			side := math.Copysign(1, broker.excess(l))
			switch {
			case broker.deviation(l) <= p.threshold(broker):
				*d = difference{}
			case side != d.side:
				*d = difference{side: side}
			case l == diskBytes:
				d.lasted += elapsed
			case d.lasted < p.rules.Lasting:
				if latest == nil {
					latest = p.latestExcess()
				}
				if side*latest[broker][l] > p.rules.stop {
					d.lasted += elapsed
				}
			}

			broker.passing[l] = d.side != 0 && d.lasted < p.rules.Lasting && !broker.trend.filling
			if broker.passing[l] && !reported {
				reason := fmt.Sprintf("%s, but has not had that for %s yet", broker.describe(l), p.rules.Lasting)
				p.unmet = append(p.unmet, Unmet{Goal: l.goal(), Reason: reason, Paused: true})
				reported = true
			}
		}
	}
}

// latestExcess is like broker.excess for the traffic of each open broker in the latest reports.
func (p *Plan) latestExcess() map[*broker]loads {
	all := make(map[*broker]loads, len(p.brokers))
	for i := range p.parts {
		part := &p.parts[i]
		for at, r := range part.current {
			sum := all[r.broker]
			sum[bytesIn] += min(float64(part.LatestIn), p.caps[bytesIn])
			if at == 0 {
				sum[bytesOut] += min(float64(part.LatestOut), p.caps[bytesOut])
			}
			all[r.broker] = sum
		}
	}

	var mean loads
	for _, b := range p.open {
		for l, amount := range all[b] {
			mean[l] += amount / float64(len(p.open))
		}
	}

	for _, b := range p.open {
		var excess loads
		for l, amount := range all[b] {
			if mean[l] > load(l).negligible()/2 { // half, because the caps lower it
				excess[l] = amount/mean[l] - 1
			}
		}
		all[b] = excess
	}
	return all
}
