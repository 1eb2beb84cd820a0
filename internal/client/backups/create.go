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
	Full bool
	// Pin names the point, or keeps it beyond the retention. It may be nil. An incomplete point gets none.
	Pin      *points.PinQuery
	Progress Progress
}

// Create has the cluster take a point, and returns when that is stored. The point may be incomplete. Create fails if
// the cluster's attempts fail, and make no progress for the client's timeout.
func Create(ctx context.Context, cl *client.Client, o CreateOptions) (Point, error) {
	if err := CheckPin(ctx, cl, o.Pin); err != nil {
		return Point{}, err
	}

	q := points.CreateQuery{Full: o.Full, Pin: o.Pin}
	var stalled stall
	var progress points.Progress
	var problem string

	for {
		answer, err := ask(ctx, cl, points.Query{Create: &q}, notCreated)
		switch {
		case err == nil && answer.Creation.Point != nil:
			return created(answer.Creation), nil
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

func created(c *points.Creation) Point {
	point := PointOf(*c.Point)
	if c.Pin != nil {
		point.addPin(*c.Pin)
	}
	return point
}

// CheckPin fails if the name of a pin, which may be nil, is taken.
func CheckPin(ctx context.Context, cl *client.Client, pin *points.PinQuery) error {
	if pin == nil || pin.Name == "" {
		return nil
	}
	return checkNameIsFree(ctx, cl, pin.Name)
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
