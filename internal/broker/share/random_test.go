package share

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// TestRandomGroupLosesNothing drives share partitions through deliveries, acknowledgements, lock timeouts, departures,
// retention, failed writes and failovers. A naive model has one entry for each record. It checks who gets what and how
// often, and at the end the group has finished with every record.
func TestRandomGroupLosesNothing(t *testing.T) {
	seeds := 1000
	if testing.Short() {
		seeds = 200
	}
	total := map[string]int{}
	for seed := range uint64(seeds) {
		d := newDriver(seed)
		if d.run(); d.err != nil {
			t.Fatalf("seed=%d: %v\nsteps:\n%s\nstate: %+v", seed, d.err, d.trace(), d.p.runs)
		}
		for k, n := range d.seen {
			total[k] += n
		}
	}
	t.Logf("%d share partitions: %v", seeds, total)
	for _, k := range []string{"accepted", "rejected", "exhausted", "redelivered", "expired", "left", "deleted", "failed write", "failover", "refused", "renewed", "gap", "ordered", "held back", "dead letter",
		"extended", "progress", "frozen", "too long", "inherited", "due time kept"} {
		if total[k] < seeds/20 {
			t.Errorf("the driver has seen %q only %d times", k, total[k])
		}
	}
}

func (d *driver) run() {
	for range 150 {
		if d.step(); d.err != nil {
			return
		}
	}
	d.drain()
}

// entry is what the model knows of a record.
type entry struct {
	done    bool
	told    bool // a member knows that it is done
	count   int
	holder  string
	turn    int       // the acquisition that it came with
	until   time.Time // of the lock, or when it may be delivered again
	due     time.Time // when its delay has ended at the latest
	answer  int8      // acknowledged, but not written; -1 for none
	inWrite bool      // answer is in the write that is under way
	dead    bool      // waits for the dead letter topic

	answered time.Time
	accepted bool
	claim
}

// driver is a share partition with its log, its members, its coordinator and the model.
type driver struct {
	rand  *rand.Rand
	now   time.Time
	o     Options
	p     *Partition
	log   []Span           // the batches
	keys  map[int64]uint64 // of the records
	begin int64            // of the log
	end   int64
	model map[int64]*entry
	turn  int // counts the acquisitions

	workers map[string]*worker // of a queue

	stored  map[int64]wire.WriteShareGroupStateRequestStateBatch // by offset
	start   int64
	write   *wire.WriteShareGroupStateRequestPartitionData
	after   map[int64]entry // what the model expects after a failover, once the write has arrived
	durable map[int64]entry
	steps   []string
	seen    map[string]int
	err     error
	bugs    bugs
}

var members = []string{"a", "b", "c"}

func newDriver(seed uint64) *driver {
	d := &driver{rand: rand.New(rand.NewPCG(seed, 7)), now: time.Unix(1_800_000_000, 0), model: map[int64]*entry{}, stored: map[int64]wire.WriteShareGroupStateRequestStateBatch{}, durable: map[int64]entry{}, keys: map[int64]uint64{}, seen: map[string]int{}}
	d.o = Options{MaxDeliveries: int16(2 + d.rand.IntN(5)), Lock: 30 * time.Second, MaxLocks: 5 + d.rand.IntN(60), DeadLetters: d.rand.IntN(2) == 0, Ordered: d.rand.IntN(3) == 0}
	if d.rand.IntN(2) == 0 {
		d.o.Delay, d.o.MaxDelay = time.Second, time.Duration(1+d.rand.IntN(10))*time.Second
	}
	d.o.MaxWaiting, d.o.OnePerKey = 5+d.rand.IntN(60), d.o.Ordered && d.rand.IntN(2) == 0
	if seed%2 == 1 {
		d.makeQueue()
	}
	d.begin = int64(d.rand.IntN(5))
	d.end, d.start = d.begin, d.begin
	d.p = New(d.begin)
	d.produce()
	return d
}

func (d *driver) fail(format string, args ...any) {
	if d.err == nil {
		d.err = fmt.Errorf(format, args...)
	}
}

func (d *driver) note(format string, args ...any) {
	d.steps = append(d.steps, fmt.Sprintf(format, args...))
}

func (d *driver) trace() (s string) {
	for _, line := range d.steps[max(0, len(d.steps)-40):] {
		s += "  " + line + "\n"
	}
	return s
}

