package postgres

import (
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
	var copies []incomplete
	for _, table := range d.incomplete {
		if table.Keyed {
			copies = append(copies, table)
			continue
		}

		empty, err := w.isEmpty(ctx, table)
		if err != nil {
			return err
		}
		if !empty {
			const reason = "the table or a new partition of %s has rows that the log lacks, and no key for an incremental snapshot"
			d.losses = append(d.losses, notice{table.member, fmt.Sprintf(reason, table.name())})
		}
	}
	if err := d.refuseLosses(); err != nil {
		return err
	}

	if err := w.declare(ctx, d); err != nil {
		return err
	}
	if err := w.report(ctx, d); err != nil {
		return err
	}
	for _, table := range copies {
		filter := ""
		if table.part != nil {
			filter = fmt.Sprintf("tableoid = %d", table.part.OID)
		}
		w.Logger.Info("copies a table that may have rows that the log lacks",
			"event", "connect_snapshot_needed", "table", table.name().String())
		w.incremental.Request(table.name(), filter)
	}

	if !d.next.equal(w.baseline) {
		w.baseline = d.next
		w.changed = true
	}
	return nil
}

// declare tells the worker which tables are captured.
func (w *watcher) declare(ctx context.Context, d *drift) error {
	for _, m := range d.selected {
		hasRows, err := w.mayHaveRows(ctx, m)
		if err != nil {
			return err
		}
		if hasRows && w.wantsSnapshot() && w.events.Snapshots(m.name()) {
			w.events.Select(m.name())
		}
	}

	var captured []debezium.TableName
	for _, m := range d.tables {
		if d.hasTopic(m) {
			captured = append(captured, m.name())
		}
		if m.HasChildren && d.hasTopic(m) {
			w.events.KeepsDiffering(m.name(), "its topic lacks the rows of the tables that inherit from it, as SELECT with ONLY does")
		}
	}

	w.events.DeclareOnly(captured)
	return nil
}

// report warns of what the task continues after.
func (w *watcher) report(ctx context.Context, d *drift) error {
	for _, loss := range d.losses {
		var name debezium.TableName
		if loss.table != nil {
			name = loss.table.name()
		}
		w.events.Differences.Warn(name, loss.reason+"; deleted rows may remain", "event", "connect_changes_missed")
	}

	for _, n := range d.emptied {
		w.events.Differences.Warn(n.table.name(), n.reason, "event", "connect_rows_altered")
	}

	for _, n := range d.altered {
		hasRows, err := w.mayHaveRows(ctx, n.table)
		if err != nil {
			return err
		}
		if hasRows {
			w.events.Differences.Warn(n.table.name(), n.reason, "event", "connect_rows_altered")
		}
	}
	return nil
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

func (d *drift) refuseLosses() error {
	var losses []string
	for _, loss := range d.losses {
		losses = append(losses, loss.reason)
	}
	if len(losses) == 0 || d.Config.String(debezium.KeyUnlogged) == "warn" {
		return nil
	}
	if d.replaced {
		return &gapError{losses[0]}
	}

	return fmt.Errorf("%s, so the topics may differ from the tables; to start again with a new snapshot, stop the connector and "+
		"delete its offsets; %s, which copies the tables again", strings.Join(losses[:min(len(losses), 5)], "; "), continueAnyway)
}

// refuseOmissions only warns of those that the user accepts.
func (s *server) refuseOmissions(omissions []omission) (err error) {
	for _, o := range omissions {
		if o.tolerated || s.Config.String(debezium.KeyUnlogged) == "warn" {
			s.warnOnce("the log lacks changes of captured tables",
				"event", "connect_tables_unpublished", "tables", o.tables, "problem", o.problem)
		} else {
			err = errors.Join(err, errors.New(o.problem+"; "+continueAnyway))
		}
	}
	return err
}
