package bounded

import (
	"fmt"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

// forecastBytes is the memory of a forecast.
const forecastBytes = 24

// forecast is what the rows of one call in one group add up to, including those that wait on disk. With it, a query that is
// bound to fail does so before it has written the rest of its input.
type forecast struct {
	result function.Tally
	kept   int // the least bytes of the state
}

// foresee counts the arguments of a row for a call, and ends the query if the group can no longer have a result. needed is false
// if the row cannot change the result any more.
func (g *grouper) foresee(i int, to *group, args types.Row) (needed bool, err error) {
	call := &g.calls[i]
	if call.Limit == nil && call.Keeps == nil {
		return true, nil
	}
	if to.forecasts == nil {
		to.forecasts = make([]forecast, len(g.calls))
	}
	f := &to.forecasts[i]

	// Unless the query is strict, the result is NULL. The state gets the row that passes the limit, so that Result reports that.
	if limit := call.Limit; limit != nil {
		if f.result.Exceeds(limit) {
			return false, nil
		}
		f.result.Add(limit, args)
		if compiler := g.compiler.Compiler; f.result.Exceeds(limit) && compiler.Strict {
			compiler.Fail(call.name, limit.Err)
		}
	}

	if call.Keeps != nil {
		f.kept += call.Keeps(args)
	}
	if most := g.compiler.Spill.MaxBytes; most > 0 && f.kept > most && g.backlogs[i].sorter != nil {
		return false, spill.NeverFits(fmt.Errorf("%w: %s keeps more than %s for one group, which cannot go to disk; "+
			"add WHERE, or make smaller groups", spill.ErrMemory, call.name, humanize.Bytes(int64(most))))
	}
	return true, nil
}
