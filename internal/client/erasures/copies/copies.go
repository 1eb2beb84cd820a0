// Package copies finds what may still have erased records outside the disks and the tier: deleted topics, restore points and
// jobs.
package copies

import (
	"context"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/erasing"
)

// Describe is erasures.Progress with all the other copies too. notes say what could not be looked up. sqlServer is as for
// impact.FindJobs.
func Describe(
	ctx context.Context, cl *client.Client, f erasing.Filter, sqlServer string,
) (all []erasures.Erasure, notes []string, err error) {
	if all, err = erasures.Progress(ctx, cl, f); err != nil || len(all) == 0 {
		return all, nil, err
	}

	deleted, err := topics.ListDeleted(ctx, cl)
	if err != nil {
		notes = append(notes, "deleted topics are not listed: "+failure.Text(err))
	}

	stored, err := findPoints(ctx, cl)
	if err != nil {
		notes = append(notes, "restore points are not listed: "+failure.Text(err))
	}

	jobs := findJobCopies(ctx, cl, sqlServer)
	for i := range all {
		e := &all[i]
		addDeleted(e, deleted)
		e.Copies = append(e.Copies, stored.copiesOf(e)...)
		e.Copies = append(e.Copies, jobs.of(ctx, e.Topic)...)
	}
	return all, append(notes, jobs.jobs.Notes()...), nil
}

// addDeleted adds the earlier topics with the same name. A restore that has replaced one leaves it with the same records.
func addDeleted(e *erasures.Erasure, deleted []topics.Deleted) {
	for _, d := range deleted {
		if d.Name == e.Topic && d.At <= e.At.UnixMilli() {
			e.Copies = append(e.Copies, erasures.Copy{
				Kind: erasures.InDeletedTopic, Name: d.Name + "/" + d.TopicID, Until: new(time.UnixMilli(d.UntilMS).UTC()),
				Detail: "an earlier topic of this name can be restored as it was; klamm topic purge removes it",
			})
		}
	}
}

// storedPoints are the restore points of a cluster.
type storedPoints struct {
	points    []backups.Point
	retention time.Duration
}

func findPoints(ctx context.Context, cl *client.Client) (storedPoints, error) {
	status, err := backups.Status(ctx, cl)
	if backups.Unsupported(err) {
		return storedPoints{}, nil
	}
	if err != nil {
		return storedPoints{}, err
	}

	listing, err := backups.List(ctx, cl, "")
	if err != nil {
		return storedPoints{}, err
	}
	return storedPoints{points: listing.Points, retention: time.Duration(status.RetentionMs) * time.Millisecond}, nil
}

// copiesOf returns the points that may have the records of an erasure: those that expire in turn, and each that is kept longer.
func (s storedPoints) copiesOf(e *erasures.Erasure) (copies []erasures.Copy) {
	const harmless = "no restore brings the records back"

	var regular int
	var until time.Time
	for _, p := range s.points {
		switch {
		case erasing.ID(p.Erased) >= e.Last:
		case p.KeptBy == "":
			regular++
			until = p.TakenAt.Add(s.retention)
		default:
			copies = append(copies, erasures.Copy{
				Kind: erasures.InPoints, Name: "point " + p.Name, Until: p.KeptUntil,
				Detail: fmt.Sprintf("%s; it outlasts the retention (%s), and klamm backup delete removes it", harmless, p.Kept()),
			})
		}
	}

	if regular > 0 {
		copies = append(copies, erasures.Copy{
			Kind:   erasures.InPoints,
			Name:   humanize.Count(regular, "point"),
			Until:  &until,
			Detail: harmless,
		})
	}
	return copies
}
