package sql_test

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/streams"
)

const (
	keyCount = 24
	earliest = "SET 'auto.offset.reset'='earliest';"
	sources  = `CREATE STREAM e (k STRING KEY, ref STRING) WITH (kafka_topic='e', value_format='JSON');
		CREATE TABLE u (k STRING PRIMARY KEY, ref STRING) WITH (kafka_topic='u', value_format='JSON');`
)

// lastByte is a partitioner that SQL does not know.
func lastByte(key []byte, partitions int32) int32 { return int32(key[len(key)-1]) % partitions }

func (c *cluster) createTopics(partitions int32, names ...string) {
	c.t.Helper()
	for _, name := range names {
		if _, err := c.cl.Admin.CreateTopic(c.t.Context(), partitions, 1, nil, name); err != nil {
			c.t.Fatal(err)
		}
	}
}

// write produces records to the partitions that they name.
func (c *cluster) write(records ...*kgo.Record) {
	c.t.Helper()
	cl := testclient.Connect(c.t, c.client["bootstrap.servers"],
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	if err := cl.ProduceSync(c.t.Context(), records...).FirstErr(); err != nil {
		c.t.Fatal(err)
	}
}

// fill writes each key once to a topic of three partitions. Its value refers to the next key.
func (c *cluster) fill(topic string, partitioner streams.Partitioner, ms int64) {
	c.t.Helper()
	var records []*kgo.Record
	for i := range keyCount {
		key := fmt.Append(nil, "k", i)
		records = append(records, &kgo.Record{
			Topic: topic, Partition: partitioner(key, 3), Timestamp: time.UnixMilli(ms),
			Key: key, Value: fmt.Appendf(nil, `{"ref": "k%d"}`, (i+1)%keyCount),
		})
	}
	c.write(records...)
}

func (c *cluster) awaitRows(s server, query, want string) {
	c.t.Helper()
	c.eventually(query+" gave "+want, func() bool { return s.rows(query) == want })
}

func (c *cluster) awaitStatus(s server, part string) {
	c.t.Helper()
	c.eventually("a query showed "+part, func() bool {
		return strings.Contains(s.do("/ksql", script("SHOW QUERIES EXTENDED;")), part)
	})
}

func TestJoinsFindTheKeysOfEveryPartitioner(t *testing.T) {
	t.Parallel()
	const (
		byKey   = "SELECT e.k, u.ref AS found FROM e JOIN u ON e.k = u.k"
		byValue = "SELECT e.ref, u.ref AS found FROM e JOIN u ON e.ref = u.k"
	)
	for _, test := range []struct {
		name          string
		stream, table streams.Partitioner
		query         string
		repartitions  int
	}{
		{"the stream follows the table", streams.Murmur2, streams.CRC32, byValue, 1},
		{"different partitioners", streams.CRC32, streams.FNV1a, byKey, 1},
		{"librdkafka's on both sides", streams.CRC32, streams.CRC32, byKey, 0},
		{"an unknown one on both sides", lastByte, lastByte, byKey, 0},
		{"an unknown one for the stream", lastByte, streams.Murmur2, byKey, 1},
		{"an unknown one for the table", streams.Murmur2, lastByte, byKey, 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t)
			s := c.start()
			c.createTopics(3, "e", "u")
			c.fill("u", test.table, 1000)
			c.fill("e", test.stream, 2000)

			s.run(sources + earliest + "CREATE STREAM j AS " + test.query + ";")
			plan := s.do("/ksql", script("EXPLAIN CSAS_J_2;"))
			if strings.Count(plan, "through an internal topic") != test.repartitions {
				t.Errorf("want %d repartition topics in %s", test.repartitions, plan)
			}
			s.changes(test.query, keyCount)
			c.awaitRows(s, "SELECT COUNT(*) FROM j", fmt.Sprintf("[%d]", keyCount))
		})
	}
}

