package avro

import (
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/foundation/text"
)

// maxPrecision is the precision up to which a decimal appears as a number. A larger one appears as bytes.
const maxPrecision = 900

const secondsPerDay = 24 * 60 * 60

// logical is a logical type that has its own form in JSON, or that not every string fits. The zero value is none.
type logical struct {
	name             string
	precision, scale int    // of a decimal
	layout           string // of a date or time
	perSecond        int64  // units of a time; 0 for a date
}

// parseLogical ignores a logical type that is unknown or invalid, as the specification requires. An invalid decimal keeps
// its name, because its bytes are still no text.
func parseLogical(n *node, v *jsontree.Value) logical {
	l := logical{name: v.Get("logicalType").Str()}
	i := strings.LastIndexByte(l.name, '-')
	family := l.name[:max(i, 0)]
	switch l.name[i+1:] {
	case "millis":
		l.perSecond = 1e3
	case "micros":
		l.perSecond = 1e6
	case "nanos":
		l.perSecond = 1e9
	}
	switch {
	case l.name == "decimal" && (n.kind == kindBytes || n.kind == kindFixed):
		precision, _ := v.Get("precision").Int()
		scale, _ := v.Get("scale").Int()
		if precision < 1 || precision > maxPrecision || scale < 0 || scale > precision {
			return l
		}
		l.precision, l.scale = int(precision), int(scale)
	case l.name == "uuid" && (n.kind == kindString || n.kind == kindFixed && n.size == 16):
	case l.name == "duration" && n.kind == kindFixed && n.size == 12, l.name == "big-decimal" && n.kind == kindBytes:
	case l.name == "date" && n.kind == kindInt:
		l.layout = time.DateOnly
	case l.name == "time-millis" && n.kind == kindInt, l.name == "time-micros" && n.kind == kindLong:
		l.layout = timeOfDay
	case family == "timestamp" && l.perSecond > 0 && n.kind == kindLong:
		l.layout = time.RFC3339Nano
	case family == "local-timestamp" && l.perSecond > 0 && n.kind == kindLong:
		l.layout = time.DateOnly + "T" + timeOfDay
	default:
		return logical{}
	}
	return l
}

const timeOfDay = "15:04:05.999999999"

// appendTime appends a date or time as a string, unless its layout cannot express it.
func (l *logical) appendTime(dst []byte, n int64) ([]byte, bool) {
	seconds, nanos := n*secondsPerDay, int64(0)
	if l.perSecond > 0 {
		seconds, nanos = n/l.perSecond, n%l.perSecond*(1e9/l.perSecond)
	}
	t := time.Unix(seconds, nanos).UTC()
	if t.Year() < 1 || t.Year() > 9999 || l.layout == timeOfDay && (n < 0 || seconds >= secondsPerDay) {
		return dst, false
	}
	return append(t.AppendFormat(append(dst, '"'), l.layout), '"'), true
}

// readTime reads any common spelling of a date or time. It neither assumes a zone nor drops one.
func (l *logical) readTime(s string) (time.Time, error) {
	switch l.layout {
	case time.DateOnly:
		return text.ParseDate(s)
	case timeOfDay:
		return text.ParseClock(s)
	}

	t, strictErr := time.Parse(l.layout, s)
	if strictErr == nil {
		return t, nil
	}

	t, hasZone, err := text.ParseWallTime(s)
	if err == nil && hasZone != (l.layout == time.RFC3339Nano) {
		return t, strictErr
	}
	return t, err
}

func (l *logical) parseTime(s string) (int64, error) {
	t, err := l.readTime(s)
	if errors.Is(err, text.ErrAmbiguousDate) {
		return 0, err
	}
	if err != nil {
		return 0, fmt.Errorf("expected a %s such as %s", l.name, time.Date(2030, 12, 31, 23, 59, 0, 0, time.UTC).Format(l.layout))
	}
	if l.perSecond == 0 {
		return t.Unix() / secondsPerDay, nil
	}
	unit := 1e9 / l.perSecond
	n := big.NewInt(t.Unix())
	n.Mul(n, big.NewInt(l.perSecond)).Add(n, big.NewInt(int64(t.Nanosecond())/unit))
	if int64(t.Nanosecond())%unit != 0 || !n.IsInt64() {
		return 0, fmt.Errorf("a %s cannot hold this time exactly", l.name)
	}
	return n.Int64(), nil
}

// appendBytes appends a UUID or decimal, unless the bytes are none.
func (l *logical) appendBytes(dst, b []byte) ([]byte, bool) {
	if l.name == "uuid" {
		return jsontree.AppendString(dst, schema.GUID(b).String()), true
	}
	if l.precision == 0 || len(b) == 0 || len(b) > maxPrecision {
		return dst, false
	}
	n := new(big.Int).SetBytes(b)
	negative := b[0] >= 0x80
	if negative {
		n.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))), n)
	}
	digits := n.String()
	if len(digits) > l.precision {
		return dst, false
	}
	if negative {
		dst = append(dst, '-')
	}
	digits = strings.Repeat("0", max(0, l.scale+1-len(digits))) + digits
	point := len(digits) - l.scale
	dst = append(dst, digits[:point]...)
	if l.scale > 0 {
		dst = append(append(dst, '.'), digits[point:]...)
	}
	return dst, true
}

// decimalBytes returns a number in two's complement: in size bytes, or in as few as possible if size is 0.
func (l *logical) decimalBytes(v *jsontree.Value, size int) ([]byte, error) {
	n, ok := v.Decimal().Scaled(l.scale, l.precision)
	if !ok {
		return nil, fmt.Errorf("the number does not fit a decimal with %d digits, %d of them after the point", l.precision, l.scale)
	}
	b := schema.TwosComplement(n, min(size, maxPrecision))
	if size > 0 && len(b) != size {
		return nil, fmt.Errorf("the number cannot be stored as a decimal of %d bytes", size)
	}
	return b, nil
}

func parseUUID(s string) ([]byte, error) {
	b, err := hex.DecodeString(strings.ReplaceAll(s, "-", ""))
	if err != nil || len(b) != 16 {
		return nil, errors.New("expected a UUID")
	}
	return b, nil
}
