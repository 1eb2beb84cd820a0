package engine

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/protocol/taskmeta"
	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

const (
	restoreBytes = 1 << 20 // from one partition at a time
	// restoreRecords is how many records are decoded at a time.
	restoreRecords = 512
	// bulkOffsets is the backlog from which a partition is restored with a state.Loader.
	bulkOffsets = 100_000
	// maxLoaders is how many of those the active tasks have at a time. Others have as many.
	maxLoaders = 2
	// maxCatchingUp is how many partitions of active tasks are restored at a time, which limits the memory. Others have as many.
	maxCatchingUp = 4
)

// restorer brings local stores up to date with their changelogs.
type restorer struct {
	in      *Instance
	fetcher *fetch.Fetcher
	slots   map[Role]chan struct{}
	bulk    map[Role]chan struct{}
}

func newRestorer(ctx context.Context, in *Instance, cl *kgo.Client) *restorer {
	slots := map[Role]chan struct{}{Active: make(chan struct{}, maxCatchingUp), Standby: make(chan struct{}, maxCatchingUp)}
	bulk := map[Role]chan struct{}{Active: make(chan struct{}, maxLoaders), Standby: make(chan struct{}, maxLoaders)}
	return &restorer{in, in.newFetcher(ctx, cl, restoreBytes, in.budget.restoring), slots, bulk}
}

type topicPartition struct {
	topic     string
	partition int32
}

// changelog is a partition of a store's topic.
type changelog struct {
	store *task.Store
	topicPartition
	size     int32 // the number of partitions of a global table's topic; otherwise 0
	position state.Position
	start    int64
	end      int64 // the high watermark, so that restoring waits for the open transaction of an earlier owner
	usable   bool  // the local copy can be continued at position
	replaced bool  // the local copy is from an earlier topic with this name
	// tombstoneLife is how long the copy may go without reading the topic.
	tombstoneLife time.Duration

	// clock is a time that the store's operator has reached. Restoration drops what has expired by then.
	clock atomic.Int64

	// Set by the restoration.
	fromStart bool
	restored  int   // records
	afterLast int64 // the offset after the last of them, or 0
}

// committedClock returns a time that the clocks of a task had reached when it committed some offsets.
func committedClock(offsets []task.Offset) int64 {
	clock, held := int64(task.NoTime), int64(math.MaxInt64)
	for _, o := range offsets {
		m, _ := taskmeta.Parse(o.Metadata)
		p := m.Progress()

		clock = max(clock, p.Time)
		if p.Pending || p.Active {
			held = min(held, p.Time)
		}
	}

	return min(clock, held)
}

// mayLackOpenWindows reports whether retention may have deleted records that were still needed. It goes by the wall clock, and
// keeps windows for a day longer than they last.
func (c *changelog) mayLackOpenWindows() bool {
	behind := time.Since(time.UnixMilli(c.clock.Load())) > 24*time.Hour
	return c.store.Layout.ExpiredBefore != nil && c.fromStart && c.start > 0 && behind
}

// inspect compares a local copy with its changelog.
func (r *restorer) inspect(ctx context.Context, known *topics, store *task.Store, partition int32) (c *changelog, err error) {
	c = &changelog{store: store, topicPartition: topicPartition{r.in.o.Topology.Changelog(store), partition}}
	if store.GlobalTopic != "" {
		c.size = known.sizes[c.topic]
	}

	if c.start, err = r.in.listOffset(ctx, c.topic, partition, earliest); err != nil {
		return nil, err
	}
	if c.end, err = r.in.listOffset(ctx, c.topic, partition, latest); err != nil {
		return nil, err
	}
	if c.position, c.usable, err = r.in.db.Position(&store.Spec, partition); err != nil {
		return nil, err
	}
	p := c.position
	c.replaced = c.usable && p.TopicID != known.ids[c.topic]
	missedTombstones := r.mayHaveMissedTombstones(ctx, c)
	c.usable = c.usable && p.TopicID == known.ids[c.topic] && p.Offset >= c.start && p.Offset <= c.end && !missedTombstones
	if _, diverged := r.in.diverged.Load(c.topicPartition); diverged {
		c.usable = false
	}

	c.position.TopicID = known.ids[c.topic]
	return c, nil
}

// clear deletes the local copy, so that it is restored from the start.
func (r *restorer) clear(c *changelog) error {
	c.position.Offset = c.start
	c.usable, c.fromStart = true, true
	r.in.diverged.Delete(c.topicPartition)
	return r.in.db.Clear(&c.store.Spec, c.partition)
}

