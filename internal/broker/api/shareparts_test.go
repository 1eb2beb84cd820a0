package api

import (
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// fetchOf returns the member's next ShareFetch, which adds the first partitions of a topic to its session.
func (m *member) fetchOf(topic byte, partitions int, wait time.Duration) *wire.ShareFetchRequest {
	q := wire.NewShareFetchRequest()
	q.GroupId = new("g")
	q.MemberId = &m.id
	q.ShareSessionEpoch = m.epoch
	q.MaxWaitMs = int32(wait.Milliseconds())
	q.MaxRecords, q.BatchSize = 500, 500

	added := wire.ShareFetchRequestFetchTopic{TopicId: wire.UUID{topic}}
	for index := range int32(partitions) {
		added.Partitions = append(added.Partitions, wire.ShareFetchRequestFetchPartition{PartitionIndex: index})
	}
	q.Topics = append(q.Topics, added)
	return q
}

// ask makes a ShareFetch, and returns the partitions of the response.
func (m *member) ask(q *wire.ShareFetchRequest, want code.Error) (partitions []wire.ShareFetchResponsePartitionData) {
	m.t.Helper()

	a := wire.NewShareFetchResponse()
	m.call(q, a, 2, m.conn)
	if got := code.Error(a.ErrorCode); got != want {
		m.t.Fatalf("the fetch answers %v, want %v", got, want)
	}
	if want == code.None {
		m.epoch++
	}

	for _, t := range a.Responses {
		partitions = append(partitions, t.Partitions...)
	}
	return partitions
}

// Image counts how often the broker asks for the metadata, which a fetch does for each partition that it looks at.
func (b *shareBench) Image() *metadata.Image {
	b.lookups.Add(1)
	return b.bench.Image()
}

func (b *shareBench) putInto(topic string, index int32) {
	b.t.Helper()

	p, err := b.replicas.Partition(topic, index)
	if err != nil {
		b.t.Fatal(err)
	}

	piece := &replica.Produced{Records: (&holder{bench: b.bench}).batch()}
	err = p.Append([]*replica.Produced{piece}, replica.AppendOptions{Acks: 1, Epoch: -1, Now: time.Now()})
	if err != nil || piece.Entry.Err != nil {
		b.t.Fatal(err, piece.Entry.Err)
	}
}

func TestAShareSessionOfManyPartitionsLooksOnlyAtThoseWithNews(t *testing.T) {
	const topic, partitions = 7, 20_000
	b := newShareBench(t, nil)
	b.apply(topicRecords("wide", topic, slices.Repeat([]int32{1}, partitions)...)...)
	one := b.join("one")
	one.ask(one.fetchOf(topic, partitions, 0), code.None)

	// The partition that was opened first is loaded last, or nearly so.
	for _, index := range []int32{partitions - 1, 100, 0, 12_345} {
		b.putInto("wide", index)
		got := one.ask(one.fetchOf(topic, 0, long), code.None)
		if len(got) != 1 || got[0].PartitionIndex != index || len(got[0].AcquiredRecords) != 1 {
			t.Fatalf("after a record for partition %d, the member gets %+v", index, got)
		}
	}

	least := partitions
	for range 20 {
		b.lookups.Store(0)
		one.ask(one.fetchOf(topic, 0, 0), code.None)
		least = min(least, int(b.lookups.Load()))
	}
	if least > partitions/20 {
		t.Errorf("each fetch of an idle session looks at %d partitions or more", least)
	}

	// A released record wakes the fetch too, and a forgotten partition does not.
	q := one.fetchOf(topic, 1, long)
	q.Topics[0].Partitions[0].AcknowledgementBatches = []wire.ShareFetchRequestAcknowledgementBatch{{AcknowledgeTypes: []int8{2}}}
	q.ForgottenTopicsData = []wire.ShareFetchRequestForgottenTopic{{TopicId: wire.UUID{topic}, Partitions: []int32{100}}}
	b.putInto("wide", 100)

	got := one.ask(q, code.None)
	if len(got) == 1 && len(got[0].AcquiredRecords) == 0 { // the release was not stored at once
		got = one.ask(one.fetchOf(topic, 0, long), code.None)
	}
	if len(got) != 1 || got[0].PartitionIndex != 0 || got[0].AcquiredRecords[0].DeliveryCount != 2 {
		t.Errorf("after a release, the member gets %+v", got)
	}
}

func TestShareSessionsKeepALimitedNumberOfUnknownPartitions(t *testing.T) {
	const missing, partitions = 9, 20_000
	b := newShareBench(t, nil)
	one, two := b.join("one"), b.join("second")

	got := one.ask(one.fetchOf(missing, partitions, 0), code.None)
	if len(got) != partitions || code.Error(got[partitions-1].ErrorCode) != code.UnknownTopicId {
		t.Fatalf("the response has %d partitions", len(got))
	}

	const tooMany = mostUnknownParts - partitions + 1
	two.ask(two.fetchOf(missing, tooMany, 0), code.ShareSessionLimitReached)
	two.ask(two.fetchOf(1, 1, 0), code.None)

	if e := one.acknowledge(finalFetchEpoch, 1, 0, -1); e != code.None {
		t.Fatal(e)
	}
	two.ask(two.fetchOf(missing, tooMany, 0), code.None)
}

// A member gets the records of one partition after another's, also if it acknowledges them with requests of their own in between.
// Otherwise a busy partition would keep all others waiting.
func TestPartitionsOfAShareSessionTakeTurns(t *testing.T) {
	const topic = 7
	b := newShareBench(t, nil)
	b.apply(topicRecords("two", topic, 1, 1)...)
	one := b.join("one")
	one.ask(one.fetchOf(topic, 2, 0), code.None)

	for index := range int32(2) { // until both are loaded
		b.putInto("two", index)
		one.ask(one.fetchOf(topic, 0, long), code.None)
	}
	for range 10 {
		b.putInto("two", 0)
		b.putInto("two", 1)
	}

	last := int32(-1)
	for range 10 {
		q := one.fetchOf(topic, 0, long)
		q.MaxRecords, q.BatchSize = 1, 1
		got := one.ask(q, code.None)
		if len(got) != 1 || got[0].PartitionIndex == last {
			t.Fatalf("after partition %d, the member gets %+v", last, got)
		}

		last = got[0].PartitionIndex
		if e := one.acknowledge(one.epoch, 1, 0, -1); e != code.None {
			t.Fatal(e)
		}
	}
}
