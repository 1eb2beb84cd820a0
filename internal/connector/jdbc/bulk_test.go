package jdbc_test

import (
	"fmt"
	"maps"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/jdbc"
)

// oneRow makes a sink write each row with its own statement, which has a parameter for each value.
const oneRow = "batch.size=1"

// eachPostgres is eachDatabase for a test of what only PostgreSQL has.
func eachPostgres(t *testing.T, test func(f *fixture)) {
	eachDatabase(t, func(f *fixture) {
		if f.db.Name == "PostgreSQL" {
			test(f)
		}
	})
}

// text returns the one value in the result of a query, in which $T is the table.
func (f *fixture) text(query string) (text string) {
	f.Helper()
	if err := f.db.QueryRow(strings.ReplaceAll(query, "$T", f.table)).Scan(&text); err != nil {
		f.Fatalf("%s: %v", query, err)
	}
	return text
}

func (f *fixture) contents() string {
	f.Helper()
	return f.text("SELECT coalesce(string_agg(t::text, ' ' ORDER BY id, t::text), '') FROM $T t")
}

// logStatements makes a table note the statements that insert into it.
func (f *fixture) logStatements(table string) {
	f.exec("CREATE TABLE $T_log (statement text)",
		`CREATE FUNCTION $T_note() RETURNS trigger LANGUAGE plpgsql AS
			'BEGIN INSERT INTO $T_log VALUES (current_query()); RETURN NULL; END'`,
		"CREATE TRIGGER note AFTER INSERT ON "+table+" FOR EACH STATEMENT EXECUTE FUNCTION $T_note()")
}

// methods returns the kinds of the statements since the last call.
func (f *fixture) methods() string {
	f.Helper()
	defer f.exec("DELETE FROM $T_log")

	return f.text(`SELECT coalesce(string_agg(DISTINCT substring(statement FROM 'COPY|unnest|VALUES'), ' '), '') FROM $T_log`)
}

// sample is a type of field with values that suit some columns, and values that they refuse.
type sample struct {
	schema  *connect.Schema
	values  []any
	columns string // separated by semicolons
}

