package placement

import (
	"fmt"
	"math"
	"slices"
)

// load is one of the five things that brokers should have even shares of.
type load int

// Every replica carries the first three loads. Only the preferred leader carries the others.
const (
	diskBytes load = iota
	bytesIn
	replicaCount
	bytesOut
	leaderCount
	numLoads
)

// loads has an amount of each load. The amounts are whole numbers, so adding and subtracting them leaves no error.
type loads [numLoads]float64

const (
	// hotShare is the most that one partition counts for, as a part of a broker's mean. A hot partition cannot be split, and
	// without the cap its broker would look overloaded whatever else it gave up.
	hotShare = 0.8
	// heavyShare is the part of the cap from which a partition is heavy.
	heavyShare = 0.01
	// minGain is the part of its own squared load that a move has to gain. Less would be undone by the next bit of noise.
	minGain = 0.1
)

// loadsOf returns how many of the loads a replica carries.
func loadsOf(leader bool) load {
	if leader {
		return numLoads
	}
	return bytesOut
}

func (l load) isCount() bool { return l == replicaCount || l == leaderCount }

func (l load) ofLeader() bool { return l >= bytesOut }

// negligible returns the mean for a broker below which a load is not worth a move.
func (l load) negligible() float64 {
	return loads{diskBytes: 1 << 20, bytesIn: 64 << 10, bytesOut: 64 << 10}[l]
}

func (l load) goal() Goal {
	return [...]Goal{diskBytes: Bytes, bytesIn: Traffic, replicaCount: Replicas, bytesOut: Traffic, leaderCount: Leaders}[l]
}

func (l load) String() string {
	return [...]string{
		diskBytes: "bytes", bytesIn: "incoming traffic", replicaCount: "replicas",
		bytesOut: "outgoing traffic", leaderCount: "leaders",
	}[l]
}

// sizes returns the loads that differ between partitions.
func sizes() [3]load { return [...]load{diskBytes, bytesIn, bytesOut} }

// loadOf returns what a partition's leader carries.
func loadOf(p *Partition) loads {
	return loads{
		diskBytes:    float64(p.Bytes),
		bytesIn:      float64(p.BytesIn),
		replicaCount: 1,
		bytesOut:     float64(p.BytesOut),
		leaderCount:  1,
	}
}

// measure returns the mean loads of n brokers, and the largest loads of a partition, if no partition counts for more than caps.
func measure(parts []Partition, n int, caps loads) (mean, largest loads) {
	for i := range parts {
		amounts := loadOf(&parts[i])
		for _, l := range sizes() {
			amount := amounts[l]
			if amount > caps[l] {
				amount = caps[l]
			}
			if amount > largest[l] {
				largest[l] = amount
			}
			if !l.ofLeader() {
				amount *= float64(len(parts[i].Replicas))
			}
			mean[l] += amount
		}
	}

	for l := range mean {
		mean[l] /= float64(max(n, 1))
	}
	return mean, largest
}

// setCaps finds the most that one partition counts for. The cap of a negligible load is 0.
func (p *Plan) setCaps(parts []Partition) {
	p.caps = loads{diskBytes: math.Inf(1), bytesIn: math.Inf(1), replicaCount: 1, bytesOut: math.Inf(1), leaderCount: 1}
	p.mean, p.largest = measure(parts, len(p.open), p.caps)

	// Each cap is lowered until it fits the mean of the capped amounts. The plain mean would not do: a partition with most of
	// the traffic raises it so far that all other brokers seem idle.
	mean, largest := p.mean, p.largest
	for range 16 {
		fits := true
		for _, l := range sizes() {
			p.caps[l] = 0
			if p.mean[l] >= l.negligible() {
				p.caps[l] = math.Floor(hotShare * max(mean[l], l.negligible()))
				fits = fits && p.caps[l] >= 0.99*largest[l]
			}
		}
		if fits {
			return
		}
		mean, largest = measure(parts, len(p.open), p.caps)
	}
}

