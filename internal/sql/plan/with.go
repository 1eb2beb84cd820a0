package plan

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/data/timeformat"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// With reads the properties of a WITH clause. Its methods note the first mistake in Err.
type With struct {
	Err        error
	properties map[string]syntax.Property
}

// ReadWith returns the properties of a statement that takes the known ones.
func ReadWith(properties []syntax.Property, known ...string) *With {
	w := &With{properties: map[string]syntax.Property{}}
	for _, p := range properties {
		name := strings.ToUpper(p.Name.Value)
		if w.properties[name] = p; !slices.Contains(known, name) {
			w.fail(name, "this statement has no such property; %s", syntax.Suggest(name, known, "use "+syntax.Alternatives(known)))
		}
	}
	return w
}

func sourceProperties(more ...string) []string {
	known := append(more, "KAFKA_TOPIC", "PARTITIONS", "REPLICAS", "RETENTION_MS", "CLEANUP_POLICY", "FORMAT", "TIMESTAMP", "TIMESTAMP_FORMAT",
		"WRAP_SINGLE_VALUE", "VALUE_AVRO_SCHEMA_FULL_NAME")
	for _, name := range []string{"FORMAT", "DELIMITER", "SCHEMA_ID", "SCHEMA_FULL_NAME", "PROTOBUF_NULLABLE_REPRESENTATION"} {
		known = append(known, "KEY_"+name, "VALUE_"+name)
	}
	return known
}

func (w *With) fail(name, message string, args ...any) {
	w.Err = cmp.Or(w.Err, w.properties[name].Name.Pos.Errorf("%s: "+message, append([]any{syntax.Shorten(name)}, args...)...))
}

func (w *With) has(name string) bool {
	_, ok := w.properties[name]
	return ok
}

// String returns a property, or "".
func (w *With) String(name string) string { return w.properties[name].Value }

// Number returns a property that is a whole number between two limits, or 0.
func (w *With) Number(name string, lowest, highest int64) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(w.String(name)), 10, 64)
	if w.has(name) && (err != nil || n < lowest || n > highest) {
		w.fail(name, "use a whole number from %d to %d", lowest, highest)
	}
	return n
}

// Identifier returns a property that can be a part of a group's name, or "".
func (w *With) Identifier(name string) string {
	const maxBytes = 64

	value := w.String(name)
	isInvalid := func(r rune) bool {
		return r > unicode.MaxASCII || r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r)
	}
	if w.has(name) && (value == "" || len(value) > maxBytes || strings.ContainsFunc(value, isInvalid)) {
		w.fail(name, "use 1 to %d ASCII letters, digits and underscores", maxBytes)
	}
	return value
}

// ViewFormats returns the formats that the properties choose for a materialized view, or "". The keys follow the values, because
// a sink that needs a schema needs it for both.
func (w *With) ViewFormats() (key, value format.Format) {
	read := func(name string) string { return w.oneOf(name, string(format.JSON), string(format.Avro)) }
	if w.has("FORMAT") && (w.has("KEY_FORMAT") || w.has("VALUE_FORMAT")) {
		w.fail("FORMAT", "it sets both KEY_FORMAT and VALUE_FORMAT; remove it, or remove those")
	}

	value = format.Format(cmp.Or(read("VALUE_FORMAT"), read("FORMAT")))
	return cmp.Or(format.Format(read("KEY_FORMAT")), value), value
}

// oneOf returns a property in upper case, or "".
func (w *With) oneOf(name string, values ...string) string {
	value := strings.ToUpper(w.String(name))
	if w.has(name) && !slices.Contains(values, value) {
		w.fail(name, "use %s", syntax.Alternatives(values))
	}
	return value
}

// TopicSpec is what a statement says about its topic. Zero means that it says nothing.
type TopicSpec struct {
	Partitions int32
	Replicas   int16
	// Configs are for a new topic.
	Configs map[string]string
	// HasRetention says that the statement has chosen the retention in Configs.
	HasRetention bool
}

func (w *With) topic(s *Source) TopicSpec {
	t := TopicSpec{Partitions: int32(w.Number("PARTITIONS", 1, math.MaxInt32)), Replicas: int16(w.Number("REPLICAS", -1, math.MaxInt16))}
	policy := "delete"
	if s.Kind == syntax.Table && !s.HasChangeEvents() {
		if policy = "compact"; s.Window != nil {
			policy = "compact,delete"
		}
	}
	t.Configs = map[string]string{"cleanup.policy": cmp.Or(strings.ToLower(w.String("CLEANUP_POLICY")), policy)}
	if s.HasChangeEvents() { // compaction would refuse a TRUNCATE, and remove the values that later events leave out
		t.Configs["retention.ms"] = "-1"
	}
	if w.has("RETENTION_MS") {
		t.HasRetention = true
		t.Configs["retention.ms"] = strconv.FormatInt(w.Number("RETENTION_MS", -1, math.MaxInt64), 10)
		if !strings.Contains(t.Configs["cleanup.policy"], "delete") {
			w.fail("RETENTION_MS", "a table without windows keeps every key; remove the property")
		}
	}
	return t
}

