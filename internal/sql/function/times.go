package function

import (
	"cmp"
	"errors"
	"time"

	"github.com/klamm/klamm/internal/data/timeformat"
	"github.com/klamm/klamm/internal/sql/types"
)

func defineTimes(s section) {
	now := func() types.Timestamp { return types.Timestamp(time.Now().UnixMilli()) }
	s.add("UNIX_TIMESTAMP", "Returns a timestamp, or the current time, in milliseconds since 1970.",
		variant("time TIMESTAMP? -> BIGINT", body(func(args []any) (any, error) {
			return types.Millis(optional[any](args, 0, now())), nil
		})))
	s.add("UNIX_DATE", "Returns a date, or today, in days since 1970.",
		variant("date DATE? -> INTEGER", body(func(args []any) (any, error) { return int32(optional(args, 0, now().Date())), nil })))
	s.add("FROM_UNIXTIME", "Returns the timestamp for milliseconds since 1970.",
		variant("milliseconds BIGINT -> TIMESTAMP", withOne(func(ms int64) types.Timestamp { return types.Timestamp(ms) })))
	s.add("FROM_DAYS", "Returns the date for days since 1970.",
		variant("days INTEGER -> DATE", withOne(func(days int32) types.Date { return types.Date(days) })))
	s.add("CONVERT_TZ", "Reads a timestamp as the local time in one zone, and returns the local time in another.",
		variant("time TIMESTAMP, from STRING, to STRING -> TIMESTAMP", convertZone))

	date := func(t types.Timestamp) any { return t.Date() }
	clock := func(t types.Timestamp) any { return t.Time() }
	timestamp := func(t types.Timestamp) any { return t }
	for _, f := range []struct {
		kind, noun, zone string
		of               func(types.Timestamp) any
	}{{"DATE", "date", "", date}, {"TIME", "time", "", clock}, {"TIMESTAMP", "timestamp", ", zone STRING?", timestamp}} {
		const units = " The unit is MILLISECONDS, SECONDS, MINUTES, HOURS or DAYS."
		shifted := "unit UNIT, n INTEGER, " + f.noun + " " + f.kind + " -> " + f.kind
		s.add(f.kind+"ADD", "Adds n units to a "+f.noun+"."+units, variant(shifted, shift(1, f.of)))
		s.add(f.kind+"SUB", "Subtracts n units from a "+f.noun+"."+units, variant(shifted, shift(-1, f.of)))
		s.add("FORMAT_"+f.kind, "Writes a "+f.noun+" in a pattern of Java's DateTimeFormatter.",
			variant(f.noun+" "+f.kind+", pattern STRING"+f.zone+" -> STRING", formatting(types.GoTime)))
		s.add("PARSE_"+f.kind, "Reads a "+f.noun+" in a pattern of Java's DateTimeFormatter.",
			variant("text STRING, pattern STRING"+f.zone+" -> "+f.kind, parsing(f.of)))
	}
	s.add("DATETOSTRING", "Works like FORMAT_DATE, on days since 1970.",
		variant("days INTEGER, pattern STRING -> STRING", formatting(func(v any) time.Time {
			return types.GoTime(types.Date(v.(int32)))
		})))
	s.add("STRINGTODATE", "Reads a date in a pattern, and returns days since 1970.",
		variant("text STRING, pattern STRING -> INTEGER", parsing(func(t types.Timestamp) any { return int32(t.Date()) })))
	s.add("TIMESTAMPTOSTRING", "Works like FORMAT_TIMESTAMP, on milliseconds since 1970.",
		variant("milliseconds BIGINT, pattern STRING, zone STRING? -> STRING", formatting(func(v any) time.Time {
			return time.UnixMilli(v.(int64))
		})))
	s.add("STRINGTOTIMESTAMP", "Works like PARSE_TIMESTAMP, and returns milliseconds since 1970.",
		variant("text STRING, pattern STRING, zone STRING? -> BIGINT", parsing(func(t types.Timestamp) any { return int64(t) })))
}

func shift(sign int64, of func(types.Timestamp) any) binder {
	return withCall(func(c *Call, args []any) (any, error) {
		by := sign * args[0].(int64) * int64(args[1].(int32))
		if _, isDate := args[2].(types.Date); isDate {
			by -= by % types.DayMillis // only whole days count
		}
		return withMicrosOf(c, args[2], of(types.Timestamp(types.Millis(args[2])+by)))
	})
}

// withMicrosOf adds the microseconds of an argument to a result that was computed in milliseconds.
func withMicrosOf(c *Call, arg, result any) (any, error) {
	if !c.Result.Micro {
		return result, nil
	}

	given, argErr := types.FiniteMicros(arg)
	t, err := types.Micros(result)
	if err := cmp.Or(argErr, err); err != nil {
		return nil, err
	}
	return (t + moment(given.Time()%1000)).As(&c.Result)
}

// withPattern adapts f to a function whose arguments are a value, a pattern and an optional time zone. The default zone is UTC.
func withPattern(f func(v any, pattern *timeformat.Pattern, zone *time.Location) (any, error)) binder {
	return func(c *Call) Body {
		compile, findZone := remember(c, timeformat.DateTimeFormatter.Compile), remember(c, timeformat.Zone)
		return func(args []any) (any, error) {
			pattern, patternErr := compile(args[1].(string))
			zone, zoneErr := findZone(optional(args, 2, "UTC"))
			if err := errors.Join(patternErr, zoneErr); err != nil {
				return nil, err
			}
			return f(args[0], pattern, zone)
		}
	}
}

func formatting(timeOf func(any) time.Time) binder {
	return withPattern(func(v any, pattern *timeformat.Pattern, zone *time.Location) (any, error) {
		return pattern.Format(timeOf(v).In(zone)), nil
	})
}

func parsing(of func(types.Timestamp) any) binder {
	return withPattern(func(v any, pattern *timeformat.Pattern, zone *time.Location) (any, error) {
		parse := pattern.Parse
		if _, isDate := of(0).(types.Date); isDate {
			parse = pattern.ParseStart // as in ksqlDB
		}
		t, err := parse(v.(string), zone)
		return of(types.Timestamp(t.UnixMilli())), err
	})
}

func convertZone(c *Call) Body {
	findFrom, findTo := remember(c, timeformat.Zone), remember(c, timeformat.Zone)
	return func(args []any) (any, error) {
		from, fromErr := findFrom(args[1].(string))
		to, toErr := findTo(args[2].(string))
		if err := errors.Join(fromErr, toErr); err != nil {
			return nil, err
		}
		t := types.GoTime(args[0])
		instant := time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), from)
		_, offset := instant.In(to).Zone()
		return withMicrosOf(c, args[0], types.Timestamp(instant.UnixMilli()+int64(offset)*1000))
	}
}