// cappedLoad returns what a partition counts for, and whether that makes it heavy.
func cappedLoad(p *Partition, caps *loads) (capped loads, heavy bool) {
	capped = loadOf(p)
	for _, l := range sizes() {
		if capped[l] > caps[l] {
			capped[l] = caps[l]
		}
		heavy = heavy || capped[l] > heavyShare*caps[l]
	}
	return capped, heavy
}

// setShares divides the loads of some brokers among the open ones. Bytes are divided by the capacity of the disks if all are
// known, and everything else equally.
func (p *Plan) setShares(of []*broker) {
	var mean loads
	for _, b := range of {
		for l := range numLoads {
			mean[l] += b.load[l] / float64(max(len(p.open), 1))
		}
	}

	capacity, known := 0.0, true
	for _, b := range p.open {
		capacity += b.capacity() / float64(len(p.open))
		known = known && b.capacity() > 0
	}

	for _, b := range p.brokers {
		b.fair = mean
		if known && b.Open() {
			b.fair[diskBytes] *= b.capacity() / capacity
		}

		b.weight = loads{}
		for l := range numLoads {
			if mean[l] > 0 {
				b.weight[l] = 1 / (mean[l] * b.fair[l])
			}
		}
	}
}

// excess returns by what part of its share the broker is above that share, or below it if the result is negative.
func (b *broker) excess(l load) float64 {
	if b.fair[l] == 0 {
		return 0
	}
	return b.load[l]/b.fair[l] - 1
}

// deviation returns how far a load is from the broker's share. A count that is less than one away cannot get closer, and
// a difference that has not lasted does not count.
func (b *broker) deviation(l load) float64 {
	if b.passing[l] || l.isCount() && math.Abs(b.load[l]-b.fair[l]) < 0.999 {
		return 0
	}
	return math.Abs(b.excess(l))
}

// worst returns the load that is furthest from the broker's share.
func (b *broker) worst() (worst load, deviation float64) {
	for l := range numLoads {
		if d := b.deviation(l); d > deviation {
			worst, deviation = l, d
		}
	}
	return worst, deviation
}

// describe says how a load compares with the broker's share.
func (b *broker) describe(l load) string {
	return fmt.Sprintf("node %d has %.0f%% of its share of %s", b.ID, 100*(1+b.excess(l)), l)
}

// causeOfMove returns why a move for a load of the broker is made. It has no figure, because the plan is not finished yet.
func (b *broker) causeOfMove(l load) *cause {
	side := "below"
	if b.excess(l) > 0 {
		side = "above"
	}
	return &cause{l.goal(), fmt.Sprintf("node %d is %s its share of %s", b.ID, side, l)}
}

// cost returns by how much the sum of squares rises if the broker carries the loads from first up to end of a partition too.
func (b *broker) cost(part *partition, first, end load) (sum float64) {
	for l := first; l < end; l++ {
		sum += b.weight[l] * part.load[l] * (2*b.load[l] + part.load[l])
	}
	return sum
}

// gain returns by how much the sum of squares falls, beyond minGain, if the loads from first up to end of a partition pass
// from one broker to another.
func gain(part *partition, from, to *broker, first, end load) (sum float64) {
	for l := first; l < end; l++ {
		amount := part.load[l]
		sum += amount * (from.weight[l]*(2*from.load[l]-amount) - to.weight[l]*(2*to.load[l]+(1+minGain)*amount))
	}
	return sum
}

// reportHot reports the hottest partition of each load, if it alone overloads a broker.
func (p *Plan) reportHot() {
	for _, l := range sizes() {
		if p.caps[l] == 0 || p.largest[l] <= (1+p.rules.start)*p.mean[l] {
			continue
		}

		hottest := slices.IndexFunc(p.parts, func(part partition) bool { return loadOf(part.Partition)[l] == p.largest[l] })
		percent := 100 * p.largest[l] / p.mean[l]
		problem := fmt.Sprintf("%s alone has %.0f%% of a node's share of %s", p.parts[hottest].Partition, percent, l)
		p.report(l.goal(), "a partition cannot be split", problem)
	}
}
