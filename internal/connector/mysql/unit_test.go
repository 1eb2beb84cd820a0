package mysql

import (
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func parseConfig(more map[string]string) (connect.Config, error) {
	properties := map[string]string{"database.hostname": "127.0.0.1", "database.user": "u", "database.server.id": "7", "topic.prefix": "p"}
	maps.Copy(properties, more)
	return Source{}.Definition().Parse(properties)
}

func TestKeysThatWouldChangeTheDataAreRefusedByName(t *testing.T) {
	for key, value := range map[string]string{
		"include.schema.comments": "true", "table.ignore.builtin": "false", "snapshot.locking.mode": "custom", "snapshot.mode": "custom",
		"database.server.id": "0", "database.sslMode": "REQUIRED", "database.include.list": "(?!a).*", "gtid.source.includes": "a",
	} {
		if _, err := parseConfig(map[string]string{key: value}); err == nil || !strings.HasPrefix(err.Error(), key+": ") {
			t.Errorf("%s=%s gives %v", key, value, err)
		}
	}
}

func TestEachWrongSettingOfTheServerHasItsRemedy(t *testing.T) {
	err := checkSettings(map[string]string{"server_id": "7", "binlog_row_metadata": "NO_LOG", "binlog_format": "MIXED"}, "7")
	for _, want := range []string{"add log_bin", keyServerID, "SET GLOBAL binlog_row_metadata = 'FULL'", "SET GLOBAL binlog_format = 'ROW'"} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v lacks %q", err, want)
		}
	}
}

func TestOffsets(t *testing.T) {
	type offset = map[string]any
	ours := &position{place: place{"f.1", 90}, events: 2, rows: 3, identity: "1@5", serverID: 1, seconds: 6}
	ours.gtids, _ = binlog.ParseGTIDSet("0-1-9")
	ours.history.Open = part{GTID: binlog.GTID{Source: "a:tag", Sequence: 3}, Rows: 4}
	ours.history.Last = binlog.GTID{Source: "0", ServerID: 1, Sequence: 9, MariaDB: true}
	ours.cursor = &cursor{Database: "d", Table: "t", Columns: []orderColumn{{"id", "int"}}, After: [][]byte{{0xff}}}
	for _, c := range []struct {
		offset offset
		want   *position
	}{
		{ours.offset(), ours},
		{offset{"file": "f.1", "pos": int64(8), "snapshot": "INITIAL", "snapshot_completed": false}, nil},
		{offset{"file": "f.1", "pos": int64(8), "snapshot": "INITIAL", "snapshot_completed": true}, &position{place: place{"f.1", 8}}},
	} {
		if got, err := parsePosition(c.offset); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%v gives %+v, %v; want %+v", c.offset, got, err, c.want)
		}
	}
	for _, bad := range []offset{{}, {"file": "f"}, {"file": "f", "pos": "8"}, {"file": "f", "pos": int64(8), offsetCursor: "null"}} {
		if (Source{}).CheckOffset(connect.Config{}, nil, bad) == nil {
			t.Errorf("%v is accepted", bad)
		}
	}
	if !(place{"f.999999", 9}).before(place{"f.1000000", 4}) {
		t.Error("the files are compared as text")
	}
}

