package plan

import "github.com/klamm/klamm/internal/sql/syntax"

// A materialized view equals its pull query, for which no row is late and no window ends. This file warns about the options that
// suggest otherwise. The planner plans such a view if it KeepsNow.

// boundInTime is the remedy for them.
const boundInTime = "to free old rows, add a condition such as: ROWTIME > now() - interval '1 day'"

func (p *Planner) warnAboutViewWindow(w *syntax.Window) {
	if !p.KeepsNow {
		return
	}

	if w.Retention > 0 {
		p.Warnf("a materialized view ignores RETENTION, and keeps every window; %s", boundInTime)
	}
	if w.Grace != nil {
		p.Warnf("a materialized view ignores the GRACE PERIOD of a window, and counts late rows too; " +
			"to drop them, use CREATE TABLE AS")
	}
}

func (p *Planner) warnAboutViewJoin(j *syntax.Join) {
	if !p.KeepsNow {
		return
	}

	if j.Within != nil {
		p.Warnf("WITHIN alone frees no state in a materialized view, because a late row can still join; %s, for each stream",
			boundInTime)
	}
	if j.Grace != nil || j.Within != nil && j.Within.Grace != nil {
		p.Warnf("a materialized view ignores the GRACE PERIOD of a join, and joins late rows too")
	}
}
