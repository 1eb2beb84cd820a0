package iceberg

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
	"github.com/klamm/klamm/internal/foundation/backoff"
)

// The pause after a conflict doubles from the first to the last of these.
const (
	firstPause = 20 * time.Millisecond
	lastPause  = 2 * time.Second
)

// commits is the state of a task's commits to one table.
type commits struct {
	// isOpen says that a commit has begun, and is not known to have landed. Until it is, the buffer and the positions must not
	// change, because an attempt whose answer was lost may still land with them.
	isOpen bool
	// last is when the previous one ended, and pendingSince when the first record after it arrived.
	last, pendingSince time.Time
	// hadBacklog says that some records that the partitions had at assignment are not committed yet.
	hadBacklog bool
	conflicts  int // in a row
	// drafts were sent, and had no good answer.
	drafts []*snapshot.Draft
}

// discardLosers deletes the manifests of the drafts whose sequence number another snapshot has got. That a table lacks a draft
// would not be enough, because it may have landed and expired, and later snapshots then still use its manifests.
func (c *commits) discardLosers(ctx context.Context, t *metadata.Table) {
	c.drafts = slices.DeleteFunc(c.drafts, func(d *snapshot.Draft) bool {
		i := slices.IndexFunc(t.Snapshots, func(s *metadata.Snapshot) bool { return s.SequenceNumber == d.SequenceNumber })
		if i >= 0 && t.Snapshots[i].ID != d.ID {
			d.Discard(ctx)
		}
		return t.LastSequenceNumber >= d.SequenceNumber
	})
}

// noteRecord is called before the table gets records.
func (t *table) noteRecord() {
	if t.commits.pendingSince.IsZero() {
		t.commits.pendingSince = time.Now()
	}
}

// isAhead reports whether there is anything to commit. That can be offsets alone, as after the marker of a transaction. They are
// committed too, or retention would pass the table's offset, and that would look like a loss.
func (t *table) isAhead() bool {
	for _, p := range t.partitions {
		if t.buffer != nil && p.isAhead() {
			return true
		}
	}
	return false
}

// isDue reports whether to commit now. The interval counts from the last commit, so the records of a quiet topic appear at once.
// So does the end of a backlog.
func (t *table) isDue(now time.Time) bool {
	switch c := &t.commits; {
	case c.isOpen:
		return true
	case !t.isAhead():
		return false
	default:
		return now.Sub(c.last) >= t.env.Config.Millis(keyInterval) || c.hadBacklog && !t.hasBacklog()
	}
}

func (t *table) hasBacklog() bool {
	for _, p := range t.partitions {
		if max(p.next, t.topics[p.Topic].Starts[p.Partition]) < p.backlogEnd {
			return true
		}
	}
	return false
}

// commit adds the buffer's changes and the partitions' positions to the table, in one snapshot. After a retriable
// error, it must be called again before the table takes another record.
func (t *table) commit(ctx context.Context) error {
	if !t.commits.isOpen && !t.isAhead() {
		return nil
	}
	t.commits.isOpen = true

	for {
		if t.isStale {
			if err := t.load(ctx); err != nil {
				return err
			}
		}

		// Iceberg's usual retry would put the files on top of any new snapshot, also one that has the same records.
		landed, err := t.comparePositions()
		if err != nil {
			return err
		}
		if landed {
			return t.finishCommit(ctx)
		}

		if err := t.recoverFrom(ctx, t.attempt(ctx)); err != nil {
			return err
		}
	}
}

// recoverFrom loads the table if an error means that the task's version of it is old, and then returns nil for another
// attempt. A file of that version is missing if another program has replaced its snapshot and expired it.
func (t *table) recoverFrom(ctx context.Context, err error) error {
	if errors.Is(err, catalog.ErrConflict) {
		return t.pauseAndLoad(ctx)
	}
	if !errors.Is(err, warehouse.ErrNotFound) {
		return err
	}

	known := t.MetadataLocation
	t.isStale = true
	if loadErr := t.load(ctx); loadErr != nil || t.MetadataLocation != known {
		return loadErr
	}
	return err
}

