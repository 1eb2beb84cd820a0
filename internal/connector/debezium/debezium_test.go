package debezium

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
)

func testFlavor() Flavor { return Flavor{Name: "test", Port: "1", Namespace: "schema"} }

func parse(pairs string) (connect.Config, error) {
	properties := map[string]string{KeyHostname: "h", KeyUser: "u"}
	for pair := range strings.FieldsSeq(pairs) {
		key, value, _ := strings.Cut(pair, "=")
		properties[key] = value
	}

	f := testFlavor()
	return connect.Definition{Keys: f.Keys(), Validate: f.Validate, Upgrade: f.Upgrade}.Parse(properties)
}

// newTable returns the events of the table s.t, which has the key k and the column v.
func newTable(t *testing.T, pairs string) (*Events, *Table) {
	config, err := parse(pairs)
	if err != nil {
		t.Fatal(err)
	}
	e, err := testFlavor().NewEvents(connect.Env{Config: config, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}

	columns := []connect.Field{Required("k", connect.TypeString), Optional("v", connect.TypeString)}
	table, err := e.NewTable(TableName{"s", "t"}, columns, []int{0})
	if err != nil {
		t.Fatal(err)
	}
	return e, table
}

// spell returns a value without its schemas.
func spell(value any) string {
	switch v := value.(type) {
	case *connect.Struct:
		return spell(v.Values)
	case []any:
		var parts []string
		for _, element := range v {
			parts = append(parts, spell(element))
		}
		return "[" + strings.Join(parts, " ") + "]"
	}
	return fmt.Sprint(value)
}

func TestATransactionKeepsItsCountsAcrossARestart(t *testing.T) {
	const pairs = "topic.prefix=p provide.transaction.metadata=true tombstones.on.delete=false"
	at := time.UnixMilli(5)
	e, table := newTable(t, pairs)
	records := e.Begin(nil, "7", at)
	records = e.Append(records, table, Change{Op: Create, After: []any{"a", nil}})
	offset := map[string]any{}
	e.StoreTransaction(offset)

	e, table = newTable(t, pairs)
	e.ResumeTransaction(offset)
	records = e.Begin(records, "7", at)
	records = e.Append(records, table, Change{Op: Update, Before: []any{"a", nil}, After: []any{"b", nil}, NewKey: true})
	records = e.Append(records, table, Change{Op: Read, After: []any{"c", nil}})
	records = e.End(e.End(records, at), at)

	var got []string
	for _, r := range records {
		if r.Topic == "p.transaction" {
			got = append(got, spell(r.Value))
		} else {
			got = append(got, spell(r.Value.(*connect.Struct).Get("transaction")))
		}
	}
	want := "[BEGIN 7 <nil> <nil> 5] [7 1 1] [7 2 2] [7 3 3] <nil> [END 7 3 [[s.t 3]] 5]"
	if strings.Join(got, " ") != want {
		t.Errorf("\n got %s\nwant %s", strings.Join(got, " "), want)
	}
}

func TestOlderSpellingsKeepTheirMeaningWithAWarning(t *testing.T) {
	for pairs, want := range map[string]string{
		"database.server.name=a":                             "topic.prefix=a schema.name.adjustment.mode=avro",
		"database.server.name=a topic.prefix=b":              "topic.prefix=b schema.name.adjustment.mode=none",
		"database.server.name=a key.converter=AvroConverter": "field.name.adjustment.mode=avro",
		"topic.prefix=p sanitize.field.names=TRUE":           "field.name.adjustment.mode=avro",
		"topic.prefix=p table.whitelist=s.t":                 "table.include.list=s.t",
		"topic.prefix=p schema.blacklist=s":                  "schema.exclude.list=s",
		"topic.prefix=p snapshot.mode=exported":              "snapshot.mode=initial",
		"topic.prefix=p plugin.name=wal2json":                "plugin.name=pgoutput",
	} {
		config, err := parse(pairs)
		if err != nil || len(config.Warnings()) != 1 {
			t.Errorf("%s gives %v and the warnings %q", pairs, err, config.Warnings())
		}
		for pair := range strings.FieldsSeq(want) {
			if key, value, _ := strings.Cut(pair, "="); config.String(key) != value {
				t.Errorf("%s gives %s=%s, want %s", pairs, key, config.String(key), value)
			}
		}
	}
}

func TestMasksChangeValuesAndLeaveAChosenKey(t *testing.T) {
	e, table := newTable(t, "topic.prefix=p topic.delimiter=_ column.mask.with.3.chars=s.t.k column.truncate.to.2.chars=s.t.v "+
		"message.key.columns=s.t:k")
	r := e.Append(nil, table, Change{Op: Create, After: []any{"key", "äöü"}})[0]
	got := fmt.Sprintln(r.Topic, spell(r.Key), spell(r.Value.(*connect.Struct).Get("after")))
	if want := "p_s_t [key] [*** äö]\n"; got != want {
		t.Errorf("got %swant %s", got, want)
	}

	const hash = "column.mask.hash.SHA-256.with.salt.x"
	if _, err := parse("topic.prefix=p " + hash + "=s.t.v"); err == nil || !strings.HasPrefix(err.Error(), hash) {
		t.Errorf("a hash gives %v", err)
	}
}

func TestAnUpdateOfNoCapturedColumnCanBeSkipped(t *testing.T) {
	e, table := newTable(t, "topic.prefix=p skip.messages.without.change=true column.exclude.list=s.t.v")
	change := Change{Op: Update, Before: []any{"a", "1"}, After: []any{"a", "2"}}
	skipped := e.Append(nil, table, change)
	change.Before = nil
	if kept := e.Append(nil, table, change); len(skipped) != 0 || len(kept) != 1 {
		t.Errorf("%d records with the old row, and %d without it", len(skipped), len(kept))
	}
}

func TestOnlyTheConditionOfASnapshotsQueryIsHonored(t *testing.T) {
	for query, want := range map[string]string{
		"select * from s.t":                                   "",
		"SELECT * FROM t WHERE a > 1 ORDER BY id;":            "( a > 1 )",
		`SELECT * FROM "s"."t" WHERE a IN (SELECT 1 LIMIT 1)`: "( a IN (SELECT 1 LIMIT 1) )",
		"SELECT a FROM s.t":                                   "refused",
		"SELECT * FROM s.u":                                   "refused",
		"SELECT * FROM s.t ORDER BY a LIMIT 5":                "refused",
		"":                                                    "refused",
	} {
		config, _ := connect.Definition{}.Parse(map[string]string{keyOverrides: "s.t", keyOverrides + ".s.t": query})
		conditions, err := parseOverrides(config)
		got := strings.ReplaceAll(conditions[TableName{"s", "t"}], "\n", " ")
		if err != nil {
			got = "refused"
		}
		if got != want {
			t.Errorf("%q gives %q, want %q", query, got, want)
		}
	}
}

func TestASchemaMattersIfAPatternCouldMatchOneOfItsTables(t *testing.T) {
	for pairs, want := range map[string]bool{
		"":                                    true,
		"table.include.list=other.a,SHOP.b":   true,
		`table.include.list=(a|sh\w+)\.b`:     true,
		"table.include.list=.*orders":         true,
		`table.include.list=shop2\.a,sho\..*`: false,
		"table.include.list=other.orders":     false,
		"table.exclude.list=shop.orders":      true,
		`table.exclude.list=shop\..*`:         false,
		"schema.include.list=other":           false,
	} {
		config, err := parse("topic.prefix=p " + pairs)
		filters, filterErr := parseFilters(config, "schema")
		if got := filters.MayCaptureIn("shop"); got != want || err != nil || filterErr != nil {
			t.Errorf("%s gives %v, %v and %v", pairs, got, err, filterErr)
		}
	}
}
