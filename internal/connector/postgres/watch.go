package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/debezium"
)

const (
	// watchInterval is the time between two looks at the catalog.
	watchInterval = time.Second
	// watchShare limits the time that goes into them to one part in so many, for a database with very many tables.
	watchShare = 50
)

const continueAnyway = "to continue anyway, set " + debezium.KeyUnlogged + "=warn"

// watcher notices what the log does not show: changes to the publication, and tables that are replaced, attached or detached.
type watcher struct {
	*server
	incremental *debezium.Incremental
	position    *position
	// baseline is nil before the first look. stored is its form in the last offset.
	baseline *baseline
	stored   string
	// storedShapes is empty if they do not fit.
	storedShapes string
	// changed is set until the offset has the new baseline.
	changed bool
	next    time.Time
	// isPrompted asks for a look before the batch ends. isQuick is set if the last one did not lengthen the pause.
	isPrompted, isQuick bool
	// unlisted are the tables that the last attempt to extend the publication has considered.
	unlisted []uint32
	// doubts has where the log ended when each doubted partition was first seen with its new file.
	doubts map[uint32]pglogrepl.LSN
	// guarded is the checksum of the names in which guard has last found no leak.
	guarded uint32
}

// restore reads the baseline that belongs to an offset, which may be nil.
func (w *watcher) restore(env connect.SourceEnv, offset map[string]any) (err error) {
	if offset[offsetBaseline] == storedApart {
		offset = env.Offset(w.partition())
	}

	w.stored, _ = offset[offsetBaseline].(string)
	w.storedShapes, _ = offset[offsetShapes].(string)
	w.baseline, err = parseBaseline(offset)
	return err
}

// store adds the baseline to the offset of the last record, or adds a record for it.
func (w *watcher) store(records []connect.Record) []connect.Record {
	if w.changed {
		w.stored = w.baseline.encode()
		w.storedShapes = w.baseline.shapes.encode()
		if len(w.stored)+len(w.storedShapes) > maxOffsetBytes {
			w.storedShapes = ""
		}
	}

	offset := records[len(records)-1].SourceOffset
	if len(w.stored)+len(w.storedShapes) > maxInlineBytes {
		offset[offsetBaseline] = storedApart
		if w.changed {
			apart := map[string]any{offsetBaseline: w.stored, offsetShapes: w.storedShapes}
			records = append(records, connect.Record{SourcePartition: w.partition(), SourceOffset: apart})
		}
	} else if w.stored != "" {
		offset[offsetBaseline] = w.stored
		offset[offsetShapes] = w.storedShapes
	}

	w.changed = false
	return records
}

func (w *watcher) partition() map[string]any {
	partition := maps.Clone(w.events.Partition)
	partition[offsetBaseline] = w.Config.String(keyPublication)
	return partition
}

// noteName takes the name that a table has in a transaction of the log. A schema that was renamed and renamed back looks like one
// that has received a GRANT, so only the log can show that changes have missed their topic.
func (w *watcher) noteName(oid uint32, name debezium.TableName, commit pglogrepl.LSN) {
	if w.baseline == nil {
		return
	}

	for i := range w.baseline.tables {
		t := &w.baseline.tables[i]
		if t.OID == oid && t.Part == 0 && !t.Strayed && t.Name != hashName(name) && commit >= t.Since {
			t.Strayed = true
			w.changed = true
			w.next = time.Time{}
		}
	}
}

// noteColumns takes a table's columns in the log and in the catalog, and asks for a copy if one may have been renamed since.
// A column that got two names between two looks has only the second in any baseline, while its events have the first.
func (w *watcher) noteColumns(name debezium.TableName, logged, current []attribute) {
	hasOther := func(these, those []attribute) bool {
		return slices.ContainsFunc(these, func(a attribute) bool { return !a.Generated && findAttribute(those, a.Name) < 0 })
	}

	wantsRows := w.wantsSnapshot() && w.events.Snapshots(name)
	if wantsRows && eventKey(current) != nil && hasOther(logged, current) && hasOther(current, logged) {
		w.incremental.Request(name, w.events.SnapshotCondition(name))
	}
}

