package postgres

import (
	"fmt"
	"maps"
	"reflect"
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func parseConfig(more map[string]string) (connect.Config, error) {
	properties := map[string]string{"database.hostname": "h", "database.user": "u", "database.dbname": "d", "topic.prefix": "p"}
	maps.Copy(properties, more)
	return Source{}.Definition().Parse(properties)
}

func TestKeysThatWouldChangeTheDataAreRefusedByName(t *testing.T) {
	for key, value := range map[string]string{
		"column.mask.with.x.chars": "a.b.c", "column.mask.hash.SHA-256.with.salt.x": "a.b.c", "column.truncate.to.chars": "a.b.c",
		"converters": "a", "plugin.name": "test_decoding", "snapshot.mode": "custom", "post.processors": "a",
		"database.hostname": "/run/postgresql", "slot.name": `a" b`,
		"topic.prefix": "a b", "table.include.list": "(?!a).*", "skipped.operations": "x", "message.key.columns": "a",
	} {
		if _, err := parseConfig(map[string]string{key: value}); err == nil || !strings.HasPrefix(err.Error(), key+": ") {
			t.Errorf("%s=%s gives %v", key, value, err)
		}
	}
}

func TestOffsets(t *testing.T) {
	type offset = map[string]any
	n := func(i int64) int64 { return i }
	ours := &position{resume: 90, commit: 70, xid: 5, lsn: 60, count: 3, kind: "INSERT", micros: 1}
	ours.cursor = &cursor{Table: 7, Columns: []string{"id"}, After: []string{"9"}}
	for _, c := range []struct {
		offset offset
		want   *position
	}{
		{ours.offset(), ours},
		{offset{"lsn": n(8), "txId": n(7), "snapshot": "INITIAL", "snapshot_completed": false}, nil},
		{offset{"lsn": n(8), "txId": n(7), "snapshot": "INITIAL", "snapshot_completed": true}, &position{resume: 8, lsn: 8, inherited: true}},
		{
			offset{"lsn": n(8), "lsn_proc": n(8), "lsn_commit": n(9), "lsn_events_processed": n(2), "txId": n(1<<32 + 7)},
			&position{resume: 9, commit: 9, xid: 7, lsn: 8, count: 2, inherited: true},
		},
	} {
		if got, err := parsePosition(c.offset); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%v gives %+v, %v; want %+v", c.offset, got, err, c.want)
		}
	}
	for _, bad := range []offset{{}, {"lsn": "0/8"}, {"lsn": n(-1)}, {"lsn": n(8), offsetCursor: "null"}} {
		if (Source{}).CheckOffset(connect.Config{}, nil, bad) == nil {
			t.Errorf("%v is accepted", bad)
		}
	}
}

// samples have the values that Debezium gives, which interop/connect/debezium checks.
var samples = []struct {
	kind       string
	modifier   int
	text, want string
}{
	{"numeric", 12<<16 + 2 + 4, "-1234.50", `"/h3G"`},
	{"numeric", -1, "-0.00100", `{"scale":3,"value":"/w=="}`},
	{"money", -1, "-$0.50", `"zg=="`},
	{"date", -1, "0044-03-15 BC", "-735160"},
	{"time", 3, "13:14:15.123", "47655123"},
	{"timetz", -1, "00:00:00+05:30", `"18:30:00Z"`},
	{"timestamp", -1, "2024-02-29 13:14:15.123456", "1709212455123456"},
	{"timestamptz", -1, "20000-01-01 00:00:00+00", `"+20000-01-01T00:00:00.000000Z"`},
	{"interval", -1, "P1Y2M3DT4H5M6.78S", "37091106780000"},
	{"bit", 10, "1000000011", `"AwI="`},
	{"bytea", -1, `\x00ff10`, `"AP8Q"`},
	{"point", -1, "(1.5,-2)", `{"x":1.5,"y":-2.0,"wkb":"AQEAAAAAAAAAAAD4PwAAAAAAAADA","srid":null}`},
	{"text[]", -1, `{"a b","NULL",NULL}`, `["a b","NULL",null]`},
}

