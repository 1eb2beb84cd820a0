//go:build unix

package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// server is one of the database servers of interop/internal/databases.
type server struct {
	launcher.Process
	kind, dir string
	port, id  int
}

func (r *rig) newServer(kind, name string, port int) *server {
	return &server{kind: kind, dir: filepath.Join(r.dir, name), port: r.port + port, id: 1 + port}
}

func isPostgres(kind string) bool { return strings.HasPrefix(kind, "postgres") }

// start returns once the server answers.
func (s *server) start(ctx context.Context) error {
	s.Log = s.dir + ".log"
	s.Args = []string{"env", fmt.Sprint("SERVER_ID=", s.id), "interop/internal/databases", "run", s.kind, s.dir, strconv.Itoa(s.port)}
	if err := s.Start(); err != nil {
		return err
	}
	return launcher.Retry(ctx, func() error { return s.exec(ctx, "SELECT 1") })
}

func (s *server) open(database string) *sql.DB {
	driver := "mysql"
	url := fmt.Sprintf("klamm:klamm-test@tcp(127.0.0.1:%d)/%s?multiStatements=true&time_zone=%%27%%2B00:00%%27", s.port, database)
	if isPostgres(s.kind) {
		driver = "pgx"
		url = fmt.Sprintf("postgres://klamm:klamm-test@127.0.0.1:%d/%s?default_query_exec_mode=simple_protocol&timezone=UTC",
			s.port, database)
	}

	db, err := sql.Open(driver, url)
	if err != nil {
		panic(err) // the URL is ours
	}
	return db
}

// session is one connection, so that its transactions and settings last from one statement to the next.
type session struct {
	*sql.Conn
	db *sql.DB
}

func (s *server) connect(ctx context.Context, database string) (*session, error) {
	db := s.open(database)
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return &session{conn, db}, nil
}

// close does nothing if s is nil.
func (s *session) close() {
	if s != nil {
		_ = s.Close()
		_ = s.db.Close()
	}
}

// exec runs a statement in the database klamm.
func (s *server) exec(ctx context.Context, statement string) error {
	db := s.open("klamm")
	defer db.Close()

	if _, err := db.ExecContext(ctx, statement); err != nil {
		return fmt.Errorf("%.100s: %w", statement, err)
	}
	return nil
}

func (s *server) jdbcURL(database string) string {
	scheme := s.kind
	if isPostgres(s.kind) {
		scheme = "postgresql"
	}
	return fmt.Sprintf("jdbc:%s://127.0.0.1:%d/%s", scheme, s.port, database)
}

// copyAsStandby makes standby a copy of a PostgreSQL server, with its slots, as tools for failover keep them. The standby gets no
// further changes.
func (s *server) copyAsStandby(ctx context.Context, standby *server) error {
	s.Stop()
	if out, err := exec.CommandContext(ctx, "cp", "-a", s.dir, standby.dir).CombinedOutput(); err != nil {
		return fmt.Errorf("copy the server: %w: %s", err, out)
	}
	if err := os.WriteFile(filepath.Join(standby.dir, "data", "standby.signal"), nil, 0o644); err != nil {
		return err
	}
	return s.start(ctx)
}

// follow makes a MySQL or MariaDB server a replica.
func (s *server) follow(ctx context.Context, primary *server) error {
	statement := "CHANGE MASTER TO MASTER_HOST='127.0.0.1', MASTER_PORT=%d, MASTER_USER='klamm', MASTER_PASSWORD='klamm-test', " +
		"MASTER_USE_GTID=slave_pos; START REPLICA"
	if s.kind == "mysql" {
		statement = "CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.0.1', SOURCE_PORT=%d, SOURCE_USER='klamm', " +
			"SOURCE_PASSWORD='klamm-test', SOURCE_AUTO_POSITION=1, GET_SOURCE_PUBLIC_KEY=1; START REPLICA"
	}
	return s.exec(ctx, fmt.Sprintf(statement, primary.port))
}

// stopFollowing ends the replication once the replica has all that the primary has now.
func (s *server) stopFollowing(ctx context.Context, primary *server) error {
	position, wait := "SELECT @@gtid_binlog_pos", "SELECT MASTER_GTID_WAIT(?, 120)"
	if s.kind == "mysql" {
		position, wait = "SELECT @@gtid_executed", "SELECT WAIT_FOR_EXECUTED_GTID_SET(?, 120)"
	}

	from, to := primary.open("klamm"), s.open("klamm")
	defer from.Close()
	defer to.Close()

	var gtids string
	if err := from.QueryRowContext(ctx, position).Scan(&gtids); err != nil {
		return err
	}
	var timedOut int
	if err := to.QueryRowContext(ctx, wait, gtids).Scan(&timedOut); err != nil || timedOut != 0 {
		return fmt.Errorf("the replica does not reach %s: %v", gtids, err)
	}
	return s.exec(ctx, "STOP REPLICA; RESET REPLICA ALL")
}

// replace kills the primary, and promotes s at its address.
func (s *server) replace(ctx context.Context, primary *server) error {
	primary.Kill()
	s.Stop()

	s.port = primary.port
	if err := s.start(ctx); err != nil || !isPostgres(s.kind) {
		return err
	}
	return s.exec(ctx, "SELECT pg_promote()")
}
