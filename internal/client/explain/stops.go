package explain

import (
	"context"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/client/stops"
)

// stoppedJob explains the jobs with a name or a group that have stopped at a loss. That is why their groups stand still, so it
// replaces the other causes of those.
func (e *explainer) stoppedJob(ctx context.Context, name string) (found bool) {
	ctx, cancel := context.WithTimeout(ctx, detailsTimeout)
	defer cancel()

	all, _ := stops.List(ctx, e.cl) // without the right to read them, the jobs' own errors have the same text

	var causes []Cause
	for _, s := range all {
		if s.IsCalled(name) || s.Group() == name {
			causes = append(causes, Cause{
				Kind:  "job",
				Name:  s.Job,
				State: Stuck,
				Why:   fmt.Sprintf("This %s has stopped at %s: %s.", s.Kind, s.Position, s.Cause),
				Try:   "remove the cause, or accept the loss: klamm job accept " + s.ID,
			})
		}
	}
	if len(causes) == 0 {
		return false
	}

	e.causes = append(causes, slices.DeleteFunc(e.causes, func(c Cause) bool { return c.Kind == "group" })...)
	return true
}
