package engine

import (
	"context"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/settings"
)

// oldCut is the age from which readers of a view get a notice, besides its commit interval.
const oldCut = 30 * time.Second

// Age returns for how long the last cut has lacked changes of the view's inputs, or of their databases. It is 0 for a view that
// has read everything, however long ago. delay is how long this server has seen unread records, or nil if it has not looked.
func (r ViewReport) Age(now time.Time, delay *time.Duration) (age time.Duration) {
	if r.Time == 0 {
		return 0
	}

	// An idle view has rare cuts, so the time of its last one is only a limit. A longer pause shows that it was not running.
	if r.Lag != 0 || len(r.Holds) > 0 {
		age = max(now.Sub(time.UnixMilli(r.Time)), 0)
		if delay != nil {
			age = min(age, max(*delay, age-materialize.HeartbeatInterval))
		}
	}

	if r.SourceTime != 0 {
		age += time.Duration(max(r.Time-r.SourceTime, 0)) * time.Millisecond
	}
	return age
}

// IsOld reports whether a view with some age is further behind than a healthy one gets.
func IsOld(q *catalog.Query, age time.Duration) bool {
	return age > oldCut+time.Duration(q.Plan.Settings.Int(settings.CommitInterval))*time.Millisecond
}

// ageNote tells a reader that the cut of a view is old, or returns "".
func (w ViewWatcher) ageNote(ctx context.Context, q *catalog.Query, p materialize.Progress) string {
	if w.StateOf == nil {
		return ""
	}

	age := ageOfCut(q, p.Status, w.StateOf(q), func() (ViewReport, error) { return w.Report(ctx, q) })
	if !IsOld(q, age) {
		return ""
	}

	return fmt.Sprintf("%s is %s behind its inputs; to wait for it, use REFRESH MATERIALIZED VIEW",
		q.Plan.Sink.Noun(), age.Round(time.Second))
}

// ageOfCut returns the age of a view's latest cut. The server looks at the inputs only now and then, so what it knows can be
// about an earlier cut. ask looks again.
func ageOfCut(q *catalog.Query, latest materialize.Status, known QueryState, ask func() (ViewReport, error)) time.Duration {
	limit := ViewReport{Status: latest, Lag: UnknownLag}.Age(time.Now(), nil)
	age := min(known.Age, limit)
	if !IsOld(q, age) || known.cutTime == latest.Time {
		return age
	}

	// A cut has the time at which it began. One that took long is still current if the inputs have not changed since.
	report, err := ask()
	if err != nil {
		return age
	}
	return min(age, report.Age(time.Now(), nil))
}
