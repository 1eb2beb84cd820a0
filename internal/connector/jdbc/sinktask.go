package jdbc

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
	"github.com/klamm/klamm/internal/data/unavailable"
)

// maxLayouts is how many layouts a task remembers.
const maxLayouts = 1000

// sinkTask is a task of either sink.
type sinkTask struct {
	*sinkOptions
	*sinkHistory
	db       *database.DB
	env      connect.SinkEnv
	detector *unavailable.Detector
	writer   *writer
	guard    *positionGuard
	layouts  map[layoutKey]*layout
	variants map[mode]*sinkOptions
	policies map[string]string // the cleanup.policy of each topic
	ignored  connect.Tally[ignored]
	rounding rounding
	// topicKeys has the names in the last primary key of each topic.
	topicKeys map[string][]string
	// hadGaps is set if a record of the last batch had an unavailable value, and everHadGaps if any record had one.
	hadGaps, everHadGaps bool
	// dependsOnOrder is set once the task has met a table that may refuse an old change.
	dependsOnOrder bool
	differences    *differences
	batch          batch
}

func openSink(ctx context.Context, env connect.SinkEnv, o *sinkOptions) (connect.SinkTask, error) {
	o.database.Direction = database.Writing
	db, err := database.OpenWith(ctx, env.Env, o.database)
	if err != nil {
		return nil, err
	}

	history := &sinkHistory{db: db, env: env.Env, trails: map[connect.TopicPartition]trail{}}
	if history.server, err = db.OpenHistory(ctx); err != nil {
		return nil, errors.Join(err, db.Close())
	}

	if err := db.EnableBulk(ctx); err != nil {
		return nil, errors.Join(err, db.Close())
	}

	if o.defaults != nil {
		o.defaults.Warn = env.Warn
	}

	found := &differences{env: env.Env}
	w := &writer{
		db:          db,
		history:     history,
		maxRows:     max(int(env.Config.Int("batch.size")), 1),
		reject:      env.Reject,
		report:      found.add,
		seenKeys:    map[string]struct{}{},
		maxBulkRows: math.MaxInt,
	}
	if env.Config.IsSet("batch.size") {
		w.maxBulkRows = w.maxRows
	}

	return &sinkTask{
		sinkOptions: o,
		sinkHistory: history,
		db:          db,
		env:         env,
		detector:    unavailable.NewDetector(env.Config),
		writer:      w,
		differences: found,
		guard:       &positionGuard{db: db, env: env, ends: map[tablePartition]int64{}},
		layouts:     map[layoutKey]*layout{},
		variants:    map[mode]*sinkOptions{},
		policies:    map[string]string{},
		topicKeys:   map[string][]string{},
		rounding:    rounding{env: env.Env},
	}, nil
}

// Put implements connect.SinkTask. It writes all records in one transaction.
func (t *sinkTask) Put(ctx context.Context, records []connect.Record) (err error) {
	// A demoted primary keeps its connections, and refuses every write.
	defer func() {
		if connect.IsRetriable(err) {
			t.db.Disconnect()
		}
	}()

	if err := t.db.FollowZone(ctx); err != nil {
		return err
	}

	if err := t.sinkHistory.prepare(ctx); err != nil {
		return err
	}

	err = t.put(ctx, records)
	if err == errAltered {
		err = t.put(ctx, records)
	}
	if err == errAltered {
		return connect.Retriable(err)
	}
	return err
}

func (t *sinkTask) put(ctx context.Context, records []connect.Record) error {
	defer t.batch.reset()

	// MySQL commits when a table changes, so the tables are prepared first.
	var skipped []ignored
	t.hadGaps = false
	for i := range records {
		r, err := t.rowOf(ctx, &records[i], records[i+1:])
		if bad, ok := errors.AsType[badRecord](err); ok {
			r = row{refusal: bad.error}
		} else if reason, ok := errors.AsType[ignored](err); ok {
			skipped = append(skipped, reason)
			continue
		} else if err != nil {
			return err
		}

		r.record = &records[i]
		t.hadGaps = t.hadGaps || r.whole != nil
		t.batch.rows = append(t.batch.rows, r)
	}

	rows := t.batch.rows
	t.everHadGaps = t.everHadGaps || t.hadGaps

	// An update is meant to change the row that another writer has stored.
	if t.keyMode == keyFromPosition && t.insertMode != opUpdate {
		if err := t.guard.check(ctx, rows); err != nil {
			clear(t.layouts)
			return err
		}
	}

	if err := t.writer.write(ctx, rows); err != nil {
		clear(t.layouts) // somebody may have changed a table
		return err
	}
	for _, reason := range skipped {
		t.count(reason)
	}
	return nil
}

// NeedsCommit implements connect.EagerCommitter. A record with a gap is bad if it is repeated after its row was deleted.
// And the writer gets past an old change only if the later ones are in the same batch.
func (t *sinkTask) NeedsCommit() bool { return t.hadGaps || t.dependsOnOrder }

