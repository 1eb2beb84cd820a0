package iceberg

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/rows"
	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
)

// shared is what the tables of a task have in common.
type shared struct {
	env     connect.SinkEnv
	catalog catalog.Catalog
	limits  limits
	reader  changeReader
	indexes *indexes
}

// table is a task's state of one table.
// Its methods must not run concurrently, but different tables may be used concurrently.
type table struct {
	*shared
	name       connect.TableName
	topics     map[string]connect.Topic
	partitions map[connect.TopicPartition]*partition

	// Table is nil until the table exists. progress belongs to it, and is empty before its first commit.
	*catalog.Table
	progress *progress
	loaded   time.Time
	// isStale says that the catalog may have a newer Table, because a commit has failed.
	isStale bool
	// view may be behind Table.
	view snapshot.View

	// buffer is nil until the mode is known.
	buffer buffer
	mode   mode
	layout *layout
	cuts   connect.Tally[string]
	move   *move // may be nil

	commits  commits
	handOver handOver
	upkeep   upkeep
	// askedEnds is when trackPace last asked for the ends of the partitions.
	askedEnds time.Time
}

// buffer has the changes that are not committed yet.
type buffer interface {
	// add takes a change, or nothing of it after an error. That is rows.ErrEvolve, a badRecord or a reason to stop.
	add(ctx context.Context, c *change) error
	// bytes returns how much memory the changes take.
	bytes() int64
	// tidy keeps the buffer's files within their limits, and frees memory if asked to. It reports false if only a commit can.
	tidy(ctx context.Context, freeMemory bool) (bool, error)
	// update stores the changes as files for the snapshot after the current one. Each attempt of a commit calls it.
	update(ctx context.Context) (snapshot.Update, error)
	// committed empties the buffer, once the table has its changes.
	committed(ctx context.Context) error
	// close releases everything.
	close()
}

// layout is a schema and a partition spec of the table. Rows that were encoded for an earlier one stay valid.
type layout struct {
	*rows.Encoder
	schema *ice.Schema
	spec   ice.PartitionSpec
}

// fileKey is what the rows of one data file have in common.
type fileKey struct {
	layout    *layout
	partition string
}

func newTable(s *shared, name connect.TableName) *table {
	return &table{
		shared:     s,
		name:       name,
		topics:     map[string]connect.Topic{},
		partitions: map[connect.TopicPartition]*partition{},
		progress:   newProgress(),
		upkeep:     upkeep{unreadable: map[string]bool{}},
	}
}

// uuid returns "" if the table does not exist.
func (t *table) uuid() string {
	if t.Table == nil {
		return ""
	}
	return t.Metadata.UUID
}

// wrap names the table in an error.
func (t *table) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("table %s: %w", t.name, err)
}

// addTopic prepares for new partitions of a topic. It loads the table, because their last owner may just have committed.
func (t *table) addTopic(ctx context.Context, name string) error {
	topic, err := t.env.Topic(ctx, name)
	if err != nil {
		return err
	}

	if known, isKnown := t.topics[name]; isKnown && known.ID != topic.ID {
		return fmt.Errorf("topic %s was deleted and created again while the task read it", name)
	}
	if len(topic.Ends) >= len(t.topics[name].Ends) { // a broker may lag behind one that has answered before
		t.topics[name] = topic
	}

	if err := t.load(ctx); err != nil {
		return err
	}
	return t.checkTopics()
}

// load reads the table from its catalog.
func (t *table) load(ctx context.Context) error {
	began := time.Now()

	loaded, err := t.catalog.Load(ctx, t.name)
	switch {
	case errors.Is(err, catalog.ErrNoTable) && t.Table == nil:
		return nil
	case errors.Is(err, catalog.ErrNoTable):
		return errors.New("it was deleted while the task wrote to it")
	case err != nil:
		return err
	case t.Table != nil && loaded.Metadata.UUID != t.uuid():
		return errors.New("it was replaced while the task wrote to it")
	}

	t.commits.discardLosers(ctx, loaded.Metadata)
	return t.adopt(loaded, began)
}

