package api

import (
	"testing"

	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// busyAndIdle returns a broker that leads the topics busy, which has a record, and idle. The request is the first one of
// their follower, whose log of idle has records that the leader lacks if diverged is set.
func busyAndIdle(t *testing.T, diverged bool) (*holder, *wire.FetchRequest) {
	h := newHolder(t)
	h.conn.Listener = "BROKERS"
	h.apply(&wire.RegisterBrokerRecord{BrokerId: 2})

	busy, idle := source{"busy", 2}, source{"idle", 3}
	for _, s := range []source{busy, idle} {
		h.apply(&wire.TopicRecord{Name: s.name, TopicId: wire.UUID{s.id}}, &wire.PartitionRecord{
			TopicId: wire.UUID{s.id}, Replicas: []int32{1, 2}, Isr: []int32{1}, Leader: 1, Directories: make([]wire.UUID, 2),
		})
		h.put(s.name)
	}

	q := fetchOf(busy, idle)
	q.ReplicaState = wire.FetchRequestReplicaState{ReplicaId: 2}
	q.SessionEpoch, q.MaxWaitMs = initialFetchEpoch, 0
	for i := range q.Topics {
		q.Topics[i].Partitions[0].CurrentLeaderEpoch = 0
	}

	at := &q.Topics[1].Partitions[0]
	at.FetchOffset, at.LastFetchedEpoch = 1, 0
	if diverged {
		at.FetchOffset = 5
	}
	return h, q
}

// entryOf returns what a response says about the only partition of a topic, or nil.
func entryOf(a *wire.FetchResponse, topic byte) *wire.FetchResponsePartitionData {
	for _, t := range a.Responses {
		if t.TopicId[0] == topic {
			return &t.Partitions[0]
		}
	}
	return nil
}

func TestAFollowerGetsNoHighWatermarkBeforeItsLogWasCompared(t *testing.T) {
	h, q := busyAndIdle(t, true)
	q.MaxBytes = 1 // the record of busy fills the response

	first, _ := h.fetched(q.Append(nil, 17))
	if d := entryOf(first, 2); d == nil || len(d.Records) == 0 {
		t.Fatalf("busy gets %+v", d)
	}
	if d := entryOf(first, 3); d != nil {
		t.Fatalf("idle was not read, and gets %+v", d)
	}

	q.SessionId, q.SessionEpoch, q.Topics = first.SessionId, 1, nil
	second, _ := h.fetched(q.Append(nil, 17))
	if d := entryOf(second, 3); d == nil || d.DivergingEpoch.EndOffset != 1 {
		t.Errorf("in the next response, idle gets %+v", d)
	}
}

func TestAFollowerWithoutASessionIsToldThatItsLogWasCompared(t *testing.T) {
	h, q := busyAndIdle(t, false)
	q.SessionEpoch = finalFetchEpoch

	a, _ := h.fetched(q.Append(nil, 17))
	d := entryOf(a, 3)
	if d == nil {
		t.Fatal("idle is missing")
	}
	if _, compared := d.Tags.Field(tagged.Compared); !compared || d.HighWatermark != 1 {
		t.Errorf("idle gets %+v", d)
	}
}
