package streams

import (
	"cmp"
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/task"
)

// From reads a topic as a stream of events. It takes the options Keys, Values, Timestamps, Watermarks and FromEnd.
func From[K, V any](b *Builder, topic string, opts ...Option) Stream[K, V] {
	return from[K, V](topic, parseOptions(b, "From", opts, "Keys", "Values", "Timestamps", "Watermarks", "FromEnd"))
}

// FromTopics reads several topics as one stream, and takes the options of [From]. A task reads the same partition of each, in the
// order of time. So an operator with state by key needs them to have the same number of partitions and the same partitioner,
// unless you call Repartition first.
func FromTopics[K, V any](b *Builder, topics []string, opts ...Option) Stream[K, V] {
	o := parseOptions(b, "FromTopics", opts, "Keys", "Values", "Timestamps", "Watermarks", "FromEnd")
	if len(topics) == 0 {
		b.graph().Errorf("FromTopics needs at least one topic")
		return Stream[K, V]{edge: newEdge[record[K, V]](b, "source")}
	}

	var all []Stream[K, V]
	for _, topic := range topics {
		all = append(all, from[K, V](topic, o))
	}

	merged := all[0].Merge(all[1:]...)
	merged.topics = merged.node
	return merged
}

// FromPattern reads all topics whose whole name matches a regular expression, such as `orders\..*`, and takes the options of
// [From]. The application picks up new topics within seconds, and waits while none matches. It leaves out internal topics, and
// those that the topology reads or writes by name.
//
// The topics may have any numbers of partitions, so operators with state repartition the stream, as after a change of its keys.
func FromPattern[K, V any](b *Builder, pattern string, opts ...Option) Stream[K, V] {
	o := parseOptions(b, "FromPattern", opts, "Keys", "Values", "Timestamps", "Watermarks", "FromEnd")
	source := &task.Source{Topic: &task.Topic{Name: "/" + pattern + "/"}, FromEnd: o.fromEnd, Watermarks: o.watermarks}

	_, err := regexp.Compile(pattern) // alone, because the group around it could hide a mistake
	names, wrappedErr := regexp.Compile("^(?:" + pattern + ")$")
	if err = cmp.Or(err, wrappedErr); err != nil {
		b.graph().Errorf("FromPattern: %q is not a regular expression: %v", pattern, err)
	} else {
		source.Pattern = &task.Pattern{Names: names}
	}

	s := fromSource[K, V](source, o)
	s.rekeyed = true
	return s
}

// FromTable reads a topic as a table, in which each record sets or deletes its key. It takes the options As, Keys, Values,
// Timestamps, Watermarks, Versioned, AsOf and Prune.
func FromTable[K, V any](b *Builder, topic string, opts ...Option) Table[K, V] {
	o := parseOptions(b, "FromTable", opts, "As", "Keys", "Values", "Timestamps", "Watermarks", "Versioned", "AsOf", "Prune")
	if o.name == "" {
		o.name = topic + "-table"
	}
	return from[K, V](topic, o).toTable(o)
}

// RecordDecoder reads a task's partition of a topic for [FromRecords]. A task decodes a record to learn its time, and may process
// records of other topics before it calls Process. An error counts like an unreadable record: see [Config.SkipBadRecords].
type RecordDecoder interface {
	// Decode keeps a record or what it means, and returns its time. The record must not be changed, and is valid until Process returns.
	Decode(*kgo.Record) (time.Time, error)
	// Process forwards the results of the record that was decoded last. headers are its headers without those that name schemas.
	Process(headers []Header) error
}

// FromRecords reads a topic without serdes, for code that decodes records itself. It saves the copies that From and Process make.
// newDecoder is called once for each task. As with ProcessValues, the keys that it forwards must belong to the task. It takes the
// options Watermarks and FromEnd.
func FromRecords[K, V any](b *Builder, topic string, newDecoder func(*Context[K, V]) RecordDecoder, opts ...Option) Stream[K, V] {
	o := parseOptions(b, "FromRecords", opts, "Watermarks", "FromEnd")
	b.graph().CheckName("topic", topic)
	out := newEdge[record[K, V]](b, "source")
	out.node.Source = &task.Source{Topic: &task.Topic{Name: topic}, FromEnd: o.fromEnd, Watermarks: o.watermarks}
	out.node.Source.Open = func(t *task.Task) task.Decoder {
		d := newDecoder(&Context[K, V]{task: t, node: out.node, next: out.open(t)})
		decode := func(raw *kgo.Record) int64 {
			at, err := d.Decode(raw)
			if err != nil {
				task.Fail(err)
			}
			return at.UnixMilli()
		}
		return task.Decoder{Decode: decode, Process: func() {
			if len(t.Headers) > 0 {
				t.Headers = slices.Clip(withoutSchemaHeaders(t.Headers))
			}
			if err := d.Process(t.Headers); err != nil {
				task.Fail(err)
			}
		}}
	}
	return Stream[K, V]{edge: out, watermarks: o.watermarks}
}

