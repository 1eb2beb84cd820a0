package incremental

import (
	"math"

	"github.com/klamm/klamm/internal/sql/bounded"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// The directions in a partition.
const (
	backward = iota
	forward
)

const (
	// noGroups is reach.groups for functions that do not see peers.
	noGroups = -1
	// allRows is reach.rows for all of them. It leaves room for sums.
	allRows = math.MaxInt64 / 2
)

// reach is how far the functions of an Over see from the current row in one direction.
type reach struct {
	rows, groups int64
	// bounds compute the farthest sort key that a RANGE frame has.
	bounds []*check.Expr
}

// reachOf returns the reach in both directions. It reports false if a function can see a whole partition.
func reachOf(op *plan.Over) (reaches [2]reach, isBounded bool) {
	reaches[backward].groups = noGroups
	reaches[forward].groups = noGroups

	for _, call := range op.Calls {
		switch call.Function {
		case plan.Lag, plan.Lead:
			isBounded = addShift(&reaches, call)
		case "", plan.FirstValue, plan.LastValue, plan.NthValue:
			isBounded = addFrame(&reaches, call.Frame)
		default:
			isBounded = false
		}

		if !isBounded {
			return reaches, false
		}
	}

	return reaches, true
}

func addShift(reaches *[2]reach, call plan.WindowCall) (isBounded bool) {
	distance := int64(1)
	if len(call.Args) > 1 {
		if call.Args[1].Op != check.OpConstant {
			return false
		}
		distance, _ = types.Int(call.Args[1].Value.V)
		distance = min(max(distance, -allRows), allRows)
	}

	r := &reaches[forward]
	if (call.Function == plan.Lag) == (distance > 0) {
		r = &reaches[backward]
	}

	r.rows = max(r.rows, distance, -distance)
	return true
}

func addFrame(reaches *[2]reach, f plan.Frame) (isBounded bool) {
	if f.Start.Kind == plan.DefaultBound || f.Start.Kind == plan.Unbounded || f.End.Kind == plan.Unbounded {
		return false
	}

	if f.Unit != plan.RowsFrame {
		reaches[backward].groups = max(reaches[backward].groups, 0)
		reaches[forward].groups = max(reaches[forward].groups, 0)
	}

	for _, b := range [...]plan.FrameBound{f.Start, f.End} {
		r := &reaches[forward]
		if b.Kind == plan.Preceding {
			r = &reaches[backward]
		}

		switch {
		case b.Value != nil:
			r.bounds = append(r.bounds, b.Value)
		case f.Unit == plan.RowsFrame:
			r.rows = max(r.rows, min(b.Offset, allRows))
		default:
			r.groups = max(r.groups, min(b.Offset, allRows))
		}
	}

	return true
}

// roundsByPosition reports whether the last digits of a call's result can depend on the number of rows before its frame. ok is
// false if they can also depend on rows that are far before it.
func (c *Circuit) roundsByPosition(op *plan.Over) (rounds, ok bool) {
	for _, call := range op.Calls {
		if call.Function == "" && bounded.RoundsByPosition(c.env.Aggregator(call.Aggregate.Expr), call) {
			if call.Frame.Start.Kind == plan.Following {
				return true, false
			}
			rounds = true
		}
	}

	return rounds, true
}

// isWithin reports whether a sort key may be on the near side of a frame's bound. sign is 1 if far keys are greater.
func isWithin(key, bound any, sign int, e *check.Expr) bool {
	// A month or a local day before a later time can be earlier, by less than this.
	const slackMicros = 2 * types.DayMicros

	if key == nil || bound == nil { // NULL sees only its peers
		return false
	}
	if f, _ := bound.(float64); math.IsNaN(f) || sign*types.Compare(key, bound) <= 0 {
		return true
	}
	if !e.Type.IsTemporal() || plan.NeverFalls(e) {
		return false
	}

	keyMicros, keyErr := types.Micros(key)
	boundMicros, boundErr := types.Micros(bound)
	return keyErr != nil || boundErr != nil || math.Abs(float64(keyMicros)-float64(boundMicros)) <= slackMicros
}