// spec returns the format of the keys or of the values. part is KEY or VALUE. Unless the format changes, it keeps the inherited options.
func (w *With) spec(part string, inherited format.Spec) (s format.Spec) {
	property := part + "_FORMAT"
	if w.has("FORMAT") {
		if w.has(property) {
			w.fail(property, "FORMAT sets both formats already; remove one of the two")
		}
		property = "FORMAT"
	}
	name := cmp.Or(w.String(property), string(inherited.Format))
	var err error
	if s.Format, err = format.Parse(name); name == "" {
		w.fail(property, "the property is missing; add one such as %s='JSON' to WITH", property)
	} else if err != nil {
		w.fail(property, "%v", err)
	}
	if s.Format == inherited.Format {
		s.Delimiter, s.FullName, s.Nulls = inherited.Delimiter, inherited.FullName, inherited.Nulls
	}
	option := func(name string, fits bool) bool {
		if w.has(name) && !fits {
			w.fail(name, "the format %s has no such option; remove it", s.Format)
		}
		return w.has(name)
	}
	if name := part + "_DELIMITER"; option(name, s.Format == format.Delimited) {
		s.Delimiter = w.delimiter(name)
	}
	for _, name := range []string{part + "_AVRO_SCHEMA_FULL_NAME", part + "_SCHEMA_FULL_NAME"} {
		if option(name, s.Format == format.Avro || s.Format == format.Protobuf) {
			if s.FullName = strings.TrimSpace(w.String(name)); s.FullName == "" {
				w.fail(name, "the name is empty; remove the property")
			}
		}
	}
	if name := part + "_SCHEMA_ID"; option(name, s.Format.UsesRegistry()) {
		if s.SchemaID = int(w.Number(name, 1, math.MaxInt32)); !w.has(part + "_SCHEMA_FULL_NAME") {
			s.FullName = ""
		}
	}
	if name := part + "_PROTOBUF_NULLABLE_REPRESENTATION"; option(name, s.Format.IsProtobuf()) {
		s.Nulls = w.oneOf(name, format.NullsAsOptional, format.NullsAsWrapper)
	}
	return s
}

func (w *With) delimiter(name string) string {
	value := w.String(name)
	if named := map[string]string{"TAB": "\t", "SPACE": " "}[strings.ToUpper(value)]; named != "" {
		return named
	}
	if utf8.RuneCountInString(value) != 1 || strings.TrimSpace(value) == "" || value == `"` {
		w.fail(name, "use one visible character other than a double quote, or 'TAB' or 'SPACE'")
	}
	return value
}

// unwrapped reports whether the values of a source with some value columns are written without a record around them.
func (w *With) unwrapped(f format.Format, columns int, wrapByDefault bool) bool {
	const name = "WRAP_SINGLE_VALUE"
	switch wrap := w.oneOf(name, "TRUE", "FALSE") == "TRUE"; {
	case !w.has(name):
		return columns == 1 && f.CanUnwrap() && (!wrapByDefault || !f.CanWrap())
	case columns != 1:
		w.fail(name, "the value has %d columns instead of one; remove the property", columns)
	case wrap && !f.CanWrap(), !wrap && !f.CanUnwrap():
		w.fail(name, "the format %s cannot do that; remove the property", f)
	default:
		return !wrap
	}
	return false
}

func (w *With) window() *KeyWindow {
	kind := syntax.WindowKind(w.oneOf("WINDOW_TYPE", "TUMBLING", "HOPPING", "SESSION"))
	if fixed := kind == syntax.Tumbling || kind == syntax.Hopping; fixed != w.has("WINDOW_SIZE") {
		w.fail("WINDOW_SIZE", "TUMBLING and HOPPING as WINDOW_TYPE need this property, and nothing else takes it")
	} else if fixed {
		size, err := syntax.ParseDuration(w.String("WINDOW_SIZE"))
		if err != nil || size == 0 {
			w.fail("WINDOW_SIZE", "use a duration such as '30 SECONDS'")
		}
		return w.inZone(&KeyWindow{Kind: kind, Size: size})
	}
	for _, name := range zoneProperties() {
		if w.has(name) {
			w.fail(name, "it needs TUMBLING or HOPPING as WINDOW_TYPE")
		}
	}
	if kind == "" {
		return nil
	}
	return &KeyWindow{Kind: kind}
}

func zoneProperties() []string {
	return []string{"WINDOW_TIME_ZONE", "WINDOW_ADVANCE", "WINDOW_OFFSET"}
}

// inZone adds what the ends of windows depend on in a time zone. Without one, a window always has its size.
func (w *With) inZone(window *KeyWindow) *KeyWindow {
	if !w.has("WINDOW_TIME_ZONE") {
		return window
	}

	window.Zone = w.String("WINDOW_TIME_ZONE")
	if _, err := timeformat.Zone(window.Zone); err != nil {
		w.fail("WINDOW_TIME_ZONE", "%v", err)
	}

	var err error
	window.Advance = window.Size
	if window.Kind == syntax.Hopping {
		window.Advance, err = syntax.ParseDuration(w.String("WINDOW_ADVANCE"))
		if err != nil || window.Advance == 0 || window.Advance > window.Size {
			w.fail("WINDOW_ADVANCE", "hopping windows in a time zone need a duration of at most WINDOW_SIZE, such as '1 HOUR'")
		}
	}

	if w.has("WINDOW_OFFSET") {
		text, isNegative := strings.CutPrefix(strings.TrimSpace(w.String("WINDOW_OFFSET")), "-")
		if window.Offset, err = syntax.ParseDuration(text); err != nil {
			w.fail("WINDOW_OFFSET", "use a duration such as '6 HOURS'")
		}
		if isNegative {
			window.Offset = -window.Offset
		}
	}
	return window
}
