package function

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

func defineTemplates(s section) {
	s.add("TO_CHAR", "Writes a time in a template such as 'YYYY-MM-DD HH24:MI:SS', or a number in one such as "+
		"'FM999,990.00'.",
		variant("time DATETIME, template STRING -> STRING", withTemplate(formatTime)),
		variant("span INTERVAL, template STRING -> STRING", withTemplate(formatInterval)),
		variant("time TIME, template STRING -> STRING", withTemplate(func(c *Call, v any, t template) (any, error) {
			return formatInterval(c, types.Interval{Micros: int64(v.(moment))}, t)
		})),
		variant("x NUMBER, template STRING -> STRING", tryTwo(formatNumber)))
	s.add("TO_TIMESTAMP", "Reads a time in a template, or returns the timestamp for seconds since 1970.",
		variant("text STRING, template STRING -> TIMESTAMP",
			withTemplate(func(c *Call, text any, t template) (any, error) {
				wall, zone, err := t.parse(text.(string))
				return cmp.Or(zone, c.Result.Zone()).Instant(wall), err
			})),
		variant("seconds DOUBLE -> TIMESTAMP", onMoments(tryOne(fromSeconds))))
	s.add("TO_NUMBER", "Reads a number in a template such as '9,999.99'.",
		variant("text STRING, template STRING -> NUMERIC", tryTwo(parseNumber)))
	s.add("TO_DATE", "Reads a date in a template.",
		variant("text STRING, template STRING -> DATE", withTemplate(func(_ *Call, text any, t template) (any, error) {
			parsed, _, err := t.parse(text.(string))
			return parsed.Date(), err
		})))
}

// template is the parts of a template for times.
type template []templatePart

// templatePart is a field, or literal text if it has no code.
type templatePart struct {
	code string // in upper case
	text string // as it was written
	// compact is the prefix FM, which leaves out padding. suffix is TH or th for an ordinal.
	compact bool
	suffix  string
}

// templateCodes has longer codes before the ones that they begin with.
const templateCodes = "A.M. P.M. AM PM A.D. B.C. AD BC CC DAY DDD DD DY D FF1 FF2 FF3 FF4 FF5 FF6 FX HH24 HH12 HH " +
	"IDDD ID IW IYYY IYY IY I J MI MM MONTH MON MS OF Q RM SSSSS SSSS SS TZH TZM TZ US WW W Y,YYY YYYY YYY YY Y"

func withTemplate(f func(c *Call, v any, t template) (any, error)) binder {
	return onMoments(func(c *Call) Body {
		compile := remember(c, func(text string) (template, error) { return compileTemplate(text), nil })

		return func(args []any) (any, error) {
			t, err := compile(args[1].(string))
			if err != nil {
				return nil, err
			}
			return f(c, args[0], t)
		}
	})
}

func compileTemplate(text string) (t template) {
	for text != "" {
		var part templatePart
		part.compact = cutCode(&text, "FM") != ""
		cutCode(&text, "TM") // names are English either way

		for code := range strings.FieldsSeq(templateCodes) {
			if part.text = cutCode(&text, code); part.text != "" {
				part.code = code
				part.suffix = cutCode(&text, "TH")
				break
			}
		}

		if part.code == "" {
			part.text, text = cutLiteral(text)
		}
		t = append(t, part)
	}

	return t
}

// cutCode removes and returns a code in upper or lower case, or the name of a day or a month with a capital.
func cutCode(text *string, code string) string {
	found := (*text)[:min(len(code), len(*text))]
	if !strings.EqualFold(found, code) {
		return ""
	}

	isName := code == "DAY" || code == "DY" || strings.HasPrefix(code, "MON")
	if found != code && found != strings.ToLower(code) && !(isName && found == capitalizeWords(code)) {
		return ""
	}

	*text = (*text)[len(code):]
	return found
}

// cutLiteral returns one character, or the text in double quotes.
func cutLiteral(text string) (literal, rest string) {
	if quoted, ok := strings.CutPrefix(text, `"`); ok {
		literal, rest, _ = strings.Cut(quoted, `"`)
		return literal, rest
	}
	if rest, ok := strings.CutPrefix(text, `\"`); ok {
		return `"`, rest
	}

	_, size := utf8.DecodeRuneInString(text)
	return text[:size], text[size:]
}

func formatTime(c *Call, v any, t template) (any, error) {
	if len(t) == 0 || v.(moment).IsInfinite() {
		return nil, nil
	}

	at, err := v.(moment).Checked()
	if err != nil {
		return nil, err
	}

	zone := c.Args[0].Zone()
	abbreviation, east := zone.At(at)
	if c.Args[0].Local {
		abbreviation = ""
	}

	var out strings.Builder
	for _, part := range t {
		switch part.code {
		case "TZ":
			out.WriteString(inCaseOf(part.text, abbreviation))
		case "OF":
			out.WriteString(types.OffsetText(east - east%60))
		case "TZH":
			out.WriteString(types.OffsetText(east)[:len("+01")])
		case "TZM":
			fmt.Fprintf(&out, "%02d", max(east, -east)/60%60)
		default:
			out.WriteString(part.format(at + moment(east)*types.SecondMicros))
		}
	}
	return out.String(), nil
}