func TestInsertUsesThePartitionerThatAJoinFollows(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	c.createTopics(3, "e", "u")
	c.fill("u", streams.CRC32, 1000)
	s.run(sources + "CREATE STREAM j AS SELECT e.ref, u.ref AS found FROM e JOIN u ON e.ref = u.k;")

	var rows []string
	for i := range keyCount {
		rows = append(rows, fmt.Sprintf("('k%d', 'new')", i))
	}
	s.run("INSERT INTO u VALUES " + strings.Join(rows, ", ") + ";")

	for p := range int32(3) {
		keys := s.rows(fmt.Sprintf("SELECT k FROM u WHERE ref = 'new' AND ROWPARTITION = %d", p))
		for key := range strings.FieldsSeq(keys) {
			if streams.CRC32([]byte(strings.Trim(key, `["]`)), 3) != p {
				t.Errorf("the key %s is in partition %d", key, p)
			}
		}
	}
	c.awaitRows(s, "SELECT COUNT(*) FROM u WHERE ref = 'new'", fmt.Sprintf("[%d]", keyCount))
}

func TestANewSchemaOfTheKeyReplacesTheOldRows(t *testing.T) {
	c := newCluster(t)
	c.createTopics(3, "u")
	registry := new(sqltest.Cluster).Registry()
	e := engine.New(engine.Options{Store: catalog.InMemory(), TableCacheBytes: 1 << 20})
	s := e.NewSession(engine.NewCluster(c.cl, registry))

	for version := range 2 {
		text := fmt.Sprintf(`{"type": "record", "name": "K%d", "fields": [{"name": "id", "type": "int"}]}`, version)
		id, err := registry.Register(t.Context(), "u-key", schema.Avro, text)
		if err != nil {
			t.Fatal(err)
		}

		var records []*kgo.Record
		for i := range int64(keyCount) {
			key := binary.AppendVarint(format.HeaderOf(id).Append(nil), i)
			records = append(records, &kgo.Record{
				Topic: "u", Partition: streams.Murmur2(key, 3), Timestamp: time.UnixMilli(int64(1 + version)),
				Key: key, Value: fmt.Appendf(nil, `{"v": %d}`, version),
			})
		}
		c.write(records...)
	}

	// lastRow runs a statement. A push query ends after the records that exist.
	lastRow := func(statement string) (row string) {
		t.Helper()
		result, err := s.Run(t.Context(), syntax.Text{SQL: statement})
		if q, ok := result.(*engine.Query); ok {
			keep := func(c exec.Change) error {
				row = fmt.Sprint(c.Row)
				return nil
			}
			_, err = q.Run(t.Context(), keep, func() error { return exec.ErrLimit })
		}
		if err != nil {
			t.Fatal(err)
		}
		return row
	}

	lastRow("CREATE TABLE u (k STRUCT<id INT> PRIMARY KEY, v INT) WITH (kafka_topic='u', key_format='AVRO', value_format='JSON')")
	const totals = "SELECT COUNT(*), SUM(v) FROM u"
	want := fmt.Sprintf("[%d %[1]d]", keyCount)
	for _, query := range []string{totals, totals + " GROUP BY 1 + 1 EMIT CHANGES"} {
		if got := lastRow(query); got != want {
			t.Errorf("%s gives %s, want %s", query, got, want)
		}
	}
	for i := range keyCount {
		if got := lastRow(fmt.Sprintf("SELECT COUNT(*), SUM(v) FROM u WHERE k = STRUCT(id := %d)", i)); got != "[1 1]" {
			t.Errorf("the lookup of %d gives %s", i, got)
		}
	}
}

func TestAQueryChecksATableThatItHasReadBefore(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	c.createTopics(3, "e", "u")
	s.run(sources + "CREATE STREAM j AS SELECT e.k, u.ref FROM e JOIN u ON e.k = u.k;")
	c.fill("u", streams.CRC32, 1000)
	c.fill("e", streams.CRC32, 2000)
	c.eventually("the join has committed", func() bool { return c.lag("CSAS_J_2.3") == 0 })
	s.stop()

	s = c.start()
	c.fill("e", streams.Murmur2, 3000)
	c.awaitStatus(s, "the same key is in partition")
}

// lag returns how many of the keys in the topics e and u a query has not committed.
func (c *cluster) lag(query string) int64 {
	offsets, _ := c.cl.Admin.FetchOffsets(c.t.Context(), engine.ApplicationPrefix(engine.DefaultServiceID)+query)
	lag := int64(2 * keyCount)
	offsets.Each(func(o kadm.OffsetResponse) { lag -= o.At })
	return lag
}

