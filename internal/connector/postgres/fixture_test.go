package postgres_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/postgres"
)

// fixture is a new database, and the worker's part for one task.
type fixture struct {
	*testing.T
	ctx        context.Context
	conn       *pgx.Conn
	name       string
	properties map[string]string
	task       connect.SourceTask
	offset     map[string]any
	progress   []connect.Progress
	log        strings.Builder
}

// newFixture needs the URL of a superuser in KLAMM_TEST_POSTGRES, which interop/connect/debezium sets.
func newFixture(t *testing.T, pairs ...string) *fixture {
	url := os.Getenv("KLAMM_TEST_POSTGRES")
	if url == "" {
		t.Skip("it needs a server in KLAMM_TEST_POSTGRES; interop/run debezium starts one")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	f := &fixture{T: t, ctx: ctx, name: "t_" + strings.ToLower(rand.Text()[:8])}
	admin, err := pgx.Connect(ctx, url)
	f.ok(err)
	_, err = admin.Exec(ctx, "CREATE DATABASE "+f.name)
	f.ok(err)
	config := admin.Config()
	config.Database = f.name
	f.conn, err = pgx.ConnectConfig(ctx, config)
	f.ok(err)
	t.Cleanup(func() {
		f.crash()
		_ = f.conn.Close(ctx)
		_, _ = admin.Exec(ctx, "DROP DATABASE "+f.name+" WITH (FORCE)")
		_ = admin.Close(ctx)
	})
	f.properties = map[string]string{
		"database.hostname": config.Host, "database.port": fmt.Sprint(config.Port), "database.user": config.User,
		"database.password": config.Password, "database.dbname": f.name, "slot.name": f.name, "topic.prefix": "db",
		"status.update.interval.ms": "10",
	}
	f.set(pairs...)
	return f
}

func (f *fixture) set(pairs ...string) {
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		f.properties[key] = value
	}
}

func (f *fixture) ok(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) exec(statements ...string) {
	f.Helper()
	for _, statement := range statements {
		f.ok(f.conn.PgConn().Exec(f.ctx, strings.ReplaceAll(statement, "$DB", f.name)).Close())
	}
}

func (f *fixture) value(query string) (text string) {
	f.Helper()
	f.ok(f.conn.QueryRow(f.ctx, "SELECT ("+strings.ReplaceAll(query, "$DB", f.name)+")::text").Scan(&text))
	return text
}

func (f *fixture) env() connect.Env {
	config, err := postgres.Source{}.Definition().Parse(f.properties)
	f.ok(err)
	return connect.Env{Config: config, Logger: slog.New(slog.NewTextHandler(&f.log, nil))}
}

func (f *fixture) open(env connect.Env) (err error) {
	f.task, err = postgres.Source{}.OpenSource(f.ctx, connect.SourceEnv{
		Env: env, Offset: func(map[string]any) map[string]any { return f.offset },
		Progress: func(p connect.Progress) { f.progress = append(f.progress, p) },
	})
	return err
}

// crash also waits until the server has released the slot.
func (f *fixture) crash() {
	if f.task != nil {
		f.ok(f.task.Close())
		f.task = nil
	}
	for f.value("SELECT count(*) FROM pg_replication_slots WHERE database = '$DB' AND active") != "0" {
	}
}

// read polls once, from a new task after a crash, and commits nothing.
func (f *fixture) read() []connect.Record {
	f.Helper()
	if f.task == nil {
		f.ok(f.open(f.env()))
	}
	records, err := f.task.Poll(f.ctx)
	f.ok(err)
	return records
}

// poll commits a batch, and returns its records that have a topic.
func (f *fixture) poll() (written []connect.Record) {
	f.Helper()
	records := f.read()
	for _, r := range records {
		if r.SourceOffset != nil {
			f.offset = r.SourceOffset
		}
		if r.Topic != "" {
			written = append(written, r)
		}
	}
	if len(records) > 0 {
		f.ok(f.task.(connect.Acknowledger).Acknowledge(f.ctx))
	}
	return written
}

// pending returns a function that reports whether the offset is still before the present end of the log.
func (f *fixture) pending() func() bool {
	f.exec("SELECT pg_logical_emit_message(true, 'test', '')") // its commit flushes the log
	var end int64
	f.ok(json.Unmarshal([]byte(f.value("pg_current_wal_flush_lsn() - '0/0'")), &end))
	return func() bool {
		lsn, _ := f.offset["klamm.resume_lsn"].(int64)
		return lsn < end || f.offset["snapshot"] != nil
	}
}

// drain returns all events so far.
func (f *fixture) drain() (records []connect.Record) {
	f.Helper()
	for pending := f.pending(); pending(); {
		records = append(records, f.poll()...)
	}
	return records
}

func field(v any, path ...string) any {
	for _, name := range path {
		s, ok := v.(*connect.Struct)
		if !ok {
			return nil
		}
		v = s.Get(name)
	}
	return v
}

func row(v any) string {
	if s, ok := v.(*connect.Struct); ok {
		return fmt.Sprint(s.Values)
	}
	return ""
}

// expect compares events, each as its operation and its rows.
func (f *fixture) expect(records []connect.Record, want string) {
	f.Helper()
	var got []string
	for _, r := range records {
		op, _ := field(r.Value, "op").(string)
		if r.Value == nil {
			op = "-" + row(r.Key)
		}
		got = append(got, op+row(field(r.Value, "before"))+row(field(r.Value, "after")))
	}
	if strings.Join(got, " ") != want {
		f.Errorf("\n got %s\nwant %s", strings.Join(got, " "), want)
	}
}

func (f *fixture) fails(err error, words ...string) {
	f.Helper()
	for _, word := range words {
		if err == nil || connect.IsRetriable(err) || !strings.Contains(err.Error(), word) {
			f.Errorf("got %v, want a final error with %q", err, word)
		}
	}
}
