package sql_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestLookupsInLargeTablesEqualScansAndReadEachKeyAtMostOnce(t *testing.T) {
	const seed, steps, partitions = 1, 40, 3

	addr := apptest.Broker(t)
	cl := testclient.Connect(t, addr, records.FixedPartitioner(), kgo.ProducerLinger(0))
	registry := (&sqltest.Cluster{}).Registry()

	avro := func(doc string) func(int) []byte {
		id, err := registry.Register(t.Context(), "avro-key", schema.Avro,
			`{"type":"record","name":"`+doc+`","fields":[{"name":"k","type":"int"},{"name":"s","type":"string"}]}`)
		if err != nil {
			t.Fatal(err)
		}
		return func(k int) []byte { return append(schema.Header{ID: int32(id)}.Append(nil), byte(2*k), 2, 'x') }
	}
	text := func(format string) func(int) []byte { return func(k int) []byte { return fmt.Appendf(nil, format, k) } }
	bigEndian := func(k int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(k)) }

	const one, two = "k INT PRIMARY KEY", "k INT PRIMARY KEY, s STRING PRIMARY KEY"
	for _, c := range []struct {
		name, columns, format string
		spellings             []func(int) []byte
		// reads is how many records the lookups may read, besides the two that show that the table does not fit.
		reads int
	}{
		{"kafka", one, "KAFKA", []func(int) []byte{bigEndian}, 0},
		{"number", one, "JSON", []func(int) []byte{text(`%d`)}, steps},
		{"object", two, "JSON", []func(int) []byte{text(`{"k":%d,"s":"x"}`), text(`{"S": "x", "K": %d, "other": 1}`)}, steps},
		{"avro", two, "AVRO", []func(int) []byte{avro("First"), avro("Second")}, steps},
		{"irregular", one, "DELIMITED", []func(int) []byte{text(`%d`), text(`0%d`)}, 2 * steps * steps},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			cluster, store := engine.NewCluster(cl, registry), catalog.InMemory()
			counting := &countingCluster{Cluster: cluster}
			scanning := ksqlSession(engine.New(engine.Options{Store: store}), cluster)
			cramped := ksqlSession(engine.New(engine.Options{Store: store, TableCacheBytes: 1}), counting)

			rows := func(s *engine.Session, sql string) []string {
				return slices.Sorted(strings.Lines(show(t.Context(), s, syntax.Text{SQL: sql})))
			}
			rows(scanning, fmt.Sprintf("CREATE TABLE %s_t (%s, n INT) WITH (KAFKA_TOPIC='%[1]s', KEY_FORMAT='%[3]s', VALUE_FORMAT='JSON', PARTITIONS=%[4]d)",
				c.name, c.columns, c.format, partitions))

			found := 0
			for step := range steps {
				record := &kgo.Record{Topic: c.name, Partition: r.Int32N(partitions), Timestamp: time.UnixMilli(time.Now().UnixMilli() - r.Int64N(1000))}
				record.Key = c.spellings[r.IntN(len(c.spellings))](r.IntN(4))
				if step == 0 || r.IntN(4) > 0 {
					record.Value = fmt.Appendf(nil, `{"n": %d}`, step)
				}
				if err := cl.ProduceSync(t.Context(), record).FirstErr(); err != nil {
					t.Fatal(err)
				}

				sql := fmt.Sprintf("SELECT 'marker' AS m, *, ROWOFFSET FROM %s_t WHERE k IN (%d, %d, NULL)", c.name, r.IntN(5), r.IntN(5))
				if c.columns == two {
					sql += " AND s = 'x'"
				}

				want := rows(scanning, sql)
				if got := rows(cramped, sql); !slices.Equal(got, want) {
					t.Fatalf("seed %d: %s gives %q instead of %q", seed, sql, got, want)
				}
				found += strings.Count(strings.Join(want, ""), "marker")
			}

			if found < steps/2 || counting.read > c.reads+2 {
				t.Errorf("the lookups have found %d rows, and read %d records", found, counting.read)
			}
		})
	}
}