func formatInterval(_ *Call, v any, t template) (any, error) {
	if len(t) == 0 {
		return nil, nil
	}

	i := v.(types.Interval)
	var out strings.Builder
	for _, part := range t {
		switch n, digits := intervalNumber(part.code, i); {
		case digits > 0:
			out.WriteString(part.formatNumber(n, digits))
		case slices.Contains([]string{"", "AM", "PM", "A.M.", "P.M."}, part.code):
			out.WriteString(part.format(moment(max(i.Micros, 0))))
		default:
			return nil, sqlstate.InvalidDatetimeFormat.Errorf(
				"an interval has no %s; use YYYY, MM, DD, HH24, MI, SS, MS or US", part.code)
		}
	}
	return out.String(), nil
}

// intervalNumber is numberField for an interval.
func intervalNumber(code string, i types.Interval) (n int64, digits int) {
	switch code {
	case "YYYY":
		return int64(i.Months / 12), 4
	case "YYY", "YY", "Y":
		return int64(i.Months/12) % power10(len(code)), len(code)
	case "MM":
		return int64(i.Months % 12), 2
	case "DD":
		return int64(i.Days), 2
	}

	return clockNumber(code, i.Micros)
}

func (p templatePart) formatNumber(n int64, digits int) string {
	switch {
	case isFraction(p.code):
	case p.compact:
		digits = 1
	case n < 0 && p.code != "DD": // in Postgres, only there the sign takes the place of a digit
		digits++
	}

	return fmt.Sprintf("%0*d", digits, n) + inCaseOf(p.suffix, ordinal(n))
}

func (p templatePart) format(at moment) string {
	if n, digits := numberField(p.code, at); digits > 0 {
		return p.formatNumber(n, digits)
	}

	word, width := wordField(p.code, types.GoTime(at))
	switch {
	case p.code == "":
		return p.text
	case p.compact:
		width = 0
	}
	return fmt.Sprintf("%-*s", width, inCaseOf(p.text, word))
}

func isFraction(code string) bool {
	return code == "MS" || code == "US" || strings.HasPrefix(code, "FF")
}

// numberField returns the value of a code and its width, which is 0 if it is not a number.
func numberField(code string, at moment) (n int64, digits int) {
	calendar := func(field string) int64 {
		n, _ := calendarField(field, at)
		return n
	}

	switch code {
	case "YYYY", "YYY", "YY", "Y":
		return calendar("year") % power10(len(code)), len(code)
	case "IYYY", "IYY", "IY", "I":
		return calendar("isoyear") % power10(len(code)), len(code)
	case "CC":
		return calendar("century"), 2
	case "Q":
		return calendar("quarter"), 1
	case "MM":
		return calendar("month"), 2
	case "IW":
		return calendar("week"), 2
	case "WW":
		return (calendar("doy") + 6) / 7, 2
	case "W":
		return (calendar("day") + 6) / 7, 1
	case "DDD":
		return calendar("doy"), 3
	case "IDDD":
		return 7*(calendar("week")-1) + calendar("isodow"), 3
	case "DD":
		return calendar("day"), 2
	case "D":
		return calendar("dow") + 1, 1
	case "ID":
		return calendar("isodow"), 1
	case "J":
		const julianDayOf1970 = 2440588
		return int64(at.Date()) + julianDayOf1970, 1
	}

	return clockNumber(code, int64(at.Time()))
}

// clockNumber is numberField for the codes of a time of day.
func clockNumber(code string, micros int64) (n int64, digits int) {
	switch millis := micros / 1000; code {
	case "HH24":
		return millis / 3600_000, 2
	case "HH12", "HH":
		return cmp.Or(millis/3600_000%12, 12), 2
	case "MI":
		return millis / 60_000 % 60, 2
	case "SS":
		return millis / 1000 % 60, 2
	case "SSSS", "SSSSS":
		return millis / 1000, 1
	case "MS":
		digits = 3
	case "US":
		digits = 6
	case "FF1", "FF2", "FF3", "FF4", "FF5", "FF6":
		digits = int(code[2] - '0')
	}

	return micros % types.SecondMicros * power10(digits) / types.SecondMicros, digits
}

func power10(n int) int64 {
	power := int64(1)
	for range n {
		power *= 10
	}

	return power
}

// wordField returns the text of a code that is no number, and the width that it is padded to.
func wordField(code string, t time.Time) (word string, width int) {
	const longestName = 9

	switch code {
	case "MONTH":
		return t.Month().String(), longestName
	case "DAY":
		return t.Weekday().String(), longestName
	case "MON":
		return t.Format("Jan"), 0
	case "DY":
		return t.Format("Mon"), 0
	case "RM":
		return strings.Fields("I II III IV V VI VII VIII IX X XI XII")[t.Month()-1], len("VIII")
	case "AM", "PM":
		return t.Format("PM"), 0
	case "A.M.", "P.M.":
		return t.Format("PM")[:1] + ".M.", 0
	case "AD", "BC":
		return "AD", 0
	case "A.D.", "B.C.":
		return "A.D.", 0
	case "Y,YYY":
		return fmt.Sprintf("%d,%03d", t.Year()/1000, t.Year()%1000), 0
	}

	return "", 0
}

