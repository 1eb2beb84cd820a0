package database

import (
	"cmp"
	"errors"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // for machines without zone files
)

// LoadZone returns a time zone by one of Java's names for it: a region, an offset such as GMT+8 or +05:30, or an abbreviation.
func LoadZone(name string) (*time.Location, error) {
	// Java's GMT+8 is east of Greenwich, and the database's Etc/GMT+8 is west.
	offset := regexp.MustCompile(`^(?:GMT|UTC|UT)?([+-])(\d\d?)(?::?([0-5]\d))?$`)
	if parts := offset.FindStringSubmatch(name); parts != nil {
		hours, _ := strconv.Atoi(parts[2])
		minutes, _ := strconv.Atoi(parts[3])
		if hours > 18 {
			return nil, errors.New("expected an offset of at most 18 hours")
		}

		seconds := (hours*60 + minutes) * 60
		if parts[1] == "-" {
			seconds = -seconds
		}
		return time.FixedZone(name, seconds), nil
	}

	if region, ok := javaRegions()[name]; ok {
		name = region
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, errors.New("expected a region such as Europe/Paris, or an offset such as GMT+8")
	}
	return zone, nil
}

// javaRegions returns the abbreviations that Java knows and the time zone database does not.
func javaRegions() map[string]string {
	return map[string]string{
		"Z": "UTC", "UT": "UTC", "utc": "UTC",
		"ACT": "Australia/Darwin", "AET": "Australia/Sydney", "AGT": "America/Argentina/Buenos_Aires", "ART": "Africa/Cairo",
		"AST": "America/Anchorage", "BET": "America/Sao_Paulo", "BST": "Asia/Dhaka", "CAT": "Africa/Harare",
		"CNT": "America/St_Johns", "CST": "America/Chicago", "CTT": "Asia/Shanghai", "EAT": "Africa/Addis_Ababa",
		"ECT": "Europe/Paris", "IET": "America/Indiana/Indianapolis", "IST": "Asia/Kolkata", "JST": "Asia/Tokyo",
		"MIT": "Pacific/Apia", "NET": "Asia/Yerevan", "NST": "Pacific/Auckland", "PLT": "Asia/Karachi",
		"PNT": "America/Phoenix", "PRT": "America/Puerto_Rico", "PST": "America/Los_Angeles", "SST": "Pacific/Guadalcanal",
		"VST": "Asia/Ho_Chi_Minh",
	}
}

// regionOf returns a zone's name in the time zone database, or "" if it has none.
func regionOf(zone *time.Location) string {
	name := zone.String()
	if name == localZone {
		link, _ := os.Readlink("/etc/localtime")
		_, name, _ = strings.Cut(link, "zoneinfo/")
		name = cmp.Or(os.Getenv("TZ"), name)
	}

	if _, err := time.LoadLocation(name); err != nil {
		return ""
	}
	return name
}

// offsetAt returns the seconds by which a zone is ahead of UTC.
func offsetAt(t time.Time, zone *time.Location) int {
	_, seconds := t.In(zone).Zone()
	return seconds
}

// formatOffset returns an offset such as +05:30.
func formatOffset(seconds int) string {
	return time.Time{}.In(time.FixedZone("", seconds)).Format("-07:00")
}
