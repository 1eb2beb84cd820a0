package share

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// What a member says about a record.
const (
	Gap     = 0 // there is no such record
	Accept  = 1 // processed
	Release = 2 // to be delivered again
	Reject  = 3 // cannot be processed
	Renew   = 4 // still being processed (KIP-1222)
)

// Acks are acknowledgements in the order of their offsets. Each has one type for all its records, or one for each.
type Acks = []wire.ShareAcknowledgeRequestAcknowledgementBatch

// Check returns INVALID_REQUEST if acknowledgements cannot be understood, and INVALID_RECORD_STATE if one begins with the last
// record of the one before. renew says that they may renew locks.
func Check(acks Acks, renew bool) error {
	most := int8(Reject)
	if renew {
		most = Renew
	}
	after := int64(-1)
	for _, a := range acks {
		n := a.LastOffset - a.FirstOffset + 1
		switch {
		case n > 0 && a.FirstOffset == after:
			return code.Errorf(code.InvalidRecordState, "offset %d is acknowledged twice", after)
		case n <= 0 || a.FirstOffset < after:
			return code.Errorf(code.InvalidRequest, "the acknowledgement of offsets %d to %d is out of order", a.FirstOffset, a.LastOffset)
		case len(a.AcknowledgeTypes) != 1 && int64(len(a.AcknowledgeTypes)) != n:
			return code.Errorf(code.InvalidRequest, "the acknowledgement of offsets %d to %d has %d types; send one, or one for each offset", a.FirstOffset, a.LastOffset, len(a.AcknowledgeTypes))
		case slices.ContainsFunc(a.AcknowledgeTypes, func(t int8) bool { return t < Gap || t > most }):
			return code.Errorf(code.InvalidRequest, "the acknowledgement of offsets %d to %d has an unknown type", a.FirstOffset, a.LastOffset)
		}
		after = a.LastOffset
	}
	return nil
}

// Acknowledge takes a member's answer for records that it holds. Either all acknowledgements count or none. They count
// once the write with the returned number has succeeded, and that number is 0 if there is nothing to write. acks have
// passed Check.
//
//	code.InvalidRecordState  the member does not hold one of the records any more
//	code.InvalidRequest      a record has never been delivered
func (p *Partition) Acknowledge(now time.Time, o *Options, member string, acks Acks) (write uint64, err error) {
	for _, a := range acks {
		if err := p.holds(o, member, &a); err != nil {
			return 0, err
		}
	}
	for _, a := range acks {
		var reason string
		if text, given := a.Tags.Field(tagged.JobReason); given && o.Queue {
			reason = queue.Reason(string(text))
		}

		for at := max(a.FirstOffset, p.start); at <= a.LastOffset; {
			t, last := a.AcknowledgeTypes[0], a.LastOffset
			if n := len(a.AcknowledgeTypes); n > 1 {
				i := int(at - a.FirstOffset)
				t, last = a.AcknowledgeTypes[i], at
				for i++; i < n && a.AcknowledgeTypes[i] == t; i++ {
					last++
				}
			}
			if p.answer(now, o, t, reason, p.between(at, last)) {
				write = p.writes + 1
			}
			at = last + 1
		}
	}
	p.settle()
	return write, nil
}

// holds returns an error unless a member holds all records of an acknowledgement. Records before the start offset do not
// count, since they may have been deleted while the member had them. A queue's job can be accepted twice, because a worker
// repeats an answer whose response it has not got.
func (p *Partition) holds(o *Options, member string, a *wire.ShareAcknowledgeRequestAcknowledgementBatch) error {
	first, last := a.FirstOffset, a.LastOffset
	repeatable := o.Queue && len(a.AcknowledgeTypes) == 1 && a.AcknowledgeTypes[0] == Accept

	switch {
	case last < p.start:
		return nil
	case last >= p.end && len(p.runs) == 0:
		return code.Errorf(code.InvalidRecordState, "no member holds offset %d", last)
	case last >= p.end:
		return code.Errorf(code.InvalidRequest, "offset %d has not been delivered yet", last)
	}
	for _, r := range p.between(first, last) {
		if repeatable && r.state == Acknowledged {
			continue
		}
		if r.state != Acquired || r.member != member || r.settling {
			return code.Errorf(code.InvalidRecordState, "the member does not hold offset %d any more: its lock has run out, or it was acknowledged before", r.first)
		}
	}
	return nil
}

// answer applies one type of acknowledgement, and reports whether the member has to wait for a write.
func (p *Partition) answer(now time.Time, o *Options, t int8, reason string, runs []run) (waits bool) {
	for i := range runs {
		r := &runs[i]
		switch {
		case r.state != Acquired: // accepted before
		case t == Renew:
			p.renew(r, now, o)
		default:
			p.conclude(r, now, o, t, reason)
			waits = true
		}
	}

	return waits
}

// conclude decides what becomes of a run once its acknowledgement is written.
func (p *Partition) conclude(r *run, now time.Time, o *Options, t int8, reason string) {
	switch t {
	case Accept:
		r.then = Acknowledged
	case Release:
		r.then = p.after(r, o)
	case Reject:
		r.then, r.rejected = Archived, true
		if o.DeadLetters {
			r.then = Archiving
		}
	default:
		r.then = Archived
	}

	r.settling, r.phase = true, queued
	r.until = time.Time{}
	switch r.then {
	case Available:
		r.until = o.due(r, now) // the write includes it
	case Archiving:
		r.reason = reason
	}

	if o.Queue && t != Gap {
		p.noteFinished(r, now)
	}
}
