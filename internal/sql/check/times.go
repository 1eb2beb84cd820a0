package check

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// isPrecise reports whether new times have microseconds, and whether a cast gives a UUID.
func (c *Checker) isPrecise() bool { return c.Standard && !c.Coarse }

// zone returns the zone for Expr.Zone, or nil.
func (c *Checker) zone() *types.Zone {
	if !c.Standard || c.Coarse && c.Zone.IsUTC() {
		return nil
	}

	return cmp.Or(c.Zone, types.UTC())
}

// zoned gives the zone to a new operation, if that has to do with times.
func (c *Checker) zoned(e *Expr) *Expr {
	hasTimes := func(e *Expr) bool { return e.Type.Contains(types.Type.IsTemporal) }
	if zone := c.zone(); zone != nil && (hasTimes(e) || slices.ContainsFunc(e.Args, hasTimes)) {
		e.Zone = zone.Name
	}

	return e
}

// refined returns a type with the precision that new times have.
func (c *Checker) refined(t types.Type) types.Type {
	if c.isPrecise() {
		return t.WithMicros()
	}

	return t
}

// instant returns the type of a new timestamp with a time zone.
func (c *Checker) instant() types.Type { return c.refined(types.Of(types.KindTimestamp)) }

// now returns the start of a bounded statement, or else the time at which a row is processed.
func (c *Checker) now() *Expr {
	if c.KeepsNow {
		return &Expr{Op: OpCall, Name: "NOW", Type: types.Instant(), Standard: true}
	}
	if !c.Bounded {
		return fromMillis(&Expr{Op: OpCall, Name: "UNIX_TIMESTAMP", Type: types.Of(types.KindBigInt)})
	}

	if c.started == 0 {
		c.started = types.MicroTimestamp(time.Now().UnixMicro())
	}
	return c.cast(constant(c.started, types.Instant()), c.instant())
}

// currentTime returns the value of a keyword such as CURRENT_DATE, or nil for another word.
func (c *Checker) currentTime(keyword string) *Expr {
	switch keyword {
	case "CURRENT_TIMESTAMP":
		return c.now()
	case "LOCALTIMESTAMP":
		return c.cast(c.now(), c.refined(types.LocalTimestamp()))
	case "CURRENT_DATE":
		return c.cast(c.now(), types.Of(types.KindDate))
	case "CURRENT_TIME", "LOCALTIME":
		return c.cast(c.now(), c.refined(types.Of(types.KindTime)))
	}

	return nil
}

// clockCall checks a call that depends on the current time, so that now is its only source. It returns nil for others.
func (c *Checker) clockCall(e *syntax.Call) (*Expr, error) {
	switch name := e.Name.Value; {
	case len(e.Args) == 0 && slices.Contains(strings.Fields(function.NamesOfNow), name):
		return c.now(), nil
	case len(e.Args) == 0 && c.KeepsNow && name == "UNIX_TIMESTAMP":
		return c.Call(name, e.Node, c.now())
	case len(e.Args) == 0 && c.KeepsNow && name == "UNIX_DATE":
		return c.Call(name, e.Node, castIn(nil, c.now(), types.Of(types.KindDate)))
	case len(e.Args) != 1 || name != "AGE" && c.currentTime(name) == nil:
		return nil, nil
	}

	arg, err := c.check(e.Args[0])
	if err != nil {
		return nil, err
	}
	if e.Name.Value == "AGE" {
		return c.apply("AGE", e.Node, c.currentTime("CURRENT_DATE"), arg)
	}
	return c.apply("ROUND_TIME", e.Node, c.currentTime(e.Name.Value), arg)
}

func fromMillis(e *Expr) *Expr {
	t := types.Of(types.KindTimestamp)
	return &Expr{Op: OpCall, Name: "FROM_UNIXTIME", Args: []*Expr{e}, Type: t, Source: e.Source}
}

// asTimestamp converts ROWTIME and the bounds of windows, which are milliseconds, and text, which is how JSON holds
// times. It returns other expressions as they are.
func (c *Checker) asTimestamp(e *Expr) *Expr {
	switch {
	case e.isRowTime:
		return fromMillis(e)
	case e.Type.Kind == types.KindString && e.Op != OpConstant:
		return c.cast(e, c.instant())
	}

	return e
}

// alignZones makes instants of the dates and wall clocks that are compared with one. In UTC, they compare as they are.
func (c *Checker) alignZones(args []*Expr) {
	if c.zone().IsUTC() || !slices.ContainsFunc(args, func(e *Expr) bool { return e.Type.IsInstant() }) {
		return
	}

	for i, e := range args {
		if e.Type.Local || e.Type.Kind == types.KindDate {
			args[i] = c.cast(e, types.Instant())
		}
	}
}

