package backups

import (
	"context"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/points"
)

const notCreated = "could not take a restore point"

// CreateOptions configure [Create].
type CreateOptions struct {
	// Full uploads all untiered records again, so that the point shares no damaged object with earlier ones.
	Full     bool
	Progress Progress
}

// Create has the cluster take a point, and returns when that is stored. The point may be incomplete. Create fails if
// the cluster's attempts fail, and make no progress for the client's timeout.
func Create(ctx context.Context, cl *client.Client, o CreateOptions) (Point, error) {
	q := points.CreateQuery{Full: o.Full}
	var stalled stall
	var progress points.Progress
	var problem string

	for {
		answer, err := ask(ctx, cl, points.Query{Create: &q}, notCreated)
		switch {
		case err == nil && answer.Creation.Point != nil:
			return PointOf(*answer.Creation.Point), nil
		case err == nil:
			q.Ticket = &answer.Creation.Ticket
			progress = client.Deref(answer.Creation.Progress)
			problem = answer.Creation.Failure
		case !mayPass(err):
			return Point{}, err
		case ctx.Err() == nil:
			problem = failure.From(err).Why
		}

		if stalled.observe(progress.Bytes, time.Now()) > cl.Timeout && problem != "" {
			return Point{}, keepsFailing(problem)
		}
		showCreation(o.Progress, progress, problem)

		if !client.Sleep(ctx, pollInterval) {
			if problem != "" {
				return Point{}, keepsFailing(problem)
			}
			return Point{}, failure.Wrap(ctx.Err(), "the restore point is not stored yet, and the cluster goes on")
		}
	}
}

// CheckCreate returns the failure that [Create] would return at once.
func CheckCreate(ctx context.Context, cl *client.Client) error {
	status, err := Status(ctx, cl)
	if err == nil && status.Off != "" {
		return &failure.Error{Code: failure.CodeRefused, What: notCreated, Why: status.Off}
	}
	return err
}

func showCreation(progress Progress, done points.Progress, problem string) {
	switch {
	case done.Total > 0:
		progress.show("uploaded %s", describeProgress(done))
	case problem != "":
		progress.show("an attempt has failed; trying again")
	default:
		progress.show("taking the point")
	}
}

func keepsFailing(problem string) *failure.Error {
	return &failure.Error{
		Code: failure.CodeTimeout,
		What: notCreated + " in time; the cluster keeps trying",
		Why:  problem,
		Try:  "klamm cluster health, and klamm doctor",
	}
}
