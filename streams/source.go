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
	o := parseOptions(b, "From", opts, "Keys", "Values", "Timestamps", "Watermarks", "FromEnd")
	return Stream[K, V]{core: from(topic, unsetSerde[K](), unsetSerde[V](), o)}
}

// FromTopics reads several topics as one stream, and takes the options of [From]. A task reads the same partition of each, in the
// order of time. So an operator with state by key needs them to have the same number of partitions and the same partitioner,
// unless you call Repartition first.
func FromTopics[K, V any](b *Builder, topics []string, opts ...Option) Stream[K, V] {
	return Stream[K, V]{core: fromTopics(b, topics, unsetSerde[K](), unsetSerde[V](), opts)}
}

func fromTopics(b *Builder, topics []string, keys, values *refSerde, opts []Option) *stream {
	o := parseOptions(b, "FromTopics", opts, "Keys", "Values", "Timestamps", "Watermarks", "FromEnd")
	if len(topics) == 0 {
		b.graph().Errorf("FromTopics needs at least one topic")
		return &stream{edge: newEdge[record](b, "source"), keys: keys, values: values}
	}

	var all []*stream
	for _, topic := range topics {
		all = append(all, from(topic, keys, values, o))
	}

	merged := mergeStreams(all)
	merged.topics = merged.node
	return merged
}

// FromPattern reads all topics whose whole name matches a regular expression, such as `orders\..*`, and takes the options of
// [From]. The application picks up new topics within seconds, and waits while none matches. It leaves out internal topics, and
// those that the topology reads or writes by name.
//
// The topics may have any numbers of partitions, so operators with state repartition the stream, as after a change of its keys.
func FromPattern[K, V any](b *Builder, pattern string, opts ...Option) Stream[K, V] {
	return Stream[K, V]{core: fromPattern(b, pattern, unsetSerde[K](), unsetSerde[V](), opts)}
}

func fromPattern(b *Builder, pattern string, keys, values *refSerde, opts []Option) *stream {
	o := parseOptions(b, "FromPattern", opts, "Keys", "Values", "Timestamps", "Watermarks", "FromEnd")
	source := &task.Source{Topic: &task.Topic{Name: "/" + pattern + "/"}, FromEnd: o.fromEnd, Watermarks: o.watermarks}

	_, err := regexp.Compile(pattern) // alone, because the group around it could hide a mistake
	names, wrappedErr := regexp.Compile("^(?:" + pattern + ")$")
	if err = cmp.Or(err, wrappedErr); err != nil {
		b.graph().Errorf("FromPattern: %q is not a regular expression: %v", pattern, err)
	} else {
		source.Pattern = &task.Pattern{Names: names}
	}

	s := fromSource(source, keys, values, o)
	s.rekeyed = true
	return s
}

// FromTable reads a topic as a table, in which each record sets or deletes its key. It takes the options As, Keys, Values,
// Timestamps, Watermarks, Versioned, AsOf, InStep and Prune.
func FromTable[K, V any](b *Builder, topic string, opts ...Option) Table[K, V] {
	return Table[K, V]{core: fromTable(b, topic, unsetSerde[K](), unsetSerde[V](), opts)}
}

func fromTable(b *Builder, topic string, keys, values *refSerde, opts []Option) *table {
	o := parseOptions(b, "FromTable", opts, "As", "Keys", "Values", "Timestamps", "Watermarks", "Versioned", "AsOf", "InStep",
		"Prune")
	if o.name == "" {
		o.name = topic + "-table"
	}
	return from(topic, keys, values, o).storeAsTable(o)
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
	adapted := func(c processorContext) RecordDecoder { return newDecoder(&Context[K, V]{processorContext: c}) }
	return Stream[K, V]{core: fromRecords(b, topic, adapted, unsetSerde[K](), unsetSerde[V](), opts)}
}

func fromRecords(
	b *Builder, topic string, newDecoder func(processorContext) RecordDecoder, keys, values *refSerde, opts []Option,
) *stream {
	o := parseOptions(b, "FromRecords", opts, "Watermarks", "FromEnd")
	b.graph().CheckName("topic", topic)
	out := newEdge[record](b, "source")
	out.node.Source = &task.Source{Topic: &task.Topic{Name: topic}, FromEnd: o.fromEnd, Watermarks: o.watermarks}
	out.node.Source.Open = func(t *task.Task) task.Decoder {
		d := newDecoder(processorContext{task: t, node: out.node, next: out.open(t)})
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
	return &stream{edge: out, keys: keys, values: values, watermarks: o.watermarks}
}

func from(topic string, keys, values *refSerde, o *options) *stream {
	o.b.graph().CheckName("topic", topic)
	source := &task.Source{Topic: &task.Topic{Name: topic}, FromEnd: o.fromEnd, Watermarks: o.watermarks}
	return fromSource(source, keys, values, o)
}

func fromSource(source *task.Source, keys, values *refSerde, o *options) *stream {
	s := &stream{keys: keysOr(o, keys), values: valuesOr(o, values), watermarks: o.watermarks}
	timeOf := adapted[func(key, value ref) time.Time](o, "Timestamps", o.timestamps, keys.of, values.of)
	s.edge = addSource(o.b, source, orDefault(o.b, s.keys), orDefault(o.b, s.values), timeOf)
	return s
}

// addSource adds the node that reads a topic. timeOf may be nil.
func addSource(b *Builder, source *task.Source, keys, values *refSerde, timeOf func(ref, ref) time.Time) *edge[record] {
	out := newEdge[record](b, "source")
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
		window, _ := keys.typed.(partitionKeyer)
		var head record
		hadHeaders := false
		decode := func(raw *kgo.Record) int64 {
			head.time, head.noKey, head.noValue = raw.Timestamp.UnixMilli(), raw.Key == nil, raw.Value == nil
			if raw.Headers != nil || hadHeaders {
				keyCodec.field.SchemaHeader, valueCodec.field.SchemaHeader = schemaHeaders(raw)
				hadHeaders = raw.Headers != nil
			}
			head.key = keyCodec.decodeInput(raw.Key)
			if check != nil && !head.noKey {
				check.observe(raw.Key, window)
			}
			head.value = valueCodec.decodeInput(raw.Value)
			if timeOf != nil && !head.noValue {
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
