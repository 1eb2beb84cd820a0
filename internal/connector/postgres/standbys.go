package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/klamm/klamm/internal/connector/database"
)

// standbyLooks is how often a task looks at the standbys within its timeout for silence.
const standbyLooks = 8

// laggard is the slot in synchronized_standby_slots that is furthest behind.
type laggard struct {
	Slot string
	// Confirmed is 0 if the slot does not exist, or has never been used.
	Confirmed pglogrepl.LSN
}

// standbyWatch shows a stall while a standby holds the capture back. A failover slot sends only what the standbys in
// synchronized_standby_slots have confirmed. The server goes on answering meanwhile, so it does not count as silent.
type standbyWatch struct {
	stall database.Stall
	// last has not moved since a time. It is zero if no standby was behind.
	last        laggard
	since, next time.Time
}

func (w *standbyWatch) look(ctx context.Context, s *server) error {
	if s.version < 17_00_00 || time.Now().Before(w.next) {
		return nil
	}
	timeout := database.SilenceTimeout(s.Config)
	w.next = time.Now().Add(timeout / standbyLooks)

	found, err := query[laggard](ctx, s.conn, "the slots of the standbys", `
		SELECT name, coalesce(restart_lsn, '0/0')::text
		FROM regexp_split_to_table(lower(current_setting('synchronized_standby_slots')), '[\s,"]+') name
			LEFT JOIN pg_replication_slots ON slot_name = name
		WHERE name <> '' AND EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = $1 AND failover)
			AND CASE WHEN NOT pg_is_in_recovery() THEN coalesce(restart_lsn, '0/0') < pg_current_wal_flush_lsn() END
		ORDER BY restart_lsn NULLS FIRST, name LIMIT 1`, s.Config.String(keySlot))
	if err != nil {
		return err
	}

	var behind laggard
	if len(found) > 0 {
		behind = found[0]
	}
	w.note(behind, timeout)
	return nil
}

// note takes the result of a look. Under load, a standby is always a little behind, so only one that does not move counts.
func (w *standbyWatch) note(behind laggard, timeout time.Duration) {
	if behind != w.last {
		w.last = behind
		w.since = time.Now()
	}

	if behind.Slot == "" || time.Since(w.since) < timeout {
		w.stall.Set("")
		return
	}

	w.stall.Set(fmt.Sprintf("the server holds changes back, because the standby with the slot %s has confirmed nothing "+
		"for over %v; start that standby, or remove its slot from synchronized_standby_slots", behind.Slot, timeout))
}