// WantsLargeBatches implements connect.BulkWriter. A task that needs commits does not, because after a crash it has to
// get the records of its last batch in one batch again.
func (t *sinkTask) WantsLargeBatches() bool { return !t.everHadGaps && !t.dependsOnOrder }

// Close implements connect.SinkTask.
func (t *sinkTask) Close() error { return t.db.Close() }

// rowOf returns what a record writes. later is the rest of its batch.
func (t *sinkTask) rowOf(ctx context.Context, r *connect.Record, later []connect.Record) (row, error) {
	form := formOf(r)
	if l := t.batch.lastLayout; l != nil && form == t.batch.lastForm {
		return l.rowOf(r, t.batch.newArgs(len(l.fields)), t.detector.GapsOf(r), &t.rounding, t.differences)
	}

	c, err := t.changeOf(r)
	if err != nil {
		return row{}, err
	}

	o, err := t.optionsFor(ctx, c)
	if err != nil {
		return row{}, err
	}
	if c.operation == modeAuto {
		c.operation = o.insertMode
	}

	l, err := t.layoutOf(ctx, o, c, later)
	if err != nil {
		return row{}, err
	}

	// The layout of any other record depends on its values too.
	if c.event == nil && o.keyMode != keyFromHeaders && l.mismatch == "" {
		t.batch.lastForm = form
		t.batch.lastLayout = l
	}

	if l.mismatch != "" {
		if !c.addsRow() {
			return row{}, t.errMismatch(l, c)
		}

		c.operation = opInsert
		if l, err = t.layoutOf(ctx, t.variant(t.withKey(opInsert)), c, later); err != nil {
			return row{}, err
		}
	}
	return l.rowOf(c.record, t.batch.newArgs(len(l.fields)), t.detector.GapsOf(r), &t.rounding, t.differences)
}

// layoutOf returns the layout for a change, and prepares its table unless the layout has a mismatch.
func (t *sinkTask) layoutOf(ctx context.Context, o *sinkOptions, c change, later []connect.Record) (*layout, error) {
	// Only the table as it is now may stop the task, or allow a truncation.
	key := o.layoutKeyOf(c)
	if l := t.layouts[key]; l != nil && c.operation != opTruncate && (l.mismatch == "" || c.addsRow()) {
		return l, nil
	}

	l, err := newLayout(t.db, o, c)
	if err != nil {
		return nil, err
	}
	if l.keys > 0 {
		t.topicKeys[c.record.Topic] = l.keyColumns()
	}

	if t.isImplied(c.operation) {
		if l.mismatch, err = t.keyMismatch(ctx, l, c, later); err != nil {
			return nil, err
		}
	}
	if l.mismatch == "" {
		if err := l.prepareTable(ctx, t.env.Logger); err != nil {
			return nil, err
		}
		t.dependsOnOrder = t.dependsOnOrder || l.dependsOnOrder()
	}

	if len(t.layouts) >= maxLayouts {
		clear(t.layouts)
	}
	t.layouts[key] = l
	return l, nil
}

// count counts an ignored record, and warns if the target now differs from the source.
func (t *sinkTask) count(reason ignored) {
	if n, warn := t.ignored.Add(reason); warn && reason != "" {
		t.env.Warn("the sink ignores changes, so its tables keep rows that the source has removed",
			"event", "connect_changes_ignored", "key", string(reason), "count", n)
	}
}

// checkSink tries the tables for the configured topics, and the rights on them.
func checkSink(ctx context.Context, env connect.Env, o *sinkOptions) error {
	o.database.Direction = database.Writing
	o.database.ReadOnly = true
	db, err := database.OpenWith(ctx, env, o.database)
	if errors.Is(err, fs.ErrNotExist) && o.create {
		return nil // SQLite's file is created with the first table
	} else if err != nil {
		return err
	}
	defer db.Close()

	// Only the records show whether the sink needs more.
	statement := o.insertMode
	if statement == modeAuto {
		statement = opInsert
	}

	for _, topic := range env.Config.List("topics") {
		// A transform may change the topic, and with it the table. The name may also depend on each record.
		name, err := o.tableName(topic, nil)
		renamed, _ := o.tableName(topic+"2", nil)
		if err != nil || env.Config.String("transforms") != "" && name != renamed {
			return nil
		}

		table := db.TableNamed(db.Fold(name))
		columns, err := db.Columns(ctx, table)
		switch {
		case err == nil && len(columns) > 0:
			err = db.CheckWrite(ctx, table, columns[0].Name, statement, o.deletes == enabled || o.truncates == enabled)
		case err == nil && !o.create:
			err = o.errNoTable(table)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// badRecord says why a record can never become a row.
type badRecord struct{ error }

func badRecordf(format string, args ...any) error { return badRecord{fmt.Errorf(format, args...)} }
