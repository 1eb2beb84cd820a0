// Package humanize formats and parses sizes, counts, times and durations as people write them.
package humanize

import (
	"fmt"
	"strings"
	"time"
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
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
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
func OrDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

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

// Seconds formats an age for people, or a dash if it is unknown.
func Seconds(s *float64) string {
	if s == nil {
		return "-"
	}
	return Duration(time.Duration(*s * float64(time.Second)))
}

// Ago returns how long ago something was.
func Ago(d time.Duration) string {
	if d < 0 {
		return Duration(-d) + " ahead of this machine's clock"
	}
	return Duration(d) + " ago"
}
