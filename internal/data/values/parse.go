package values

import (
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
)

// maxNumberLength is the longest text that Parse tries as a number.
const maxNumberLength = 1000

// Parse infers the type of a header's text: a boolean, the smallest integer type, a float, a decimal, a date, a time or a
// timestamp. Other text stays a string, and so does text that Format would not write back unchanged, such as 007.
func Parse(text string) (*connect.Schema, any) {
	if s, v := infer(text); s != nil && Format(v) == text {
		return s, v
	}
	return &connect.Schema{Type: connect.TypeString}, text
}

func infer(text string) (*connect.Schema, any) {
	if text == "true" || text == "false" {
		return &connect.Schema{Type: connect.TypeBoolean}, text == "true"
	}
	if text == "" || len(text) > maxNumberLength || text[0] != '-' && (text[0] < '0' || text[0] > '9') {
		return nil, nil
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		for _, t := range []connect.Type{connect.TypeInt8, connect.TypeInt16, connect.TypeInt32, connect.TypeInt64} {
			if v, fits := Narrow(t, n); fits {
				return &connect.Schema{Type: t}, v
			}
		}
	}
	if f, err := strconv.ParseFloat(text, 64); err == nil && !math.IsInf(f, 0) {
		switch text {
		case Format(float32(f)):
			return &connect.Schema{Type: connect.TypeFloat32}, float32(f)
		case Format(f):
			return &connect.Schema{Type: connect.TypeFloat64}, f
		}
	}
	whole, fraction, _ := strings.Cut(text, ".")
	if unscaled, ok := new(big.Int).SetString(whole+fraction, 10); ok {
		return connect.DecimalSchema(len(fraction)), connect.Decimal{Unscaled: unscaled, Scale: len(fraction)}
	}
	if t, err := time.Parse(dateLayout, text); err == nil {
		return connect.DateSchema(), t
	}
	if t, err := time.Parse(timeLayout, text); err == nil {
		return connect.TimeSchema(), t.AddDate(1970, 0, 0)
	}
	if t, err := time.Parse(timestampLayout, text); err == nil {
		return connect.TimestampSchema(), t
	}
	return nil, nil
}
