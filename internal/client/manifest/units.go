package manifest

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/klamm/klamm/internal/client/humanize"
)

// unit says how a file spells a number.
type unit int

const (
	count unit = iota
	size
	millis
)

func (u unit) parse(text string) (int64, error) {
	switch u {
	case size:
		number := strings.TrimSuffix(plainNumber(text), "/s")
		if strings.Contains(number, ".") && strings.Trim(number, "0123456789.") == "" {
			return 0, fmt.Errorf("%q is not a whole number of bytes", text)
		}
		return humanize.ParseSize(number)
	case millis:
		d, err := humanize.ParseDuration(text)
		if d%time.Millisecond != 0 {
			return 0, fmt.Errorf("%q is not a whole number of milliseconds", text)
		}
		return d.Milliseconds(), err
	}

	n, err := strconv.ParseInt(plainNumber(text), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%q is not a whole number", text)
	}
	return n, nil
}

// read is like parse, but takes any number of milliseconds, even more than a time.Duration can hold.
func (u unit) read(text string) (int64, error) {
	if digits, ok := strings.CutSuffix(text, "ms"); u == millis && (ok || text == "0") {
		if n, err := count.parse(digits); err == nil {
			return n, nil
		}
	}
	return u.parse(text)
}

// format returns the shortest text that reads back exactly.
func (u unit) format(n int64) string {
	shortest := strconv.FormatInt(n, 10)
	var suffixes []string
	switch u {
	case size:
		suffixes = []string{"kB", "KiB", "MB", "MiB", "GB", "GiB", "TB", "TiB"}
	case millis:
		shortest += "ms"
		suffixes = []string{"s", "m", "h", "d"}
	}

	for _, suffix := range suffixes {
		factor, _ := u.parse("1" + suffix)
		text := strconv.FormatInt(n/factor, 10) + suffix
		if back, err := u.parse(text); err == nil && back == n && len(text) < len(shortest) {
			shortest = text
		}
	}
	return shortest
}

// plainNumber rewrites whole numbers such as 1_000, or 6.048e+08 as Helm prints them. Other texts stay as they are.
func plainNumber(text string) string {
	digits := strings.TrimSuffix(strings.ReplaceAll(text, "_", ""), ".0")
	if _, err := strconv.ParseInt(digits, 10, 64); err == nil {
		return digits
	}

	// 1.000 is left alone, because its author may have meant a thousand.
	f, err := strconv.ParseFloat(digits, 64)
	if err == nil && strings.ContainsAny(digits, "eE") && f == math.Trunc(f) && math.Abs(f) <= 1<<53 {
		return strconv.FormatFloat(f, 'f', -1, 64)
	}
	return text
}

// WithoutUnit converts a value such as 30d or 10GB as a file's would be. It leaves any other for the brokers to judge.
func WithoutUnit(key, text string) string {
	if value, err := brokerValue(key, text); err == nil && strings.ContainsFunc(text, unicode.IsLetter) {
		return value
	}
	return text
}

// brokerValue returns the value of a topic's, a group's or a broker's key as brokers read it.
func brokerValue(key, text string) (string, error) {
	var u unit
	switch {
	case strings.HasSuffix(key, ".ms"):
		u = millis
	case strings.HasSuffix(key, ".bytes"):
		u = size
	case !strings.HasSuffix(key, ".messages"):
		return text, nil
	}

	text = strings.TrimSpace(text)
	n, err := count.parse(text)
	if err != nil {
		n, err = u.read(text)
	}
	return strconv.FormatInt(n, 10), err
}
