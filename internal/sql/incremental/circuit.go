// Package incremental has the operators of materialized views. They work on changes, which are rows with a weight: 1 adds the
// row, and -1 takes it back. A step turns the changes of the sources into the changes of the result.
//
// An operator with state collects its input, and runs once in each step, after all operators below it. The others pass
// each change on at once. None uses the network.
package incremental

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/bounded"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

// Version is the latest version of the operators' plans and state. A plan has the lowest one that runs it correctly.
const Version = plan.ViewWithSchemas

// The indexes that belong to no step.
const (
	headPart = iota
	errorsPart
	copiesPart
	causesPart
	skipPart
)

// Env is what the operators get from their caller.
type Env struct {
	// Its Compiler must be strict, and its Read is not used.
	bounded.Env
	State *materialize.State
	// Encode returns the record for a row of the result, which is valid until the next call. The error is the row's fault.
	Encode func(row types.Row, number int64) (key, value []byte, err error)
}

// Circuit holds the operators of one view. It and its sources can panic with a *meter.Abort. After that,
// it can only be closed.
type Circuit struct {
	// Sources has one for each Read.
	Sources []*Source

	env   Env
	ctx   context.Context
	space *spill.Space
	// outOfMemory is the first error of Env.Spill.Reserve.
	outOfMemory error

	head, stored head
	// steps has what each operator with state does in a step, in the order of the flow.
	steps []func()
	atCut bool
	// collected is the size of the changes since the last step.
	collected int
	shared    map[int]*flow
	clock     flow

	failures *failures
	// origin is where the changes that are being passed on came from.
	origin  origin
	origins origins
	// sawFarTime says that an expression of the current row has given one.
	sawFarTime bool

	// adoptions derive the parts of the state that an old view lacks; see adoptState. hasStepped says that this
	// is done.
	adoptions   []func()
	hasStepped  bool
	usesDoubles bool
}

// head is what a circuit remembers besides rows.
type head struct {
	// Time is the row of the Clock, in ms since 1970. It is 0 before the first step.
	Time int64 `json:"time"`
	// Errors counts the rows that fail, and Ignored those among them that a statement has skipped.
	Errors    int64 `json:"errors,omitempty"`
	Ignored   int64 `json:"ignored,omitempty"`
	Skipped   int64 `json:"skipped,omitempty"`
	Differing int64 `json:"differing,omitempty"`
	FarTimes  int64 `json:"farTimes,omitempty"`
	// SortsNaNLast says that the state has no NaN in another order. A release with that order drops the field.
	SortsNaNLast bool `json:"sortsNaNLast,omitempty"`
}

// consumer takes a change. It must not change the row, and may keep only its values.
type consumer func(row types.Row, weight int64)

// flow is the output of an operator.
type flow struct{ consumers []consumer }

func (f *flow) to(next consumer) { f.consumers = append(f.consumers, next) }

func (f *flow) emit(row types.Row, weight int64) {
	for _, next := range f.consumers {
		next(row, weight)
	}
}

// New returns the operators for a plan from Prepare. The caller must close them.
func New(ctx context.Context, p *plan.Plan, env Env) (*Circuit, error) {
	if p.View.Version > Version {
		return nil, fmt.Errorf("the view has version %d, and this server knows only %d; upgrade it", p.View.Version, Version)
	}

	c := &Circuit{env: env, ctx: ctx, shared: map[int]*flow{}, usesDoubles: usesDoubles(p)}
	if text := env.State.Get(prefixOf(0, headPart)); text != nil {
		if err := json.Unmarshal(text, &c.stored); err != nil {
			return nil, err
		}
	}
	c.head = c.stored

	holders := 2
	p.Root.Walk(func(s *plan.Step) { holders += len(s.Inputs) })
	env.Spill.Reserve = c.reserve
	c.space = spill.NewSpace(ctx, env.Spill, holders)

	c.origins.numbers = map[materialize.Partition]origin{}
	c.watchFarTimes()
	c.failures = c.newFailures(p.View.Skip)
	c.adoptions = append(c.adoptions, c.failures.adopt)
	c.output(p, c.compile(p.Root))
	return c, env.Compiler.Err()
}

// Close removes the circuit's temporary files.
func (c *Circuit) Close() { c.space.Close() }

// Skip counts a record that the view leaves out.
func (c *Circuit) Skip() { c.head.Skipped++ }

// CountDiffering counts a record that differs from the sample of its topic.
func (c *Circuit) CountDiffering() { c.head.Differing++ }

// Collected returns the bytes of the changes that wait for the next step.
func (c *Circuit) Collected() int { return c.collected }

// Step writes all changes so far to the state. The result may lack some of them until the next Cut.
func (c *Circuit) Step() {
	c.origin = 0
	if !c.hasStepped {
		c.hasStepped = true
		c.adoptState()
	}

	now := c.env.State.Time().UnixMilli()
	if before := c.head.Time; before != now {
		if before != 0 {
			c.clock.emit(clockRow(before), -1)
		}
		c.clock.emit(clockRow(now), 1)
	}

	for _, step := range c.steps {
		step()
	}
	c.failures.step()
	c.head.FarTimes = max(c.head.FarTimes, 0) // an old state has rows that were not counted

	if c.isFirstStep() || c.clock.consumers != nil {
		c.head.Time = now
	}
	c.saveHead()
	c.collected = 0
}

