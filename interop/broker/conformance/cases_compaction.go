package main

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// keyed makes a batch of records. Each is written key=value, and a tombstone as key alone. They begin ms after the time of day.
func keyed(ms int64, options record.BuilderOptions, records ...string) []byte {
	options.LeaderEpoch = record.NoLeaderEpoch
	b := record.NewBuilder(record.NewCodecs(1<<20), options)
	for i, r := range records {
		key, value, ok := strings.Cut(r, "=")
		data := []byte(value)
		if !ok {
			data = nil
		}
		b.Append(day()+ms+int64(i), []byte(key), data)
	}
	return finish(b, options.Codec)
}

// transact writes a batch in a transaction, and ends that.
func (t *run) transact(topic string, ms int64, commit bool, records ...string) {
	id := t.called("id")
	t.quiet(t.upTo("FindCoordinator", 3), "FindCoordinator", o{"KeyField": id, "KeyType": 1})
	var p *wire.InitProducerIdResponse
	t.waitFor(func() bool {
		p = t.quiet(t.upTo("InitProducerId", 4), "InitProducerId", o{"TransactionalId": id, "TransactionTimeoutMs": 60000}).(*wire.InitProducerIdResponse)
		return code.Error(p.ErrorCode) == code.None
	})
	t.waitFor(func() bool {
		m := t.quiet(t.upTo("AddPartitionsToTxn", 3), "AddPartitionsToTxn", o{"V3AndBelowTransactionalId": id, "V3AndBelowProducerId": p.ProducerId, "V3AndBelowProducerEpoch": p.ProducerEpoch,
			"V3AndBelowTopics": a{o{"Name": topic, "Partitions": a{0}}}}).(*wire.AddPartitionsToTxnResponse)
		return m.ResultsByTopicV3AndBelow[0].ResultsByPartition[0].PartitionErrorCode == 0
	})
	b := keyed(ms, record.BuilderOptions{Transactional: true, Producer: &record.Producer{ID: p.ProducerId, Epoch: p.ProducerEpoch}}, records...)
	m := t.quiet(t.upTo("Produce", 7), "Produce", o{"TransactionalId": id, "Acks": -1, "TimeoutMs": 5000, "TopicData": a{o{"Name": topic, "PartitionData": a{o{"Index": 0, "Records": b}}}}}).(*wire.ProduceResponse)
	if e := code.Error(m.Responses[0].PartitionResponses[0].ErrorCode); e != code.None {
		panic(broken{"producing in a transaction: " + e.Error()})
	}
	t.quiet(t.upTo("EndTxn", 4), "EndTxn", o{"TransactionalId": id, "ProducerId": p.ProducerId, "ProducerEpoch": p.ProducerEpoch, "Committed": commit})
	t.waitFor(func() bool { // until the marker is written
		end := func(isolation int) int64 {
			return t.quiet(2, "ListOffsets", o{"ReplicaId": -1, "IsolationLevel": isolation, "Topics": a{o{"Name": topic, "Partitions": a{o{"PartitionIndex": 0, "Timestamp": -1}}}}}).(*wire.ListOffsetsResponse).Topics[0].Partitions[0].Offset
		}
		return end(0) == end(1)
	})
}

// batches reads a partition from its start. Kafka returns one segment at a time.
func (t *run) batches(topic string) (all []record.Batch) {
	for at := int64(0); ; at = all[len(all)-1].NextOffset() {
		m := t.quiet(t.upTo("Fetch", 11), "Fetch", o{"ReplicaId": -1, "MaxWaitMs": 0, "MinBytes": 1, "MaxBytes": 1 << 20, "SessionEpoch": -1,
			"Topics": a{o{"Topic": topic, "Partitions": a{o{"Partition": 0, "FetchOffset": at, "LogStartOffset": -1, "CurrentLeaderEpoch": -1, "PartitionMaxBytes": 1 << 20}}}}}).(*wire.FetchResponse)
		rest := m.Responses[0].Partitions[0].Records
		if len(rest) == 0 {
			return all
		}
		for len(rest) > 0 {
			b, r, err := record.Next(rest)
			if err != nil {
				panic(broken{err.Error()})
			}
			all, rest = append(all, b), r
		}
	}
}

