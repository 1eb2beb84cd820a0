package database

import (
	"context"
	"database/sql"
	sqldriver "database/sql/driver"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	driver "github.com/go-sql-driver/mysql"

	"github.com/klamm/klamm/connect"
)

// mysqlLock is the format of the name of a mark's lock.
const mysqlLock = "'klamm-connect-%d'"

// watchedMySQL is a connector whose connections are under a silenceWatch.
type watchedMySQL struct {
	sqldriver.Connector
	config *driver.Config
	watch  silenceWatch
}

// MySQLConnector returns a connector whose connections end if the server is silent for longer than the task's [SilenceTimeout].
func MySQLConnector(config *driver.Config, env connect.Env) (sqldriver.Connector, error) {
	watch := silenceWatch{
		timeout:  SilenceTimeout(env.Config),
		login:    login{address: config.Addr, user: config.User},
		stall:    env.Stall,
		activity: askMySQL(config),
	}

	plain, err := driver.NewConnector(config)
	return watchedMySQL{Connector: plain, config: config, watch: watch}, err
}

// Connect implements driver.Connector.
func (w watchedMySQL) Connect(ctx context.Context) (sqldriver.Conn, error) {
	var socket net.Conn
	config := w.config.Clone()
	config.DialFunc = func(ctx context.Context, network, address string) (_ net.Conn, err error) {
		socket, err = w.watch.wrap(new(net.Dialer).DialContext)(ctx, network, address)
		return socket, err
	}

	connector, err := driver.NewConnector(config)
	if err != nil {
		return nil, err
	}
	conn, err := connector.Connect(ctx)
	if err != nil {
		return nil, err
	}

	if err := socket.(*watchedSocket).beginSession(ctx, mysqlMarker{conn.(sqldriver.QueryerContext)}); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// askMySQL returns a silenceWatch.activity. A session that waits for its client, or sends the log, does not count.
func askMySQL(template *driver.Config) func(context.Context, dialFunc, mark, time.Duration) string {
	const query = `SELECT COALESCE(state, '') FROM information_schema.processlist WHERE command IN ('Query', 'Execute', 'Prepare')
		AND COALESCE(state, '') NOT IN ('Writing to net', 'Sending to client') AND `
	const anyOld = "user = SUBSTRING_INDEX(USER(), '@', 1) AND id <> CONNECTION_ID() AND time >= %d"

	return func(ctx context.Context, dial dialFunc, m mark, age time.Duration) string {
		config := template.Clone()
		config.DialFunc = dial

		condition := fmt.Sprintf("id = IS_USED_LOCK("+mysqlLock+")", m)
		if m == noMark {
			condition = fmt.Sprintf(anyOld, age/time.Second)
		}

		var state string
		connector, err := driver.NewConnector(config)
		if err == nil {
			db := sql.OpenDB(connector)
			defer db.Close()
			err = db.QueryRowContext(ctx, query+condition).Scan(&state)
		}

		switch {
		case isMySQLRefusal(err): // a server that has no room for the question is alive
			return refusesToSay
		case err != nil:
			return ""
		case m == noMark:
			return runsAny
		case strings.HasPrefix(state, "Waiting"):
			return "is w" + state[1:]
		}
		return runsStatement
	}
}

// mysqlMarker is a marker. A proxy that shares sessions keeps one for a client that holds a lock.
type mysqlMarker struct{ conn sqldriver.QueryerContext }

func (s mysqlMarker) take(ctx context.Context, m mark) (bool, error) {
	return s.hasRow(ctx, "SELECT 1 FROM DUAL WHERE GET_LOCK("+mysqlLock+", 0)", m)
}

func (s mysqlMarker) end(ctx context.Context, m mark) error {
	exists, err := s.hasRow(ctx, "SELECT 1 FROM DUAL WHERE IS_USED_LOCK("+mysqlLock+")", m)
	if !exists {
		return err
	}

	// A proxy would take a plain number for one of its own clients.
	_, err = s.hasRow(ctx, "KILL IS_USED_LOCK("+mysqlLock+")", m)
	return err
}

// hasRow runs a statement about a mark. One that the server refuses has no row.
func (s mysqlMarker) hasRow(ctx context.Context, format string, m mark) (bool, error) {
	rows, err := s.conn.QueryContext(ctx, fmt.Sprintf(format, m), nil)
	if isMySQLRefusal(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}

	found := rows.Next(make([]sqldriver.Value, len(rows.Columns()))) == nil
	return found, rows.Close()
}

func isMySQLRefusal(err error) bool {
	_, refused := errors.AsType[*driver.MySQLError](err)
	return refused
}
