package sql_test

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/internal/testing/mutate"
	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/streamstest"
)

const shopSQL = `
	CREATE STREAM orders (id INT KEY, customer STRING, amount DECIMAL(9, 2), items ARRAY<STRUCT<sku STRING>>)
		WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON', PARTITIONS=1);
	CREATE TABLE customers (name STRING PRIMARY KEY, region STRING) WITH (KAFKA_TOPIC='customers', VALUE_FORMAT='JSON', PARTITIONS=1);
	INSERT INTO customers (ROWTIME, name, region) VALUES (1, 'ann', 'north'), (1, 'bob', NULL);
	INSERT INTO orders (ROWTIME, id, customer, amount, items) VALUES (2, 1, 'ann', 1.5, ARRAY[STRUCT(sku := 'a'), NULL]), (3, 2, NULL, NULL, NULL)`

// ksqlSession returns a session that begins in ksqlDB's dialect, as one of the REST API does.
func ksqlSession(e *engine.Engine, c engine.Cluster) *engine.Session {
	s := e.NewSession(c)
	s.DefaultDialect = settings.KsqlDB

	return s
}

func shopSession(t testing.TB) *engine.Session {
	s := ksqlSession(engine.New(engine.Options{Store: catalog.InMemory(), QueryMemoryBytes: 9 << 20}), &sqltest.Cluster{})
	for _, text := range syntax.Split(shopSQL + "; SET 'auto.offset.reset' = 'earliest'") {
		if _, err := s.Run(t.Context(), text); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func TestPrintShowsTheWindowsOfDeclaredKeys(t *testing.T) {
	for window, want := range map[string]string{
		"WINDOW_TYPE='TUMBLING', WINDOW_SIZE='1 SECOND'": "TUMBLING(BYTES) [0x616E6E0000000000001388@2000/3000]",
		"WINDOW_TYPE='SESSION'":                          "SESSION(KAFKA_STRING) [ann@2000/5000]",
	} {
		s := shopSession(t)
		if _, err := s.Run(t.Context(), syntax.Text{
			SQL: "CREATE STREAM w (k STRING KEY, n INT) WITH (KAFKA_TOPIC='w', VALUE_FORMAT='JSON', PARTITIONS=1, " + window + ")",
		}); err != nil {
			t.Fatal(err)
		}
		key := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte("ann"), 5000), 2000)
		if err := s.Cluster.Produce(t.Context(), &kgo.Record{Topic: "w", Key: key, Timestamp: time.UnixMilli(1)}); err != nil {
			t.Fatal(err)
		}
		result, err := s.Run(t.Context(), syntax.Text{SQL: "PRINT w FROM BEGINNING LIMIT 1"})
		if err != nil {
			t.Fatal(err)
		}
		var out string
		err = result.(*engine.Printout).Run(t.Context(), func(line string) error { out += line + "\n"; return nil })
		if name, text, _ := strings.Cut(want, " "); err != nil || !strings.Contains(out, "Key format: "+name) || !strings.Contains(out, "key: "+text) {
			t.Errorf("got %s, %v; want %s", out, err, want)
		}
	}
}

// Whatever the planner accepts has to run, and to give values of its columns' types.
func FuzzQuery(f *testing.F) {
	for _, seed := range []string{
		"SELECT region, SUM(amount * 2), TOPK(id, 2) FROM orders o LEFT JOIN customers c ON customer = name GROUP BY 1 HAVING COUNT(*) > 0 ORDER BY 2",
		"SELECT id, EXPLODE(items)->sku, TRANSFORM(items, i => LEN(i->sku) + id), CASE id WHEN 1 THEN amount / 4 END FROM orders EMIT CHANGES",
		"SELECT customer, WINDOWEND, MAX(CAST(id AS STRING) || 'x') FROM orders WINDOW SESSION (1 DAY) WHERE ROWTIME > 1 GROUP BY customer",
		`SET 'klamm.dialect' = 'standard'; SELECT amount / id, -id % 2, trim(both 'a' from customer) || id, items->0->>'sku',
			extract(dow from now() - interval '1-2' year to month * 1.5), id = ANY ('{1}'), customer ~* E'\\w' IS TRUE,
			to_char(rowtime AT TIME ZONE 'CET', 'FMDay'), date '2024-1-5' + id, round(amount::numeric, -1) FROM orders`,
		`SET 'klamm.dialect' = 'standard'; SET 'klamm.time.zone' = '-3.5'; SELECT to_jsonb(o) - 'id' #- '{a}' ?| '{b}',
			items[1:id] @> '[{}]', customer NOT ILIKE ALL ('{a%}'),
			(now(), make_interval(days => id)) OVERLAPS (now(), NULL),
			format('%2$-3s', key, md5(customer)::uuid) SIMILAR TO '[a]%', now()::time(0)
			FROM orders o, jsonb_each(items[1])`,
		"CREATE TABLE t AS SELECT region, COUNT(*), HISTOGRAM(name) FROM customers WHERE name LIKE 'a%' OR region IN ('a', NULL) GROUP BY region",
	} {
		mutate.Add(f, 100, seed)
	}
	f.Fuzz(func(t *testing.T, sql string) {
		s := shopSession(t)
		for _, text := range syntax.Split(sql) {
			if !strings.Contains(strings.ToUpper(text.SQL), "ASSERT") { // it may wait
				checkQuery(t, s, text)
			}
		}
	})
}

