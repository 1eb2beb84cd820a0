package plan

import (
	"cmp"
	"math"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// This file analyzes expressions of one time, which is a column or now().

const day = 24 * time.Hour

// unitLengths has how much DATE_TRUNC can take from a time.
var unitLengths = map[string]time.Duration{
	"microseconds": time.Second, "milliseconds": time.Second, "second": time.Second, "minute": time.Minute,
	"hour": time.Hour, "day": day, "week": 7 * day, "month": 31 * day, "quarter": 92 * day, "year": 366 * day,
}

// NeverFalls reports whether an expression is certain not to fall while its time rises. A month ago does fall at the end of
// March, and so does a local time in autumn.
func NeverFalls(e *check.Expr) bool {
	if inner := timeInNumber(e); inner != nil {
		return NeverFalls(inner)
	}
	if e.Type.Kind != types.KindTimestamp && e.Type.Kind != types.KindDate {
		return false
	}

	switch e.Op {
	case check.OpColumn:
		return true
	case check.OpCast:
		return isInUTC(e) && e.Args[0].Type.IsTemporal() && NeverFalls(e.Args[0])
	case check.OpCall:
		truncates := e.Name == "DATE_TRUNC" && len(e.Args) == 2 && e.Args[0].Op == check.OpConstant
		return e.IsNow() || truncates && isInUTC(e) && NeverFalls(e.Args[1])
	case syntax.Add, syntax.Subtract:
		span, _ := e.Args[1].Value.V.(types.Interval)
		isFixed := e.Args[1].Op == check.OpConstant && span.Months == 0 && (span.Days == 0 || isInUTC(e))
		return isFixed && NeverFalls(e.Args[0])
	}

	return false
}

func isInUTC(e *check.Expr) bool { return e.Zone == "" || e.Zone == "UTC" || e.Zone == "Etc/UTC" }

// timeInNumber returns the time in a number that rises with it, such as its seconds since 1970 less an hour. It returns nil for
// other expressions.
func timeInNumber(e *check.Expr) *check.Expr {
	if !e.Type.IsNumber() || len(e.Args) == 0 {
		return nil
	}

	first, last := e.Args[0], e.Args[len(e.Args)-1]
	field, _ := first.Value.V.(string)

	switch e.Op {
	case check.OpCall:
		isEpoch := (e.Name == "EXTRACT" || e.Name == "DATE_PART") && strings.EqualFold(field, "epoch")
		if (isEpoch || e.Name == "UNIX_TIMESTAMP" && len(e.Args) == 1) && last.Type.IsTemporal() {
			return last
		}
	case check.OpCast:
		return timeInNumber(first)
	case syntax.Add, syntax.Subtract:
		if isFixedNumber(last, false) {
			return timeInNumber(first)
		}
	case syntax.Multiply, syntax.Divide:
		if isFixedNumber(last, true) {
			return timeInNumber(first)
		}
	}

	return nil
}

// isFixedNumber reports whether an expression is a finite number, or a product of such. With mustBePositive, all are above 0.
func isFixedNumber(e *check.Expr, mustBePositive bool) bool {
	switch e.Op {
	case check.OpConstant:
		n, isFinite := types.Int(e.Value.V)
		if d, isDecimal := e.Value.V.(types.Decimal); isDecimal {
			n, isFinite = int64(d.Unscaled.Sign()), true
		}
		if f, isDouble := e.Value.V.(float64); isDouble {
			n, isFinite = int64(cmp.Compare(f, 0)), !math.IsInf(f, 0) && !math.IsNaN(f)
		}
		return isFinite && (n > 0 || !mustBePositive)
	case check.OpCast:
		return e.Type.IsNumber() && isFixedNumber(e.Args[0], mustBePositive)
	case syntax.Multiply:
		return isFixedNumber(e.Args[0], mustBePositive) && isFixedNumber(e.Args[1], mustBePositive)
	}

	return false
}

// Floor returns an expression of now() that NeverFalls, and that is never above e. It returns nil if it knows none.
func Floor(e *check.Expr) *check.Expr {
	if NeverFalls(e) {
		return e
	}

	if inner := timeInNumber(e); inner != nil {
		floor := Floor(inner)
		if floor == nil {
			return nil
		}

		return e.Rewrite(func(e *check.Expr) *check.Expr {
			if e == inner {
				return floor
			}
			return nil
		})
	}

	now, age := ageOf(e)
	if now == nil {
		return nil
	}

	span := check.Literal(types.Interval{Micros: age.Microseconds()}, types.Of(types.KindInterval))
	floor := &check.Expr{Op: syntax.Subtract, Type: now.Type, Args: []*check.Expr{now, span}, Standard: true, Zone: "UTC"}
	if floor.Type.Equal(e.Type) {
		return floor
	}

	return &check.Expr{Op: check.OpCast, Type: e.Type, Args: []*check.Expr{floor}, Standard: true, Zone: "UTC"}
}

// ageOf returns the now() in a time, and how far the time can be before that. A date or a local time counts as if it were in UTC.
// It returns nil if that is unknown.
func ageOf(e *check.Expr) (now *check.Expr, age time.Duration) {
	const longest = 100 * 366 * day

	if e.IsNow() {
		return e, 0
	}
	if e.Type.Kind != types.KindTimestamp && e.Type.Kind != types.KindDate {
		return nil, 0
	}

	inner, own, ok := stepBack(e)
	if !ok {
		return nil, 0
	}

	// No zone is a whole day from UTC, or has ever moved its clocks by more.
	if !isInUTC(e) {
		own += day
	}

	if now, age = ageOf(inner); (age + own).Abs() > longest {
		return nil, 0
	}
	return now, age + own
}

// stepBack returns the time from which an operation computes another, and how much earlier that can be in UTC.
func stepBack(e *check.Expr) (inner *check.Expr, age time.Duration, ok bool) {
	switch {
	case e.Op == check.OpCast && e.Type.Kind == types.KindDate:
		return e.Args[0], day, true
	case e.Op == check.OpCast:
		return e.Args[0], time.Second, true // it may round
	case e.Op == check.OpCall && e.Name == "TIMEZONE":
		return e.Args[len(e.Args)-1], day, true
	case e.Op == check.OpCall && e.Name == "DATE_TRUNC" && len(e.Args) == 2:
		unit, _ := e.Args[0].Value.V.(string)
		age, ok = unitLengths[strings.ToLower(unit)]
		return e.Args[1], age, ok
	case e.Op == syntax.Add || e.Op == syntax.Subtract:
		age, ok = longestShift(e.Op, e.Args[1].Value.V)
		return e.Args[0], age, ok
	}

	return nil, 0, false
}

// longestShift returns how far adding or subtracting an interval or some days can move a time back.
func longestShift(op syntax.Operator, amount any) (age time.Duration, ok bool) {
	const maxDays = 100 * 366

	span, ok := amount.(types.Interval)
	months, days := int64(span.Months), int64(span.Days)
	if !ok {
		days, ok = types.Int(amount)
	}

	days += span.Micros / types.DayMicros
	rest := time.Duration(span.Micros%types.DayMicros) * time.Microsecond
	if op == syntax.Add {
		months, days, rest = -months, -days, -rest
	}

	// A year has at most 366 days, and a month from 28 to 31.
	days += max(months/12*366+months%12*31, months*28)
	return time.Duration(days)*day + rest, ok && max(days, -days) <= maxDays
}