// catchUp restores a changelog up to the end that it had when it was inspected. It first clears a copy that is not usable.
func (r *restorer) catchUp(ctx context.Context, c *changelog, role Role) error {
	if !c.usable {
		if err := r.clear(c); err != nil {
			return err
		}
	}
	if c.position.Offset >= c.end {
		return nil
	}
	defer r.in.board.setRestoring(c, 0)
	r.in.board.setRestoring(c, c.end-c.position.Offset)

	turns := r.slots[role]
	var loader *state.Loader
	if c.end-c.position.Offset >= bulkOffsets {
		turns = r.bulk[role]
		loader = r.in.db.NewLoader(&c.store.Spec, c.partition, r.in.budget.database/3/maxLoaders)
		defer loader.Close()
	}

	select {
	case turns <- struct{}{}:
		defer func() { <-turns }()
	case <-ctx.Done():
		return ctx.Err()
	}
	return r.follow(ctx, c, c.end, loader)
}

// follow applies a changelog until an offset, which may be math.MaxInt64. Without a loader, it writes each batch at
// once.
func (r *restorer) follow(ctx context.Context, c *changelog, until int64, loader *state.Loader) error {
	ready := make(chan struct{}, 1)
	topic := fetch.Topic{Name: c.topic, ID: c.position.TopicID, Partitions: c.size}
	cursor := r.fetcher.Open(topic, c.partition, c.position.Offset, ready)
	defer cursor.Close()

	away := newAbsence(c)
	looks := time.NewTicker(away.limit / 2)
	defer looks.Stop()

	var entries []state.Entry
	for c.position.Offset < until {
		if err := ctx.Err(); err != nil {
			return err
		}
		batch := cursor.Take(restoreRecords)
		if _, truncated := errors.AsType[*fetch.TruncatedError](batch.Err); truncated {
			r.in.diverged.Store(c.topicPartition, true) // its offsets alone may look right again
		}
		if batch.Err != nil {
			return classifyFetch(batch.Err)
		}
		if batch.Next == c.position.Offset {
			if batch.Stall == nil && !away.isTooLong() {
				away.noteContact()
			}

			select {
			case <-ready:
			case <-looks.C:
			case <-ctx.Done():
			}
			continue
		}
		if away.isTooLong() {
			r.in.diverged.Store(c.topicPartition, true)
			return restartError{fmt.Errorf("topic %s was out of reach and may have lost tombstones; it is read again", c.topic)}
		}

		c.position.Offset = batch.Next
		if n := len(batch.Records); n > 0 {
			c.restored += n
			c.afterLast = batch.Records[n-1].Offset + 1
		}

		entries = task.AppendChangelog(entries[:0], batch.Records)
		if err := r.apply(ctx, c, entries, until, loader); err != nil {
			return fmt.Errorf("restore store %s from topic %s: %w", c.store.Name, c.topic, err)
		}
		r.in.metrics.restored.Add(float64(len(entries)))
		clear(entries)
		away.noteContact()

		if until != math.MaxInt64 {
			r.in.board.setRestoring(c, until-c.position.Offset)
		}
	}
	return nil
}

// apply writes the entries that lead up to a changelog's position. A loader may keep them back until the position has
// reached until.
func (r *restorer) apply(ctx context.Context, c *changelog, entries []state.Entry, until int64, loader *state.Loader) error {
	if loader == nil {
		return r.in.db.RestoreAt(&c.store.Spec, c.partition, entries, c.position, c.clock.Load())
	}

	if err := loader.Add(entries, c.position.Offset); err != nil {
		return err
	}
	if !loader.Full() && c.position.Offset < until {
		return nil
	}
	return loader.Commit(ctx, c.position, c.clock.Load())
}

// startGlobals restores the global stores, and keeps them up to date in goroutines that start runs.
func (r *restorer) startGlobals(ctx context.Context, known *topics, start func(func(context.Context) error)) error {
	for _, store := range r.in.o.Topology.Globals {
		var changelogs []*changelog
		usable := true
		for p := range known.sizes[store.GlobalTopic] {
			c, err := r.inspect(ctx, known, store, p)
			if err != nil {
				return err
			}
			// A partition without records has no position.
			changelogs, usable = append(changelogs, c), usable && (c.usable || c.end == 0 && c.position.Offset == 0)
		}
		for _, c := range changelogs {
			c.usable = true
			if !usable { // all partitions are in one store
				if err := r.clear(c); err != nil {
					return err
				}
			}
		}
		for _, c := range changelogs {
			if err := r.catchUp(ctx, c, Active); err != nil {
				return err
			}
			start(func(ctx context.Context) error { return r.follow(ctx, c, math.MaxInt64, nil) })
		}
	}
	r.in.board.open(r.in.db)
	return nil
}
