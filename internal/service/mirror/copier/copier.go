// Package copier copies the records of some partitions from one cluster to another.
//
// The copy's log is the checkpoint. A partition is first located: the copy's end says where to continue, and the original must
// still have the history that was copied. Then a lane, of which each leader of the originals has one, fetches and appends it.
// After any error, the lane drops what it has fetched and hands the partition back, to be located again. So a lane never appends
// a record from a leader whose history has not been checked.
//
// Start reading at copier.go, locate.go and lane.go.
package copier

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/service/mirror/layout"
	"github.com/klamm/klamm/internal/service/mirror/pipe"
)

const (
	firstRetry = 50 * time.Millisecond
	lastRetry  = 2 * time.Second
	// troubleDelay is how long a partition may fail before it counts as waiting. An election takes less.
	troubleDelay = 10 * time.Second
	// transferTimeout limits a request with records.
	transferTimeout = 30 * time.Second
)

// Options configure a Copier.
type Options struct {
	Handle mirrors.Handle
	// From has the originals, and To the copies. The copier opens its own connections for records.
	From, To *client.Client
	// Reversed says that To is the mirror's source, whose id SourceCluster is.
	Reversed      bool
	SourceCluster string
	// Standby says that the mirror is one. Its reconciler then moves the copies' starts, because they must not pass the cut's.
	Standby bool
	// Codecs decompress what has to be converted or compared.
	Codecs *record.Codecs
	// Memory is charged for each fetch.
	Memory *budget.Pool
	// Pace limits the bytes of all copiers of a mirror.
	Pace *Pace
	// Copied gets the number of bytes and records of each append, and Skipped the offsets that the original deleted first.
	Copied  func(bytes, records int)
	Skipped func(offsets int64)
	Logger  *slog.Logger
}

// Copier copies the partitions that it is given. Its methods are safe for concurrent use.
type Copier struct {
	Options
	configs *topicConfigs
	buffers pipe.Buffers
	wake    chan struct{}

	mu         sync.Mutex // guards what follows
	partitions map[mirrors.PartitionID]*partition
	idle       []*partition // those that no lane has
}

// New returns a copier, which needs Run.
func New(o Options) *Copier {
	return &Copier{
		Options:    o,
		configs:    &topicConfigs{},
		wake:       make(chan struct{}, 1),
		partitions: map[mirrors.PartitionID]*partition{},
	}
}

// Assign replaces the partitions to copy. Each comes with the record of its topic.
func (c *Copier) Assign(wanted map[mirrors.PartitionID]*mirrors.Topic) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for id, p := range c.partitions {
		if t := wanted[id]; t == nil || t.Round != p.topic.Round {
			p.dropped.Store(true)
			delete(c.partitions, id)
		}
	}

	for id, t := range wanted {
		if c.partitions[id] == nil {
			p := newPartition(id, t, c.Reversed)
			c.partitions[id] = p
			c.idle = append(c.idle, p)
			cadence.Wake(c.wake)
		}
	}
}

// Waiting returns the partitions that have failed for a while, with the latest cause.
func (c *Copier) Waiting() map[mirrors.PartitionID]error {
	c.mu.Lock()
	defer c.mu.Unlock()

	waiting := map[mirrors.PartitionID]error{}
	for id, p := range c.partitions {
		if t := p.trouble.Load(); t != nil && time.Since(t.since) > troubleDelay {
			waiting[id] = t.cause
		}
	}
	return waiting
}

// Run copies until ctx ends.
func (c *Copier) Run(ctx context.Context) {
	lanes := &lanes{copier: c, byLeader: map[laneID]*lane{}}
	defer lanes.running.Wait()

	for ctx.Err() == nil {
		due, next := c.takeDue()
		if len(due) > 0 {
			c.dispatch(ctx, lanes, due)
			continue
		}

		select {
		case <-c.wake:
		case <-next:
		case <-ctx.Done():
		}
	}
}

// takeDue returns the idle partitions whose pause has ended, and a signal for when to look again.
func (c *Copier) takeDue() (due []*partition, next <-chan time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := time.Now()
	c.idle = slices.DeleteFunc(c.idle, func(p *partition) bool {
		if !p.dropped.Load() && !p.retryAt.After(now) {
			due = append(due, p)
			return true
		}
		return p.dropped.Load()
	})

	if len(c.idle) > 0 {
		next = time.After(firstRetry)
	}
	return due, next
}

