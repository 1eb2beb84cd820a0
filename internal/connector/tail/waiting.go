package tail

import (
	"time"

	"github.com/klamm/klamm/connect"
)

// waitDelay is how long a task waits before it says so. Shorter waits are normal while a file is written or rotated.
const waitDelay = 2 * time.Second

// Waiting shows in a task's status what the task has been waiting for. The zero value is ready to use.
type Waiting struct {
	reason string
	since  time.Time
	shown  bool
}

// Set notes what the task waits for now. An empty reason says that only new lines are missing.
func (w *Waiting) Set(env connect.SourceEnv, reason string) {
	if reason != w.reason {
		if w.shown {
			env.Progress(connect.Progress{})
		}
		*w = Waiting{reason: reason, since: time.Now()}
	}
	if reason == "" || w.shown || time.Since(w.since) < waitDelay {
		return
	}

	w.shown = true
	env.Progress(connect.Progress{Step: "waiting for " + reason})
	env.Logger.Info("the task is waiting", "event", "connect_file_awaited", "reason", reason)
}
