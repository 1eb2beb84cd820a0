package function

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/types"
)

// Limits on a call.
const (
	// MaxValueBytes limits any value that an expression computes.
	MaxValueBytes = 64 << 20
	// maxArgumentBytes limits the arguments of a call together.
	maxArgumentBytes = 2 * MaxValueBytes
	// maxPatternBytes limits a regular expression, a JSON path and other arguments that are compiled.
	maxPatternBytes = 64 << 10
)

// What a call is charged before it runs, in bytes. TestEveryFunctionChargesWhatItAllocates checks that this is enough.
const (
	// argumentByteCost covers a text as runes.
	argumentByteCost = 4
	// argumentValueCost covers an element of a collection in a copy and in a set.
	argumentValueCost = 96
	// resultCopies covers the growth of a buffer, and its conversion to a string.
	resultCopies = 3
	// partBytes is a part of a text as an element of an array.
	partBytes = 32
)

var (
	// ErrValueTooLarge is the error for a value beyond MaxValueBytes.
	ErrValueTooLarge     = fmt.Errorf("the result would have more than %d MiB", MaxValueBytes>>20)
	errArgumentsTooLarge = fmt.Errorf("the arguments have more than %d MiB together", maxArgumentBytes>>20)
	errPatternTooLarge   = fmt.Errorf("the pattern has more than %d KiB", maxPatternBytes>>10)
)

// cost says what a function needs, when that does not follow from its arguments.
type cost struct {
	// constant says that it neither reads nor copies the content of its arguments, and readOnly that it does not copy it.
	constant, readOnly bool
	// result returns an upper bound for a result that can be larger than the arguments.
	result func(c *Call, args []any) int
	// scratch returns the memory that it needs in addition.
	scratch func(args []any) int
}

// inConstantTime declares that a function neither reads nor copies the content of its arguments.
func (f *Function) inConstantTime() { f.cost.constant = true }

// readOnly declares that a function does not copy its arguments.
func (f *Function) readOnly() *Function {
	f.cost.readOnly = true
	return f
}

// expanding declares an upper bound for a result that can be larger than the arguments.
func (f *Function) expanding(result func(c *Call, args []any) int) { f.cost.result = result }

// needing declares memory that a function needs besides copies of its arguments.
func (f *Function) needing(scratch func(args []any) int) { f.cost.scratch = scratch }

// extent is the bytes of text and the number of elements in some values.
type extent struct{ bytes, elements int }

func (e *extent) add(v any) {
	switch v := v.(type) {
	case string:
		e.bytes += len(v)
	case []byte:
		e.bytes += len(v)
	case types.Decimal:
		e.bytes += v.Unscaled.BitLen() / 8
	case []any:
		e.addAll(v)
	case types.Struct:
		e.addAll(v)
	case types.Map:
		e.elements += 2 * len(v)
		for _, entry := range v {
			e.add(entry.Key)
			e.add(entry.Value)
		}
	}
}

func (e *extent) addAll(values []any) {
	e.elements += len(values)
	for _, v := range values {
		e.add(v)
	}
}

// metered returns a body that counts its work, and charges for its memory before it runs.
func (c *Call) metered(body Body) Body {
	isFixed := c.Result.HasFixedSize() && !slices.ContainsFunc(c.Args, func(t types.Type) bool { return !t.HasFixedSize() })
	if isFixed && c.Kind != KindTable || c.cost.constant {
		return body
	}

	return func(args []any) (any, error) {
		defer c.releaseAll()

		if err := c.admit(args); err != nil {
			return nil, err
		}

		return body(args)
	}
}

// admit charges for a call, or returns the limit that it exceeds.
func (c *Call) admit(args []any) error {
	const (
		elementBytes = 16
		// copyWork is how much longer converting or copying takes than reading.
		copyWork = 8
	)

	var in extent
	for _, arg := range args {
		in.add(arg)
		if in.bytes+elementBytes*in.elements > maxArgumentBytes {
			return cmp.Or(c.meter.Work(maxArgumentBytes), errArgumentsTooLarge)
		}
	}

	work := in.bytes + in.elements
	if !c.cost.readOnly {
		work *= copyWork
	}
	if err := c.meter.Work(work); err != nil {
		return err
	}

	if c.cost.result != nil {
		if err := c.holdResult(c.cost.result(c, args)); err != nil {
			return err
		}
	}
	if c.cost.scratch != nil {
		c.hold(c.cost.scratch(args))
	}
	if !c.cost.readOnly {
		c.hold(argumentByteCost*in.bytes + argumentValueCost*in.elements)
	}

	return nil
}

// hold charges for memory until the call returns.
func (c *Call) hold(bytes int) {
	c.meter.Hold(bytes)
	c.held += bytes
}

// holdResult charges for a result that has grown to some bytes, unless that is too large.
func (c *Call) holdResult(bytes int) error {
	if bytes > MaxValueBytes {
		return ErrValueTooLarge
	}

	if bytes > c.resultBytes {
		c.hold(resultCopies * (bytes - c.resultBytes))
		c.resultBytes = bytes
	}

	return nil
}

func (c *Call) releaseAll() {
	c.meter.Release(c.held)
	c.held = 0
	c.resultBytes = 0
}

// remember wraps parse to cache its last result, because an argument such as a pattern rarely changes between rows.
func remember[T any](c *Call, parse func(string) (T, error)) func(string) (T, error) {
	const parsedByteCost, parsedCost = 64, 4 << 10

	var (
		last   string
		result T
		err    error
		kept   int // bytes; 0 before the first call
	)

	return func(text string) (T, error) {
		if len(text) > maxPatternBytes {
			var none T
			return none, errPatternTooLarge
		}
		if kept > 0 && text == last {
			return result, err
		}

		size := parsedCost + parsedByteCost*len(text)
		c.meter.Hold(size - kept)
		kept = size

		last = strings.Clone(text)
		result, err = parse(last)
		return result, err
	}
}

// bytesOf returns the length of an argument that is a text or bytes.
func bytesOf(v any) int {
	var in extent
	in.add(v)
	return in.bytes
}

// times returns a bound for a result that has up to factor bytes for each byte of the first argument.
func times(factor int) func(*Call, []any) int {
	return func(_ *Call, args []any) int { return min(factor*bytesOf(args[0]), MaxValueBytes) }
}

// asText returns a bound for the first argument as text.
func asText(c *Call, args []any) int { return types.TextSize(args[0], &c.Args[0]) }

// asParts returns a bound for the first argument, split at the second.
func asParts(_ *Call, args []any) int {
	delimiters := bytesOf(args[0])
	if text, ok := args[0].(string); ok {
		delimiters = strings.Count(text, args[1].(string))
	} else if delimiter := args[1].([]byte); len(delimiter) > 0 {
		delimiters = bytes.Count(args[0].([]byte), delimiter)
	}

	return bytesOf(args[0]) + partBytes*(delimiters+1)
}
