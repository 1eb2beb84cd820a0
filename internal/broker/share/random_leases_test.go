package share

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// claim is what the model knows of a queue's job while a worker holds it.
type claim struct {
	acquired  time.Time
	limit     time.Time // of the extensions; zero if there are none
	overdue   bool
	named     bool
	inherited bool
}

// worker is what the model knows of a queue's member.
type worker struct {
	frozen   bool
	heard    time.Time
	finished Finished
}

// makeQueue turns the driver's group into a queue.
func (d *driver) makeQueue() {
	d.o.Queue, d.o.Notes = true, true
	d.o.DeadLetters = true
	d.o.MaxRun = time.Duration(d.rand.IntN(4)) * 40 * time.Second

	d.workers = map[string]*worker{}
	for _, member := range members {
		d.workers[member] = &worker{heard: d.now}
	}
}

func (d *driver) instant() Instant { return Instant{Now: d.now, Wall: d.now.Add(1000 * time.Hour)} }

// precision is how much later than planned a record may be due: stored times are rounded up to milliseconds.
func (d *driver) precision() time.Duration {
	if d.o.Notes {
		return time.Millisecond
	}
	return 0
}

// queueStep is a step that only queues have.
func (d *driver) queueStep(member string) {
	switch n := d.rand.IntN(20); {
	case n < 7:
		d.now = d.now.Add(d.o.Lock / 3)
		d.expire()
	case n < 14:
		d.extend()
	case n < 17:
		w := d.workers[member]
		w.frozen = !w.frozen
		d.note("%s is frozen: %t", member, w.frozen)
	case n < 19:
		d.handOver()
	default:
		d.rejoin(member)
	}
}

// lockEnds reports whether a record is taken from its holder, now that its lock has ended.
func (d *driver) lockEnds(e *entry) bool {
	if e.limit.IsZero() || e.overdue {
		return true
	}

	e.overdue = true
	e.until = d.now.Add(d.o.Lock)
	return false
}

// extend brings the coordinator's answer.
func (d *driver) extend() {
	holders := map[string]Holder{}
	for member, w := range d.workers {
		if !w.frozen {
			w.heard = d.now
		}

		h := Holder{AliveUntil: w.heard.Add(d.o.Lock), Latest: w.finished}
		if d.bugs.trusting {
			h.AliveUntil = d.now.Add(d.o.Lock)
		}
		if d.bugs.forgiving {
			h.Latest.Acquired = time.Time{}
		}
		holders[member] = h
	}

	d.note("extend %+v", holders)
	asked := d.p.Overdue()
	d.p.Extend(d.now, &d.o, holders)

	for at, e := range d.model {
		if !e.overdue || e.answer >= 0 {
			continue
		}
		if !slices.Contains(asked, e.holder) {
			d.fail("nobody asks whether the holder of offset %d lives", at)
		}
		d.extendEntry(e, d.workers[e.holder])
	}
}

func (d *driver) extendEntry(e *entry, w *worker) {
	limit := w.finished.At.Add(d.o.MaxRun)
	if w.finished.Jobs > 0 && !w.finished.Acquired.After(e.acquired) && limit.After(e.limit) {
		d.seen["progress"]++
		e.limit = limit
	}

	e.until = w.heard.Add(d.o.Lock)
	if e.limit.Before(e.until) {
		e.until = e.limit
	}
	if e.until.After(d.now) {
		d.seen["extended"]++
		e.overdue, e.named = false, true
		return
	}

	d.seen[map[bool]string{true: "frozen", false: "too long"}[w.frozen]]++
	d.lapse(e)
}

func (d *driver) renew(e *entry) {
	e.until = d.now.Add(d.o.Lock)
	if !d.o.Queue {
		return
	}

	e.overdue, e.inherited = false, false
	e.named = true
	if !e.limit.IsZero() {
		e.limit = d.now.Add(d.o.MaxRun)
	}
}

// finish compares what the machine says that a member has finished with the model's.
func (d *driver) finish(member string, answered []*entry) {
	var want Finished
	for _, e := range answered {
		if want.Jobs == 0 || e.acquired.Before(want.Acquired) {
			want.Acquired = e.acquired
		}
		want.Jobs++
		want.At = d.now
	}

	if got := d.p.TakeFinished(); got != want {
		d.fail("%s has finished %+v, want %+v", member, got, want)
	}
	if want.Jobs > 0 {
		d.workers[member].finished = want
	}
}

func (d *driver) rejoin(member string) {
	d.note("%s begins a new session", member)
	if !d.bugs.sessionless {
		d.p.Fix(member)
	}

	for _, e := range d.model {
		if e.holder == member && !e.overdue {
			e.limit = time.Time{}
		}
	}
}

// handOver is a planned change of the leader.
func (d *driver) handOver() {
	d.note("hand over")
	if !d.bugs.anonymous {
		d.p.NameHolders(&d.o)
	}
	for _, e := range d.model {
		e.named = e.holder != "" && e.answer < 0 || e.named
	}

	if d.write != nil {
		d.endWrite(true)
	}
	if d.beginWrite(); d.write != nil {
		d.endWrite(true)
	}
	d.failover()
}

// noted returns what a new leader knows of an entry, given what it would know without notes.
func (d *driver) noted(e *entry, next entry) entry {
	switch {
	case e.holder != "" && e.answer < 0 && e.named:
		next.holder = e.holder
	case e.holder != "" && e.answer < 0:
		next.until, next.due = time.Time{}, time.Time{} // it was due before this delivery
	}

	return next
}

// inherit applies a note to the entry of a new leader.
func (d *driver) inherit(e *entry) {
	if e.holder != "" && !e.done {
		d.seen["inherited"]++
		e.count++
		e.claim = claim{acquired: d.now, named: true, inherited: true}
		e.until = d.now.Add(d.o.Lock)
	} else if e.until.After(d.now) {
		d.seen["due time kept"]++
	}
}

// readNote gives a loaded batch its note, as the bugs leave it.
func (d *driver) readNote(b *wire.ReadShareGroupStateResponseStateBatch, stored *wire.Tags) {
	b.Tags = stored
	switch note, _ := stored.Field(tagged.JobNote); {
	case len(note) == 0:
	case d.bugs.restarting && note[1] == dueNote:
		b.Tags = nil
	case d.bugs.counting && note[1] == holderNote:
		b.DeliveryCount++
	}
}

// checkQueue compares the holder and the due time of each job with the model.
func (d *driver) checkQueue() {
	for _, r := range d.p.runs {
		for at := r.first; at <= r.last; at++ {
			switch e := d.model[at]; {
			case e == nil || e.done:
			case r.member != e.holder:
				d.fail("offset %d is held by %q, want %q", at, r.member, e.holder)
			case int(r.deliveries) != e.count:
				d.fail("offset %d has had %d deliveries, want %d", at, r.deliveries, e.count)
			case r.state == Available && r.until.After(d.now) && r.until.After(e.due.Add(d.precision())):
				d.fail("offset %d waits until %v, but is due by %v", at, r.until, e.due)
			}
		}
	}
}
