package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/kafka/errclass"
)

// confirmPause is the pause between two attempts to reach the cluster before a write.
const confirmPause = 250 * time.Millisecond

// Offset is a source's position in one of its partitions.
type Offset struct {
	// Partition names the source partition.
	Partition map[string]any `json:"partition"`
	// Offset is the position, or nil to remove it.
	Offset map[string]any `json:"offset"`
}

// Offsets holds the offsets of all sources, in a topic or in a file. It is safe for concurrent use.
type Offsets struct {
	cl    *client.Client // nil for a file
	link  *Link          // of cl
	topic Topic
	guard *statelog.Guard
	file  string
	// confirmed is the link's context in which the guard has last accepted the cluster.
	confirmed atomic.Value

	turn    turn // guards what follows
	ready   bool // the topic exists, or the file was read
	reader  reader
	entries map[string]entry // by the bytes of the key
}

type entry struct {
	value   []byte
	written time.Time
}

// NewOffsets returns offsets in a topic, which the first use creates unless guard has seen it.
// cl must have link's options.
func NewOffsets(cl *client.Client, link *Link, topic Topic, guard *statelog.Guard) *Offsets {
	o := &Offsets{cl: cl, link: link, topic: topic, guard: guard, turn: make(turn, 1), entries: map[string]entry{}}
	o.reader = reader{topic: topic.Name, guard: guard, apply: o.apply, reset: func() { clear(o.entries) }}
	return o
}

// NewOffsetsGuard returns the guard for a topic with offsets. log may be nil.
func NewOffsetsGuard(topic string, log *slog.Logger) *statelog.Guard {
	return &statelog.Guard{Topic: topic, Stakes: "sources start from their beginning, and write their records again", Logger: log}
}

// NewFileOffsets returns offsets in a file that has the format of Java's standalone worker.
func NewFileOffsets(path string) *Offsets {
	return &Offsets{file: path, turn: make(turn, 1), entries: map[string]entry{}}
}

// Problem returns a *statelog.TopicError if the topic was unsafe when it was last checked.
func (o *Offsets) Problem() error {
	if o.guard == nil {
		return nil
	}

	return o.guard.Problem()
}

