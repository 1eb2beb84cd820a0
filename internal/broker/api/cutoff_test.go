package api

import (
	"context"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// A leader that hears from nobody may have been replaced. Its clients have to look for the next leader: they must not wait here for new
// records, and must not be told that this one leads.
func TestClientsOfALeaderThatIsCutOffAreSentAway(t *testing.T) {
	const version = 17
	h := newHolder(t)
	id, replicas := wire.UUID{gone.id}, []int32{1, 2}
	h.apply(&wire.TopicRecord{Name: gone.name, TopicId: id},
		&wire.PartitionRecord{TopicId: id, Replicas: replicas, Isr: replicas, Leader: 1, Directories: make([]wire.UUID, 2)})
	fetch := func(q *wire.FetchRequest) (*wire.FetchResponse, code.Error) {
		t.Helper()
		q.MaxWaitMs = 0
		a := h.answered(h.ask(q, version), version)
		if e := errorOf(a, gone, version); e == code.None || a.Responses[0].Partitions[0].CurrentLeader.LeaderId < 0 {
			return a, e
		}
		t.Error("a consumer is told that the broker leads which sends it away")
		return a, code.None
	}
	single, begin := fetchOf(gone), fetchOf(gone)
	begin.SessionEpoch = initialFetchEpoch
	a, e := fetch(begin)
	if _, other := fetch(single); e != code.None || other != code.None {
		t.Fatalf("answered %v and %v", e, other)
	}
	session := fetchOf()
	session.SessionId, session.SessionEpoch = a.SessionId, 1

	h.replicas.HeardController(time.Now().Add(-time.Hour))
	if _, e := fetch(single); e != code.NotLeaderOrFollower {
		t.Errorf("a fetch is answered with %v", e)
	}
	if _, e := fetch(session); e != code.NotLeaderOrFollower {
		t.Errorf("a fetch in a session is answered with %v", e)
	}
	q := wire.NewProduceRequest()
	q.Acks, q.TimeoutMs = 1, 1000
	q.TopicData = []wire.ProduceRequestTopicProduceData{{Name: gone.name, PartitionData: []wire.ProduceRequestPartitionProduceData{{Records: h.batch()}}}}
	r := new(rpc.Reply)
	h.apis[keyProduce].Run(context.Background(), []rpc.Call{{Conn: &rpc.Conn{}, Header: wire.Header{Key: keyProduce, Version: 12}, Body: q.Append(nil, 12), Arrived: time.Now()}}, []*rpc.Reply{r})
	produced, d := wire.NewProduceResponse(), wire.NewDecoder(r.Buf)
	if produced.Decode(&d, 12); d.Done() != nil {
		t.Fatal(d.Done())
	}
	if p := produced.Responses[0].PartitionResponses[0]; code.Error(p.ErrorCode) != code.NotLeaderOrFollower || p.CurrentLeader.LeaderId >= 0 {
		t.Errorf("a producer is answered with %v, and that %d leads", code.Error(p.ErrorCode), p.CurrentLeader.LeaderId)
	}

	h.replicas.HeardController(time.Now())
	session.SessionEpoch = 2
	if _, e := fetch(session); e != code.None {
		t.Errorf("after the network works again, a fetch is answered with %v", e)
	}
}

func TestConsumersOfAFollowerThatIsCutOffAreSentAway(t *testing.T) {
	const version = 17
	h := newHolder(t)
	id, replicas := wire.UUID{gone.id}, []int32{2, 1}
	h.apply(&wire.TopicRecord{Name: gone.name, TopicId: id},
		&wire.PartitionRecord{TopicId: id, Replicas: replicas, Isr: replicas, Leader: 2, Directories: make([]wire.UUID, 2)})
	for silence, want := range map[time.Duration]code.Error{0: code.None, time.Hour: code.NotLeaderOrFollower} {
		h.replicas.HeardController(time.Now().Add(-silence))
		q := fetchOf(gone)
		q.MaxWaitMs = 0
		if got := errorOf(h.answered(h.ask(q, version), version), gone, version); got != want {
			t.Errorf("after %s of silence, a fetch is answered with %v", silence, got)
		}
	}
}

// A consumer that has read on from the next leader is ahead of a replica that was cut off. It would reset its position if it were told
// that it is out of range.
func TestAReplicaThatIsCutOffTellsNobodyThatItIsOutOfRange(t *testing.T) {
	const version = 17
	for _, replicas := range [][]int32{{1, 2}, {2, 1}} {
		h := newHolder(t)
		id := wire.UUID{gone.id}
		h.apply(&wire.TopicRecord{Name: gone.name, TopicId: id},
			&wire.PartitionRecord{TopicId: id, Replicas: replicas, Isr: replicas, Leader: replicas[0], Directories: make([]wire.UUID, 2)})
		for silence, want := range map[time.Duration]code.Error{-time.Hour: code.OffsetOutOfRange, time.Hour: code.NotLeaderOrFollower} {
			h.replicas.HeardController(time.Now().Add(-silence))
			h.replicas.HeardFollower(time.Now().Add(-silence))
			q := fetchOf(gone)
			q.MaxWaitMs, q.Topics[0].Partitions[0].FetchOffset = 0, 90
			if got := errorOf(h.answered(h.ask(q, version), version), gone, version); got != want {
				t.Errorf("leader %d, %s of silence: a fetch beyond the end is answered with %v", replicas[0], silence, got)
			}
			asked := &wire.OffsetForLeaderEpochRequestOffsetForLeaderPartition{CurrentLeaderEpoch: -1, LeaderEpoch: 7}
			partitions := &partitionAPIs{permissions: (&Deps{Authorizer: auth.Open{}}).permissions(), replicas: h.replicas}
			err := partitions.endOfEpoch(&rpc.Call{Conn: &rpc.Conn{}, Arrived: time.Now()}, gone.name, asked, new(wire.OffsetForLeaderEpochResponseEpochEndOffset))
			if answers := replicas[0] == 1 && silence < 0; (err == nil) != answers {
				t.Errorf("leader %d, %s of silence: the end of a later epoch is answered with %v", replicas[0], silence, err)
			}
		}
	}
}

func TestAFollowerThatIsOutOfSyncTellsNobodyThatItIsOutOfRange(t *testing.T) {
	const version = 17
	h := newHolder(t)
	id := wire.UUID{gone.id}
	h.apply(&wire.TopicRecord{Name: gone.name, TopicId: id},
		&wire.PartitionRecord{TopicId: id, Replicas: []int32{2, 1}, Isr: []int32{2}, Leader: 2, Directories: make([]wire.UUID, 2)})
	q := fetchOf(gone)
	q.MaxWaitMs, q.Topics[0].Partitions[0].FetchOffset = 0, 90
	if got := errorOf(h.answered(h.ask(q, version), version), gone, version); got != code.NotLeaderOrFollower {
		t.Errorf("a fetch beyond the end is answered with %v", got)
	}
}

// A reply that has only its header would look like a malformed response, which clients do not retry.
func TestAClientThatIsDismissedGetsNoResponse(t *testing.T) {
	e := &endpoints{cutOff: func(time.Time) bool { return true }}
	c, r := &rpc.Call{Conn: &rpc.Conn{}, Arrived: time.Now()}, new(rpc.Reply)
	stateOf(c.Conn).cutOffAt = c.Arrived.Add(-dismissAfter)
	if !e.dismiss(c, r) || !r.Close || !r.Silent {
		t.Errorf("the reply closes: %t, and is silent: %t", r.Close, r.Silent)
	}
}
