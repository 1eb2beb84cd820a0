package database

import (
	"math/big"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/klamm/klamm/connect"
)

// maxSecondDigits is the finest fraction of a second that PostgreSQL and MySQL store.
const maxSecondDigits = 6

// Precision says which values a column would round or cut. Databases do that without an error, even in strict mode.
// The zero Precision keeps all values.
type Precision struct {
	cuts    func(text string) bool
	isArray bool
}

// PrecisionOf returns the precision of a column for the values of a schema.
func (db *DB) PrecisionOf(s *connect.Schema, c Column) Precision {
	name, isArray := strings.CutPrefix(baseType(c.Type), "_")
	if isArray && s.Type == connect.TypeArray {
		s = s.Value
	}
	if db.millis != nil {
		return Precision{cuts: sqliteCuts(s, name)}
	}

	p := Precision{isArray: isArray}
	sizes := declaredSizes(c.Declared)
	switch name {
	case "date":
		p.cuts = hasClock
	case "time", "timetz", "timestamp", "timestamptz", "datetime", "interval":
		digits := 0
		if len(sizes) > 0 {
			digits = sizes[0]
		} else if db.bindsText {
			digits = maxSecondDigits
		}

		p.cuts = db.timeCuts(name, digits)
	case "varchar":
		if len(sizes) > 0 {
			p.cuts = func(text string) bool { return endsInExcessSpaces(text, sizes[0]) }
		}
	default:
		p.cuts = db.numberCuts(s, name, sizes)
	}

	return p
}

// Cuts reports whether the column would store something other than a result of [DB.Parameter].
func (p Precision) Cuts(parameter any) bool {
	if p.cuts == nil || parameter == nil {
		return false
	}

	text, isText := parameter.(string)
	if !isText {
		var buffer [32]byte
		text = string(appendScalar(buffer[:0], parameter))
	}
	if !p.isArray {
		return p.cuts(text)
	}

	for element := range strings.SplitSeq(strings.Trim(text, "{}"), ",") {
		if p.cuts(strings.Trim(element, `"`)) {
			return true
		}
	}
	return false
}

// declaredSizes returns the numbers in a type such as numeric(10,2).
func declaredSizes(declared string) (sizes []int) {
	_, rest, _ := strings.Cut(declared, "(")
	rest, _, _ = strings.Cut(rest, ")")

	for text := range strings.SplitSeq(rest, ",") {
		if n, err := strconv.Atoi(text); err == nil {
			sizes = append(sizes, n)
		}
	}
	return sizes
}

func (db *DB) numberCuts(s *connect.Schema, name string, sizes []int) func(string) bool {
	isInteger := strings.HasPrefix(string(s.Type), "int")
	scale := 0

	switch name {
	case "numeric", "decimal":
		if len(sizes) < 2 {
			return nil
		}
		scale = sizes[1]
	case "money":
		scale = 2
	case "tinyint", "smallint", "mediumint", "int", "bigint", "year": // MySQL's; PostgreSQL refuses a fraction
	case "float4", "float":
		return floatCuts(s, 32, sizes)
	case "float8", "double":
		return floatCuts(s, 64, sizes)
	default:
		return nil
	}

	if isInteger && scale >= 0 {
		return nil
	}
	return func(text string) bool { return exceedsScale(text, scale) }
}

func floatCuts(s *connect.Schema, bits int, sizes []int) func(string) bool {
	if len(sizes) == 2 { // MySQL's FLOAT(M,D)
		return func(text string) bool { return exceedsScale(text, sizes[1]) || exceedsFloat(text, bits) }
	}
	if s.Type == connect.TypeFloat32 || s.Type == connect.TypeFloat64 && bits == 64 {
		return nil
	}

	return func(text string) bool { return exceedsFloat(text, bits) }
}

// sqliteCuts follows SQLite's rules for affinity. It stores a number as a float, unless it is an integer of 64 bits in a column
// that is not for floats.
func sqliteCuts(s *connect.Schema, name string) func(string) bool {
	has := func(part string) bool { return strings.Contains(name, part) }
	keepsText := name == "" || !has("int") && (has("char") || has("clob") || has("text") || has("blob"))
	onlyFloats := !has("int") && (has("real") || has("floa") || has("doub"))

	switch {
	case keepsText, s.Type == connect.TypeFloat32, s.Type == connect.TypeFloat64:
		return nil
	case onlyFloats:
		return floatCuts(s, 64, nil)
	case strings.HasPrefix(string(s.Type), "int"):
		return nil
	}

	return func(text string) bool {
		_, err := strconv.ParseInt(text, 10, 64)
		return err != nil && exceedsFloat(text, 64)
	}
}

