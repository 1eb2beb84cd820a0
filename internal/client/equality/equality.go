// Package equality proves that another cluster has the same committed records, or finds the first that differ.
//
// It reads both sides of each partition at the same time, up to where the source ended at the start, and compares the checksum
// of each record. The offsets need not be the same. Of a compacted topic it compares the last record of each key, because each
// cluster compacts at its own pace.
//
// Start reading at equality.go, sequence.go and keys.go.
package equality

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/foundation/backoff"
)

const (
	// partitionsAtOnce is how many partitions are compared at the same time.
	partitionsAtOnce = 4
	// grace is how long a copy may lag while producers write, even if the caller does not wait.
	grace = 5 * time.Second
	// maxRestarts is how often a partition begins again because records were deleted while they were compared.
	maxRestarts = 3
)

// Options say what to compare.
type Options struct {
	// Topics are the topics to compare. None means all, except those that belong to one cluster or to MirrorMaker.
	Topics []string
	// SameOffsets demands that each record has the same offset. A mirror topic always has to.
	SameOffsets bool
	// Wait is how long to wait for records that the other cluster lacks at its end, once it has been read.
	Wait time.Duration
	// Progress counts what was read in both clusters. Several goroutines call it. It may be nil.
	Progress func(records, bytes int64)
	// Waiting is told about the partitions that are behind, before each pause. It may be nil.
	Waiting func(behind []Difference)

	// maxKeys replaces keysAtOnce in tests.
	maxKeys int
}

// Compare compares the records of from with their copies in to. If ctx ends while it waits, it returns what it knows.
func Compare(ctx context.Context, from, to *client.Client, o Options) (*Result, error) {
	c := &comparison{Options: o, from: from, to: to, byKey: map[kadm.Partition]*partition{}, rules: map[string]*rules{}}
	if err := c.begin(ctx); err != nil {
		return nil, err
	}
	if err := c.round(ctx); err != nil {
		return nil, err
	}

	began := time.Now()
	delays := backoff.New(100*time.Millisecond, 2*time.Second)
	for c.goesOn(time.Since(began)) {
		known := c.result()
		if o.Waiting != nil && o.Wait > 0 {
			o.Waiting(slices.DeleteFunc(slices.Clone(known.Differences), func(d Difference) bool { return d.State != Behind }))
		}

		if !delays.Wait(ctx) {
			break
		}

		err := c.round(ctx)
		if err != nil && isOver(ctx) {
			return c.withNewest(ctx, known), nil
		}
		if err != nil {
			return nil, err
		}
	}
	return c.withNewest(ctx, c.result()), nil
}

// isOver reports whether ctx has ended. The library can give up a moment before that.
func isOver(ctx context.Context) bool {
	end, limited := ctx.Deadline()
	return ctx.Err() != nil || limited && time.Until(end) < 50*time.Millisecond
}

// comparison is one call of Compare.
type comparison struct {
	Options
	from, to   *client.Client
	partitions []*partition
	byKey      map[kadm.Partition]*partition
	rules      map[string]*rules
	leftOut    []string
	notes      []string
}

// goesOn reports whether another round is worth it. No wait can undo a difference.
func (c *comparison) goesOn(waited time.Duration) bool {
	waits := func(p *partition) bool { return p.state == Behind && (waited < c.Wait || p.grown && waited < grace) }
	differs := func(p *partition) bool { return p.state == Different || p.state == Ahead }
	return slices.ContainsFunc(c.partitions, waits) && !slices.ContainsFunc(c.partitions, differs)
}

// round compares what is new in the partitions that are behind.
func (c *comparison) round(ctx context.Context) error {
	extra, err := c.locateCopies(ctx, c.behind())
	if err != nil {
		return err
	}
	for _, s := range extra { // the source lacks these partitions, or has got them since the start
		c.add(records.Span{Topic: s.Topic, Partition: s.Partition}).copy = s
	}

	for open := c.behind(); len(open) > 0; {
		group, groupCtx := errgroup.WithContext(ctx)
		group.SetLimit(partitionsAtOnce)
		for _, p := range open {
			group.Go(func() error { return p.compare(groupCtx) })
		}
		if err := group.Wait(); err != nil {
			return err
		}

		// Both logs may have changed meanwhile, which explains some differences.
		open = slices.DeleteFunc(open, func(p *partition) bool { return p.state == equal })
		if err := c.locateSources(ctx, open); err != nil {
			return err
		}
		if _, err := c.locateCopies(ctx, open); err != nil {
			return err
		}
		open = slices.DeleteFunc(open, func(p *partition) bool { return !p.reconsider() })
	}
	return nil
}

func (c *comparison) behind() []*partition {
	return slices.DeleteFunc(slices.Clone(c.partitions), func(p *partition) bool { return p.state != Behind })
}

// withNewest adds the timestamps of the newest records, as far as they can be read.
func (c *comparison) withNewest(ctx context.Context, r *Result) *Result {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), grace)
	defer cancel()

	topics := slices.Compact(client.Map(r.Differences, func(d Difference) string { return d.Topic }))
	here := newest(ctx, c.from, topics)
	there := newest(ctx, c.to, slices.DeleteFunc(topics, func(topic string) bool { return c.rules[topic].missing }))

	for i := range r.Differences {
		d := &r.Differences[i]
		key := kadm.Partition{Topic: d.Topic, Partition: d.Partition}
		d.Newest = here[key]
		if at, ok := there[key]; ok {
			d.There = &at
		}
	}
	return r
}

// newest returns the timestamp of the newest committed record of each partition that has any.
func newest(ctx context.Context, cl *client.Client, topics []string) map[kadm.Partition]string {
	times := map[kadm.Partition]string{}
	if len(topics) == 0 {
		return times
	}

	query := records.Query{Topics: topics, Range: records.Last(1), ReadOptions: records.ReadOptions{Committed: true}}
	query.Range.To = records.Whole().To
	_ = records.Scan(ctx, cl, query, func(r *kgo.Record) error { // the times only illustrate a difference
		times[kadm.Partition{Topic: r.Topic, Partition: r.Partition}] = humanize.Time(r.Timestamp.UnixMilli())
		return nil
	})
	return times
}