// noteTruncate takes a table that the log shows to be truncated.
func (w *watcher) noteTruncate(oid uint32) {
	if w.baseline == nil {
		return
	}

	tables := w.baseline.tables
	root := slices.IndexFunc(tables, func(t tracked) bool { return t.OID == oid && t.Part == 0 })
	for i := range tables {
		if root >= 0 && tables[i].Name == tables[root].Name && tables[i].Part != 0 {
			tables[i].Layout.File = truncatedFile
			delete(w.doubts, tables[i].Part)
			w.changed = true
		}
	}
}

// guard fails if the catalog's names let a hidden value through.
func (w *watcher) guard(ctx context.Context, c *coverage) error {
	if !w.events.HidesAnything() || c.namesChecksum() == w.guarded {
		return nil
	}
	if err := c.refuseLeaks(ctx); err != nil {
		return err
	}

	w.guarded = c.namesChecksum()
	return nil
}

// vet is guard for a table in the log that no look has seen under this name. It cannot wait for the next one.
func (w *watcher) vet(ctx context.Context, oid uint32, name debezium.TableName) error {
	if !w.events.HidesAnything() {
		return nil
	}

	key := trackedKey{Name: hashName(name)}
	if w.baseline != nil &&
		slices.ContainsFunc(w.baseline.tables, func(t tracked) bool { return t.OID == oid && t.trackedKey == key }) {
		return nil
	}

	c, err := w.readCoverage(ctx)
	if err != nil {
		return err
	}
	return w.guard(ctx, c)
}

// prompt takes a table as the log has just described it, and as it did before, which may be nil. Readers should learn what
// DDL has done together with the first change after it.
func (w *watcher) prompt(old, next *table) {
	isSame := func(a, b column) bool { return a.Name == b.Name && a.identity == b.identity }
	w.isPrompted = w.isPrompted || w.isQuick && (old == nil || !slices.EqualFunc(old.columns, next.columns, isSame))
}

// lookIfPrompted leaves an error to the next look, so that the changes before its cause are written.
func (w *watcher) lookIfPrompted(ctx context.Context) {
	if w.isPrompted && w.look(ctx) != nil {
		w.next = time.Time{}
	}
	w.isPrompted = false
}

// verify fails if changes have been lost since the baseline, or if a publication that must exist does not. It changes nothing.
func (w *watcher) verify(ctx context.Context, mustExist bool) error {
	c, err := w.readCoverage(ctx)
	if err != nil {
		return err
	}
	if mustExist && c.publication.OID == 0 {
		return w.errNoPublication()
	}
	return c.compare(w.baseline).refuseLosses()
}

// look fails if changes are missing. It asks for a snapshot of each table that has brought rows along.
func (w *watcher) look(ctx context.Context) error {
	began := time.Now()
	c, err := w.readCoverage(ctx)
	if err != nil {
		return err
	}
	pause := max(min(watchInterval, w.Config.Millis(keyStatusInterval)), watchShare*time.Since(began))
	w.next = time.Now().Add(pause)
	w.isQuick = pause <= watchInterval

	if err := w.guard(ctx, c); err != nil {
		return err
	}

	// A loss comes first, so that a table that someone has removed on purpose is not published again.
	if err := c.compare(w.baseline).refuseLosses(); err != nil {
		return err
	}

	c, err = w.extend(ctx, c)
	if isLockTimeout(err) {
		return nil // the next look tries again
	} else if err != nil {
		return err
	}

	if err := w.refuseOmissions(c.omissions(nil)); err != nil {
		return err
	}
	if tables := c.unwritable(); len(tables) > 0 {
		w.warnOnce("PostgreSQL refuses UPDATE and DELETE on a published table without a primary key, or with a deferrable one; "+
			"add a key, or set REPLICA IDENTITY FULL", "event", "connect_table_unwritable", "tables", list(tables))
	}
	return w.accept(ctx, c.compare(w.baseline))
}

