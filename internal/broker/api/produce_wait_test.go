package api

import (
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const waitingVersion = 9

// produceToAll sends a batch with acks=all to each partition of a new topic, which broker 2 follows. The reply waits.
func (h *holder) produceToAll(partitions int32) *rpc.Reply {
	h.t.Helper()
	id, replicas := wire.UUID{gone.id}, []int32{1, 2}
	h.apply(&wire.TopicRecord{Name: gone.name, TopicId: id})

	topic := wire.ProduceRequestTopicProduceData{Name: gone.name}
	for index := range partitions {
		h.apply(&wire.PartitionRecord{
			PartitionId: index, TopicId: id, Replicas: replicas, Isr: replicas, Leader: 1, Directories: make([]wire.UUID, 2),
		})
		topic.PartitionData = append(topic.PartitionData,
			wire.ProduceRequestPartitionProduceData{Index: index, Records: h.batch()})
	}

	q := wire.NewProduceRequest()
	q.Acks = -1
	q.TimeoutMs = 3_600_000
	q.TopicData = append(q.TopicData, topic)

	header := wire.Header{Key: keyProduce, Version: waitingVersion}
	call := rpc.Call{Conn: &rpc.Conn{}, Header: header, Body: q.Append(nil, waitingVersion), Arrived: time.Now()}
	r := new(rpc.Reply)
	h.apis[keyProduce].Run(h.t.Context(), []rpc.Call{call}, []*rpc.Reply{r})

	h.waits(r)
	return r
}

// replicate has broker 2 report that it has the record of a partition.
func (h *holder) replicate(index int32) {
	h.t.Helper()
	p, err := h.replicas.Partition(gone.name, index)
	if err == nil {
		err = p.Followed(&replica.ReadQuery{Follower: true, FollowerID: 2, Offset: 1}, time.Now())
	}
	if err != nil || p.HighWatermark() != 1 {
		h.t.Fatalf("partition %d is not committed: %v", index, err)
	}
}

func (h *holder) produceErrors(r *rpc.Reply) (errors []code.Error) {
	h.t.Helper()
	response, d := wire.NewProduceResponse(), wire.NewDecoder(r.Buf)
	if response.Decode(&d, waitingVersion); d.Done() != nil {
		h.t.Fatal(d.Done())
	}

	for _, p := range response.Responses[0].PartitionResponses {
		errors = append(errors, code.Error(p.ErrorCode))
	}
	return errors
}

// Looking at all partitions after each commit would cost the square of their number.
func TestAProduceToManyPartitionsIsWokenOnce(t *testing.T) {
	const partitions = 20
	h := newHolder(t)
	r := h.produceToAll(partitions)

	for index := range int32(partitions) {
		if len(h.bell) > 0 {
			t.Fatalf("it is woken after %d of %d partitions", index, partitions)
		}
		h.replicate(index)
	}

	h.woken(r)
	if errors := h.produceErrors(r); !slices.Equal(errors, make([]code.Error, partitions)) {
		t.Errorf("answered %v", errors)
	}
}

func TestAProduceWaitsForEveryPartitionInAnyOrder(t *testing.T) {
	for _, order := range [][]int32{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		h := newHolder(t)
		r := h.produceToAll(3)

		for _, index := range order[:2] {
			h.replicate(index)
			if len(h.bell) == 0 {
				continue
			}

			<-h.bell
			if r.Parked().Finish(r, time.Now()) {
				t.Fatalf("%v: it is answered after partition %d", order, index)
			}
		}

		h.replicate(order[2])
		h.woken(r)
		if errors := h.produceErrors(r); !slices.Equal(errors, make([]code.Error, 3)) {
			t.Errorf("%v: answered %v", order, errors)
		}
	}
}

func TestAProduceTimesOutOnlyInPartitionsThatAreNotCommitted(t *testing.T) {
	h := newHolder(t)
	r := h.produceToAll(4)
	h.replicate(0)
	h.replicate(2)

	if !r.Parked().Finish(r, r.Parked().Deadline()) {
		t.Fatal("it waits beyond its deadline")
	}

	want := []code.Error{code.None, code.RequestTimedOut, code.None, code.RequestTimedOut}
	if errors := h.produceErrors(r); !slices.Equal(errors, want) {
		t.Errorf("answered %v, want %v", errors, want)
	}
}
