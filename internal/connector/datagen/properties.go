package datagen

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
)

// The length of a string or a collection, unless its properties give one. The maximum is excluded, as in all ranges.
const (
	defaultMinLength = 8
	defaultMaxLength = 16
)

// properties is a JSON object. Its methods return the zero value for a member that is missing or has another type.
type properties map[string]any

func (p properties) text(name string) string {
	text, _ := p[name].(string)
	return text
}

func (p properties) list(name string) []any {
	list, _ := p[name].([]any)
	return list
}

func (p properties) object(name string) properties {
	object, _ := p[name].(map[string]any)
	return object
}

func (p properties) has(name string) bool {
	_, isSet := p[name]
	return isSet
}

// checkShapes refuses the annotations that the other methods would take for missing ones.
func (p properties) checkShapes() error {
	for _, name := range []string{"regex", "prefix", "suffix"} {
		if _, isText := p[name].(string); p.has(name) && !isText {
			return fmt.Errorf("%s must be a string, and is %s", name, p.spell(name))
		}
	}

	for _, name := range []string{"range", "iteration", "keys"} {
		if p.has(name) && p.object(name) == nil {
			return fmt.Errorf("%s must be an object, and is %s", name, p.spell(name))
		}
	}
	return nil
}

// spell returns the beginning of a member's JSON.
func (p properties) spell(name string) string {
	text, _ := json.Marshal(p[name]) // it was read from JSON
	return fmt.Sprintf("%.50s", text)
}

// integer returns a member, or fallback if it is missing.
func (p properties) integer(name string, fallback int64) (int64, error) {
	if !p.has(name) {
		return fallback, nil
	}

	number, _ := p[name].(json.Number)
	n, err := number.Int64()
	if err != nil {
		return 0, fmt.Errorf("%s must be an integer, and is %s", name, p.spell(name))
	}
	return n, nil
}

// real returns a member, or fallback if it is missing.
func (p properties) real(name string, fallback float64) (float64, error) {
	if !p.has(name) {
		return fallback, nil
	}

	number, _ := p[name].(json.Number)
	f, err := number.Float64()
	if err != nil {
		return 0, fmt.Errorf("%s must be a number, and is %s", name, p.spell(name))
	}
	return f, nil
}

// span has the integers from min to before max. It is never empty.
type span struct{ min, max int64 }

func (s span) pick(d *datum) int64 { return s.min + int64(d.Uint64N(uint64(s.max-s.min))) }

// spanOf returns the members min and max. Each is as in limits by default, and must be within them.
func (p properties) spanOf(limits span) (s span, err error) {
	if s.min, err = p.integer("min", limits.min); err != nil {
		return s, err
	}
	if s.max, err = p.integer("max", limits.max); err != nil {
		return s, err
	}

	if s.min >= s.max || s.min < limits.min || s.max > limits.max {
		return s, fmt.Errorf("min must be below max, and both from %d to %d", limits.min, limits.max)
	}
	return s, nil
}

// length returns the lengths that the member length allows, and whether it is set.
func (p properties) length() (s span, isSet bool, err error) {
	bounds := p.object("length")
	switch {
	case p["length"] == nil:
		return span{defaultMinLength, defaultMaxLength}, false, nil
	case bounds == nil:
		n, err := p.integer("length", 0)
		if err == nil && (n < 0 || n > maxDatumBytes) {
			err = fmt.Errorf("length must be from 0 to %d", maxDatumBytes)
		}
		return span{n, n + 1}, true, err
	}

	if s, err = bounds.spanOf(span{0, maxDatumBytes}); err != nil {
		return s, true, fmt.Errorf("length: %w", err)
	}
	if bounds["max"] == nil {
		s.max = s.min + defaultMaxLength
	}
	return s, true, nil
}

// iteration returns the value of the member iteration after a number of earlier ones. It goes from start in steps, and begins
// again before it reaches restart, or the limit of its type.
func (p properties) iteration(lowest, highest *big.Rat) (func(uses int64) *big.Rat, error) {
	members := map[string]*big.Rat{}
	iteration := p.object("iteration")
	for name, v := range iteration {
		number, _ := v.(json.Number)
		f, err := number.Float64()
		exact, ok := new(big.Rat).SetString(fmt.Sprint(f))
		if n, err := number.Int64(); err == nil {
			exact.SetInt64(n)
		}
		if err != nil || !ok || math.Abs(f) > math.MaxFloat32 {
			return nil, fmt.Errorf("iteration: %s must be a number, and is %s", name, iteration.spell(name))
		}
		members[name] = exact
	}

	start, step, restart := members["start"], members["step"], members["restart"]
	if start == nil || start.Cmp(lowest) < 0 || start.Cmp(highest) > 0 {
		return nil, errors.New("iteration needs a start that fits the type")
	}
	if step == nil {
		step = big.NewRat(1, 1)
		if restart != nil && restart.Cmp(start) < 0 {
			step.Neg(step)
		}
	}
	if restart == nil || restart.Cmp(lowest) < 0 || restart.Cmp(highest) > 0 {
		restart = highest
		if step.Sign() < 0 {
			restart = lowest
		}
	}

	period := new(big.Rat).Sub(restart, start)
	if step.Sign() == 0 || step.Sign() != period.Sign() {
		return nil, errors.New("iteration: step must lead from start to restart")
	}

	skipped := new(big.Rat).Sub(cmp.Or(members["initial"], start), start)
	return cycle(start, step, skipped, period), nil
}

// cycle returns a function for start + (uses×step + skipped) mod period, where the remainder has the sign of the
// period. It computes with multiples of a common unit, because each operation on fractions would reduce its result.
func cycle(start, step, skipped, period *big.Rat) func(uses int64) *big.Rat {
	denominator := big.NewInt(1)
	for _, r := range []*big.Rat{start, step, skipped, period} {
		denominator.Mul(denominator, r.Denom())
	}

	inUnits := func(r *big.Rat) *big.Int { return floor(new(big.Rat).Mul(r, new(big.Rat).SetInt(denominator))) }
	first, stride, offset, length := inUnits(start), inUnits(step), inUnits(skipped), inUnits(period)

	return func(uses int64) *big.Rat {
		n := big.NewInt(uses)
		n.Mul(n, stride).Add(n, offset).Mod(n, length)
		if length.Sign() < 0 && n.Sign() > 0 {
			n.Add(n, length)
		}

		return new(big.Rat).SetFrac(n.Add(n, first), denominator)
	}
}

// floor may return a part of r.
func floor(r *big.Rat) *big.Int {
	if r.IsInt() {
		return r.Num()
	}
	return new(big.Int).Div(r.Num(), r.Denom())
}
