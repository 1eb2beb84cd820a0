package debezium

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
)

// chunkPause is how long the task waits for the log before it looks at a chunk again.
const chunkPause = 20 * time.Millisecond

// Incremental copies tables in chunks while the task follows the log, as signals ask for it. It writes nothing to the database.
//
// After each read of the log, a task calls Observe and then Copy with the batch, and passes its offset through AddToOffset.
// A chunk is at least as new as everything that the task has read from the log, and is written only once the log has passed it,
// without the rows that have changed meanwhile. So no event takes a row back to an older state.
type Incremental struct {
	backlog
	env         connect.SourceEnv
	reader      ChunkReader
	partition   map[string]any
	events      *Events
	differences *Differences
	// signalTopics are the topics of the signal tables.
	signalTopics []string

	window *window // nil unless a chunk waits for the log
	limit  int
	total  int64
	// requests counts the start of the task and each table that is asked for. The log has passed the first settled of them.
	requests, settled int
	// delayed is set while the reader cannot read the next chunk, and dirty while the offset lacks a change of the backlog.
	delayed, dirty bool
	// isUnsaved keeps a request from failing before its offset is committed, so that the next task reports the same loss.
	isUnsaved bool
	shown     connect.Progress
}

// NewIncremental continues the snapshots in an offset, which may be nil.
func NewIncremental(env connect.SourceEnv, events *Events, reader ChunkReader, offset map[string]any) (*Incremental, error) {
	b, err := parseBacklog(offset)
	if err != nil {
		return nil, err
	}

	if err := events.Differences.restore(offset); err != nil {
		return nil, err
	}

	n := &Incremental{
		backlog:     b,
		env:         env,
		reader:      reader,
		partition:   events.Partition,
		events:      events,
		differences: &events.Differences,
		requests:    1,
		limit:       int(env.Config.Int(keyChunkSize)),
	}
	for _, c := range n.tables {
		events.note(connect.TableReloading, c.table(), time.Now(), "")
	}

	for _, name := range SignalTables(env.Config) {
		if events.Skips(Create) {
			return nil, fmt.Errorf("%s has c, so inserts into the signal table would be ignored; remove it or %s",
				keySkipped, KeySignalTable)
		}

		table, err := events.NewTable(name, nil, nil)
		if err != nil {
			return nil, err
		}
		n.signalTopics = append(n.signalTopics, table.topic)
	}
	return n, nil
}

// AddToOffset adds the state of the incremental snapshots and the [Differences] to an offset, and returns it.
func (n *Incremental) AddToOffset(offset map[string]any) map[string]any {
	n.addToOffset(offset)
	n.differences.addToOffset(offset)
	return offset
}

// MaxWait returns how long the next read of the log may wait for a first change. That read should also end once Ready is true.
func (n *Incremental) MaxWait() time.Duration {
	if len(n.tables) > 0 && !n.Paused {
		return chunkPause
	}
	return n.env.Config.Millis(keySignalInterval)
}

// Waiting reports whether a chunk waits for the log.
func (n *Incremental) Waiting() bool { return n.window != nil && !n.window.Passed() }

// Ready reports whether the log has passed a chunk, which Copy would now write.
func (n *Incremental) Ready() bool { return n.window != nil && n.window.Passed() }

// Copies reports whether a table is being copied or waits for that.
func (n *Incremental) Copies(table TableName) bool {
	return slices.ContainsFunc(n.tables, func(c collection) bool { return c.table() == table })
}

// Request asks for a snapshot of the rows that pass a filter, because the log may lack them. The task stops if it fails.
func (n *Incremental) Request(table TableName, filter string) {
	n.env.Logger.Info("copies a table that may have rows that the log lacks", "event", "connect_snapshot_needed", "table",
		table.String())

	c := newCollection(table, filter, "")
	c.Needed = time.Now().UTC().Format(time.RFC3339Nano)
	n.isUnsaved = true
	n.add(c)
}

