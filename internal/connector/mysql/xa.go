package mysql

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// maxHeldBytes bounds the events of prepared transactions that a task keeps in memory.
const maxHeldBytes = 4 << 20

// maxCommitting is more than a server has sessions that commit at once.
const maxCommitting = 1 << 13

// heldEventBytes is what an event takes besides its body.
const heldEventBytes = 96

// prepared is an XA transaction that the log has not decided yet.
//
// The log has its rows where it was prepared, and XA COMMIT in a later group. The task passes over the rows, and writes them
// as a part of that group. Their locks are held in between, so no other change to them can come first. The offset needs no
// trace of the transaction: a task that finds a commit whose rows it has not passed looks for them in the older log. That also
// covers those that were prepared when the snapshot began.
type prepared struct {
	start place
	// events has all its events, or is nil if they have to be read again. size is what they count against maxHeldBytes.
	events []binlog.Event
	size   int
}

// undecided has the prepared transactions by their ids.
type undecided struct {
	byID map[string]*prepared
	size int
	// open is the transaction that the log is within, if any, and openID its id once that is known.
	open   *prepared
	openID string
}

// step takes the next event of an XA transaction's group. It keeps the events as long as they all fit within a limit.
func (u *undecided) step(g *group, e binlog.Event, statement binlog.Statement, limit int) {
	if start := (place{e.File, g.start}); u.open == nil || u.open.start != start {
		u.open = &prepared{start: start, events: []binlog.Event{}}
	}
	if id, ok := bytes.CutPrefix(statement.SQL, []byte("XA END ")); ok {
		u.openID = string(id)
	}

	p := u.open
	if p.size += heldEventBytes + len(e.Body); p.events == nil || u.size+p.size > limit {
		p.events = nil
		p.size = 0
	} else {
		e.Body = bytes.Clone(e.Body)
		p.events = append(p.events, e)
	}

	if e.Type == binlog.XAPrepare {
		u.take(u.openID)
		u.byID[u.openID] = p
		u.size += p.size
		u.open = nil
	}
}

// take removes a transaction, and returns it or nil.
func (u *undecided) take(id string) *prepared {
	p := u.byID[id]
	if p != nil {
		delete(u.byID, id)
		u.size -= p.size
	}
	return p
}

// decision returns the id in XA COMMIT or XA ROLLBACK, as the servers log them, or else "".
func decision(statement binlog.Statement) (id string, commits bool) {
	if id, ok := bytes.CutPrefix(statement.SQL, []byte("XA COMMIT ")); ok {
		return string(id), true
	}
	if id, ok := bytes.CutPrefix(statement.SQL, []byte("XA ROLLBACK ")); ok {
		return string(id), false
	}
	return "", false
}

// replay passes the events of a prepared transaction to the decoder, within the group of its commit.
type replay struct {
	*prepared
	// commit is the event that ends that group.
	commit binlog.Event
	// group follows the replayed events, and dump reads them if they are not in memory.
	group group
	dump  *dump
}

// postpones reports whether the current group is an XA transaction whose rows wait for its commit. The rest of one that an
// offset points into is written at once, like its first part.
func (d *decoder) postpones() bool { return d.group.XA && d.position.isAtBoundary() }

// postpone takes an event of such a group.
func (d *decoder) postpone(ctx context.Context, e binlog.Event, statement binlog.Statement) error {
	d.undecided.step(&d.group, e, statement, maxHeldBytes)
	if e.Type != binlog.XAPrepare || !e.CommitsAtOnce() {
		return nil
	}

	return d.beginReplay(ctx, e, d.undecided.take(d.undecided.openID))
}

// decide takes XA COMMIT or XA ROLLBACK.
func (d *decoder) decide(ctx context.Context, e binlog.Event, id string, commits bool) (err error) {
	h := &d.position.history
	p := d.undecided.take(id)

	if i := slices.Index(h.Prepared, id); i >= 0 { // its rows are written
		if !commits {
			err = d.lose(e, debezium.TableName{}, "an XA transaction has rolled back changes that are in the topics")
		}
		if err == nil {
			h.Prepared = slices.Delete(h.Prepared, i, i+1)
		}
		return err
	}
	if !commits {
		return nil
	}
	if d.mariaDB {
		d.committing = append(d.committing[max(0, len(d.committing)+1-maxCommitting):], id)
	}

	if p == nil {
		if p, err = d.findPrepared(ctx, place{e.File, d.group.start}, id); err != nil {
			return err
		}
	}
	if p == nil {
		return d.lose(e, debezium.TableName{},
			"an XA transaction has committed, and the server no longer has the log with its rows")
	}
	return d.beginReplay(ctx, e, p)
}