// Cut is Step that completes the result.
func (c *Circuit) Cut() materialize.Faults {
	c.atCut = true
	c.Step()
	c.atCut = false

	faults := materialize.Faults{
		Errors:    c.head.Errors - c.head.Ignored,
		Skipped:   c.head.Skipped,
		Differing: c.head.Differing,
		FarTimes:  c.head.FarTimes,
	}
	if faults.Errors > 0 {
		faults.Code, faults.Error = c.failures.example()
	}

	return faults
}

func clockRow(ms int64) types.Row {
	return types.Row{types.MicroTimestamp(time.UnixMilli(ms).UnixMicro())}
}

func (c *Circuit) isFirstStep() bool { return c.head.Time == 0 }

func (c *Circuit) saveHead() {
	if c.head == c.stored {
		return
	}

	key := prefixOf(0, headPart)
	text, _ := json.Marshal(c.head) // plain data
	c.env.State.Set(key, c.env.State.Get(key), text)
	c.stored = c.head
}

func (c *Circuit) reserve(bytes int) error {
	err := c.env.Spill.Reserve(bytes)
	if err != nil {
		c.outOfMemory = err
	}

	return err
}

func (c *Circuit) compile(s *plan.Step) *flow {
	inputs := make([]*flow, len(s.Inputs))
	for i, in := range s.Inputs {
		inputs[i] = c.compile(in)
	}

	switch op := s.Op.(type) {
	case *plan.Read:
		return c.source(s, op)
	case *plan.Clock:
		return &c.clock
	case *plan.Values:
		return c.values(op)
	case *plan.Filter:
		if plan.Is[*plan.Read](s.Inputs[0]) && c.Sources[len(c.Sources)-1].adopt(op.Condition) {
			return inputs[0]
		}
		return c.filter(op.Condition, inputs[0])
	case *plan.Project:
		return c.project(op.Exprs, inputs[0])
	case *plan.Explode:
		return c.explode(s, inputs[0])
	case *plan.Union:
		return union(inputs)
	case *plan.Shared:
		if len(inputs) > 0 {
			c.shared[op.ID] = inputs[0]
		}
		return c.shared[op.ID]
	case *plan.Join:
		return c.join(s, op, inputs)
	case *plan.Aggregate:
		return c.filter(op.Having, c.aggregate(s, op, inputs[0]))
	case *plan.Over:
		return c.over(s, op, inputs[0])
	case *plan.Distinct:
		if op.On != nil {
			return c.distinctOn(s, op, inputs[0])
		}
		return c.setOperator(s, inputs)
	case *plan.Intersect, *plan.Except:
		return c.setOperator(s, inputs)
	}

	panic(&meter.Abort{Err: errors.New("the view has an operator that this server lacks; upgrade it")})
}

// fail keeps the error of a row with its weight, so that it is taken back with the row. The row may be nil.
func (c *Circuit) fail(err error, row types.Row, weight int64) {
	c.failures.add(errorRow(err), row, weight)
}

// try runs expressions for a change, and reports whether they have succeeded.
func (c *Circuit) try(row types.Row, weight int64, compute func()) bool {
	isFar, err := c.catchWatching(compute)
	if isFar {
		c.head.FarTimes += weight
	}
	if err != nil {
		c.fail(err, row, weight)
	}

	return err == nil
}

// catch returns the failure of an expression, if that depends on nothing but its row.
func catch(compute func()) (err error) {
	defer func() {
		p := recover()
		if p == nil {
			return
		}

		abort, ok := p.(*meter.Abort)
		if !ok || !errors.As(abort.Err, new(*eval.Failure)) && !errors.Is(abort.Err, eval.ErrRowTooLarge) {
			panic(p)
		}
		err = abort.Err
	}()

	compute()
	return nil
}

// must ends the view for an error that is no row's fault.
func must(err error) {
	if err != nil {
		panic(&meter.Abort{Err: err})
	}
}

// verify ends the view unless its state agrees with a change. Going on would give wrong rows.
func verify(agrees bool) {
	if !agrees {
		must(&materialize.LostError{Reason: "a change contradicts the state, which is a bug in Klamm; please report it"})
	}
}

func decode(data []byte) types.Row {
	row, err := types.DecodeRow(data, 0)
	must(err)

	return row
}

// decoder is decode for a caller that needs one row at a time.
type decoder struct{ rows types.RowDecoder }

func (d *decoder) decode(data []byte) types.Row {
	row, err := d.rows.Decode(data, 0)
	must(err)

	return row
}

// adoptState brings a stored state in line with this release and this plan. It is a part of the first step, so that a crash
// undoes it together with the mark.
func (c *Circuit) adoptState() {
	c.checkOrderOfNaN()

	if c.env.State.Mark() != derivedMark {
		for _, adopt := range c.adoptions {
			adopt()
		}
		c.env.State.SetMark(derivedMark)
	}

	c.failures.applySkip()
}