func encodeSample(t *testing.T, config connect.Config, i int, text string) (string, error) {
	kind, isArray := strings.CutSuffix(samples[i].kind, "[]")
	c := builtinCodec(config, kind, samples[i].modifier)
	if isArray {
		c = arrayCodec(c)
	}
	c.defaultOf(text)
	value, err := c.parse(text)
	if err != nil {
		return "", err
	}
	converter, _ := convert.New("Json", map[string]string{"schemas.enable": "false"}, false)
	data, err := converter.Encode(t.Context(), "t", c.schema, value)
	if err != nil {
		t.Errorf("%s %q does not fit its schema: %v", kind, text, err)
	}
	return string(data), nil
}

func TestValues(t *testing.T) {
	config, _ := parseConfig(map[string]string{keyIntervalMode: "numeric"})
	for i, s := range samples {
		if got, err := encodeSample(t, config, i, s.text); got != s.want {
			t.Errorf("%s %s gives %s, %v; want %s", s.kind, s.text, got, err, s.want)
		}
	}
}

func FuzzAValueFitsItsSchema(f *testing.F) {
	for i, s := range samples {
		mutate.Add(f, 40, fmt.Appendf(nil, "%c%s", i, s.text))
	}
	config, _ := parseConfig(nil)
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > 0 {
			_, _ = encodeSample(t, config, int(data[0])%len(samples), string(data[1:]))
		}
	})
}

func TestAPositionFollowsTheServersTimelines(t *testing.T) {
	system := pglogrepl.IdentifySystemResult{SystemID: "7", Timeline: 3, XLogPos: 0x90}
	h, err := parseHistory(system, "1\t0/30\tno recovery target specified\n\n2\t0/60\tno recovery target specified\n")
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		timeline                         string
		confirmed, written, resume, want pglogrepl.LSN // want is 0 for a gap
	}{
		{"7:3:0/60", 0x70, 0x70, 0x80, 0x80},
		{"7:3:0/60", 0x70, 0xa0, 0xa0, 0},
		{"7:1:0/0", 0x10, 0x20, 0x50, 0x30},
		{"7:1:0/0", 0x10, 0x40, 0x50, 0},
		{"7:2:0/28", 0x10, 0x20, 0x50, 0},
		{"8:3:0/60", 0x70, 0x70, 0x80, 0},
		{"", 0x70, 0x80, 0x80, 0x80},
		{"", 0x20, 0x28, 0x28, 0x28},
		{"", 0x20, 0x40, 0x40, 0},
	} {
		p := position{timeline: c.timeline, written: c.written, resume: c.resume}
		err := h.follow(&p, c.confirmed)
		if isGap(err) != (c.want == 0) || err == nil && (p.resume != c.want || p.timeline != "7:3:0/60") {
			t.Errorf("%+v gives %+v, %v", c, p, err)
		}
	}
}

func TestASnapshotSeesTransactionsAcrossAWraparound(t *testing.T) {
	v := parseVisibility("4294967290:4294967299:4294967290,4294967297") // ends at 3 in the next epoch
	for xid, want := range map[uint32]bool{4294967280: true, 4294967290: false, 4294967291: true, 1: false, 2: true, 3: false, 9: false} {
		if v.sees(xid) != want {
			t.Errorf("for %d, got %t", xid, !want)
		}
	}
}

func TestAnIntervalDeviatesOnlyIfMonthsAreAveraged(t *testing.T) {
	for mode, want := range map[string]string{"": "", "string": "", "numeric": "interval"} {
		properties := map[string]string{
			"database.hostname": "localhost", "database.user": "u", "database.dbname": "d", "topic.prefix": "p",
		}
		if mode != "" {
			properties[keyIntervalMode] = mode
		}

		config, err := Source{}.Definition().Parse(properties)
		if got := deviantType(config, "interval"); err != nil || got != want {
			t.Errorf("mode %q: got %q and %v, want %q", mode, got, err, want)
		}
	}
}
