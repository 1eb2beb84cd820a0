package postgres

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"

	"github.com/jackc/pglogrepl"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// task alternates between the log and a snapshot, as the package's comment describes.
type task struct {
	*server
	progress func(connect.Progress)
	position position
	snapshot *snapshot // nil once it is complete
	stream   *stream   // nil while rows are copied
	batch    debezium.Batch
}

func (t *task) start(ctx context.Context, offset map[string]any) error {
	t.batch.Limit = int(t.Config.Int(debezium.KeyBatchSize))
	stored, err := parsePosition(offset)
	if err != nil {
		return err
	}
	if _, err := t.readSettings(ctx); err != nil {
		return err
	}
	slot, err := t.readSlot(ctx)
	if err != nil {
		return err
	}
	if stored != nil {
		if err := t.resume(*stored, slot); err != nil {
			return err
		}
	} else if slot != nil && slot.Active && !t.DryRun {
		// The reader may also be this connector's previous task, which the server has not missed yet.
		return connect.Retriable(fmt.Errorf("the replication slot %s is in use; %s", t.Config.String(keySlot), ownSlot))
	}
	p, err := t.planPublication(ctx)
	if err != nil {
		return err
	}
	if t.DryRun {
		if t.wantsSnapshot() {
			t.snapshot, err = t.openSnapshot(ctx, "", 0, p.viaRoot, nil)
		}
		return err
	}
	// The server decodes each change with the catalog of its time, so the publication must be older than the slot's changes.
	if !p.exists && (stored != nil || slot != nil && !t.wantsSnapshot()) {
		return t.errGap("has changes from a time without the publication " + quote(t.Config.String(keyPublication)))
	}
	if p.statement != "" {
		if _, err := t.conn.Exec(ctx, p.statement); err != nil {
			return wrap("set up the publication "+quote(t.Config.String(keyPublication)), err)
		}
	}
	if len(p.missing) > 0 {
		t.Logger.Warn("the publication lacks captured tables, so their changes are not sent", "event", "connect_tables_unpublished",
			"tables", list(p.missing))
	}
	wantsSnapshot := stored == nil && t.wantsSnapshot() || t.position.cursor != nil
	if slot == nil || wantsSnapshot {
		return t.createSlot(ctx, slot != nil, wantsSnapshot, p.viaRoot)
	}
	if stored == nil {
		t.position.resume = slot.Confirmed
	}
	return nil
}

// resume refuses a slot that cannot deliver all changes after the stored position. The server would silently skip them.
func (t *task) resume(stored position, slot *slot) error {
	switch {
	case slot == nil:
		return t.errGap("no longer exists")
	case stored.inherited && slot.Restart > max(stored.lsn, stored.commit), !stored.inherited && slot.Confirmed > stored.resume:
		return t.errGap(slotIsAhead)
	}
	t.position = stored
	t.position.resume = max(stored.resume, slot.Confirmed)
	return nil
}

// createSlot creates the connector's slot, or a temporary one that only provides a snapshot with a known place in the log.
func (t *task) createSlot(ctx context.Context, temporary, wantsSnapshot, viaRoot bool) error {
	conn, err := t.openReplication(ctx)
	if err != nil {
		return err
	}
	defer hangUp(conn)
	name := t.Config.String(keySlot)
	if temporary {
		name = "klamm_snapshot_" + strings.ToLower(rand.Text())
	}
	t.progress(connect.Progress{Step: "waiting for open transactions to end"})
	defer t.progress(connect.Progress{})
	options := pglogrepl.CreateReplicationSlotOptions{Temporary: temporary, SnapshotAction: "EXPORT_SNAPSHOT"}
	created, err := pglogrepl.CreateReplicationSlot(ctx, conn, quote(name), "pgoutput", options)
	if err != nil {
		return wrap("create the replication slot "+name, err)
	}
	lsn, err := pglogrepl.ParseLSN(created.ConsistentPoint)
	if err != nil {
		return err
	}
	if t.position.cursor == nil {
		t.position.resume = lsn
	}
	if wantsSnapshot {
		t.snapshot, err = t.openSnapshot(ctx, created.SnapshotName, lsn, viaRoot, t.position.cursor)
	}
	return err
}

// Poll returns rows of the snapshot or changes from the log.
func (t *task) Poll(ctx context.Context) ([]connect.Record, error) {
	t.batch.Reset()
	var err error
	switch {
	case t.snapshot != nil && t.position.resume >= t.snapshot.lsn:
		err = t.copyRows(ctx)
	case t.DryRun: // reading the log would need a slot
		<-ctx.Done()
		err = ctx.Err()
	default:
		err = t.readLog(ctx)
	}
	if err != nil || len(t.batch.Records) == 0 {
		return nil, err
	}
	t.batch.Records[len(t.batch.Records)-1].SourceOffset = t.position.offset()
	return t.batch.Records, nil
}

func (t *task) copyRows(ctx context.Context) (err error) {
	t.closeStream() // the server would give up on a client that does not read
	t.position.micros = t.snapshot.time.UnixMicro()
	if t.position.cursor, err = t.snapshot.read(ctx, &t.batch); err != nil {
		return err
	}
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
		if t.stream, err = t.openStream(ctx, &t.position, t.snapshot); err != nil {
			return err
		}
		if t.snapshot != nil {
			t.progress(connect.Progress{Step: "catching up with the log before the snapshot continues"})
		}
	}
	return t.stream.read(ctx, &t.batch)
}

// Acknowledge lets the server remove the log up to the committed offset.
func (t *task) Acknowledge(ctx context.Context) error {
	if t.stream == nil {
		return nil
	}
	t.stream.committed = t.position.resume
	return t.stream.sendStatus(ctx)
}

func (t *task) closeStream() {
	if t.stream != nil {
		hangUp(t.stream.replication)
		t.stream = nil
	}
}

func (t *task) closeSnapshot() {
	if t.snapshot != nil {
		hangUp(t.snapshot.tx.PgConn())
		t.snapshot = nil
	}
}

// Close ends the connections. The slot stays.
func (t *task) Close() error {
	t.closeStream()
	t.closeSnapshot()
	t.close()
	return nil
}
