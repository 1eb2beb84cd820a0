package avro

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/walk"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/foundation/text"
)

// encoder writes a JSON value in Avro's binary encoding.
type encoder struct {
	out        []byte
	start      int // where the payload begins in out
	budget     walk.Budget
	inDefault  bool // the value is a default in the schema: it has no wrapped unions, and may have unknown fields
	standard   bool // the value's writer is known to use Avro's JSON encoding
	prescribed bool // an API or the user says so, and not just the wrapper of a union
}

// bytesPerStep is the length of text that costs one step, so that large defaults cannot multiply without limit.
const bytesPerStep = 16

func (e *encoder) value(n *node, v *jsontree.Value, depth int) error {
	e.budget.Spend(len(v.Text) / bytesPerStep)
	if err := e.budget.Visit(depth); err != nil {
		return err
	}
	if len(e.out)-e.start > schema.MaxJSONSize {
		return fmt.Errorf("%w: with its defaults, the payload has more than %d bytes", schema.ErrTooLarge, schema.MaxJSONSize)
	}
	if n.kind == kindUnion {
		return e.union(n, v, depth)
	}
	if !accepts(n, v) {
		return mismatch(n, v)
	}
	switch n.kind {
	case kindBoolean:
		e.out = append(e.out, 0)
		if v.Text == "true" {
			e.out[len(e.out)-1] = 1
		}
	case kindInt, kindLong:
		return e.integer(n, v)
	case kindFloat, kindDouble:
		return e.float(n, v)
	case kindString:
		if n.logical.name == "uuid" && !e.inDefault && !e.standard {
			if _, err := parseUUID(v.Text); err != nil {
				return err
			}
		}
		e.string(v.Text)
	case kindBytes, kindFixed:
		return e.bytes(n, v)
	case kindEnum:
		i, ok := n.index[v.Text]
		if !ok {
			return fmt.Errorf("the enum %s has no symbol %q", n, walk.Clip(v.Text))
		}
		e.long(int64(i))
	case kindRecord:
		return e.record(n, v, depth+1)
	case kindArray, kindMap:
		return e.block(n, v, depth+1)
	}
	return nil
}

// accepts reports whether the type has values of this kind of JSON.
func accepts(n *node, v *jsontree.Value) bool {
	switch n.kind {
	case kindNull:
		return v.Kind == jsontree.Null
	case kindBoolean:
		return v.Kind == jsontree.Bool
	case kindInt, kindLong:
		return v.Kind == jsontree.Number || v.Kind == jsontree.String && n.logical.layout != ""
	case kindFloat, kindDouble:
		return v.Kind == jsontree.Number || v.Text == "NaN" || v.Text == "Infinity" || v.Text == "-Infinity"
	case kindBytes, kindFixed:
		return v.Kind == jsontree.String || v.Kind == jsontree.Number && n.logical.precision > 0
	case kindString, kindEnum:
		return v.Kind == jsontree.String
	case kindArray:
		return v.Kind == jsontree.Array
	}
	return v.Kind == jsontree.Object
}

func mismatch(n *node, v *jsontree.Value) error {
	return fmt.Errorf("expected %s, found %s", n, v.Describe())
}

func (e *encoder) long(n int64) { e.out = binary.AppendVarint(e.out, n) }

func (e *encoder) string(s string) {
	e.long(int64(len(s)))
	e.out = append(e.out, s...)
}

func (e *encoder) integer(n *node, v *jsontree.Value) error {
	i, ok := v.Int()
	if v.Kind == jsontree.String {
		var err error
		if i, err = n.logical.parseTime(v.Text); err != nil {
			return err
		}
	} else if !ok || n.kind == kindInt && i != int64(int32(i)) {
		return fmt.Errorf("expected a whole number in the range of the type %s", n)
	} else if n.logical.name == "date" && !e.inDefault && text.SpellsDate(i) {
		return fmt.Errorf("the number %d would count days since 1970; write a date as a string", i)
	}
	e.long(i)
	return nil
}

func (e *encoder) float(n *node, v *jsontree.Value) error {
	bits := 64
	if n.kind == kindFloat {
		bits = 32
	}
	f, err := strconv.ParseFloat(v.Text, bits)
	switch {
	case err != nil:
		return fmt.Errorf("the number is too large for a %s", n)
	case n.kind == kindFloat:
		e.out = binary.LittleEndian.AppendUint32(e.out, math.Float32bits(float32(f)))
	default:
		e.out = binary.LittleEndian.AppendUint64(e.out, math.Float64bits(f))
	}
	return nil
}

func (e *encoder) bytes(n *node, v *jsontree.Value) (err error) {
	var b []byte
	switch {
	case v.Kind == jsontree.Number:
		b, err = n.logical.decimalBytes(v, n.size)
	case n.logical.name == "uuid" && len(v.Text) == 36:
		b, err = parseUUID(v.Text)
	case n.logical.name != "" && e.isText(v.Text) && !e.isDecimal(n, v.Text):
		// As bytes, which is what a string means here, it would silently become another value.
		err = textError(n.logical, v.Text)
	default:
		b, err = latin1(v.Text)
	}
	switch {
	case err != nil:
		return err
	case n.kind == kindBytes:
		e.long(int64(len(b)))
	case len(b) != n.size:
		return fmt.Errorf("%s has %d bytes, not %d", n, n.size, len(b))
	}
	e.out = append(e.out, b...)
	return nil
}

// isText reports whether a string is a person's text, and not the bytes of a logical type.
func (e *encoder) isText(s string) bool {
	switch {
	case e.inDefault:
		return false
	case e.standard:
		return isSurelyText(s)
	}
	return mayBeText(s)
}

