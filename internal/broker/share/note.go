package share

import (
	"encoding/binary"
	"time"

	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// A note is what the coordinator keeps about the jobs of a queue beyond Kafka's state and count: the tagged field JobNote of
// a state batch. It has a version, a kind, and the kind's data. A leader can do without any note, so it ignores those that
// it cannot read. Then a delay begins again, a running job is repeated, or a dead letter lacks its reason.
const (
	noteVersion = 1

	dueNote    = 1 // when the jobs are available, as a uvarint of milliseconds since 1970; 0 means at once
	holderNote = 2 // the id of the member that holds the jobs
	reasonNote = 3 // why the jobs are dead
)

// Instant is one moment by two clocks.
type Instant struct {
	// Now is on the clock of all other times in a Partition, which may not mean anything to another broker.
	Now time.Time
	// Wall is on the clock for times that are stored.
	Wall time.Time
}

// note returns what the coordinator should know of a run beyond its durable state, or nil.
func (r *run) note(at Instant, o *Options) []byte {
	state, deliveries := r.durable()
	isHeld := r.state == Acquired && !r.settling

	switch {
	case !o.Notes:
		return nil
	case isHeld && r.named:
		return append([]byte{noteVersion, holderNote}, r.member...)
	case state == Archiving && r.reason != "":
		return append([]byte{noteVersion, reasonNote}, r.reason...)
	case state != Available || deliveries == 0:
		return nil
	}

	var due int64
	if !isHeld && r.until.After(at.Now) {
		due = at.Wall.Add(r.until.Sub(at.Now) + time.Millisecond - 1).UnixMilli() // rounded up, so that it is never early
	}
	return binary.AppendUvarint([]byte{noteVersion, dueNote}, uint64(max(due, 0)))
}

// Resume starts the times of the records that a new leader has loaded. Without a note, records wait as if their last delivery
// had just ended.
func (p *Partition) Resume(at Instant, o *Options) {
	for i := range p.runs {
		r := &p.runs[i]
		p.holdBack(r, at.Now, o)
		if o.Notes && !r.until.IsZero() {
			r.phase = queued // unless it has a note, or its delay would begin again with each load
		}
	}

	for _, b := range p.noted {
		note, _ := b.Tags.Field(tagged.JobNote)
		if !o.Queue || len(note) < 2 || note[0] != noteVersion {
			continue
		}

		runs := p.between(b.FirstOffset, b.LastOffset)
		for i := range runs {
			p.applyNote(&runs[i], note[1], note[2:], at, o)
		}
	}

	p.noted = nil
	p.settle()
}

func (p *Partition) applyNote(r *run, kind byte, data []byte, at Instant, o *Options) {
	switch {
	case kind == reasonNote && r.state == Archiving:
		r.reason = string(data)

	case kind == holderNote && r.state == Available && len(data) > 0:
		r.state, r.phase = Acquired, stored
		r.hold = hold{member: string(data), acquired: at.Now, named: true, inherited: true}
		r.deliveries++
		r.until = at.Now.Add(o.Lock)
		p.expect(r.until)

	case kind == dueNote && r.state == Available:
		due, n := binary.Uvarint(data)
		if n <= 0 {
			return
		}

		wait := time.UnixMilli(int64(due)).Sub(at.Wall)
		if wait > o.longestDelay(r.deliveries)+time.Millisecond {
			return // a clock was ahead, or the queue's delay is shorter now; the time that holdBack has set is stored
		}

		r.until, r.phase = time.Time{}, stored
		if wait > 0 {
			r.until = at.Now.Add(wait)
			p.expect(r.until)
		}
	}
}

// noteTags returns the tagged fields of a state batch with a note, or nil.
func noteTags(note []byte) *wire.Tags {
	if note == nil {
		return nil
	}

	return wire.OneTag(tagged.JobNote, note)
}
