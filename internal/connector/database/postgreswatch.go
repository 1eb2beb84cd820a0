package database

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/klamm/klamm/connect"
)

// postgresMarked selects the pid of the session with a mark. The view pg_locks splits a key in two.
const postgresMarked = `SELECT pid FROM pg_locks
	WHERE locktype = 'advisory' AND granted AND objsubid = 1 AND (classid::bigint << 32 | objid::bigint) = %d`

// asLoginUser begins a query about the user's sessions. A role that the user's settings choose may neither see nor end them.
const asLoginUser = "SET LOCAL ROLE NONE; "

// postgresActivity has a row if the server works for one of the user's sessions that meet a condition. The row names a
// transaction that the session waits for, or is NULL. A session that waits for its client, or for more of the log to send, does
// not count. One whose details are hidden does.
const postgresActivity = `SELECT coalesce(
		(SELECT format('the prepared transaction %%L', gid) FROM pg_prepared_xacts
			JOIN pg_locks l ON transactionid = transaction WHERE l.pid = a.pid AND NOT granted LIMIT 1),
		(SELECT format('the transaction of process %%s (user %%s)', pid, usename) FROM pg_stat_activity
			WHERE pid = ANY (pg_blocking_pids(a.pid)) ORDER BY xact_start, pid LIMIT 1),
		CASE WHEN 0 = ANY (pg_blocking_pids(a.pid)) THEN 'a prepared transaction' END)
	FROM pg_stat_activity a
	WHERE usename = session_user AND coalesce(wait_event_type, '') NOT IN ('Client', 'Activity') AND %s LIMIT 1`

// watchPostgres puts the connections of a configuration under a silenceWatch.
func watchPostgres(config *pgx.ConnConfig, env connect.Env) {
	watch := silenceWatch{
		timeout:  SilenceTimeout(env.Config),
		login:    login{address: fmt.Sprint(config.Host, ":", config.Port, "/", config.Database), user: config.User},
		stall:    env.Stall,
		activity: askPostgres(config.Copy()),
	}

	config.DialFunc = watch.wrap(config.DialFunc)
	config.AfterConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		socket := conn.Conn()
		if secured, ok := socket.(*tls.Conn); ok {
			socket = secured.NetConn()
		}
		return socket.(*watchedSocket).beginSession(ctx, postgresMarker{conn})
	}
}

// askPostgres returns a silenceWatch.activity.
func askPostgres(template *pgx.ConnConfig) func(context.Context, dialFunc, mark, time.Duration) string {
	const anyOld = "pid <> pg_backend_pid() AND coalesce(query_start <= now() - interval '%d milliseconds', true)"

	return func(ctx context.Context, dial dialFunc, m mark, age time.Duration) string {
		config := template.Copy()
		config.DialFunc = dial

		condition := fmt.Sprintf("pid IN ("+postgresMarked+")", m)
		if m == noMark {
			condition = fmt.Sprintf(anyOld, age.Milliseconds())
		}

		var row [][]byte
		conn, err := pgconn.ConnectConfig(ctx, &config.Config)
		if err == nil {
			defer conn.Close(ctx)
			row, err = firstRow(ctx, conn, asLoginUser+fmt.Sprintf(postgresActivity, condition))
		}

		switch {
		case isPostgresRefusal(err): // a server that has no room for the question is alive
			return refusesToSay
		case row == nil:
			return ""
		case m == noMark:
			return runsAny
		case row[0] == nil:
			return runsStatement
		}
		return fmt.Sprintf("waits for %s to end", row[0])
	}
}

// postgresMarker is a marker.
type postgresMarker struct{ conn *pgconn.PgConn }

// take leaves a session behind a pooler alone, because the next statement may get another one. A pooler gives itself away by
// making up the pid at the login.
func (p postgresMarker) take(ctx context.Context, m mark) (bool, error) {
	const query = "SELECT 1 WHERE CASE WHEN pg_backend_pid() = %d THEN pg_try_advisory_lock(%d) END"

	row, err := firstRow(ctx, p.conn, fmt.Sprintf(query, p.conn.PID(), m))
	return row != nil, p.unlessRefused(err)
}

func (p postgresMarker) end(ctx context.Context, m mark) error {
	const query = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
		WHERE usename = session_user AND pid IN (` + postgresMarked + ")"

	_, err := firstRow(ctx, p.conn, asLoginUser+fmt.Sprintf(query, m))
	return p.unlessRefused(err)
}

func (p postgresMarker) unlessRefused(err error) error {
	if isPostgresRefusal(err) && !p.conn.IsClosed() {
		return nil
	}
	return err
}

func isPostgresRefusal(err error) bool {
	_, refused := errors.AsType[*pgconn.PgError](err)
	return refused
}

// firstRow returns the first row of some statements, or nil. It uses the simple protocol, as a replication connection must.
func firstRow(ctx context.Context, conn *pgconn.PgConn, statements string) ([][]byte, error) {
	results, err := conn.Exec(ctx, statements).ReadAll()
	for _, result := range results {
		if len(result.Rows) > 0 {
			return result.Rows[0], err
		}
	}
	return nil, err
}
