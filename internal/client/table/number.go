package table

import (
	"errors"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Decimal is the character that separates a number's fraction.
type Decimal string

// The decimal separators.
const (
	Unknown Decimal = ""
	Point   Decimal = "."
	Comma   Decimal = ","
)

// spacers separate thousands with either decimal separator: the Swiss apostrophes, and the spaces that do not break a line.
const spacers = "'’\u00a0\u202f"

// maxSafeDigits is how many digits always fit into 64 bits.
const maxSafeDigits = 18

// ParseDecimal parses point, comma or one of the two characters. An empty text is Unknown.
func ParseDecimal(s string) (Decimal, error) {
	switch s {
	case "":
		return Unknown, nil
	case "point", ".":
		return Point, nil
	case "comma", ",":
		return Comma, nil
	}
	return Unknown, errors.New("must be point or comma")
}

// parse returns a cell as a JSON number with the same digits. Identifiers are no numbers: those with a leading zero or a plus
// sign, those beyond 64 bits, and those like 12E34.
func (d Decimal) parse(cell string) (number string, ok bool) {
	unsigned := strings.TrimPrefix(cell, "-")
	digits := countDigits(unsigned)
	if digits == 0 {
		return "", false
	}

	// Most numbers are spelled as in JSON, and most other cells show that they are none right after their first digits.
	switch rest := unsigned[digits:]; {
	case digits > 1 && unsigned[0] == '0':
		return "", false
	case rest == "" && digits <= maxSafeDigits, d == Point && strings.HasPrefix(rest, ".") && isDigits(rest[1:]):
		return cell, true
	case strings.HasPrefix(rest, ".") && len(rest) < len(".000") && d == Comma:
		return "", false
	case rest != "" && rest[0] < utf8.RuneSelf && strings.IndexByte(".,'eE", rest[0]) < 0:
		return "", false
	}
	return d.respell(cell[:len(cell)-len(unsigned)], unsigned)
}

// respell is parse for a cell with an exponent, a comma, separators between thousands, or many digits.
func (d Decimal) respell(sign, unsigned string) (number string, ok bool) {
	mantissa, exponent := unsigned, ""
	if i := strings.IndexFunc(unsigned, func(c rune) bool { return c == 'e' || c == 'E' }); i >= 0 {
		mantissa, exponent = unsigned[:i], unsigned[i:]
		if len(exponent) < 3 || len(exponent) > 5 || !strings.Contains("+-", exponent[1:2]) || !isDigits(exponent[2:]) {
			return "", false
		}
	}

	whole, fraction, hasFraction := strings.Cut(mantissa, string(d))
	whole = d.ungroup(whole)
	if !isDigits(whole) || len(whole) > 1 && whole[0] == '0' || hasFraction && !isDigits(fraction) {
		return "", false
	}

	if hasFraction {
		return sign + whole + "." + fraction + exponent, true
	}
	if _, err := strconv.ParseInt(sign+whole, 10, 64); err != nil {
		return "", false
	}
	return sign + whole + exponent, true
}

// normalizeNumber respells what parse would take for an identifier or for text: +7, 007, .5, 1e5 and the minus sign of
// typography.
func normalizeNumber(cell string) string {
	sign, unsigned := "", strings.TrimSpace(cell)
	switch first, size := utf8.DecodeRuneInString(unsigned); first {
	case '-', '−':
		sign, unsigned = "-", unsigned[size:]
	case '+':
		unsigned = unsigned[size:]
	}
	if strings.IndexAny(unsigned, "0123456789.,") != 0 {
		return cell
	}

	unsigned = strings.TrimLeft(unsigned, "0")
	if unsigned == "" || !isDigits(unsigned[:1]) {
		unsigned = "0" + unsigned
	}
	if i := strings.IndexAny(unsigned, "eE") + 1; i > 0 && isDigits(unsigned[i:]) {
		unsigned = unsigned[:i] + "+" + unsigned[i:]
	}

	return sign + unsigned
}

// ungroup removes the separators between thousands, if they are all in their places.
func (d Decimal) ungroup(whole string) string {
	i := countDigits(whole)
	first, size := utf8.DecodeRuneInString(whole[i:])
	if i < 1 || i > 3 || !strings.ContainsRune(".,"+spacers, first) {
		return whole
	}

	separator := whole[i : i+size]
	for rest := whole[i:]; rest != ""; rest = rest[size+3:] {
		if !strings.HasPrefix(rest, separator) || countDigits(rest[size:]) != 3 {
			return whole
		}
	}
	return strings.ReplaceAll(whole, separator, "")
}

// isInteger reports whether a cell is the same number, spelled as in JSON, with either separator.
func isInteger(cell string) bool {
	return len(cell) <= maxSafeDigits && isDigits(cell) && (len(cell) == 1 || cell[0] != '0')
}

func isDigits(s string) bool { return s != "" && countDigits(s) == len(s) }

// countDigits returns how many digits s begins with.
func countDigits(s string) int {
	n := 0
	for n < len(s) && s[n]-'0' <= 9 {
		n++
	}
	return n
}