// comparePositions reports whether the table has the task's positions. Whichever task has committed them, it then has exactly the
// records before them. Otherwise the table must still be where the task's uncommitted records begin.
func (t *table) comparePositions() (landed bool, _ error) {
	var behind, moved *partition
	for _, p := range t.partitions {
		if !p.isAhead() {
			continue
		}

		current := t.progress.at(p.TopicPartition)
		if current != p.position {
			behind = p
		}
		if current != p.stored {
			moved = p
		}
	}

	if behind != nil && moved != nil {
		return false, fmt.Errorf("another task has committed records of topic %s, partition %d; "+
			"this one starts again at the table's offsets. If that keeps happening, two connectors write the table",
			moved.Topic, moved.Partition)
	}
	return behind == nil, nil
}

func (t *table) attempt(ctx context.Context) error {
	update, err := t.buffer.update(ctx)
	if err != nil {
		return err
	}

	next := t.progress.clone()
	for name, p := range t.partitions {
		if p.isAhead() {
			next.positions[name], next.first[name] = p.position, p.first
		}
	}

	for name, topic := range t.topics {
		if sizes := next.sizes[name]; len(sizes) == 0 || sizes[len(sizes)-1] < len(topic.Ends) {
			next.sizes[name] = append(slices.Clip(sizes), len(topic.Ends))
		}
	}

	next.key, next.keyFromValue = nil, t.mode.keyFromValue
	for _, name := range t.mode.key {
		column, _ := t.layout.schema.FindFieldByName(name)
		next.key = append(next.key, keyColumn{Name: name, ID: column.ID})
	}

	return t.commitSnapshot(ctx, update, next, t.commits.pendingSince)
}

// commitSnapshot makes one attempt to commit an update, whose files were written since some time. Each of our snapshots has the
// progress, and requires that the main branch has not moved, so no task can overwrite the progress of another.
func (t *table) commitSnapshot(ctx context.Context, update snapshot.Update, p *progress, since time.Time) error {
	update.MergeManifests = t.env.Config.Bool(keyMaintenance)

	draft, err := snapshot.Write(ctx, t.Table, update)
	if err != nil {
		return err
	}

	p = p.clone()
	p.snapshot, p.sequence = draft.ID, draft.SequenceNumber
	draft.Summary[keyProgress] = p.summary()

	if len(update.Add) > 0 && time.Since(since) > snapshot.MaxUncommitted {
		return errors.New("the task's files have waited for a day, and could soon be deleted as unused; it writes them again")
	}

	t.commits.drafts = append(t.commits.drafts, draft)
	err = t.commitChange(ctx, metadata.Change{Snapshot: draft.Snapshot, Properties: map[string]string{keyProgress: p.property()}})
	if err == nil {
		t.commits.discardLosers(ctx, t.Metadata)
	}
	return err
}

// commitChange makes one attempt to commit a change.
func (t *table) commitChange(ctx context.Context, change metadata.Change) error {
	began := time.Now()
	t.isStale = true

	committed, err := t.catalog.Commit(ctx, t.Table, change)
	if err != nil {
		return err
	}

	t.commits.conflicts = 0
	return t.adopt(committed, began)
}

// pauseAndLoad follows a conflict. The pause is random, so that tasks do not meet again.
func (t *table) pauseAndLoad(ctx context.Context) error {
	t.isStale = true
	t.commits.conflicts++

	if !backoff.Sleep(ctx, rand.N(backoff.Nth(t.commits.conflicts, firstPause, lastPause))) {
		return ctx.Err()
	}
	return t.load(ctx)
}

func (t *table) finishCommit(ctx context.Context) error {
	if err := t.buffer.committed(ctx); err != nil {
		return err
	}

	for _, p := range t.partitions {
		if p.next >= 0 {
			p.stored = p.position
		}
	}

	c := &t.commits
	c.isOpen, c.last, c.pendingSince = false, time.Now(), time.Time{}
	c.hadBacklog = c.hadBacklog && t.hasBacklog()
	t.upkeep.hasChanged = true
	return nil
}
