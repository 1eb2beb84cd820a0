package postgres

import (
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

// server is the captured database, and a connection for short queries.
type server struct {
	connect.Env
	conn   *pgx.Conn
	events *debezium.Events
	name   string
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
	s := &server{Env: env, events: events, name: env.Config.String(keyDatabase)}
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
		"standard_conforming_strings": "on", "row_security": "off", "statement_timeout": "0", "idle_in_transaction_session_timeout": "0",
	})
	if s.conn, err = pgx.ConnectConfig(ctx, config); err != nil {
		return nil, wrapConnect("connect to PostgreSQL at "+host, err)
	}
	return s, nil
}

func (s *server) close() { hangUp(s.conn.PgConn()) }

// openReplication opens a connection for replication commands.
func (s *server) openReplication(ctx context.Context) (*pgconn.PgConn, error) {
	config := s.conn.Config()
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
