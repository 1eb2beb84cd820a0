package rewind

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

const (
	// sideWriter is the mirroring.KeyName of a side topic until it is complete.
	sideWriter = mirroring.ImportPrefix + "set-aside"
	// creationPause is the time between two questions whether new side topics have leaders.
	creationPause = 100 * time.Millisecond
	// pausePerPartition is added to that, because each question names all partitions.
	pausePerPartition = 100 * time.Microsecond
	// bytesPerAppend is how much is gathered for one append to the side topics.
	bytesPerAppend = 4 << 20
)

// SetAside copies the records of some partitions from some offsets on into side topics, where they keep their partitions and
// offsets. sides has the side topic of each topic.
//
// open has where the transactions begin that are open at those offsets. The copy begins there instead. Readers may have seen
// such a transaction committed, but the truncation removes its marker. It is then aborted, and a cleaner drops its records.
//
// A side topic is a mirror topic until it is complete. So a repeated call continues at its ends, or else copies nothing.
func (t Topics) SetAside(ctx context.Context, sides map[string]string, from, open Offsets) error {
	sides = maps.Clone(sides)
	maps.DeleteFunc(sides, func(topic, _ string) bool { return !t.has(topic) })
	if len(sides) == 0 {
		return nil
	}

	if err := t.createSideTopics(ctx, sides); err != nil {
		return err
	}

	incomplete, ends, err := t.awaitSideTopics(ctx, slices.Sorted(maps.Values(sides)))
	if err != nil {
		return err
	}

	ids := slices.DeleteFunc(sortedIDs(from), func(id mirrors.PartitionID) bool {
		_, isIncomplete := incomplete.Topics[sides[id.Topic]]
		return !isIncomplete
	})
	tails, err := t.tails(ctx, ids, from, open)
	if err != nil {
		return err
	}

	for _, tail := range tails {
		tail.side = mirrors.PartitionID{Topic: sides[tail.id.Topic], Index: tail.id.Index}
		tail.copied = ends[tail.side]
	}
	if err := t.copyTails(ctx, tails, incomplete); err != nil {
		return fmt.Errorf("cannot set the records aside: %w", err)
	}

	return t.completeSideTopics(ctx, slices.Sorted(maps.Keys(incomplete.Topics)))
}

// createSideTopics denies everybody to read the topics before they exist. No rule could give one exactly its original's readers,
// since prefixes and the setting allow.everyone.if.no.acl.found depend on the name.
func (t Topics) createSideTopics(ctx context.Context, sides map[string]string) error {
	var denials []acl.Entry
	for _, side := range sides {
		denials = append(denials, acl.Entry{
			ResourceType:   int8(kmsg.ACLResourceTypeTopic),
			ResourceName:   side,
			PatternType:    acl.Literal,
			Principal:      "User:*",
			Host:           "*",
			Operation:      int8(kmsg.ACLOperationRead),
			PermissionType: acl.Deny,
		})
	}
	for _, err := range acls.CreateEach(ctx, t.Client, denials) {
		if err != nil && !errors.Is(err, kerr.SecurityDisabled) {
			return fmt.Errorf("cannot protect the side topics: %w", err)
		}
	}

	cluster, err := t.Client.CurrentMetadata(ctx)
	if err != nil {
		return fmt.Errorf("cannot read how many replicas the topics have: %w", err)
	}
	maps.DeleteFunc(cluster.Topics, func(name string, _ kadm.TopicDetail) bool { return sides[name] == "" })
	factors := t.Client.ReplicationFactors(ctx, cluster.Topics.Sorted()...)

	var creating errgroup.Group
	creating.SetLimit(parallelRequests)
	for topic, side := range sides {
		creating.Go(func() error {
			if err := t.createSideTopic(ctx, side, len(t.Topics[topic].Leaders), factors[topic]); err != nil {
				return fmt.Errorf("cannot create topic %s: %w", side, err)
			}
			return nil
		})
	}
	return creating.Wait()
}

// createSideTopic gives the topic as many replicas as its original has, because it holds the only copy of its records. If too few
// brokers run for that, it takes fewer, so that they do not hold up the failover.
func (t Topics) createSideTopic(ctx context.Context, side string, partitions int, factor int16) (err error) {
	configs := map[string]*string{
		mirroring.KeyName: new(sideWriter),
		"cleanup.policy":  new("delete"),
		"retention.ms":    new("-1"),
		"retention.bytes": new("-1"),
	}

	if factor == 0 {
		return errors.New("a broker does not know its original yet")
	}

	for replicas := factor; replicas > 0; replicas-- {
		_, err = t.Client.Admin.CreateTopic(ctx, int32(partitions), replicas, configs, side)
		if !errors.Is(err, kerr.InvalidReplicationFactor) {
			break
		}
	}

	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return err
}

