package format

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
	"github.com/klamm/klamm/internal/sql/types"
)

// Guess describes columns that were inferred from a sample. A record outside the sample may not fit them, and still be readable.
type Guess struct {
	// AllMembers says that the query wants every member of a record, so that one without a column is a loss.
	AllMembers bool
	// OnMismatch is told when Decode changes a value or leaves one out.
	OnMismatch func(error)
}

// ErrNoColumn is the mismatch of a key where the sample has had none.
var ErrNoColumn = errors.New("it is left out, because it has no column")

var (
	errNewMember  = errors.New("a member that the sample lacks is left out")
	errSameMember = errors.New("two members have the same name or differ only in case, and one is left out")
	errRounded    = errors.New("a number has more digits than DOUBLE holds, and is rounded")
	errFraction   = errors.New("a time has digits below a millisecond, which only a STRING keeps")
	errTruncated  = errors.New("an integer drops the fraction of a number; declare it as DOUBLE or DECIMAL")
	errFineTime   = errors.New("a time has digits below a microsecond, which only a STRING keeps")
	errUntyped    = errors.New("it was NULL in the whole sample, so its column is text, which this value is not")
	errBinary     = errors.New("bytes that are not UTF-8 are replaced")
)

// errFractionOf returns the mismatch for a time that loses digits in a type.
func errFractionOf(t *types.Type) error {
	if t.Micro {
		return errFineTime
	}

	return errFraction
}

// conversionError is the mismatch of a value that gets another type.
type conversionError struct {
	found string
	to    types.Kind
}

// Error names both types.
func (e conversionError) Error() string { return fmt.Sprintf("%s is converted to %s", e.found, e.to) }

func errConverted(found string, t *types.Type) error { return conversionError{found, t.Kind} }

// ChangesValue reports whether a mismatch, which may be nil, gives a column another value than its record has. A member without a
// column does not. Neither does a value that joins the text of others, or a time that keeps as many digits as in Postgres.
func ChangesValue(mismatch error) bool {
	if mismatch == nil {
		return false
	}
	if conversion, ok := errors.AsType[conversionError](mismatch); ok {
		return conversion.to != types.KindString
	}

	return !errors.Is(mismatch, errNewMember) && !errors.Is(mismatch, ErrNoColumn) && !errors.Is(mismatch, errFineTime)
}

// worse returns the first of two mismatches, unless only the second ChangesValue. Either may be nil.
func worse(first, second error) error {
	if first == nil || ChangesValue(second) && !ChangesValue(first) {
		return second
	}

	return first
}

// report may be called on nil, which is for declared columns.
func (g *Guess) report(mismatch error) {
	if g != nil && mismatch != nil {
		g.OnMismatch(mismatch)
	}
}

// losesFraction reports whether the text of a time has digits that a type lacks, and that are not 0.
func losesFraction(text string, t *types.Type) bool {
	digits := 3
	if t.Micro {
		digits = 6
	}

	point := strings.IndexAny(text, ".,")
	if point < 0 {
		return false
	}

	fraction := text[point+1:]
	fraction = fraction[:len(fraction)-len(strings.TrimLeft(fraction, "0123456789"))]
	return len(strings.TrimRight(fraction, "0")) > digits
}

// exactDigits is how many digits survive in any DOUBLE.
const exactDigits = 15

// isRounded reports whether a DOUBLE has lost digits of the JSON number that it was read from.
func isRounded(text string, f float64) bool {
	if len(text) <= exactDigits && f != 0 {
		return false
	}

	// Programs print the shortest digits that identify a DOUBLE, or a fixed number of them.
	digits := significantDigits(text)
	if digits == significantDigits(strconv.FormatFloat(f, 'e', -1, 64)) {
		return false
	}
	return digits != significantDigits(strconv.FormatFloat(f, 'e', max(len(digits)-1, 0), 64))
}

func significantDigits(number string) string {
	if i := strings.IndexAny(number, "eE"); i >= 0 {
		number = number[:i]
	}
	return strings.Trim(strings.Replace(number, ".", "", 1), "-0")
}

// scalarMismatch returns how a value of a schema differs from the guessed column that it was read into, or nil.
func scalarMismatch(v any, s *connect.Schema, t *types.Type) error {
	n, isInt := values.Int(v)
	_, isDecimal := v.(connect.Decimal)

	switch {
	case t.Kind == types.KindString && s.Type != connect.TypeString:
		return errConverted("the schema's "+string(s.Type), t)
	case t.Kind == types.KindDouble && isInt && isRounded(strconv.FormatInt(n, 10), float64(n)):
		return errRounded
	case t.Kind == types.KindDouble && isDecimal:
		return errConverted("a decimal", t)
	}
	return nil
}

// hasOtherValues reports whether a struct has a value in a field that is none of some sources.
func hasOtherValues(v *connect.Struct, sources []fieldSource) bool {
	matched := 0
	for _, source := range sources {
		if source.index >= 0 {
			matched++
		}
	}
	if matched >= len(v.Values) {
		return false
	}

	for i, value := range v.Values {
		if value != nil && !slices.ContainsFunc(sources, func(source fieldSource) bool { return source.index == i }) {
			return true
		}
	}
	return false
}
