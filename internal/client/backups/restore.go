package backups

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/points"
)

// quietTimeouts is how many of the client's timeouts a restore may be without progress if no broker has a problem.
const quietTimeouts = 10

// Planned is a broker's plan of a restore.
type Planned struct {
	points.Plan
	// Store names the store.
	Store string
}

// Plan plans a restore, and begins it if the query says so. It needs alter on the cluster.
func Plan(ctx context.Context, cl *client.Client, q points.RestoreQuery) (*Planned, error) {
	what := "could not plan the restore"
	if q.Begin {
		what = "could not begin the restore"
	}

	answer, err := ask(ctx, cl, points.Query{Restore: &q}, what)
	if err != nil {
		return nil, err
	}
	return &Planned{Plan: *answer.Plan, Store: answer.Store}, nil
}

// Job identifies a restore that has begun.
type Job struct {
	points.Source
	// Topic is the name of the new topic, or empty for the whole cluster.
	Topic string
	// Merge says that the cluster is in use, and gets only the point's topics and their groups.
	Merge bool
}

// Running reports whether a status says that the job is under way.
func (j Job) Running(s *points.Status) bool {
	return s.Restore != nil && s.Restore.Source == j.Source && s.Restore.Topic == j.Topic
}

// Await returns when the job has ended, or with the objects that keep it from ending. It fails if the brokers make no
// progress for too long; they keep trying then.
func (j Job) Await(ctx context.Context, cl *client.Client, progress Progress) ([]points.Damage, error) {
	var stalled stall
	var bytes int64

	for {
		status, err := Status(ctx, cl)
		quietLimit := cl.Timeout
		var problem string

		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err != nil && !mayPass(err):
			return nil, cannotWatch(err)
		case err != nil:
			problem = err.Error()
		case j.Running(status) && len(status.Restore.Damage) > 0:
			return status.Restore.Damage, nil
		case j.Running(status):
			bytes = status.Restore.Bytes
			problem = strings.Join(status.Restore.Problems, "\n")
			if problem == "" {
				quietLimit *= quietTimeouts
				problem = DescribeRestore(status.Restore)
			}
			progress.show("%s", DescribeRestore(status.Restore))
		case j.Topic != "", j.Merge, status.Restored != nil && status.Restored.Source == j.Source:
			return nil, nil
		default: // or this broker has yet to learn of it
			problem = fmt.Sprintf("the cluster no longer restores point %s; another command may have chosen another one", j.Point)
		}

		if stalled.observe(bytes, time.Now()) > quietLimit {
			return nil, &failure.Error{
				Code: failure.CodeTimeout,
				What: fmt.Sprintf("the restore from point %s makes no progress; the brokers keep trying", j.Point),
				Why:  problem,
				Try:  "klamm cluster health, and then this command again",
			}
		}
		client.Sleep(ctx, pollInterval)
	}
}

// DescribeRestore says in one line how far a restore has come.
func DescribeRestore(r *points.RestoreStatus) string {
	text := "copied " + describeProgress(r.Progress)
	if len(r.Waiting) > 0 {
		text += ", waiting for " + humanize.Numbered("broker", r.Waiting)
	}
	return text
}

func cannotWatch(err error) *failure.Error {
	f := failure.Wrap(err, "the restore has begun and ends by itself, but this command cannot follow it")
	if f.Code == failure.CodeAuth {
		f.Try = "run it again as a user whom the restored ACLs allow to alter the cluster, or as one of super.users"
	}
	return f
}
