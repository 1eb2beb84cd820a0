package postgres_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/klamm/klamm/internal/connector/postgres"
	"github.com/klamm/klamm/internal/testing/capturetest"
)

// fixture is a new database, and the worker's part for one task.
type fixture struct {
	capturetest.Worker
	conn *pgx.Conn
	name string
}

// newFixture needs the URL of a superuser in KLAMM_TEST_POSTGRES, which interop/connect/debezium sets.
func newFixture(t *testing.T, pairs ...string) *fixture {
	url := os.Getenv("KLAMM_TEST_POSTGRES")
	if url == "" {
		t.Skip("it needs a server in KLAMM_TEST_POSTGRES; interop/run debezium starts one")
	}
	return newFixtureOn(t, url, pairs...)
}

func newFixtureOn(t *testing.T, url string, pairs ...string) *fixture {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	f := &fixture{name: "t_" + strings.ToLower(rand.Text()[:8])}
	f.Worker = capturetest.Worker{T: t, Ctx: ctx, Source: postgres.Source{}, Server: f}
	admin, err := pgx.Connect(ctx, url)
	f.OK(err)
	_, err = admin.Exec(ctx, "CREATE DATABASE "+f.name)
	f.OK(err)
	config := admin.Config()
	config.Database = f.name
	f.conn, err = pgx.ConnectConfig(ctx, config)
	f.OK(err)
	t.Cleanup(func() {
		f.Crash()
		_ = f.conn.Close(ctx)
		_, _ = admin.Exec(ctx, "DROP DATABASE "+f.name+" WITH (FORCE)")
		_ = admin.Close(ctx)
	})
	f.Properties = map[string]string{
		"database.hostname": config.Host, "database.port": fmt.Sprint(config.Port), "database.user": config.User,
		"database.password": config.Password, "database.dbname": f.name, "slot.name": f.name, "topic.prefix": "db",
		"status.update.interval.ms": "10", "name": "shop",
	}
	f.Set(pairs...)
	return f
}

func (f *fixture) exec(statements ...string) {
	f.Helper()
	for _, statement := range statements {
		f.OK(f.conn.PgConn().Exec(f.Ctx, strings.ReplaceAll(statement, "$DB", f.name)).Close())
	}
}

func (f *fixture) value(query string) (text string) {
	f.Helper()
	f.OK(f.conn.QueryRow(f.Ctx, "SELECT ("+strings.ReplaceAll(query, "$DB", f.name)+")::text").Scan(&text))
	return text
}

func (f *fixture) hasVersion(major int) bool {
	return f.value(fmt.Sprint("current_setting('server_version_num')::int / 10000 >= ", major)) == "true"
}

func (f *fixture) needVersion(major int) {
	if !f.hasVersion(major) {
		f.Skip("it needs PostgreSQL", major)
	}
}

// AwaitRelease implements capturetest.Server.
func (f *fixture) AwaitRelease() {
	for f.value("SELECT count(*) FROM pg_replication_slots WHERE database = '$DB' AND active") != "0" {
	}
}

// Pending implements capturetest.Server.
func (f *fixture) Pending() func() bool {
	f.exec("SELECT pg_logical_emit_message(true, 'test', '')") // its commit flushes the log
	var end int64
	f.OK(json.Unmarshal([]byte(f.value("pg_current_wal_flush_lsn() - '0/0'")), &end))
	return func() bool {
		lsn, _ := f.Offset["klamm.resume_lsn"].(int64)
		return lsn < end || f.Offset["snapshot"] != nil
	}
}
