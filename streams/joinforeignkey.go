package streams

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// JoinForeignKey joins each entry of the left table with the entry of the right table that foreignKey names, and follows the changes
// of both. foreignKey returns false for an entry that refers to nothing. The result has the keys of the left table that have a match.
// The tables may have different numbers of partitions. As in Java, a right value that is encoded as no bytes counts as missing.
// It takes the options As and Values, which are for the result, and PartitionBy, which names the right table's partitioner.
func JoinForeignKey[K, L, FK, R, V any](
	left Table[K, L], right Table[FK, R], foreignKey func(K, L) (FK, bool), join func(K, L, R) V, opts ...Option,
) Table[K, V] {
	o := parseOptions(left.core.b, "JoinForeignKey", opts, "As", "Values", "PartitionBy")
	return Table[K, V]{core: joinForeignKey(*left.core, *right.core, foreignKeyOf(foreignKey), innerJoining(join), o)}
}

// LeftJoinForeignKey is JoinForeignKey for all keys of the left table. A missing right value is nil.
func LeftJoinForeignKey[K, L, FK, R, V any](
	left Table[K, L], right Table[FK, R], foreignKey func(K, L) (FK, bool), join func(K, L, *R) V, opts ...Option,
) Table[K, V] {
	o := parseOptions(left.core.b, "LeftJoinForeignKey", opts, "As", "Values", "PartitionBy")
	return Table[K, V]{core: joinForeignKey(*left.core, *right.core, foreignKeyOf(foreignKey), leftJoining(join), o)}
}

// foreignKeyOf returns a mapper whose result is nil for an entry that refers to nothing.
func foreignKeyOf[K, L, FK any](f func(K, L) (FK, bool)) mapper {
	return func(out *slot, key, value ref) ref {
		foreignKey, ok := f(deref[K](key), deref[L](value))
		if !ok {
			return nil
		}
		return fill(out, foreignKey)
	}
}

// foreignKeyJoin works as Java's does. A left entry subscribes to its foreign key through one topic. The task with that key answers
// through another topic, at once and after each change. A hash of the left value reveals answers that have been overtaken.
type foreignKeyJoin struct {
	left                table
	right               table
	keepLeft            bool
	requests, responses *task.Topic
	partitioner         Partitioner // of the right table, or nil
}

func joinForeignKey(left, right table, foreignKey mapper, how joining, o *options) *table {
	o.name = o.nameOr("foreign-key-join")
	b, keepLeft := left.b, how.kind.keepLeft
	left.needOld()
	right.needOld()
	left.keys, left.values = orDefault(b, left.keys), orDefault(b, left.values)
	right.keys, right.values = orDefault(b, right.keys), orDefault(b, right.values)
	j := &foreignKeyJoin{
		left: left, right: right, keepLeft: keepLeft, partitioner: o.partitioner,
		requests:  &task.Topic{Name: o.name + "-subscription-registration-topic", Internal: true},
		responses: &task.Topic{Name: o.name + "-subscription-response-topic", Internal: true},
	}
	checkCarried(b, j.responses.Name, right.values)
	then(left.edge, "subscribe", func(t *task.Task, _ func(struct{})) func(change) {
		return j.subscriber(t, foreignKey)
	}).node.Sink = j.requests
	j.addResponder(o.name + "-subscription-store")

	watermarks := cmp.Or(left.watermarks, right.watermarks)
	responses := addRawSource(b, &task.Source{Topic: j.responses, Watermarks: left.watermarks})
	out := newJoinEdge[record](b, "foreign-key-join", responses.node, b, left.node)
	out.node.Stores = left.stores
	out.node.JoinsTables = true
	results := stream{edge: out, keys: left.keys, values: how.values, watermarks: watermarks}.storeAsTable(o)
	connect(responses, out, func(t *task.Task, next func(record)) func(record) {
		c, lookup, lookupResult, resubscribe := j.codecs(t), left.lookup(t), results.lookup(t), j.resubscriber(t, foreignKey)
		var joined slot
		return func(r record) {
			response := fields{data: deref[[]byte](r.value)}
			hash := readHash(&response, response.byte())
			response.check(j.responses.Name)
			result := record{key: c.responseKeys.decode(deref[[]byte](r.key)), time: r.time}
			current := lookup(result.key)
			t.Time.NoteLack(max(r.time, current.time)) // the order of questions and answers is a matter of chance
			if !bytes.Equal(hash, c.hash(current.value, !current.found)) {
				if t.Repeats { // this answer may have reached the output the first time
					stored := lookupResult(result.key)
					next(record{key: result.key, value: stored.value, time: r.time, noValue: !stored.found})
				}

				// The change that has overtaken the answer of an inner join may get none, and then nothing else deletes the
				// result.
				if keepLeft || len(response.data) > 0 {
					return
				}
				asked := resubscribe(result.key, current, r.time)
				if !asked && lookupResult(result.key).found {
					result.noValue = true
					next(result)
				}
				return
			}
			var match ref
			if len(response.data) > 0 {
				match = c.rightValues.decode(response.data)
			}
			if result.noValue = !current.found || match == nil && !keepLeft; !result.noValue {
				result.value = how.join(&joined, result.key, current.value, match)
			}
			next(result)
		}
	})
	return results
}

