package placement

import (
	"cmp"
	"math/rand/v2"
	"slices"
)

// Plan is a placement that its methods change step by step.
type Plan struct {
	brokers []*broker // in the order of their ids, followed by those that only partitions name
	byID    map[int32]*broker
	open    []*broker // those that take new replicas
	racks   []*rack
	parts   []partition
	rules   rules
	rand    *rand.Rand

	mean    loads // of an open broker, without caps
	largest loads // of a partition
	caps    loads // the most that one partition counts for

	running  int  // moves that count against the limit, both earlier and planned ones
	deferred bool // a goal has more to do when they have ended
	dirMoves []DirMove
	stalls   []stall
	unmet    []Unmet
}

// broker is a Broker with what the plan gives it.
type broker struct {
	Broker
	rack *rack
	dirs []*dir // at least one

	load   loads // with each partition capped
	fair   loads // its share of each load; 0 for a load that is ignored
	weight loads // of its squared loads in the sum that the plan lowers

	// heavy and light list its partitions, and those that it has lost in this plan. The heavy ones are listed apart so that
	// a sample does not miss a few large partitions among many small ones.
	heavy, light []*partition
	topics       map[string]int // replicas of each topic; nil until it is needed

	copies int  // moves that it sends or receives
	lost   bool // it has been fenced for so long that its replicas are rebuilt
	work   work
	// undrained says that its drain was undone since the last round.
	undrained bool

	trend   trend
	passing [numLoads]bool // the load is off its share, but has not been for long
}

// rack is a group of brokers that fail together.
type rack struct {
	open []*broker
	room int64 // the most that one of them has, so that a search can skip full racks
}

// partition is a Partition with the replicas that the plan gives it.
type partition struct {
	*Partition
	original []replica
	current  []replica // never changed in place, because it may be original
	load     loads     // capped
	price    float64   // of copying it, in bytes
	pinned   obstacle  // what keeps it from moving to even out the load
	heavy    bool
	touched  bool // the plan has changed it, perhaps back again
	cause    *cause
}

type replica struct {
	broker *broker
	dir    *dir
}

// cause is why a partition moves.
type cause struct {
	goal   Goal
	reason string
}

// New returns a Plan that changes nothing yet. The plan reads its arguments while it is in use, and never changes them.
func New(brokers []Broker, parts []Partition) *Plan {
	return newPlan(brokers, parts, rules{Policy: Policy{MaxDiskLoad: DefaultPolicy().MaxDiskLoad}}, rand.New(rand.NewPCG(1, 1)))
}

func newPlan(brokers []Broker, parts []Partition, rules rules, random *rand.Rand) *Plan {
	p := &Plan{byID: make(map[int32]*broker, len(brokers)), parts: make([]partition, len(parts)), rules: rules, rand: random}
	p.addBrokers(brokers)

	total, meanBytes := 0, 0.0
	for i := range parts {
		total += len(parts[i].Replicas)
		meanBytes += float64(parts[i].Bytes) / float64(len(parts))
	}
	for _, b := range p.brokers {
		b.light = make([]*partition, 0, total*5/4/len(p.brokers))
	}

	p.setCaps(parts)
	replicas := make([]replica, total)
	for i := range parts {
		n := len(parts[i].Replicas)
		p.addPartition(&p.parts[i], &parts[i], replicas[:n:n])
		p.parts[i].price = float64(parts[i].Bytes) + meanBytes
		replicas = replicas[n:]
	}

	p.setShares(p.brokers)
	for _, r := range p.racks {
		p.measureRoom(r)
	}
	return p
}

// Moves returns the partitions that have other replicas than at the beginning, or another order of them.
func (p *Plan) Moves() (moves []Move) {
	for i := range p.parts {
		part := &p.parts[i]
		if !part.changed() {
			continue
		}

		move := Move{Topic: part.Topic, ID: part.ID, From: ids(part.original), To: ids(part.current), Bytes: part.Bytes}
		if part.cause != nil {
			move.Goal = part.cause.goal
			move.Reason = part.cause.reason
		}
		moves = append(moves, move)
	}
	return moves
}

// Holding is what a broker holds.
type Holding struct {
	Bytes    int64
	Replicas int
	Leaders  int // partitions that prefer it as their leader
}

// Holdings returns what each broker holds once the plan is carried out.
func (p *Plan) Holdings() map[int32]Holding {
	all := make(map[int32]Holding, len(p.brokers))
	for _, b := range p.brokers {
		held := Holding{Replicas: int(b.load[replicaCount]), Leaders: int(b.load[leaderCount])}
		for _, d := range b.dirs {
			held.Bytes += d.used - d.Other
		}
		all[b.ID] = held
	}
	return all
}

func (p *Plan) addBrokers(brokers []Broker) {
	byID := func(x, y Broker) int { return cmp.Compare(x.ID, y.ID) }
	racks := map[string]*rack{}
	for _, given := range slices.SortedFunc(slices.Values(brokers), byID) {
		if racks[given.Rack] == nil {
			racks[given.Rack] = &rack{}
			p.racks = append(p.racks, racks[given.Rack])
		}

		b := p.addBroker(given, racks[given.Rack])
		if b.Open() {
			p.open = append(p.open, b)
			b.rack.open = append(b.rack.open, b)
		}
	}
}

func (p *Plan) addBroker(given Broker, r *rack) *broker {
	b := &broker{Broker: given, rack: r, dirs: newDirs(given.Dirs)}
	b.Cordoned = b.Cordoned || !slices.ContainsFunc(b.dirs, func(d *dir) bool { return !d.Cordoned })
	p.brokers = append(p.brokers, b)
	p.byID[b.ID] = b
	return b
}