// isDecimal reports whether the specification makes a string the bytes of a decimal, although they look like text.
func (e *encoder) isDecimal(n *node, s string) bool {
	b, err := latin1(s)
	if !e.prescribed || n.logical.name != "decimal" || err != nil || isQuotedAmount(s) {
		return false
	}

	_, fits := n.logical.appendBytes(nil, b)
	return fits || n.logical.precision == 0 // an invalid decimal is plain bytes
}

// ErrTextAsDecimal is wrapped by the error for a string that looks like text, and not like the bytes of a decimal.
var ErrTextAsDecimal = errors.New("write a decimal as a number such as 12.50, without quotes")

func textError(l logical, s string) error {
	switch {
	case l.precision > 0:
		return fmt.Errorf("%w; found the text %q", ErrTextAsDecimal, walk.Clip(s))
	case l.name == "uuid":
		return fmt.Errorf("expected a UUID, found %q", walk.Clip(s))
	}
	return fmt.Errorf("this %s can only be written as its bytes, and %q is text", l.name, walk.Clip(s))
}

func latin1(s string) ([]byte, error) {
	b := make([]byte, 0, len(s))
	for _, r := range s {
		if r > 0xff {
			return nil, errors.New(`bytes are written as characters from \u0000 to \u00FF`)
		}
		b = append(b, byte(r))
	}
	return b, nil
}

func (e *encoder) record(n *node, v *jsontree.Value, depth int) error {
	if !e.budget.Spend(len(n.fields) + len(v.Items)) {
		return walk.ErrSteps
	}
	values := make([]*jsontree.Value, len(n.fields))
	for i := range v.Items {
		m := &v.Items[i]
		if at, ok := n.index[m.Key]; ok {
			values[at] = m
		} else if !e.inDefault {
			return walk.InField(m.Key, fmt.Errorf("the record %s has no such field", n))
		}
	}
	for i, f := range n.fields {
		if err := e.field(f, values[i], depth); err != nil {
			return walk.InField(f.name, err)
		}
	}
	return nil
}

func (e *encoder) field(f *field, v *jsontree.Value, depth int) error {
	if v != nil {
		return e.value(f.typ, v, depth)
	}
	if f.def == nil {
		if i, ok := f.typ.index["null"]; ok && f.typ.kind == kindUnion && !e.inDefault {
			e.long(int64(i))
			return nil
		}
		return errors.New("the field is missing, and has no default")
	}
	outer := e.inDefault
	e.inDefault = true
	err := e.value(f.typ, f.def, depth)
	e.inDefault = outer
	if err != nil && !errors.Is(err, schema.ErrTooLarge) {
		return errors.New("the field is missing, and its default does not match its type")
	}
	return err
}

func (e *encoder) block(n *node, v *jsontree.Value, depth int) error {
	if len(v.Items) > 0 {
		e.long(int64(len(v.Items)))
	}
	for i := range v.Items {
		item := &v.Items[i]
		if n.kind == kindMap {
			e.budget.Spend(len(item.Key) / bytesPerStep)
			e.string(item.Key)
		}
		if err := e.value(n.elem, item, depth); err != nil && n.kind == kindMap {
			return walk.InField(item.Key, err)
		} else if err != nil {
			return walk.InItem(i, err)
		}
	}
	e.long(0)
	return nil
}

// union writes the branch that an object with one member names, or else the first branch that can hold the value. A branch
// that would round or respell the value, or take text for a decimal, comes last.
func (e *encoder) union(n *node, v *jsontree.Value, depth int) error {
	start := len(e.out)
	var failure error
	try := func(i int, v *jsontree.Value) (done bool) {
		e.out = e.out[:start]
		e.long(int64(i))
		err := e.value(n.branches[i], v, depth)
		done = err == nil || errors.Is(err, schema.ErrTooLarge)
		if done || failure == nil {
			failure = err
		}
		return done
	}
	if v.Kind == jsontree.Object && len(v.Items) == 1 && !e.inDefault {
		outer := e.standard
		e.standard = true
		i, named := n.index[v.Items[0].Key]
		done := named && try(i, &v.Items[0])
		e.standard = outer
		if done {
			return failure
		}
	}
	if !e.budget.Spend(len(n.branches) / 8) {
		return walk.ErrSteps
	}
	for _, last := range [...]bool{false, true} {
		for i, b := range n.branches {
			if accepts(b, v) && last == e.isLastResort(b, v) && try(i, v) {
				return failure
			}
		}
	}
	if failure == nil {
		return mismatch(n, v)
	}
	return failure
}

// isLastResort reports whether a branch of a union may give a value another meaning than its writer's.
func (e *encoder) isLastResort(n *node, v *jsontree.Value) bool {
	takesText := n.logical.name == "decimal" && v.Kind == jsontree.String && e.isText(v.Text)
	return !e.inDefault && (takesText || rounds(n, v) || respells(n, v))
}

// respells reports whether the string v is not in the layout of a date or time.
func respells(n *node, v *jsontree.Value) bool {
	if v.Kind != jsontree.String || n.logical.layout == "" {
		return false
	}

	_, err := time.Parse(n.logical.layout, v.Text)
	return err != nil
}

// rounds reports whether a float or double would print differently from the number v.
func rounds(n *node, v *jsontree.Value) bool {
	if v.Kind != jsontree.Number || n.kind != kindFloat && n.kind != kindDouble {
		return false
	}
	bits := 64
	if n.kind == kindFloat {
		bits = 32
	}
	f, err := strconv.ParseFloat(v.Text, bits)
	stored := jsontree.Value{Text: strconv.FormatFloat(f, 'e', -1, bits)}
	return err != nil || stored.Decimal() != v.Decimal()
}
