package reconciler

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// supportInterval is the pause between two questions to a cluster that could not erase records.
const supportInterval = time.Minute

// erasureFollower repeats in the copies what is erased in the originals, for one direction. The originals' brokers hide those
// records, so only what was fetched earlier is concerned. It is safe for concurrent use.
type erasureFollower struct {
	r        *Reconciler
	reversed bool
	// progress is what the status stores, and failure the error of the latest round. Both may be nil.
	progress atomic.Pointer[mirrors.ErasureProgress]
	failure  atomic.Pointer[error]

	// turn is full during a round, and guards what follows. A round waits for the network, and a poll that waits for a round must
	// still end at its deadline.
	turn chan struct{}
	// supported says that the originals' cluster can erase, and askedAt is when it was last asked.
	supported bool
	askedAt   time.Time
	// left has what the copies did not reach yet of each erasure after the progress.
	left map[erasing.ID][]erasure.Part
	// applied is the erasure up to which all that is copied so far is erased.
	applied erasing.ID
}

// runErasures follows the erasures of both clusters until ctx ends.
func (r *Reconciler) runErasures(ctx context.Context) {
	for backoff.Sleep(ctx, stepInterval) {
		r.followErasures(ctx)
	}
}

// followErasures does a round in each direction that has topics. A paused mirror does too, because it can fail over.
func (r *Reconciler) followErasures(ctx context.Context) {
	topics, _ := r.topics()
	for _, f := range r.erasures {
		hasTopics := len(where(topics, func(t *mirrors.Topic) bool { return t.Reversed == f.reversed })) > 0
		if hasTopics {
			f.failure.Store(new(f.follow(ctx)))
		}
	}
}

func (f *erasureFollower) follow(ctx context.Context) error {
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}

	// The poll reports a cluster that cannot be reached.
	from, err := f.originals(ctx)
	if err != nil || !f.isSupported(ctx, from) {
		return nil
	}

	// A second round tells the originals' brokers at once, since the command that has erased the records waits for that.
	for before := erasing.ID(-1); before != f.applied; {
		before = f.applied
		if err := f.round(ctx, from); err != nil {
			return err
		}
	}
	return nil
}

func (f *erasureFollower) originals(ctx context.Context) (*client.Client, error) {
	if f.reversed {
		return f.r.Home, nil
	}
	return f.r.Source(ctx)
}

// isSupported keeps the queries from other vendors' brokers, to which they would look like attempts to delete records.
func (f *erasureFollower) isSupported(ctx context.Context, from *client.Client) bool {
	if !f.supported && time.Since(f.askedAt) >= supportInterval {
		supported, err := erasures.Supported(ctx, from)
		f.supported = supported
		if err == nil {
			f.askedAt = time.Now()
		}
	}
	return f.supported
}

func (f *erasureFollower) round(ctx context.Context, from *client.Client) error {
	progress := client.Deref(f.progress.Load())
	filter := erasing.Filter{After: progress.Through}
	if !f.reversed { // the home knows its own mirrors
		filter.Mirror = &erasing.Mirror{Name: f.r.Handle.Name, ID: f.r.Handle.ID, Applied: f.applied}
	}

	answer, err := erasures.List(ctx, from, filter)
	if err != nil {
		return nil // the poll reports that too
	}
	if answer.Forgotten > max(progress.Through, f.applied) {
		progress.Missed = answer.Forgotten
	}

	var failed error
	through, applied := answer.Latest, answer.Latest
	if len(answer.Erasures) > 0 {
		v, err := f.r.describe(ctx)
		if err != nil {
			return err
		}

		for _, s := range answer.Erasures {
			complete, err := f.repeat(ctx, v, &s)
			if err != nil {
				applied, failed = min(applied, s.ID-1), fmt.Errorf("topic %s: %w", s.Name, err)
			}

			// Until an erasure is done, a leader that has not heard of it may still send its records to a new copy.
			if !complete || !s.Done() {
				through = min(through, s.ID-1)
			}
		}
	}

	progress.Through = max(progress.Through, through)
	f.progress.Store(&progress)
	f.applied = applied
	maps.DeleteFunc(f.left, func(id erasing.ID, _ []erasure.Part) bool { return id <= progress.Through })
	return failed
}