// The first file ends before the commit of its row, and the second has the same row with its commit.
func TestATransactionThatACrashHasTornIsSkipped(t *testing.T) {
	whole := recorded(t, "mariadb")
	commit := slices.IndexFunc(whole, func(event []byte) bool { return binlog.EventType(event[4]) == binlog.XID })
	config, err := parseConfig(map[string]string{
		"database.port": startFake(t, whole[:commit], whole, nil), "snapshot.mode": "never", keyTLSMode: "required", keyPollInterval: "1",
		keyUnsignedMode: "precise",
	})
	if err != nil {
		t.Fatal(err)
	}
	task, err := Source{}.OpenSource(t.Context(), connect.SourceEnv{
		Env: connect.Env{Config: config, Logger: slog.New(slog.DiscardHandler)}, Offset: func(map[string]any) map[string]any { return nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer task.Close()
	for {
		records, err := task.Poll(t.Context())
		if err != nil {
			t.Fatal(err)
		} else if len(records) == 0 || records[0].Topic == "" {
			continue
		}
		event := records[0].Value.(*connect.Struct)
		after := event.Get("after").(*connect.Struct)
		got := fmt.Sprintln(records[0].Topic, records[0].Key.(*connect.Struct).Values, event.Get("source").(*connect.Struct).Get("file"),
			after.Get("iu"), after.Get("de"), after.Get("la"), after.Get("u2"), after.Get("b9"), after.Get("tm1"), after.Get("ts3"))
		if want := "p.shop.types [2] log.2 4294967295 -12345678.90 é€ 😀a [2 1] -1500000 2024-02-29T12:34:56.700Z\n"; got != want {
			t.Errorf("\n got %swant %s", got, want)
		}
		return
	}
}

func TestAServerThatLeavesChangesOutOfItsLogIsRefused(t *testing.T) {
	type answers = map[string][]string
	const status, tables, settings = "LOG STATUS", "BASE TABLE", "SHOW GLOBAL"
	replica := func(version string) []string {
		return []string{"version " + version, "log_bin ON", "binlog_row_metadata FULL", "log_slave_updates OFF"}
	}

	for want, a := range map[string]answers{
		"binlog_do_db=a,b":        {status: {"log.2 4 a,b ~"}, tables: {"a t", "shop t"}},
		"binlog_ignore_db=shop":   {status: {"log.2 4 ~ shop"}, tables: {"a t", "shop t"}},
		"log_slave_updates=OFF":   {settings: replica("10.11-MariaDB"), "SLAVES_RUNNING": {"1"}},
		"log_replica_updates=OFF": {settings: replica("9.6"), "REPLICA STATUS": {strings.Repeat("Yes ", 12)}},
	} {
		config, err := parseConfig(map[string]string{"database.port": startFake(t, nil, nil, a), keyTLSMode: "required"})
		if err != nil {
			t.Fatal(err)
		}

		_, err = Source{}.OpenSource(t.Context(), connect.SourceEnv{
			Env:    connect.Env{Config: config, Logger: slog.New(slog.DiscardHandler)},
			Offset: func(map[string]any) map[string]any { return nil },
		})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want an error with %s", err, want)
		}
	}
}

func TestAFileOfDebezium1IsAccepted(t *testing.T) {
	config, err := parseConfig(map[string]string{
		"topic.prefix": "", keyServerID: "", "database.server.name": "s", "database.whitelist": "shop", "table.blacklist": "shop.t",
		"database.history.kafka.topic": "h", "database.history.store.only.monitored.tables.ddl": "true",
		"snapshot.mode": "schema_only_recovery", "include.schema.changes": "true",
	})
	got := fmt.Sprintln(config.String("topic.prefix"), config.String("database.include.list"), config.String("table.exclude.list"),
		config.String(keyOnlyCapturedTables), config.String("snapshot.mode"), len(config.Warnings()))
	if want := "s shop shop.t true no_data 6\n"; err != nil || got != want {
		t.Errorf("got %s and %v, want %s", got, err, want)
	}
}

func TestACursorNeverBecomesSQL(t *testing.T) {
	for _, declared := range []string{"int", "varchar", "varbinary", "date", "uuid"} {
		if got := newAttribute("k", declared, declared).literal([]byte("1' OR 1")); strings.Contains(got, "OR") {
			t.Errorf("%s gives %s", declared, got)
		}
	}
}

func FuzzValues(f *testing.F) {
	config, _ := parseConfig(map[string]string{keyUnsignedMode: "long", keyTimeAdjuster: "true"})
	for _, c := range []struct{ declared, spelled, cell, want string }{
		{"bigint", "bigint unsigned", "18446744073709551615", "-1"},
		{"date", "date", "0069-12-31", "36524"},
		{"datetime", "datetime", "1969-12-31 23:59:59", "-1000"},
		{"time", "time", "-838:59:59.5", "-3020399500000"},
		{"json", "json", `{"a": [1, "b c"]}`, `{"a":[1,"b c"]}`},
		{"enum", `enum('it''s','a\\b')`, "it's", "it's"},
		{"vector", "vector(1)", "\x00\x00\xc0\x3f", "[1.5]"},
		{"inet4", "inet4", "\x0a\x00\x00\x01", "10.0.0.1"},
		{"decimal", "decimal(2,0)", "-12", "-12"},
	} {
		codec, _ := newCodec(config, newAttribute("c", c.declared, c.spelled), decodeUTF8)
		if got, err := codec.parse([]byte(c.cell)); err != nil || fmt.Sprint(got) != c.want {
			f.Errorf("the %s %q gives %v, %v; want %s", c.declared, c.cell, got, err, c.want)
		}
		mutate.Add(f, 50, c.declared, c.spelled, c.cell)
	}
	mutate.Add(f, 50, "point", "point", strings.Repeat("\x01", 25))
	f.Fuzz(func(t *testing.T, declared, spelled, cell string) {
		a := newAttribute("c", declared, spelled)
		a.initial = parseDefault(cell, true, false)
		defaultOf(config, a)
		if codec, err := newCodec(config, a, decodeUTF8); err == nil {
			if value, err := codec.parse([]byte(cell)); value == nil && err == nil {
				t.Errorf("the required %s %q gives null", declared, cell)
			}
		}
	})
}
