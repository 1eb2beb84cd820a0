package storage

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // for machines without zone files
	"unicode"
	"unicode/utf8"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectvalue"
)

const (
	// stateDirectory is beside the topics' directories. Hive, Spark and Trino skip names that begin with _.
	stateDirectory = "_klamm"
	// nullDirectory is the value that query engines read as null.
	nullDirectory = "__HIVE_DEFAULT_PARTITION__"
	// maxNameBytes is the limit of HDFS and MinIO on each part of a path, and maxPathBytes is S3's on the whole.
	maxNameBytes = 255
	maxPathBytes = 1024
	dailyFormat  = "'year'=YYYY/'month'=MM/'day'=dd"
)

// layout decides the paths of files.
type layout struct {
	root, delimiter, extension string
	offsetWidth                int
	hasLastOffset              bool     // names end in the last record's offset, as in HDFS
	fields                     []string // of FieldPartitioner
	pattern                    *connectvalue.JodaPattern
	period                     time.Duration // of a directory, if there is a pattern
	zone                       *time.Location
	extractor                  string
	timestampField             string
}

func (s Sink) newLayout(config connect.Config) (l *layout, err error) {
	l = &layout{
		root:           strings.Trim(config.String("topics.dir"), "/"),
		delimiter:      config.String("file.delim"),
		extension:      newFormat(config).Extension(),
		offsetWidth:    int(config.Int("filename.offset.zero.pad.width")),
		hasLastOffset:  s.class != s3Class,
		extractor:      config.String("timestamp.extractor"),
		timestampField: config.String("timestamp.field"),
	}
	if l.zone, err = time.LoadLocation(config.String("timezone")); err != nil {
		return nil, &connect.KeyError{Key: "timezone", Reason: "expected a zone such as UTC or Europe/Paris"}
	}
	if strings.Trim(l.delimiter, "0123456789") == "" {
		return nil, &connect.KeyError{Key: "file.delim", Reason: "expected a character that is not a digit, so that names are unique"}
	}
	if l.root != "" {
		if err := checkPath(l.root); err != nil {
			return nil, &connect.KeyError{Key: "topics.dir", Reason: err.Error()}
		}
	}
	switch shortClass(config.String(keyPartitioner)) {
	case "FieldPartitioner":
		if l.fields = config.List("partition.field.name"); len(l.fields) == 0 {
			err = &connect.KeyError{Key: "partition.field.name", Reason: "FieldPartitioner needs at least one field"}
		}
	case "DailyPartitioner":
		err = l.setPattern(dailyFormat, 24*time.Hour, "")
	case "HourlyPartitioner":
		err = l.setPattern(dailyFormat+"/'hour'=HH", time.Hour, "")
	case "TimeBasedPartitioner":
		err = l.setPattern(config.String("path.format"), config.Millis("partition.duration.ms"), config.String("locale"))
	}
	return l, err
}

func (l *layout) setPattern(text string, period time.Duration, locale string) (err error) {
	if l.period = period; period <= 0 {
		return &connect.KeyError{Key: "partition.duration.ms", Reason: "TimeBasedPartitioner needs a duration above 0"}
	}
	if l.pattern, err = connectvalue.ParseJodaPattern(strings.Trim(text, "/")); err == nil {
		err = checkPath(l.pattern.Format(time.Unix(0, 0)))
	}
	if err != nil {
		return &connect.KeyError{Key: "path.format", Reason: err.Error()}
	}
	if l.pattern.HasNames() && locale != "" && locale != "US" && !strings.HasPrefix(locale, "en") {
		return &connect.KeyError{Key: "locale", Reason: "not supported: names in path.format are English; use numbers, or set locale=en"}
	}
	return nil
}

// home returns the path of a partition's state.
func (l *layout) home(connector string, p connect.TopicPartition) string {
	return path.Join(l.root, stateDirectory, escape(connector), escape(p.Topic), strconv.Itoa(int(p.Partition)))
}

// subdirectory returns the directory of a record within its topic's, or "" for the default partitioner.
func (l *layout) subdirectory(r *connect.Record, at time.Time) (string, error) {
	if l.pattern != nil {
		local, period := l.localMillis(at), l.period.Milliseconds()
		return l.pattern.Format(time.UnixMilli(local - modulo(local, period))), nil
	}
	if len(l.fields) == 0 {
		return "", nil
	}
	parts := make([]string, len(l.fields))
	for i, name := range l.fields {
		value, err := lookUp(r.Value, name)
		if err != nil {
			return "", fmt.Errorf("partition.field.name: %w", err)
		}
		text, err := directoryValue(value)
		if err != nil {
			return "", fmt.Errorf("partition.field.name: field %q: %w", name, err)
		}
		parts[i] = escape(name) + "=" + text
	}
	return strings.Join(parts, "/"), nil
}

// stem returns the path of a file that begins with a record, without the last offset and the extension. The name has the topic
// that the record was read from, because a transform may route several topics to one directory.
func (l *layout) stem(r *connect.Record, subdirectory string) (string, error) {
	partition := strconv.Itoa(int(r.Origin.Partition))
	if subdirectory == "" {
		subdirectory = "partition=" + partition
	}
	name := escape(r.Origin.Topic) + l.delimiter + partition + l.offsetSuffix(r.Origin.Offset)
	stem := strings.TrimPrefix(strings.Join([]string{l.root, escape(r.Topic), subdirectory, name}, "/"), "/")
	return stem, checkPath(l.path(stem, 1<<63-1))
}