// extend publishes the tables that have been created since the start, if the connector maintains the list.
func (w *watcher) extend(ctx context.Context, c *coverage) (*coverage, error) {
	if !c.isFiltered() || c.publication.OID == 0 {
		return c, nil
	}

	var unlisted []uint32
	missing := false
	for _, m := range c.tables {
		if m.Entry == 0 && !m.Unlogged && w.events.Captures(m.name()) {
			unlisted = append(unlisted, m.OID)
			missing = missing || c.hasTopic(m) && len(c.routes(m)) == 0
		}
	}
	if !missing && (len(unlisted) == 0 || slices.Equal(unlisted, w.unlisted)) {
		return c, nil
	}

	err := w.withLockTimeout(ctx, func() error {
		p, err := w.planPublication(ctx)
		if err != nil {
			return err
		}
		return w.publish(ctx, p)
	})
	if err != nil {
		return nil, err
	}

	w.unlisted = unlisted
	return w.readCoverage(ctx)
}

// accept makes the present the baseline.
func (w *watcher) accept(ctx context.Context, d *drift) error {
	w.settleDoubts(d)
	if err := w.findLostRows(ctx, d); err != nil {
		return err
	}
	if err := d.refuseLosses(); err != nil {
		return err
	}

	w.declare(d.coverage)
	w.report(d)

	for _, table := range d.incomplete {
		switch {
		case !table.Keyed || !d.isLogged(table.member):
		case table.part != nil:
			w.incremental.Request(table.name(), fmt.Sprintf("tableoid = %d", table.part.OID))
		default:
			w.incremental.Request(table.name(), w.events.SnapshotCondition(table.name()))
		}
	}

	if !d.next.equal(w.baseline) {
		w.baseline = d.next
		w.changed = true
	}
	return nil
}

// settleDoubts leaves a doubted partition as it was in the baseline, until the log has passed its new file.
func (w *watcher) settleDoubts(d *drift) {
	doubts := map[uint32]pglogrepl.LSN{}
	for _, table := range d.doubted {
		oid := table.part.OID
		doubts[oid] = cmp.Or(w.doubts[oid], d.end)
		if w.position.resume >= doubts[oid] {
			d.lose(table.member, mayBeTruncated)
		} else {
			d.next.find(d.known[oid].trackedKey).Layout.File = d.known[oid].Layout.File
		}
	}

	w.doubts = doubts
}

// findLostRows adds the losses that depend on whether a table has rows.
func (w *watcher) findLostRows(ctx context.Context, d *drift) error {
	for _, loss := range d.rekeyed {
		hasRows, err := w.mayHaveRows(ctx, loss.table)
		if err != nil {
			return err
		}
		if hasRows {
			d.addLoss(loss)
		}
	}

	for _, table := range d.incomplete {
		if table.Keyed {
			continue
		}

		empty, err := w.isEmpty(ctx, table)
		if err != nil {
			return err
		}
		if !empty {
			d.lose(table.member,
				"the table or a new partition of %s has rows that the log lacks, and no key for an incremental snapshot")
		}
	}
	return nil
}

// copyGainedColumns asks for the rows whose events lack a column that the user now wants.
func (w *watcher) copyGainedColumns(ctx context.Context, c *coverage) error {
	if !w.events.HasNewFilters() {
		return nil
	}

	columns, err := readColumns(ctx, w.conn, 0)
	for _, column := range columns {
		m := c.byOID[column.OID]
		if m != nil && c.isLogged(m) && c.wantsRows(m) && w.events.GainsColumn(m.name(), column.Column) {
			w.incremental.Request(m.name(), w.events.SnapshotCondition(m.name()))
		}
	}
	return err
}

// declare tells the worker which tables are captured.
func (w *watcher) declare(c *coverage) {
	var captured []debezium.TableName
	w.unpublished = map[uint32]bool{}
	for _, m := range c.tables {
		if !c.isLogged(m) {
			w.unpublished[m.OID] = c.hasTopic(m)
			continue
		}

		captured = append(captured, m.name())
		if m.HasChildren {
			w.events.KeepsDiffering(m.name(), "its topic lacks the rows of the tables that inherit from it, as SELECT with ONLY does")
		}
	}

	w.events.DeclareOnly(captured)
}

