package tables

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/service/connect/herder"
)

func sampleOf(records ...*kgo.Record) *sample {
	s := &sample{topic: "t", keys: map[look]string{}, values: map[look]string{}}
	for _, r := range records {
		_ = s.add(r)
	}
	return s
}

func TestTheFormatOfValuesIsChosenOnlyIfAllAgree(t *testing.T) {
	const envelope = `{"schema":{"type":"int32"},"payload":1}`
	for _, c := range []struct {
		values []string
		want   string // a format, or a part of the error
	}{
		{[]string{`{"a":1}`, "", `{}`}, "json"},
		{[]string{`{"schema":"shop","payload":{}}`}, "json"},
		{[]string{envelope, `{"schema":null,"payload":{}}`}, "connect-json"},
		{[]string{"a line\n", "12", "[1]"}, "text"},
		{[]string{"ab", "\x08\x96\x01"}, "bytes"},
		{[]string{`{"a":1}`, "oops"}, "several formats"},
		{[]string{`{"a":1}`, envelope}, "several formats"},
		{[]string{"\x00\x00\x00\x00\x07\x02"}, "no schema registry is known"},
		{[]string{""}, "not known yet"},
	} {
		s := sampleOf(client.Map(c.values, func(v string) *kgo.Record { return &kgo.Record{Value: []byte(v)} })...)
		got, err := s.valueFormat(t.Context())
		if string(got) != c.want && (err == nil || !strings.Contains(err.Error(), c.want) || slices.Contains(Formats(), c.want)) {
			t.Errorf("%q: got %q, %v, want %s", c.values, got, err, c.want)
		}
	}
}

func TestKeysOfSeveralFormatsAreBytes(t *testing.T) {
	s := sampleOf(&kgo.Record{Key: []byte(`{"id":1}`)}, &kgo.Record{Key: []byte("one")})
	if got, err := s.keyFormat(t.Context(), JSON); got != Bytes {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestADraftGivesTheConfigurationThatItWasReadFrom(t *testing.T) {
	first := Draft{Topic: "a-b.C", Catalog: "https://c.invalid", Warehouse: "w", Key: []string{"id"}, Interval: time.Second}
	config := first.settings()
	config["tasks.max"] = "1"

	d, ok := DraftOf(config)
	again := d.settings()
	maps.Copy(again, d.Config)
	if !ok || d.Name != "default.a_b_c" || d.Check() != nil || !maps.Equal(again, config) {
		t.Errorf("%v gives %+v and then %v", config, d, again)
	}

	config[keyTopics] = "a,b"
	if _, ok := DraftOf(config); ok {
		t.Error("a connector with two topics counts as a table's")
	}
}

func TestAViewDeclaresTheTypesThatItsJSONLacks(t *testing.T) {
	var s source
	for _, column := range []string{
		"`id` DECIMAL(19, 0) KEY", "`own` DECIMAL(4, 1)", "`sum` NUMERIC",
		"`DATE` STRING", "`at` ARRAY<TIMESTAMP>", "`local` TIMESTAMP",
		"`a``b` DATE", "`c` STRUCT<`d` DATE>",
	} {
		s.addColumn(column, strings.Contains(column, "local"))
	}

	const want = "own:double id:decimal(19,0) sum:decimal(38,20) DATE:string at:list<timestamptz>/millis local:timestamp/millis"
	if got := strings.Join(s.withTypes([]string{"own:double"}), " "); got != want {
		t.Errorf("the types are %s", got)
	}
	if !slices.Equal(s.untyped, []string{"a`b", "c"}) {
		t.Errorf("the columns without a type are %q", s.untyped)
	}
}

func TestANameFindsOneTableOrNamesTheChoices(t *testing.T) {
	all := []herder.TableRef{
		{Name: "a.orders", Connector: "one", Topics: []string{"in"}},
		{Name: "b.orders", Connector: "two", Topics: []string{"a.orders"}},
	}

	for name, want := range map[[2]string]string{{"a.orders", ""}: "one", {"in", ""}: "one", {"orders", "two"}: "two"} {
		if got, err := Find(all, name[0], name[1]); got.Connector != want {
			t.Errorf("%q: got %v, %v", name, got, err)
		}
	}
	if _, err := Find(all, "orders", ""); err == nil || !strings.Contains(err.Error(), "b.orders of connector two") {
		t.Errorf("got %v", err)
	}
}

func TestTheReadersLinesQuoteNamesAndChooseAmongNamesakes(t *testing.T) {
	d := Describe(herder.TableInfo{
		TableRef: herder.TableRef{Name: "ns.it's\"`", Connector: "o'ne"},
		Stored: &herder.StoredTable{
			Location:         "s3://b/it's",
			ReaderProperties: map[string]string{"s3.endpoint": "http://s3.invalid:9"},
		},
		Shared: true,
		Login:  true,
	}, "https://w.invalid")

	all := strings.Join(client.Map(d.Readers, func(r Reader) string { return r.Text }), "\n")
	for _, want := range []string{
		"ENDPOINT 's3.invalid:9', USE_SSL false",
		"ATTACH 'o''ne' AS lake (TYPE iceberg, ENDPOINT 'https://w.invalid/iceberg', CLIENT_ID 'USER'",
		"SELECT * FROM lake.\"ns\".\"it's\"\"`\";",
		"iceberg_scan('s3://b/it''s')",
		"load_table(\"ns.it's\\\"`\")",
		`--conf 'spark.sql.catalog.lake.warehouse=o'\''ne'`,
		"-e 'SELECT * FROM lake.`ns`.`it'\\''s\"```'",
	} {
		if !strings.Contains(all, want) {
			t.Errorf("the lines lack %s:\n%s", want, all)
		}
	}
}

func TestAnErasureNamesTheTablesOfItsTopicAndOfItsViews(t *testing.T) {
	table := func(name, connector, topic string, earlier ...string) herder.TableInfo {
		ref := herder.TableRef{Name: name, Connector: connector, Topics: []string{topic}}
		return herder.TableInfo{TableRef: ref, Stored: &herder.StoredTable{Topics: earlier}}
	}
	c := Copies{tables: []herder.TableInfo{
		table("n.direct", "many", "orders"), table("n.unrelated", "many", "other"),
		table("n.view", "of-view", "view-x"), table("n.earlier", "moved", "new", "orders"),
	}}

	all := []erasures.Erasure{{Topic: "orders"}}
	for _, job := range []string{"connector many", "connector of-view", "connector jdbc"} {
		all[0].Copies = append(all[0].Copies, erasures.Copy{Kind: erasures.InJob, Name: job})
	}
	c.AddTo(all)

	got := client.Map(all[0].Copies, func(c erasures.Copy) string { return c.Name })
	if !slices.Equal(got, []string{"n.view", "connector jdbc", "n.direct", "n.earlier"}) {
		t.Errorf("got %q", got)
	}
}