// repeat erases in a copy what it has of an erasure. It reports whether the copy can get no more of those records.
func (f *erasureFollower) repeat(ctx context.Context, v *clusterView, s *erasing.Status) (complete bool, err error) {
	t := v.topics[s.Name]
	if t == nil || t.Reversed != f.reversed || t.Producer != nil || t.Phase == mirrors.Resyncing {
		return true, nil
	}

	// After a promotion, the two topics are independent.
	original, copied := v.sides(s.Name)
	if original.id != mirrors.TopicID(s.TopicID) || copied.lost(s.Name) || t.Cut != nil && s.ID.Time().After(t.Cut.At) {
		return true, nil
	}
	if t.Phase == mirrors.FailingOver { // nobody knows yet where the copy ends
		return false, nil
	}

	parts, err := f.leftOf(ctx, original.Layout, s)
	if err != nil || len(parts) == 0 {
		return err == nil, err
	}

	due, later, err := reached(ctx, copied.Layout, s.Name, t, parts)
	if err == nil && len(due) > 0 {
		err = eraseInCopy(ctx, copied, s, due)
	}
	if err != nil {
		return false, err
	}

	f.left[s.ID] = later
	return len(later) == 0, nil
}

// leftOf returns the parts of an erasure that have not been repeated yet.
func (f *erasureFollower) leftOf(ctx context.Context, originals *layout.Layout, s *erasing.Status) ([]erasure.Part, error) {
	if parts, known := f.left[s.ID]; known {
		return parts, nil
	}

	parts, err := erasures.PartsOf(ctx, originals.Client, s.ID)
	if err != nil {
		return nil, err
	}
	for i := range parts {
		if parts[i], err = withinHistory(ctx, originals, s.Name, parts[i]); err != nil {
			return nil, err
		}
	}

	f.left[s.ID] = erasure.Merge(parts)
	return f.left[s.ID], nil
}

// withinHistory leaves out the offsets that the original has given to other records since, as after a failover. The copy has
// leader epochs of its own, so it could not tell.
func withinHistory(ctx context.Context, originals *layout.Layout, topic string, p erasure.Part) (erasure.Part, error) {
	id := mirrors.PartitionID{Topic: topic, Index: p.Partition}
	ends := map[int32]int64{}
	for _, epoch := range p.Epochs() {
		end := originals.EpochEnds(ctx, map[mirrors.PartitionID]int32{id: epoch})[id]
		if end.Err != nil {
			return p, fmt.Errorf("the original of %s does not answer: %w", id, end.Err)
		}
		ends[epoch] = max(end.Value, 0)
	}

	records := slices.DeleteFunc(slices.Clone(p.Records.Records()), func(r erasure.Record) bool {
		return r.Offset >= ends[r.Epoch]
	})
	keys := slices.Clone(p.Keys.All())
	for i, k := range keys {
		keys[i].Before.Offset = min(k.Before.Offset, ends[k.Before.Epoch])
	}
	p.Records, p.Keys = erasure.NewSet(records...), erasure.NewKeys(keys...)
	return p, nil
}

