package pgwire

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/testing/mutate"
)

// followed is a cluster on which a push query waits for more records.
type followed struct {
	*sqltest.Cluster
	waiting chan struct{} // gets a value when one does; nil means that none waits
}

func (f followed) Read(ctx context.Context, spans []records.Span, each func(*kgo.Record) error) error {
	err := f.Cluster.Read(ctx, spans, each)
	if err == nil && f.waiting != nil && len(spans) > 0 && spans[0].End == records.Open {
		f.waiting <- struct{}{}
		<-ctx.Done()
		return ctx.Err()
	}
	return err
}

type fixture struct {
	t        *testing.T
	cluster  followed
	server   *Server
	released chan struct{}
	notices  []string
}

// newFixture returns a server that does not listen. Its topic orders has three records.
func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, cluster: followed{Cluster: &sqltest.Cluster{}}, released: make(chan struct{}, 10)}
	e := engine.New(engine.Options{Store: catalog.InMemory()})
	f.server = &Server{
		Logger: slog.New(slog.NewTextHandler(failOnWrite{t}, nil)),
		Open: func(context.Context, string, string) (*engine.Session, func(), error) {
			return e.NewSession(f.cluster), func() { f.released <- struct{}{} }, nil
		},
	}
	_ = f.cluster.CreateTopic(t.Context(), "orders", plan.TopicSpec{Partitions: 1})
	f.produce(`{"id":1,"Note":"a\tb"}`, `{"id":2,"Note":""}`, `{"id":3}`)
	return f
}

type failOnWrite struct{ t *testing.T }

func (w failOnWrite) Write(b []byte) (int, error) {
	w.t.Errorf("the server has logged %s", b)
	return len(b), nil
}

func (f *fixture) produce(values ...string) {
	for _, value := range values {
		_ = f.cluster.Produce(f.t.Context(), &kgo.Record{Topic: "orders", Value: []byte(value), Timestamp: time.UnixMilli(1)})
	}
}

func start(t *testing.T) (*fixture, *pgx.Conn) {
	t.Parallel()
	return startWith(t, func(*fixture) {})
}

// startWith lets configure change the server before it listens.
func startWith(t *testing.T, configure func(*fixture)) (*fixture, *pgx.Conn) {
	f := newFixture(t)
	f.cluster.waiting = make(chan struct{}, 10)
	configure(f)

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() { f.server.Serve(t.Context(), listener) })
	t.Cleanup(serving.Wait)
	config, _ := pgx.ParseConfig("postgres://ann@" + listener.Addr().String() + "/ksql")
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { f.notices = append(f.notices, n.Message) }
	c, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	return f, c
}

// ask returns the names of the columns and the rows as text, or the error.
func ask(c *pgx.Conn, sql string, args ...any) string {
	rows, err := c.Query(context.Background(), sql, args...)
	var names []string
	for i := 0; err == nil && i < len(rows.FieldDescriptions()); i++ {
		names = append(names, rows.FieldDescriptions()[i].Name)
	}
	out := strings.Join(names, ",")
	for rows.Next() {
		values, err := rows.Values()
		if err != nil {
			return err.Error()
		}
		for i, v := range values {
			switch v := v.(type) {
			case time.Time:
				values[i] = v.UTC().Format(time.RFC3339Nano)
			case interface{ MarshalJSON() ([]byte, error) }:
				text, _ := v.MarshalJSON()
				values[i] = string(text)
			}
		}
		out += fmt.Sprint(" ", values)
	}
	if failure, ok := errors.AsType[*pgconn.PgError](rows.Err()); ok {
		return fmt.Sprintf("%s at %d: %s", failure.Code, failure.Position, failure.Message)
	} else if rows.Err() != nil {
		return rows.Err().Error()
	}
	return out + " " + rows.CommandTag().String()
}

func (f *fixture) want(got, prefix string) {
	f.t.Helper()
	if !strings.HasPrefix(strings.TrimSpace(got), prefix) {
		f.t.Errorf("got  %s\nwant %s", got, prefix)
	}
}

