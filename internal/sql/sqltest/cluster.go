package sqltest

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/keys"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
	"github.com/klamm/klamm/internal/protocol/lookup"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
)

// Cluster is an engine.Cluster in memory, with a registry. Whatever size a topic has, its records go to the first partition. A read
// ends with the records that exist, even if its span is open. The zero value is empty.
type Cluster struct {
	mu       sync.Mutex
	topics   map[string]*topic
	log      []*kgo.Record // of all topics, in order
	registry registry
	external format.Registry // replaces registry, unless it is nil
}

type topic struct {
	id         [16]byte
	partitions int32
	configs    map[string]string
	records    []*kgo.Record
}

// Registry implements engine.Cluster.
func (c *Cluster) Registry() format.Registry {
	if c.external != nil {
		return c.external
	}
	return &c.registry
}

// ForListing implements engine.Cluster.
func (c *Cluster) ForListing(ctx context.Context) context.Context { return ctx }

// Topics implements engine.Cluster.
func (c *Cluster) Topics(context.Context) ([]string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Keys(c.topics)), nil
}

// Topic implements engine.Cluster.
func (c *Cluster) Topic(_ context.Context, name string) (engine.Topic, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.topics[name] == nil {
		return engine.Topic{}, engine.ErrNoTopic
	}
	t := c.topics[name]
	return engine.Topic{ID: t.id, Partitions: t.partitions, Replicas: 1, Allowed: []kmsg.ACLOperation{kmsg.ACLOperationAll}}, nil
}

// Allows implements engine.Cluster. It has no ACLs.
func (*Cluster) Allows(context.Context, auth.Operation, string) (bool, error) { return true, nil }

// MayWriteAnyTopic implements engine.Cluster.
func (*Cluster) MayWriteAnyTopic(context.Context) (bool, error) { return true, nil }

// TopicConfig implements engine.Cluster. It has no defaults.
func (c *Cluster) TopicConfig(_ context.Context, name, key string) (value string, isOwn bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.topics[name]; t != nil {
		value, isOwn = t.configs[key]
	}
	return value, isOwn
}

// DefaultConfig implements engine.Cluster.
func (*Cluster) DefaultConfig(context.Context, string, string) string { return "" }

// CreateTopic implements engine.Cluster.
func (c *Cluster) CreateTopic(_ context.Context, name string, spec plan.TopicSpec) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.topics == nil {
		c.topics = map[string]*topic{}
	}
	if c.topics[name] == nil {
		c.topics[name] = &topic{partitions: spec.Partitions, configs: spec.Configs}
		_, _ = rand.Read(c.topics[name].id[:]) // it never fails
	}
	return nil
}

// DeleteTopic implements engine.Cluster.
func (c *Cluster) DeleteTopic(_ context.Context, name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.topics, name)
	return nil
}

// Records returns the records of a topic.
func (c *Cluster) Records(name string) []*kgo.Record {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.topics[name] == nil {
		return nil
	}
	return c.topics[name].records
}

// Spans implements engine.Cluster.
func (c *Cluster) Spans(_ context.Context, name string, b exec.Bounds) ([]records.Span, error) {
	all := c.Records(name)
	span := records.Span{Topic: name, End: int64(len(all)), Next: int64(len(all))}
	for span.Start < span.End && all[span.Start].Timestamp.UnixMilli() < b.Times.First {
		span.Start++
	}
	return b.Clip([]records.Span{span}), nil
}

// Cut implements engine.Cluster.
func (c *Cluster) Cut(_ context.Context, names []string) (spans []records.Span, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, name := range names {
		if t := c.topics[name]; t != nil {
			end := int64(len(t.records))
			spans = append(spans, records.Span{Topic: name, End: end, Next: end})
		}
	}
	return spans, nil
}

