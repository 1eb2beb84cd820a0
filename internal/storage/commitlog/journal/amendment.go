package journal

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
)

// A partition has two frames in the journal: a base, which is a whole unit, and perhaps an amendment, which has what has changed
// since, and what is in cache files. An amendment has the kind of a deletion, with a name that no directory has.
// docs/reference/format/journal.md has the format.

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

// amendmentKey returns the key of a partition's amendment in file.units. It is no partition's name.
func amendmentKey(name string) string { return name + "/" }

// Entry returns the frames of a unit that is no amendment, for a file outside the journal. ParseEntry reads them.
func Entry(u *Unit, bugs Bugs) []byte {
	b, _ := appendEntry(nil, u, bugs)
	return b
}

// appendEntry appends the frames of a unit to b. It returns the size of the base, which is 0 for an amendment.
func appendEntry(b []byte, u *Unit, bugs Bugs) (_ []byte, baseSize int) {
	from := len(b)
	if u.Amends {
		return appendAmendment(b, u), 0
	}

	base, amendment := *u, *u
	if u.Incomplete() {
		base.Segments = slices.Clone(u.Segments)
		if !bugs.UnmarkedBase {
			base.Segments[len(u.Segments)-1].Until = incompleteUntil
		}
		amendment.Producers, amendment.Aborted = nil, nil
	}

	b = framing.Append(b, frameUnit, func(b []byte) []byte { return appendUnit(b, &base) })
	baseSize = len(b) - from
	if u.Incomplete() {
		amendment.Segments = u.Segments[len(u.Segments)-1:]
		b = appendAmendment(b, &amendment)
	}
	return b, baseSize
}

// appendAmendment appends the frame for a unit with only the last segment.
func appendAmendment(b []byte, u *Unit) []byte {
	return framing.Append(b, frameGone, func(b []byte) []byte {
		b = append(b, amendmentPrefix[1:]...)
		name := u.ID.Dir()
		b = append(binary.AppendUvarint(b, uint64(len(name))), name...)

		b = append(b, 0) // see replacesBase
		b = binary.AppendUvarint(b, uint64(u.StoredTo))
		b = binary.AppendUvarint(b, uint64(u.Longest))
		b = producer.AppendIdleRefs(b, u.Idle)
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

// ParseEntry returns the unit in the frames of a base and, if one follows, its amendment.
func ParseEntry(b []byte) (*Unit, error) {
	p, n := framing.Next(b)
	if n == 0 || p[0] != frameUnit {
		return nil, errUnit
	}
	base, err := parseUnit(p[1:])
	if err != nil {
		return nil, err
	}
	base.BasePoint = base.Point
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
func amend(base *Unit, amendment []byte) (*Unit, error) {
	r := framing.NewReader(amendment)
	replaces := r.Uint() == replacesBase
	storedTo, longest := r.Uint(), r.Uint()
	idle := producer.ReadIdleRefs(r)

	u, err := parseUnit(r.Rest())
	if err != nil {
		return nil, err
	}
	n := len(base.Segments)
	if n == 0 || len(u.Segments) != 1 || u.Segments[0].Base != base.Segments[n-1].Base || storedTo > u.Segments[0].Base {
		return nil, errUnit
	}

	u.Segments = append(base.Segments[:n-1], u.Segments[0])
	u.StoredTo, u.Longest, u.Idle = storedTo, longest, idle
	if replaces {
		u.BasePoint = -1
		return u, nil
	}

	// Of two states of a producer, producer.Table.Restore takes the later.
	u.BasePoint = base.Point
	u.Producers = append(base.Producers, u.Producers...)
	u.Aborted = slices.Concat(producer.EndingIn(base.Aborted, max(u.Start, storedTo), base.Point), u.Aborted)
	return u, nil
}
