// Package walk bounds the work on one payload, and builds the errors that name its fields.
package walk

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/data/schema"
)

// Budget counts the steps that remain for a payload.
type Budget struct{ limit, spent int }

// NewBudget returns the budget for a payload of size bytes.
func NewBudget(size int) Budget { return Budget{limit: schema.BaseSteps + schema.StepsPerByte*size} }

// Errors for the limits on payloads.
var (
	ErrSteps = fmt.Errorf("%w: the payload takes more than %d steps and %d per byte; simplify the schema or the data",
		schema.ErrTooLarge, schema.BaseSteps, schema.StepsPerByte)
	ErrDepth = fmt.Errorf("%w: the payload is nested more than %d levels deep", schema.ErrTooLarge, schema.MaxPayloadDepth)
	ErrSize  = fmt.Errorf("%w: the payload has more than %d bytes as JSON", schema.ErrTooLarge, schema.MaxJSONSize)
)

// Spend takes n steps from the budget, and reports whether it had them.
func (b *Budget) Spend(n int) bool {
	b.spent += n
	return b.spent <= b.limit
}

// Spent returns how many steps were taken.
func (b *Budget) Spent() int { return b.spent }

// Visit takes the step for a value at a depth.
func (b *Budget) Visit(depth int) error {
	if !b.Spend(1) {
		return ErrSteps
	}
	if depth > schema.MaxPayloadDepth {
		return ErrDepth
	}
	return nil
}

const maxPath = 200

// InField returns err as a fault inside the named field or map entry.
func InField(name string, err error) error {
	if name == "" || strings.ContainsFunc(name, func(r rune) bool { return r == '.' || r == '[' || !strconv.IsPrint(r) }) {
		return prepend("["+strconv.Quote(Clip(name))+"]", err)
	}
	return prepend(Clip(name), err)
}

// InItem returns err as a fault inside an item of an array.
func InItem(i int, err error) error { return prepend("["+strconv.Itoa(i)+"]", err) }

func prepend(step string, err error) error {
	inner, ok := err.(*schema.FieldError)
	if !ok {
		return &schema.FieldError{Path: step, Err: err}
	}
	if inner.Path[0] != '[' {
		step += "."
	}
	path := step + inner.Path
	if len(path) > maxPath {
		path = strings.ToValidUTF8(path[:maxPath], "") + "..."
	}
	return &schema.FieldError{Path: path, Err: inner.Err}
}

// Clip shortens a user's text for a message.
func Clip(s string) string {
	const size = 100
	if len(s) <= size {
		return s
	}
	return strings.ToValidUTF8(s[:size], "") + "..."
}