func TestAForeignKeyFindsATableOfLibrdkafka(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	c.createTopics(3, "e", "u")
	c.fill("u", streams.CRC32, 1000)
	c.fill("e", streams.CRC32, 2000)

	s.run(sources + `CREATE TABLE l (k STRING PRIMARY KEY, ref STRING) WITH (kafka_topic='e', value_format='JSON');
		CREATE TABLE j AS SELECT l.k, u.ref FROM l JOIN u ON l.ref = u.k;`)
	c.awaitRows(s, "SELECT COUNT(*) FROM j", fmt.Sprintf("[%d]", keyCount))
}

func TestKeysInSeveralPartitionsCountOnce(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	c.createTopics(3, "e", "u")
	for _, topic := range []string{"e", "u"} {
		c.fill(topic, streams.CRC32, 1000)
		c.fill(topic, streams.Murmur2, 2000)
	}

	s.run(sources + earliest + `CREATE TABLE counts AS SELECT k, COUNT(*) AS n FROM e GROUP BY k;
		CREATE TABLE total AS SELECT 1 AS one, COUNT(*) AS n, SUM(ROWTIME) AS times FROM u GROUP BY 1;`)
	c.awaitRows(s, "SELECT SUM(n) FROM counts", fmt.Sprintf("[%d]", 2*keyCount))
	c.awaitRows(s, "SELECT n, times FROM total", fmt.Sprintf("[%d,%d]", keyCount, 2000*keyCount))
}

func TestAKeyThatArrivesInTheWrongPartitionStopsTheQuery(t *testing.T) {
	t.Parallel()
	for query, reason := range map[string]string{
		"STREAM j AS SELECT e.ref, u.ref FROM e JOIN u ON e.ref = u.k": "murmur2 chooses; SET 'klamm.repartition'='always'",
		"STREAM j AS SELECT e.k, u.ref FROM e JOIN u ON e.k = u.k":     "the same key is in partition",
		"TABLE j AS SELECT k, COUNT(*) FROM e GROUP BY k":              "the same key is in partition",
	} {
		t.Run(query, func(t *testing.T) {
			c := newCluster(t)
			s := c.start()
			c.createTopics(3, "e", "u")
			s.run(sources + "CREATE " + query + ";")

			c.fill("u", streams.CRC32, 1000)
			c.fill("e", streams.CRC32, 2000)
			c.fill("e", streams.Murmur2, 3000)
			c.awaitStatus(s, `"state":"ERROR"`)
			c.awaitStatus(s, reason)
		})
	}
}

func TestACopyOfATableWarnsOnlyIfKeysMoveWithinItsBacklog(t *testing.T) {
	t.Parallel()
	const doubt = "no common partitioner"
	ofTwo := func(key []byte, _ int32) int32 { return streams.Murmur2(key, 2) }

	for name, hasBacklog := range map[string]bool{"backlog": true, "none": false} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			s := c.start()
			c.createTopics(2, "e", "u")
			c.fill("u", ofTwo, 1000)
			s.run(sources + earliest + "CREATE TABLE j AS SELECT k, ROWTIME AS ms FROM u;")
			c.awaitRows(s, "SELECT SUM(ms) FROM j", fmt.Sprintf("[%d]", 1000*keyCount))
			s.stop()

			if hasBacklog {
				c.fill("u", ofTwo, 2000)
			}
			c.grow("u")
			c.fill("u", streams.Murmur2, 3000)

			s = c.start()
			if hasBacklog {
				c.awaitStatus(s, doubt)
				return
			}
			c.awaitRows(s, "SELECT SUM(ms) FROM j", fmt.Sprintf("[%d]", 3000*keyCount))
			s.run("EXPLAIN CTAS_J_2;", "RUNNING", "!"+doubt)
		})
	}
}

func TestAPushQueryEndsOrWarnsAtNewPartitions(t *testing.T) {
	const grown = "topic e has 3 partitions now"

	for _, dialect := range []string{settings.Standard, settings.KsqlDB} {
		t.Run(dialect, func(t *testing.T) {
			c := newCluster(t)
			c.createTopics(2, "e")

			session := engine.New(engine.Options{Store: catalog.InMemory()}).NewSession(engine.NewCluster(c.cl, nil))
			session.DefaultDialect = dialect
			result, err := session.Run(t.Context(), syntax.Text{SQL: "SELECT * FROM e EMIT CHANGES"})
			if err != nil {
				t.Fatal(err)
			}
			c.grow("e")

			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()

			q := result.(*engine.Query)
			_, err = q.Run(ctx, func(exec.Change) error { return nil }, func() error {
				if strings.Contains(q.Faults(), grown) {
					return exec.ErrLimit
				}
				return nil
			})
			if (err == nil) != (dialect == settings.KsqlDB) || err != nil && !strings.Contains(err.Error(), grown) {
				t.Errorf("%v, with the warnings %q", err, q.Faults())
			}
		})
	}
}

