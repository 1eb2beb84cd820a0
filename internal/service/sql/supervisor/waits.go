package supervisor

import (
	"fmt"
	"time"

	"github.com/klamm/klamm/streams"
)

// maxWaits is how many waiting tasks a state names.
const maxWaits = 5

// waitsOf says what some tasks wait for. It names only the first of those that wait for the same thing.
func waitsOf(tasks []streams.TaskStatus) (waits []string) {
	named := map[string]bool{"": true}
	for _, t := range tasks {
		switch {
		case t.State == "restoring":
			waits = append(waits, fmt.Sprintf("task %s restores its state, with %d offsets to go", t.ID, t.Restoring))
		case named[t.HeldBy]:
		case t.Bound.IsZero():
			waits = append(waits, fmt.Sprintf("task %s is held back by %s", t.ID, t.HeldBy))
		default:
			waits = append(waits, fmt.Sprintf("task %s is held at %s by %s", t.ID, t.Bound.UTC().Format(time.RFC3339), t.HeldBy))
		}
		named[t.HeldBy] = true
	}

	if more := len(waits) - maxWaits; more > 1 {
		return append(waits[:maxWaits], fmt.Sprintf("%d more tasks wait too", more))
	}
	return waits
}
