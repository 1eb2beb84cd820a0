package rows

import (
	"encoding/base64"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
)

// encoding says what the plain values of a declared column mean. It follows the type after a slash, as in timestamptz/millis.
type encoding struct {
	// unit is what a number counts, or 0.
	unit     time.Duration
	isBase64 bool
}

var encodings = map[string]encoding{
	"":        {},
	"days":    {unit: 24 * time.Hour},
	"seconds": {unit: time.Second},
	"millis":  {unit: time.Millisecond},
	"micros":  {unit: time.Microsecond},
	"nanos":   {unit: time.Nanosecond},
	"base64":  {isBase64: true},
}

// cutEncoding splits a declaration into its type and its encoding.
func cutEncoding(declaration string) (typeName string, _ encoding, isValid bool) {
	typeName, name, _ := strings.Cut(declaration, "/")
	found, isKnown := encodings[name]

	switch leaf := strings.TrimRight(typeName[strings.LastIndexAny(typeName, "<,")+1:], "> "); strings.TrimSpace(leaf) {
	case "binary":
		return typeName, found, isKnown && found.unit == 0
	case "date", "time", "timestamp", "timestamptz", "string":
		return typeName, found, isKnown && !found.isBase64
	}
	return typeName, found, name == ""
}

// decode returns the time or the bytes that a value stands for. Any other value stays as it is.
func (e *Encoder) decode(c *column, s *connect.Schema, v any) (*connect.Schema, any, error) {
	if text, isText := v.(string); isText && c.encoding.isBase64 {
		data, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return nil, nil, c.errorf("the text is not base64; %s", remedy)
		}
		return nil, data, nil
	}

	scale, isNumber := e.decimal.set(s, v)
	if !isNumber || c.encoding.unit == 0 {
		return s, v, nil
	}

	d := &e.decimal
	d.digits.Mul(&d.digits, d.rest.SetInt64(int64(c.encoding.unit)))
	isWhole := d.rescale(scale, 0)
	d.digits.DivMod(&d.digits, d.product.SetInt64(int64(time.Second)), &d.rest)

	if !isWhole || d.digits.BitLen() > maxSecondsBits {
		return nil, nil, c.errorf("the number is no valid time in the unit that %s declares", KeyTypes)
	}

	t := time.Unix(d.digits.Int64(), d.rest.Int64()).UTC()
	if c.kind == kindString {
		return clockSchema, t, nil
	}
	return nil, t, nil
}

// maxSecondsBits keeps a count of microseconds within 64 bits.
const maxSecondsBits = 43

// clockSchema makes a time of day out of a number in a column of text.
var clockSchema = connect.TimeSchema()