func checkQuery(t *testing.T, s *engine.Session, text syntax.Text) {
	t.Helper()
	result, err := s.Run(t.Context(), text)
	if q, ok := result.(*engine.Query); ok {
		_, err = q.Run(t.Context(), func(c exec.Change) error {
			for i, column := range q.Plan.Columns {
				if !hasType(c.Row[i], column.Type) {
					t.Errorf("%s: %#v is no %s", text.SQL, c.Row[i], column.Type)
				}
			}
			return nil
		}, nil)
	}
	if errors.Is(err, engine.ErrBug) || err != nil && strings.Contains(err.Error(), "panic") && !strings.Contains(err.Error(), "aggregate") {
		t.Errorf("%s: %.800v", text.SQL, err)
	}
}

func hasType(v any, t types.Type) bool {
	switch v := v.(type) {
	case nil:
		return true
	case []any:
		return t.Kind == types.KindArray && !slices.ContainsFunc(v, func(item any) bool { return !hasType(item, *t.Elem) })
	case types.Map:
		return t.Kind == types.KindMap && !slices.ContainsFunc(v, func(e types.Entry) bool { return !hasType(e.Key, *t.Key) || !hasType(e.Value, *t.Elem) })
	case types.Struct:
		return t.Kind == types.KindStruct && slices.EqualFunc(v, t.Fields, func(v any, f types.Field) bool { return hasType(v, f.Type) })
	case types.Decimal:
		return t.Kind == types.KindDecimal && v.Scale == t.Scale || t.IsUnconstrained() && v.Scale == v.Trimmed().Scale
	case types.Interval:
		return t.Kind == types.KindInterval
	case types.MicroTime:
		return t.Kind == types.KindTime && t.Micro
	case types.MicroTimestamp:
		return t.Kind == types.KindTimestamp && t.Micro
	case string:
		if id, err := types.ParseUUID(v); t.Kind == types.KindUUID {
			return err == nil && id == v
		}
		return t.Kind == types.KindString || t.Kind == types.KindJSON && json.Valid([]byte(v))
	}
	return !t.Micro && t.Kind == map[string]types.Kind{
		"bool": types.KindBoolean, "int32": types.KindInt, "int64": types.KindBigInt, "float64": types.KindDouble, "string": types.KindString,
		"[]uint8": types.KindBytes, "types.Date": types.KindDate, "types.Time": types.KindTime, "types.Timestamp": types.KindTimestamp,
	}[fmt.Sprintf("%T", v)]
}

// Each variant gets every combination of some awkward arguments. It may refuse them, but must not panic or break its type.
func TestNoArgumentsBreakAFunction(t *testing.T) {
	s := shopSession(t)
	awkward := map[string][]string{
		"STRING": {"''", "'é,1'"}, "INTEGER": {"-1", "0", "2147483647"}, "BIGINT": {"-9223372036854775808"}, "DOUBLE": {"0E0 / 0"},
		"DECIMAL": {"-9.5"}, "BOOLEAN": {"TRUE"}, "BYTES": {"TO_BYTES('a', 'utf8')"}, "ARRAY": {"ARRAY[1, NULL]", "SLICE(ARRAY['a'], 1, 0)"},
		"MAP": {"MAP('a' := 1, NULL := NULL)"}, "DATE": {"DATE '1969-01-01'"}, "TIME": {"TIME '00:00'"}, "TIMESTAMP": {"TIMESTAMP '1969-01-01'"},
		"UNIT": {"DAYS"}, "": {"1", "1.5", "'a'", "ARRAY[1]"},
		"NUMERIC": {"0", "1.0 / 3"}, "JSON": {`'[{"a": 1}]'`},
		"DATETIME": {"DATE '0001-01-01'", "TIMESTAMPTZ 'infinity'"},
		"INTERVAL": {"INTERVAL '-2147483648 months'", "INTERVAL '0'"},
	}
	var try func(name string, args []string, params []function.Param)
	try = func(name string, args []string, params []function.Param) {
		if call := name + "(" + strings.Join(args, ", ") + ")"; len(params) == 0 || params[0].Optional || params[0].Variadic {
			checkQuery(t, s, syntax.Text{SQL: "SELECT " + call})
		}
		if len(params) == 0 || len(args) > 3 && params[0].Optional {
			return
		}
		kind, _, _ := strings.Cut(params[0].Type, "<")
		if awkward[kind] == nil {
			kind = ""
		}
		for _, arg := range append([]string{"NULL"}, awkward[kind]...) {
			try(name, append(slices.Clip(args), arg), params[1:])
		}
	}
	for _, name := range s.Functions.Names() {
		if f := s.Functions.Lookup(name); !f.Standard {
			for _, v := range f.Variants {
				try(name, nil, v.Params)
			}
		}
	}

	s.Overrides[settings.Dialect] = settings.Standard
	awkward["DOUBLE"] = []string{"'NaN'::float8"}
	awkward["BYTES"] = []string{"'a'::bytea"}
	for _, name := range s.Functions.StandardNames() {
		for _, v := range s.Functions.LookupStandard(name).Variants {
			try(name, nil, v.Params)
		}
	}
}

