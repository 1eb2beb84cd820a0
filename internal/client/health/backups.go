package health

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/protocol/points"
)

// Backups is the name of the check for restore points, and for a restore that is under way.
const Backups = "backups"

// checkBackups returns nothing if the cluster cannot have points.
// It also reports whether the whole cluster is being restored.
func checkBackups(ctx context.Context, cl *client.Client) (results []Result, restoring bool) {
	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()

	status, err := backups.Status(ctx, cl)
	if backups.Unsupported(err) {
		return nil, false
	}
	if err != nil {
		return []Result{Unknown(Backups, "the brokers have not reported the restore points", err)}, false
	}
	return []Result{JudgeBackups(status, cl.Now())}, status.Restore != nil && status.Restore.Whole
}

// JudgeBackups returns the result of the check [Backups]. The first line of the detail is short enough for a table.
func JudgeBackups(s *points.Status, now time.Time) Result {
	newest := "there is no complete point yet"
	if s.Newest != nil {
		newest = "the newest point is from " + humanize.Ago(now.Sub(s.Newest.TakenAt).Round(time.Millisecond))
		if s.Newest.LeftOut > 0 {
			newest += ", and leaves out " + humanize.Count(s.Newest.LeftOut, "topic")
		}
	}

	switch {
	case s.Restore != nil:
		return judgeRestore(s.Restore)
	case s.Off != "":
		return Result{Backups, statusOK, "off: " + s.Off, ""}
	case s.Late != "":
		return Result{Backups, statusBad, "the next point is late: " + s.Late + "\n" + newest, "klamm backup create"}
	case s.Archived.Count > 0:
		detail := "no point can restore " + someTopics(s.Archived) + ": a lifecycle rule has archived tiered records"
		return Result{Backups, statusBad, detail + "\n" + newest,
			"remove the bucket's lifecycle rule, then restore the objects and copy them to their former storage class"}
	case s.Cleanup != nil:
		detail := fmt.Sprintf("broker %d has not been able to delete expired points %s\n%s\n%s",
			s.Broker, tiers.Since(*s.Cleanup, now), s.Cleanup.Error, newest)
		return Result{Backups, StatusWarning, detail, "klamm doctor"}
	}
	return Result{Backups, statusOK, newest, ""}
}

func someTopics(n points.Names) string {
	text := humanize.Pick(n.Count, "topic ", "topics ") + strings.Join(n.First, ", ")
	if more := n.Count - len(n.First); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

func judgeRestore(r *points.RestoreStatus) Result {
	what := "the cluster"
	if !r.Whole && !r.Merge {
		what = "topic " + r.Topic
	}

	if len(r.Damage) > 0 {
		detail := fmt.Sprintf("%s cannot be restored from point %s, which has %s\n%s",
			what, r.Point, backups.CountDamage(r.Damage), backups.DescribeDamage(r.Damage))
		return Result{Backups, statusBad, detail, "run the restore command again, which names the newest whole point"}
	}

	lines := []string{fmt.Sprintf("%s is being restored from point %s: %s", what, r.Point, backups.DescribeRestore(r))}
	try := "wait; the restore ends by itself"
	if len(r.Problems) > 0 {
		try = "klamm doctor"
	}
	return Result{Backups, statusBad, strings.Join(append(lines, r.Problems...), "\n"), try}
}