func TestValuesSurviveInTextAndInBinary(t *testing.T) {
	f, c := start(t)
	f.want(ask(c, `CREATE STREAM v (b BOOLEAN, i INT, l BIGINT, d DOUBLE, n DECIMAL(30,2), s STRING, y BYTES, day DATE, tod TIME, at TIMESTAMP,
		a ARRAY<INT>) WITH (kafka_topic='v', partitions=1, value_format='JSON')`), "CREATE STREAM")
	at := time.Date(2026, 12, 31, 23, 59, 1, 5e8, time.UTC)
	const insert = "INSERT INTO v VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11)"
	if _, err := c.Prepare(t.Context(), "described", insert); err != nil || len(f.cluster.Records("v")) != 0 {
		t.Fatalf("describing has failed or written: %v", err)
	}
	f.want(ask(c, insert, true, -1, int64(9007199254740993), 0.25, "1234567890123456789012.50", "", []byte{0, 255}, at, at, at, []int{1, 2}), "INSERT 0 1")
	f.want(ask(c, insert, pgx.QueryExecModeExec, true, -1, int64(9007199254740993), 0.25, "1234567890123456789012.50", "", `\x00ff`,
		"2026-12-31 +02", "23:59:01.5+02", "2027-01-01 01:59:01.5+02", "{1,2}"), "INSERT 0 1")
	f.want(ask(c, insert, make([]any, 11)...), "INSERT 0 1")
	const row = " [true -1 9007199254740993 0.25 1234567890123456789012.50  [0 255] 2026-12-31T00:00:00Z {86341500000 true} 2026-12-31T23:59:01.5Z [1 2]]"
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol} {
		f.want(ask(c, "SELECT * FROM v", mode), "b,i,l,d,n,s,y,day,tod,at,a"+row+row+" [<nil> <nil>")
		f.want(ask(c, "SELECT STRUCT(f := 1) AS s, ARRAY[ARRAY[1]] AS a, ARRAY['x,y', NULL] AS t", mode), "s,a,t [map[F:1] [[1]] [x,y <nil>]]")
		if mode != pgx.QueryExecModeSimpleProtocol { // in which pgx turns numbers into strings
			f.want(ask(c, "SELECT id FROM orders WHERE id > $1 ORDER BY id DESC LIMIT $2", mode, 1, 1), "id [3] SELECT 1")
		}
	}
	f.want(ask(c, "SELECT i FROM v WHERE n > $1 AND at = $2 AND s = $3 LIMIT 1", "1.125", at, ""), "i [-1]")
	f.want(ask(c, "SELECT $1 AS s", "x'; DROP STREAM v; --"), "s [x'; DROP STREAM v; --]")
}

func TestNamesWorkAsTheyAreShown(t *testing.T) {
	f, c := start(t)
	ask(c, "CREATE STREAM s (id INT, `size` INT) WITH (kafka_topic='t', partitions=1, value_format='JSON')")
	f.want(ask(c, `INSERT INTO public."s" ("id", "size") VALUES ($1, 2)`, 1), "INSERT 0 1")
	f.want(ask(c, `SELECT "s"."id", "size" AS "Big" FROM "public"."s"`), "id,Big [1 2]")
	f.want(ask(c, "SELECT `id` FROM s"), "42703")
	f.want(ask(c, `SELECT "Note" FROM orders LIMIT 1`), "Note [a\tb]")
}

func TestErrorsHaveTheirPlaceAndLeaveTheConnectionUsable(t *testing.T) {
	f, c := start(t)
	ask(c, "SET klamm.dialect = ksql")
	f.want(ask(c, "SELECT 'ü' AS x,\r\n idd FROM public.orders"), "42703 at 20: ")
	f.want(ask(c, "COPY (SELECT idd FROM orders) TO STDOUT"), "42703 at 14: ")
	f.want(ask(c, "SELECT $1 AS x", pgx.QueryExecModeExec), "08P01")
	f.want(ask(c, "SELECT 1; SELECT 2"), "42601")
	f.want(ask(c, "COPY orders FROM STDIN"), "0A000")
	f.want(ask(c, "SELECT 1 / (id - 1) AS x FROM orders"), "x [<nil>] [1] [0]")
	f.want(strings.Join(f.notices, " "), "1 expression failed")
	if err := c.Ping(t.Context()); err != nil {
		t.Error(err)
	}
	c.PgConn().Conn().Write([]byte{'Q', 0x7f, 0, 0, 0})
	answer, _ := io.ReadAll(c.PgConn().Conn())
	if !bytes.Contains(answer, []byte(sqlstate.ProgramLimitExceeded)) {
		t.Errorf("a huge message gets %q", answer)
	}
}

func TestPreparedStatementRefusesOtherColumns(t *testing.T) {
	f, c := start(t)
	f.want(ask(c, "SELECT * FROM orders"), "id,Note [1")
	f.produce(`{"id":4.5}`)
	f.want(ask(c, "SELECT * FROM orders"), "0A000 at 0: cached plan")
	f.want(ask(c, "SELECT * FROM orders"), "id,Note [1")
}

