package rows

import (
	"encoding/hex"
	"math"
	"math/big"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectjson"
	"github.com/klamm/klamm/internal/connector/storage/format"
	"github.com/klamm/klamm/internal/data/values"
)

// remedy is what helps if a value does not fit its column, whose type cannot change.
const remedy = "convert the field with a transform, or give it another type in " + KeyTypes + ", which starts a new column " +
	"and renames the old one"

// putLeaf appends a value that is not null, if the column holds it exactly.
func (e *Encoder) putLeaf(c *column, s *connect.Schema, v any, at levels) error {
	if c.encoding != (encoding{}) {
		var err error
		if s, v, err = e.decode(c, s, v); err != nil {
			return err
		}
	}

	switch c.kind {
	case kindString:
		return e.putString(c, s, v, at)
	case kindInt, kindLong:
		return e.putInteger(c, s, v, at)
	case kindFloat, kindDouble:
		return e.putFloat(c, s, v, at)
	case kindDecimal:
		return e.putDecimal(c, s, v, at)
	case kindDate, kindTime, kindTimestamp, kindTimestampTz:
		n, err := e.temporalOrCut(c, s, v)
		if err == nil {
			e.putNumber(c, n, at)
		}
		return err
	case kindBoolean:
		return e.putBoolean(c, s, v, at)
	}
	return e.putBinary(c, s, v, at)
}

// putNumber appends the low bytes of a number, as many as the column has.
func (e *Encoder) putNumber(c *column, n int64, at levels) {
	e.data = format.AppendNumber(e.data, c.firstLeaf, at.repetition, c.definition, uint64(n), c.width)
}

func (e *Encoder) putBytes(c *column, value []byte, at levels) {
	e.data = format.AppendCell(e.data, c.firstLeaf, at.repetition, c.definition, value)
}

func (e *Encoder) putBoolean(c *column, s *connect.Schema, v any, at levels) error {
	switch b, ok := v.(bool); {
	case !ok:
		return errMismatch(c, s, v)
	case b:
		e.putNumber(c, 1, at)
	default:
		e.putNumber(c, 0, at)
	}
	return nil
}

func (e *Encoder) putString(c *column, s *connect.Schema, v any, at levels) error {
	text, ok := v.(string)
	if !ok {
		var buffer [32]byte
		if clock, ok := appendClock(buffer[:0], logicalOf(s), v); ok {
			e.putBytes(c, clock, at)
			return nil
		}

		var err error
		if text, err = e.textOf(c, s, v); err != nil {
			return err
		}
	}

	return e.putText(c, text, at)
}

func (e *Encoder) putText(c *column, text string, at levels) error {
	// One such string would make some readers refuse the whole file.
	if !utf8.ValidString(text) {
		return c.errorf("the text is not valid UTF-8; read it with ByteArrayConverter, or make the column binary in %s",
			KeyTypes)
	}
	e.data = format.AppendCell(e.data, c.firstLeaf, at.repetition, c.definition, text)
	return nil
}

// textOf returns the text of a value that is not a string, if text is its usual form or the user has asked for it.
func (e *Encoder) textOf(c *column, s *connect.Schema, v any) (string, error) {
	switch {
	case logicalOf(s).kind == kindDecimal && (c.pinned || exceedsIceberg(s)):
		if scale, ok := e.decimal.set(s, v); ok {
			return connect.Decimal{Unscaled: &e.decimal.digits, Scale: scale}.String(), nil
		}
	case c.pinned:
		if t, ok := v.(time.Time); ok {
			return t.UTC().Format(time.RFC3339Nano), nil
		}
		if d, ok := v.(connect.Decimal); ok {
			return d.String(), nil
		}
		if data, ok := v.([]byte); ok {
			return string(data), nil
		}

		text, err := connectjson.Payload(s, v)
		if err != nil {
			return "", c.errorf("%w", err)
		}
		return string(text), nil
	}
	return "", errMismatch(c, s, v)
}

func (e *Encoder) putInteger(c *column, s *connect.Schema, v any, at levels) error {
	n, ok := v.(int64)
	if !ok {
		if n, ok = values.Int(v); !ok {
			if n, ok = e.wholeNumber(s, v); !ok {
				return errMismatch(c, s, v)
			}
		}
	}

	if c.kind == kindInt && n != int64(int32(n)) {
		return errWider(c)
	}
	e.putNumber(c, n, at)
	return nil
}

// wholeNumber converts a float or a decimal without a fraction.
func (e *Encoder) wholeNumber(s *connect.Schema, v any) (n int64, ok bool) {
	scale, ok := e.decimal.set(s, v)
	if !ok || !e.decimal.rescale(scale, 0) || !e.decimal.digits.IsInt64() {
		return 0, false
	}
	return e.decimal.digits.Int64(), true
}

func (e *Encoder) putFloat(c *column, s *connect.Schema, v any, at levels) error {
	var f float64
	switch v := v.(type) {
	case float64:
		f = v
	case float32:
		f = float64(v)
	default:
		if printed, ok := printedFloat(s, v); ok {
			f = printed
			break
		}

		scale, ok := e.decimal.set(s, v)
		if !ok || scale != 0 {
			return errMismatch(c, s, v)
		}

		var accuracy big.Accuracy
		if f, accuracy = e.decimal.digits.Float64(); accuracy != big.Exact {
			return c.errorf("a floating-point column would round the integer; %s", remedy)
		}
	}

	switch {
	case c.kind == kindDouble:
		e.putNumber(c, int64(math.Float64bits(f)), at)
	case float64(float32(f)) == f || math.IsNaN(f):
		e.putNumber(c, int64(math.Float32bits(float32(f))), at)
	default:
		return errWider(c)
	}
	return nil
}

// putBinary appends to a column of the types binary, fixed and uuid.
func (e *Encoder) putBinary(c *column, s *connect.Schema, v any, at levels) error {
	switch v := v.(type) {
	case []byte:
		if c.width != 0 && len(v) != c.width {
			return c.errorf("the value has %d bytes, and the column takes %d; %s", len(v), c.width, remedy)
		}
		e.putBytes(c, v, at)
		return nil
	case string:
		if id, ok := parseUUID(v); ok && c.kind == kindUUID {
			e.putBytes(c, id[:], at)
			return nil
		}
		if c.kind == kindBinary && c.pinned {
			e.data = format.AppendCell(e.data, c.firstLeaf, at.repetition, c.definition, v)
			return nil
		}
	}
	return errMismatch(c, s, v)
}

func parseUUID(text string) (id [16]byte, ok bool) {
	if len(text) != 36 || text[8] != '-' || text[13] != '-' || text[18] != '-' || text[23] != '-' {
		return id, false
	}

	digits := make([]byte, 0, 32)
	for _, group := range [...]string{text[:8], text[9:13], text[14:18], text[19:23], text[24:]} {
		digits = append(digits, group...)
	}
	_, err := hex.Decode(id[:], digits)
	return id, err == nil
}

func errMismatch(c *column, s *connect.Schema, v any) error {
	found := values.Describe(v)
	switch v.(type) {
	case connect.Decimal:
		found = "decimal"
	case time.Time:
		found = "timestamp"
	}
	if logicalOf(s).kind != kindUnknown && s.Name != "" {
		found = s.Name[strings.LastIndexByte(s.Name, '.')+1:]
	}
	return c.errorf("a column of the type %s cannot hold this %s exactly; %s", c.typeName(), found, remedy)
}

func (c *column) typeName() string {
	if c.isLeaf() {
		return c.icebergType().String()
	}
	return c.icebergType().Type()
}
