package database

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"hash/crc32"
	"regexp"
	"strings"
	"sync"
	"time"
)

// Transaction is a transaction or a statement of another session that may still commit rows.
type Transaction struct {
	// ID stays the same until it ends.
	ID string
	// Name lets an administrator find it.
	Name string
	// NotBefore is the earliest time that it can give to a row, or zero if that is unknown.
	NotBefore time.Time
	// MaxAge is the longest that it may have been running. It is zero unless a later one can have the same ID.
	MaxAge time.Duration
}

// Scope says which transactions matter.
type Scope struct {
	// Table is zero for a query, which may read any table.
	Table Table
	// From is the table or the query as it follows FROM, with an alias.
	From string
	// ByTime is set if rows are found by their timestamps.
	ByTime bool
}

// TransactionList returns the transactions of one kind that are open.
type TransactionList func(context.Context, *DB, Scope) ([]Transaction, error)

// TransactionLists returns the lists to wait for, one after the other. After that, each row is either visible, or
// has got its number and its time since the wait began. SQLite has none.
func (d *Dialect) TransactionLists() []TransactionList { return d.transactionLists }

// CheckTransactions returns the reason why a wait for the TransactionLists would not be enough, or nil. An outage is
// retriable.
func (db *DB) CheckTransactions(ctx context.Context, scope Scope) error {
	if db.findBlindSpot == nil {
		return nil
	}

	for _, list := range db.transactionLists {
		if _, err := list(ctx, db, scope); err != nil {
			return err
		}
	}

	reason, err := db.findBlindSpot(ctx, db, scope)
	if reason != "" {
		return errors.New(reason)
	}
	return db.Wrap("look for replication", err)
}

// HasUncommitted reports whether a query that counts rows finds more if it includes uncommitted ones. That needs no
// permission, but only MySQL shows such rows, and rows that leave the count meanwhile can hide them.
func (db *DB) HasUncommitted(ctx context.Context, query string, args []any) (bool, error) {
	if !db.readsUncommitted {
		return false, nil
	}

	// In the other order, a busy table could always seem to have some.
	var counts [2]int64
	for i, level := range []sql.IsolationLevel{sql.LevelReadCommitted, sql.LevelReadUncommitted} {
		tx, err := db.BeginTx(ctx, &sql.TxOptions{Isolation: level})
		if err == nil {
			err = errors.Join(tx.QueryRowContext(ctx, query, args...).Scan(&counts[i]), tx.Rollback())
		}
		if err != nil {
			return false, db.Wrap("look for uncommitted rows", err)
		}
	}
	return counts[1] > counts[0], nil
}

// postgresRelations finds the table $1.$2 with its partitions, unless it is a view, and the sequences of its columns.
const postgresRelations = `WITH RECURSIVE tables AS (
		SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
			WHERE n.nspname = $1 AND c.relname = $2 AND c.relkind IN ('r', 'p')
		UNION SELECT inhrelid FROM pg_inherits JOIN tables ON inhparent = tables.oid
	), sequences AS (
		SELECT seqrelid, seqcache FROM pg_sequence WHERE seqrelid IN (
			SELECT objid FROM pg_depend JOIN tables ON refobjid = tables.oid WHERE refclassid = 'pg_class'::regclass
			UNION SELECT refobjid FROM pg_depend JOIN pg_attrdef d ON objid = d.oid JOIN tables ON adrelid = tables.oid
				WHERE classid = 'pg_attrdef'::regclass)
	) `

