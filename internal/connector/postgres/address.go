package postgres

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
)

// addressTimeout limits how long checkAddress keeps the task from reading the log.
const addressTimeout = 5 * time.Second

// checkAddress returns an outage once the connector's address leads to another primary. After a failover, the old one may
// go on answering, with a log in which nothing happens any more.
func (t *task) checkAddress(ctx context.Context) error {
	if time.Since(t.addressChecked) < database.SilenceTimeout(t.Config) {
		return nil
	}
	t.addressChecked = time.Now()

	ctx, cancel := context.WithTimeout(ctx, addressTimeout)
	defer cancel()

	// A server that cannot be reached or has no room is no reason to leave the one that works.
	conn, err := pgx.ConnectConfig(ctx, t.config)
	if err != nil {
		return nil
	}
	defer hangUp(conn.PgConn())

	var moved bool
	err = conn.QueryRow(ctx, "SELECT NOT pg_is_in_recovery() AND pg_postmaster_start_time()::text <> $1", t.started).Scan(&moved)
	if err == nil && moved {
		return connect.Retriable(errors.New("the address now leads to another primary"))
	}
	return nil
}