// produce appends batches, with gaps where a control record or compaction has left nothing.
func (d *driver) produce() {
	for range 1 + d.rand.IntN(4) {
		if d.rand.IntN(4) == 0 {
			d.end += int64(1 + d.rand.IntN(3))
		}
		b := Span{First: d.end, Last: d.end + int64(d.rand.IntN(8))}
		d.log = append(d.log, b)
		for at := b.First; at <= b.Last; at++ {
			d.model[at] = &entry{answer: -1}
			d.keys[at] = uint64(d.rand.IntN(4))
		}
		d.end = b.Last + 1
	}
}

func (d *driver) step() {
	d.now = d.now.Add(time.Duration(d.rand.IntN(2000)) * time.Millisecond)
	d.expire()
	member := members[d.rand.IntN(len(members))]
	switch n := d.rand.IntN(100); {
	case d.o.Queue && d.rand.IntN(3) == 0:
		d.queueStep(member)
	case n < 10:
		d.produce()
	case n < 45:
		d.acquire(member)
	case n < 75:
		d.acknowledge(member)
	case n < 90:
		if d.write == nil {
			d.beginWrite()
		} else {
			d.endWrite(d.rand.IntN(5) > 0)
		}
	case n < 92:
		d.now = d.now.Add(d.o.Lock / 2)
		d.expire()
	case n < 94:
		d.note("%s leaves", member)
		d.p.Leave(member, &d.o)
		for _, e := range d.model {
			if e.holder == member && e.answer < 0 {
				d.seen["left"]++
				d.release(e)
			}
		}
	case n < 96:
		d.retain()
	case n < 98:
		d.failover()
	default:
		d.bury()
	}
	d.check()
}

// release ends a delivery without an answer.
func (d *driver) release(e *entry) {
	inherited := e.inherited
	e.holder, e.until, e.answer, e.inWrite = "", time.Time{}, -1, false
	e.claim, e.due = claim{}, time.Time{}
	if inherited {
		e.count--
	} else if e.count >= int(d.o.MaxDeliveries) {
		d.seen["exhausted"]++
		d.giveUp(e)
	}
}

func (d *driver) giveUp(e *entry) { e.dead, e.done = d.o.DeadLetters, !d.o.DeadLetters }

func (d *driver) expire() {
	for _, e := range d.model {
		if e.holder != "" && e.answer < 0 && !e.until.After(d.now) && d.lockEnds(e) {
			d.seen["expired"]++
			d.lapse(e)
		}
	}
	if !d.bugs.endless {
		d.p.Expire(d.now, &d.o)
	}
}

// lapse takes a record from a member that has not answered in time.
func (d *driver) lapse(e *entry) {
	inherited := e.inherited
	d.release(e)
	if !inherited {
		d.holdBack(e, d.now)
	}
}

// acquire reads for a member as a broker does.
func (d *driver) acquire(member string) int {
	offset, ok := d.p.Next(d.now, &d.o)
	if !ok {
		d.checkNothingIsDue()
		return 0
	}
	read := Read{First: offset, Last: offset - 1}
	for _, b := range d.log {
		if b.Last < offset || len(read.Batches) > 3 {
			continue
		}
		read.Batches = append(read.Batches, b)
		read.Last = b.Last
		for at := b.First; at <= b.Last; at++ {
			read.Keys = append(read.Keys, Key{at, d.keys[at]})
		}
	}
	w := Want{Member: member, Records: 1 + d.rand.IntN(20), Exact: d.rand.IntN(2) == 0, BatchSize: 1 + d.rand.IntN(10)}
	leased := d.o.MaxRun > 0 && member != "c" // which renews its own locks
	w.Leased = leased && !d.bugs.fixed
	o := d.o
	if d.bugs.unbounded {
		o.MaxRun *= 1000
	}
	o.Ordered = o.Ordered && !d.bugs.unordered
	o.OnePerKey = o.OnePerKey && !d.bugs.greedy
	got := d.p.Acquire(d.now, &o, &w, &read)
	d.note("%s reads %d to %d and asks for %+v: %+v", member, read.First, read.Last, w, got)
	d.turn++
	count, after := 0, int64(-1)
	for _, g := range got {
		if g.First <= after || g.Last < g.First {
			d.fail("acquisitions are out of order")
		}
		after = g.Last
		for at := g.First; at <= g.Last; at++ {
			count++
			d.deliver(member, at, int(g.Deliveries))
			if e := d.model[at]; e != nil && leased {
				e.limit = d.now.Add(d.o.MaxRun)
			}
		}
	}
	if (w.Exact || d.o.Ordered) && count > w.Records {
		d.fail("%d records for a member that wants at most %d", count, w.Records)
	}
	return count
}

