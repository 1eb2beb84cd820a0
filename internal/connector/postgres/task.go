package postgres

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// task alternates between the log and a snapshot, as the package's comment describes.
type task struct {
	*server
	progress    func(connect.Progress)
	env         connect.SourceEnv
	position    position
	snapshot    *snapshot // nil once it is complete
	stream      *stream   // nil while rows are copied
	incremental *debezium.Incremental
	watcher     *watcher
	standbys    standbyWatch
	batch       debezium.Batch
	// stored is the field lsn of the last offset.
	stored int64
	// ownsSlot is set if this task has created the slot.
	ownsSlot bool
	// owesOffset is set until the task has returned the position at which it has created the slot.
	owesOffset bool
	// addressChecked is when the address was last seen to lead to this server.
	addressChecked time.Time
}

// open starts at an offset, which may be nil.
func (t *task) open(ctx context.Context, offset map[string]any) error {
	t.addressChecked = time.Now()
	t.standbys.stall.Show = t.Stall
	t.batch.Limit = int(t.Config.Int(debezium.KeyBatchSize))
	if _, err := t.readSettings(ctx); err != nil {
		return err
	}
	if err := t.events.RestoreSelection(t.env, offset); err != nil {
		return err
	}

	t.stored, _ = offset["lsn"].(int64)
	return t.recoverFrom(ctx, t.start(ctx, offset))
}

// recoverFrom starts again with a new snapshot after a gap in the log, if the user's setting or an operator wants that. It
// returns any other error as it is.
func (t *task) recoverFrom(ctx context.Context, cause error) error {
	if !isGap(cause) || t.DryRun {
		return cause
	}

	if t.snapshotMode() != "when_needed" {
		loss := connect.Loss{
			Position: fmt.Sprintf("the slot %s after %s", t.Config.String(keySlot), pglogrepl.LSN(t.stored)),
			Cause:    gapReason(cause) + ", so changes may be missing, and a new snapshot cannot show the rows that were deleted",
			Remedy:   gapRemedy,
		}
		if err := t.events.AskOperator(loss); err != nil {
			return err
		}
	}

	t.events.Differences.Warn(debezium.TableName{}, gapReason(cause)+"; a new snapshot follows, which cannot show the rows that were "+
		"deleted meanwhile", "event", "connect_snapshot_repeated")
	t.closeStream()
	t.closeSnapshot()
	t.batch.Reset()

	// The server needs a moment to notice that the stream has ended.
	slot, err := t.readSlot(ctx)
	for end := time.Now().Add(closeTimeout); slot != nil && slot.Active && time.Now().Before(end); {
		time.Sleep(linger)
		slot, err = t.readSlot(ctx)
	}

	if isGap(err) { // the slot is invalid
		if err := t.dropSlot(ctx); err != nil {
			return err
		}
	}
	return t.start(ctx, nil)
}

func (t *task) start(ctx context.Context, offset map[string]any) error {
	stored, err := t.restore(offset)
	if err != nil {
		return err
	}
	if stored != nil && stored.cursor == nil && t.snapshotMode() == "initial_only" {
		t.position = *stored
		return nil
	}

	slot, err := t.readSlot(ctx)
	if err != nil {
		return err
	}
	if stored == nil && slot != nil {
		if err := t.refuseForeignSlot(ctx); err != nil {
			return err
		}
	}
	if stored != nil {
		if err := t.resume(ctx, *stored, slot); err != nil {
			return err
		}
	} else if slot != nil && slot.Active && !t.DryRun {
		// The reader may also be this connector's previous task, which the server has not missed yet.
		return connect.Retriable(fmt.Errorf("the replication slot %s is in use; %s", t.Config.String(keySlot), ownSlot))
	} else if slot != nil && t.env.Restored && !t.wantsSnapshot() {
		return t.errNoRestoredOffset(slot)
	}

	// The server decodes each change with the catalog of its time, so the publication must be older than the slot's changes.
	if err := t.watcher.verify(ctx, stored != nil || slot != nil && !t.wantsSnapshot() && !t.DryRun); err != nil {
		return err
	}
	p, err := t.planPublication(ctx)
	if err != nil {
		return err
	}
	if err := t.watcher.guard(ctx, p.coverage); err != nil {
		return err
	}
	if stored == nil {
		if err := t.checkColumns(ctx, p); err != nil {
			return err
		}
	}
	if t.DryRun {
		if t.wantsSnapshot() {
			t.snapshot, err = t.openSnapshot(ctx, "", 0, p.viaRoot, nil)
		}
		return err
	}

	if err := t.prepare(ctx, p, slot); err != nil {
		return err
	}

	wantsSnapshot := stored == nil && t.wantsSnapshot() || t.position.cursor != nil || t.snapshotMode() == "always"
	if slot == nil || wantsSnapshot {
		t.owesOffset = t.env.Restored && !wantsSnapshot // the next task would refuse the slot without one
		return t.createSlot(ctx, slot != nil, wantsSnapshot, p.viaRoot)
	}
	if stored == nil {
		t.position.resume = slot.Confirmed
		t.position.written = slot.Confirmed
	}
	return nil
}

