package types

import (
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/klamm/klamm/internal/data/timeformat"
	"github.com/klamm/klamm/internal/sql/sqlstate"
)

// Zone is a time zone. A nil *Zone counts as UTC.
type Zone struct {
	// Name is its usual spelling, for which FindZone returns it again.
	Name string

	location *time.Location
}

var errUnknownZone = sqlstate.InvalidParameterValue.Errorf(
	"the time zone is unknown; use a name such as Europe/Berlin, or an offset such as +02:00")

// posixZone matches a name with an offset, such as UTC+3 or <+02>-02. The name may be missing.
var posixZone = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:<([\w:+-]*)>|([A-Z]*))([+-]?\d[\d:]*)$`)
})

// FindZone returns a zone of the tz database, or a fixed one. As in Postgres and POSIX, an offset counts westwards.
func FindZone(name string) (*Zone, error) {
	const longest = 64
	if len(name) > longest || strings.EqualFold(name, "localtime") { // that one differs between servers
		return nil, errUnknownZone
	}

	upper := strings.ToUpper(name)
	if match := posixZone().FindStringSubmatch(upper); match != nil {
		west, ok := parseOffset(match[3])
		if !ok {
			return nil, errUnknownZone
		}
		return &Zone{Name: upper, location: time.FixedZone(match[1]+match[2], -west)}, nil
	}

	area, place, _ := strings.Cut(upper, "/")
	spellings := []string{name, upper, titleCase(name), area + "/" + titleCase(place), titleCase(area) + "/" + place}
	for _, spelling := range spellings {
		if location, err := timeformat.Zone(spelling); err == nil {
			return &Zone{Name: spelling, location: location}, nil
		}
	}

	return nil, errUnknownZone
}

// FindZoneOrAbbreviation is FindZone for AT TIME ZONE and the text of a time, where CET has no summer time.
func FindZoneOrAbbreviation(name string) (*Zone, error) {
	switch strings.ToUpper(name[:min(len(name), 5)]) {
	case "WET":
		return FixedZone(0), nil
	case "CET", "MET", "BST", "WEST":
		return FixedZone(3600), nil
	case "CEST", "EET":
		return FixedZone(2 * 3600), nil
	case "EEST":
		return FixedZone(3 * 3600), nil
	case "JST", "KST":
		return FixedZone(9 * 3600), nil
	case "AEST":
		return FixedZone(10 * 3600), nil
	case "AEDT":
		return FixedZone(11 * 3600), nil
	}

	return FindZone(name)
}

// FindSessionZone is FindZone for SET TIME ZONE, where a number of hours or an interval counts eastwards.
func FindSessionZone(name string) (*Zone, error) {
	text, isInterval := strings.CutPrefix(strings.ToUpper(name), "INTERVAL")
	if _, err := strconv.ParseFloat(name, 64); err != nil && !isInterval {
		return FindZone(name)
	}

	east, err := ParseInterval(strings.Trim(text, " '"), "hour")
	if err != nil {
		return nil, errUnknownZone
	}
	return ZoneAt(east)
}

// ZoneAt returns the zone that is always an interval ahead of UTC.
func ZoneAt(east Interval) (*Zone, error) {
	if east.Months != 0 || east.Days != 0 || east.Micros/HourMicros > maxOffsetHours ||
		east.Micros/HourMicros < -maxOffsetHours {
		return nil, errUnknownZone
	}

	return FixedZone(int(east.Micros / SecondMicros)), nil
}

// FixedZone returns the zone that is always some seconds ahead of UTC.
func FixedZone(east int) *Zone {
	offset := OffsetText(east)
	return &Zone{Name: "<" + offset + ">" + OffsetText(-east), location: time.FixedZone(offset, east)}
}

// At returns the zone's abbreviation at an instant, and how many seconds it is ahead of UTC.
func (z *Zone) At(instant MicroTimestamp) (abbreviation string, east int) {
	if z == nil || z.location == time.UTC || instant.IsInfinite() {
		return "UTC", 0
	}

	return time.UnixMicro(int64(instant)).In(z.location).Zone()
}

// Wall returns what the zone's clock shows at an instant.
func (z *Zone) Wall(instant MicroTimestamp) MicroTimestamp { return instant + z.offset(instant) }

// Instant returns when the zone's clock shows a time. A time that it skips or repeats counts as winter time.
func (z *Zone) Instant(wall MicroTimestamp) MicroTimestamp {
	if wall.IsInfinite() {
		return wall
	}

	if after := z.offset(wall + DayMicros); z.offset(wall-after) == after {
		return wall - after
	}
	return wall - z.offset(wall-DayMicros)
}

// IsUTC reports whether the zone is UTC.
func (z *Zone) IsUTC() bool { return z == nil || z.location == time.UTC || z.Name == "Etc/UTC" }

func (z *Zone) offset(instant MicroTimestamp) MicroTimestamp {
	_, east := z.At(instant)
	return MicroTimestamp(east) * SecondMicros
}

// In returns the type as a session in a zone sees it: casts, text and JSON then treat its times as Postgres does
// there. The zone is not stored, and Equal ignores it.
func (t Type) In(zone *Zone) Type {
	if zone == nil || !t.Contains(Type.IsTemporal) {
		return t
	}

	return t.Rewrite(func(t Type) Type {
		if t.IsInstant() {
			t.zone = zone
		} else if t.IsTemporal() {
			t.zone = utc
		}
		return t
	})
}

// utc is the zone of values that show a wall clock already.
var utc = &Zone{Name: "UTC", location: time.UTC}

// UTC returns that zone.
func UTC() *Zone { return utc }

// Zone returns the zone that In has given to an instant. For all other types, it is UTC.
func (t Type) Zone() *Zone { return t.zone }

// OffsetText returns seconds as Postgres writes an offset: +01, +05:30 or -00:53:28.
func OffsetText(east int) string {
	sign := "+"
	if east < 0 {
		sign, east = "-", -east
	}

	return sign + strings.TrimSuffix(strings.TrimSuffix(clockText(uint64(east)*SecondMicros), ":00"), ":00")
}

const maxOffsetHours = 18

// parseOffset reads h, hhmm, h:mm or h:mm:ss with an optional sign.
func parseOffset(text string) (seconds int, ok bool) {
	text, isNegative := strings.CutPrefix(strings.TrimPrefix(text, "+"), "-")
	parts := strings.SplitN(text, ":", 3)
	if len(parts) == 1 && len(text) > 2 {
		parts = []string{text[:len(text)-2], text[len(text)-2:]}
	}

	unit := 3600
	for _, part := range parts {
		n, err := strconv.ParseUint(part, 10, 8)
		if err != nil || n > 59 || unit == 3600 && n > maxOffsetHours {
			return 0, false
		}

		seconds += int(n) * unit
		unit /= 60
	}

	if isNegative {
		return -seconds, true
	}
	return seconds, true
}

// titleCase turns america/new_york into America/New_York.
func titleCase(name string) string {
	previous := '/'

	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(previous) {
			previous = unicode.ToLower(r)
		} else {
			previous = unicode.ToUpper(r)
		}
		return previous
	}, name)
}