func TestOneRowCannotTakeAllMemory(t *testing.T) {
	got := show(t.Context(), shopSession(t), syntax.Text{SQL: "SELECT 0" + strings.Repeat(", LEN(LPAD('', 16000000, 'padding'))", 7)})
	if !strings.Contains(got, "16000000,null,null\n") || !strings.Contains(got, "more than 64 MiB") {
		t.Errorf("got %s", got)
	}
}

func TestParametersTakeTheTypesOfTheirPlaces(t *testing.T) {
	s := shopSession(t)
	statement, err := s.Parse(t.Context(), syntax.Text{SQL: "SELECT id FROM orders WHERE amount > $1 AND customer = $2 AND ABS(id) = $3 LIMIT $4"})
	if err != nil {
		t.Fatal(err)
	}
	params := make([]check.Param, statement.Params)
	_, err = s.Execute(t.Context(), statement, params)
	if err != nil || fmt.Sprint(params) != "[{<nil> DECIMAL(9, 2)} {<nil> STRING} {<nil> INTEGER} {<nil> BIGINT}]" {
		t.Fatalf("got %v, %v", params, err)
	}
	params = []check.Param{{Value: "1.499"}, {Value: "ann"}, {Value: int64(1), Type: types.Of(types.KindBigInt)}, {Value: "5"}}
	result, err := s.Execute(t.Context(), statement, params)
	if err != nil {
		t.Fatal(err)
	}
	var rows []types.Row
	_, err = result.(*engine.Query).Run(t.Context(), func(c exec.Change) error { rows = append(rows, c.Row); return nil }, nil)
	if err != nil || fmt.Sprint(rows) != "[[1]]" {
		t.Errorf("got %v, %v", rows, err)
	}
}

func TestACanceledJoinEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	result, err := shopSession(t).Run(ctx, syntax.Text{SQL: "SELECT a.id FROM orders a JOIN orders b ON TRUE ORDER BY 1"})
	if err == nil {
		rows := 0
		_, err = result.(*engine.Query).Run(ctx, func(exec.Change) error { rows++; cancel(); return nil }, nil)
		if rows > 2 {
			t.Errorf("the query has sent %d rows", rows)
		}
	}
	if cancel(); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

// The file has the records of a command topic as version 1 wrote them. Every later version has to run its query, on the same state.
func TestStoredPlansKeepRunning(t *testing.T) {
	file, err := os.Open("testdata/commands-v1")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	c := catalog.New()
	for lines := bufio.NewScanner(file); lines.Scan(); {
		key, value, _ := strings.Cut(lines.Text(), " ")
		if err := c.Apply([]byte(key), []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	b, err := exec.Persistent(c.Queries["CTAS_TOTALS_2"].Plan, exec.Env{Functions: function.NewLibrary()})
	if err != nil {
		t.Fatal(err)
	}
	d := streamstest.New(t, b, streamstest.Options{CrashAfter: func(n int) bool { return n%3 == 0 }})
	streamstest.NewTopic[string, string](d, "customers").Pipe("ann", `{"region": "north"}`)
	for _, amount := range []string{"1.5", "0", "2.25"} {
		streamstest.NewTopic[int32, string](d, "orders").PipeRecord(streams.Record[int32, string]{
			Value: `{"customer": "ann", "amount": ` + amount + `}`, Time: time.UnixMilli(61_000),
		})
	}
	var got strings.Builder
	for _, topic := range d.Topics() {
		if records := streamstest.NewTopic[[]byte, []byte](d, topic).Read(); topic != "orders" && topic != "customers" {
			fmt.Fprintf(&got, "%s %q %q\n", topic, records[len(records)-1].Key, records[len(records)-1].Value)
		}
	}
	if want, err := os.ReadFile("testdata/state-v1"); err != nil || got.String() != string(want) {
		t.Errorf("the last records of the topics are:\n%s%v", got.String(), err)
	}
}

func TestARecordOfALaterVersionStopsChanges(t *testing.T) {
	s := shopSession(t)
	if s.Store.Apply([]byte("source/NEW"), []byte(`{"version": 99, "entry": []}`)) == nil {
		t.Fatal("the record was read")
	}
	if got := show(t.Context(), s, syntax.Text{SQL: "DROP TABLE customers"}); !strings.Contains(got, "version 99") {
		t.Errorf("a change gives %s", got)
	}
	if got := show(t.Context(), s, syntax.Text{SQL: "SELECT COUNT(*) FROM customers"}); !strings.HasSuffix(got, "\n2\n") {
		t.Errorf("a query gives %s", got)
	}
}