// Observe looks at the records that the task has just read from the log, and follows the signals that have arrived.
func (n *Incremental) Observe(ctx context.Context, b *Batch) error {
	if err := n.observeLog(ctx, b.Records); err != nil {
		return err
	}

	if n.env.Signals != nil {
		texts, err := n.env.Signals()
		if err != nil {
			return err
		}
		for _, text := range texts {
			s, err := parseSignal(text)
			if err := n.handle(ctx, s, err); err != nil {
				return err
			}
		}
	}

	n.differences.showRestored()
	n.commit(b)
	return nil
}

// Copy adds a chunk to the batch if the log has passed it, and reads the next. Do not call it during the initial snapshot.
func (n *Incremental) Copy(ctx context.Context, b *Batch) error {
	if n.Ready() {
		n.release(b)
	}

	if n.window == nil && len(n.tables) > 0 && !n.Paused && !n.isUnsaved {
		first := n.tables[0]
		beginsCopy := first.Filter == "" && n.Cursor.After == nil
		if beginsCopy {
			n.events.forgetDropped()
		}

		began, events := time.Now(), len(n.events.copyEvents.events)
		chunk, err := n.reader.ReadChunk(ctx, first.request(n.Cursor, n.limit))
		n.delayed = chunk == nil && err == nil
		switch {
		case connect.IsRetriable(err) || IsStop(err) || err != nil && ctx.Err() != nil:
			return err
		case err != nil:
			if err := n.abandon(ctx, err, began); err != nil {
				return err
			}
		case chunk != nil:
			if beginsCopy {
				n.events.beginCopy(first.table(), began, events)
			}

			n.window = newWindow(chunk)
			n.window.requests = n.requests
			n.window.topic = topicName(n.events.baseName(first.table()))
			n.total = chunk.Total
		}
	}

	n.commit(b)
	n.isUnsaved = false
	if status := n.status(); status != n.shown {
		n.shown = status
		n.env.Progress(status)
	}
	return nil
}

// abandon gives up on the first table, whose chunk could not be read at a time.
func (n *Incremental) abandon(ctx context.Context, cause error, at time.Time) error {
	first := n.tables[0]
	if first.Needed != "" {
		tables, err := n.reader.CapturedTables(ctx)
		if err != nil {
			return err
		}
		if !slices.Contains(tables, first.table()) { // it has been dropped, renamed or excluded since
			n.next()
			return nil
		}

		loss := connect.Loss{
			Position: "the snapshot of " + first.ID + " that was due at " + first.Needed,
			Cause:    fmt.Sprintf("the log lacks rows of %s, and they cannot be copied: %v", first.ID, cause),
		}
		if err := n.events.Lose(loss); err != nil {
			return err
		}
	}

	n.fail("the incremental snapshot of "+first.ID, cause)
	n.events.note(connect.TableDiffers, first.table(), at, "its last incremental snapshot has failed")
	n.next()
	return nil
}

func (n *Incremental) observeLog(ctx context.Context, records []connect.Record) error {
	if n.window == nil && n.signalTopics == nil {
		return nil
	}

	for _, r := range records {
		if n.window != nil {
			n.window.observe(r)
		}
		if slices.Contains(n.signalTopics, r.Topic) && opOf(r) == Create {
			s, err := parseSignalRow(rowOf(r, "after"))
			if err := n.handle(ctx, s, err); err != nil {
				return err
			}
		}
	}

	if n.window != nil && n.window.stale {
		n.window = nil
	}
	return nil
}

// handle returns only outages. A bad signal must not stop the task, because it would come again after each restart.
func (n *Incremental) handle(ctx context.Context, s signal, invalid error) error {
	n.dirty = true
	name := fmt.Sprintf("the signal %q", s.ID)
	if invalid != nil {
		n.fail(name, invalid)
		return nil
	}

	switch s.Type {
	case signalOpenWindow, signalCloseWindow:
		return nil
	case signalExecute:
		tables, err := s.resolve(ctx, n.reader)
		if connect.IsRetriable(err) || err != nil && ctx.Err() != nil {
			return err
		}

		n.Failure = ""
		n.signalID = s.ID
		for _, c := range tables {
			n.add(c)
		}
		if len(tables) > 0 {
			n.differences.dismiss(s.Data.Collections)
		}
		if err != nil {
			n.fail(name, err)
		}
	case signalStop:
		n.stop(s.Data.Collections)
		n.differences.dismiss(s.Data.Collections)
		n.events.accept(s.Data.Collections)
	case signalPause:
		n.Paused = len(n.tables) > 0
		n.window = nil
	case signalResume:
		n.Paused = false
	}

	n.env.Logger.Info("received a signal", "event", "connect_signal", "id", s.ID, "type", s.Type, "message", s.Data.Message)
	return nil
}

