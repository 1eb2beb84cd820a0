package commitlog

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
)

// A partition has two frames in the journal: a base, which is a unit as every release reads it, and perhaps an amendment, which
// has what has changed since, and what only this release knows. Releases up to 0.6 take an amendment for the deletion of a
// directory that they do not have. docs/reference/format/journal.md has the format.

// How the payloads of the newer frames begin. No directory has such a name.
const (
	amendmentPrefix = string(frameGone) + "\x00\x01"
	// cleanPrefix replaces frameClean in a journal with amendments. An older release then compares the bases with the files,
	// and reads what they lack.
	cleanPrefix = string(frameGone) + "\x00\x02"
)

// incompleteUntil marks the last segment of a base that lacks idle producers or aborted transactions. No file has that name, so
// an older release does not believe the base, and reads the log.
const incompleteUntil = math.MaxInt64

// amendmentKey returns the key of a partition's amendment in journal.units. It is no partition's name.
func amendmentKey(name string) string { return name + "/" }

// unitBase is what a log knows about its base in the journal. The log's mu guards it.
type unitBase struct {
	point int64
	segs  segmentList
	// credit is how many more elements amendments may have in all. Each repeats the one before, so a new base is cheaper once
	// they have cost as much as this one.
	credit int
}

func (u *unit) elements() int { return len(u.segs) + len(u.prod) + len(u.aborted) }

// incomplete reports whether a part of the log's state is only in its cache files.
func (u *unit) incomplete() bool { return len(u.idle) > 0 || u.storedTo > 0 }

// amendable reports whether the next checkpoint can be an amendment. mu and st are held.
//
// An amendment can only add: it has the last segment, and the producers and transactions with batches from the base's point on.
// So every other change of the producers forgets the base, and a change of the segments makes it differ from them.
func (l *Log) amendable() bool {
	b, segs := l.base, l.store.segs
	if b == nil || b != l.journaled.Load() || b.credit <= l.d.opt.leastAmended() || len(segs) == 0 {
		return false
	}
	return slices.Equal(segs, b.segs) || l.d.hooks.amendAlways
}

// appendEntry appends the frames of a unit to b. It returns the size of the base, which is 0 for an amendment.
func (d *Dir) appendEntry(b []byte, u *unit) (_ []byte, baseSize int) {
	from := len(b)
	if u.amends {
		return appendAmendment(b, u, false), 0
	}

	base, amendment := *u, *u
	switch {
	case u.complete != nil:
		base.prod, base.aborted = u.complete.prod, u.complete.aborted
	case u.incomplete():
		base.segs = slices.Clone(u.segs)
		if !d.hooks.unmarkedBase {
			base.segs[len(u.segs)-1].Until = incompleteUntil
		}
		amendment.prod, amendment.aborted = nil, nil
	}

	b = framing.Append(b, frameUnit, func(b []byte) []byte { return appendUnit(b, &base) })
	baseSize = len(b) - from
	if u.incomplete() {
		amendment.segs = u.segs[len(u.segs)-1:]
		b = appendAmendment(b, &amendment, u.complete != nil)
	}
	return b, baseSize
}

// appendAmendment appends the frame for a unit with only the last segment. If replaces is set, the base's producers and
// aborted transactions do not count.
func appendAmendment(b []byte, u *unit, replaces bool) []byte {
	return framing.Append(b, frameGone, func(b []byte) []byte {
		b = append(b, amendmentPrefix[1:]...)
		name := u.id.Dir()
		b = append(binary.AppendUvarint(b, uint64(len(name))), name...)

		flag := byte(0)
		if replaces {
			flag = 1
		}
		b = append(b, flag)
		b = binary.AppendUvarint(b, uint64(u.storedTo))
		b = binary.AppendUvarint(b, uint64(u.longest))
		b = producer.AppendIdleRefs(b, u.idle)
		return appendUnit(b, u)
	})
}

// placeEntry notes in refs where the frames of a partition are, which appendEntry has put at a position.
func placeEntry(refs map[string]unitRef, name string, at, baseSize, size int) {
	if baseSize > 0 {
		refs[name] = unitRef{int64(at), int64(baseSize)}
	}
	refs[amendmentKey(name)] = unitRef{int64(at + baseSize), int64(size - baseSize)}
}

// goneRefs are the places of a partition that was deleted.
func goneRefs(name string) map[string]unitRef {
	return map[string]unitRef{name: {}, amendmentKey(name): {}}
}

// amendedName returns the partition's directory and the rest of a payload, if it is an amendment.
func amendedName(payload []byte) (name string, rest []byte, ok bool) {
	n := len(amendmentPrefix)
	if len(payload) < n || string(payload[:n]) != amendmentPrefix {
		return "", nil, false
	}

	r := framing.NewReader(payload[n:])
	name = string(r.Bytes(r.Uint()))
	return name, r.Rest(), !r.Bad()
}

// parseEntry returns the unit in the frames of a base and, if one follows, its amendment.
func parseEntry(b []byte) (*unit, error) {
	p, n := framing.Next(b)
	if n == 0 || p[0] != frameUnit {
		return nil, errUnit
	}
	base, err := parseUnit(p[1:])
	if err != nil {
		return nil, err
	}
	base.basePoint = base.point
	if n == len(b) {
		return base, nil
	}

	p, _ = framing.Next(b[n:])
	_, rest, ok := amendedName(p)
	if !ok {
		return nil, errUnit
	}
	return amend(base, rest)
}

// amend returns a base as an amendment changes it.
func amend(base *unit, amendment []byte) (*unit, error) {
	r := framing.NewReader(amendment)
	replaces := r.Uint() == 1
	storedTo, longest := r.Uint(), r.Uint()
	idle := producer.ReadIdleRefs(r)

	u, err := parseUnit(r.Rest())
	if err != nil {
		return nil, err
	}
	n := len(base.segs)
	if n == 0 || len(u.segs) != 1 || u.segs[0].Base != base.segs[n-1].Base || storedTo > u.segs[0].Base {
		return nil, errUnit
	}

	u.segs = append(base.segs[:n-1], u.segs[0])
	u.storedTo, u.longest, u.idle = storedTo, longest, idle
	if replaces {
		u.basePoint = -1
		return u, nil
	}

	// Of two states of a producer, producers.restore takes the later.
	u.basePoint = base.point
	u.prod = append(base.prod, u.prod...)
	u.aborted = slices.Concat(producer.EndingIn(base.aborted, max(u.start, storedTo), base.point), u.aborted)
	return u, nil
}