// report warns of what the task continues after.
func (w *watcher) report(d *drift) {
	for _, loss := range d.losses {
		var name debezium.TableName
		if loss.table != nil {
			name = loss.table.name()
		}

		effect := "; deleted rows may remain"
		if loss.isKeyless() {
			effect = "; its rows were not copied, so its topic may differ from it; " + copyBySurrogate
		}
		w.events.Differences.Warn(name, loss.reason+effect, "event", "connect_changes_missed")
	}

	for _, n := range d.remarks {
		w.events.Differences.Warn(n.table.name(), n.reason, "event", "connect_rows_altered")
	}
}

// mayHaveRows is also true for a table that is locked.
func (w *watcher) mayHaveRows(ctx context.Context, m *member) (bool, error) {
	var empty bool
	err := w.withLockTimeout(ctx, func() (err error) {
		empty, err = w.isEmpty(ctx, incomplete{member: m})
		return err
	})
	if isLockTimeout(err) {
		return true, nil
	}

	return !empty, err
}

// isEmpty also counts the rows of open transactions.
func (w *watcher) isEmpty(ctx context.Context, table incomplete) (empty bool, err error) {
	oid := table.OID
	if table.part != nil {
		oid = table.part.OID
	}

	err = w.conn.QueryRow(ctx, `SELECT coalesce(sum(pg_relation_size(p)), 0) = 0
		FROM unnest($1::oid || ARRAY(SELECT relid::oid FROM pg_partition_tree($1::oid))) p`, oid).Scan(&empty)
	return empty, wrap("read the size of "+table.name().String(), err)
}

// refuseLosses puts all losses to the operator at once.
func (d *drift) refuseLosses() error {
	if len(d.losses) == 0 || d.events.ToleratesUnlogged() {
		return nil
	}
	if d.replaced {
		return &gapError{d.losses[0].reason}
	}

	var reasons, positions, keyless []string
	for _, loss := range d.losses {
		reasons = append(reasons, loss.reason)
		positions = append(positions, loss.position)
		if loss.isKeyless() {
			keyless = append(keyless, loss.table.name().String())
		}
	}

	effect := ", so the topics may keep rows that the tables no longer have"
	remedy := debezium.AfterLoss
	if len(keyless) > 0 {
		effect = ", so the topics may differ from the tables"
		remedy = "the task cannot copy " + list(keyless) + " without a key, so once the loss is accepted, the rows that the " +
			"log lacks stay missing; to get them, add a primary key and restart the task, or accept the loss and " +
			copyBySurrogate
	}
	if len(keyless) > 0 && len(keyless) < len(d.losses) {
		remedy += "; the task copies the other tables again, but other copies may keep deleted rows"
	}

	return d.events.Lose(connect.Loss{
		Position: list(positions),
		Cause:    strings.Join(reasons[:min(len(reasons), 5)], "; ") + effect,
		Remedy:   remedy,
	})
}

// copyBySurrogate is the way to get the rows of a table without a key.
const copyBySurrogate = "run klamm connect snapshot with --surrogate-key and a unique column without nulls"

// isKeyless reports whether a loss is of a table that the task cannot copy by itself.
func (n notice) isKeyless() bool { return n.table != nil && !n.table.Keyed }

// refuseOmissions only warns of those that the user accepts.
func (s *server) refuseOmissions(omissions []omission) (err error) {
	for _, o := range omissions {
		if o.tolerated || s.events.ToleratesUnlogged() {
			s.warnOnce("the log lacks changes of captured tables",
				"event", "connect_tables_unpublished", "tables", o.tables, "problem", o.problem)
		} else {
			err = errors.Join(err, errors.New(o.problem+"; "+continueAnyway))
		}
	}
	return err
}
