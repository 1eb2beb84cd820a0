package engine

import (
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/streams"
)

// withOwnRows is the cluster as a pull query sees it within a transaction: each partition ends with the session's pending rows.
// Their offsets are provisional.
type withOwnRows struct {
	Cluster
	rows []pendingRow

	mu    sync.Mutex // guards tails
	tails map[string]map[int32]*tail
}

// tail is the pending rows of a partition.
type tail struct {
	// start is where the committed records ended when the query first looked. It does not see later ones.
	start   int64
	records []kgo.Record
}

// ownRows returns the cluster for a pull query, or nil if the session has no pending rows in its topics.
func (x *selects) ownRows(p *plan.Plan) *withOwnRows {
	if x.Pending == nil {
		return nil
	}

	for _, source := range p.Sources() {
		if slices.ContainsFunc(x.Pending.rows, func(row pendingRow) bool { return row.Topic == source.Topic }) {
			return &withOwnRows{Cluster: x.Cluster, rows: x.Pending.rows, tails: map[string]map[int32]*tail{}}
		}
	}

	return nil
}

// Spans implements Cluster.
func (c *withOwnRows) Spans(ctx context.Context, topic string, b exec.Bounds) ([]records.Span, error) {
	spans, err := c.Cluster.Spans(ctx, topic, exec.Everything())
	return b.Clip(c.extend(spans)), err
}

// Cut implements Cluster.
func (c *withOwnRows) Cut(ctx context.Context, topics []string) ([]records.Span, error) {
	spans, err := c.Cluster.Cut(ctx, topics)
	return c.extend(spans), err
}

// extend adds the pending rows to the spans of all partitions of some topics.
func (c *withOwnRows) extend(spans []records.Span) []records.Span {
	c.mu.Lock()
	defer c.mu.Unlock()

	for i, s := range spans {
		if c.tails[s.Topic] == nil {
			c.tails[s.Topic] = c.tailsOf(s.Topic, spans)
		}

		if t := c.tails[s.Topic][s.Partition]; t != nil {
			spans[i].Start = min(s.Start, t.start)
			spans[i].End = t.start + int64(len(t.records))
			spans[i].Next = spans[i].End
		}
	}

	return spans
}

// tailsOf puts the rows of a topic into the partitions in which a query looks for their keys.
func (c *withOwnRows) tailsOf(topic string, spans []records.Span) map[int32]*tail {
	ends := map[int32]int64{}
	for _, s := range spans {
		if s.Topic == topic {
			ends[s.Partition] = s.End
		}
	}

	tails := map[int32]*tail{}
	for _, row := range c.rows {
		if row.Topic != topic {
			continue
		}

		r := *row.Record
		if r.Partition < 0 {
			r.Partition = streams.Murmur2(r.Key, int32(len(ends)))
		}
		if tails[r.Partition] == nil {
			tails[r.Partition] = &tail{start: ends[r.Partition]}
		}

		t := tails[r.Partition]
		r.Offset = t.start + int64(len(t.records))
		t.records = append(t.records, r)
	}

	return tails
}

// split returns the parts of spans that the brokers have, and a batch of pending records for each span that goes beyond.
func (c *withOwnRows) split(spans []records.Span) (committed []records.Span, own [][]*kgo.Record) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, s := range spans {
		if t := c.tails[s.Topic][s.Partition]; t != nil {
			var batch []*kgo.Record
			for _, r := range t.records {
				if r.Offset >= s.Start && r.Offset < s.End {
					batch = append(batch, &r)
				}
			}
			if batch != nil {
				own = append(own, batch)
			}

			s.End = min(s.End, t.start)
			s.Next = min(s.Next, t.start)
		}

		if s.Start < s.End {
			committed = append(committed, s)
		}
	}

	return committed, own
}

// ReadBatches implements Cluster.
func (c *withOwnRows) ReadBatches(ctx context.Context, spans []records.Span, each func([]*kgo.Record) error) error {
	committed, own := c.split(spans)
	if len(committed) > 0 {
		if err := c.Cluster.ReadBatches(ctx, committed, each); err != nil {
			return err
		}
	}

	for _, batch := range own {
		if err := each(batch); err != nil {
			return err
		}
	}

	return nil
}

// Read implements Cluster.
func (c *withOwnRows) Read(ctx context.Context, spans []records.Span, each func(*kgo.Record) error) error {
	return c.read(ctx, c.Cluster.Read, spans, each)
}

// ReadWithMarkers implements Cluster.
func (c *withOwnRows) ReadWithMarkers(ctx context.Context, spans []records.Span, each func(*kgo.Record) error) error {
	return c.read(ctx, c.Cluster.ReadWithMarkers, spans, each)
}

func (c *withOwnRows) read(ctx context.Context, read readFunc, spans []records.Span, each func(*kgo.Record) error) error {
	committed, own := c.split(spans)
	if len(committed) > 0 {
		if err := read(ctx, committed, each); err != nil {
			return err
		}
	}

	for _, r := range slices.Concat(own...) {
		if err := each(r); err != nil {
			return err
		}
	}

	return nil
}

// IsCompacted implements Cluster.
func (c *withOwnRows) IsCompacted(ctx context.Context, span records.Span) (bool, error) {
	committed, _ := c.split([]records.Span{span})
	if len(committed) == 0 {
		return false, nil
	}

	return c.Cluster.IsCompacted(ctx, committed[0])
}
