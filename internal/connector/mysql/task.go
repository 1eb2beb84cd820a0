package mysql

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// startsAtEnd is only a warning, because a new connector without a snapshot starts there in any cluster.
const startsAtEnd = "the cluster was restored and the connector has no offset, so it starts at the end of the log, " +
	"after whatever the lost cluster has read; to copy the tables, stop it, delete its offsets and set " +
	debezium.KeySnapshotMode + "=initial"

// task alternates between the log and a snapshot, as the package's comment describes.
type task struct {
	*server
	progress func(connect.Progress)
	// restored is set if the cluster comes from a restore point.
	restored bool
	position position
	// stored is the place in the last offset.
	stored   place
	snapshot *snapshot // nil once it is complete
	stream   *stream   // nil while rows are copied
	batch    debezium.Batch
	// schemas is nil without the topic of schema changes. announce is set until that topic has the tables of a first start.
	schemas     *definitions
	announce    bool
	incremental *debezium.Incremental
	chunks      chunkReader
	// failure ends the task once the changes before its cause are written.
	failure error
}

func (t *task) start(ctx context.Context, offset map[string]any) error {
	t.batch.Limit = int(t.Config.Int(debezium.KeyBatchSize))
	stored, err := parsePosition(offset)
	if err != nil {
		return err
	}
	if err := t.refuseLeaks(ctx); err != nil {
		return err
	}
	if !t.DryRun { // check has done it
		if err := t.checkCoverage(ctx); err != nil {
			return err
		}
		if err := t.declareTables(ctx, stored); err != nil {
			return err
		}
	}
	if stored == nil || t.DryRun {
		return t.startAfresh(ctx)
	}

	t.position = *stored
	t.stored = stored.place
	mode := t.Config.String(debezium.KeySnapshotMode)
	if mode == "initial_only" && stored.cursor == nil {
		return nil
	}

	err = t.resume(ctx, &t.position)
	if lost, ok := errors.AsType[lostError](err); ok {
		if mode != "when_needed" && mode != "always" {
			if err := t.events.AskOperator(lost.at(stored.place)); err != nil {
				return err
			}
		}

		reason := lost.reason + "; a new snapshot follows, which cannot show the rows that were deleted meanwhile"
		t.events.Differences.Warn(debezium.TableName{}, reason, "event", "connect_log_inexact")
		t.position = position{}
		return t.startAfresh(ctx)
	}
	if err != nil {
		return err
	}

	if err := t.noteUnlogged(ctx, &t.position); err != nil {
		return err
	}

	// With this key, Debezium also counts the events that hold MariaDB's statements.
	if t.mariaDB && t.position.identity == "" && t.Config.Bool(keyQuery) {
		t.position.events = 0
		t.position.rows = 0
		offset = nil
	}
	t.events.ResumeTransaction(offset)

	if stored.cursor != nil || mode == "always" {
		if t.snapshot, err = t.openSnapshot(ctx, stored.cursor); err != nil {
			return err
		}
	}
	t.schemas, err = t.loadDefinitions(ctx)
	return err
}

// declareTables also names the tables that never change, so that their readers learn of a failure. It asks for the rows that
// new filters let through. stored may be nil.
func (t *task) declareTables(ctx context.Context, stored *position) error {
	tables, err := t.listTables(ctx, t.captures)
	if err != nil {
		return err
	}

	// An offset of release 0.7 has only a checksum of the filters, so any table may be new.
	mayBeNew := stored != nil && stored.history.Filters != 0 && stored.history.Filters != t.events.Checksum &&
		!t.events.HasNewFilters()

	for _, name := range tables {
		t.events.Declare(name)
		if stored == nil || !t.wantsRows(name) || !mayBeNew && !t.events.HasNewFilters() {
			continue
		}

		d, err := t.describe(ctx, name)
		if err != nil {
			return err
		}
		if mayBeNew || t.events.GainsTable(name) || t.events.GainsColumn(name, d.names()...) {
			t.requestCopy(ctx, name)
		}
	}
	return nil
}

// requestCopy leaves out an empty table without a key, whose snapshot would fail. Any other lets readers drop the old rows.
func (t *task) requestCopy(ctx context.Context, name debezium.TableName) {
	if d, err := t.describe(ctx, name); err != nil || d.key != nil || len(d.columns) > 0 && t.mayHaveRows(ctx, name) {
		t.incremental.Request(name, t.events.SnapshotCondition(name))
	}
}

// wantsRows reports whether the user wants the rows of a table, and not only its changes.
func (s *server) wantsRows(name debezium.TableName) bool { return s.copiesRows() && s.snapshots(name) }

// mayHaveRows is also true for a table that is locked, or that the user may not read.
func (s *server) mayHaveRows(ctx context.Context, name debezium.TableName) bool {
	const lockTimeout = 2 * time.Second

	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()

	rows, err := query(ctx, s.db, name.String(), "SELECT 1 FROM "+quoteTable(name)+" LIMIT 1")
	return err != nil || len(rows) > 0
}

// copiesRows reports whether the first start takes a snapshot.
func (s *server) copiesRows() bool {
	return !slices.Contains([]string{"never", "no_data", "schema_only"}, s.Config.String(debezium.KeySnapshotMode))
}