func TestCursorsEndWithTheirTransaction(t *testing.T) {
	f, c := start(t)
	ask(c, "SET klamm.dialect = ksql")
	ask(c, "BEGIN")
	f.want(ask(c, `DECLARE "k" NO SCROLL CURSOR FOR SELECT id FROM orders WHERE id > $1`, 0), "DECLARE CURSOR")
	ask(c, "DECLARE held CURSOR WITH HOLD FOR SELECT id FROM orders")
	f.want(ask(c, "FETCH FORWARD 2 FROM k"), "id [1] [2] FETCH 2")
	f.want(ask(c, "FETCH ALL k"), "id [3] FETCH 1")
	f.want(ask(c, "COMMIT"), "COMMIT")
	f.want(ask(c, "FETCH BACKWARD 1 FROM held"), "0A000")
	f.want(ask(c, "FETCH k"), "34000")
	f.want(ask(c, "FETCH held"), "id [1] FETCH 1")
}

func TestPortalGivesItsRowsInParts(t *testing.T) {
	f, c := start(t)
	ask(c, "SET klamm.dialect = ksql")
	front := c.PgConn().Frontend()
	for _, m := range []pgproto3.FrontendMessage{
		&pgproto3.Parse{Query: "SELECT id FROM orders"}, &pgproto3.Bind{DestinationPortal: "p"}, &pgproto3.Execute{Portal: "p", MaxRows: 2},
		&pgproto3.Execute{Portal: "p", MaxRows: 2}, &pgproto3.Execute{Portal: "other"}, &pgproto3.Parse{Query: "skipped"}, &pgproto3.Sync{},
	} {
		front.Send(m)
	}
	_ = front.Flush()
	got := ""
	for !strings.HasSuffix(got, "ReadyForQuery") {
		m, err := front.Receive()
		if err != nil {
			t.Fatal(got, err)
		}
		got += strings.Replace(fmt.Sprintf("%T", m), "*pgproto3.", " ", 1)
	}
	f.want(got, "ParseComplete BindComplete DataRow DataRow PortalSuspended DataRow CommandComplete ErrorResponse ReadyForQuery")
}

func TestCopyEscapesItsValues(t *testing.T) {
	f, c := start(t)
	for sql, want := range map[string]string{
		"COPY orders TO STDOUT": "1\ta\\tb\n2\t\n3\t\\N\n",
		"COPY (SELECT *, 'x\"' AS q FROM orders) TO STDOUT WITH (FORMAT csv, HEADER)": "id,Note,q\n1,a\tb,\"x\"\"\"\n2,\"\",\"x\"\"\"\n3,,\"x\"\"\"\n",
	} {
		var out strings.Builder
		tag, err := c.PgConn().CopyTo(t.Context(), &out, sql)
		f.want(fmt.Sprint(out.String(), tag, err), want+"COPY 3 <nil>")
	}
}

func TestAListingKeepsItsWarnings(t *testing.T) {
	f, c := start(t)
	ask(c, "EXPLAIN SELECT CAST(3000000000 AS INT)")

	if !strings.Contains(fmt.Sprint(f.notices), "has overflowed") {
		t.Errorf("got the notices %q", f.notices)
	}
}

func TestAPushQueryWarnsIfDeletionsWouldLookLikeRows(t *testing.T) {
	f, c := start(t)
	ask(c, "CREATE TABLE t (id INT PRIMARY KEY, n INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=1)")

	for columns, warns := range map[string]bool{"id": true, "id, true AS present": false} {
		f.notices = nil
		ask(c, "SELECT "+columns+" FROM t EMIT CHANGES LIMIT 0")

		if strings.Contains(fmt.Sprint(f.notices), "look like a new one") != warns {
			t.Errorf("%s has the notices %q", columns, f.notices)
		}
	}
}

func TestPushQuerySendsAtOnceAndEndsOnRequest(t *testing.T) {
	f, c := start(t)
	ask(c, "SET auto.offset.reset = 'earliest'")
	rows, _ := c.Query(t.Context(), "SELECT id FROM orders EMIT CHANGES")
	for range 3 {
		if !rows.Next() {
			t.Fatal(rows.Err())
		}
	}
	<-f.cluster.waiting
	if err := c.PgConn().CancelRequest(t.Context()); err != nil || rows.Next() {
		t.Fatal(err)
	}
	f.want(rows.Err().Error(), "ERROR: the statement was canceled (SQLSTATE 57014)")

	// A client that hangs up ends its query too.
	c.PgConn().Exec(t.Context(), "SELECT id FROM orders WHERE id < 0 EMIT CHANGES")
	<-f.cluster.waiting
	c.PgConn().Conn().Close()
	<-f.released
}

