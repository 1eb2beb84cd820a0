package sql_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	sdk "github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/kafka/frontier"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/connect"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// database is a connector that writes what a test tells it to. Its tables have the columns id and v.
type database struct {
	results chan result
	// last is only for the task's goroutine.
	last sdk.Frontier
}

// result is one result of Poll.
type result struct {
	records []sdk.Record
	sdk.Frontier
	err error
}

func (*database) Definition() sdk.Definition { return sdk.Definition{Class: "test.DatabaseConnector"} }
func (*database) CanReplay(sdk.Config) bool  { return true }
func (*database) Captures(sdk.Config) bool   { return true }
func (*database) Close() error               { return nil }
func (d *database) Frontier() sdk.Frontier   { return d.last }

func (d *database) OpenSource(context.Context, sdk.SourceEnv) (sdk.SourceTask, error) { return d, nil }

func (d *database) Poll(ctx context.Context) ([]sdk.Record, error) {
	select {
	case r := <-d.results:
		d.last = r.Frontier
		return r.records, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// shop is a SQL server, and a worker that captures the tables a and b of a database.
type shop struct {
	*cluster
	server
	t        *testing.T
	database *database
	url      string // of the worker
	login    string
	lsn      int
	// isFirst is set until the task has named its tables.
	isFirst bool
}

func newShop(c *cluster, login string, settings ...string) *shop {
	s := &shop{cluster: c, server: c.start(), t: c.t, login: login, isFirst: true}
	s.database = &database{results: make(chan result)}

	properties := map[string]string{
		"listeners": "http://127.0.0.1:0", "key.converter": "StringConverter", "value.converter": "StringConverter",
		"offset.storage.partitions": "1", "status.storage.partitions": "1", "heartbeat.interval.ms": "50",
		"task.shutdown.graceful.timeout.ms": "60000",
	}
	o, err := connect.ParseOptions(properties, "", nil, []sdk.Connector{s.database})
	s.ok(err)

	worker, err := connect.New(o, service.Env{
		Client:  maps.Clone(c.client),
		Listen:  net.Listen,
		Logger:  slog.New(slog.NewTextHandler(c.t.Output(), nil)),
		Metrics: prometheus.NewRegistry(),
	})
	s.ok(err)

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { worker.Run(ctx) })
	c.t.Cleanup(func() {
		cancel()
		running.Wait()
	})

	s.url = worker.URL()
	config := `{"connector.class": "Database", "topic.creation.default.partitions": "2"`
	for _, setting := range append(settings, "topic.creation.default.replication.factor=1") {
		key, value, _ := strings.Cut(setting, "=")
		config += fmt.Sprintf(", %q: %q", key, value)
	}
	s.request(http.MethodPut, "config", config+"}")
	return s
}

func (s *shop) ok(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *shop) request(method, path, body string) string {
	s.t.Helper()
	r, err := http.NewRequestWithContext(s.t.Context(), method, s.url+"/connectors/shop/"+path, strings.NewReader(body))
	s.ok(err)
	r.Close = true
	r.SetBasicAuth("app", "right")

	response, err := http.DefaultClient.Do(r)
	s.ok(err)
	defer response.Body.Close()
	if response.StatusCode >= http.StatusMultipleChoices {
		s.t.Fatalf("%s %s: %s", method, path, response.Status)
	}

	answer, err := io.ReadAll(response.Body)
	s.ok(err)
	return string(answer)
}

// event returns the record for a change such as a1=5, which gives the row 1 of the table a the value 5.
func (s *shop) event(change string) sdk.Record {
	s.lsn++
	table := change[:1]
	id, value, _ := strings.Cut(change[1:], "=")

	const envelope = `{"op":"u","after":{"id":%s,"v":%s},"ts_us":%d,"source":{"name":"db","schema":"s","table":%q,"lsn":%d}}`
	return sdk.Record{
		Topic:           table,
		Key:             `{"id":` + id + `}`,
		Value:           fmt.Sprintf(envelope, id, value, time.Now().UnixMicro(), table, s.lsn),
		SourcePartition: map[string]any{"server": "db"},
		SourceOffset:    map[string]any{"lsn": s.lsn},
	}
}

// produceEvent writes a change as a worker without frontiers would.
func (s *shop) produceEvent(change string) {
	s.t.Helper()
	e := s.event(change)
	record := &kgo.Record{Topic: e.Topic, Key: []byte(e.Key.(string)), Value: []byte(e.Value.(string))}
	s.ok(s.cl.ProduceSync(s.t.Context(), record).FirstErr())
}

// poll gives the task a result, and returns once it is committed. A word is a change, "|" for the end of a transaction, or
// what happens to a table, such as a:began.
func (s *shop) poll(script string) {
	s.t.Helper()
	kinds := map[string]sdk.TableEventKind{
		"captured": sdk.TableCaptured, "loading": sdk.TableLoading, "reloading": sdk.TableReloading, "began": sdk.TableCopyBegan,
		"copied": sdk.TableCopied, "replaced": sdk.TableReplaced, "ended": sdk.TableCopyEnded, "differs": sdk.TableDiffers,
		"accepted": sdk.TableAccepted, "citext": sdk.TableDescribed, "enum": sdk.TableDescribed, "char": sdk.TableDescribed,
	}
	if s.isFirst {
		script = "a:captured b:captured " + script
		s.isFirst = false
	}

	var r result
	for word := range strings.FieldsSeq(script) {
		switch table, kind, isEvent := strings.Cut(word, ":"); {
		case word == "|":
			r.HasBoundary = true
			r.Boundary = len(r.records)
		case isEvent:
			if kinds[kind] == sdk.TableCopyBegan { // a copy counts from the start of its millisecond
				began := time.Now().UnixMilli()
				s.eventually("the clock moves", func() bool { return time.Now().UnixMilli() > began })
			}

			r.Events = append(r.Events, sdk.TableEvent{
				Kind:   kinds[kind],
				Table:  sdk.CapturedTable{Topic: table, Server: "db", Schema: "s", Name: table},
				Time:   time.Now(),
				Reason: "it was truncated",
				Types:  map[string]string{"v": kind},
			})
		default:
			r.records = append(r.records, s.event(word))
		}
	}

	s.database.results <- r
	s.database.results <- result{}
}

// ask returns the rows of the last statement, and then the notices or the error.
func (s *shop) ask(statements string) string {
	s.t.Helper()
	config, err := pgconn.ParseConfig(strings.Replace(s.PostgresURL(), "//", "//"+s.login, 1))
	s.ok(err)

	var notes []string
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { notes = append(notes, n.Message) }
	conn, err := pgconn.ConnectConfig(s.t.Context(), config)
	s.ok(err)
	defer conn.Close(s.t.Context())

	results, err := conn.Exec(s.t.Context(), statements).ReadAll()
	if err != nil {
		return "error: " + err.Error()
	}
	return strings.TrimSpace(fmt.Sprintf("%s %s", results[len(results)-1].Rows, strings.Join(notes, "; ")))
}

// declare declares both tables, and the view sums of them.
func (s *shop) declare(topicA, topicB string) {
	s.t.Helper()
	const table = "CREATE TABLE %s (id int PRIMARY KEY, v int) WITH (kafka_topic='%s', format='DEBEZIUM');"
	s.want(s.ask(fmt.Sprintf(table+table, "a", topicA, "b", topicB)+"CREATE MATERIALIZED VIEW sums AS "+sums), "!error")
}

const sums = "SELECT (SELECT sum(v) FROM a) AS a, (SELECT sum(v) FROM b) AS b"

// anyway lets the statements after it read rows that are not current.
const anyway = "SET klamm.fail.on.stale.rows = false;"

// await waits until the pull query gives some sums, with the words of a notice or without any. The view must then agree.
func (s *shop) await(rows, notice string) {
	s.t.Helper()
	isWanted := func(got string) bool {
		rest, hasRows := strings.CutPrefix(got, rows)
		return hasRows && strings.Contains(rest, notice) && (rest == "") == (notice == "")
	}

	s.eventually("the query gives "+rows+" "+notice, func() bool { return isWanted(s.ask(sums)) })
	s.eventually("the view gives "+rows+" "+notice, func() bool { return isWanted(s.ask("SELECT * FROM sums")) })
}

// awaitRecords waits until all records of the topic a are visible.
func (s *shop) awaitRecords(count int) {
	s.t.Helper()
	want := fmt.Sprintf("[[%d]]", count)
	s.eventually("the records arrive", func() bool { return strings.HasPrefix(s.ask("SELECT count(*) FROM events"), want) })
}

func TestReadersSeeOnlyWholeTransactionsOfTheDatabase(t *testing.T) {
	s := newShop(newCluster(t), "")
	s.poll("a1=1 a2=1 b1=2 |")
	s.declare("a", "b")
	s.ask("CREATE STREAM events (op text) WITH (kafka_topic='a', value_format='JSON')")
	s.await("[[2 2]]", "")
	s.want(s.ask("DESCRIBE a"), "frontier of connector shop")

	// A transaction ends in the middle of a commit, and the next takes three.
	s.poll("a1=2 b1=3 | a1=10")
	s.poll("a2=10")
	s.awaitRecords(5)
	s.await("[[3 3]]", "")
	s.want(s.ask("SELECT v FROM a WHERE id = 1"), "[[2]]")

	// The next task continues it.
	s.request(http.MethodPut, "pause", "")
	s.await("[[3 3]]", "connector shop was paused")
	s.want(s.ask("REFRESH MATERIALIZED VIEW sums"), "was paused", "!error")
	s.request(http.MethodPut, "resume", "")
	s.isFirst = true
	s.poll("b1=20")
	s.await("[[3 3]]", "")

	s.poll("|")
	s.await("[[20 20]]", "")
	s.want(s.ask("REFRESH MATERIALIZED VIEW sums; SELECT v FROM a WHERE id = 1"), "[[10]]")
}

func TestReadersWaitForTheFirstSnapshot(t *testing.T) {
	s := newShop(newCluster(t), "")
	s.poll("a:loading b:loading a:began a1=1 a2=1 a:replaced a:ended b:began b1=1 |")
	s.declare("a", "b")
	s.eventually("there are the rows so far", func() bool { return strings.HasPrefix(s.ask(anyway+sums), "[[2 1]]") })
	s.want(s.ask(anyway+sums), "has not finished its snapshot of s.b", "!s.a")

	early := make(chan string)
	go func() { early <- s.ask(sums) }()

	s.poll("b2=1 b:replaced b:ended |")
	s.want(<-early, "[[2 2]]")
	s.want(s.ask("SELECT * FROM sums"), "[[2 2]]")
}

func TestAFinishedSnapshotReplacesOnlyTheRowsOfItsTable(t *testing.T) {
	s := newShop(newCluster(t), "", "transforms=one", "transforms.one.type=org.apache.kafka.connect.transforms.RegexRouter",
		"transforms.one.regex=.*", "transforms.one.replacement=both")
	s.poll("a1=1 a2=10 b3=100 |")
	s.declare("both", "both")
	s.await("[[111 111]]", "")

	s.poll("a:differs |")
	s.await("[[111 111]]", "it was truncated; to copy the table again, run: klamm connect snapshot shop s.a")

	// Readers keep the old state until the new one is whole.
	s.poll("a:loading a:began a4=1000 |")
	s.await("[[111 111]]", "has not finished its snapshot")
	s.poll("a1=2 a:replaced a:ended |")
	s.await("[[1102 1102]]", "")
	s.want(s.ask("SELECT count(*) FROM a WHERE id IN (1, 2)"), "[[1]]")
	s.want(s.ask("ALTER MATERIALIZED VIEW sums REBUILD; REFRESH MATERIALIZED VIEW sums; SELECT * FROM sums"), "[[1102 1102]]")

	// A copy that keeps deleted rows removes none, and an empty one needs no record to remove all.
	s.poll("a:reloading a:began a1=3 a:copied a:ended |")
	s.await("[[1103 1103]]", "")
	s.poll("a:reloading a:began a:replaced a:ended |")
	s.eventually("the query has no row of a", func() bool { return s.ask(sums) == "[[100 100]]" })
	s.want(s.ask("REFRESH MATERIALIZED VIEW sums; SELECT * FROM sums"), "[[100 100]]", "!snapshot")
}

func TestReadersFailWhileACopyFillsATable(t *testing.T) {
	s := newShop(newCluster(t), "")
	s.poll("a1=1 b1=1 |")
	s.declare("a", "b")
	s.await("[[1 1]]", "")

	s.poll("a:differs a:reloading a:began a2=1 |")
	s.eventually("the query fails", func() bool { return strings.HasPrefix(s.ask(sums), "error") })
	s.want(s.ask("SELECT * FROM sums"), "error", "is still copying s.a")

	s.poll("a1=1 a:replaced a:ended |")
	s.await("[[2 1]]", "")
}

func TestForeignRecordsFreezeNobody(t *testing.T) {
	s := newShop(newCluster(t), "")
	s.poll("a1=1 b1=1 |")
	s.declare("a", "b")
	s.await("[[1 1]]", "")

	s.produceEvent("a2=5")
	s.await("[[6 1]]", "topic a has records that connector shop did not write")

	s.poll("a2=7 b1=8 |")
	s.await("[[8 8]]", "")
}

func TestAFrontierTakesOverTheTopicsOfAnEarlierWorker(t *testing.T) {
	s := newShop(newCluster(t), "")
	_, err := s.cl.Admin.CreateTopic(t.Context(), 1, 1, nil, "b")
	s.ok(err)
	s.produceEvent("b1=1")

	s.poll("c:captured a1=1 |")
	s.declare("a", "b")
	s.await("[[1 1]]", "")
	s.want(" "+s.topics()+" ", "! c ")

	// Neither table shows its new snapshot before the other.
	s.poll("a:loading b:loading a:began a2=2 a:replaced a:ended |")
	s.await("[[1 1]]", "has not finished")
	s.poll("b:began b2=2 b:replaced b:ended |")
	s.await("[[2 2]]", "")
}

func TestReadersFailWithTheirConnector(t *testing.T) {
	s := newShop(newCluster(t), "")
	s.poll("a1=1 b1=1 |")
	s.declare("a", "b")

	s.await("[[1 1]]", "")
	s.want(s.ask("CREATE MATERIALIZED VIEW m AS SELECT * FROM a; REFRESH MATERIALIZED VIEW m;"+
		"CREATE TABLE copied WITH (key_format='JSON') AS SELECT * FROM m"), "!error")

	s.database.results <- result{err: errors.New("the slot is gone")}
	s.eventually("the query fails", func() bool { return strings.HasPrefix(s.ask(sums), "error") })
	for _, query := range []string{sums, "SELECT * FROM a WHERE id = 1", "SELECT * FROM sums", "SELECT * FROM copied"} {
		s.want(s.ask(query), "error", "connector shop has failed")
	}

	s.want(s.ask(anyway+"SELECT * FROM sums"), "[[1 1]]", "connector shop has failed")
	s.want(s.ask("REFRESH MATERIALIZED VIEW sums"), "error", "klamm connect status shop")
	s.eventually("the status says so", func() bool { return strings.Contains(s.ask("SHOW MATERIALIZED VIEWS"), "shop has failed") })

	s.isFirst = true
	s.poll("a1=2 b1=2 |")
	s.await("[[2 2]]", "")
}

func TestAFrontierSaysNothingAboutTheOffsetsOfAnotherTopic(t *testing.T) {
	s := newShop(newCluster(t), "")
	s.poll("a1=1 a2=1 a3=1 b1=3 |")
	s.request(http.MethodPut, "pause", "")
	s.declare("a", "b")
	s.await("[[3 3]]", "was paused")
	s.ask("DROP MATERIALIZED VIEW sums")

	_, err := s.cl.Admin.DeleteTopic(t.Context(), "a")
	s.ok(err)
	s.eventually("the topic is created again", func() bool {
		_, err := s.cl.Admin.CreateTopic(t.Context(), 2, 1, nil, "a")
		return err == nil
	})
	s.eventually("readers are told", func() bool { return strings.Contains(s.ask(sums), "topic a lacks records") })

	s.request(http.MethodPut, "resume", "")
	s.isFirst = true
	s.poll("a9=4 |")
	s.ask("CREATE MATERIALIZED VIEW sums AS " + sums)
	s.await("[[4 3]]", "topic a was deleted or has lost records")
}

func TestFrontiersNeedRightsOnlyForTheServices(t *testing.T) {
	for name, hasRight := range map[string]bool{"with": true, "without": false} {
		t.Run(name, func(t *testing.T) {
			c := newSecureCluster(t)
			for _, topic := range []string{"a", "b", "connect-offsets"} {
				c.allow("bob", topic, kadm.OpAll)
			}
			c.allow("alice", "a", kadm.OpRead)
			c.allow("bob", frontier.TopicName, kadm.OpRead)
			if hasRight {
				c.allow("bob", frontier.TopicName, kadm.OpAll)
			}

			ids := kadm.NewACLs().Allow("User:bob").TransactionalIDs("*").ResourcePatternType(kadm.ACLPatternLiteral)
			if _, err := c.cl.Admin.CreateACLs(t.Context(), ids.Operations(kadm.OpAll)); err != nil {
				t.Fatal(err)
			}

			s := newShop(c, "alice:alice-secret@", `producer.override.sasl.jaas.config=org.apache.kafka.common.security.plain.`+
				`PlainLoginModule required username="bob" password="bob-secret";`)
			s.poll("secret:captured a1=1 | a2=1") // the task may not even describe that topic
			s.ask("CREATE TABLE captured (id int PRIMARY KEY, v int) WITH (kafka_topic='a', format='DEBEZIUM')")

			rows, description := "[[1]]", "frontier of connector shop"
			if !hasRight {
				rows, description = "[[2]]", "no frontier"
			}
			s.eventually("the query gives "+rows, func() bool { return s.ask("SELECT sum(v) FROM captured") == rows })
			s.want(s.ask("DESCRIBE captured"), description)
		})
	}
}

func TestAConnectorCannotForgeAFrontier(t *testing.T) {
	s := newShop(newCluster(t), "")
	s.database.results <- result{records: []sdk.Record{{Topic: frontier.TopicName, Key: "k", Value: "v"}}}
	s.eventually("the task fails", func() bool {
		return strings.Contains(s.request(http.MethodGet, "status", ""), "only the worker writes the connectors' frontiers")
	})
}

func TestAQueryIsRefusedIfItComparesACapturedTypeOtherwise(t *testing.T) {
	s := newShop(newCluster(t), "")
	s.poll(`a:enum b:citext c:char a1="x" b1="x" c1="x" |`)
	for _, table := range []string{"a", "b", "c"} {
		s.ask(fmt.Sprintf("CREATE TABLE %s (id int PRIMARY KEY, v text) WITH (kafka_topic='%[1]s', format='DEBEZIUM')", table))
	}
	s.eventually("the frontier is visible", func() bool { return s.ask("SELECT count(*) FROM c") == "[[1]]" })
	s.want(s.ask("CREATE MATERIALIZED VIEW m AS SELECT id, v AS w FROM a"), "!may differ")

	for query, want := range map[string]string{
		"SELECT * FROM a, b, c":                                            "",
		"SELECT v, count(*) FROM a WHERE v IN ('x') GROUP BY v":            "",
		"SELECT count(v) FROM b WHERE v IS NOT NULL":                       "",
		"SELECT 1 FROM b WHERE lower(v) = 'x'":                             "",
		"SELECT v FROM c WHERE rtrim(v) = 'x' ORDER BY v":                  "",
		"SELECT 1 FROM a WHERE v >= 'x'":                                   "an enum",
		"SELECT max(v) FROM a":                                             "an enum",
		"SELECT id FROM (SELECT id, coalesce(v, 'y') u FROM a) ORDER BY u": "an enum",
		"SELECT rank() OVER (ORDER BY v) FROM a":                           "an enum",
		"SELECT id FROM m ORDER BY w":                                      "an enum",
		"CREATE MATERIALIZED VIEW n AS SELECT min(w) FROM m":               "an enum",
		"SELECT DISTINCT v FROM b":                                         "citext",
		"SELECT 1 FROM a JOIN b USING (v)":                                 "citext",
		"SELECT 1 FROM a WHERE EXISTS (SELECT FROM b WHERE b.v = a.v)":     "citext",
		"SELECT 1 FROM b WHERE v LIKE 'X%'":                                "citext",
		"SELECT length(v) FROM c":                                          "char(n)",
	} {
		got := s.ask(query)
		if strings.HasPrefix(got, "error") != (want != "") || !strings.Contains(got, want) {
			t.Errorf("%s gives %s, want an error about %q", query, got, want)
		}
	}
}

func TestAConnectorOutlivesTheTopicOfTheFrontiers(t *testing.T) {
	for name, c := range map[string]struct {
		damage func(*shop)
		notice string
	}{
		"deleted": {damage: func(s *shop) {
			_, err := s.cl.Admin.DeleteTopic(s.t.Context(), frontier.TopicName)
			s.ok(err)
		}},
		"read-only": {func(s *shop) { testclient.MakeMirror(s.t, s.cl.Admin, frontier.TopicName) }, "did not write"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(newCluster(t), "")
			s.poll("a1=1 b1=1 |")
			s.declare("a", "b")
			s.await("[[1 1]]", "")

			// This connector forgets a result that has failed.
			c.damage(s)
			s.eventually("the task writes again", func() bool {
				s.isFirst = true
				s.poll("a1=2 b1=2 |")
				return strings.HasPrefix(s.ask(sums), "[[2 2]]")
			})
			s.await("[[2 2]]", c.notice)
		})
	}
}

