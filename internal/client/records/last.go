package records

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
)

// lookBackGrowth is how much further each round of lastOffsets looks back.
const lookBackGrowth = 8

// CountsRecords reports whether the point is some records before the end.
func (p *Point) CountsRecords() bool { return p != nil && p.kind == fromEnd && p.n > 0 }

// lookBack is the search for the last records of one partition.
type lookBack struct {
	window  Span  // is being counted; everything after it has been
	missing int64 // records that are needed from the window and before it
	counted int64 // in the window
}

// lastOffsets returns for each span the offset after which its log has n records, or the log's start if it has fewer.
// Subtracting n from the end is not enough, because markers of transactions and compacted records take up offsets too. The
// records are counted and not kept.
func lastOffsets(ctx context.Context, cl *client.Client, spans []Span, n int64, committed bool) ([]int64, error) {
	searches := make([]lookBack, len(spans))
	byPartition := map[kadm.Partition]*lookBack{}
	for i, s := range spans {
		s.Start, s.End = s.Next, s.Next
		searches[i] = lookBack{window: s, missing: n}
		if n >= s.Next-s.First {
			searches[i].window.Start = s.First
		}
		byPartition[s.key()] = &searches[i]
	}

	// A record that cannot be read is reported by the read that follows, which knows whether the user wants to skip it.
	o := ReadOptions{Committed: committed, Skips: &Skips{Allowed: true}, SkipDeleted: true}
	searchOf := func(r *kgo.Record) *lookBack {
		return byPartition[kadm.Partition{Topic: r.Topic, Partition: r.Partition}]
	}

	for size := n; ; size = min(size, maxOffset/lookBackGrowth) * lookBackGrowth {
		windows := moveBack(searches, size)
		if len(windows) == 0 {
			break
		}

		err := Read(ctx, cl, windows, o, func(r *kgo.Record) error {
			searchOf(r).counted++
			return nil
		})
		if err != nil {
			return nil, err
		}
	}

	// The last window of a partition usually has too many records. Its start moves past those.
	var surplus []Span
	for _, l := range searches {
		if l.counted > l.missing {
			l.window.Most = l.counted - l.missing
			surplus = append(surplus, l.window)
		}
	}
	err := Read(ctx, cl, surplus, o, func(r *kgo.Record) error {
		searchOf(r).window.Start = r.Offset + 1
		return nil
	})

	return client.Map(searches, func(l lookBack) int64 { return l.window.Start }), err
}

// moveBack gives the searches that lack records their next windows, and returns these.
func moveBack(searches []lookBack, size int64) (windows []Span) {
	for i := range searches {
		l := &searches[i]
		if l.counted >= l.missing || l.window.Start <= l.window.First {
			continue
		}

		l.missing -= l.counted
		l.counted = 0
		l.window.End = l.window.Start
		l.window.Start = max(l.window.End-size, l.window.First)
		windows = append(windows, l.window)
	}

	return windows
}

// NeedsAdjusting reports whether the library must not be left to find the point: it counts offsets instead of records,
// and repeats a search by time for ever if that meets damage.
func (p *Point) NeedsAdjusting() bool { return p.CountsRecords() || p.kind == atTime }

// AdjustReset returns an option for a member of a group whose ResetOffset is a point that NeedsAdjusting. cl must be
// another client.
func (p Point) AdjustReset(cl *client.Client, committed bool) kgo.Opt {
	type starts = map[string]map[int32]kgo.Offset

	return kgo.AdjustFetchOffsetsFn(func(ctx context.Context, all starts) (starts, error) {
		for topic, partitions := range all {
			var uncommitted []int32
			for partition, start := range partitions {
				if start.EpochOffset().Offset < 0 || p.kind == atTime && start == p.ResetOffset() {
					uncommitted = append(uncommitted, partition)
				}
			}
			if len(uncommitted) == 0 {
				continue
			}

			spans, _, err := ResolveOnline(ctx, cl, []string{topic}, uncommitted, Range{From: p}, committed)
			if err != nil {
				return nil, err
			}
			for _, s := range spans {
				partitions[s.Partition] = kgo.NewOffset().At(s.Start)
			}
		}

		return all, nil
	})
}