// exceedsScale reports whether a number has digits beyond a scale. The database decides about text that is no number.
func exceedsScale(text string, scale int) bool {
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		exponent, err := strconv.ParseInt(text[i+1:], 10, 32)
		return err == nil && exceedsScale(text[:i], scale+int(exponent))
	}

	whole, fraction, _ := strings.Cut(text, ".")
	if digits := significantDigits(fraction); digits > 0 || scale >= 0 {
		return digits > scale
	}

	// A negative scale rounds to tens, hundreds and so on.
	return strings.ContainsAny(whole[max(len(whole)+scale, 0):], "123456789")
}

// significantDigits counts the digits that text begins with, without the zeros at their end.
func significantDigits(text string) (n int) {
	for i := 0; i < len(text) && text[i] >= '0' && text[i] <= '9'; i++ {
		if text[i] != '0' {
			n = i + 1
		}
	}
	return n
}

// exceedsFloat reports whether a number is neither the nearest float nor the shortest text for it, as 0.1 is.
func exceedsFloat(text string, bits int) bool {
	f, err := strconv.ParseFloat(text, bits)
	if err != nil {
		return false
	}

	var buffer [32]byte
	if string(strconv.AppendFloat(buffer[:0], f, 'f', -1, bits)) == text {
		return false
	}
	if f == 0 { // the exponent may be too large to compute with
		digits, _, _ := strings.Cut(strings.ToLower(text), "e")
		return strings.ContainsAny(digits, "123456789")
	}

	given, isFinite := new(big.Rat).SetString(text)
	if !isFinite {
		return false
	}
	shortest, _ := new(big.Rat).SetString(strconv.FormatFloat(f, 'e', -1, bits))
	wide, _ := strconv.ParseFloat(text, 64)
	isWidened := bits == 32 && wide == f // a float32 that has passed through a float64

	return !isWidened && given.Cmp(shortest) != 0 && given.Cmp(new(big.Rat).SetFloat64(f)) != 0
}

func (db *DB) timeCuts(name string, digits int) func(string) bool {
	dropsDate := name == "time" || name == "timetz"
	dropsOffset := db.bindsText && (name == "time" || name == "timestamp")

	return func(text string) bool {
		_, fraction, _ := strings.Cut(text, ".")
		return significantDigits(fraction) > digits || dropsDate && hasDate(text) || dropsOffset && hasOffset(text)
	}
}

// hasClock reports whether a timestamp is not at midnight.
func hasClock(text string) bool {
	const dateDigits, timestampDigits = len("YYYYMMDD"), len("YYYYMMDDhhmmss")
	if len(text) == timestampDigits && strings.Trim(text, "0123456789") == "" {
		return significantDigits(text) > dateDigits
	}

	colon := strings.IndexByte(text, ':')
	if colon < 0 {
		return false
	}

	clock := text[max(colon-2, 0):]
	if end := strings.IndexAny(clock, "+-"); end >= 0 {
		clock = clock[:end]
	}
	return strings.ContainsAny(clock, "123456789")
}

// hasDate reports whether a time begins with a date, other than the one that Java gives to a time of day.
func hasDate(text string) bool {
	beforeClock, _, _ := strings.Cut(text, ":")
	return strings.Count(beforeClock, "-") >= 2 && !strings.HasPrefix(text, "1970-01-01")
}

// hasOffset reports whether a time ends with an offset from UTC that is not zero.
func hasOffset(text string) bool {
	_, clock, _ := strings.Cut(text, ":")
	sign := strings.IndexAny(clock, "+-")

	return sign >= 0 && strings.ContainsAny(clock[sign:], "123456789")
}

// endsInExcessSpaces reports whether only spaces make a text too long. The database drops those, and refuses other characters.
func endsInExcessSpaces(text string, length int) bool {
	if len(text) <= length || utf8.RuneCountInString(text) <= length {
		return false
	}

	return utf8.RuneCountInString(strings.TrimRight(text, " ")) <= length
}