// checkNothingIsDue is for when nobody can get anything. In a group whose records wait, only its limits may be the reason.
func (d *driver) checkNothingIsDue() {
	held, waiting := 0, 0
	for at, e := range d.model {
		if e.holder != "" {
			held++
		} else if !e.done && at < d.p.end {
			waiting++
		}
	}
	if !d.o.waits() || held >= d.o.MaxLocks {
		return
	}

	if waiting < d.o.MaxWaiting && d.seen["failover"] == 0 { // afterwards, gaps wait until they have been read again
		d.fail("no further record is read although %d are held and %d wait", held, waiting)
	}
	for at, e := range d.model {
		if !d.o.Ordered && at < d.p.end && e.holder == "" && !e.done && !e.dead && !e.due.Add(d.precision()).After(d.now) {
			d.fail("offset %d is not delivered although its delay has passed", at)
		}
	}
}

// deliver checks that a member may get a record.
func (d *driver) deliver(member string, at int64, deliveries int) {
	e := d.model[at]
	switch {
	case e == nil:
		d.fail("offset %d is acquired, which is no record", at)
		return
	case e.done || e.dead:
		d.fail("offset %d is delivered again after the group has finished with it", at)
	case e.holder != "":
		d.fail("offset %d is held by %s and by %s", at, e.holder, member)
	case e.until.After(d.now):
		d.fail("offset %d is delivered before its delay has passed", at)
	case deliveries != e.count+1:
		d.fail("offset %d is delivered for the %dth time, not for the %dth", at, e.count+1, deliveries)
	}
	if key := d.keys[at]; d.o.Ordered && key != 0 {
		for other, o := range d.model {
			together := o.holder != "" && o.turn == d.turn && !d.o.OnePerKey
			if d.keys[other] == key && !o.done && !o.dead && !together && (o.holder != "" || other < at) {
				d.fail("offset %d is delivered to %s before its turn: offset %d has the same key", at, member, other)
			}
		}
		d.seen["ordered"]++
	}
	if e.count > 0 {
		d.seen["redelivered"]++
	}
	e.count++
	e.holder, e.turn, e.until = member, d.turn, d.now.Add(d.o.Lock)
	e.acquired = d.now
}

func (d *driver) acknowledge(member string) {
	var acks Acks
	held := true
	at := max(d.p.Start()-2, 0) + int64(d.rand.IntN(10))
	for range 1 + d.rand.IntN(4) {
		for ; at < d.end && !d.holds(member, at) && d.rand.IntN(50) > 0; at++ { // mostly ask for what can succeed
		}
		a := wire.ShareAcknowledgeRequestAcknowledgementBatch{FirstOffset: at}
		for n := 1 + d.rand.IntN(8); len(a.AcknowledgeTypes) < n && (d.holds(member, at) || len(a.AcknowledgeTypes) == 0); at++ {
			held = held && d.holds(member, at)
			a.AcknowledgeTypes = append(a.AcknowledgeTypes, []int8{Gap, Accept, Accept, Accept, Release, Release, Reject, Renew}[d.rand.IntN(8)])
		}
		a.LastOffset = at - 1
		if d.rand.IntN(2) == 0 {
			a.AcknowledgeTypes = a.AcknowledgeTypes[:1]
		}
		acks = append(acks, a)
	}
	if err := Check(acks, true); err != nil {
		d.fail("%v", err)
	}
	as := member
	if e := d.model[acks[0].FirstOffset]; d.bugs.anybody && e != nil && e.holder != "" {
		as = e.holder
	}
	write, err := d.p.Acknowledge(d.now, &d.o, as, acks)
	d.note("%s acknowledges %+v: write %d, %v", member, acks, write, err)
	if d.o.Queue && !held && err == nil {
		held = d.onlyRepeats(member, acks)
	}
	if (err == nil) != held {
		d.fail("an acknowledgement of records that are held (%t) ends with %v", held, err)
	}
	if err != nil {
		d.seen["refused"]++
		if c := code.Of(err); c != code.InvalidRecordState && c != code.InvalidRequest {
			d.fail("unexpected error %v", err)
		}
		return
	}
	var answered []*entry
	for _, a := range acks {
		for at := max(a.FirstOffset, d.p.Start()); at <= a.LastOffset; at++ {
			e, t := d.model[at], a.AcknowledgeTypes[0]
			if e == nil || e.done {
				continue
			}
			if len(a.AcknowledgeTypes) > 1 {
				t = a.AcknowledgeTypes[at-a.FirstOffset]
			}
			if t == Renew {
				d.seen["renewed"]++
				d.renew(e)
				continue
			}
			e.answer, e.inWrite = t, false
			e.answered = d.now
			if t != Gap {
				answered = append(answered, e)
			}
			if write == 0 {
				d.fail("offset %d is acknowledged without a write", at)
			}
		}
	}
	if d.o.Queue {
		d.finish(member, answered)
	}
}