func TestStatementTimeoutEndsAQuery(t *testing.T) {
	f, c := start(t)
	f.want(ask(c, "SET statement_timeout TO '1ms'", pgx.QueryExecModeSimpleProtocol), "SET")
	f.want(ask(c, "SELECT id FROM orders EMIT CHANGES", pgx.QueryExecModeSimpleProtocol), "57014")
}

func TestCatalogHasTopicsAndSources(t *testing.T) {
	f, c := start(t)
	ask(c, "CREATE STREAM s (n DECIMAL(4,2)) WITH (kafka_topic='T_1', partitions=1, value_format='JSON')")
	for sql, want := range map[string]string{
		"select pg_catalog.version(), current_schema() as s, current_user":             "version,s,current_user [PostgreSQL 15.0 (Klamm ",
		"SHOW TRANSACTION ISOLATION LEVEL":                                             "transaction_isolation [read committed]",
		"SELECT table_name FROM information_schema.tables WHERE table_schema='public'": "table_name [orders] [s] [t_1] SELECT",
		`SELECT tablename FROM pg_tables WHERE tablename LIKE '_\_1'`:                  "tablename [t_1] SELECT",
		"SELECT column_name, data_type FROM information_schema.columns WHERE table_name IN ('s', 'orders') ORDER BY table_name, ordinal_position": "" +
			"column_name,data_type [id bigint] [Note text] [n numeric(4,2)] SELECT",
		`SELECT c.relname AS "Name" FROM pg_catalog.pg_class c LEFT JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
			WHERE c.relkind IN ('r', '') AND c.relname OPERATOR(pg_catalog.~) '^(o.*)$' COLLATE pg_catalog.default`: "Name [orders] SELECT",
		"SELECT a.attname FROM pg_catalog.pg_attribute a WHERE a.attname OPERATOR(pg_catalog.~~) 'N%'": "attname [Note] SELECT",
	} {
		f.want(ask(c, sql), want)
	}
}

// script is a connection that reads some bytes, and drops what is written.
type script struct {
	net.Conn
	in io.Reader
}

func (s script) Read(b []byte) (int, error) { return s.in.Read(b) }
func (script) Write(b []byte) (int, error)  { return len(b), nil }
func (script) Close() error                 { return nil }
func (script) RemoteAddr() net.Addr         { return new(net.TCPAddr) }
func (script) SetDeadline(time.Time) error  { return nil }

func FuzzMessages(f *testing.F) {
	encode := func(messages ...pgproto3.FrontendMessage) (b []byte) {
		for _, m := range messages {
			b, _ = m.Encode(b)
		}
		return b
	}
	startup := encode(&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersion30, Parameters: map[string]string{"user": "ann"}})
	mutate.Add(f, 100, encode(
		&pgproto3.Parse{Query: "SELECT $1, $2, $3 FROM orders", ParameterOIDs: []uint32{1700, 1007, 0}}, &pgproto3.Describe{ObjectType: 'S'},
		&pgproto3.Bind{ParameterFormatCodes: []int16{1, 1, 0}, ResultFormatCodes: []int16{1}, Parameters: [][]byte{
			{0, 1, 0, 0, 0, 0, 0, 0, 0, 7}, {0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 23, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 4, 0, 0, 0, 7}, nil,
		}},
		&pgproto3.Execute{MaxRows: 1}, &pgproto3.Close{ObjectType: 'P'}, &pgproto3.Sync{},
	))
	for _, sql := range []string{
		`BEGIN; DECLARE k CURSOR FOR SELECT "id" FROM public.orders; FETCH 2 k; CLOSE k; SET TIME ZONE 'UTC'; RESET ALL; DISCARD ALL`,
		"COPY (SELECT * FROM orders) TO STDOUT CSV; COPY orders TO STDOUT; SHOW timezone; SELECT current_setting('timezone') AS z",
		"SELECT * FROM (SELECT a.attname AS n FROM pg_catalog.pg_attribute a WHERE a.attname LIKE E'i%') c WHERE relname IN ('orders')",
	} {
		mutate.Add(f, 100, encode(&pgproto3.Query{String: sql}))
	}
	f.Fuzz(func(t *testing.T, messages []byte) {
		newFixture(t).server.serve(t.Context(), script{in: io.MultiReader(bytes.NewReader(startup), bytes.NewReader(messages))})
	})
}
