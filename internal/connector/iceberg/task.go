package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/data/unavailable"
	"github.com/klamm/klamm/internal/foundation/panics"
	"github.com/klamm/klamm/internal/process/budget"
)

// lastCommitTimeout limits the commit that a task makes when it gives up partitions or stops at a record.
const lastCommitTimeout = 30 * time.Second

// task writes the partitions of one task into their tables.
type task struct {
	*shared
	// ctx ends with the task.
	ctx        context.Context
	tables     map[string]*table // by name
	partitions map[connect.TopicPartition]*partition
	groups     map[connect.TopicPartition]*groupOffset

	memory     *memory
	maintainer *maintainer

	// handled counts the records of the current batch that a repeated call of Put passes over.
	// rejected has the bad ones among them.
	handled  int
	rejected map[int]error
	change   change // for reuse

	// failure is an error that Revoke could not return.
	failure error
}

func newTask(ctx context.Context, env connect.SinkEnv, tables catalog.Catalog, l limits) *task {
	pool := budget.PoolOf(ctx)

	return &task{
		shared: &shared{
			env:     env,
			catalog: tables,
			limits:  l,
			reader:  changeReader{detector: unavailable.NewDetector(env.Config), operationField: env.Config.String(keyOperation)},
			indexes: newIndexes(),
		},
		ctx:        ctx,
		tables:     map[string]*table{},
		partitions: map[connect.TopicPartition]*partition{},
		groups:     map[connect.TopicPartition]*groupOffset{},
		memory:     &memory{lease: pool.Lease(budget.TableRows)},
		maintainer: &maintainer{ctx: ctx, pool: pool},
		rejected:   map[int]error{},
	}
}

// Assign implements connect.PartitionOwner.
func (t *task) Assign(ctx context.Context, added []connect.TopicPartition) (map[connect.TopicPartition]int64, error) {
	if t.failure != nil {
		return nil, t.failure
	}

	starts := map[connect.TopicPartition]int64{}
	var topic string
	var target *table

	for _, name := range added { // they are sorted by topic
		if name.Topic != topic {
			topic, target = name.Topic, t.tableOf(name.Topic)
			if err := target.addTopic(ctx, topic); err != nil {
				return nil, target.wrap(err)
			}
		}

		p, err := newPartition(ctx, t.env, target, name, t.groups[name])
		if err != nil {
			return nil, err
		}

		t.partitions[name], target.partitions[name] = p, p
		target.commits.hadBacklog = target.hasBacklog()
		if p.next >= 0 {
			starts[name] = p.next
		}
	}
	return starts, nil
}

// ChecksTopicIDs implements connect.TopicChecker.
func (t *task) ChecksTopicIDs() {}

func (t *task) tableOf(topic string) *table {
	name := Sink{}.TableOf(t.env.Config, topic)
	if t.tables[name.String()] == nil {
		t.tables[name.String()] = newTable(t.shared, name)
	}
	return t.tables[name.String()]
}

// Revoke implements connect.PartitionOwner. A table's buffer mixes its partitions, so it is committed. That is safe even if the
// partitions have another owner already, because only the first commit from an offset lands.
func (t *task) Revoke(lost []connect.TopicPartition) {
	affected := map[*table]bool{}
	for _, name := range lost {
		if p := t.partitions[name]; p != nil {
			affected[p.table] = true
		}
	}

	ctx, cancel := context.WithTimeout(t.ctx, lastCommitTimeout)
	defer cancel()
	err := t.commit(ctx, func(target *table) bool { return affected[target] })

	for target := range affected {
		for _, name := range lost {
			delete(t.partitions, name)
			delete(target.partitions, name)
		}

		switch {
		case len(target.partitions) == 0:
			t.maintainer.cancel(target)
			target.close()
			delete(t.tables, target.name.String())
		case target.commits.isOpen:
			// The text alone, because a retriable error would not make the worker start the task again.
			t.failure = errors.New("the records of lost partitions could not be committed, so the task starts again: " +
				err.Error())
		}
	}
}

// Put implements connect.SinkTask. It commits only before it takes the first record of a batch, because the worker writes the
// dead letters of a batch after it, and an offset in the table must not pass a record whose dead letter could still get lost.
func (t *task) Put(ctx context.Context, records []connect.Record) error {
	if t.handled == 0 {
		if err := t.prepare(ctx); err != nil {
			return err
		}
	}

	for _, i := range slices.Sorted(maps.Keys(t.rejected)) { // the worker has forgotten them
		if err := t.env.Reject(records[i], t.rejected[i]); err != nil {
			return err
		}
	}

	var p *partition
	for ; t.handled < len(records); t.handled++ {
		r := &records[t.handled]
		if p == nil || p.TopicPartition != r.Origin.TopicPartition {
			p = t.partitions[r.Origin.TopicPartition]
			p.table.noteRecord()
		}

		if err := t.put(ctx, p, records); err != nil {
			return t.stopAt(ctx, err)
		}
		p.advance(r.Origin.Offset, r.Origin.Offset+1)
	}

	t.handled = 0
	clear(t.rejected)
	return nil
}

