package syslog

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// maxStampBytes is more than any time takes.
const maxStampBytes = 64

var (
	// bsdStamp has the groups year, month, day, year, clock and year. Senders put the year in any of these places.
	bsdStamp = lazyRegexp(`^(?:(\d{4}) )?([A-Za-z]{3}) {1,2}(\d\d?) (?:(\d{4}) )?` +
		`(\d\d?:\d\d:\d\d(?:\.\d{1,9})?)(?: (20\d\d)(?::? |$))?`)
	// isoStamp has the groups date and clock.
	isoStamp = lazyRegexp(`^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d(?:[.,]\d{1,9})?)`)
	// zoneSuffix has the groups offset and name.
	zoneSuffix = lazyRegexp(`^(?:(Z| ?[+-]\d\d:?\d\d)| ([A-Z]{3,5}))(?:[ :]|$)`)
	// ciscoZone has the same groups. A device's operator chooses the name freely, and a colon ends it.
	ciscoZone = lazyRegexp(`^() ([A-Za-z][\w+-]*): `)
	// yearSuffix follows the zone in the format of date(1).
	yearSuffix = lazyRegexp(`^ (20\d\d):? `)
)

// ambiguousZones has the common names that mean several offsets.
var ambiguousZones = []string{"BST", "CDT", "CST", "IST", "PST"}

// zoneHours has the common names that mean one offset only.
var zoneHours = map[string]int{
	"UTC": 0, "GMT": 0, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "MSK": 3, "SGT": 8, "HKT": 8, "JST": 9, "KST": 9,
	"AEST": 10, "AEDT": 11, "NZST": 12, "NZDT": 13, "EDT": -4, "EST": -5, "MDT": -6, "MST": -7, "PDT": -7,
}

// cutTime reads the time at the start of text, and the colon or space after it. It changes m only if there is one.
// fromCisco says that no host or tag can come before that colon.
func (m *message) cutTime(text string, now time.Time, fromCisco bool) (rest string, ok bool) {
	if first, rest, _ := strings.Cut(text, " "); isRFC3339(first) {
		m.Time = first
		return rest, true
	}

	// Cisco marks the time of a clock that is not set, or has lost its server.
	stamp := strings.TrimLeft(text, "*.")
	marked := len(stamp) < len(text)
	t, rest, ok := cutReading(stamp, now)
	if !ok {
		return text, false
	}
	zone, rest := cutZone(rest, t, now.Location(), fromCisco || marked)
	if !isoStamp().MatchString(stamp) {
		t, rest = cutYear(rest, t)
	}

	after := strings.TrimPrefix(rest, ":")
	if after != "" && after[0] != ' ' && after[0] != '%' {
		return text, false
	}

	m.Unsynchronized = marked
	if zone == nil {
		m.LocalTime = strings.TrimSuffix(stamp, rest)
	} else {
		m.Time = withYear(t, t.Year(), zone).Format(time.RFC3339Nano)
	}
	return strings.TrimPrefix(after, " "), true
}

// cutReading returns a date and a time of day as if they were in UTC.
func cutReading(text string, now time.Time) (t time.Time, rest string, ok bool) {
	start := text[:min(len(text), maxStampBytes)]
	if parts := isoStamp().FindStringSubmatch(start); parts != nil {
		t, err := time.Parse(time.DateTime, parts[1]+" "+parts[2])
		return t, text[len(parts[0]):], err == nil
	}

	parts := bsdStamp().FindStringSubmatch(start)
	if parts == nil {
		return t, text, false
	}
	t, err := time.Parse(time.Stamp, parts[2]+" "+parts[3]+" "+parts[5])
	digits := parts[1] + parts[4] + parts[6]
	if err != nil || len(digits) > len("2006") {
		return t, text, false
	}

	year, err := strconv.Atoi(digits)
	if err != nil {
		year = likelyYear(t, now)
	}
	dated := withYear(t, year, time.UTC)
	return dated, text[len(strings.TrimRight(parts[0], " :")):], dated.Month() == t.Month()
}

// cutYear moves the reading t to the year at the start of text, if there is one.
func cutYear(text string, t time.Time) (dated time.Time, rest string) {
	parts := yearSuffix().FindStringSubmatch(text)
	if parts == nil {
		return t, text
	}

	year, _ := strconv.Atoi(parts[1])
	dated = withYear(t, year, time.UTC)
	if dated.Month() != t.Month() {
		return t, text
	}
	return dated, text[len(" 2006"):]
}

func likelyYear(t, now time.Time) int {
	// A sender's clock may be a little ahead, but its queue may be months behind.
	const maxAhead = 31 * 24 * time.Hour
	for year := now.Year() + 1; ; year-- {
		if dated := withYear(t, year, now.Location()); dated.Month() == t.Month() && dated.Sub(now) < maxAhead {
			return year
		}
	}
}

// cutZone returns the zone that follows the reading t, or else local. It returns nil for a name without a known offset.
func cutZone(text string, t time.Time, local *time.Location, fromCisco bool) (zone *time.Location, rest string) {
	start := text[:min(len(text), maxStampBytes)]
	parts := ciscoZone().FindStringSubmatch(start)
	isZone := fromCisco && parts != nil
	if !isZone {
		parts = zoneSuffix().FindStringSubmatch(start)
	}
	if parts == nil {
		return local, text
	}
	rest = text[len(strings.TrimRight(parts[0], " :")):]

	if offset := strings.ReplaceAll(strings.TrimSpace(parts[1]), ":", ""); offset != "" {
		zoned, err := time.ParseInLocation("Z0700", offset, time.UTC)
		if err != nil {
			return nil, rest
		}
		return zoned.Location(), rest
	}

	name := strings.ToUpper(parts[2])
	if localName, _ := withYear(t, t.Year(), local).Zone(); name == localName {
		return local, rest
	}
	if hours, ok := zoneHours[name]; ok {
		return time.FixedZone(name, hours*60*60), rest
	}
	if isZone || slices.Contains(ambiguousZones, name) {
		return nil, rest
	}

	// Other capitals are a host or a tag, such as CRON, unless they end Cisco's header.
	if strings.HasSuffix(name, "T") && strings.HasPrefix(rest, ": %") {
		return nil, rest
	}
	return local, text
}

// withYear returns the same reading in a year and a zone.
func withYear(t time.Time, year int, zone *time.Location) time.Time {
	return time.Date(year, t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), zone)
}

func isRFC3339(text string) bool {
	_, err := time.Parse(time.RFC3339, text)
	return err == nil
}

func lazyRegexp(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