// path returns the path of a file that ends with the record at an offset.
func (l *layout) path(stem string, last int64) string {
	if l.hasLastOffset {
		stem += l.offsetSuffix(last)
	}
	return stem + l.extension
}

func (l *layout) offsetSuffix(offset int64) string {
	return fmt.Sprintf("%s%0*d", l.delimiter, l.offsetWidth, offset)
}

// localMillis returns what the clocks of the zone show at t, as if that were UTC.
func (l *layout) localMillis(t time.Time) int64 {
	_, seconds := t.In(l.zone).Zone()
	return t.UnixMilli() + int64(seconds)*1000
}

// nextRotation returns the first multiple of an interval after now, counted from midnight. Each midnight is one too.
func (l *layout) nextRotation(now time.Time, interval time.Duration) time.Time {
	year, month, day := now.In(l.zone).Date()
	midnight, tomorrow := time.Date(year, month, day, 0, 0, 0, 0, l.zone), time.Date(year, month, day+1, 0, 0, 0, 0, l.zone)
	if next := now.Add(interval - now.Sub(midnight)%interval); next.Before(tomorrow) {
		return next
	}
	return tomorrow
}

// recordTime returns the time that timestamp.extractor gives a record.
func (l *layout) recordTime(r *connect.Record, now time.Time) (time.Time, error) {
	switch l.extractor {
	case "Wallclock":
		return now, nil
	case "Record":
		if r.Timestamp.IsZero() || r.Timestamp.UnixMilli() < 0 {
			return now, errors.New("the record has no timestamp; choose another timestamp.extractor")
		}
		return r.Timestamp, nil
	}
	value, err := lookUp(r.Value, l.timestampField)
	if err != nil {
		return now, fmt.Errorf("timestamp.field: %w", err)
	}
	if millis, ok := connectvalue.Int(value); ok {
		return time.UnixMilli(millis), nil
	}
	switch v := value.(type) {
	case time.Time:
		return v, nil
	case string:
		for _, form := range []string{time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05", time.DateOnly} {
			if t, err := time.ParseInLocation(form, v, l.zone); err == nil {
				return t, nil
			}
		}
	}
	return now, fmt.Errorf("timestamp.field: the %s in field %q is not a timestamp, a number of milliseconds or a time in ISO 8601",
		connectvalue.Describe(value), l.timestampField)
}

// lookUp returns a field of a struct or a map. If no field has the whole name, its dots lead into nested fields.
func lookUp(value any, name string) (any, error) {
	member := func(name string) (any, bool) {
		if s, ok := value.(*connect.Struct); ok {
			return s.Get(name), s.Schema.FieldIndex(name) >= 0
		}
		m, _ := value.(map[string]any)
		v, found := m[name]
		return v, found
	}
	if v, found := member(name); found {
		return v, nil
	}
	outer, inner, nested := strings.Cut(name, ".")
	if v, found := member(outer); found && nested {
		return lookUp(v, inner)
	}
	return nil, fmt.Errorf("the %s has no field %q", connectvalue.Describe(value), name)
}

func directoryValue(value any) (string, error) {
	if n, ok := connectvalue.Int(value); ok {
		return strconv.FormatInt(n, 10), nil
	}
	switch v := value.(type) {
	case nil:
		return nullDirectory, nil
	case bool:
		return strconv.FormatBool(v), nil
	case string:
		return escape(v), nil
	}
	return "", fmt.Errorf("expected a string, an integer or a boolean, found %s; convert it with Cast or TimestampConverter",
		connectvalue.Describe(value))
}

// escape makes text one part of a path, with the percent signs that Hive and its successors decode.
func escape(text string) string {
	var out strings.Builder
	onlyDots := strings.Trim(text, ".") == ""
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		if onlyDots || r == utf8.RuneError || !unicode.IsPrint(r) || strings.ContainsRune("\"#%'*+/:;<=>?[\\]^{|}", r) {
			for _, b := range []byte(text[:size]) {
				fmt.Fprintf(&out, "%%%02X", b)
			}
		} else {
			out.WriteRune(r)
		}
		text = text[size:]
	}
	return out.String()
}

// checkPath refuses a path that some store cannot hold, or would read as another one.
func checkPath(p string) error {
	names := strings.Split(p, "/")
	if len(p) > maxPathBytes || slices.ContainsFunc(names, func(name string) bool { return len(name) > maxNameBytes }) {
		return fmt.Errorf("a path may have %d bytes, and each name in it %d; shorten the topic or the field", maxPathBytes, maxNameBytes)
	}
	if slices.ContainsFunc(names, func(name string) bool { return name == "" || name == "." || name == ".." }) {
		return errors.New(`a name in the path is empty, "." or ".."`)
	}
	return nil
}

// modulo is never negative, so that times before 1970 are rounded down too.
func modulo(a, b int64) int64 { return (a%b + b) % b }
