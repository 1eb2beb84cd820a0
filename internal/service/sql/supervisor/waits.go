package supervisor

import (
	"fmt"
	"time"

	"github.com/klamm/klamm/streams"
)

// maxWaits is how many waiting tasks a state names.
const maxWaits = 5

// waitsOf says what some tasks wait for.
func waitsOf(tasks []streams.TaskStatus) (waits []string) {
	for _, t := range tasks {
		switch {
		case t.State == "restoring":
			waits = append(waits, fmt.Sprintf("task %s restores its state, with %d offsets to go", t.ID, t.Restoring))
		case t.HeldBy != "" && t.Bound.IsZero():
			waits = append(waits, fmt.Sprintf("task %s is held back by %s", t.ID, t.HeldBy))
		case t.HeldBy != "":
			waits = append(waits, fmt.Sprintf("task %s is held at %s by %s", t.ID, t.Bound.UTC().Format(time.RFC3339), t.HeldBy))
		}
	}

	if more := len(waits) - maxWaits; more > 1 {
		return append(waits[:maxWaits], fmt.Sprintf("%d more tasks wait too", more))
	}
	return waits
}