// broker returns a broker by its id. An unknown one is added as fenced, in a rack of its own.
func (p *Plan) broker(id int32) *broker {
	if b := p.byID[id]; b != nil {
		return b
	}
	return p.addBroker(Broker{ID: id, Fenced: true}, &rack{})
}

// addPartition fills in part and its replicas, and counts them.
func (p *Plan) addPartition(part *partition, given *Partition, replicas []replica) {
	*part = partition{Partition: given, original: replicas, current: replicas}
	part.load, part.heavy = cappedLoad(given, &p.caps)
	part.pinned = p.mayEven(part)

	for i, id := range given.Replicas {
		b := p.broker(id)
		d := b.dirAt(given.Dirs, i)
		d.peak += given.Bytes
		if i < len(given.FutureDirs) && given.FutureDirs[i] != NoDir {
			d = b.dirAt(given.FutureDirs, i)
			d.peak += given.Bytes
			b.copies++
		}
		replicas[i] = replica{broker: b, dir: d}
		b.list(part)
	}
	part.count(+1)

	for i, id := range given.Removing {
		p.broker(id).dirAt(given.Dirs, len(given.Replicas)+i).peak += given.Bytes
	}
	if given.copying() {
		p.running++
		p.countCopies(part, given.Adding)
	}
}

// countCopies notes that a partition's leader sends it to some brokers.
func (p *Plan) countCopies(part *partition, to []int32) {
	for _, id := range to {
		p.broker(id).copies++
	}
	if leader := p.byID[part.Leader]; leader != nil && len(to) > 0 {
		leader.copies++
	}
}

// place gives a partition other replicas. It keeps the cause of the first change that copies, or else of the first change.
func (p *Plan) place(part *partition, replicas []replica, why *cause) {
	old := part.current
	copiedBefore := part.copies()
	if !part.touched {
		part.touched = true
		p.running++
	}

	part.count(-1)
	part.current = replicas
	part.count(+1)

	if part.cause == nil || !copiedBefore && part.copies() {
		part.cause = why
	}
	for _, r := range replicas {
		if indexOf(old, r.broker) < 0 {
			r.broker.list(part)
		}
	}
	for _, r := range slices.Concat(old, replicas) {
		if !slices.Contains(old, r) || !slices.Contains(replicas, r) {
			p.measureRoom(r.broker.rack)
		}
	}
}

// replace moves a partition's replica from one broker to another, which takes its place in the order.
func (p *Plan) replace(part *partition, from, to *broker, why *cause) {
	replicas := slices.Clone(part.current)
	replicas[indexOf(replicas, from)] = p.replicaOn(part, to)

	to.copies++
	if leader := p.byID[part.Leader]; leader != nil && !part.copies() {
		leader.copies++
	}
	p.place(part, replicas, why)
}

// prefer makes a replica the preferred leader, in exchange for the one that was.
func (p *Plan) prefer(part *partition, leader *broker, why *cause) {
	replicas := slices.Clone(part.current)
	at := indexOf(replicas, leader)
	replicas[0], replicas[at] = replicas[at], replicas[0]
	p.place(part, replicas, why)
}

// replicaOn returns the replica that a partition has or would get on a broker.
func (p *Plan) replicaOn(part *partition, b *broker) replica {
	if at := indexOf(part.original, b); at >= 0 {
		return part.original[at]
	}
	return replica{broker: b, dir: b.roomiest(p.rules.diskTarget())}
}

func (b *broker) list(part *partition) {
	if part.heavy {
		b.heavy = append(b.heavy, part)
	} else {
		b.light = append(b.light, part)
	}
}

// partitions returns the partitions that the broker holds now.
func (b *broker) partitions() (held []*partition) {
	seen := map[*partition]bool{} // one that has left and returned is listed twice
	for _, part := range slices.Concat(b.heavy, b.light) {
		if !part.holds(b) || seen[part] {
			continue
		}
		if part.touched {
			seen[part] = true
		}
		held = append(held, part)
	}
	return held
}

// replicasOf returns how many replicas of a topic the broker holds.
func (b *broker) replicasOf(topic string) int {
	if b.topics == nil {
		b.topics = map[string]int{}
		for _, part := range b.partitions() {
			b.topics[part.Topic]++
		}
	}
	return b.topics[topic]
}

// count adds the partition to the loads of its brokers and directories, or takes it away if sign is -1.
func (part *partition) count(sign int) {
	for i, r := range part.current {
		for l := range loadsOf(i == 0) {
			r.broker.load[l] += float64(sign) * part.load[l]
		}
		if r.broker.topics != nil {
			r.broker.topics[part.Topic] += sign
		}

		r.dir.used += int64(sign) * part.Bytes
		if part.touched && !slices.Contains(part.original, r) {
			r.dir.peak += int64(sign) * part.Bytes
		}
	}
}

func (part *partition) holds(b *broker) bool { return indexOf(part.current, b) >= 0 }

func (part *partition) preferred() *broker { return part.current[0].broker }

func (part *partition) changed() bool {
	return part.touched && !slices.EqualFunc(part.original, part.current, func(x, y replica) bool { return x.broker == y.broker })
}

// copies reports whether the plan gives the partition a replica on another broker.
func (part *partition) copies() bool {
	return slices.ContainsFunc(part.current, func(r replica) bool { return indexOf(part.original, r.broker) < 0 })
}

func indexOf(replicas []replica, b *broker) int {
	for i := range replicas {
		if replicas[i].broker == b {
			return i
		}
	}
	return -1
}

func ids(replicas []replica) []int32 {
	all := make([]int32, len(replicas))
	for i, r := range replicas {
		all[i] = r.broker.ID
	}
	return all
}
