package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// closeTimeout limits the goodbye to a server that does not answer.
const closeTimeout = 2 * time.Second

// lockTimeout limits, in SQL, how long a statement keeps the task from reading the log.
const lockTimeout = "'500ms'"

// server is the captured database, and a connection for short queries.
type server struct {
	connect.Env
	conn   *pgx.Conn
	events *debezium.Events
	name   string
	// config is for further connections, and version is the server's, as in 15_00_04.
	config  *pgx.ConnConfig
	version int
	// started is when the server has started, which tells it from the others of its cluster.
	started string
	// streamed has the transactions that the task has read from the log, and that queries may not see yet.
	streamed streamed
	warned   map[string]bool
	// unpublished has the tables that pass the filters and that the log lacks. A copy of their rows would go stale.
	unpublished map[uint32]bool
}

func openServer(ctx context.Context, env connect.Env) (*server, error) {
	events, err := flavor().NewEvents(env)
	if err != nil {
		return nil, err
	}
	parameters := url.Values{}
	for name, value := range env.Config.Prefixed("database.") {
		if value != "" {
			parameters.Set(name, value)
		}
	}
	s := &server{Env: env, events: events, name: env.Config.String(keyDatabase), warned: map[string]bool{}}
	host := net.JoinHostPort(env.Config.String(debezium.KeyHostname), env.Config.String(debezium.KeyPort))
	u := &url.URL{Host: host, Path: "/" + s.name, RawQuery: parameters.Encode()}
	user, password := env.Config.String(debezium.KeyUser), env.Config.String(debezium.KeyPassword)
	config, err := database.PostgresConfig(env, u, security(env.Config), user, password)
	if err != nil {
		return nil, err
	}
	// The snapshot and the log must spell values alike. Row security must refuse a query, and not hide rows from it.
	maps.Copy(config.RuntimeParams, map[string]string{
		"client_encoding": "UTF8", "intervalstyle": "iso_8601", "bytea_output": "hex", "extra_float_digits": "3", "lc_monetary": "C",
		"standard_conforming_strings": "on", "row_security": "off",
	})
	if s.conn, err = pgx.ConnectConfig(ctx, config); err != nil {
		return nil, wrapConnect("connect to PostgreSQL at "+host, err)
	}
	s.config = config
	if err := s.turnOffTimeouts(ctx); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// turnOffTimeouts keeps the limits that are meant for applications from ending a long snapshot. A server refuses a connection
// with a parameter that it does not know, so the first connection finds out which it has.
func (s *server) turnOffTimeouts(ctx context.Context) error {
	var known []string
	err := s.conn.QueryRow(ctx, `
		SELECT current_setting('server_version_num')::int, pg_postmaster_start_time()::text,
			array_agg(name::text) FILTER (WHERE set_config(name, '0', false) = '0')
		FROM pg_settings WHERE name = ANY ($1)`, []string{
		"statement_timeout", "lock_timeout", "transaction_timeout", "idle_in_transaction_session_timeout", "idle_session_timeout",
	}).Scan(&s.version, &s.started, &known)

	for _, name := range known {
		s.config.RuntimeParams[name] = "0"
	}
	return wrap("turn off the server's timeouts", err)
}

// withLockTimeout runs f, whose statements then fail if they wait long for a lock.
func (s *server) withLockTimeout(ctx context.Context, f func() error) error {
	set := func(value string) error {
		return wrap("set lock_timeout", s.conn.PgConn().Exec(ctx, "SET lock_timeout = "+value).Close())
	}

	if err := set(lockTimeout); err != nil {
		return err
	}
	err := f()
	return cmp.Or(set("0"), err)
}

func isLockTimeout(err error) bool {
	const lockNotAvailable = "55P03"
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	return ok && refusal.Code == lockNotAvailable
}

// warnOnce logs a warning and shows it in the status, unless this task has already. It is for what the next task finds again.
func (s *server) warnOnce(message string, attributes ...any) {
	if id := fmt.Sprint(attributes...); !s.warned[id] {
		s.warned[id] = true
		s.Warn(message, attributes...)
	}
}

func (s *server) close() { hangUp(s.conn.PgConn()) }

// openReplication opens a connection for replication commands.
func (s *server) openReplication(ctx context.Context) (*pgconn.PgConn, error) {
	config := s.config.Copy()
	config.RuntimeParams["replication"] = "database"
	conn, err := pgconn.ConnectConfig(ctx, &config.Config)
	return conn, wrapConnect("connect for replication, which needs a user with the attribute REPLICATION", err)
}

func hangUp(conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = conn.Close(ctx)
}

// wrap says what has failed in the driver, and marks an outage as retriable. It returns nil for nil.
func wrap(action string, err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("%s: %w", action, err)
	// A slot stays in use until the server notices that the previous task is gone.
	const objectInUse = "55006"
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.Code == objectInUse {
		return connect.Retriable(fmt.Errorf("%w; %s", err, ownSlot))
	}
	if database.IsPostgresOutage(err) {
		return connect.Retriable(err)
	}
	return err
}

// wrapConnect is wrap for an attempt to connect.
func wrapConnect(action string, err error) error {
	return wrap(action, database.ExplainConnect(err, debezium.KeyUser, debezium.KeyPassword))
}

// query returns the rows of a query as structs, whose exported fields are in the order of the columns.
func query[T any](ctx context.Context, conn *pgx.Conn, what, sql string, args ...any) ([]T, error) {
	rows, _ := conn.Query(ctx, sql, args...)
	all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[T])
	return all, wrap("read "+what, err)
}

func quote(names ...string) string { return pgx.Identifier(names).Sanitize() }
