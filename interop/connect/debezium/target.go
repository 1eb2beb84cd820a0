//go:build unix

package main

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// target is a MariaDB server, and the JDBC sink that fills its table items.
type target struct {
	*server
	worker *launcher.Process
}

// startTarget returns a target that the caller must stop, also after an error.
func (r *rig) startTarget(ctx context.Context, topic string) (t *target, err error) {
	t = &target{worker: &launcher.Process{}}
	if t.server, err = r.startServer(ctx, "mariadb", "target"); err != nil {
		return t, err
	}
	t.worker, err = r.run("sink", []string{
		"name=sink", "connector.class=JdbcSink", "topics=" + topic, "table.name.format=items",
		fmt.Sprintf("connection.url=jdbc:mariadb://127.0.0.1:%d/klamm?user=klamm&password=klamm-test", t.port),
		"insert.mode=upsert", "pk.mode=record_key", "delete.enabled=true", "auto.create=true",
		"consumer.override.session.timeout.ms=6000", "consumer.override.heartbeat.interval.ms=1000",
	})
	return t, err
}

func (t *target) stop() {
	t.worker.Kill()
	t.Kill()
}

// compare checks that the tables are equal once the row last has arrived.
func (t *target) compare(ctx context.Context, source *server, last int) error {
	if _, err := t.await(ctx, "SELECT max(id) FROM items", last); err != nil {
		return err
	}
	got, gotErr := t.digest(ctx)
	want, wantErr := source.digest(ctx)
	if err := errors.Join(gotErr, wantErr); err != nil || got == want {
		return err
	}
	return fmt.Errorf("the target has %s, and the source %s", got, want)
}

func (s *server) digest(ctx context.Context) (string, error) {
	hash, count := sha256.New(), 0
	err := s.with(ctx, "klamm", func(conn *sql.Conn) error {
		rows, err := conn.QueryContext(ctx, "SELECT concat(id, ' ', n) FROM items ORDER BY id")
		if err != nil {
			return err
		}
		defer rows.Close()
		for ; rows.Next(); count++ {
			var line string
			if err := rows.Scan(&line); err != nil {
				return err
			}
			fmt.Fprintln(hash, line)
		}
		return rows.Err()
	})
	return fmt.Sprintf("%d rows with the hash %x", count, hash.Sum(nil)), err
}