// add queues a table, unless it already waits. One that has begun is queued again, because its first rows are wanted too.
func (n *Incremental) add(c collection) {
	n.requests++
	n.events.note(connect.TableReloading, c.table(), time.Now(), "")

	waiting := n.tables
	if n.Cursor.After != nil || n.window != nil {
		waiting = n.tables[1:]
	}

	if !slices.ContainsFunc(waiting, func(other collection) bool { return other.covers(c) }) {
		n.tables = append(n.tables, c)
		n.dirty = true
	}
}

// stop removes the tables that match the patterns, or all of them.
func (n *Incremental) stop(patterns []string) {
	stopped := func(c collection) bool { return matchesAny(patterns, c.table()) }
	if len(n.tables) > 0 && stopped(n.tables[0]) {
		n.next()
	}
	for _, c := range n.tables {
		if stopped(c) {
			n.events.note(connect.TableCopyEnded, c.table(), time.Now(), "")
		}
	}

	n.tables = slices.DeleteFunc(n.tables, stopped)
	n.Paused = n.Paused && len(n.tables) > 0
	n.Failure = ""
}

func (n *Incremental) release(b *Batch) {
	w := n.window
	rows := len(w.Records)
	records := w.unchanged()
	early := n.settled < w.requests
	n.settled = w.requests
	n.window = nil

	// A change from before the request cannot stand in for its row, which DDL may have rewritten since. The chunk is read again.
	// Its row may also be gone without an event, so the copy that replaces the table must begin after it.
	if early && (len(records) < rows || w.hasChanges && n.Cursor.After == nil) {
		return
	}

	b.Records = append(b.Records, records...)
	n.Cursor = w.Cursor
	n.Done += int64(rows)
	n.dirty = true
	// After a chunk that large rows have ended early, the server should not send many more than fit.
	n.limit = min(int(n.env.Config.Int(keyChunkSize)), 2*rows+1)

	if w.Last {
		n.env.Logger.Info("finished an incremental snapshot", "event", "connect_snapshot_finished",
			"table", n.tables[0].ID, "rows", n.Done)
		if n.tables[0].Filter == "" {
			n.events.noteCopied(n.tables[0].table())
		}
		n.next()
	}
}

// next leaves the first table.
func (n *Incremental) next() {
	left := n.tables[0].table()
	n.tables = n.tables[1:]
	if !n.Copies(left) {
		n.events.note(connect.TableCopyEnded, left, time.Now(), "")
	}

	n.rewind()
	n.window = nil
	n.limit = int(n.env.Config.Int(keyChunkSize))
	n.total = 0
	n.dirty = true
}

func (n *Incremental) fail(what string, err error) {
	n.Failure = what + " failed: " + strings.ReplaceAll(err.Error(), "\n", "; ")
	n.env.Logger.Error("a signal or an incremental snapshot has failed", "event", "connect_snapshot_failed", "error", n.Failure)
}

// commit makes sure that the batch has a record for the offset, if the backlog has changed.
func (n *Incremental) commit(b *Batch) {
	if n.dirty && len(b.Records) == 0 {
		b.Records = append(b.Records, connect.Record{SourcePartition: n.partition})
	}
	n.dirty = false
}

func (n *Incremental) status() connect.Progress {
	if len(n.tables) == 0 {
		return connect.Progress{Step: n.Failure}
	}

	step := "incremental snapshot of " + n.tables[0].ID
	if n.Paused {
		step += ", paused"
	} else if n.delayed {
		step += ", waiting for a lock or an open transaction"
	}
	if n.Failure != "" {
		step = n.Failure + "; " + step
	}
	return connect.Progress{Step: step, Done: n.Done, Total: n.total}
}