func from[K, V any](topic string, o *options) Stream[K, V] {
	o.b.graph().CheckName("topic", topic)
	return fromSource[K, V](&task.Source{Topic: &task.Topic{Name: topic}, FromEnd: o.fromEnd, Watermarks: o.watermarks}, o)
}

func fromSource[K, V any](source *task.Source, o *options) Stream[K, V] {
	s := Stream[K, V]{keys: keysOr[K](o, nil), values: valuesOr[V](o, nil), watermarks: o.watermarks}
	s.edge = addSource(o.b, source, orDefault(o.b, s.keys), orDefault(o.b, s.values), typed[func(K, V) time.Time](o, "Timestamps", o.timestamps))
	return s
}

// addSource adds the node that reads a topic. timeOf may be nil.
func addSource[K, V any](b *Builder, source *task.Source, keys serde.Serde[K], values serde.Serde[V], timeOf func(K, V) time.Time) *edge[record[K, V]] {
	out := newEdge[record[K, V]](b, "source")
	out.node.Source = source
	if source.Topic.Internal {
		checkCarried(b, source.Topic.Name, keys)
		checkCarried(b, source.Topic.Name, values)
	} else {
		checkExchanged(b, source.Topic.Name, jsonUse{decodes: true}, keys, values)
	}

	open := func(t *task.Task, topic string) task.Decoder {
		next := out.open(t)
		keyCodec := newCodec(t, keys, serde.Key(topic)).lending()
		valueCodec := newCodec(t, values, serde.Value(topic)).lending()
		check := newPartitionCheck(t, source.Topic)
		window, _ := keys.(partitionKeyer)
		var head record[K, V]
		hadHeaders := false
		decode := func(raw *kgo.Record) int64 {
			head.time, head.noKey, head.noValue = raw.Timestamp.UnixMilli(), raw.Key == nil, raw.Value == nil
			if raw.Headers != nil || hadHeaders {
				keyCodec.field.SchemaHeader, valueCodec.field.SchemaHeader = schemaHeaders(raw)
				hadHeaders = raw.Headers != nil
			}
			keyCodec.decodeInput(raw.Key, &head.key)
			if check != nil && !head.noKey {
				check.observe(raw.Key, window)
			}
			if valueCodec.decodeInput(raw.Value, &head.value); timeOf != nil && !head.noValue {
				head.time = timeOf(head.key, head.value).UnixMilli()
			}
			return head.time
		}
		return task.Decoder{Decode: decode, Process: func() {
			if hadHeaders {
				t.Headers = withoutSchemaHeaders(t.Headers)
			}
			next(head)
		}}
	}

	source.Open = func(t *task.Task) task.Decoder { return open(t, t.Env.Topology.TopicName(source.Topic)) }
	if source.Pattern != nil {
		source.Pattern.Open = open
	}
	return out
}

// schemaHeaders returns the headers in which a record identifies the schemas of its key and value, or nil.
func schemaHeaders(raw *kgo.Record) (key, value []byte) {
	for _, h := range raw.Headers {
		switch h.Key {
		case schema.KeyHeader:
			key = h.Value
		case schema.ValueHeader:
			value = h.Value
		}
	}
	return key, value
}

// withoutSchemaHeaders removes the headers that would be wrong for the results of a record.
func withoutSchemaHeaders(headers []Header) []Header {
	isSchema := func(h Header) bool { return h.Key == schema.KeyHeader || h.Key == schema.ValueHeader }
	if !slices.ContainsFunc(headers, isSchema) {
		return headers
	}
	return slices.DeleteFunc(slices.Clone(headers), isSchema)
}