// inCaseOf returns a word in the case of a code. Without a code, it returns nothing.
func inCaseOf(code, word string) string {
	switch code {
	case "":
		return ""
	case strings.ToUpper(code):
		return strings.ToUpper(word)
	case strings.ToLower(code):
		return strings.ToLower(word)
	}

	return word
}

func ordinal(n int64) string {
	if last := n % 10; last >= 1 && last <= 3 && n%100/10 != 1 {
		return []string{"st", "nd", "rd"}[last-1]
	}

	return "th"
}

var errTemplateMismatch = sqlstate.InvalidDatetimeFormat.Errorf("%w a time in this template", types.ErrInvalidText)

// parse reads the fields of a template. Any separator matches any other, and text may end early. The zone is nil
// unless the text has one.
func (t template) parse(text string) (wall moment, zone *types.Zone, err error) {
	fields := map[string]int{"YYYY": 1, "MM": 1, "DD": 1}
	for i, part := range t {
		text = strings.TrimLeft(text, " ")
		if text == "" {
			break
		}

		if part.code == "" && text[0] == '-' && i+1 < len(t) && t[i+1].code == "TZH" {
			continue // the sign is no separator
		}
		if text, err = part.read(text, fields); err != nil {
			return 0, nil, err
		}
	}

	day, err := dateOf(fields["YYYY"], fields["MM"], fields["DD"])
	hour := fields["HH24"] + fields["HH12"]%12 + 12*fields["PM"]
	if err != nil || hour > 23 || fields["HH12"] > 12 || fields["MI"] > 59 || fields["SS"] > 59 {
		return 0, nil, sqlstate.DatetimeFieldOverflow.Wrap(errTemplateMismatch)
	}

	if sign := fields["sign"]; sign != 0 {
		zone = types.FixedZone(sign * (fields["TZH"]*60 + fields["TZM"]) * 60)
	}

	return day + moment((hour*60+fields["MI"])*60+fields["SS"])*types.SecondMicros + moment(fields["US"]), zone, nil
}

// read stores the value of a field at the start of a text, and returns the rest.
func (p templatePart) read(text string, fields map[string]int) (rest string, err error) {
	switch p.code {
	case "":
		return skipLiteral(text, p.text), nil
	case "MON", "MONTH":
		for month := time.January; month <= time.December; month++ {
			name, _ := wordField(p.code, time.Date(1, month, 1, 0, 0, 0, 0, time.UTC))
			if strings.EqualFold(text[:min(len(name), len(text))], name) {
				fields["MM"] = int(month)
				return text[len(name):], nil
			}
		}
	case "AM", "PM":
		if half := strings.ToUpper(text[:min(2, len(text))]); half == "AM" || half == "PM" {
			fields["PM"] = strings.Count(half, "P")
			return text[2:], nil
		}
	case "DY", "DAY":
		for day := range 7 {
			name, _ := wordField(p.code, time.Time{}.AddDate(0, 0, day))
			if strings.EqualFold(text[:min(len(name), len(text))], name) {
				return text[len(name):], nil
			}
		}
	case "TZH":
		fields["sign"] = 1
		if text[0] == '-' {
			fields["sign"] = -1
		}
		return p.readNumber(strings.TrimLeft(text, "+-"), fields)
	case "YYYY", "YY", "MM", "DD", "HH24", "HH12", "HH", "MI", "SS", "MS", "US", "FF3", "FF6", "TZM":
		return p.readNumber(text, fields)
	default:
		return "", errors.New("a field of the template cannot be read; use YYYY, MM, MON, DD, HH24, MI, SS or MS")
	}

	return "", errTemplateMismatch
}

func (p templatePart) readNumber(text string, fields map[string]int) (rest string, err error) {
	_, width := numberField(p.code, 0)
	digits := text[:min(cmp.Or(width, 2), len(text)-len(strings.TrimLeft(text, "0123456789")))]
	n, err := strconv.Atoi(digits)
	if err != nil {
		return "", errTemplateMismatch
	}

	switch p.code {
	case "YY":
		fields["YYYY"] = 1970 + (n+30)%100
	case "HH":
		fields["HH12"] = n
	case "MS", "US", "FF3", "FF6":
		fields["US"] = int(int64(n) * types.SecondMicros / power10(len(digits)))
	default:
		fields[p.code] = n
	}
	return text[len(digits):], nil
}

// skipLiteral passes a character for each one of a literal. A separator only passes a separator.
func skipLiteral(text, literal string) string {
	isWordPart := func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

	for _, want := range literal {
		got, size := utf8.DecodeRuneInString(text)
		if isWordPart(want) || !isWordPart(got) {
			text = text[size:]
		}
	}

	return text
}
