package format

import (
	"cmp"
	"encoding/binary"
	"strings"

	"github.com/klamm/klamm/internal/kafka/frontier"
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
// the file and the offset in the database's log, the database's time, and the connector's time. Four bytes
// with the event's frontier.Origin follow, except in the positions of an old view.
type LogPosition string

func newLogPosition(file, offset, changedAt, capturedAt int64, origin frontier.Origin) LogPosition {
	data := make([]byte, 0, positionBytes)
	for _, n := range [...]int64{file, offset, changedAt, capturedAt} {
		data = binary.BigEndian.AppendUint64(data, uint64(max(n, 0)))
	}

	return LogPosition(binary.BigEndian.AppendUint32(data, origin))
}

// Where the parts of a LogPosition end.
const (
	placeEnd      = 16
	changedAtEnd  = 24
	capturedAtEnd = 32
	positionBytes = 36
)

// CapturedAt returns the connector's time in microseconds since 1970, or 0 if the event lacks it.
func (p LogPosition) CapturedAt() int64 {
	if len(p) < capturedAtEnd {
		return 0
	}

	return int64(binary.BigEndian.Uint64([]byte(p[changedAtEnd:capturedAtEnd])))
}

// Origin returns the connector and the table of the event, or frontier.AnyOrigin.
func (p LogPosition) Origin() frontier.Origin {
	if len(p) < positionBytes {
		return frontier.AnyOrigin
	}

	return binary.BigEndian.Uint32([]byte(p[capturedAtEnd:positionBytes]))
}

// isUnknown reports whether the event has neither a place in the log nor a time.
func (p LogPosition) isUnknown() bool { return strings.Trim(string(p[:capturedAtEnd]), "\x00") == "" }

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
	captured := cmp.Compare(p[changedAtEnd:capturedAtEnd], other[changedAtEnd:capturedAtEnd])
	if changed != 0 && changed == captured {
		return changed > 0
	}

	return p[:capturedAtEnd] > other[:capturedAtEnd]
}