func samples() []sample {
	of := func(t connect.Type) *connect.Schema { return &connect.Schema{Type: t, Optional: true} }
	optional := func(s *connect.Schema) *connect.Schema { s.Optional = true; return s }
	list := func(s *connect.Schema) *connect.Schema {
		return &connect.Schema{Type: connect.TypeArray, Optional: true, Value: s}
	}

	awkward := []any{
		"", " ", "a", "ab  ", "long text", `\`, `\N`, `\.`, "\\.\n", "NULL", "null", "a\tb", "a\nb", "a\r\nb",
		`"`, "'", "{a,b}", "a;b", `\x00`, "Zoë 🙂", "\x01\x7f", "a\x00b", "\xff", strings.Repeat("\\\t", 20000),
	}
	times := []any{time.UnixMilli(0), time.UnixMilli(-1), time.UnixMilli(1730611800123), time.UnixMilli(1730615400123)}

	return []sample{
		{texts, awkward, `text; varchar(3); char(3); "char"; name; bytea; $T_short; $T_required; xml`},
		{texts, []any{"1", " 2 ", "1.5", "1e3", "t", "0", "101", "x"}, "int; numeric(3,1); bool; bit(3); varbit(2); money; oid"},
		{texts, []any{"1", "1 2", "1:30", "P1DT2H", "2 years"}, "interval; interval hour; interval day to minute; interval(0)"},
		{texts, []any{"2024-11-03 01:30:00", "2024-11-03T01:30:00+02", "2024-11-03", "x"}, "timestamptz; timestamp(0); date"},
		{texts, []any{`{"b": 1,  "a": "\n\\"}`, "null", `"\u0000"`, "[", "1"}, "json; jsonb"},
		{texts, []any{"(1,2),(3,4)", "(1,a)", `(1,"a ""b")`, "(,)", "[1,3)"}, "box; $T_pair; int4range"},
		{texts, []any{"{}", "{1,NULL}", "{{1},{2}}", "[0:1]={1,2}", "{1234}"}, "int[]; varchar(3)[]; $T_short[]; $T_list"},
		{texts, []any{"{1}", "{1:30}"}, "interval hour[]"},
		{texts, []any{"red", "a,\"b", "blue", "10.0.0.1/8", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"}, "$T_color; inet; uuid"},
		{of(connect.TypeInt8), []any{int8(-128), int8(0), int8(1)}, "smallint; bool; text; interval hour"},
		{of(connect.TypeInt64), []any{int64(math.MinInt64), int64(7), int64(1) << 40}, "bigint; int; real; varchar(3); jsonb"},
		{of(connect.TypeFloat32), []any{float32(0.1), float32(1e30), float32(2)}, "real; float8; text; int"},
		{
			of(connect.TypeFloat64), []any{0.1, 1e6, 1e21, 5e-324, math.Copysign(0, -1), math.NaN(), math.Inf(1), math.Inf(-1)},
			"float8; real; numeric; numeric(9,2); text",
		},
		{of(connect.TypeBoolean), []any{true, false}, "bool; bit(1); text; int; json"},
		{of(connect.TypeBytes), []any{[]byte{}, []byte(nil), []byte("\x00\\\t\n\xff"), []byte("a")}, "bytea; text; varchar(4)"},
		{optional(connect.DecimalSchema(2)), []any{connect.Decimal{Unscaled: big.NewInt(-12345), Scale: 2}}, "numeric(4,1); text"},
		{optional(connect.TimestampSchema()), times, "timestamptz; timestamp; date; text"},
		{optional(connect.TimeSchema()), []any{time.UnixMilli(3723004)}, "time; timetz"},
		{list(texts), []any{[]any{}, []any{nil, "NULL", `"\`, "a,b"}, awkward[:20]}, "text[]; jsonb"},
		{list(of(connect.TypeBytes)), []any{[]any{[]byte{0, '\\'}, nil}}, "bytea[]"},
		{&connect.Schema{Type: connect.TypeMap, Optional: true, Key: &connect.Schema{Type: connect.TypeString}, Value: texts},
			[]any{map[string]any{"a\t": "\\", "b": nil}}, "json; text"},
	}
}

func TestStatementsForManyRowsStoreWhatParametersStore(t *testing.T) {
	eachPostgres(t, func(f *fixture) {
		const seed = 7
		f.Logf("seed=%d", seed)
		random := rand.New(rand.NewPCG(seed, seed))

		f.exec("CREATE DOMAIN $T_short AS varchar(3)", "CREATE DOMAIN $T_required AS text NOT NULL",
			"CREATE DOMAIN $T_list AS int[]", "CREATE TYPE $T_pair AS (n int, s text)",
			`CREATE TYPE $T_color AS ENUM ('red', 'a,"b')`,
			"CREATE TABLE $T (id int PRIMARY KEY, other text DEFAULT 'default')")
		f.logStatements("$T")

		for _, s := range samples() {
			for column := range strings.SplitSeq(s.columns, "; ") {
				f.exec("TRUNCATE $T", "ALTER TABLE $T DROP IF EXISTS v, ADD v "+column)

				schema := structOf("id", int32s, "v", s.schema)
				var records []connect.Record
				for id, v := range slices.Concat(s.values, []any{nil}, s.values) {
					records = append(records, f.record(schema, id, v))
				}
				random.Shuffle(len(records), func(i, j int) { records[i], records[j] = records[j], records[i] })

				zone := []string{"db.timezone=UTC", "db.timezone=America/New_York", "db.timezone="}[random.IntN(3)]
				method := "COPY"
				if strings.HasPrefix(column, "interval") && column != "interval" {
					method = "unnest"
				}
				f.compareMethods(column, method, records, zone, "insert.mode=insert")
				f.compareMethods(column, "unnest", records, append(upserts, zone)...)
			}
		}
	})
}

// compareMethods checks that the default statements store and reject what a statement for each row does, and that the
// good records alone take one method.
func (f *fixture) compareMethods(name, method string, records []connect.Record, pairs ...string) {
	f.Helper()

	write := func(records []connect.Record, more ...string) (rejected map[int64]string, contents string) {
		f.exec("TRUNCATE $T", "DELETE FROM $T_log")
		rejected, err := f.put(slices.Concat(pairs, more, []string{"klamm.rounded.values=warn"}), records...)
		if err != nil {
			f.Fatalf("%s: %v", name, err)
		}
		return rejected, f.contents()
	}

	wantRejected, want := write(records, oneRow)
	if rejected, got := write(records); got != want || !maps.Equal(rejected, wantRejected) {
		f.Errorf("%s with %v:\n got %.900q, without %v\nwant %.900q, without %v",
			name, pairs, got, rejected, want, wantRejected)
	}

	good := slices.DeleteFunc(slices.Clone(records), func(r connect.Record) bool {
		return wantRejected[r.Origin.Offset] != ""
	})
	if rejected, got := write(good); got != want || len(rejected) > 0 {
		f.Errorf("the good records for %s with %v:\n got %.900q, without %v\nwant %.900q", name, pairs, got, rejected, want)
	}
	if got := f.methods(); got != method && len(good) > 1 {
		f.Errorf("%s with %v was written with %s, want %s", name, pairs, got, method)
	}
}

func TestEachKindOfTableGetsTheRowsThatInsertGivesIt(t *testing.T) {
	const plain = "CREATE TABLE $T (id int, name text);"

	for name, c := range map[string]struct{ setup, method, want string }{
		"a partitioned table": {
			`CREATE TABLE $T (id int, name text) PARTITION BY HASH (id);
			CREATE TABLE $T_0 PARTITION OF $T FOR VALUES WITH (MODULUS 2, REMAINDER 0);
			CREATE TABLE $T_1 PARTITION OF $T FOR VALUES WITH (MODULUS 2, REMAINDER 1)`,
			"COPY", "(1,a) (2,) (3,c)",
		},
		"identity columns": {
			"CREATE TABLE $T (id int GENERATED ALWAYS AS IDENTITY, name text, n int GENERATED ALWAYS AS IDENTITY (START 7))",
			"COPY", "(1,a,7) (2,,8) (3,c,9)",
		},
		"a generated column": {
			"CREATE TABLE $T (id int, name text GENERATED ALWAYS AS ('n' || id::text) STORED)", "COPY", "(1,n1) (2,n2) (3,n3)",
		},
		"a trigger that reads earlier rows": {
			plain + `CREATE FUNCTION $T_count() RETURNS trigger LANGUAGE plpgsql AS
				'BEGIN NEW.name = (SELECT count(*) FROM $T); RETURN NEW; END';
			CREATE TRIGGER count BEFORE INSERT ON $T FOR EACH ROW EXECUTE FUNCTION $T_count()`,
			"COPY", "(1,0) (2,1) (3,2)",
		},
		"a rule": {
			plain + "CREATE RULE skip AS ON INSERT TO $T WHERE NEW.id = 2 DO INSTEAD NOTHING", "unnest", "(1,a) (3,c)",
		},
		"row-level security": {
			plain + "ALTER TABLE $T ENABLE ROW LEVEL SECURITY; CREATE POLICY open ON $T USING (true)", "unnest", "(1,a) (2,) (3,c)",
		},
		"a required domain without a field": {
			"CREATE DOMAIN $T_required AS text NOT NULL; CREATE TABLE $T (id int, name text, other $T_required)", "", "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			eachPostgres(t, func(f *fixture) {
				f.exec(c.setup)
				f.logStatements("$T")

				if _, err := f.put(nil, f.record(person, 1, "a"), f.record(person, 2, nil), f.record(person, 3, "c")); err != nil {
					f.Fatal(err)
				}
				f.equal(f.contents(), c.want)
				f.equal(f.methods(), c.method)
			})
		})
	}
}

func TestAViewGetsArraysAndKeepsItsCheck(t *testing.T) {
	eachPostgres(t, func(f *fixture) {
		f.exec("CREATE TABLE $T_base (id int PRIMARY KEY, name text)",
			"CREATE VIEW $T AS SELECT * FROM $T_base WHERE id < 9 WITH CHECK OPTION")
		f.logStatements("$T_base")

		f.mustPut(nil, f.record(person, 1, "a"), f.record(person, 2, "b"))
		f.mustPut(upserts, f.record(person, 2, "c"), f.record(person, 3, "d"))
		f.equal(f.methods(), "unnest")

		rejected, err := f.put(nil, f.record(person, 9, "e"), f.record(person, 4, "f"))
		f.equal(fmt.Sprint(slices.Collect(maps.Keys(rejected)), err), "[9] <nil>")
		f.equal(f.contents(), "(1,a) (2,c) (3,d) (4,f)")
	})
}

func TestATaskNoticesThatCopyNoLongerSuitsItsTable(t *testing.T) {
	for change, want := range map[string]string{
		"CREATE RULE skip AS ON INSERT TO $T WHERE NEW.id = 4 DO INSTEAD NOTHING": "(1,a) (2,b) (3,c)",
		`CREATE FUNCTION $T_refuse() RETURNS trigger LANGUAGE plpgsql AS
			'BEGIN IF current_query() NOT LIKE ''%VALUES%'' THEN PERFORM no_such_function(); END IF; RETURN NULL; END';
		CREATE TRIGGER refuse BEFORE INSERT ON $T EXECUTE FUNCTION $T_refuse()`: "(1,a) (2,b) (3,c) (4,d)",
	} {
		eachPostgres(t, func(f *fixture) {
			f.exec("CREATE TABLE $T (id int, name text)")

			task, err := jdbc.Sink{}.OpenSink(f.Context(), connect.SinkEnv{Env: f.env(jdbc.Sink{})})
			if err != nil {
				f.Fatal(err)
			}
			defer task.Close()

			before := task.Put(f.Context(), []connect.Record{f.record(person, 1, "a"), f.record(person, 2, "b")})
			f.exec(change)
			after := task.Put(f.Context(), []connect.Record{f.record(person, 3, "c"), f.record(person, 4, "d")})

			f.equal(fmt.Sprint(before, after), "<nil> <nil>")
			f.equal(f.contents(), want)
		})
	}
}

func TestRunsAroundBadRowsKeepTheOrderOfEachKey(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		const seed = 3
		f.Logf("seed=%d", seed)
		random := rand.New(rand.NewPCG(seed, seed))

		f.exec("CREATE TABLE $T (id INT PRIMARY KEY, name VARCHAR(9) NOT NULL)")

		var records []connect.Record
		var bad []int64
		want := map[int]string{}
		for offset := range int64(1500) {
			id := random.IntN(400)
			r := f.record(person, id, fmt.Sprint("v", offset))

			switch random.IntN(60) {
			case 0:
				r = f.record(person, id, nil)
				bad = append(bad, offset)
			case 1:
				r = f.record(nil, id)
				delete(want, id)
			default:
				want[id] = fmt.Sprint(id, ",v", offset)
			}

			r.Origin.Offset = offset
			records = append(records, r)
		}

		var rows []string
		for _, id := range slices.Sorted(maps.Keys(want)) {
			rows = append(rows, want[id])
		}

		rejected, err := f.put(upserts, records...)
		f.equal(fmt.Sprint(slices.Sorted(maps.Keys(rejected)), err), fmt.Sprint(bad, nil))
		f.equal(f.rows("SELECT * FROM $T"), strings.Join(rows, " "))
	})
}

func TestUpsertsAreCopiedUntilAKeyExists(t *testing.T) {
	const size = 1000

	for name, c := range map[string]struct {
		setup    string
		existing int // a key in the third batch
		methods  string
	}{
		"in the sample":      {"SELECT", 2 * size, "unnest COPY unnest unnest"},
		"outside the sample": {"SELECT", 2*size + 1, "unnest COPY unnest unnest"},
		"with a trigger on updates": {
			`CREATE FUNCTION $T_idle() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
			CREATE TRIGGER idle AFTER UPDATE ON $T EXECUTE FUNCTION $T_idle()`,
			2 * size, "unnest unnest unnest unnest",
		},
	} {
		t.Run(name, func(t *testing.T) {
			eachPostgres(t, func(f *fixture) {
				f.exec("CREATE TABLE $T (id int PRIMARY KEY, name text, other text)", c.setup,
					fmt.Sprintf("INSERT INTO $T VALUES (%d, 'old', 'kept')", c.existing))
				f.logStatements("$T")

				task, err := jdbc.Sink{}.OpenSink(f.Context(), connect.SinkEnv{Env: f.env(jdbc.Sink{}, upserts...)})
				if err != nil {
					f.Fatal(err)
				}
				defer task.Close()

				var methods []string
				for batch := range 4 {
					var records []connect.Record
					for id := batch * size; id < (batch+1)*size; id++ {
						records = append(records, f.record(person, id, fmt.Sprint("v", id)))
					}

					if err := task.Put(f.Context(), records); err != nil {
						f.Fatal(err)
					}
					methods = append(methods, f.methods())
				}

				f.equal(strings.Join(methods, " "), c.methods)
				f.equal(f.text("SELECT count(*) || max(other) FROM $T WHERE name = 'v' || id"), "4000kept")
			})
		})
	}
}

func TestRowLevelSecurityChecksEachRowOfTheArrays(t *testing.T) {
	eachPostgres(t, func(f *fixture) {
		f.exec("CREATE TABLE $T (id int PRIMARY KEY, name text)", "CREATE ROLE $T_user",
			"GRANT SELECT, INSERT, UPDATE ON $T TO $T_user",
			"ALTER TABLE $T ENABLE ROW LEVEL SECURITY", "CREATE POLICY small ON $T USING (id < 9)")
		f.url += "&options=-c%20role%3D" + f.table + "_user"

		f.putRejecting("[9]", nil, f.record(person, 1, "a"), f.record(person, 9, "b"), f.record(person, 2, "c"))
		f.mustPut(upserts, f.record(person, 2, "d"), f.record(person, 3, "e"))
		f.equal(f.contents(), "(1,a) (2,d) (3,e)")
	})
}

func TestNullsStayNullOnAServerWithoutArrayNulls(t *testing.T) {
	eachPostgres(t, func(f *fixture) {
		f.exec("CREATE TABLE $T (id int PRIMARY KEY, name text)")
		f.url += "&options=-c%20array_nulls%3Doff"

		f.mustPut(upserts, f.record(person, 1, nil), f.record(person, 2, "NULL"))
		f.equal(f.contents(), "(1,) (2,NULL)")
	})
}