// Read returns the committed offsets of a connector.
func (o *Offsets) Read(ctx context.Context, connector string) (*Positions, error) {
	if err := o.turn.take(ctx); err != nil {
		return nil, err
	}
	defer o.turn.release()
	if err := o.load(ctx); err != nil {
		return nil, err
	}
	p := &Positions{connector: connector, topic: o.topic.Name, partitions: map[string]*position{}}
	for key, e := range o.entries {
		if err := p.add(key, e); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// Write stores records from [Positions.Records].
func (o *Offsets) Write(ctx context.Context, records []*kgo.Record) error {
	if len(records) == 0 {
		return nil
	}
	if err := o.Problem(); err != nil {
		return err
	}
	if o.cl != nil {
		return o.produce(ctx, records)
	}
	if err := o.turn.take(ctx); err != nil {
		return err
	}
	defer o.turn.release()
	for _, r := range records {
		o.apply(r)
	}
	if err := writeOffsetFile(o.file, o.entries); err != nil {
		o.ready = false // so that the next reader sees only what the file has
		return fmt.Errorf("write the offsets to %s: %w", o.file, err)
	}
	return nil
}

// produce writes records, but never to a cluster that was restored since the offsets were read. There, they would skip
// what the source has written after the restore point. So after a lost connection, it asks the guard and starts again.
func (o *Offsets) produce(ctx context.Context, records []*kgo.Record) error {
	for {
		intact := o.link.untilLoss()
		if err := o.confirm(ctx, intact); err != nil {
			return err
		}

		// The library may still have the records of the last attempt.
		copies := client.Map(records, func(r *kgo.Record) *kgo.Record {
			return &kgo.Record{Topic: r.Topic, Key: r.Key, Value: r.Value}
		})
		sending, cancel := context.WithCancel(intact)
		err := produceUntil(ctx, sending, o.cl, copies)
		cancel()
		if err == nil || ctx.Err() != nil || !errors.Is(err, context.Canceled) {
			return err
		}
	}
}

// confirm waits until the guard has accepted the cluster, unless it has done so since the last lost connection.
func (o *Offsets) confirm(ctx, intact context.Context) error {
	for o.confirmed.Load() != intact {
		limited, cancel := context.WithTimeout(ctx, fetchTimeout)
		_, err := o.guard.Describe(limited, o.cl)
		cancel()

		switch {
		case err == nil:
			o.confirmed.Store(intact)
			return nil
		case statelog.IsTopicError(err), errclass.IsPermanent(err), !client.Sleep(ctx, confirmPause):
			return err
		}
	}

	return nil
}

// Produce writes records and waits for them, but no longer than ctx, which the library ignores for a record in flight.
func Produce(ctx context.Context, cl *client.Client, records ...*kgo.Record) error {
	return produceUntil(ctx, ctx, cl, records)
}

// produceUntil is Produce, but the library tries until sending ends, and ctx only limits the wait.
func produceUntil(ctx, sending context.Context, cl *client.Client, records []*kgo.Record) error {
	results := make(chan error, len(records))
	for _, r := range records {
		cl.Produce(sending, r, func(_ *kgo.Record, err error) { results <- err })
	}
	for _, r := range records {
		select {
		case err := <-results:
			if err != nil {
				return fmt.Errorf("write to topic %s: %w", r.Topic, err)
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (o *Offsets) load(ctx context.Context) (err error) {
	switch {
	case o.ready:
	case o.cl != nil:
		err = o.topic.CreateCompacted(ctx, o.cl, o.guard)
	default:
		o.entries, err = readOffsetFile(o.file)
	}
	if err == nil && o.cl != nil {
		err = o.reader.catchUp(ctx, o.cl)
	}
	o.ready = err == nil
	return err
}

func (o *Offsets) apply(r *kgo.Record) {
	if r.Value == nil {
		delete(o.entries, string(r.Key))
		return
	}
	o.entries[string(r.Key)] = entry{slices.Clone(r.Value), r.Timestamp}
}

// Positions are the offsets of one connector at one time. Java's worker compares keys as bytes and does not sort their fields, so
// Positions compares them parsed, and writes back the bytes that it found.
type Positions struct {
	connector, topic string
	partitions       map[string]*position // by PartitionID
}

type position struct {
	Offset
	keys    []string // every spelling that is stored
	written time.Time
}

// PartitionID returns a text that is equal for equal partitions.
func PartitionID(partition map[string]any) (string, error) {
	id, err := marshal(partition)
	if err != nil {
		return "", fmt.Errorf("a source partition cannot be stored: %w", err)
	}
	return string(id), nil
}

func (p *Positions) add(key string, e entry) error {
	var parts []json.RawMessage
	var connector string
	var found Offset
	if unmarshal([]byte(key), &parts) != nil || len(parts) != 2 || unmarshal(parts[0], &connector) != nil || connector != p.connector ||
		unmarshal(parts[1], &found.Partition) != nil {
		return nil
	}
	// Skipping it would read the source again from its start.
	if err := unmarshal(e.value, &found.Offset); err != nil {
		return fmt.Errorf("the offset of %s is not a JSON object; write a tombstone or a valid offset for that key: %w", key, err)
	}
	found = Offset{WithNumbers(found.Partition), WithNumbers(found.Offset)}
	id, err := PartitionID(found.Partition)
	if err != nil {
		return err
	}
	known := p.partitions[id]
	if known == nil {
		known = &position{}
		p.partitions[id] = known
	}
	known.keys = append(known.keys, key)
	if !e.written.Before(known.written) {
		known.Offset, known.written = found, e.written
	}
	return nil
}

// Get returns the offset of a partition, or nil.
func (p *Positions) Get(partition map[string]any) map[string]any {
	if id, err := PartitionID(partition); err == nil && p.partitions[id] != nil {
		return maps.Clone(p.partitions[id].Offset.Offset)
	}
	return nil
}

// All returns the offsets, sorted by partition.
func (p *Positions) All() []Offset {
	all := []Offset{}
	for _, id := range slices.Sorted(maps.Keys(p.partitions)) {
		if found := p.partitions[id].Offset; found.Offset != nil {
			all = append(all, found)
		}
	}
	return all
}

// Inherit adds the offsets of other for partitions that have none.
func (p *Positions) Inherit(other *Positions) {
	for id, found := range other.partitions {
		if p.partitions[id] == nil {
			p.partitions[id] = found
		}
	}
}

// Records returns the records that store offsets. If a partition occurs more than once, its last offset wins.
func (p *Positions) Records(offsets []Offset) (records []*kgo.Record, err error) {
	seen := map[string]bool{}
	for _, o := range slices.Backward(offsets) {
		id, err := PartitionID(o.Partition)
		if err != nil {
			return nil, err
		}
		if seen[id] {
			continue
		}
		seen[id] = true
		var value []byte
		if o.Offset != nil {
			if value, err = marshal(o.Offset); err != nil {
				return nil, fmt.Errorf("the offset of source partition %s cannot be stored: %w", id, err)
			}
		}
		for _, key := range p.keys(id) {
			records = append(records, &kgo.Record{Topic: p.topic, Key: []byte(key), Value: value})
		}
	}
	return records, nil
}

func (p *Positions) keys(id string) []string {
	if known := p.partitions[id]; known != nil {
		return known.keys
	}
	name, _ := marshal(p.connector) // a string
	return []string{"[" + string(name) + "," + id + "]"}
}