// haveCommitted reports whether queries see the XA transactions that the task has read. MariaDB's position does not show that.
func (s *server) haveCommitted(ctx context.Context) (bool, error) {
	if len(s.committing) == 0 {
		return true, nil
	}

	const format, globalBytes, data = 0, 1, 3
	rows, err := query(ctx, s.db, "the prepared transactions", "XA RECOVER")
	if err != nil {
		return false, err
	}

	for _, row := range rows {
		n, _ := strconv.Atoi(row[globalBytes])
		n = min(max(n, 0), len(row[data]))
		if slices.Contains(s.committing, fmt.Sprintf("X'%x',X'%x',%s", row[data][:n], row[data][n:], row[format])) {
			return false, nil
		}
	}

	s.committing = nil
	return true, nil
}

// findPrepared searches the files before a place, the newest first. It keeps the other undecided transactions that it finds,
// and returns nil if the log lacks this one.
func (d *decoder) findPrepared(ctx context.Context, before place, id string) (*prepared, error) {
	files, _, err := d.logFiles(ctx)
	if err != nil {
		return nil, err
	}

	for _, file := range slices.Backward(files[:slices.Index(files, before.file)+1]) {
		found, err := d.scanPrepared(ctx, file, before)
		if err != nil {
			return nil, err
		}

		for other, p := range found {
			if d.undecided.byID[other] == nil {
				d.undecided.byID[other] = p
			}
		}
		if p := d.undecided.take(id); p != nil {
			return p, nil
		}
	}
	return nil, nil
}

// scanPrepared returns the transactions that a file leaves undecided before a place.
func (s *server) scanPrepared(ctx context.Context, file string, before place) (map[string]*prepared, error) {
	var g group
	found := undecided{byID: map[string]*prepared{}}
	err := s.scan(ctx, place{file, binlog.FirstPosition}, func(e binlog.Event) (bool, error) {
		if e.File != file || !(place{e.File, e.Start}).before(before) {
			return false, nil
		}

		statement, err := g.step(e)
		if id, _ := decision(statement); id != "" {
			found.take(id)
		} else if g.XA {
			found.step(&g, e, statement, 0)
		}

		if !g.open {
			g = group{}
		}
		return true, err
	})

	if errors.Is(err, io.EOF) || isTorn(err) {
		err = nil
	}
	return found.byID, err
}

// beginReplay keeps the group of a commit open for the events of its transaction.
func (d *decoder) beginReplay(ctx context.Context, commit binlog.Event, p *prepared) (err error) {
	commit.Body = nil
	r := &replay{prepared: p, commit: commit}
	if p.events == nil {
		if r.dump, err = d.openDump(ctx, p.start, 0); err != nil {
			return err
		}
	}

	d.replay = r
	d.group.open = true
	d.group.Explicit = true
	return nil
}

// replayEvent decodes the next event of the replay. Offsets count it from the transaction's own start.
func (d *decoder) replayEvent(ctx context.Context, b *debezium.Batch) error {
	r := d.replay
	e, err := r.next(ctx)
	if err != nil || e.Type == binlog.None {
		return err
	}

	statement, err := r.group.step(e)
	if err != nil {
		return err
	}

	if e.Type != binlog.XAPrepare {
		d.group.index = r.group.index
		return d.decodeEvent(ctx, e, statement, b)
	}

	d.endReplay()
	d.group.open = false
	return d.commit(r.commit, b)
}

func (d *decoder) endReplay() {
	if d.replay != nil && d.replay.dump != nil {
		d.replay.dump.close()
	}
	d.replay = nil
}

// next returns an event of the type None if there is none yet.
func (r *replay) next(ctx context.Context) (binlog.Event, error) {
	if r.dump == nil {
		e := r.events[0]
		r.events = r.events[1:]
		return e, nil
	}

	e, err := r.dump.next(ctx, time.Second)
	if (place{e.File, e.Start}).before(r.start) || e.Type == binlog.FormatDescription {
		return binlog.Event{}, err
	}
	return e, err
}