// Read implements engine.Cluster.
func (c *Cluster) Read(ctx context.Context, spans []records.Span, each func(*kgo.Record) error) error {
	for _, s := range spans {
		all := c.Records(s.Topic)
		if s.End != records.Open {
			all = all[:s.End]
		}
		for _, r := range all[s.Start:] {
			if err := each(r); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// ReadWithMarkers implements engine.Cluster. It has no transactions.
func (c *Cluster) ReadWithMarkers(ctx context.Context, spans []records.Span, each func(*kgo.Record) error) error {
	return c.Read(ctx, spans, each)
}

// FindKeys implements engine.Cluster.
func (c *Cluster) FindKeys(ctx context.Context, spans []records.Span, asked []keys.Key) ([]keys.Result, error) {
	results := make([]keys.Result, len(asked))
	err := c.Read(ctx, spans, func(r *kgo.Record) error {
		for i, key := range asked {
			if r.Key != nil && slices.ContainsFunc(key.Forms, func(f lookup.Form) bool { return bytes.Equal(f.Bytes, r.Key) }) {
				results[i] = keys.Result{Key: key, Records: []*kgo.Record{r}} // a topic has one partition
			}
		}
		return nil
	})
	return results, err
}

// IsCompacted implements engine.Cluster. It has no cleaner.
func (c *Cluster) IsCompacted(context.Context, records.Span) (bool, error) { return false, nil }

// ReadBatches implements engine.Cluster.
func (c *Cluster) ReadBatches(ctx context.Context, spans []records.Span, each func([]*kgo.Record) error) error {
	const batchSize = 4096

	for _, s := range spans {
		for batch := range slices.Chunk(c.Records(s.Topic)[s.Start:s.End], batchSize) {
			if err := cmp.Or(ctx.Err(), each(batch)); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// Produce implements engine.Cluster.
func (c *Cluster) Produce(_ context.Context, rs ...*kgo.Record) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range rs {
		t := c.topics[r.Topic]
		if t == nil {
			return fmt.Errorf("topic %s: %w", r.Topic, engine.ErrNoTopic)
		}
		r.Partition, r.Offset = 0, int64(len(t.records))
		t.records, c.log = append(t.records, r), append(c.log, r)
	}
	return nil
}

// ProduceToPartitions implements engine.Cluster.
func (c *Cluster) ProduceToPartitions(ctx context.Context, rs ...*kgo.Record) error {
	return c.Produce(ctx, rs...)
}

// ProduceAtomically implements engine.Cluster.
func (c *Cluster) ProduceAtomically(ctx context.Context, _ string, rs ...*kgo.Record) error {
	return c.Produce(ctx, rs...)
}

// registry is a schema registry that accepts every change.
type registry struct {
	mu      sync.Mutex
	schemas map[int]schema.Schema
	latest  map[string]int
}

// Schema implements format.Registry.
func (r *registry) Schema(_ context.Context, h schema.Header) (schema.Schema, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.schemas[int(h.ID)]; s != nil {
		return s, nil
	}
	return nil, format.ErrNoSchema
}

// Latest implements format.Registry.
func (r *registry) Latest(_ context.Context, subject string) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if id, ok := r.latest[subject]; ok {
		return id, nil
	}
	return 0, format.ErrNoSchema
}

// Register implements format.Registry.
func (r *registry) Register(_ context.Context, subject string, t schema.Type, text string) (int, error) {
	parsed, err := formats.Parse(t, text, nil)
	if err != nil {
		return 0, err
	}
	return r.add(subject, parsed, 0), nil
}

// add registers a schema under an id. 0 means the id that it has already, or else the next free one.
func (r *registry) add(subject string, s schema.Schema, id int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.schemas == nil {
		r.schemas, r.latest = map[int]schema.Schema{}, map[string]int{}
	}
	for next := 1; id == 0; next++ {
		if other := r.schemas[next]; other == nil || other.Type() == s.Type() && other.Canonical() == s.Canonical() {
			id = next
		}
	}
	r.schemas[id], r.latest[subject] = s, id
	return id
}

// Delete implements format.Registry.
func (r *registry) Delete(_ context.Context, subject string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.latest, subject)
	return nil
}
