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
	sign := cell[:len(cell)-len(unsigned)]

	mantissa, exponent := unsigned, ""
	if i := strings.IndexAny(unsigned, "eE"); i >= 0 {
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
	i := strings.IndexAny(whole, ".,"+spacers)
	if i < 1 || i > 3 {
		return whole
	}

	_, size := utf8.DecodeRuneInString(whole[i:])
	groups := strings.Split(whole, whole[i:i+size])
	for _, group := range groups[1:] {
		if len(group) != 3 {
			return whole
		}
	}
	return strings.Join(groups, "")
}

func isDigits(s string) bool {
	return s != "" && strings.Trim(s, "0123456789") == ""
}