// put takes the next record of a batch.
func (t *task) put(ctx context.Context, p *partition, records []connect.Record) error {
	r := &records[t.handled]
	if r.Origin.Offset < p.next {
		return fmt.Errorf("topic %s, partition %d is back at offset %d; the task starts again at the table's offsets",
			p.Topic, p.Partition, r.Origin.Offset)
	}

	if err := p.checkTombstones(r.Origin.Offset); err != nil {
		return err
	}

	err := p.table.put(ctx, p, records[t.handled:], &t.change)
	if bad, isBad := errors.AsType[badRecord](err); isBad {
		t.rejected[t.handled] = p.table.wrap(bad.error)
		return t.env.Reject(*r, t.rejected[t.handled])
	}
	return p.table.wrap(err)
}

// stopAt tries to commit the records before the one at which the task stops, so that the table has them while it waits.
func (t *task) stopAt(ctx context.Context, reason error) error {
	if connect.IsRetriable(reason) || t.env.Config.IsSet("errors.deadletterqueue.topic.name") {
		return reason
	}

	ctx, cancel := context.WithTimeout(ctx, lastCommitTimeout)
	defer cancel()

	_ = t.commit(ctx, func(*table) bool { return true }) // the next start reads them again
	return reason
}

// prepare finishes the commits that have begun, and makes room for a batch.
func (t *task) prepare(ctx context.Context) error {
	if err := cmp.Or(t.failure, t.indexes.err()); err != nil {
		return err
	}
	if err := t.commit(ctx, func(target *table) bool { return target.commits.isOpen }); err != nil {
		return err
	}

	for _, target := range t.tables {
		if err := target.tidy(ctx, false); err != nil {
			return target.wrap(err)
		}
	}
	return t.makeRoom(ctx)
}

// Flush implements connect.Flusher. The group's offsets follow the tables', and only show the lag.
func (t *task) Flush(ctx context.Context, next map[connect.TopicPartition]int64) (map[connect.TopicPartition]int64, error) {
	if err := t.prepare(ctx); err != nil {
		return nil, err
	}

	for name, offset := range next {
		if p := t.partitions[name]; p != nil {
			p.passMove(offset)
			if err := p.checkTombstones(offset); err != nil {
				return nil, err
			}
			p.advance(offset, offset)
		}
	}

	now := time.Now()
	for _, target := range t.tables {
		target.trackPace(ctx, now)
	}

	if err := t.commit(ctx, func(target *table) bool { return target.isDue(now) }); err != nil {
		return nil, err
	}

	if t.env.Config.Bool(keyMaintenance) {
		if err := t.maintainer.step(ctx, t.tables); err != nil {
			return nil, err
		}
	}

	stored := map[connect.TopicPartition]int64{}
	for name, p := range t.partitions {
		if p.next >= 0 && (!p.isAhead() || p.table.buffer == nil) {
			stored[name] = p.next
		} else if p.stored.topicID == p.topicID && p.stored.restore == p.restore && p.stored.next >= 0 && !p.isInherited() {
			stored[name] = p.stored.next
		}
	}
	return stored, nil
}

// commit commits the chosen tables. A failure of one does not keep the others from it.
func (t *task) commit(ctx context.Context, chosen func(*table) bool) error {
	var commits errgroup.Group
	commits.SetLimit(parallelism)

	for _, target := range t.tables {
		if chosen(target) {
			commits.Go(func() error {
				return target.wrap(panics.Catch(func() error { return target.commit(ctx) }))
			})
		}
	}
	return commits.Wait()
}

// Adopt implements connect.Verifier. A note is the UUID of the table that an offset is for.
func (t *task) Adopt(name connect.TopicPartition, next int64, note string) {
	t.groups[name] = &groupOffset{next: next}
	if uuid, isOurs := strings.CutPrefix(note, notePrefix); isOurs {
		t.groups[name].tableUUID = uuid
	}
}

// Forget implements connect.Verifier.
func (t *task) Forget(name connect.TopicPartition) { delete(t.groups, name) }

// Note implements connect.Verifier.
// A partition that could not be assigned keeps its note, so that the next start stops there too.
func (t *task) Note(name connect.TopicPartition) string {
	var uuid string
	if p := t.partitions[name]; p != nil && p.isInherited() {
		return ""
	} else if p != nil {
		uuid = p.table.uuid()
	} else if group := t.groups[name]; group != nil {
		uuid = group.tableUUID
	}

	if uuid == "" {
		return ""
	}
	return notePrefix + uuid
}

// notePrefix distinguishes this sink's notes from notes left by another sink with the same connector name.
const notePrefix = "table "

// Verify implements connect.Verifier. Each commit checks the table, and so does the maintenance of an idle one.
func (t *task) Verify(context.Context) error { return nil }

// Close implements connect.SinkTask.
func (t *task) Close() error {
	for _, target := range t.tables {
		t.maintainer.cancel(target)
		target.close()
	}

	t.memory.lease.Close()
	t.catalog.Close()
	return t.indexes.close()
}
