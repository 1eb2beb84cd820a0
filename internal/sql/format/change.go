package format

import (
	"cmp"
	"encoding/binary"
)

// Change is what a change event means besides its row. The zero value replaces or deletes the row of the event's key.
type Change struct {
	// Ignore marks a record that changes no row, such as a message or a heartbeat.
	Ignore bool
	// Truncates says that the table has lost all rows whose positions are not after the event's. It has no key.
	Truncates bool
	// Unchanged has the indexes in the row of the values that the event leaves out, because they are as before.
	Unchanged []int
	// Position is empty for a tombstone.
	Position LogPosition
}

// LogPosition says when a change has happened. Views store it. It has four numbers of eight bytes that sort as bytes:
// the file and the offset in the database's log, the database's time, and the connector's time.
type LogPosition string

func newLogPosition(file, offset, changedAt, capturedAt int64) LogPosition {
	data := make([]byte, 0, positionBytes)
	for _, n := range [...]int64{file, offset, changedAt, capturedAt} {
		data = binary.BigEndian.AppendUint64(data, uint64(max(n, 0)))
	}

	return LogPosition(data)
}

// Where the parts of a LogPosition end.
const (
	placeEnd      = 16
	changedAtEnd  = 24
	positionBytes = 32
)

// IsAfter reports whether a change has happened after another. Every position is after the empty one.
//
// The log decides, unless both times contradict it. Then the log has begun anew, as after a failover of MySQL or a move
// to another server. One time alone proves nothing: a repeated event is captured late, and a statement that waits for
// a lock has begun early.
func (p LogPosition) IsAfter(other LogPosition) bool {
	if p == "" || other == "" {
		return other == ""
	}

	changed := cmp.Compare(p[placeEnd:changedAtEnd], other[placeEnd:changedAtEnd])
	captured := cmp.Compare(p[changedAtEnd:], other[changedAtEnd:])
	if changed != 0 && changed == captured {
		return changed > 0
	}

	return p > other
}
