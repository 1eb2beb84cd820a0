package mysql_test

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	"maps"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	driver "github.com/go-sql-driver/mysql"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/mysql"
	"github.com/klamm/klamm/internal/testing/capturetest"
)

// fixture is a new database, and the worker's part for one task.
type fixture struct {
	capturetest.Worker
	db      *sql.DB
	conn    *sql.Conn
	name    string
	mariaDB bool
}

// newFixture needs a server of its own in KLAMM_TEST_MYSQL, as USER:PASSWORD@tcp(HOST:PORT)/, which interop/connect/debezium sets.
func newFixture(t *testing.T, pairs ...string) *fixture {
	dsn := os.Getenv("KLAMM_TEST_MYSQL")
	if dsn == "" {
		t.Skip("it needs a server in KLAMM_TEST_MYSQL; interop/run debezium starts one")
	}

	f := connectFixture(t, dsn, "t_"+strings.ToLower(rand.Text()[:8]))
	f.Set(pairs...)
	return f
}

// connectFixture creates a database on a server.
func connectFixture(t *testing.T, dsn, name string) *fixture {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	f := &fixture{name: name}
	f.Worker = capturetest.Worker{T: t, Ctx: ctx, Source: mysql.Source{}, Server: f}
	config, err := driver.ParseDSN(dsn)
	f.OK(err)
	config.MultiStatements = true
	db, err := sql.Open("mysql", config.FormatDSN())
	f.OK(err)
	f.db = db
	f.conn, err = db.Conn(ctx)
	f.OK(err)
	f.exec("CREATE DATABASE $DB CHARACTER SET utf8mb4", "USE $DB")
	t.Cleanup(func() {
		f.Crash()
		f.exec("DROP DATABASE $DB")
		_, _ = f.conn.Close(), db.Close()
	})
	f.mariaDB = strings.Contains(f.column("SELECT version()")[0], "MariaDB")
	host, port, _ := net.SplitHostPort(config.Addr)
	f.Properties = map[string]string{
		"database.hostname": host, "database.port": port, "database.user": config.User, "database.password": config.Passwd,
		"database.include.list": f.name, "database.server.id": "77", "topic.prefix": "db", "poll.interval.ms": "10",
	}
	return f
}

// warned checks that the tasks have logged all the words.
func (f *fixture) warned(words ...string) {
	f.Helper()
	for _, word := range words {
		if !strings.Contains(f.Messages.String(), word) {
			f.Errorf("the log lacks %q: %s", word, &f.Messages)
		}
	}
}

func (f *fixture) exec(statements ...string) {
	f.Helper()
	for _, statement := range statements {
		_, err := f.conn.ExecContext(f.Ctx, strings.ReplaceAll(statement, "$DB", f.name))
		f.OK(err)
	}
}

// column returns each row of a result, with spaces between its values.
func (f *fixture) column(query string) (lines []string) {
	f.Helper()
	rows, err := f.conn.QueryContext(f.Ctx, query)
	f.OK(err)
	names, _ := rows.Columns()
	for rows.Next() {
		var targets []any
		for range names {
			targets = append(targets, new(sql.NullString))
		}
		f.OK(rows.Scan(targets...))
		var words []string
		for _, target := range targets {
			if cell := target.(*sql.NullString); cell.Valid {
				words = append(words, cell.String)
			} else {
				words = append(words, "<nil>")
			}
		}
		lines = append(lines, strings.Join(words, " "))
	}
	f.OK(rows.Err())
	return lines
}

// AwaitRelease implements capturetest.Server. A new reader with the same server id replaces the old one.
func (f *fixture) AwaitRelease() {}

// Pending implements capturetest.Server.
func (f *fixture) Pending() func() bool {
	var file string
	var size int64
	files := f.column("SHOW BINARY LOGS")
	_, err := fmt.Sscan(files[len(files)-1], &file, &size)
	f.OK(err)
	return func() bool {
		pos, _ := f.Offset["pos"].(int64)
		return f.Offset["file"] != file || pos < size || f.Offset["snapshot"] != nil
	}
}

// advance polls until the offset has moved or has reached the end of the log. A single poll returns nothing if the server is slow,
// as MariaDB is while it disconnects the previous reader.
func (f *fixture) advance() (records []connect.Record) {
	f.Helper()
	for from, pending := f.Offset, f.Pending(); maps.Equal(f.Offset, from) && pending(); {
		records = append(records, f.Poll()...)
	}
	return records
}

// failure returns the error of a new task.
func (f *fixture) failure() (err error) {
	f.Crash()
	for err = f.Open(f.Env()); err == nil; {
		_, err = f.Task.Poll(f.Ctx)
	}
	f.Crash()
	return err
}
