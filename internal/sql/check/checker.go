package check

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Param is the value of a parameter such as $1.
type Param struct {
	Value any
	// Type is its type. With the zero Type, Value is text or nil, and takes the type that its place in the statement needs.
	Type types.Type
}

// Checker checks the expressions of one statement.
type Checker struct {
	Functions *function.Library
	// Params are the statement's parameters. Checking gives each one without a type the type that it has taken, if any.
	Params []Param
	// Warnings collects advice about what was checked.
	Warnings []string
	// Meter is charged for the checked expressions. It can abort the checking, so the caller has to recover a *meter.Abort.
	Meter *meter.Meter
	// Standard chooses the standard dialect.
	Standard bool
	// Bounded says that the statement ends by itself, so that NOW has one value in it.
	Bounded bool
	// KeepsNow leaves every use of the current time as one call of the type types.Instant, for the caller to replace.
	KeepsNow bool
	// Zone is the session's time zone, which only the standard dialect uses. It may be nil.
	Zone *types.Zone
	// Coarse makes the standard dialect compute times in milliseconds and take UUIDs as text, as ksqlDB's dialect does.
	Coarse bool

	started   types.MicroTimestamp // of a bounded statement, once NOW has asked
	scope     Scope
	variables []types.Field
	queries
}

// Expr checks an expression, which may have aggregate and table functions. The error is a *syntax.Error.
func (c *Checker) Expr(e syntax.Expr, scope Scope) (*Expr, error) {
	c.scope = scope
	return c.check(e)
}

// Scalar checks an expression of a clause that works on one row at a time.
func (c *Checker) Scalar(e syntax.Expr, scope Scope, clause string) (*Expr, error) {
	checked, err := c.Expr(e, scope)
	if err != nil {
		return nil, err
	}
	if call := checked.Find(OpAggregate); call != nil {
		return nil, call.Failf(sqlstate.GroupingError,
			"%s cannot use the aggregate function %s; aggregates belong in SELECT and HAVING", clause, call.Name)
	}
	if call := checked.Find(OpExplode); call != nil {
		return nil, call.Failf(sqlstate.FeatureNotSupported,
			"%s cannot use the table function %s; table functions belong in SELECT", clause, call.Name)
	}
	return checked, refuseWindows(checked, clause)
}

// Condition returns an expression that has to be a BOOLEAN.
func (c *Checker) Condition(e *Expr, clause string) (*Expr, error) {
	e, err := c.typeParam(e, types.Of(types.KindBoolean))
	if err == nil && e.Type.Kind != types.KindBoolean && e.Type.Kind != types.KindNull {
		return nil, e.Failf(sqlstate.DatatypeMismatch,
			"%s needs a condition, and %s is of type %s; compare it with something", clause, e, e.Type)
	}
	return e, err
}

func (c *Checker) check(e syntax.Expr) (out *Expr, err error) {
	switch e := e.(type) {
	case *syntax.Literal:
		out = constant(e.Value, e.Type)
		out.untyped = c.Standard && e.Type.Kind == types.KindString
	case *syntax.Param:
		out, err = c.param(e)
	case *syntax.Column:
		out, err = c.column(e)
	case *syntax.Operation:
		out, err = c.operation(e)
	case *syntax.Call:
		out, err = c.callWithClauses(e)
	case *syntax.Cast:
		out, err = c.explicitCast(e)
	case *syntax.Field:
		out, err = c.field(e)
	case *syntax.Struct:
		out, err = c.structOf(e)
	case *syntax.Case:
		out, err = c.caseOf(e)
	default:
		out, err = c.queryExpr(e)
	}
	if err != nil {
		return nil, err
	}
	out.Source = *e.Source()
	nodes := 0
	if out.Type.Contains(func(t types.Type) bool {
		nodes++
		return t.Precision > types.MaxPrecision || nodes > syntax.MaxTypeNodes
	}) {
		return nil, out.Errorf("the type of %s is too large; cast a part of it to a smaller one", out)
	}

	c.Meter.Hold(out.Size())
	c.Meter.Check()
	return out, nil
}

