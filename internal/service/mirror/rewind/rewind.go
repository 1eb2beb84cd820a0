// Package rewind takes the mirror topics of a cluster back to earlier offsets, and keeps what it removes in side topics. A
// standby's failover uses it on the copies, and the way back on the old originals.
//
// Each method can be repeated after a crash, also by another instance at the same time.
package rewind

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/standby"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// parallelRequests is how many partitions are read, or groups changed, at a time.
const parallelRequests = 16

// Offsets has an offset for each of some partitions.
type Offsets = map[mirrors.PartitionID]int64

// Topics are the mirror topics to take back.
type Topics struct {
	// Layout has these topics.
	*layout.Layout
	// Mirror is the name that their key has.
	Mirror string
	// Epochs has the value of each topic's mirroring.KeyEpoch, which is at least 1.
	Epochs map[string]int32
}

func (t Topics) all() []mirrors.PartitionID {
	return t.Partitions(slices.Sorted(maps.Keys(t.Epochs))...)
}

// FinalEnds returns where the partitions of each topic end, and fails unless that is for good.
//
// The topics' keys take a moment to reach the leaders, and an append that a leader has accepted before may not be committed yet.
// Such records would be truncated without having been set aside, or would stay although they belong to a later transaction. So
// each leader must first refuse an append of the previous epoch, and then accept an empty one at the high watermark.
func (t Topics) FinalEnds(ctx context.Context) (map[string][]int64, error) {
	for name := range t.Epochs {
		if err := t.Topics[name].Err; err != nil {
			return nil, fmt.Errorf("topic %s: %w", name, err)
		}
	}

	probes := map[mirrors.PartitionID]layout.Append{}
	for _, id := range t.all() {
		late := t.appendAt(id, mirroring.AnyEnd, nil)
		late.Epoch--
		probes[id] = late
	}
	for id, answer := range t.Append(ctx, probes) {
		switch {
		case answer.Err == nil:
			return nil, fmt.Errorf("the leader of %s still accepts the mirror's records", id)
		case !errors.Is(answer.Err, kerr.PolicyViolation):
			return nil, fmt.Errorf("%s: %w", id, answer.Err)
		}
	}

	ends, err := offsetsOf(ctx, t.Layout, t.all(), layout.End)
	if err != nil {
		return nil, err
	}

	byTopic := map[string][]int64{}
	for _, id := range t.all() {
		probes[id] = t.appendAt(id, ends[id], nil)
		byTopic[id.Topic] = append(byTopic[id.Topic], ends[id])
	}
	return byTopic, t.Append(ctx, probes).FirstError()
}

// offsetsOf returns a bound of some partitions, and fails unless all leaders answer.
func offsetsOf(ctx context.Context, l *layout.Layout, ids []mirrors.PartitionID, bound layout.Bound) (Offsets, error) {
	answers := l.Offsets(ctx, ids, bound)

	offsets := Offsets{}
	for id, answer := range answers {
		offsets[id] = answer.Value
	}
	return offsets, answers.FirstError()
}

func (t Topics) appendAt(id mirrors.PartitionID, end int64, batches []byte) layout.Append {
	return layout.Append{Append: mirroring.Append{Mirror: t.Mirror, End: end, Epoch: t.Epochs[id.Topic]}, Batches: batches}
}

// WithTransactions returns the part of from whose partitions have a transaction's record or marker from there up to their ends.
func (t Topics) WithTransactions(ctx context.Context, from Offsets, ends map[string][]int64) (Offsets, error) {
	var mu sync.Mutex // guards found
	found := Offsets{}

	var reading errgroup.Group
	reading.SetLimit(parallelRequests)
	for id, offset := range from {
		reading.Go(func() error {
			has, err := t.hasTransaction(ctx, id, offset, ends[id.Topic][id.Index])
			if has {
				mu.Lock()
				defer mu.Unlock()
				found[id] = offset
			}
			return err
		})
	}

	err := reading.Wait()
	return found, err
}

