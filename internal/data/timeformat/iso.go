package timeformat

import (
	"strconv"
	"strings"
	"time"
)

// ParseISO parses a date or a timestamp with an offset, as Java writes them in ISO 8601: the year may have a sign and
// any number of digits, and the seconds may be missing.
func ParseISO(text string) (_ time.Time, ok bool) {
	end := strings.IndexByte(text[min(1, len(text)):], '-') + 1
	year, err := strconv.ParseInt(text[:end], 10, 32)
	if err != nil {
		return time.Time{}, false
	}

	// Go parses only years of four digits. The calendar repeats every 400 years.
	standIn := 2000 + int(year%400)
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02Z07:00"} {
		if instant, err := time.ParseInLocation(layout, strconv.Itoa(standIn)+text[end:], time.UTC); err == nil {
			return instant.AddDate(int(year)-standIn, 0, 0), true
		}
	}
	return time.Time{}, false
}