// adopt makes a version of the table the current one. asOf is a time at which it was the latest.
func (t *table) adopt(current *catalog.Table, asOf time.Time) error {
	p, undone, err := progressOf(current.Metadata)
	if err == nil && undone != 0 {
		err = t.env.Lose(rolledBack(t, undone))
	}
	if err != nil {
		return err
	}

	t.Table = current
	t.loaded = asOf
	t.isStale = false
	if p == nil {
		return t.updateLayout()
	}

	// Without this, an idle task would never notice a catalog that has lost a commit which it had confirmed.
	for name, owned := range t.partitions {
		if at := p.at(name); at.next < owned.stored.next && at.topicID == owned.stored.topicID &&
			at.restore == owned.stored.restore {
			return fmt.Errorf("it no longer has the records of topic %s, partition %d from offset %d; "+
				"the task starts again there", name.Topic, name.Partition, at.next)
		}
	}

	t.progress = p
	m, err := t.storedMode()
	switch {
	case err != nil:
		return err
	case t.buffer == nil:
		return t.open(m)
	case !slices.Equal(m.key, t.mode.key):
		return errors.New("the columns of its key have changed while the task wrote to it")
	}
	return t.updateLayout()
}

// open prepares the buffer of an existing table.
func (t *table) open(m mode) error {
	t.mode = m
	if err := t.checkTopics(); err != nil {
		return err
	}

	if m.upserts() {
		t.buffer = newUpserter(t)
	} else {
		t.buffer = newAppender(t)
	}
	return t.updateLayout()
}

// updateLayout follows the table's schema and partition spec.
func (t *table) updateLayout() error {
	schema, spec := t.Metadata.Schema(), t.Metadata.Spec()
	if t.buffer == nil || t.layout != nil && t.layout.schema.ID == schema.ID && t.layout.spec.ID() == spec.ID() {
		return nil
	}

	options := t.rowOptions(t.mode)
	if options.Cut != nil {
		options.Cut = t.countCut
	}

	encoder, err := rows.NewEncoder(schema, spec, options)
	if err != nil {
		return err
	}

	t.layout = &layout{Encoder: encoder, schema: schema, spec: spec}
	return nil
}

func (t *table) rowOptions(m mode) rows.Options {
	types, _ := rows.ParseTypes(t.env.Config.String(keyTypes)) // the key's check has parsed them
	o := rows.Options{
		Key:           m.key,
		KeyFromValue:  m.keyFromValue,
		Types:         types,
		VariableScale: int(t.env.Config.Int(rows.KeyVariableScale)),
	}

	if t.env.Config.String(rows.KeyRounding) == "warn" {
		o.Cut = func(string) {} // only the layout's encoder stores records, so only that counts them
	}

	if t.Table != nil {
		o.FixedSchema = !t.env.Config.Bool(keyEvolve)

		spec := t.Metadata.Spec()
		for _, field := range spec.Fields() {
			o.PartitionNames = append(o.PartitionNames, field.Name)
		}
	}
	return o
}

func (t *table) countCut(column string) {
	if count, warn := t.cuts.Add(column); warn {
		t.env.Warn("a column rounds or cuts values", "event", "connect_values_rounded",
			"table", t.name.String(), "column", column, "type", "microseconds", "count", count)
	}
}

// put takes the first of some records. The others may belong to other tables.
func (t *table) put(ctx context.Context, p *partition, records []connect.Record, c *change) error {
	if t.buffer == nil {
		if err := t.begin(ctx, records); err != nil || t.buffer == nil {
			return err
		}
	}

	if err := t.reader.read(&records[0], t.mode.upserts(), c); err != nil {
		return badRecord{err}
	}
	c.isBacklog = c.Offset < p.backlogEnd

	for {
		err := t.buffer.add(ctx, c)
		if err == nil {
			return nil
		}

		if errors.Is(err, rows.ErrEvolve) {
			err = t.evolve(ctx, t.mode, records, err)
		} else {
			err = t.recoverFrom(ctx, err)
		}
		if _, isBad := errors.AsType[badRecord](err); isBad {
			err = t.retire(ctx, err)
		}
		if err != nil {
			return err
		}
	}
}

// tidy keeps the buffer within its limits, with a commit if nothing less does.
func (t *table) tidy(ctx context.Context, freeMemory bool) error {
	if t.buffer == nil {
		return nil
	}

	if isDone, err := t.buffer.tidy(ctx, freeMemory); isDone || err != nil {
		return err
	}
	return t.commit(ctx)
}

func (t *table) bytes() int64 {
	if t.buffer == nil {
		return 0
	}
	return t.buffer.bytes()
}

func (t *table) close() {
	if t.buffer != nil {
		t.buffer.close()
	}
}