// addRawSource adds the node that reads a topic of the join. Its keys and values are of type []byte.
func addRawSource(b *Builder, source *task.Source) *edge[record] {
	raw := unsetSerde[[]byte]().builtinSerde()
	return addSource(b, source, raw, raw, nil)
}

// foreignKeyCodecs are a task's codecs for a join. Their topics are Java's, because a schema registry derives subjects from them.
type foreignKeyCodecs struct {
	primaryKeys, responseKeys *codec
	requestKeys, storedKeys   *codec
	leftValues                *codec
	rightValues               *codec
}

func (j *foreignKeyJoin) codecs(t *task.Task) foreignKeyCodecs {
	requests, responses := t.Env.Topology.TopicName(j.requests), t.Env.Topology.TopicName(j.responses)
	return foreignKeyCodecs{
		primaryKeys:  newCodec(t, j.left.keys, serde.Key(requests+"-pk")),
		responseKeys: newCodec(t, j.left.keys, serde.Key(responses)),
		requestKeys:  newCodec(t, j.right.keys, serde.Key(requests)),
		storedKeys:   newCodec(t, j.right.keys, serde.Key(requests+"-fk")),
		leftValues:   newCodec(t, j.left.values, serde.Value(requests+"-vh")),
		rightValues:  newCodec(t, j.right.values, serde.Value(responses)),
	}
}

func (c foreignKeyCodecs) hash(value ref, null bool) []byte {
	if null {
		return nil
	}
	return murmur3(c.leftValues.encode(value))
}

// subscriber returns the function that turns the changes of the left table into subscriptions.
func (j *foreignKeyJoin) subscriber(t *task.Task, foreignKey mapper) func(change) {
	codecs, request := j.codecs(t), j.requester(t)
	var referenced slot
	encodedKey := func(key, value ref, null bool) []byte {
		if null {
			return nil
		}
		fk := foreignKey(&referenced, key, value)
		return slices.Clone(codecs.requestKeys.encodeUnless(fk == nil, fk))
	}
	return func(c change) {
		if c.outdated || c.noValue && c.noOld {
			return
		}
		oldKey, newKey := encodedKey(c.key, c.old, c.noOld), encodedKey(c.key, c.value, c.noValue)
		s := subscription{hash: codecs.hash(c.value, c.noValue), key: codecs.primaryKeys.encode(c.key), partition: t.ID.Partition}
		send := func(key []byte, instruction byte) {
			s.instruction = instruction
			request(key, s, c.time)
		}
		moved := oldKey != nil && (newKey == nil || !bytes.Equal(oldKey, newKey))
		switch {
		case moved && (j.keepLeft || newKey != nil):
			send(oldKey, unsubscribe)
			send(newKey, answerAlways)
		case moved:
			send(oldKey, unsubscribeAndAnswer)
		case j.keepLeft:
			send(newKey, answerAlways)
		case newKey != nil:
			send(newKey, answerIfFound)
		}
	}
}