// restore reads all parts of an offset. It returns no position if the task has to start from the beginning.
func (t *task) restore(offset map[string]any) (*position, error) {
	stored, err := parsePosition(offset)
	if err != nil {
		return nil, err
	}
	if stored == nil {
		offset = nil
	}

	t.position = position{}
	t.events.End(nil, time.Time{}) // forgets a transaction that a gap has interrupted
	t.events.ResumeTransaction(offset)

	reader := &chunkReader{server: t.server, position: &t.position}
	if t.incremental, err = debezium.NewIncremental(t.env, t.events, reader, offset); err != nil {
		return nil, err
	}

	t.watcher = &watcher{server: t.server, incremental: t.incremental, position: &t.position, doubts: map[uint32]pglogrepl.LSN{}}
	return stored, t.watcher.restore(t.env, offset)
}

// resume refuses a server or a slot that cannot deliver all changes after the stored position. It would silently skip them.
func (t *task) resume(ctx context.Context, stored position, slot *slot) error {
	if slot == nil {
		return t.errGap("no longer exists")
	}

	conn, err := t.openReplication(ctx)
	if err != nil {
		return err
	}
	defer hangUp(conn)
	h, err := readHistory(ctx, conn)
	if err != nil {
		return err
	}

	if stored.written == 0 {
		stored.written = max(stored.resume, stored.lsn, stored.commit)
	}
	if err := h.follow(&stored, slot.Confirmed); err != nil {
		return err
	}
	if err := t.checkRestoredOffset(stored, slot); err != nil {
		return err
	}
	if stored.inherited && slot.Restart > max(stored.lsn, stored.commit) || !stored.inherited && slot.Confirmed > stored.resume {
		return t.errGap(slotIsAhead)
	}

	if b := t.watcher.baseline; b != nil && b.Name != checksum(t.Config.String(keyPublication)) {
		stored.anchor = anchor{} // another publication need not have that transaction
	}
	t.position = stored
	t.position.resume = max(stored.resume, slot.Confirmed)
	t.streamed.add(stored.xid)
	return nil
}

// prepare brings the publication and an existing slot up to date.
func (t *task) prepare(ctx context.Context, p publication, slot *slot) error {
	if p.exists {
		if err := t.refuseOmissions(p.omissions(p.added)); err != nil {
			return err
		}
	}
	if err := t.publish(ctx, p); err != nil {
		return err
	}
	if err := t.watcher.look(ctx); err != nil {
		return err
	}
	if err := t.watcher.copyGainedColumns(ctx, p.coverage); err != nil {
		return err
	}

	if slot == nil {
		return nil
	}
	if err := t.claimSlot(ctx); err != nil || slot.Failover || !t.wantsFailover() {
		return err
	}

	conn, err := t.openReplication(ctx)
	if err != nil {
		return err
	}
	defer hangUp(conn)
	name := t.Config.String(keySlot)
	err = conn.Exec(ctx, "ALTER_REPLICATION_SLOT "+quote(name)+" (FAILOVER true)").Close()
	return wrap("turn on failover for the slot "+name, err)
}

// createSlot creates the connector's slot, or a temporary one that only provides a snapshot with a known place in the log.
func (t *task) createSlot(ctx context.Context, temporary, wantsSnapshot, viaRoot bool) error {
	conn, err := t.openReplication(ctx)
	if err != nil {
		return err
	}
	defer hangUp(conn)

	h, err := readHistory(ctx, conn)
	if err != nil {
		return err
	}

	name := t.Config.String(keySlot)
	options := pglogrepl.CreateReplicationSlotOptions{Temporary: temporary, SnapshotAction: "EXPORT_SNAPSHOT"}
	if temporary {
		name = "klamm_snapshot_" + strings.ToLower(rand.Text())
	} else if t.wantsFailover() {
		options.SnapshotAction = "(SNAPSHOT 'export', FAILOVER true)"
	}

	t.progress(connect.Progress{Step: "waiting for open transactions to end"})
	defer t.progress(connect.Progress{})
	created, err := pglogrepl.CreateReplicationSlot(ctx, conn, quote(name), "pgoutput", options)
	if err != nil {
		return wrap("create the replication slot "+name, err)
	}
	t.ownsSlot = !temporary
	if t.ownsSlot {
		if err := t.claimSlot(ctx); err != nil {
			return err
		}
	}

	lsn, err := pglogrepl.ParseLSN(created.ConsistentPoint)
	if err != nil {
		return err
	}
	if t.position.resume == 0 {
		t.position = position{resume: lsn, written: lsn, timeline: h.current().id}
	}
	if wantsSnapshot {
		t.snapshot, err = t.openSnapshot(ctx, created.SnapshotName, lsn, viaRoot, t.position.cursor)
	}
	return err
}