func (t *task) startAfresh(ctx context.Context) (err error) {
	never := t.Config.String(debezium.KeySnapshotMode) == "never"
	switch {
	case t.copiesRows():
		if t.snapshot, err = t.openSnapshot(ctx, nil); err == nil {
			t.position = t.snapshot.at
		}
	case never:
		var files []string
		if files, _, err = t.logFiles(ctx); err == nil {
			t.position.place = place{files[0], binlog.FirstPosition}
		}
	default:
		t.position, err = t.lastPosition(ctx, t.db)
		if err == nil && t.restored {
			t.events.Differences.Warn(debezium.TableName{}, startsAtEnd, "event", "connect_log_inexact")
		}
	}
	if err == nil {
		t.position.identity, err = t.identify(ctx, t.position.file)
	}
	if err == nil {
		err = t.noteUnlogged(ctx, &t.position)
	}
	if err == nil && !t.DryRun {
		t.schemas, err = t.loadDefinitions(ctx)
	}

	t.announce = t.schemas != nil && !never
	return err
}

// Poll returns rows of the snapshot or changes from the log.
func (t *task) Poll(ctx context.Context) ([]connect.Record, error) {
	t.batch.Reset()
	if t.failure != nil {
		return nil, t.failure
	}

	err := t.fill(ctx)
	if _, ok := errors.AsType[unloggedError](err); ok {
		t.failure = err
	} else if err != nil {
		return nil, err
	}
	// The offset also follows changes to other tables, so that the server can remove old files.
	if len(t.batch.Records) == 0 && t.position.place != t.stored {
		t.batch.Records = append(t.batch.Records, connect.Record{SourcePartition: t.events.Partition})
	}
	if n := len(t.batch.Records); n > 0 {
		t.position.history.Filters = t.events.Checksum
		offset := t.incremental.AddToOffset(t.position.offset())
		t.events.StoreTransaction(offset)
		t.batch.Records[n-1].SourceOffset = offset
		t.batch.Records = t.events.StoreSelection(t.batch.Records, offset)
		t.stored = t.position.place
	}

	t.batch.Finish(t.position.isAtBoundary())
	return t.batch.Records, nil
}

// Frontier describes the last result of Poll.
func (t *task) Frontier() connect.Frontier { return t.events.Frontier(&t.batch) }

func (t *task) fill(ctx context.Context) error {
	if t.announce {
		t.announce = false
		if err := t.schemas.appendSnapshot(ctx, &t.batch, t.position.place, t.snapshot != nil); err != nil || t.snapshot == nil {
			return err
		}
	}

	switch {
	case t.snapshot != nil && !t.position.before(t.snapshot.at.place):
		return t.copyRows(ctx)
	case t.DryRun, // reading the log would disconnect a running task
		t.snapshot == nil && t.Config.String(debezium.KeySnapshotMode) == "initial_only":
		<-ctx.Done()
		return ctx.Err()
	}
	return t.readLog(ctx)
}

func (t *task) copyRows(ctx context.Context) (err error) {
	t.closeStream()
	t.position.seconds = t.snapshot.time.Unix()
	if t.position.cursor, err = t.snapshot.read(ctx, &t.batch); err != nil {
		return err
	}
	t.batch.MarkBoundary(t.snapshot.time)
	t.progress(t.snapshot.progress)
	if t.position.cursor == nil {
		t.closeSnapshot()
		t.progress(connect.Progress{})
		t.batch.Records = append(t.batch.Records, connect.Record{SourcePartition: t.events.Partition})
	}
	return nil
}

func (t *task) readLog(ctx context.Context) (err error) {
	if t.stream == nil {
		if t.stream, err = t.openStream(ctx, newDecoder(t.server, &t.position, t.snapshot, t.schemas)); err != nil {
			return err
		}
		if t.snapshot != nil {
			t.progress(connect.Progress{Step: "catching up with the log before the snapshot continues"})
		}
	}

	// The changes before a statement that stops the task are written, so their signals count.
	readErr := t.stream.read(ctx, &t.batch, t.incremental)
	if _, unlogged := errors.AsType[unloggedError](readErr); readErr != nil && !unlogged {
		return readErr
	}

	// One offset passes a statement and asks for its snapshots.
	for _, name := range t.stream.incomplete {
		t.requestCopy(ctx, name)
	}
	t.stream.incomplete = nil

	if err := t.incremental.Observe(ctx, &t.batch); err != nil {
		return err
	}
	if readErr != nil || t.snapshot != nil {
		return readErr
	}
	return t.incremental.Copy(ctx, &t.batch)
}

func (t *task) closeStream() {
	if t.stream != nil {
		t.stream.endReplay()
		t.stream.dump.close()
		t.stream = nil
	}
}

func (t *task) closeSnapshot() {
	if t.snapshot != nil {
		t.snapshot.end()
		t.snapshot = nil
	}
}

// Close ends the connections.
func (t *task) Close() error {
	t.closeStream()
	t.closeSnapshot()
	t.chunks.close()
	t.close()
	return nil
}