// left records what a compaction has left. Times that depend on the broker's clock are left out.
func (t *run) left(topic, label string) {
	var fields []field
	for _, b := range t.batches(topic) {
		var s strings.Builder
		fmt.Fprintf(&s, "attributes %d epoch %d/%d sequence %d count %d", b.Attributes(), b.LeaderEpoch(), b.ProducerEpoch(), b.BaseSequence(), b.Count())
		if !b.IsControl() {
			fmt.Fprintf(&s, " newest %s", sinceMidnight(b.MaxTimestamp()))
			if err := b.Each(record.NewCodecs(1<<20), 1<<20, func(r record.Record) error {
				fmt.Fprintf(&s, " (%d at %s %q %q)", r.Offset, sinceMidnight(r.Timestamp), r.Key, r.Value)
				return nil
			}); err != nil {
				panic(broken{err.Error()})
			}
			if b.Codec() == record.None && !b.HasDeleteHorizon() {
				digest := sha256.Sum256(b.Records())
				fmt.Fprintf(&s, " %x base %s", digest[:4], sinceMidnight(b.BaseTimestamp()))
			}
		}
		fields = append(fields, field{fmt.Sprintf("%d-%d", b.BaseOffset(), b.LastOffset()), s.String()})
	}
	t.steps = append(t.steps, step{label, fields})
}

func compactionCases() []kase {
	return []kase{
		{"compaction", func(t *run) {
			change := func(kind int, name, key, value string) {
				t.quiet(t.upTo("IncrementalAlterConfigs", 1), "IncrementalAlterConfigs", o{"Resources": a{o{"ResourceType": kind, "ResourceName": name, "Configs": a{o{"Name": key, "ConfigOperation": 0, "Value": value}}}}})
			}
			x := t.topic("x", 1, "segment.ms", "100000", "min.cleanable.dirty.ratio", "0", "message.timestamp.after.max.ms", "9223372036854775807")
			plain := record.BuilderOptions{}
			t.produce(x, 0, keyed(0, plain, "a=1", "b=1", "c=1"), keyed(10, record.BuilderOptions{Codec: record.Gzip}, "a=2", "d=1", "d=2"),
				keyed(20, record.BuilderOptions{Producer: &record.Producer{ID: 1 << 41}}, "b=2", "e=1"), keyed(30, record.BuilderOptions{Producer: &record.Producer{ID: 1 << 41, Sequence: 2}}, "b=3", "e=2"),
				keyed(40, plain, "c", "f=1"), keyed(50, plain, "g=1", "g=2", "b=4", "e=3"))
			t.transact(x, 60, false, "a=aborted", "h=aborted")
			t.transact(x, 70, true, "h=1", "f=2")
			t.produce(x, 0, keyed(80, plain, "i=1"), keyed(90, plain, "i=2"))
			// A record of a later day starts a segment, and those before can be cleaned.
			const day = 24 * 3600 * 1000
			t.produce(x, 0, keyed(2*day, plain, "last=1"))
			change(4, "", "log.cleaner.backoff.ms", "50")
			change(2, x, "cleanup.policy", "compact") // not before, so that one cleaning sees everything
			t.waitFor(func() bool { return t.batches(x)[0].Count() < 3 })
			t.left(x, "first")
			t.produce(x, 0, keyed(4*day, plain, "last=2"), keyed(6*day, plain, "last=3"))
			t.waitFor(func() bool { return !strings.Contains(string(slices.Concat(t.batches(x)...)), "last\x021") })
			t.left(x, "second")
		}},
	}
}
