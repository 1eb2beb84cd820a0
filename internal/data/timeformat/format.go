package timeformat

import (
	"fmt"
	"time"
)

// Format returns t in its own zone.
func (p *Pattern) Format(t time.Time) string { return string(appendParts(nil, p.parts, t)) }

func appendParts(dst []byte, parts []part, t time.Time) []byte {
	for _, p := range parts {
		switch {
		case p.letter == 0:
			dst = appendParts(append(dst, p.literal...), p.optional, t)
		case p.letter == 'S':
			dst = append(dst, fmt.Sprintf("%09d", t.Nanosecond())[:min(p.count, 9)]...)
		case p.isYear() && p.count == 2:
			dst = fmt.Appendf(dst, "%02d", p.number(t)%100)
		case p.isNumber():
			dst = fmt.Appendf(dst, "%0*d", p.count, p.number(t))
		default:
			dst = append(dst, p.text(t)...)
		}
	}
	return dst
}

func (p part) number(t time.Time) int {
	// In the American locale, a week begins on Sunday and belongs to the year of its Saturday.
	saturday := t.AddDate(0, 0, int(time.Saturday-t.Weekday()))
	switch p.letter {
	case 'Y':
		return saturday.Year()
	case 'w':
		return (saturday.YearDay() + 6) / 7
	case isoWeekYear:
		year, _ := t.ISOWeek()
		return year
	case isoWeek:
		_, week := t.ISOWeek()
		return week
	case isoWeekday:
		return (int(t.Weekday())+6)%7 + 1
	case millisecond:
		return t.Nanosecond() / 1e6
	case 'M', 'L':
		return int(t.Month())
	case 'd':
		return t.Day()
	case 'D':
		return t.YearDay()
	case 'H':
		return t.Hour()
	case 'k':
		return (t.Hour()+23)%24 + 1
	case 'K':
		return t.Hour() % 12
	case 'h':
		return (t.Hour()+11)%12 + 1
	case 'm':
		return t.Minute()
	case 's':
		return t.Second()
	case 'n':
		return t.Nanosecond()
	}
	return t.Year()
}

func (p part) text(t time.Time) string {
	switch p.letter {
	case 'M', 'L':
		return p.shorten(t.Month().String())
	case 'E':
		return p.shorten(t.Weekday().String())
	case 'a':
		return t.Format("PM")
	case 'G':
		return "AD"
	case longZone:
		if t.Location() == time.UTC {
			return "Coordinated Universal Time"
		}
		return t.Format("MST")
	case 'z':
		return t.Format("MST")
	case 'V':
		return t.Location().String()
	case 'Z':
		return t.Format([]string{"-0700", "-0700", "-0700", "GMT-07:00", "Z07:00"}[min(p.count, 5)-1])
	}
	layout := []string{"07", "0700", "07:00", "0700", "07:00"}[min(p.count, 5)-1]
	if _, offset := t.Zone(); offset%3600 != 0 && p.count == 1 {
		layout = "0700"
	}
	if p.letter == 'X' {
		return t.Format("Z" + layout)
	}
	return t.Format("-" + layout)
}

func (p part) shorten(name string) string {
	switch p.count {
	case 4:
		return name
	case 5:
		return name[:1]
	}
	return name[:3]
}
