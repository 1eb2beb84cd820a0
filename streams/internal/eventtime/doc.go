// Package eventtime decides which record a task processes next, and how far its clocks may move. It is a machine: it has no
// goroutine, clock or I/O, so the engine, the packages streamstest and local, and the seeded driver all run the same code.
//
//   - A [Plan] works out once which inputs and clocks wait for which writers.
//   - Each [Input] has a frontier: a queue of offsets, and what is proved once the task has reached each.
//   - A [Poller] turns the writers' committed offsets into such proofs, and a [Sent] does so for the commits of its own thread.
//   - [Task.Next] returns an input, or a named [Wait].
//
// All times are in ms since 1970. streams/DESIGN.md has the reasons.
package eventtime

import (
	"time"

	"github.com/klamm/klamm/internal/protocol/taskmeta"
)

const (
	// NoTime is the time of a clock that has not started.
	NoTime = taskmeta.NoTime
	// EndOfTime is later than any record. Adding a window's size to it does not overflow.
	EndOfTime = taskmeta.None
)

// Format returns a time for a message.
func Format(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano) }
