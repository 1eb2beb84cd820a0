package explain

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reports"
)

// owners has the connectors and queries that own groups, by group.
type owners map[string]reports.Job

// findOwners reads the services' reports. Without them, the groups of jobs count as any other group.
func findOwners(ctx context.Context, cl *client.Client) owners {
	// Brokers log each refusal, so it asks for the topic only if the user can see it.
	topics, err := cl.Admin.ListTopicsWithInternal(ctx)
	if err != nil || !topics.Has(reports.Topic) {
		return nil
	}

	jobs, _ := reports.Jobs(ctx, cl) // the checks of the services say why that fails
	found := owners{}
	for _, job := range jobs {
		for _, group := range job.Groups {
			// A group that several jobs share counts as paused only if all of them are.
			// In the same way, a job buffers only if it runs on all its workers.
			earlier, known := found[group]
			job.Buffers = job.Buffers && job.State == reports.Running && (!known || earlier.Buffers)
			if !known || job.State != reports.Paused {
				found[group] = job
			}
		}
	}

	return found
}

// isPaused reports whether a group stands still on purpose.
func (o owners) isPaused(group string) bool { return o[group].State == reports.Paused }

// isBuffering reports whether a group with some members belongs to a job that works, and waits for its next commit.
func (o owners) isBuffering(group string, members int) bool { return o[group].Buffers && members > 0 }

// bufferingCause explains such a group.
func (o owners) bufferingCause(g groups.Description) Cause {
	job := o[g.Group]
	why := fmt.Sprintf("It belongs to %s, so %s waiting for the table's next commit.", job.Title(), areText(int(g.Lag), "record"))
	return Cause{State: Waiting, Why: why, Try: "klamm table list"}
}

// pausedCause explains a group whose job is paused.
func (o owners) pausedCause(g groups.Description) Cause {
	job := o[g.Group]

	resume := "klamm sql " + humanize.Quote("RESUME "+job.Name)
	if job.Kind == reports.Connector {
		resume = "klamm connect resume " + humanize.Quote(job.Name)
	}

	why := fmt.Sprintf("It belongs to %s, which is paused, so %s waiting.", job.Title(), areText(int(g.Lag), "record"))
	return Cause{State: Waiting, Why: why, Try: resume}
}
