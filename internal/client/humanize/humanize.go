// Package humanize formats and parses sizes, counts, times and durations as people write them.
package humanize

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/foundation/text"
)

// Bytes formats a size for people, in powers of 1,000.
func Bytes(n int64) string {
	if n < 1000 {
		return fmt.Sprintf("%d B", n)
	}
	f := float64(n)
	for _, unit := range []string{"kB", "MB", "GB", "TB", "PB"} {
		if f /= 1000; f < 999.5 || unit == "PB" {
			if f < 9.95 {
				return fmt.Sprintf("%.1f %s", f, unit)
			}
			return fmt.Sprintf("%.0f %s", f, unit)
		}
	}
	return ""
}

// Count formats a number with its noun, which gets an s in the plural.
func Count[N int | int32 | int64](n N, noun string) string {
	return fmt.Sprintf("%d %s%s", n, noun, Pick(n, "", "s"))
}

// IDs joins broker ids with commas.
func IDs(ids []int32) string { return strings.Join(IDTexts(ids), ",") }

// IDTexts returns broker ids as requests for configuration name brokers.
func IDTexts(ids []int32) []string {
	texts := make([]string, len(ids))
	for i, id := range ids {
		texts[i] = fmt.Sprint(id)
	}
	return texts
}

// Time formats a timestamp in milliseconds since 1970 in UTC, or a dash if it is negative.
func Time(ms int64) string {
	if ms < 0 {
		return "-"
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}

// Duration formats a duration for people, with at most two units.
func Duration(d time.Duration) string {
	switch {
	case d < 0:
		return "-" + Duration(-d)
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case d < time.Minute:
		return strings.TrimSuffix(fmt.Sprintf("%.1f", d.Seconds()), ".0") + " s"
	case d < time.Hour:
		return units(int64(d/time.Minute), "min", int64(d%time.Minute/time.Second), "s")
	case d < 48*time.Hour:
		return units(int64(d/time.Hour), "h", int64(d%time.Hour/time.Minute), "min")
	}
	return units(int64(d/(24*time.Hour)), "d", int64(d%(24*time.Hour)/time.Hour), "h")
}

// units joins two numbers with their units, and leaves the second out if it is zero.
func units(a int64, ua string, b int64, ub string) string {
	if b == 0 {
		return fmt.Sprintf("%d %s", a, ua)
	}
	return fmt.Sprintf("%d %s %d %s", a, ua, b, ub)
}

// OrDash returns s, or a dash if s is empty.
func OrDash(s string) string { return cmp.Or(s, "-") }

// Offset formats an offset, or a dash if it is negative, which means unknown.
func Offset(o int64) string {
	if o < 0 {
		return "-"
	}
	return fmt.Sprint(o)
}

// Rate formats a rate per second, or a dash if it is nil, which means unknown.
func Rate(r *float64) string {
	switch {
	case r == nil:
		return "-"
	case *r == 0:
		return "0/s"
	case *r < 10 && *r > -10:
		return fmt.Sprintf("%.2g/s", *r)
	}
	return fmt.Sprintf("%.0f/s", *r)
}

// Yes returns yes, or a dash for false.
func Yes(b bool) string {
	if b {
		return "yes"
	}
	return "-"
}

// Quote quotes a word for a shell, if that is necessary.
func Quote(s string) string {
	if s != "" && strings.Trim(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-:,=/@+") == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// Seconds formats an age in seconds for people.
func Seconds(s float64) string { return Duration(time.Duration(s * float64(time.Second))) }

// Age is Seconds, or a dash if the age is unknown.
func Age(s *float64) string { return Or(s, "-", Seconds) }

// Ago returns how long ago something was.
func Ago(d time.Duration) string {
	if d < 0 {
		return Duration(-d) + " ahead of this machine's clock"
	}
	return Duration(d) + " ago"
}

// QuotaEntity names an entity for people, with the user first.
func QuotaEntity(e kadm.ClientQuotaEntity) string {
	e = slices.Clone(e)
	slices.SortStableFunc(e, func(x, y kadm.ClientQuotaEntityComponent) int { return strings.Compare(y.Type, x.Type) })
	var parts []string
	for _, c := range e {
		if c.Name == nil {
			parts = append(parts, "the default "+c.Type)
		} else {
			parts = append(parts, c.Type+" "+*c.Name)
		}
	}
	return strings.Join(parts, " with ")
}

// Or formats what p points to, or returns none if p is nil.
func Or[T any](p *T, none string, format func(T) string) string {
	if p == nil {
		return none
	}
	return format(*p)
}

// Number formats a whole number.
func Number[N int32 | int64](n N) string { return fmt.Sprint(n) }

// Pick returns one if n is 1, otherwise many.
func Pick[N int | int32 | int64](n N, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

// Some joins the first few names with commas, and adds rest if there are more.
func Some(names []string, most int, rest string) string {
	if len(names) > most {
		names = append(names[:most:most], rest)
	}
	return strings.Join(names, ", ")
}

// ParseDuration parses a duration such as 500ms, 90s, 36h, 10d, 2w or 1d12h.
func ParseDuration(s string) (time.Duration, error) {
	bad := fmt.Errorf("%q is not a duration such as 500ms, 90s, 36h or 10d", s)
	if s == "" {
		return 0, bad
	}
	rest, total := s, time.Duration(0)
	for rest != "" {
		i := 0
		for i < len(rest) && (rest[i] >= '0' && rest[i] <= '9' || rest[i] == '.') {
			i++
		}
		j := i
		for j < len(rest) && rest[j] >= 'a' && rest[j] <= 'z' {
			j++
		}
		n, err := strconv.ParseFloat(rest[:i], 64)
		unit, known := map[string]time.Duration{
			"ms": time.Millisecond, "s": time.Second, "m": time.Minute, "min": time.Minute, "h": time.Hour, "d": 24 * time.Hour, "w": 7 * 24 * time.Hour,
			"us": time.Microsecond, "ns": time.Nanosecond,
		}[rest[i:j]]
		if err != nil || !known || n*float64(unit)+float64(total) > math.MaxInt64/2 {
			return 0, bad
		}
		total += time.Duration(n * float64(unit))
		rest = rest[j:]
	}
	return total, nil
}

// ParseTime parses a time: milliseconds since 1970, a date, a date and time (in the time zone of now unless it has its
// own), the word now, or a duration ago such as -1h.
func ParseTime(s string, now time.Time) (time.Time, error) {
	if d, ok := strings.CutPrefix(s, "-"); ok {
		dur, err := ParseDuration(d)
		if err != nil {
			return time.Time{}, fmt.Errorf("%q is not a duration such as -90s, -1h or -7d", s)
		}
		return now.Add(-dur), nil
	}
	if n, err := strconv.ParseInt(s, 10, 64); err == nil && len(s) != len("20060102") {
		return time.UnixMilli(n), nil
	}
	if t, err := text.ParseTime(s, now.Location()); err == nil || errors.Is(err, text.ErrAmbiguousDate) {
		return t, err
	}
	if s == "now" {
		return now, nil
	}
	return time.Time{}, fmt.Errorf("%q is not a time such as 2026-01-31T15:04:05Z, 2026-01-31, 1767225600000 or -1h", s)
}

// ParseSize parses a number of bytes such as 512, 64k, 500MB or 1GiB. Units are powers of 1,000, or of 1,024 with an i.
func ParseSize(s string) (int64, error) {
	bad := fmt.Errorf("%q is not a size such as 512, 64kB, 500MB or 1GiB", s)
	i := 0
	for i < len(s) && (s[i] >= '0' && s[i] <= '9' || s[i] == '.') {
		i++
	}
	n, err := strconv.ParseFloat(s[:i], 64)
	if err != nil {
		return 0, bad
	}
	unit := strings.ToLower(strings.TrimSpace(s[i:]))
	unit = strings.TrimSuffix(unit, "b")
	base := 1000.0
	if b, ok := strings.CutSuffix(unit, "i"); ok {
		unit, base = b, 1024
	}
	power := strings.Index("kmgtp", unit)
	if len(unit) > 1 || power < 0 {
		return 0, bad
	}
	if unit != "" {
		n *= math.Pow(base, float64(power+1))
	}
	if n > math.MaxInt64/2 {
		return 0, bad
	}
	return int64(n), nil
}

// CutLast cuts a text at the last separator.
func CutLast(s, sep string) (before, after string, ok bool) {
	i := strings.LastIndex(s, sep)
	if i < 0 {
		return s, "", false
	}
	return s[:i], s[i+len(sep):], true
}

// List joins names as a sentence does: a, b and c. After the first five, it counts the rest.
func List(names []string) string {
	const most = 5

	switch n := len(names); {
	case n < 2:
		return strings.Join(names, "")
	case n > most+1:
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), n-most)
	default:
		return strings.Join(names[:n-1], ", ") + " and " + names[n-1]
	}
}

// Have returns the subject and the verb of a sentence about a part of some things, as in "1 of 3 partitions has".
func Have(n, all int, noun string) string {
	return fmt.Sprintf("%d of %s %s", n, Count(all, noun), Pick(n, "has", "have"))
}

// Are is like Have, with the verb be.
func Are(n, all int, noun string) string {
	return fmt.Sprintf("%d of %s %s", n, Count(all, noun), Pick(n, "is", "are"))
}

// Numbered names things by their numbers, as in "partition 3" and "partitions 0 and 3".
func Numbered(noun string, ids []int32) string {
	return noun + Pick(len(ids), " ", "s ") + List(IDTexts(ids))
}