// reached divides parts into what a copy has got, and what it may still get. A response that was fetched before the erasure can
// be appended much later, but only at the copy's end.
func reached(
	ctx context.Context, copies *layout.Layout, name string, t *mirrors.Topic, parts []erasure.Part,
) (due, later []erasure.Part, err error) {
	ends := copies.Offsets(ctx, copies.Partitions(name), layout.End)
	for _, p := range parts {
		answer, exists := ends[mirrors.PartitionID{Topic: name, Index: p.Partition}]
		if !exists && !copies.Topics[name].Missing() && copies.Topics[name].Err != nil {
			answer.Err = copies.Topics[name].Err
		}
		if answer.Err != nil {
			return nil, nil, fmt.Errorf("the copy of partition %d does not answer: %w", p.Partition, answer.Err)
		}

		if t.Cut != nil { // the later records are the promoted topic's own
			if int(p.Partition) < len(t.Cut.Copy) {
				due = append(due, p.Before(t.Cut.Copy[p.Partition]))
			}
			continue
		}

		// The keys wait for their deletes, so that the copy's readers do not keep rows that the topic no longer has.
		now := erasure.Part{Partition: p.Partition, Records: p.Records.Between(0, answer.Value), IsTable: p.IsTable}
		rest := erasure.Part{Partition: p.Partition, Records: p.Records.Between(answer.Value, math.MaxInt64), IsTable: p.IsTable}
		if p.Keys.End() <= answer.Value {
			now.Keys = p.Keys
		} else {
			rest.Keys = p.Keys
		}
		due, later = append(due, now), append(later, rest)
	}
	return erasure.Merge(due), erasure.Merge(later), nil
}

// eraseInCopy erases the records at some offsets of a copy, under the name of the original's request.
func eraseInCopy(ctx context.Context, copied side, s *erasing.Status, parts []erasure.Part) error {
	for i, p := range parts {
		leader, err := copied.Leader(mirrors.PartitionID{Topic: s.Name, Index: p.Partition})
		if err != nil {
			return err
		}

		keys := slices.Clone(p.Keys.All())
		for k := range keys {
			keys[k].Before.Epoch = leader.Epoch
		}
		parts[i].Keys = erasure.NewKeys(keys...)

		if parts[i].Records, err = erasures.Locate(ctx, copied.Client, s.Name, p.Partition, p.Records); err != nil {
			return err
		}
	}

	last, err := erasures.Submit(ctx, copied.Client, s.Request, copied.id, erasure.Merge(parts))
	if err != nil || last == 0 {
		return err
	}

	// Its own mirrors are not awaited, because one of them may be waiting for this one. The cluster goes on by itself, so a
	// timeout is no reason to repeat anything.
	_ = erasures.AwaitBrokers(ctx, copied.Client, s.Request, last)
	return nil
}

// erasureNotes returns a note for each direction in which erased records stay in the copies.
func (r *Reconciler) erasureNotes(topics map[string]*mirrors.Topic) (notes []mirrors.Note) {
	for _, f := range r.erasures {
		err := client.Deref(f.failure.Load())
		if r.failing.persists(fmt.Sprint("erasures ", f.reversed), err != nil && !errors.Is(err, context.Canceled)) {
			what := "records that were erased in the originals stay in the copies: " + failure.Text(err)
			notes = append(notes, mirrors.Note{
				Kind:    "mirror",
				Name:    r.Handle.Name,
				What:    what,
				Try:     failure.From(err).Try,
				Problem: true,
			})
		}

		if names := f.mayHaveMissed(topics); len(names) > 0 {
			notes = append(notes, mirrors.Note{
				Kind: "mirror", Name: r.Handle.Name, Problem: true,
				What: fmt.Sprintf("records were erased while the mirror was not running, too long ago to say which; "+
					"they may be in the copies of %s", humanize.List(names)),
				Try: fmt.Sprintf("klamm mirror resync %s %s", r.Handle.Name, names[0]),
			})
		}
	}
	return notes
}

// mayHaveMissed returns the topics whose copies had records before an erasure that the mirror has never seen.
func (f *erasureFollower) mayHaveMissed(topics map[string]*mirrors.Topic) (names []string) {
	missed := client.Deref(f.progress.Load()).Missed
	if missed == 0 {
		return nil
	}

	older := func(at time.Time) bool { return !at.IsZero() && at.Before(missed.Time()) }
	f.r.Handle.View(func(m *mirrors.Stored) {
		for _, name := range where(topics, func(t *mirrors.Topic) bool { return t.Flows() && t.Reversed == f.reversed }) {
			if m.Topics[name] != nil && (older(topics[name].Since) || older(m.Began(name))) {
				names = append(names, name)
			}
		}
	})
	return names
}
