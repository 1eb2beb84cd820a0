//go:build unix

package main

import (
	"database/sql"
	"errors"
	"fmt"
	"time"
)

// pollWriter is a session of the application. It updates only the row with its id, so no writer waits for another.
type pollWriter struct {
	*sql.Conn
	id   int
	open bool
}

// overlapTransactions lets sessions in different time zones commit in another order than they have written.
func (t *pollTrial) overlapTransactions(mode string) error {
	t.config["mode"] = mode
	t.config["db.timezone"] = t.choose("UTC", "Asia/Tokyo", "GMT-3")
	digits := t.choose("(0)", "(6)")
	if err := t.create(t.by("timestamptz"+digits, "timestamp"+digits, "TIMESTAMP")); err != nil {
		return err
	}

	zones := []string{"+00:00", "+05:45", "-08:00"}
	if t.kind == "sqlite" {
		zones = zones[:1]
	}

	var writers []*pollWriter
	for i, zone := range zones {
		conn, err := t.db.Conn(t.ctx)
		if err != nil {
			return err
		}
		defer conn.Close()

		w := &pollWriter{Conn: conn, id: i + 1}
		writers = append(writers, w)
		setZone := t.by("SET TIME ZONE '"+zone+"'; ", "SET time_zone = '"+zone+"'; ", "")
		if _, err := w.ExecContext(t.ctx, setZone+t.insertNow()); err != nil {
			return err
		}
	}

	if err := t.startSource(t.choose("", "SELECT * FROM "+t.id)); err != nil {
		return err
	}
	if err := t.await("", t.compare); err != nil {
		return err
	}
	return t.writeInTurns(writers)
}

func (t *pollTrial) writeInTurns(writers []*pollWriter) error {
	for range 4 * t.steps {
		w := writers[t.rng.IntN(len(writers))]
		statement := t.nextStatement(w)
		if _, err := w.ExecContext(t.ctx, statement); err != nil {
			return fmt.Errorf("%s: %w", statement, err)
		}

		// Some transactions must outlast the second in which they have written.
		time.Sleep(time.Duration(2+t.rng.IntN(200)) * time.Millisecond)
		if t.rng.IntN(20) == 0 {
			if err := errors.Join(t.restart(), t.awaitStatus("RUNNING")); err != nil {
				return err
			}
		}
	}

	for _, w := range writers {
		if !w.open {
			continue
		}
		if _, err := w.ExecContext(t.ctx, "COMMIT"); err != nil {
			return err
		}
	}
	return nil
}

func (t *pollTrial) nextStatement(w *pollWriter) string {
	switch n := t.rng.IntN(8); {
	case !w.open && n < 3 && w.id != 2: // one writer always overtakes the others
		w.open = true
		return "BEGIN"
	case w.open && n == 0:
		w.open = false
		return t.choose("COMMIT", "COMMIT", "ROLLBACK")
	case n > 5 && t.config["mode"] != "incrementing":
		return fmt.Sprintf("UPDATE %s SET version = version + 1, at = %s WHERE id = %d", t.id, t.now(), w.id)
	}
	return t.insertNow()
}

func (t *pollTrial) now() string { return t.by("now()", "NOW(6)", "datetime('now', 'subsec')") }

func (t *pollTrial) insertNow() string {
	return "INSERT INTO " + t.id + " (at) VALUES (" + t.now() + ")"
}
