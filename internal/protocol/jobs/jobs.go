// Package jobs tells coordinators which groups belong to jobs. Their offsets never expire, because a job that was paused for
// longer than offsets.retention.minutes would otherwise process its input again, or skip it.
package jobs

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/taskmeta"
)

// Mark is the metadata with which sinks and flows commit their offsets. It is also the name of an entry in the metadata of a
// stream task that has no other entry of Klamm's.
const Mark = "klamm>job"

// WithNote returns the Mark, followed by a sink's note if it has one.
func WithNote(note string) string {
	if note == "" {
		return Mark
	}
	return Mark + " " + note
}

// NoteOf returns the note in metadata from WithNote. It reports false for any other metadata.
func NoteOf(metadata string) (string, bool) {
	if mark, note, _ := strings.Cut(metadata, " "); mark == Mark {
		return note, true
	}
	return "", false
}

// IsGroup reports whether a group has the name of a scheduler's, a sink connector's or a SQL query's. Such a group stays a
// job's when an operator sets its offsets, which replaces their metadata.
func IsGroup(id string) bool {
	_, withoutTeam, _ := strings.Cut(id, ".")

	return delay.IsGroup(id) || strings.HasPrefix(id, "connect-") ||
		strings.HasPrefix(id, "_klamm-sql-") || strings.HasPrefix(withoutTeam, "_klamm-sql-")
}

// HasCommitted reports whether the metadata of an offset comes from a job, whatever the name of its group.
func HasCommitted(metadata string) bool {
	m, _ := taskmeta.Parse(metadata)
	isOwn := func(e taskmeta.Entry) bool { return strings.HasPrefix(e.Name, "klamm") }
	_, isMarked := NoteOf(metadata)

	return isMarked || slices.ContainsFunc(m.Entries, isOwn)
}