func TestNewReadersFailOnACapturedTopicThatHasLostEvents(t *testing.T) {
	const lost = "table A may lack rows, because topic a has lost"

	s := newShop(newCluster(t), "")
	s.poll("a1=1 b1=1 |")
	s.declare("a", "b")
	s.await("[[1 1]]", "")

	s.deleteRecords("a")
	s.poll("a2=2 |")
	s.want(s.ask(sums), "error", lost)
	s.want(s.ask("SELECT * FROM a WHERE id = 1"), "error", lost)
	s.eventually("the view has all rows", func() bool { return s.ask("SELECT * FROM sums") == "[[3 1]]" })
	s.want(s.ask("CREATE MATERIALIZED VIEW later AS "+sums), "error", lost)
	s.want(s.ask("ALTER MATERIALIZED VIEW sums REBUILD"), "error", lost)
	s.want(s.ask("CREATE OR REPLACE MATERIALIZED VIEW sums AS "+sums), "has this query already")

	// The user accepts this loss, and no later one.
	s.want(s.ask("ALTER TABLE a SKIP ERRORS;"+sums), "[[2 1]]")
	s.want(s.ask("CREATE OR REPLACE MATERIALIZED VIEW sums AS "+sums), "has this query already")
	s.deleteRecords("a")
	s.want(s.ask(sums), "error", lost)
}