// onlyRepeats reports whether all records that a member acknowledges and does not hold are accepted for a second time.
func (d *driver) onlyRepeats(member string, acks Acks) bool {
	for _, a := range acks {
		for at := a.FirstOffset; at <= a.LastOffset; at++ {
			e := d.model[at]
			if !d.holds(member, at) && (e == nil || !e.done || !e.accepted || !slices.Equal(a.AcknowledgeTypes, []int8{Accept})) {
				return false
			}
		}
	}
	return true
}

// holds reports whether the member may acknowledge a record.
func (d *driver) holds(member string, at int64) bool {
	e := d.model[at]
	return at < d.p.Start() || e != nil && e.holder == member && e.answer < 0
}

func (d *driver) beginWrite() {
	w, ok := d.p.Write(d.instant(), &d.o)
	d.note("write %+v, %t", w, ok)
	if !ok {
		for at, e := range d.model {
			if e.answer >= 0 {
				d.fail("offset %d is acknowledged and not written", at)
			}
		}
		return
	}
	d.write, d.after = &w, map[int64]entry{}
	for at, e := range d.model {
		next := *e
		if e.answer >= 0 {
			e.inWrite = true
			d.settle(&next)
		} else if e.holder != "" {
			next.count--
		}
		next.holder, next.answer, next.inWrite = "", -1, false
		next.claim = claim{}
		if d.o.Notes {
			next = d.noted(e, next)
		} else {
			next.until = time.Time{}
		}
		d.after[at] = next
	}
	if d.seen["failover"] == 0 { // afterwards, gaps are only known once they have been read again
		n := int32(0)
		for at := w.StartOffset; at < d.p.end; at++ {
			if e, ok := d.after[at]; !ok || e.done {
				n++
			}
		}
		if n != w.DeliveryCompleteCount {
			d.fail("the write says that %d records from the start offset on are done, want %d", w.DeliveryCompleteCount, n)
		}
	}
}

// settle makes an answer count.
func (d *driver) settle(e *entry) {
	t := e.answer
	e.answer, e.inWrite, e.holder, e.until = -1, false, "", time.Time{}
	e.claim, e.due = claim{}, time.Time{}
	switch t {
	case Accept, Gap:
		e.done, e.accepted = true, t == Accept
	case Reject:
		d.giveUp(e)
	case Release:
		if e.count >= int(d.o.MaxDeliveries) {
			d.giveUp(e)
		}
		d.holdBack(e, e.answered)
	}
}

// holdBack notes the earliest time of the next delivery, and the time from which it has to be possible.
func (d *driver) holdBack(e *entry, from time.Time) {
	if d.o.Delay > 0 && e.count > 0 && !e.done && !e.dead {
		delay := d.o.Delay << (e.count - 1)
		e.until = from.Add(max(min(delay, d.o.MaxDelay*5/6-time.Microsecond), d.o.Delay))
		e.due = from.Add(min(delay*6/5, d.o.MaxDelay))
	}
}

func (d *driver) endWrite(success bool) {
	d.note("the write succeeds: %t", success)
	if success || d.rand.IntN(2) == 0 { // the answer may be lost instead of the request
		if d.write.StartOffset < d.start {
			d.fail("the start offset moves back from %d to %d", d.start, d.write.StartOffset)
		}
		d.start = d.write.StartOffset
		for _, b := range d.write.StateBatches {
			for at := b.FirstOffset; at <= b.LastOffset; at++ {
				d.stored[at] = b
			}
		}
		d.durable = d.after
	}
	d.write = nil
	if !success {
		d.seen["failed write"]++
	}
	if !success && !d.bugs.hasty {
		d.failover()
		return
	}
	d.p.Written()
	for _, e := range d.model {
		if !e.inWrite {
			continue
		}
		d.seen[map[int8]string{Accept: "accepted", Reject: "rejected", Gap: "gap", Release: "released"}[e.answer]]++
		e.told = e.answer == Accept
		if d.settle(e); !e.until.IsZero() {
			d.seen["held back"]++
		}
	}
}

