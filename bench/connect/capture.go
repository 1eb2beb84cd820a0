package main

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// source is a database server whose changes are captured.
type source struct {
	bench
	db *sql.DB
	// config has the keys for this kind of server, and fill inserts the rows between two ids into a table.
	config map[string]string
	fill   string
	schema string
}

// compareCapture starts postgres or mariadb, and captures it with each worker.
func (b bench) compareCapture(ctx context.Context, server string) (err error) {
	dbPort := strconv.Itoa(*port + 2)
	s := source{bench: b}
	const values = "n, md5(concat(n)), n % 1000, n / 100.0, TIMESTAMP '2026-01-01 12:00:00'"
	switch server {
	case "postgres":
		s.db, err = sql.Open("pgx", "postgres://klamm:klamm-test@127.0.0.1:"+dbPort+"/klamm")
		s.schema, s.fill = "public", "INSERT INTO $TABLE SELECT "+values+" FROM generate_series($FIRST, $LAST) n"
		s.config = map[string]string{
			"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput", "database.dbname": "klamm",
		}
	case "mariadb":
		s.db, err = sql.Open("mysql", "klamm:klamm-test@tcp(127.0.0.1:"+dbPort+")/klamm")
		s.schema, s.fill = "klamm", "INSERT INTO $TABLE SELECT "+values+" FROM (SELECT seq n FROM seq_$FIRST_to_$LAST) s"
		s.config = map[string]string{
			"connector.class": "io.debezium.connector.mariadb.MariaDbConnector", "include.schema.changes": "false",
			"database.server.id": "2", "schema.history.internal.kafka.bootstrap.servers": b.broker,
		}
	default:
		err = fmt.Errorf("-capture: %q is neither postgres nor mariadb", server)
	}
	// PostgreSQL runs as another user.
	if err := errors.Join(err, os.Chmod(b.dir, 0o711)); err != nil {
		return err
	}
	defer s.db.Close()
	s.config["database.hostname"], s.config["database.port"] = "127.0.0.1", dbPort
	s.config["database.user"], s.config["database.password"] = "klamm", "klamm-test"
	s.config["key.converter"] = "org.apache.kafka.connect.json.JsonConverter"
	s.config["value.converter"] = "org.apache.kafka.connect.json.JsonConverter"
	s.config["key.converter.schemas.enable"], s.config["value.converter.schemas.enable"] = "false", "false"
	args := []string{"interop/internal/databases", "run", server, filepath.Join(b.dir, server), dbPort}
	return whileRunning(&launcher.Process{Args: args}, func() error {
		if err := await(ctx, func() bool { return s.db.PingContext(ctx) == nil }); err != nil {
			return err
		}
		return b.compare(ctx, workload{server, []string{"snapshot", "transaction"}, *rows, s.passes})
	})
}

// passes captures a tenth of the rows, which also warms the worker up, and then all of them.
func (s source) passes(ctx context.Context, pid int, name string) (map[string]cost, error) {
	if s.config["plugin.name"] != "" { // PostgreSQL has too few slots for all workers
		const drop = "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active"
		if _, err := s.db.ExecContext(ctx, drop); err != nil {
			return nil, err
		}
	}

	small, err := s.pass(ctx, pid, name+"_small", *rows/10)
	if err != nil {
		return nil, err
	}
	large, err := s.pass(ctx, pid, name, *rows)
	if err == nil {
		fmt.Printf("%s with a tenth of the rows: %d MiB for the snapshot, %d MiB for the transaction\n",
			name, small["snapshot"].memory>>20, small["transaction"].memory>>20)
	}
	return large, err
}

// pass captures a new table with n rows, and then a transaction that inserts as many.
func (s source) pass(ctx context.Context, pid int, table string, n int64) (map[string]cost, error) {
	insert := func(first int64) error {
		names := strings.NewReplacer("$TABLE", table, "$FIRST", fmt.Sprint(first), "$LAST", fmt.Sprint(first+n-1))
		_, err := s.db.ExecContext(ctx, names.Replace(s.fill))
		return err
	}
	_, err := s.db.ExecContext(ctx,
		"CREATE TABLE "+table+" (id bigint PRIMARY KEY, name varchar(40), stock int, price decimal(12,2), changed timestamp)")
	if err := cmp.Or(err, insert(1)); err != nil {
		return nil, err
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.broker), kgo.ConsumeTopics(table+"."+s.schema+"."+table),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.MetadataMinAge(100*time.Millisecond), kgo.MetadataMaxAge(time.Second))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	s.config["topic.prefix"], s.config["table.include.list"], s.config["slot.name"] = table, s.schema+"."+table, table
	s.config["schema.history.internal.kafka.topic"] = table + "-history"
	config, _ := json.Marshal(s.config)
	defer s.call(ctx, "DELETE", "/connectors/"+table, "")
	costs := map[string]cost{}
	for _, kind := range []string{"snapshot", "transaction"} {
		costs[kind], err = costOf(pid, func() (err error) {
			if kind == "snapshot" {
				err = s.create(ctx, "/connectors/"+table, string(config))
			} else {
				err = insert(n + 1)
			}
			for seen := int64(0); seen < n && err == nil; err = ctx.Err() {
				seen += int64(cl.PollFetches(ctx).NumRecords())
			}
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("%s of %s: %w", kind, table, err)
		}
	}
	return costs, nil
}