func (t Topics) hasTransaction(ctx context.Context, id mirrors.PartitionID, from, to int64) (bool, error) {
	for from < to {
		fetched, err := t.Fetch(ctx, id, from)
		if err != nil {
			return false, fmt.Errorf("read %s from offset %d: %w", id, from, err)
		}

		if slices.ContainsFunc(fetched.Batches, record.Batch.IsTransactional) {
			return true, nil
		}
		from = fetched.Batches[len(fetched.Batches)-1].NextOffset()
	}
	return false, nil
}

// Check returns the topics with a partition that cannot be truncated to its offset, and the reason of the first. open has
// the standby.Target.Open of some partitions.
func (t Topics) Check(ctx context.Context, to, open Offsets) (map[string]error, error) {
	targets := t.targetsOf(to, open)
	if len(targets) == 0 {
		return nil, nil
	}

	refused, err := standby.Check(ctx, t.Client, t.Mirror, targets)

	byTopic := map[string]error{}
	for _, target := range slices.Backward(targets) {
		if why := refused[target]; why != nil {
			byTopic[target.Topic] = why
		}
	}
	return byTopic, err
}

// Truncate truncates the partitions that Check would accept. The same id again changes nothing.
func (t Topics) Truncate(ctx context.Context, id string, to, open Offsets) error {
	targets := t.targetsOf(to, open)
	if len(targets) == 0 {
		return nil
	}

	refused, err := standby.Truncate(ctx, t.Client, t.Mirror, id, targets)
	if err != nil {
		return fmt.Errorf("cannot truncate the partitions: %w", err)
	}

	for _, target := range targets {
		if why := refused[target]; why != nil {
			return why
		}
	}
	return nil
}

func (t Topics) targetsOf(to, open Offsets) (targets []standby.Target) {
	for _, id := range sortedIDs(to) {
		if t.has(id.Topic) {
			target := standby.Target{Topic: id.Topic, Partition: id.Index, End: to[id]}
			target.Open, target.HasOpen = open[id]
			targets = append(targets, target)
		}
	}
	return targets
}

func sortedIDs(offsets Offsets) []mirrors.PartitionID {
	return slices.SortedFunc(maps.Keys(offsets), mirrors.PartitionID.Compare)
}

// Commit appends a marker for each open transaction of some producers, and returns the other open transactions by topic. The
// leaders abort those once the topics are writable.
func (t Topics) Commit(ctx context.Context, producers []int64) (others map[string][]mirrors.Transaction, err error) {
	// The ends come first. If another instance appends the markers in between, these appends are refused.
	ends, err := offsetsOf(ctx, t.Layout, t.all(), layout.End)
	if err != nil {
		return nil, err
	}

	open := t.OpenTransactions(ctx, t.all())
	if err := open.FirstError(); err != nil {
		return nil, err
	}

	others = map[string][]mirrors.Transaction{}
	appends := map[mirrors.PartitionID]layout.Append{}
	for _, id := range t.all() {
		var commits []mirrors.Transaction
		for _, transaction := range open[id].Value {
			if slices.Contains(producers, transaction.ProducerID) {
				commits = append(commits, transaction)
			} else {
				others[id.Topic] = append(others[id.Topic], transaction)
			}
		}

		if len(commits) > 0 {
			appends[id] = t.appendAt(id, ends[id], Markers(record.ControlCommit, commits, ends[id]))
		}
	}
	return others, t.Append(ctx, appends).FirstError()
}

// Markers returns a batch that ends each of some transactions. The first has the given offset.
func Markers(kind record.ControlType, transactions []mirrors.Transaction, offset int64) (markers []byte) {
	for i, t := range transactions {
		builder := record.NewBuilder(nil, record.BuilderOptions{
			BaseOffset:    offset + int64(i),
			LeaderEpoch:   record.NoLeaderEpoch,
			Producer:      &record.Producer{ID: t.ProducerID, Epoch: t.ProducerEpoch, Sequence: record.NoSequence},
			Transactional: true,
			Control:       true,
		})
		builder.AppendEndTxn(time.Now().UnixMilli(), kind, 0)

		marker, _ := builder.Finish() // only compression can fail
		markers = append(markers, marker...)
	}
	return markers
}
