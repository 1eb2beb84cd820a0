package streamstest

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams"
)

// Topic writes and reads a topic of a [Driver]. It may be an internal topic too, such as test-counts-changelog.
type Topic[K, V any] struct {
	// Keys and Values are the serdes. They start as the topology's defaults for their types.
	Keys   serde.Serde[K]
	Values serde.Serde[V]

	// Partitioner chooses the partition of a written record that has a key; nil means streams.Murmur2.
	Partitioner streams.Partitioner

	d    *Driver
	name string
	read int
}

// NewTopic returns a Topic that reads from the first record on.
func NewTopic[K, V any](d *Driver, name string) *Topic[K, V] {
	return &Topic[K, V]{Keys: defaultSerde[K](d), Values: defaultSerde[V](d), d: d, name: name}
}

// Pipe writes a record with the time of the driver's wall clock, and processes it.
func (t *Topic[K, V]) Pipe(key K, value V) {
	t.d.t.Helper()
	t.PipeRecord(streams.Record[K, V]{Key: key, Value: value})
}

// PipeAt writes a record with a time, and processes it.
func (t *Topic[K, V]) PipeAt(key K, value V, at time.Time) {
	t.d.t.Helper()
	t.PipeRecord(streams.Record[K, V]{Key: key, Value: value, Time: at})
}

// PipeRecord writes a record, and processes it. Without a Time, it gets the time of the driver's wall clock.
func (t *Topic[K, V]) PipeRecord(r streams.Record[K, V]) {
	t.d.t.Helper()
	t.d.discover(t.name)
	if inputs := t.d.topology.SourceTopics(); !slices.Contains(inputs, t.name) && t.d.cluster.Sizes[t.name] == 0 {
		t.d.t.Fatalf("streamstest: the topology does not read topic %q; it reads %s", t.name, strings.Join(inputs, ", "))
	}
	raw := &kgo.Record{Topic: t.name, Partition: -1, Timestamp: r.Time, Headers: r.Headers}
	if r.Time.IsZero() {
		raw.Timestamp = time.UnixMilli(t.d.cluster.Now)
	}
	var err error
	if !r.NullKey {
		raw.Key, err = serde.Encode(t.d.t.Context(), t.Keys, serde.Key(t.name), r.Key)
		t.d.check(err)
	}
	if !r.NullValue {
		raw.Value, err = serde.Encode(t.d.t.Context(), t.Values, serde.Value(t.name), r.Value)
		t.d.check(err)
	}
	if t.Partitioner != nil && !r.NullKey {
		raw.Partition = t.Partitioner(raw.Key, t.d.cluster.Size(t.name))
	}
	t.d.cluster.Append(raw)
	t.d.check(t.d.thread.UpdateGlobals(raw))
	t.d.run()
}

// Read returns the records that were committed since the last call, in the order in which they were written.
func (t *Topic[K, V]) Read() (records []streams.Record[K, V]) {
	t.d.t.Helper()
	all := t.d.cluster.Topic(t.name).All
	records = t.decode(all[t.read:])
	t.read = len(all)
	return records
}

// Partition returns all committed records of a partition, whether Read has returned them or not.
func (t *Topic[K, V]) Partition(p int32) []streams.Record[K, V] {
	t.d.t.Helper()
	return t.decode(t.d.cluster.Topic(t.name).Partitions[p])
}

func (t *Topic[K, V]) decode(raws []*kgo.Record) (records []streams.Record[K, V]) {
	t.d.t.Helper()
	for _, raw := range raws {
		r := streams.Record[K, V]{Time: raw.Timestamp, Headers: raw.Headers, NullKey: raw.Key == nil, NullValue: raw.Value == nil}
		var err error
		if !r.NullKey {
			r.Key, err = t.Keys.Decode(t.d.t.Context(), serde.Key(t.name), raw.Key)
			t.d.check(err)
		}
		if !r.NullValue {
			r.Value, err = t.Values.Decode(t.d.t.Context(), serde.Value(t.name), raw.Value)
			t.d.check(err)
		}
		records = append(records, r)
	}
	return records
}

func defaultSerde[T any](d *Driver) serde.Serde[T] {
	if s, ok := d.graph.Serde(reflect.TypeFor[T]()).(serde.Serde[T]); ok {
		return s
	}
	return serde.For[T]()
}