func (d *driver) retain() {
	d.begin += int64(d.rand.IntN(int(d.end-d.begin) + 1))
	d.note("the log begins at %d", d.begin)
	d.p.StartMoved(d.begin)
	for at, e := range d.model {
		if at < d.begin && !e.done {
			d.seen["deleted"]++
			*e = entry{done: true, answer: -1}
		}
	}
	d.log = slices.DeleteFunc(d.log, func(b Span) bool { return b.Last < d.begin })
}

// failover loads the share partition from the coordinator, as a new leader does.
func (d *driver) failover() {
	d.note("failover")
	d.seen["failover"]++
	var batches []wire.ReadShareGroupStateResponseStateBatch
	for at := d.start; at < d.end; at++ {
		if b, ok := d.stored[at]; ok {
			if d.bugs.uncounted {
				b.DeliveryCount = 0
			}
			batches = append(batches, wire.ReadShareGroupStateResponseStateBatch{FirstOffset: at, LastOffset: at, DeliveryState: b.DeliveryState, DeliveryCount: b.DeliveryCount})
			d.readNote(&batches[len(batches)-1], b.Tags)
		}
	}
	start := d.start
	if d.bugs.ahead && start < d.end {
		start++
	}
	p, err := Load(start, batches)
	if err != nil {
		d.fail("%v", err)
		return
	}
	d.p, d.write = p, nil
	p.StartMoved(d.begin)
	if !d.bugs.impatient {
		p.Resume(d.instant(), &d.o)
	}
	for at, e := range d.model {
		was := d.durable[at]
		if e.told && !was.done {
			d.fail("offset %d was accepted, and comes again after a failover", at)
		}
		was.answer, was.told = -1, e.told
		if at < d.begin {
			was.done, was.holder = true, ""
		}
		*e = was
		if d.o.Notes {
			d.inherit(e)
		} else {
			d.holdBack(e, d.now)
		}
	}
}

func (d *driver) bury() {
	l, ok := d.p.Dead()
	if !ok {
		return
	}
	d.note("dead letter %+v", l)
	for at := l.First; at <= l.Last; at++ {
		d.seen["dead letter"]++
		if e := d.model[at]; !e.dead {
			d.fail("offset %d is a dead letter, but the group has not given up on it", at)
		} else {
			e.dead, e.done = false, true
		}
	}
	d.p.Buried(l)
}

// check compares the share partition with the model.
func (d *driver) check() {
	for i, r := range d.p.runs {
		if r.first > r.last || i == 0 && r.first != d.p.start || i > 0 && r.first != d.p.runs[i-1].last+1 || i == len(d.p.runs)-1 && r.last != d.p.end-1 {
			d.fail("the runs do not cover the records from %d to %d", d.p.start, d.p.end)
		}
	}
	for at, e := range d.model {
		if at < d.p.start && !e.done {
			d.fail("offset %d is before the start offset %d, but nobody has finished with it", at, d.p.start)
		}
	}
	if d.o.Queue {
		d.checkQueue()
	}
}

// drain lets one member accept everything that is left.
func (d *driver) drain() {
	d.note("drain")
	for range 10_000 {
		if d.p.Start() == d.end && d.write == nil {
			return
		}
		d.now = d.now.Add(time.Minute)
		d.expire()
		d.acquire("a")
		for at := d.p.Start(); at < d.end; at++ {
			if e := d.model[at]; e != nil && e.holder == "a" && e.answer < 0 {
				if _, err := d.p.Acknowledge(d.now, &d.o, "a", Acks{{FirstOffset: at, LastOffset: at, AcknowledgeTypes: []int8{Accept}}}); err != nil {
					d.fail("%v", err)
				}
				e.answer = Accept
			}
		}
		d.p.TakeFinished()
		if d.write == nil {
			d.beginWrite()
		}
		if d.write != nil {
			d.endWrite(true)
		}
		d.bury()
		if d.check(); d.err != nil {
			return
		}
	}
	d.fail("the group never finishes: it is at %d of %d", d.p.Start(), d.end)
}
