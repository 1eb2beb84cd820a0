//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// transaction is pgbench's own, for any number of accounts.
const transaction = `\set aid random(1, %d)
\set tid random(1, 10)
\set delta random(-5000, 5000)
BEGIN;
UPDATE pgbench_accounts SET abalance = abalance + :delta WHERE aid = :aid;
UPDATE pgbench_tellers SET tbalance = tbalance + :delta WHERE tid = :tid;
UPDATE pgbench_branches SET bbalance = bbalance + :delta WHERE bid = 1;
INSERT INTO pgbench_history (tid, bid, aid, delta, mtime) VALUES (:tid, 1, :aid, :delta, CURRENT_TIMESTAMP);
END;
`

// database is a PostgreSQL server on loopback, with pgbench's tables.
type database struct {
	process        *launcher.Process
	bin, dir, port string
}

// startDatabase returns a database that the caller must close.
func startDatabase(ctx context.Context) (_ *database, err error) {
	db := &database{bin: os.Getenv("PG_BIN")}
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin"); db.bin == "" && len(found) > 0 {
		db.bin = found[len(found)-1]
	}

	address, err := freeAddress()
	if err != nil {
		return nil, err
	}
	_, db.port, _ = net.SplitHostPort(address) // it is from a listener

	if db.dir, err = os.MkdirTemp("", "klamm-dashboard-"); err != nil {
		return nil, err
	}
	if err := db.start(ctx); err != nil {
		db.close()
		return nil, err
	}
	return db, nil
}

func (db *database) start(ctx context.Context) error {
	const nobody = 65534

	// PostgreSQL refuses to run as root.
	var user *syscall.SysProcAttr
	if os.Getuid() == 0 {
		user = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
		if err := os.Chown(db.dir, nobody, nobody); err != nil {
			return err
		}
	}

	data := filepath.Join(db.dir, "data")
	initdb := exec.CommandContext(ctx, filepath.Join(db.bin, "initdb"), "-D", data, "-U", "klamm", "-A", "trust", "--no-sync")
	initdb.Dir, initdb.SysProcAttr = db.dir, user
	if output, err := initdb.CombinedOutput(); err != nil {
		return fmt.Errorf("initdb: %w: %s", err, output)
	}

	db.process = &launcher.Process{SysProcAttr: user, Args: []string{
		filepath.Join(db.bin, "postgres"), "-D", data, "-h", "127.0.0.1", "-p", db.port, "-k", "", "-F", "--wal_level=logical",
	}}
	if err := db.process.Start(); err != nil {
		return err
	}
	if err := db.process.Await(ctx, func() bool { return db.run(ctx, "pg_isready") == nil }); err != nil {
		return err
	}

	return errors.Join(
		db.run(ctx, "pgbench", "-i", "postgres"),
		db.run(ctx, "psql", "-c", "ALTER TABLE pgbench_history ADD id bigserial PRIMARY KEY", "postgres"),
		db.run(ctx, "psql", "-c", fmt.Sprint("DELETE FROM pgbench_accounts WHERE aid > ", *accounts), "postgres"),
		os.WriteFile(filepath.Join(db.dir, "transaction"), fmt.Appendf(nil, transaction, *accounts), 0o600),
		db.trade(ctx, 1), // a table needs a row before it can be declared
	)
}

// trade runs some transactions at the chosen rate.
func (db *database) trade(ctx context.Context, count int) error {
	script := filepath.Join(db.dir, "transaction")
	return db.run(ctx, "pgbench", "-n", "-f", script, "-R", fmt.Sprint(*rate), "-t", fmt.Sprint(count), "postgres")
}

func (db *database) run(ctx context.Context, program string, args ...string) error {
	args = append([]string{"-h", "127.0.0.1", "-p", db.port, "-U", "klamm"}, args...)
	if output, err := exec.CommandContext(ctx, filepath.Join(db.bin, program), args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", program, err, output)
	}

	return nil
}

func (db *database) close() {
	if db.process != nil && db.process.Running() {
		_ = db.process.Signal(syscall.SIGQUIT) // its data is thrown away
		<-db.process.Done()
	}

	_ = os.RemoveAll(db.dir)
}

// capture starts a connector for all tables, and declares them.
func (db *database) capture(ctx context.Context, s *server) error {
	config, _ := json.Marshal(map[string]string{ // plain data
		"connector.class":                           "io.debezium.connector.postgresql.PostgresConnector",
		"database.hostname":                         "127.0.0.1",
		"database.port":                             db.port,
		"database.user":                             "klamm",
		"database.password":                         "unused",
		"database.dbname":                           "postgres",
		"topic.prefix":                              "bank",
		"value.converter":                           "org.apache.kafka.connect.json.JsonConverter",
		"topic.creation.default.partitions":         "1",
		"topic.creation.default.replication.factor": "-1",
	})

	url := "http://" + s.address("connect") + "/connectors/bank/config"
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, url, bytes.NewReader(config))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")

	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	_ = response.Body.Close()
	if response.StatusCode != http.StatusCreated {
		return errors.New("create the connector: " + response.Status)
	}

	for _, table := range []string{"accounts", "branches", "history", "tellers"} {
		declare := func() error {
			return s.run("CREATE TABLE %s WITH (kafka_topic='bank.public.pgbench_%[1]s', format='DEBEZIUM')", table)
		}
		if err := launcher.Retry(ctx, declare); err != nil {
			return err
		}
	}

	return nil
}
