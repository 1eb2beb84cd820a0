package database

import (
	"context"
	"database/sql"
	"strconv"
)

// postgresHistory needs no rights. Most of its functions fail on a standby, and txid_status fails for a transaction that has
// not begun. A transaction from the snapshot's xmax on has not ended.
const postgresHistory = `SELECT (SELECT system_identifier::text FROM pg_control_system()),
		CASE WHEN NOT standby THEN left(pg_walfile_name(pg_current_wal_insert_lsn()), 8) ELSE '0' END,
		CASE WHEN NOT standby THEN (pg_current_wal_insert_lsn() - '0/0')::bigint ELSE 0 END,
		CASE WHEN NOT standby THEN (pg_current_wal_flush_lsn() - '0/0')::bigint ELSE 0 END,
		coalesce((pg_last_wal_replay_lsn() - '0/0')::bigint, 0),
		coalesce(txid_current_if_assigned(), 0),
		CASE WHEN standby OR $1::bigint = 0 THEN NULL
			WHEN $1 >= txid_snapshot_xmax(txid_current_snapshot()) THEN 'missing' ELSE txid_status($1) END,
		current_setting('synchronous_standby_names') <> ''
	FROM pg_is_in_recovery() standby`

// postgresLog is the state of a server's log.
type postgresLog struct {
	system   string
	timeline uint32 // zero on a standby
	// inserted is the end of the log, and flushed the end of the part that survives a crash.
	inserted, flushed uint64
	// replayed is where recovery has ended, so no earlier timeline goes beyond it. It is zero after a clean restart.
	replayed uint64
	// status is what has become of the mark's transaction. It is null for one that is very old.
	status sql.NullString
}

func readPostgresHistory(ctx context.Context, q RowQuerier, mark Mark) (r Finding, err error) {
	var log postgresLog
	var timeline string
	var own int64
	row := q.QueryRowContext(ctx, postgresHistory, mark.XID)
	err = row.Scan(&log.system, &timeline, &log.inserted, &log.flushed, &log.replayed, &own, &log.status, &r.Synchronous)
	if err != nil {
		return r, err
	}

	number, err := strconv.ParseUint(timeline, 16, 32)
	if err != nil {
		return r, err
	}
	log.timeline = uint32(number)

	r.Now = Mark{System: log.system, Timeline: log.timeline, LSN: log.flushed}
	switch {
	case log.timeline == 0:
		r.Now.LSN = log.replayed
		r.Synchronous = false
	case own != 0:
		// A server that has the log up to here knows this transaction, so it cannot give its id to another.
		r.Now.LSN = log.inserted
		r.Now.XID = own
	}

	r.Lost = log.lacks(mark)
	return r, nil
}

// lacks reports whether the log certainly lacks a mark.
func (l postgresLog) lacks(m Mark) bool {
	switch {
	case l.system != m.System: // pg_upgrade begins another history, and loses nothing
		return false
	case l.timeline == 0: // a standby may still catch up
		return false
	case l.timeline == m.MissingOn, l.timeline < m.Timeline, l.inserted < m.LSN:
		return true
	case l.status.Valid && l.status.String != "committed":
		return true
	}

	wasPromoted := m.Timeline != 0 && m.Timeline < l.timeline
	return wasPromoted && l.replayed != 0 && l.replayed < m.LSN
}