func (c *Checker) checkAll(exprs []syntax.Expr) (out []*Expr, err error) {
	out = make([]*Expr, len(exprs))
	for i, e := range exprs {
		if out[i], err = c.check(e); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func constant(v any, t types.Type) *Expr {
	return &Expr{Op: OpConstant, Value: Constant{v}, Type: t, Standard: isNewType(t)}
}

func (c *Checker) param(e *syntax.Param) (*Expr, error) {
	if e.Number > len(c.Params) {
		return nil, e.Pos.Failf(sqlstate.UndefinedParameter,
			"the parameter %s has no value; parameters work over the Postgres protocol", e.Text)
	}
	p := c.Params[e.Number-1]
	out := constant(p.Value, p.Type)
	out.param = e.Number
	if out.untyped = p.Type.Kind == ""; out.untyped {
		out.Type = types.Of(types.KindString)
	}
	if !c.isPrecise() {
		out = c.coarseParam(out)
	}
	return out, nil
}

func (c *Checker) column(e *syntax.Column) (*Expr, error) {
	for i, v := range slices.Backward(c.variables) {
		if e.Qualifier.Value == "" && v.Name == e.Name.Value {
			return &Expr{Op: OpVariable, Index: i, Type: v.Type}, nil
		}
	}

	out, err := c.resolveColumn(e)
	if err != nil {
		if now := c.currentTime(e.Name.Value); now != nil && e.Qualifier.Value == "" && !e.Name.Quoted {
			return now, nil
		}
		if c.isSessionKeyword(e) {
			return c.apply(e.Name.Value, e.Node)
		}
		if e.Qualifier.Value == "" && !c.scope.Has(e) && c.scope.Has(&syntax.Column{Qualifier: e.Name}) {
			return nil, e.Pos.Failf(sqlstate.FeatureNotSupported,
				"%s is a source, and a whole row as a value is not supported; name a column, as in "+
					"%[1]s.name, or build a STRUCT", syntax.Shorten(e.Text))
		}
	}
	return out, err
}

func (c *Checker) explicitCast(e *syntax.Cast) (*Expr, error) {
	value, err := c.check(e.Value)
	if err == nil && (e.Type.Identifies() != types.NoObject || value.Type.Identifies() != types.NoObject) {
		return c.objectCast(value, e)
	}

	to := e.Type
	if c.Standard && c.Coarse {
		to = to.Coarse()
	}
	if err == nil && value.param > 0 {
		value, err = c.typeParam(value, to)
	}
	if err != nil {
		return nil, err
	}
	if c.Standard || isNewType(e.Type) || isNewType(value.Type) {
		value, err = c.standardCast(value, to, e.Pos)
		if err == nil && e.Digits != nil && (to.Micro || *e.Digits < 3) {
			return c.apply("ROUND_TIME", e.Node, value, constant(int32(*e.Digits), types.Of(types.KindInt)))
		}
		return value, err
	}
	if types.Cast(value.Type, e.Type) == nil {
		advice := "the reference of functions has other conversions, such as FROM_UNIXTIME and FROM_BYTES"
		return nil, e.Pos.Failf(sqlstate.CannotCoerce, "%s cannot be cast to %s; %s", value.Type, e.Type, advice)
	}

	c.warnAboutCast(value, e.Type)
	return new(*c.cast(value, e.Type)), nil
}

// FieldAt returns the expression for a field of a struct.
func FieldAt(s *Expr, index int) *Expr {
	return &Expr{Op: OpField, Args: []*Expr{s}, Index: index, Type: s.Type.Fields[index].Type, Source: s.Source}
}

func (c *Checker) field(e *syntax.Field) (*Expr, error) {
	s, err := c.check(e.Struct)
	if err != nil {
		return nil, err
	}
	if s.Type.Kind != types.KindStruct {
		return nil, e.Pos.Failf(sqlstate.DatatypeMismatch,
			"-> needs a STRUCT, and %s is of type %s; use [] for a map, and EXTRACTJSONFIELD for JSON text", s, s.Type)
	}
	names := make([]string, len(s.Type.Fields))
	for i, f := range s.Type.Fields {
		names[i] = f.Name
	}
	found := e.Name.Find(len(names), func(i int) string { return names[i] })
	if len(found) == 0 {
		advice := syntax.Suggest(e.Name.Value, names, "its type is "+syntax.Shorten(s.Type.String()))
		return nil, e.Name.Pos.Failf(sqlstate.UndefinedColumn,
			"%s has no field %s; %s", s, syntax.Spell(e.Name.Value), advice)
	}
	return FieldAt(s, found[0]), nil
}

func (c *Checker) structOf(e *syntax.Struct) (*Expr, error) {
	values, err := c.checkAll(e.Values)
	if err != nil {
		return nil, err
	}
	t, seen := types.StructOf(), map[string]bool{}
	for i, name := range e.Names {
		if seen[name.Value] {
			return nil, name.Pos.Failf(sqlstate.DuplicateColumn,
				"the struct has two fields named %s; rename one", syntax.Spell(name.Value))
		}
		seen[name.Value] = true
		t.Fields = append(t.Fields, types.Field{Name: name.Value, Type: values[i].Type})
	}
	return &Expr{Op: OpStruct, Args: values, Type: t}, nil
}

func (c *Checker) caseOf(e *syntax.Case) (*Expr, error) {
	otherwise := e.Else
	if otherwise == nil {
		otherwise = &syntax.Literal{Node: e.Node, Type: types.Of(types.KindNull)}
	}
	results, err := c.checkAll(append(slices.Clone(e.Results), otherwise))
	if err != nil {
		return nil, err
	}
	out := &Expr{Op: OpCase}
	if out.Type, err = c.unify(results, "the results of CASE"); err != nil {
		return nil, err
	}
	conditions, err := c.checkAll(e.Conditions)
	if e.Operand == nil {
		for i := 0; err == nil && i < len(conditions); i++ {
			conditions[i], err = c.Condition(conditions[i], "WHEN")
		}
	} else if err == nil {
		var operand *Expr
		if operand, err = c.check(e.Operand); err == nil {
			all := append([]*Expr{operand}, conditions...)
			_, err = c.unify(all, "the values of CASE and WHEN")
			out.Op, out.Args, conditions = OpSwitch, all[:1:1], all[1:]
		}
	}
	if err != nil {
		return nil, err
	}
	for i, condition := range conditions {
		out.Args = append(out.Args, condition, results[i])
	}
	out.Args = append(out.Args, results[len(conditions)])
	return out, nil
}

func (c *Checker) call(e *syntax.Call) (*Expr, error) {
	if out, err := c.clockCall(e); out != nil || err != nil {
		return out, err
	}

	f := c.lookup(e.Name.Value)
	if f == nil {
		advice := syntax.Suggest(e.Name.Value, c.Functions.Names(), "SHOW FUNCTIONS lists them")
		return nil, e.Pos.Failf(sqlstate.UndefinedFunction,
			"the function %s does not exist; %s", syntax.Shorten(e.Name.Value), advice)
	}
	if e.Distinct && (f.Kind != function.KindAggregate || len(e.Args) == 0) {
		return nil, e.Pos.Failf(sqlstate.WrongObjectType,
			"DISTINCT needs an aggregate function with an argument; remove it")
	}

	if f.Warning != "" {
		c.Warnf("%s", f.Warning)
	}
	out := &Expr{Name: f.Name, Distinct: e.Distinct, Args: make([]*Expr, len(e.Args)), Source: e.Node}
	out.Op = map[function.Kind]syntax.Operator{function.KindScalar: OpCall, function.KindAggregate: OpAggregate, function.KindTable: OpExplode}[f.Kind]
	args := make([]function.Arg, len(e.Args))
	for i, arg := range e.Args {
		if lambda, ok := arg.(*syntax.Lambda); ok {
			args[i] = c.lambda(lambda, &out.Args[i])
			continue
		}
		if row, ok := arg.(*syntax.Row); ok && f.Name == "COUNT" {
			arg = asStruct(row)
		}
		if f.Standard && strings.Contains(f.Name, "JSON") {
			if row := c.wholeRow(arg); row != nil {
				arg = checked{row}
			}
		}

		var err error
		if out.Args[i], err = c.check(arg); err != nil {
			return nil, err
		}
	}

	for i, arg := range out.Args {
		if arg == nil { // a lambda
			continue
		}

		var err error
		if out.Args[i], err = c.adapted(f.Name, out.Args, i); err != nil {
			return nil, err
		}
		args[i] = out.Args[i].Arg()
	}
	return c.bind(out, f, args)
}

// adapted returns an argument with the conversion that the signatures of its function cannot express.
func (c *Checker) adapted(name string, args []*Expr, i int) (*Expr, error) {
	switch arg := args[i]; {
	case (name == "JSONB_PRETTY" || strings.HasPrefix(name, "JSONB_EACH")) && arg.Type.Kind == types.KindString:
		return c.standardCast(arg, types.Of(types.KindJSON), arg.Source.Pos) // which sorts the keys
	case writesText(name):
		return c.shown(arg)
	case name == "TO_CHAR" && arg.isRowTime: // it takes numbers too
		return fromMillis(arg), nil
	case name == "DATE_PART" && arg.Type.Kind == types.KindDate && !c.zone().IsUTC():
		return c.cast(arg, types.WallClock()), nil
	case slices.Contains(args, nil):
	case name == "OVERLAPS" && i%2 == 1 && arg.Type.Kind == types.KindInterval:
		c.Meter.Hold(args[i-1].TreeSize())
		return c.Apply(syntax.Add, arg.Source, args[i-1], arg)
	case name == "CONTAINS" && len(args) == 2 && args[1-i].Type.Kind == types.KindArray:
		if array, err := c.typeParam(arg, args[1-i].Type); err == nil { // otherwise it may be JSON
			return array, nil
		}
	}

	return args[i], nil
}

// asStruct names the values of a row as Postgres does.
func asStruct(row *syntax.Row) *syntax.Struct {
	s := &syntax.Struct{Node: row.Node, Values: row.Values}
	for i := range row.Values {
		s.Names = append(s.Names, syntax.Name{Pos: row.Pos, Value: fmt.Sprint("f", i+1)})
	}

	return s
}

// bind chooses the variant of a call, and converts its arguments.
func (c *Checker) bind(out *Expr, f *function.Function, args []function.Arg) (*Expr, error) {
	out.Standard = c.Standard || f.Standard

	call, err := c.resolve(f, args, out.Args)
	if err != nil && f.Standard && f.Category == function.TimesCategory && !slices.Contains(out.Args, nil) {
		if call = c.resolveWithTimes(f, args, out.Args); call != nil {
			err = nil
		}
	}
	if _, located := err.(*syntax.Error); err != nil && !located {
		err = out.Errorf("%v", err)
	}
	for i := 0; err == nil && i < len(args); i++ {
		if arg := out.Args[i]; arg.Op == OpLambda {
			arg.Args[0], arg.Type = c.cast(arg.Args[0], call.Args[i]), call.Args[i]
		} else {
			out.Args[i], err = c.argument(f, arg, call.Args[i])
		}
	}
	if err != nil {
		return nil, err
	}

	if f.Standard && c.isPrecise() {
		call.Refine()
	}
	out.Type = call.Result
	if f.Standard {
		c.zoned(out)
	}
	out.isRowTime = (f.Name == "MIN" || f.Name == "MAX") && out.Args[0].isRowTime
	return out, nil
}

// argument converts an argument to the type that a function takes.
func (c *Checker) argument(f *function.Function, arg *Expr, to types.Type) (*Expr, error) {
	if arg.Type.IsNested() && to.Kind == types.KindJSON {
		return c.standardCast(arg, to, arg.Source.Pos)
	}

	isOfTimes := f.Category == function.TimesCategory
	if isOfTimes && !f.Standard && arg.Type.IsTemporal() { // ksqlDB's functions know no session's zone
		return castIn(nil, arg, to), nil
	}
	if arg.Type.Kind == types.KindString && f.Standard && (isOfTimes || f.Name == "GENERATE_SERIES") {
		to = c.refined(to)
	}

	arg, err := c.typeParam(arg, to)
	if err == nil {
		arg, err = c.readAsTime(arg, to)
	}
	if err != nil {
		return nil, err
	}
	return c.cast(arg, to), nil
}

// resolveWithTimes tries a call again with ROWTIME and text as timestamps. It returns nil if that fails too.
func (c *Checker) resolveWithTimes(f *function.Function, args []function.Arg, checked []*Expr) *function.Call {
	for i, e := range checked {
		checked[i] = c.asTimestamp(e)
		args[i] = checked[i].Arg()
	}

	call, err := c.resolve(f, args, checked)
	if err != nil {
		return nil
	}
	return call
}

// resolve lets parameters without a type fit any variant, and otherwise takes them as text. A literal may be a date or a time too.
func (c *Checker) resolve(f *function.Function, args []function.Arg, checked []*Expr) (*function.Call, error) {
	if slices.Contains(checked, nil) { // a lambda is checked only once
		return f.Resolve(args)
	}
	withOpen := func(isOpen func(*Expr) bool, fits func(types.Type) bool) *function.Call {
		open := slices.Clone(args)
		for i, e := range checked {
			if isOpen(e) {
				open[i].Type = types.Of(types.KindNull)
			}
		}
		call, err := f.Resolve(open)
		for i, e := range checked {
			if err != nil || isOpen(e) && !fits(call.Args[i]) {
				return nil
			}
		}
		return call
	}
	isTyped := func(t types.Type) bool { return !t.Has(types.KindNull) }
	hasUUID := slices.ContainsFunc(checked, isUUID) // which would become text beside a literal
	if call := withOpen(func(e *Expr) bool { return e.untyped && (e.param > 0 || hasUUID) }, isTyped); call != nil {
		return call, nil
	}
	call, err := f.Resolve(args)
	if err != nil {
		if call := withOpen(func(e *Expr) bool { return e.untyped }, isTyped); call != nil {
			return call, nil
		}
		isText := func(e *Expr) bool { return e.Op == OpConstant && e.Type.Kind == types.KindString }
		if call := withOpen(isText, func(t types.Type) bool { return t.IsTemporal() || t.Kind == types.KindString }); call != nil {
			return call, nil
		}
	}
	return call, err
}

// lambda describes a lambda, and stores it in out once its function has said what it takes.
func (c *Checker) lambda(e *syntax.Lambda, out **Expr) function.Arg {
	return function.Arg{Params: len(e.Params), Lambda: func(params []types.Type) (types.Type, error) {
		outer := c.variables
		defer func() { c.variables = outer }()
		for i, name := range e.Params {
			c.variables = append(slices.Clip(c.variables), types.Field{Name: name.Value, Type: params[i]})
		}
		body, err := c.Scalar(e.Body, c.scope, "a lambda")
		if err != nil {
			return types.Type{}, err
		}
		*out = &Expr{Op: OpLambda, Args: []*Expr{body}, Index: len(outer), Params: len(params), Type: body.Type, Source: e.Node}
		return body.Type, nil
	}}
}

// Arg describes a checked expression as the argument of a function.
func (e *Expr) Arg() function.Arg {
	if e.Op == OpLambda {
		return function.Arg{Params: e.Params, Lambda: func([]types.Type) (types.Type, error) { return e.Type, nil }}
	}
	return function.Arg{Type: e.Type, Constant: e.Op == OpConstant, Value: e.Value.V}
}
