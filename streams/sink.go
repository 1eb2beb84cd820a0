package streams

import (
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/task"
)

// To writes the stream to a topic, which must exist unless the brokers create topics on first use. Records with the same key go
// to the same partition as in Java. It takes the options Keys, Values, and PartitionBy or PartitionFunc.
func (s Stream[K, V]) To(topic string, opts ...Option) {
	s.core.to(topic, opts)
}

func (s stream) to(topic string, opts []Option) {
	o := parseOptions(s.b, "To", opts, "Keys", "Values", "PartitionBy", "PartitionFunc")
	s.b.graph().CheckName("topic", topic)
	keys, values := orDefault(s.b, keysOr(o, s.keys)), orDefault(s.b, valuesOr(o, s.values))
	addSink(s.edge, &task.Topic{Name: topic}, keys, values, nil, s.partitioning(o))
}

// ToFunc is To with a topic for each record.
//
//go:noinline
func (s Stream[K, V]) ToFunc(topicOf func(K, V) string, opts ...Option) {
	s.core.toFunc(func(key, value ref) string { return topicOf(deref[K](key), deref[V](value)) }, opts)
}

func (s stream) toFunc(topicOf func(key, value ref) string, opts []Option) {
	o := parseOptions(s.b, "ToFunc", opts, "Keys", "Values", "PartitionBy", "PartitionFunc")
	keys, values := orDefault(s.b, keysOr(o, s.keys)), orDefault(s.b, valuesOr(o, s.values))
	addSink(s.edge, nil, keys, values, topicOf, s.partitioning(o))
}

// Repartition sends the stream through an internal topic, which brings records with the same key to the same task. Operators with
// state do that by themselves after the key has changed. It takes the options As, Keys, Values, Partitions, and PartitionBy or
// PartitionFunc.
func (s Stream[K, V]) Repartition(opts ...Option) Stream[K, V] {
	return Stream[K, V]{core: s.core.repartition(opts)}
}

func (s stream) repartition(opts []Option) *stream {
	o := parseOptions(s.b, "Repartition", opts, "As", "Keys", "Values", "Partitions", "PartitionBy", "PartitionFunc")
	s.keys, s.values = keysOr(o, s.keys), valuesOr(o, s.values)
	if o.partitions < 0 {
		s.b.graph().Errorf("Repartition: %d is not a number of partitions", o.partitions)
	}
	return new(s.through(o.nameOr("stream"), o.partitions, s.partitioning(o)))
}

// partitioned returns the stream in the tasks that own its keys. name is for the topic, if one is needed.
func (s stream) partitioned(name string) stream {
	if s.rekeyed {
		return s.through(name, 0, partitioning{})
	}

	if s.topics != nil {
		s.topics.Copartitioned = true
	}
	return s
}

func (s stream) through(name string, partitions int32, p partitioning) stream {
	s.b.graph().CheckName("topic", name)
	topic := &task.Topic{Name: name + "-repartition", Internal: true, Partitions: partitions}
	keys, values := orDefault(s.b, s.keys), orDefault(s.b, s.values)
	addSink(s.edge, topic, keys, values, nil, p)
	s.topics = nil
	s.edge, s.rekeyed = addSource(s.b, &task.Source{Topic: topic, Watermarks: s.watermarks}, keys, values, nil), false
	return s
}

// partitionKeyer is a serde of keys that only partly decide the partition. The windows of a key stay together in that way.
type partitionKeyer interface {
	partitionKey(encoded []byte) []byte
}

// addSink adds the node that writes a topic. If topic is nil, topicOf chooses one.
func addSink(
	in *edge[record], topic *task.Topic, keys, values *refSerde,
	topicOf func(key, value ref) string, p partitioning,
) {
	if topic == nil {
		checkExchanged(in.b, "of ToFunc", jsonUse{encodes: true}, keys, values)
	} else if !topic.Internal {
		checkExchanged(in.b, topic.Name, jsonUse{encodes: true}, keys, values)
	}

	partial, _ := keys.typed.(partitionKeyer)
	partitions := p.isSet()
	out := then(in, "sink", func(t *task.Task, _ func(struct{})) func(record) {
		var name string
		if topic != nil {
			name = t.Env.Topology.TopicName(topic)
		}
		keyCodec, valueCodec := newCodec(t, keys, serde.Key(name)), newCodec(t, values, serde.Value(name))
		return func(r record) {
			if topicOf != nil {
				name = topicOf(r.key, r.value)
				keyCodec.field.Topic, valueCodec.field.Topic = name, name
				task.CheckTopic(name)
			}
			o := task.Output{Topic: name, Timestamp: r.time, Headers: t.Headers, Partition: -1}
			o.Key, o.Value = keyCodec.encodeUnless(r.noKey, r.key), valueCodec.encodeUnless(r.noValue, r.value)
			if partial != nil && !r.noKey {
				o.KeySuffix = len(o.Key) - len(partial.partitionKey(o.Key))
			}
			if partitions {
				o.Partition = p.choose(t, r.key, r.value, &o)
			}
			t.Send(&o)
		}
	})
	out.node.Sink = topic
}