// convertRowTimes turns the times that are compared with ROWTIME or a bound of a window into milliseconds, so that the
// comparison can limit what is read.
func (c *Checker) convertRowTimes(op syntax.Operator, args []*Expr) error {
	if !args[0].isRowTime && !args[1].isRowTime {
		return nil
	}

	for i, e := range args {
		if text, ok := e.Value.V.(string); ok {
			v, err := types.Cast(types.Of(types.KindString), c.instant().In(c.zone()))(text)
			if err != nil && e.untyped {
				continue // it may be a number
			} else if err != nil {
				return e.Errorf("%s cannot be compared with the time of a row: %v", e, err)
			}

			e = constant(v, c.instant())
		}

		if e.Type.Kind == types.KindTimestamp || e.Type.Kind == types.KindDate {
			millis := toMillis(c.cast(e, types.Type{Kind: types.KindTimestamp, Micro: e.Type.Micro}), op, i)
			millis.Source = args[i].Source
			args[i] = millis
		}
	}
	return nil
}

// toMillis returns a number that compares with whole milliseconds as an instant does. position says which operand of
// the comparison it is.
func toMillis(e *Expr, op syntax.Operator, position int) *Expr {
	long := types.Of(types.KindBigInt)
	if v := e.Value.V; v != nil && (isWholeMillis(v) || v == types.Infinity || v == types.NegativeInfinity) {
		return constant(types.Millis(v), long)
	}

	floor := func(e *Expr) *Expr { return &Expr{Op: OpCall, Name: "UNIX_TIMESTAMP", Args: []*Expr{e}, Type: long} }
	operate := func(op syntax.Operator, a, b *Expr) *Expr {
		return &Expr{Op: op, Args: []*Expr{a, b}, Type: a.Type, Standard: true}
	}
	ceiling := floor(operate(syntax.Add, e, constant(types.Interval{Micros: 999}, types.Of(types.KindInterval))))

	isOrder := op == syntax.Less || op == syntax.LessOrEqual || op == syntax.Greater || op == syntax.GreaterOrEqual
	switch {
	case !e.Type.Micro:
		return floor(e)
	case isOrder && (op == syntax.Less || op == syntax.GreaterOrEqual) == (position == 1),
		op == syntax.Between && position == 1:
		return ceiling
	case isOrder, op == syntax.Between && position == 2:
		return floor(e)
	}

	// Halfway between two milliseconds, it equals neither.
	sum := castIn(nil, operate(syntax.Add, floor(e), ceiling), types.Of(types.KindDouble))
	return operate(syntax.Divide, sum, constant(2.0, sum.Type))
}

// isWholeMillis reports whether a value, or each element of an array, has no digits below a millisecond.
func isWholeMillis(v any) bool {
	switch v := v.(type) {
	case types.MicroTimestamp:
		return v%1000 == 0
	case types.MicroTime:
		return v%1000 == 0 && v < types.DayMicros
	case []any:
		return !slices.ContainsFunc(v, func(v any) bool { return !isWholeMillis(v) })
	}

	return true
}

// parseConstant reads a literal as a type. A time keeps its microseconds even if the type has none.
func (c *Checker) parseConstant(text string, to types.Type) (any, types.Type, error) {
	parse := func(t types.Type) (any, error) {
		return types.StandardCast(types.Of(types.KindString), t.In(c.zone()))(text)
	}

	if precise := to.Rewrite(c.refined); !precise.Equal(to) {
		if v, err := parse(precise); err == nil && !isWholeMillis(v) {
			return v, precise, nil
		}
	}

	v, err := parse(to)
	return v, to, err
}

// coarseParam returns a parameter with the types that a statement has if it is not precise.
func (c *Checker) coarseParam(e *Expr) *Expr {
	return c.cast(e, e.Type.Coarse().Rewrite(func(t types.Type) types.Type {
		t.Local = t.Local && c.Standard
		return t
	}))
}

// preciseParam undoes coarseParam for a parameter that meets a type with microseconds.
func (c *Checker) preciseParam(e *Expr, other types.Type) *Expr {
	if c.isPrecise() || e.param == 0 || !other.HasMicros() {
		return e
	}

	p := c.Params[e.param-1]
	if !p.Type.HasMicros() || p.Type.Kind != e.Type.Kind {
		return e
	}

	out := constant(p.Value, p.Type)
	out.Source, out.param = e.Source, e.param
	return out
}

// conform converts the times and UUIDs in an expression to the ones of a column, and leaves the rest as it is.
func (c *Checker) conform(e *Expr, column types.Type) *Expr {
	return c.cast(e, conformed(e.Type, column))
}

func conformed(from, to types.Type) types.Type {
	switch {
	case from.IsText() && to.IsText(), from.Kind == types.KindDate && to.Kind == types.KindTimestamp:
		return to
	case from.IsInstant() && to.Kind == types.KindDate:
		return types.WallClock() // which has to be midnight
	case from.Kind != to.Kind:
		return from
	case from.IsTemporal():
		return to
	case from.Elem != nil:
		from.Elem = new(conformed(*from.Elem, *to.Elem))
	}

	from.Fields = slices.Clone(from.Fields)
	for i, f := range from.Fields {
		if j := to.FieldIndex(f.Name); j >= 0 {
			from.Fields[i].Type = conformed(f.Type, to.Fields[j].Type)
		}
	}
	return from
}

// RoundsToMillis reports whether the expression is a cast to a time with at most three digits after the second.
func (e *Expr) RoundsToMillis() bool {
	if e.Name != "ROUND_TIME" || len(e.Args) != 2 {
		return false
	}

	digits, isConstant := e.Args[1].Value.V.(int32)
	return isConstant && digits <= 3
}