// resubscriber returns the function that asks for an answer to the current value of a left entry, even if it has no match. The
// function reports false if the entry refers to nothing. Asking like that for every change would make the topics differ from
// Java's.
func (j *foreignKeyJoin) resubscriber(t *task.Task, foreignKey mapper) func(ref, timestamped, int64) bool {
	codecs, request := j.codecs(t), j.requester(t)
	var referenced slot
	return func(key ref, current timestamped, time int64) bool {
		if !current.found {
			return false
		}
		fk := foreignKey(&referenced, key, current.value)
		if fk == nil {
			return false
		}

		s := subscription{
			instruction: answerAlways,
			hash:        codecs.hash(current.value, false),
			key:         codecs.primaryKeys.encode(key),
			partition:   t.ID.Partition,
		}
		request(codecs.requestKeys.encode(fk), s, max(time, current.time))
		return true
	}
}

// requester returns the function that sends a subscription to the task that has an encoded foreign key.
func (j *foreignKeyJoin) requester(t *task.Task) func(key []byte, s subscription, time int64) {
	topic, p := t.Env.Topology.TopicName(j.requests), partitioning{byKey: j.partitioner}
	return func(key []byte, s subscription, time int64) {
		o := task.Output{Topic: topic, Key: key, Value: s.encode(), Timestamp: time, Headers: t.Headers}
		o.Partition = p.choose(t, nil, nil, &o)
		t.Send(&o)
	}
}

// addResponder adds the operator that keeps the subscriptions. Their keys are the sized foreign key and the primary key.
func (j *foreignKeyJoin) addResponder(name string) {
	b := j.left.b
	store := b.graph().AddStore(&task.Store{Spec: state.Spec{Name: name, Layout: state.Layout{ID: "subscriptions"}}})
	requests := addRawSource(b, &task.Source{Topic: j.requests, Watermarks: j.right.watermarks})
	out := newJoinEdge[struct{}](b, "respond", requests.node, j.right.b, j.right.node)
	out.node.Stores, out.node.Sink = append([]*task.Store{store}, j.right.stores...), j.responses
	connect(requests, out, func(t *task.Task, _ func(struct{})) func(record) {
		codecs, lookup, subscriptions, respond := j.codecs(t), j.right.lookup(t), task.StoreOf(t, store), j.responder(t)
		return func(r record) {
			s := parseSubscription(deref[[]byte](r.value), j.requests.Name)
			var match timestamped
			if !r.noKey {
				fk := codecs.requestKeys.decode(deref[[]byte](r.key))
				key := append(appendSized(nil, codecs.storedKeys.encode(fk)), s.key...)
				if match = lookup(fk); s.instruction == unsubscribe || s.instruction == unsubscribeAndAnswer {
					subscriptions.Delete(key, r.time)
				} else {
					subscriptions.Put(key, deref[[]byte](r.value), r.time)
				}
			}
			if match.found {
				r.time = max(r.time, match.time)
			}
			if s.instruction != unsubscribe && (match.found || s.instruction != answerIfFound || t.Repeats) {
				respond(s, codecs.rightValues.encodeUnless(!match.found || s.instruction == unsubscribeAndAnswer, match.value), r.time)
			}
		}
	})
	connect(j.right.edge, out, func(t *task.Task, _ func(struct{})) func(change) {
		codecs, subscriptions, respond := j.codecs(t), task.StoreOf(t, store), j.responder(t)
		return func(c change) {
			if c.outdated {
				return
			}
			prefix, value := appendSized(nil, codecs.storedKeys.encode(c.key)), codecs.rightValues.encodeUnless(c.noValue, c.value)
			for e := range subscriptions.Scan(prefix, prefixEnd(prefix)) {
				respond(parseSubscription(e.Value, name), value, c.time)
			}
		}
	})
}

// responder returns the function that sends an encoded right value, or nil, to a subscriber.
func (j *foreignKeyJoin) responder(t *task.Task) func(s subscription, value []byte, time int64) {
	codecs, topic := j.codecs(t), t.Env.Topology.TopicName(j.responses)
	return func(s subscription, value []byte, time int64) {
		t.Send(&task.Output{
			Topic: topic, Partition: s.partition, Timestamp: time, Headers: t.Headers,
			Key: codecs.responseKeys.encode(codecs.primaryKeys.decode(s.key)), Value: s.response(value),
		})
	}
}

// prefixEnd returns the lowest key after all that begin with a prefix, which must have a byte below 0xff.
func prefixEnd(prefix []byte) []byte {
	end := slices.Clone(prefix)
	for end[len(end)-1] == 0xff {
		end = end[:len(end)-1]
	}
	end[len(end)-1]++
	return end
}