func TestQueriesFailOnAPlainTableThatHasLostRecords(t *testing.T) {
	s := newShop(newCluster(t), "")
	s.createTopics(1, "t")
	s.ask("CREATE TABLE t (k text PRIMARY KEY, n int) WITH (kafka_topic='t', value_format='JSON'); INSERT INTO t VALUES ('a', 1)")
	s.deleteRecords("t")

	for _, statement := range []string{
		"SELECT * FROM t", "SELECT * FROM t WHERE k = 'a'", "SELECT * FROM t EMIT CHANGES", "CREATE TABLE u AS SELECT * FROM t",
	} {
		s.want(s.ask(statement), "error", "ALTER TABLE T SKIP ERRORS")
	}
	s.want(s.ask("SET klamm.dialect = ksql; SELECT * FROM t"), "!error")
}

func TestReadersLearnThatAConverterHasReplacedANull(t *testing.T) {
	s := newShop(newCluster(t), "", "value.converter=JsonConverter", "value.converter.replace.null.with.default=true")
	s.poll("|")

	column := &sdk.Schema{Type: sdk.TypeInt32, Optional: true, Default: int32(7)}
	row := &sdk.Schema{Type: sdk.TypeStruct, Optional: true, Fields: []sdk.Field{
		{Name: "id", Schema: &sdk.Schema{Type: sdk.TypeInt32}}, {Name: "v", Schema: column},
	}}
	envelope := &sdk.Schema{Type: sdk.TypeStruct, Fields: []sdk.Field{
		{Name: "op", Schema: &sdk.Schema{Type: sdk.TypeString}}, {Name: "before", Schema: row}, {Name: "after", Schema: row},
	}}
	write := func(values ...any) {
		record := s.event("a1=0")
		record.ValueSchema, record.Value = envelope, &sdk.Struct{Schema: envelope, Values: values}

		s.database.results <- result{records: []sdk.Record{record}, Frontier: sdk.Frontier{HasBoundary: true, Boundary: 1}}
		s.database.results <- result{}
	}
	withNull := &sdk.Struct{Schema: row, Values: []any{int32(1), nil}}

	write("d", withNull, nil)
	write("c", nil, &sdk.Struct{Schema: row, Values: []any{int32(1), int32(2)}})
	s.ask("CREATE TABLE a (id int PRIMARY KEY, v int) WITH (kafka_topic='a', format='DEBEZIUM')")
	s.eventually("a deletion gives no notice", func() bool { return s.ask("SELECT v FROM a") == "[[2]]" })

	write("u", nil, withNull)
	s.eventually("an update gives one", func() bool { return strings.Contains(s.ask("SELECT v FROM a"), "replaces nulls") })
}

func TestReadersLearnThatTheyMayNotReadTheFrontiers(t *testing.T) {
	c := newSecureCluster(t)
	login := kgo.SASL(plain.Auth{User: "alice", Pass: "alice-secret"}.AsMechanism())
	alice := testclient.Connect(t, c.client["bootstrap.servers"], login).Client
	notices := func() string {
		bounds, err := frontier.NewTracker().Bounds(t.Context(), alice, alice, map[string][]int64{"a": {0}})
		return fmt.Sprint(bounds["a"].Notices, err)
	}

	if got := notices(); !strings.Contains(got, "lacks the right to read topic _klamm-frontiers") {
		t.Errorf("without the right: %s", got)
	}

	c.allow("alice", frontier.TopicName, kadm.OpRead)
	if got := notices(); got != "[] <nil>" {
		t.Errorf("with the right: %s", got)
	}
}
