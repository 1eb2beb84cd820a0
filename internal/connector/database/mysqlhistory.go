package database

import (
	"context"
	"strings"

	"github.com/klamm/klamm/internal/connector/binlog"
)

// readMySQLHistory finds no mark unless the server has GTIDs. It lists a transaction only once that is visible.
func readMySQLHistory(ctx context.Context, q RowQuerier, mark Mark) (Finding, error) {
	const query = "SELECT @@global.gtid_executed, @@global.read_only"

	var executed string
	var readOnly bool
	if err := q.QueryRowContext(ctx, query).Scan(&executed, &readOnly); err != nil {
		return Finding{}, err
	}

	has, err := binlog.ParseGTIDSet(executed)
	if err != nil {
		return Finding{}, err
	}
	needs, err := binlog.ParseGTIDSet(mark.GTIDs)
	if err != nil {
		return Finding{}, err
	}

	// A server that was filled from a dump may have all rows, and know nothing of their origin.
	for source := range needs {
		if has[source] == nil {
			delete(needs, source)
		}
	}

	// A replica may still catch up.
	return Finding{Now: Mark{GTIDs: has.String()}, Lost: !readOnly && !has.Covers(needs)}, nil
}

// readMariaDBHistory compares the last GTID of each server, because a promoted replica uses the lost numbers again.
// A session that has written gets its own GTID, which is exact.
func readMariaDBHistory(ctx context.Context, q RowQuerier, mark Mark) (r Finding, err error) {
	const query = `SELECT @@server_id, COALESCE(NULLIF(@@last_gtid, ''), @@global.gtid_current_pos),
		CONCAT(@@global.gtid_binlog_state, ',', @@global.gtid_slave_pos),
		@@global.read_only NOT IN ('0', 'OFF'), @@global.rpl_semi_sync_master_enabled`

	var known string
	var readOnly bool
	if err := q.QueryRowContext(ctx, query).Scan(&r.Now.System, &r.Now.GTIDs, &known, &readOnly, &r.Synchronous); err != nil {
		return r, err
	}

	has, err := lastOfEachServer(known)
	if err != nil {
		return r, err
	}
	needs, err := lastOfEachServer(mark.GTIDs)
	if err != nil {
		return r, err
	}

	for server, needed := range needs {
		if last, knows := has[server]; knows && last < needed && !readOnly {
			r.Lost = true
		}
	}
	return r, nil
}

// lastOfEachServer returns the highest number for each domain and server in a list of MariaDB's GTIDs. Its keys have no number.
func lastOfEachServer(list string) (map[binlog.GTID]uint64, error) {
	last := map[binlog.GTID]uint64{}
	for text := range strings.FieldsSeq(strings.ReplaceAll(list, ",", " ")) {
		var g binlog.GTID
		if err := g.UnmarshalText([]byte(text)); err != nil {
			return nil, err
		}

		server := binlog.GTID{Source: g.Source, ServerID: g.ServerID}
		last[server] = max(last[server], g.Sequence)
	}
	return last, nil
}
