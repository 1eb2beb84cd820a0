//go:build unix

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/jackc/pgx/v5"

	"github.com/klamm/klamm/internal/testing/launcher"
	"github.com/klamm/klamm/interop/broker/platform/business"
)

// The login that interop/internal/databases creates. The database has the user's name.
const (
	databaseUser     = "klamm"
	databasePassword = "klamm-test"
)

// database is the shop's PostgreSQL server. It has the table orders, and gets the table totals. It outlives every cluster.
type database struct {
	launcher.Process
	dir  string
	port int
}

// startDatabase returns once the table of orders exists. The caller must call close, also after an error.
func startDatabase(ctx context.Context, logs string, port int) (*database, error) {
	// The server runs as another user, who cannot enter the suite's directory.
	dir, err := os.MkdirTemp("", "klamm-platform-postgres-")
	d := &database{dir: dir, port: port}
	if err != nil {
		return d, err
	}

	d.Args = []string{"interop/internal/databases", "run", "postgres", dir, fmt.Sprint(port)}
	d.Log = filepath.Join(logs, "postgres.log")
	if err := d.Start(); err != nil {
		return d, err
	}

	const orders = `CREATE TABLE IF NOT EXISTS orders (
		id bigint PRIMARY KEY, customer text NOT NULL, delay_ms bigint NOT NULL, cents bigint NOT NULL)`
	return d, launcher.Retry(ctx, func() error { return d.exec(ctx, orders) })
}

// close needs all connections to have ended.
func (d *database) close() {
	d.Stop()
	_ = os.RemoveAll(d.dir)
}

func (d *database) connect(ctx context.Context) (*pgx.Conn, error) {
	return pgx.Connect(ctx, fmt.Sprintf("postgres://%s:%s@127.0.0.1:%d/%[1]s?sslmode=disable", databaseUser,
		databasePassword, d.port))
}

func (d *database) exec(ctx context.Context, statement string, args ...any) error {
	conn, err := d.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)

	_, err = conn.Exec(ctx, statement, args...)
	return err
}

// totals returns the table that the sink writes.
func (d *database) totals(ctx context.Context) (map[string]business.Balance, error) {
	conn, err := d.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)

	var customer string
	var balance business.Balance
	totals := map[string]business.Balance{}
	rows, _ := conn.Query(ctx, `SELECT customer, "ORDERS", "CENTS" FROM totals`) // ForEachRow returns its error
	_, err = pgx.ForEachRow(rows, []any{&customer, &balance.Orders, &balance.Cents}, func() error {
		totals[customer] = balance
		return nil
	})

	return totals, err
}
