package mysql_test

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	driver "github.com/go-sql-driver/mysql"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/mysql"
)

// fixture is a new database, and the worker's part for one task.
type fixture struct {
	*testing.T
	ctx        context.Context
	conn       *sql.Conn
	name       string
	mariaDB    bool
	properties map[string]string
	task       connect.SourceTask
	offset     map[string]any
	progress   []connect.Progress
	log        strings.Builder
}

// newFixture needs a server of its own in KLAMM_TEST_MYSQL, as USER:PASSWORD@tcp(HOST:PORT)/, which interop/connect/debezium sets.
func newFixture(t *testing.T, pairs ...string) *fixture {
	dsn := os.Getenv("KLAMM_TEST_MYSQL")
	if dsn == "" {
		t.Skip("it needs a server in KLAMM_TEST_MYSQL; interop/run debezium starts one")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	f := &fixture{T: t, ctx: ctx, name: "t_" + strings.ToLower(rand.Text()[:8])}
	config, err := driver.ParseDSN(dsn)
	f.ok(err)
	config.MultiStatements = true
	db, err := sql.Open("mysql", config.FormatDSN())
	f.ok(err)
	f.conn, err = db.Conn(ctx)
	f.ok(err)
	f.exec("CREATE DATABASE $DB CHARACTER SET utf8mb4", "USE $DB")
	t.Cleanup(func() {
		f.crash()
		f.exec("DROP DATABASE $DB")
		_, _ = f.conn.Close(), db.Close()
	})
	f.mariaDB = strings.Contains(f.column("SELECT version()")[0], "MariaDB")
	host, port, _ := net.SplitHostPort(config.Addr)
	f.properties = map[string]string{
		"database.hostname": host, "database.port": port, "database.user": config.User, "database.password": config.Passwd,
		"database.include.list": f.name, "database.server.id": "77", "topic.prefix": "db", "poll.interval.ms": "10",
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
		_, err := f.conn.ExecContext(f.ctx, strings.ReplaceAll(statement, "$DB", f.name))
		f.ok(err)
	}
}

// column returns each row of a result, with spaces between its values.
func (f *fixture) column(query string) (lines []string) {
	f.Helper()
	rows, err := f.conn.QueryContext(f.ctx, query)
	f.ok(err)
	names, _ := rows.Columns()
	for rows.Next() {
		var targets []any
		for range names {
			targets = append(targets, new(sql.NullString))
		}
		f.ok(rows.Scan(targets...))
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
	f.ok(rows.Err())
	return lines
}

func (f *fixture) env() connect.Env {
	config, err := mysql.Source{}.Definition().Parse(f.properties)
	f.ok(err)
	return connect.Env{Config: config, Logger: slog.New(slog.NewTextHandler(&f.log, nil))}
}

func (f *fixture) open(env connect.Env) (err error) {
	f.task, err = mysql.Source{}.OpenSource(f.ctx, connect.SourceEnv{
		Env: env, Offset: func(map[string]any) map[string]any { return f.offset },
		Progress: func(p connect.Progress) { f.progress = append(f.progress, p) },
	})
	return err
}

func (f *fixture) crash() {
	if f.task != nil {
		f.ok(f.task.Close())
		f.task = nil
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
	for _, r := range f.read() {
		if r.SourceOffset != nil {
			f.offset = r.SourceOffset
		}
		if r.Topic != "" {
			written = append(written, r)
		}
	}
	return written
}

// pending returns a function that reports whether the offset is still before the present end of the log.
func (f *fixture) pending() func() bool {
	var file string
	var size int64
	files := f.column("SHOW BINARY LOGS")
	_, err := fmt.Sscan(files[len(files)-1], &file, &size)
	f.ok(err)
	return func() bool {
		pos, _ := f.offset["pos"].(int64)
		return f.offset["file"] != file || pos < size || f.offset["snapshot"] != nil
	}
}

// advance polls until the offset has moved or has reached the end of the log. A single poll returns nothing if the server is slow,
// as MariaDB is while it disconnects the previous reader.
func (f *fixture) advance() (records []connect.Record) {
	f.Helper()
	for from, pending := f.offset, f.pending(); maps.Equal(f.offset, from) && pending(); {
		records = append(records, f.poll()...)
	}
	return records
}

// drain returns all events so far.
func (f *fixture) drain() (records []connect.Record) {
	f.Helper()
	for pending := f.pending(); pending(); {
		records = append(records, f.poll()...)
	}
	return records
}

// failure returns the error of a new task.
func (f *fixture) failure() (err error) {
	f.crash()
	for err = f.open(f.env()); err == nil; {
		_, err = f.task.Poll(f.ctx)
	}
	f.crash()
	return err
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