// dispatch locates partitions, and passes them to their lanes.
func (c *Copier) dispatch(ctx context.Context, lanes *lanes, due []*partition) {
	failed := c.locate(ctx, due, func(p *partition) { lanes.of(ctx, laneID{p.from.Broker, p.rewrites()}).add(p) })
	c.handBack(ctx, failed)
}

// handBack takes partitions that have failed. It stores why some of them stop, and lets the others try again.
func (c *Copier) handBack(ctx context.Context, partitions []*partition) {
	if len(partitions) == 0 {
		return
	}
	c.storeStops(ctx, partitions)

	c.mu.Lock()
	defer c.mu.Unlock()

	for _, p := range partitions {
		since := time.Now()
		if earlier := p.trouble.Load(); earlier != nil {
			since = earlier.since
		}
		p.trouble.Store(&trouble{since, p.err})

		p.pause = backoff.After(p.pause, firstRetry, lastRetry)
		p.retryAt = time.Now().Add(p.pause)
		c.idle = append(c.idle, p)
	}
	cadence.Wake(c.wake)
}

// storeStops stores the stops among the errors of some partitions. The next Assign then takes those away.
func (c *Copier) storeStops(ctx context.Context, partitions []*partition) {
	c.confirmBehind(ctx, partitions)

	var changes []change
	for _, p := range partitions {
		if stop, ok := errors.AsType[stopError](p.err); ok && !p.dropped.Load() {
			changes = append(changes, change{p, stopEdit(stop.cause, p.record.Epochs), nil})
		}
	}
	if len(changes) == 0 || c.store(ctx, changes) != nil {
		return
	}

	for _, ch := range changes {
		if p := ch.partition; p.record.Stop != "" { // otherwise a step or another instance has come first
			c.Logger.Error("a partition of a mirror has stopped", "event", "mirror_stopped",
				"topic", p.id.Topic, "partition", p.id.Index, "error", p.err)
		}
	}
}

// stopEdit returns the edit that stores a stop, which was decided on the basis of some epochs. A replaced leader can answer a read
// of the stored state with an old state, and only a write is checked against the current one. If that has other epochs, the edit
// changes nothing, so the partition is located again.
func stopEdit(cause string, basis []mirrors.Epoch) func(*mirrors.Partition) {
	return func(r *mirrors.Partition) {
		if slices.Equal(r.Epochs, basis) {
			r.Stop = cause
		}
	}
}

// confirmBehind reads the ends of the copies that seem to be too far behind once more. Those that have grown are located again.
func (c *Copier) confirmBehind(ctx context.Context, partitions []*partition) {
	behind := slices.DeleteFunc(slices.Clone(partitions), func(p *partition) bool {
		stop, _ := errors.AsType[stopError](p.err)
		return !stop.behind
	})
	for p, err := range c.overtaken(ctx, behind) {
		p.err = err
	}
}

// overtaken returns an error for each partition whose copy may end later than this instance believes.
func (c *Copier) overtaken(ctx context.Context, partitions []*partition) map[*partition]error {
	if len(partitions) == 0 {
		return nil
	}

	ids := client.Map(partitions, func(p *partition) mirrors.PartitionID { return p.id })
	topics := client.Map(ids, func(id mirrors.PartitionID) string { return id.Topic })
	copies, err := layout.Of(ctx, c.To, slices.Compact(slices.Sorted(slices.Values(topics))))

	var ends layout.Answers[int64]
	if err == nil {
		ends = copies.Offsets(ctx, ids, layout.End)
	}

	errs := map[*partition]error{}
	for _, p := range partitions {
		if err := cmp.Or(err, ends[p.id].Err); err != nil {
			errs[p] = writing(err)
		} else if ends[p.id].Value > p.end {
			errs[p] = errOvertaken
		}
	}
	return errs
}

// lanes are the lanes of a copier.
type lanes struct {
	copier   *Copier
	byLeader map[laneID]*lane
	running  sync.WaitGroup
}

// laneID keeps the partitions that are rewritten apart, because they read only what is committed.
type laneID struct {
	leader   int32
	rewrites bool
}

func (all *lanes) of(ctx context.Context, id laneID) *lane {
	l := all.byLeader[id]
	if l == nil {
		l = newLane(all.copier, id.leader)
		all.byLeader[id] = l
		all.running.Go(func() { l.run(ctx) })
	}
	return l
}