// awaitSideTopics returns the new side topics that are incomplete, with their ends, once their leaders answer.
func (t Topics) awaitSideTopics(ctx context.Context, names []string) (incomplete *layout.Layout, ends Offsets, err error) {
	pause := creationPause + time.Duration(len(t.all()))*pausePerPartition
	for began := time.Now(); ; {
		incomplete, ends, err = t.describeSideTopics(ctx, names)
		if err == nil || time.Since(began) > layout.Timeout || !backoff.Sleep(ctx, pause) {
			return incomplete, ends, err
		}
	}
}

func (t Topics) describeSideTopics(ctx context.Context, names []string) (incomplete *layout.Layout, ends Offsets, err error) {
	described, err := mirrored.Describe(ctx, t.Client, names...)
	if err != nil {
		return nil, nil, err
	}
	if len(described) < len(names) {
		return nil, nil, fmt.Errorf("the mirror cannot describe the settings of the topics %s*", mirrors.SidePrefix)
	}

	var writable []string
	for _, side := range described {
		if side.Mirror != "" {
			writable = append(writable, side.Name)
		}
	}

	if incomplete, err = layout.Of(ctx, t.Client, writable); err != nil {
		return nil, nil, err
	}
	for name, side := range incomplete.Topics {
		if side.Err != nil {
			return nil, nil, fmt.Errorf("topic %s: %w", name, side.Err)
		}
	}

	ends, err = offsetsOf(ctx, incomplete, incomplete.Partitions(writable...), layout.End)
	return incomplete, ends, err
}

// tail is the offsets of a partition from first up to end.
type tail struct {
	id         mirrors.PartitionID
	first, end int64
	// side is the partition of the side topic, which ends at copied.
	side   mirrors.PartitionID
	copied int64
}

func (t *tail) next() int64      { return max(t.copied, t.first) }
func (t *tail) isComplete() bool { return t.next() >= t.end }

func (t Topics) tails(ctx context.Context, ids []mirrors.PartitionID, from, open Offsets) (tails []*tail, err error) {
	ends, err := offsetsOf(ctx, t.Layout, ids, layout.End)
	if err != nil {
		return nil, err
	}

	starts, err := offsetsOf(ctx, t.Layout, ids, layout.Start)
	if err != nil {
		return nil, err
	}

	for _, id := range ids {
		first := from[id]
		if begins, ok := open[id]; ok {
			first = min(first, max(begins, starts[id]))
		}
		tails = append(tails, &tail{id: id, first: first, end: ends[id]})
	}
	return tails, nil
}

// copyTails appends what the side topics lack. Each append waits for the disks of all replicas, so many partitions share one.
func (t Topics) copyTails(ctx context.Context, tails []*tail, sides *layout.Layout) error {
	for {
		tails = slices.DeleteFunc(tails, (*tail).isComplete)
		if len(tails) == 0 {
			return nil
		}

		appends, err := t.gather(ctx, tails)
		if err != nil {
			return err
		}
		if err := sides.Append(ctx, appends).FirstError(); err != nil {
			return err
		}
	}
}

// gather fetches the next batches of the first tails, until it has enough for an append. It moves these tails past them.
func (t Topics) gather(ctx context.Context, tails []*tail) (map[mirrors.PartitionID]layout.Append, error) {
	var mu sync.Mutex // guards appends and size
	appends, size := map[mirrors.PartitionID]layout.Append{}, 0
	isFull := func() bool {
		mu.Lock()
		defer mu.Unlock()
		return size >= bytesPerAppend
	}

	var fetching errgroup.Group
	fetching.SetLimit(parallelRequests)
	for _, tail := range tails {
		if isFull() || ctx.Err() != nil {
			break
		}

		fetching.Go(func() error {
			fetched, err := t.Fetch(ctx, tail.id, tail.next())
			if err != nil {
				return fmt.Errorf("%s: %w", tail.id, err)
			}

			a := layout.Append{Append: mirroring.Append{Mirror: sideWriter, End: tail.copied, Start: tail.first}}
			a.Batches = slices.Concat(fetched.Batches...)
			tail.copied = fetched.Batches[len(fetched.Batches)-1].NextOffset()

			mu.Lock()
			defer mu.Unlock()
			appends[tail.side] = a
			size += len(a.Batches)
			return nil
		})
	}

	err := cmp.Or(fetching.Wait(), ctx.Err())
	return appends, err
}

func (t Topics) completeSideTopics(ctx context.Context, names []string) error {
	if len(names) == 0 {
		return nil
	}

	changes := []settings.Change{{Key: mirroring.KeyName, Op: kmsg.IncrementalAlterConfigOpDelete}}
	for i, outcome := range settings.Alter(ctx, t.Client, kmsg.ConfigResourceTypeTopic, names, changes, false) {
		if outcome.Err != nil {
			return fmt.Errorf("cannot complete topic %s: %w", names[i], failure.WithMessage(outcome.Err, outcome.Message))
		}
	}
	return nil
}
