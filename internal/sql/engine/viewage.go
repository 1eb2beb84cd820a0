package engine

import (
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
func (w ViewWatcher) ageNote(q *catalog.Query, p materialize.Progress) string {
	if w.StateOf == nil {
		return ""
	}

	// The server looks at the inputs only now and then, and the view may have got a cut since.
	limit := ViewReport{Status: p.Status, Lag: UnknownLag}.Age(time.Now(), nil)
	age := min(w.StateOf(q).Age, limit)
	if !IsOld(q, age) {
		return ""
	}

	return fmt.Sprintf("%s is %s behind its inputs; to wait for it, use REFRESH MATERIALIZED VIEW",
		q.Plan.Sink.Noun(), age.Round(time.Second))
}
