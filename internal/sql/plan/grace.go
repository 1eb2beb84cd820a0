package plan

import (
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// closesAtOnce is the reason why a window needs a grace period.
const closesAtOnce = "this window would close at its end, and lose a row that is a moment late"

// requireGrace refuses a running query in the standard dialect that lacks GRACE PERIOD, where no default could be right.
func (p *Planner) requireGrace(pos syntax.Pos, reason string) error {
	if !p.Standard || p.mode == Pull {
		return nil
	}

	return pos.Errorf("%s; say how long to wait for late rows, as in GRACE PERIOD 1 MINUTE", reason)
}

// stopAtLateRows makes a running query in the standard dialect fail for a late row, if a grace period is only a default. Its
// user has then not agreed to lose any row.
func (p *Planner) stopAtLateRows(plan *Plan) {
	if p.Standard && p.hasDefaultGrace && plan.Mode != Pull {
		plan.Settings = settings.Settings{settings.FailOnLateRow: "true"}.With(plan.Settings)
	}
}