func (t *task) dropSlot(ctx context.Context) error {
	name := t.Config.String(keySlot)
	_, err := t.conn.Exec(ctx, "SELECT pg_drop_replication_slot($1)", name)
	return wrap("drop the replication slot "+name, err)
}

// Poll returns rows of the snapshot or changes from the log.
func (t *task) Poll(ctx context.Context) ([]connect.Record, error) {
	t.batch.Reset()
	var err error
	switch {
	case t.owesOffset:
		t.owesOffset = false
		t.batch.Records = append(t.batch.Records, connect.Record{SourcePartition: t.events.Partition})
	case t.snapshot != nil && t.position.resume >= t.snapshot.lsn:
		err = t.copyRows(ctx)
	case t.DryRun: // reading the log would need a slot
		<-ctx.Done()
		err = ctx.Err()
	case t.snapshot == nil && t.snapshotMode() == "initial_only":
		err = t.retire(ctx)
	default:
		err = t.recoverFrom(ctx, t.readLog(ctx))
	}
	if err != nil {
		return nil, err
	}

	if n := len(t.batch.Records); n > 0 {
		offset := t.incremental.AddToOffset(t.position.offset())
		t.events.StoreTransaction(offset)
		t.batch.Records[n-1].SourceOffset = offset
		t.batch.Records = t.watcher.store(t.batch.Records)
		t.batch.Records = t.events.StoreSelection(t.batch.Records, offset)
		t.stored, _ = offset["lsn"].(int64)
	}

	t.batch.Finish(t.position.isAtBoundary())
	return t.batch.Records, nil
}

// Frontier describes the last result of Poll.
func (t *task) Frontier() connect.Frontier { return t.events.Frontier(&t.batch) }

func (t *task) copyRows(ctx context.Context) (err error) {
	t.closeStream() // the server would give up on a client that does not read
	t.position.micros = t.snapshot.time.UnixMicro()
	t.position.written = max(t.position.written, t.snapshot.lsn)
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

// retire waits for the end of a task that only takes a snapshot. A slot that nobody reads would fill the server's disk.
func (t *task) retire(ctx context.Context) error {
	slot, err := t.readSlot(ctx)
	if t.ownsSlot {
		err = t.dropSlot(ctx)
	} else if slot != nil {
		t.Warn("the snapshot is complete, and the server keeps its log until you drop the slot", "event", "connect_slot_unused",
			"slot", t.Config.String(keySlot))
	}
	if err != nil && !isGap(err) {
		return err
	}

	t.progress(connect.Progress{Step: "the snapshot is complete, and initial_only reads no changes"})
	<-ctx.Done()
	return ctx.Err()
}

func (t *task) readLog(ctx context.Context) (err error) {
	if t.stream == nil {
		if t.stream, err = t.openStream(ctx, &t.position, t.snapshot, t.watcher); err != nil {
			return err
		}
		if t.snapshot != nil {
			t.progress(connect.Progress{Step: "catching up with the log before the snapshot continues"})
		}
	}

	if err := t.checkAddress(ctx); err != nil {
		return err
	}
	if err := t.standbys.look(ctx, t.server); err != nil {
		return err
	}
	if time.Now().After(t.watcher.next) {
		if err := t.watcher.look(ctx); err != nil {
			return err
		}
	}

	if err := t.stream.read(ctx, &t.batch, min(time.Until(t.watcher.next), t.incremental.MaxWait())); err != nil {
		return err
	}
	t.watcher.lookIfPrompted(ctx)
	if err := t.incremental.Observe(ctx, &t.batch); err != nil || t.snapshot != nil || !t.stream.verified() {
		return err
	}
	return t.incremental.Copy(ctx, &t.batch)
}

// Acknowledge lets the server remove the log up to the committed offset.
func (t *task) Acknowledge(ctx context.Context) error {
	if t.stream == nil {
		return nil
	}
	if t.stream.verified() {
		t.stream.committed = t.position.resume
	}
	return t.stream.sendStatus(ctx)
}

func (t *task) closeStream() {
	if t.stream != nil {
		hangUp(t.stream.replication)
		t.stream = nil
		t.standbys.stall.Set("")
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