// grow adds a partition to a topic.
func (c *cluster) grow(topic string) {
	c.t.Helper()
	grown, err := c.cl.Admin.CreatePartitions(c.t.Context(), 1, topic)
	if err = cmp.Or(err, grown.Error()); err != nil {
		c.t.Fatal(err)
	}
}

func TestTheEmptyKeysOfLibrdkafkaDoNotStopAJoin(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	c.createTopics(3, "e", "u")
	s.run(sources + "CREATE STREAM j AS SELECT e.k, u.ref FROM e JOIN u ON e.k = u.k;")

	c.fill("u", streams.CRC32, 1000)
	c.eventually("the join has read the table", func() bool { return c.lag("CSAS_J_2.3") == keyCount })
	for p := range int32(3) {
		c.write(&kgo.Record{Topic: "e", Partition: p, Key: []byte{}, Value: []byte("{}")})
	}
	c.fill("e", streams.CRC32, 2000)

	c.awaitRows(s, "SELECT COUNT(*) FROM j", fmt.Sprintf("[%d]", keyCount))
	s.run("EXPLAIN CSAS_J_2;", "RUNNING", "empty keys may be in several partitions", "!no common partitioner")
}

func TestLookupsAndScansTakeTheLatestRecordOfAnyPartition(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	c.createTopics(3, "u")
	s.run("CREATE TABLE u (k STRING PRIMARY KEY, n INT, unused INT) WITH (kafka_topic='u', value_format='JSON');")

	for _, step := range []struct {
		partition   int32
		ms          int64
		value, want string
	}{
		{streams.Murmur2([]byte("a"), 3), 10, "", ""},
		{0, 5, `{"n": 1}`, ""},
		{2, 20, `{"n": 2}`, "[2]"},
		{0, 30, `{"n": 3}`, "[3]"},
		{2, 40, `{"n": -1}`, ""},
		{0, 50, `{"n": 4, "unused": "unreadable"}`, "[4]"},
		{1, 60, "", ""},
	} {
		record := &kgo.Record{Topic: "u", Partition: step.partition, Timestamp: time.UnixMilli(step.ms), Key: []byte("a")}
		if step.value != "" {
			record.Value = []byte(step.value)
		}
		c.write(record)

		lookup, scan := s.rows("SELECT n FROM u WHERE k = 'a' AND n > 0"), s.rows("SELECT n FROM u WHERE n > 0")
		if lookup != step.want || scan != step.want {
			t.Fatalf("at %d, a lookup gives %q and a scan %q, want %q", step.ms, lookup, scan, step.want)
		}
	}
}

func TestAPushQueryReadsABacklogInTheOrderOfItsTimeColumn(t *testing.T) {
	t.Parallel()
	for _, partitions := range []int32{3, 18} {
		t.Run(fmt.Sprint(partitions), func(t *testing.T) {
			c := newCluster(t)
			s := c.start()
			c.createTopics(partitions, "e")

			// The timestamps of the records would put one partition after the other.
			var records []*kgo.Record
			for p := range partitions {
				for minute := 1; minute <= 3; minute++ {
					value := fmt.Appendf(nil, `{"g": 1, "t": %d}`, minute*60_000)
					records = append(records, &kgo.Record{
						Topic: "e", Partition: p, Timestamp: time.UnixMilli(int64(p + 1)), Value: value,
					})
				}
			}
			c.write(records...)

			s.run("CREATE STREAM e (g INT, t BIGINT) WITH (kafka_topic='e', value_format='JSON', timestamp='t');")
			got := s.rows(earliest + "SELECT COUNT(*) FROM e WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY g EMIT FINAL LIMIT 2;")
			if want := fmt.Sprintf("[%d] [%[1]d]", partitions); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
}
