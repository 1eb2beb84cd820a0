package timeformat

import (
	"errors"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // for machines without zone files
)

// Zone returns a zone by its name, such as Europe/Berlin, or by its offset, such as +02:00 or UTC-5.
func Zone(name string) (*time.Location, error) {
	offset := strings.TrimPrefix(strings.TrimPrefix(strings.TrimPrefix(name, "GMT"), "UTC"), "UT")
	if name != "" && (offset == "" || strings.EqualFold(offset, "Z")) {
		return time.UTC, nil
	}
	if seconds, size := parseOffset(offset); size > 0 && size == len(offset) {
		return time.FixedZone(name, seconds), nil
	}
	if hours, ok := americanOffset(name); ok {
		return time.FixedZone(name, hours*3600), nil
	}
	zone, err := time.LoadLocation(name)
	if err != nil || name == "" || name == "Local" {
		return nil, errors.New("the time zone is unknown; use a name such as Europe/Berlin, or an offset such as +02:00")
	}
	return zone, nil
}

// americanOffset knows the abbreviations that are common in logs, and that the zone files lack.
func americanOffset(name string) (hours int, ok bool) {
	hours, ok = map[string]int{"EDT": -4, "CDT": -5, "CST": -6, "MDT": -6, "PDT": -7, "PST": -8}[name]
	return hours, ok
}

// parseOffset reads +h, +hh, +hhmm or +hh:mm at the start of a text. size is 0 if there is none.
func parseOffset(text string) (seconds, size int) {
	if text == "" || text[0] != '+' && text[0] != '-' {
		return 0, 0
	}
	n := digitsAt(text[1:], 2)
	hours, _ := strconv.Atoi(text[1 : 1+n])
	if n == 0 || hours > 18 {
		return 0, 0
	}
	seconds, size = hours*3600, 1+n
	if rest := strings.TrimPrefix(text[size:], ":"); digitsAt(rest, 2) == 2 {
		minutes, _ := strconv.Atoi(rest[:2])
		seconds, size = seconds+minutes*60, len(text)-len(rest)+2
	}
	if text[0] == '-' {
		seconds = -seconds
	}
	return seconds, size
}

func digitsAt(text string, most int) int {
	return min(len(text)-len(strings.TrimLeft(text, "0123456789")), most)
}
