package jdbc_test

import (
	"cmp"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/jdbc"
)

// warningsOf writes a record with a new task, which tolerates bad records, and returns the warnings in its status.
func (f *fixture) warningsOf(r connect.Record, pairs ...string) (warnings string, err error) {
	env := connect.SinkEnv{Env: f.env(jdbc.Sink{}, pairs...), Reject: func(_ connect.Record, why error) error {
		f.Errorf("rejected: %v", why)
		return nil
	}}
	env.ShowWarning = func(text string) { warnings += text }

	task, err := jdbc.Sink{}.OpenSink(f.Context(), env)
	if err != nil {
		f.Fatal(err)
	}
	defer task.Close()

	err = task.Put(f.Context(), []connect.Record{r})
	return warnings, err
}

func TestAColumnRoundsNoValueSilently(t *testing.T) {
	of := func(t connect.Type) *connect.Schema { return &connect.Schema{Type: t} }
	decimal := func(unscaled int64, scale int) any {
		return connect.Decimal{Unscaled: big.NewInt(unscaled), Scale: scale}
	}
	at := func(clock time.Duration) any { return time.Date(2025, 1, 13, 0, 0, 0, 0, time.UTC).Add(clock) }
	doubles, timestamps, micros := of(connect.TypeFloat64), connect.TimestampSchema(), named(connect.TypeInt64, "time.MicroTimestamp")

	cases := []struct {
		sqlite, postgres, mysql string // the column's type, if the database would cut the value
		schema                  *connect.Schema
		fits, isCut             any
	}{
		{"", "date", "date", timestamps, at(0), at(time.Hour)},
		{"", "date", "date", micros, int64(0), int64(1)},
		{"", "date", "date", texts, "2025-01-13T00:00:00", "2025-01-13T10:00:00"},
		{"", "", "date", of(connect.TypeInt64), int64(20250113000000), int64(20250113100000)},
		{"", "time", "time(6)", timestamps, time.UnixMilli(1), at(time.Hour)},
		{"", "timestamp(0)", "datetime", timestamps, at(time.Second), at(time.Millisecond)},
		{"", "timestamptz(3)", "datetime(3)", micros, int64(1000), int64(1001)},
		{"", "time(1)", "time(1)", connect.TimeSchema(), time.UnixMilli(100), time.UnixMilli(110)},
		{"", "interval(0)", "time", named(connect.TypeInt64, "time.MicroDuration"), int64(1e6), int64(1)},
		{"", "timestamp", "", texts, "2025-01-13 10:00:00+00:00", "2025-01-13 10:00:00-02:00"},
		{"", "numeric(10,2)", "decimal(10,2)", connect.DecimalSchema(3), decimal(1230, 3), decimal(1234, 3)},
		{"", "numeric(10)", "bigint", doubles, 1e9, 1.5},
		{"", "numeric(10,2)", "double(10,2)", doubles, 0.25, 1e-7},
		{"", "money", "int", texts, "12.00", "12.005"},
		{"", "numeric(10,-2)", "", int32s, int32(1200), int32(1230)},
		{"", "numeric(10,1)[]", "", arrayOf(doubles), []any{1.5, nil}, []any{1.5, 1.25}},
		{"", "real", "float", doubles, 0.1, 0.123456789},
		{"", "real", "float", doubles, float64(float32(0.1)), 16777217.0},
		{"real", "float8", "double", of(connect.TypeInt64), int64(1 << 60), int64(1<<60 + 1)},
		{"decimal(20,2)", "float8", "double", connect.DecimalSchema(2), decimal(1010, 2), decimal(1234567890123456789, 2)},
		{"", "varchar(3)", "varchar(3)", texts, "ab ", "ab  "},
	}
	eachDatabase(t, func(f *fixture) {
		for _, c := range cases {
			columnType := map[string]string{"SQLite": c.sqlite, "PostgreSQL": c.postgres, "MySQL": c.mysql}[f.db.Name]
			if columnType == "" {
				continue
			}
			f.exec("DROP TABLE IF EXISTS $T", "CREATE TABLE $T (id INT, v "+columnType+")")
			s := structOf("id", int32s, "v", c.schema)

			if warnings, err := f.warningsOf(f.record(s, 1, c.fits)); warnings != "" || err != nil {
				f.Errorf("%v into %s gives %q and %v", c.fits, columnType, warnings, err)
			}

			_, err := f.warningsOf(f.record(s, 2, c.isCut))
			if !strings.Contains(fmt.Sprint(err), "column v of table "+f.table) || !strings.Contains(err.Error(), "klamm.rounded.values") {
				f.Errorf("%v into %s gives %v", c.isCut, columnType, err)
			}

			warnings, err := f.warningsOf(f.record(s, 3, c.isCut), "klamm.rounded.values=warn")
			if !strings.Contains(warnings, "column=v") || err != nil {
				f.Errorf("with warn, %v into %s gives %q and %v", c.isCut, columnType, warnings, err)
			}
			f.equal(f.rows("SELECT id FROM "+f.table), "1 3")
		}
	})
}

func TestNanosecondsThatNoColumnHoldsStopTheTask(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.exec("CREATE TABLE $T (id INT, v " + f.pick("timestamp", "", "datetime(6)") + ")")
		s := structOf("id", int32s, "v", named(connect.TypeInt64, "time.NanoTimestamp"))

		warnings, err := f.warningsOf(f.record(s, 1, int64(1)))
		if warnings != "" || strings.Contains(fmt.Sprint(err), "would round or cut") == (f.db.Name == "SQLite") {
			f.Errorf("got %q and %v", warnings, err)
		}
	})
}

func TestANullBecomesItsDefaultOnlyOnRequestAndWithAWarning(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		s := structOf("id", int32s, "name", &connect.Schema{Type: connect.TypeString, Optional: true, Default: "new"})

		replaced, err := f.warningsOf(f.record(s, 1, nil), "auto.create=true", "replace.null.with.default=true")
		kept, keptErr := f.warningsOf(f.record(s, 2, nil))
		if err := cmp.Or(err, keptErr); err != nil {
			f.Fatal(err)
		}

		f.contains(replaced, "field=name", "replace.null.with.default=false")
		f.equal(kept, "")
		f.equal(f.rows("SELECT id, name FROM "+f.table), "1,new 2,<nil>")
	})
}
