//go:build unix

package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	_ "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// server is one of the database servers of interop/internal/databases.
type server struct {
	launcher.Process
	name, bootstrap string
	port            int
}

// startServer returns once the server answers. The caller must kill it, also after an error.
func (r *rig) startServer(ctx context.Context, name, role string) (*server, error) {
	s := &server{name: name, bootstrap: r.bootstrap, port: r.port + 9}
	if s.isPostgres() {
		s.port = r.port + 6
	}
	return s, s.start(ctx, filepath.Join(r.dir, role+"-"+name))
}

func (s *server) start(ctx context.Context, dir string, environment ...string) error {
	s.Args = slices.Concat([]string{"env"}, environment, []string{"interop/internal/databases", "run", s.name, dir, strconv.Itoa(s.port)})
	s.Log = dir + ".log"
	if err := s.Start(); err != nil {
		return err
	}
	return launcher.Retry(ctx, func() error { return s.exec(ctx, "klamm") })
}

func (s *server) isPostgres() bool { return strings.HasPrefix(s.name, "postgres") }

// family is the name of the connector's package, and of the directory with its statements.
func (s *server) family() string {
	if s.isPostgres() {
		return "postgres"
	}
	return "mysql"
}

func (s *server) url(database string) string {
	if s.isPostgres() {
		return fmt.Sprintf("postgres://klamm:klamm-test@127.0.0.1:%d/%s?default_query_exec_mode=simple_protocol", s.port, database)
	}
	return fmt.Sprintf("klamm:klamm-test@tcp(127.0.0.1:%d)/%s?multiStatements=true", s.port, database)
}

// with calls f with a new connection.
func (s *server) with(ctx context.Context, database string, f func(*sql.Conn) error) error {
	db, err := sql.Open(strings.Replace(s.family(), "postgres", "pgx", 1), s.url(database))
	if err != nil {
		return err
	}
	defer db.Close()
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	return f(conn)
}

// exec runs statements one after another.
func (s *server) exec(ctx context.Context, database string, statements ...string) error {
	return s.with(ctx, database, func(conn *sql.Conn) error {
		for _, statement := range statements {
			if _, err := conn.ExecContext(ctx, statement); err != nil {
				return fmt.Errorf("%.60s: %w", statement, err)
			}
		}
		return nil
	})
}

// await repeats a query until its number is at least least, and returns that number.
func (s *server) await(ctx context.Context, query string, least int) (n int, err error) {
	err = launcher.Retry(ctx, func() error {
		err := s.with(ctx, "klamm", func(conn *sql.Conn) error { return conn.QueryRowContext(ctx, query).Scan(&n) })
		if err == nil && n < least {
			err = fmt.Errorf("%s gives %d, want %d", query, n, least)
		}
		return err
	})
	return n, err
}

// load inserts the ids from first to last with one COPY or transaction. The second column repeats the id, except in row 50.
func (s *server) load(ctx context.Context, database, table string, first, last int) error {
	var lines strings.Builder
	for id := first; id <= last; id++ {
		text := strconv.Itoa(id)
		if id == 50 {
			text = "fifty"
		}
		switch {
		case s.isPostgres():
			fmt.Fprintf(&lines, "%d,%s\n", id, text)
		case (id-first)%10_000 == 0:
			fmt.Fprintf(&lines, "\nINSERT INTO %s VALUES (%d, '%s')", table, id, text)
		default:
			fmt.Fprintf(&lines, ", (%d, '%s')", id, text)
		}
	}
	if !s.isPostgres() {
		return s.exec(ctx, database, strings.Split("BEGIN"+lines.String()+"\nCOMMIT", "\n")...)
	}
	address, _, _ := strings.Cut(s.url(database), "?")
	conn, err := pgconn.Connect(ctx, address)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	_, err = conn.CopyFrom(ctx, strings.NewReader(lines.String()), "COPY "+table+" FROM STDIN CSV")
	return err
}

// test runs the connector's own tests. Those of MySQL and MariaDB also get a server to use as a replica.
func (r *rig) test(ctx context.Context, s *server) error {
	cmd := exec.CommandContext(ctx, "go", "test", "-count=1", "-vet=off", fmt.Sprint("-short=", r.short), "./internal/connector/"+s.family())
	address, _, _ := strings.Cut(s.url("klamm"), "?")
	cmd.Env = append(os.Environ(), "KLAMM_TEST_"+strings.ToUpper(s.family())+"="+address)

	// The tests of failover start servers of their own.
	if s.name == "postgres18" {
		bin, err := exec.CommandContext(ctx, "interop/internal/databases", "bin", s.name).Output()
		if err != nil {
			return err
		}
		cmd.Env = append(cmd.Env, "KLAMM_TEST_POSTGRES_BIN="+strings.TrimSpace(string(bin)))
	}

	if !s.isPostgres() {
		replica := &server{name: s.name, port: r.port + 6}
		defer replica.Kill()
		if err := replica.start(ctx, filepath.Join(r.dir, "replica-"+s.name), "SERVER_ID=2"); err != nil {
			return err
		}
		cmd.Env = append(cmd.Env, "KLAMM_TEST_MYSQL_REPLICA="+replica.url("klamm"))
	}

	if out, err := cmd.CombinedOutput(); err != nil {
		return errors.Join(err, errors.New(string(out)))
	}
	fmt.Println("ok tests-" + s.name)
	return nil
}

// connector returns the properties of a connector whose name is also its prefix, and its slot or the seed of its server id.
func (s *server) connector(name, database string, more ...string) []string {
	properties := []string{
		"name=" + name, "topic.prefix=" + name,
		"database.hostname=127.0.0.1", fmt.Sprint("database.port=", s.port), "database.user=klamm", "database.password=klamm-test",
		"connector.class=io.debezium.connector." + map[string]string{
			"postgres": "postgresql.PostgresConnector", "mysql": "mysql.MySqlConnector", "mariadb": "mariadb.MariaDbConnector",
		}[s.name],
	}
	if s.isPostgres() {
		properties = append(properties, "plugin.name=pgoutput", "database.dbname="+database, "slot.name="+name)
	} else {
		properties = append(properties, "database.include.list="+database, "include.schema.changes=false",
			fmt.Sprint("database.server.id=", 2+crc32.ChecksumIEEE([]byte(name))>>1),
			"schema.history.internal.kafka.bootstrap.servers="+s.bootstrap, "schema.history.internal.kafka.topic=history-"+name)
	}
	return append(properties, more...)
}
