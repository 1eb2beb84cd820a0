package sql_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/unavailable"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/types"
)

// capturedTable is a table of a database, and the topic of its change events.
type capturedTable struct {
	random *rand.Rand
	rows   map[int]capturedRow
	log    []loggedChange
	topic  partitionedTopic
	// partitions is how many of the topic's are in use.
	partitions int
	lsn, clock int64
}

type capturedRow struct {
	n     int
	large string
}

type loggedChange struct {
	op      string
	id      int
	row     capturedRow
	lsn, at int64
}

func (c *capturedTable) write(op string, id int, row capturedRow) {
	c.lsn++
	c.log = append(c.log, loggedChange{op, id, row, c.lsn, c.clock})
	c.send(c.log[len(c.log)-1])
}

func (c *capturedTable) send(e loggedChange) {
	c.clock++
	r := kgo.Record{Topic: "t", Timestamp: time.UnixMilli(c.clock), Partition: c.random.Int32N(int32(c.partitions))}
	if e.op != "t" {
		r.Key, r.Partition = fmt.Appendf(nil, `{"id":%d}`, e.id), int32(e.id%c.partitions)
	}

	after := "null"
	if e.op == "c" || e.op == "u" {
		after = fmt.Sprintf(`{"id":%d,"n":%d,"large":%q}`, e.id, e.row.n, e.row.large)
	}

	const event = `{"after":%s,"source":{"lsn":%d,"ts_ms":%d},"op":%q,"ts_ms":%d}`
	payloads := [][]byte{fmt.Appendf(nil, event, after, e.lsn, e.at, e.op, c.clock)}
	if e.op == "d" && c.random.IntN(2) == 0 {
		payloads = append(payloads, nil)
	}

	for _, r.Value = range payloads {
		r.Offset = int64(len(c.topic[r.Partition]))
		c.topic[r.Partition] = append(c.topic[r.Partition], new(r))
	}
}

func (c *capturedTable) change() {
	id, n := c.random.IntN(30), c.random.IntN(100)
	old, exists := c.rows[id]

	switch dice := c.random.IntN(100); {
	case dice == 0:
		clear(c.rows)
		c.write("t", 0, capturedRow{})
	case dice == 1: // another server continues with its own log
		c.lsn, c.log = 0, nil
	case dice < 6: // the connector repeats its last events
		for _, e := range c.log[max(0, len(c.log)-n/5):] {
			c.send(e)
		}
	case !exists || dice < 20:
		c.rows[id] = capturedRow{n, fmt.Sprint("text ", c.clock)}
		c.write("c", id, c.rows[id])
	case dice < 40:
		delete(c.rows, id)
		c.write("d", id, capturedRow{})
	default:
		c.rows[id] = capturedRow{n, old.large}
		c.write("u", id, capturedRow{n, unavailable.Placeholder})
	}
}

func TestChangeEventsGiveTheRowsOfTheDatabaseInScansAndLookups(t *testing.T) {
	s := ksqlSession(engine.New(engine.Options{Store: catalog.InMemory()}), &sqltest.Cluster{})
	runAll(t, s, `CREATE TABLE t (id INT PRIMARY KEY, n INT, large STRING)
		WITH (KAFKA_TOPIC='t', FORMAT='DEBEZIUM', PARTITIONS=1)`)
	disk := spill.NewDisk(t.TempDir(), 1<<30)

	for seed := range uint64(12) {
		c := &capturedTable{random: rand.New(rand.NewPCG(seed, 0)), rows: map[int]capturedRow{}, partitions: 2}
		env := exec.Env{Functions: s.Functions, Tables: exec.NewTableCache(1<<20, nil)}

		compare := func(condition string, memory int, holds func(id int) bool) {
			got := map[int]capturedRow{}
			p := runAll(t, s, "SELECT * FROM t WHERE "+condition).(*engine.Query).Plan
			o := spill.Options{Reserve: func(int) error { return nil }, MemoryBytes: memory, Disk: disk}

			count := 0
			err := exec.Pull(t.Context(), p, env, &c.topic, o, func(row types.Row) error {
				got[int(row[0].(int32))] = capturedRow{int(row[1].(int32)), row[2].(string)}
				count++
				return nil
			})

			want := maps.Clone(c.rows)
			maps.DeleteFunc(want, func(id int, _ capturedRow) bool { return !holds(id) })
			if err != nil || count != len(want) || !maps.Equal(got, want) {
				t.Fatalf("seed %d, %s in %d bytes: got %v, want %v: %v", seed, condition, memory, got, want, err)
			}
		}

		for round := range 12 {
			if round == 8 {
				c.partitions++
			}
			for range 25 {
				c.change()
			}

			for _, memory := range []int{1 << 30, 8000} {
				compare("n > 30", memory, func(id int) bool { return c.rows[id].n > 30 })
			}
			compare("id IN (0, 1, 2, 3, 4, 5)", 1<<30, func(id int) bool { return id <= 5 })
		}
	}
}

func FuzzChangeEventsGiveValuesOfTheirTypes(f *testing.F) {
	script, err := os.ReadFile("testdata/scripts/changeevents")
	if err != nil {
		f.Fatal(err)
	}
	for line := range strings.Lines(string(script)) {
		if fields := strings.SplitN(line, " ", 3); len(fields) == 3 && fields[2][0] == '{' {
			f.Add([]byte(fields[2]))
		}
	}

	kinds := []types.Type{
		types.Of(types.KindInt), types.Of(types.KindString), types.Of(types.KindDate), types.Of(types.KindInterval),
		types.Of(types.KindDouble), types.Numeric(), types.DecimalOf(9, 2), types.Instant(), types.TimeOfDay(),
		types.ArrayOf(types.Numeric()), types.MapOf(types.Of(types.KindString), types.Of(types.KindBytes)),
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		sample := []format.Sample{{Data: data}}
		table, _ := format.DescribeCaptured(t.Context(), nil, "t", sample, sample)

		for _, column := range table.Columns {
			for _, column.Type = range append(slices.Clip(kinds), column.Type) {
				o := format.Options{Spec: format.Spec{Format: format.Debezium}, Columns: []types.Field{column}}
				row := types.Row{nil}
				_, _, _ = format.New(o).(*format.ChangeCodec).DecodeChange(t.Context(), nil, &kgo.Record{Value: data}, row)
				if !hasType(row[0], column.Type) {
					t.Fatalf("%s has the value %#v", column, row[0])
				}

				o.Format, o.Columns = format.JSON, []types.Field{{Name: "AFTER", Type: types.StructOf(column)}}
				row[0] = nil
				if _, err := format.New(o).Decode(t.Context(), nil, data, row); err == nil && !hasType(row[0], o.Columns[0].Type) {
					t.Fatalf("%s has the value %#v as JSON", column, row[0])
				}
			}
		}
	})
}