// postgresTransactions uses the locks, which every user may see. A transaction locks a table or a sequence before it
// takes a number. But now() is the time at which it began, so by time, one that has only read so far counts too, unless
// it belongs to a program that is known to stay a reader. An advisory lock says nothing, because an idle session may hold one.
func postgresTransactions(ctx context.Context, db *DB, scope Scope) (open []Transaction, err error) {
	const query = postgresRelations + `, holders AS (
			SELECT virtualtransaction AS id, max(pid) AS pid, coalesce(bool_or(mode = 'RowExclusiveLock'
				AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
				AND (NOT EXISTS (SELECT FROM tables)
					OR relation IN (SELECT oid FROM tables UNION ALL SELECT seqrelid FROM sequences)
					OR NOT EXISTS (SELECT FROM sequences) AND relation IN (SELECT seqrelid FROM pg_sequence))), false) AS writes
			FROM pg_locks WHERE pid IS DISTINCT FROM pg_backend_pid() AND mode <> 'SIReadLock' AND locktype <> 'advisory'
			GROUP BY 1
		)
		SELECT id, coalesce('process ' || pid, 'a prepared transaction'), CASE WHEN NOT writes THEN xact_start END
		FROM holders LEFT JOIN pg_stat_activity a USING (pid)
		WHERE writes AND (a.pid IS NULL OR usesysid IS NOT NULL)
			OR $3 AND datname = current_database() AND usesysid IS NOT NULL
				AND query !~* '^\s*(vacuum|analyze|reindex|create\s+(unique\s+)?index)\M[^;]*;?\s*$'
				AND (backend_xid IS NOT NULL OR query = 'begin'
					OR application_name NOT IN ('pg_dump', '` + applicationName + `'))
		ORDER BY xact_start`

	err = db.each(ctx, query, []any{scope.Table.Schema, scope.Table.Name, scope.ByTime}, func(rows *sql.Rows) error {
		var t Transaction
		var began sql.NullTime
		err := rows.Scan(&t.ID, &t.Name, &began)
		t.NotBefore = began.Time
		open = append(open, t)
		return err
	})
	return open, db.Wrap("read pg_locks and pg_stat_activity", err)
}

var mysqlPatterns = sync.OnceValue(func() (p struct{ harmless, thread *regexp.Regexp }) {
	p.harmless = regexp.MustCompile(`(?is)^(?:[\s(]|/\*.*?\*/)*(?:select|show|alter|create|optimize|analyze|check)\b`)
	p.thread = regexp.MustCompile(`thread id (\d+)`)
	return p
})

// mysqlStatements lists the running statements that may write. NOW() is the time at which one began, although it may
// wait for a lock before InnoDB hears of it. The server's own threads do not count: some show a description in place of a
// statement for as long as they live, and those that replicate take no times or numbers of their own.
func mysqlStatements(ctx context.Context, db *DB, _ Scope) (open []Transaction, err error) {
	const query = `SELECT id, time, LEFT(info, 1000) FROM information_schema.processlist
		WHERE info IS NOT NULL AND id <> CONNECTION_ID()
			AND user <> 'system user' AND command NOT REGEXP '^(Daemon|Binlog Dump)'
		ORDER BY time DESC`

	err = db.each(ctx, query, nil, func(rows *sql.Rows) error {
		var id string
		var seconds int64
		var text []byte
		if err := rows.Scan(&id, &seconds, &text); err != nil || mysqlPatterns().harmless.Match(text) {
			return err
		}

		open = append(open, Transaction{
			ID:     fmt.Sprint(id, " ", crc32.ChecksumIEEE(text)),
			Name:   "connection " + id,
			MaxAge: time.Duration(max(seconds, 0)+1) * time.Second,
		})
		return nil
	})
	return open, db.Wrap("list the running statements", err)
}

// mysqlTransactions lists the transactions that have changed rows. The table innodb_trx would be easier to read, but
// it is a cache that stays stale for as long as anyone reads it ten times a second.
func mysqlTransactions(ctx context.Context, db *DB, _ Scope) ([]Transaction, error) {
	var engine, name, status string
	if err := db.QueryRowContext(ctx, "SHOW ENGINE INNODB STATUS").Scan(&engine, &name, &status); err != nil {
		return nil, db.Wrap("list the open transactions, which needs GRANT PROCESS", err)
	}
	return parseInnoDBStatus(status)
}

func parseInnoDBStatus(status string) (open []Transaction, err error) {
	_, list, found := strings.Cut(status, "\nLIST OF TRANSACTIONS FOR EACH SESSION:")
	if !found || strings.Contains(list, "\n... truncated...\n") || !strings.Contains(list, "\nFILE I/O\n") {
		return nil, errors.New("SHOW ENGINE INNODB STATUS does not list all open transactions")
	}

	for entry := range strings.SplitSeq(list, "\n---TRANSACTION ") {
		id, rest, _ := strings.Cut(entry, ",")
		if !strings.Contains(rest, "undo log entries") {
			continue
		}

		t := Transaction{ID: id, Name: "a prepared transaction"}
		if thread := mysqlPatterns().thread.FindStringSubmatch(rest); thread != nil {
			t.Name = "connection " + thread[1]
		}
		open = append(open, t)
	}
	return open, nil
}
