package copier

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// shipment is the loads of one response on their way to the copies.
type shipment struct {
	loads []*load
	done  sync.WaitGroup
}

// send begins to append loads, with one request at a time for each leader. Once they are appended, it closes
// memory and releases their bytes.
func (l *lane) send(ctx context.Context, loads []*load, memory *budget.Account, release func()) *shipment {
	if len(loads) == 0 {
		memory.Close()
		release()
		return nil
	}

	byLeader := map[int32][]*load{}
	for _, load := range loads {
		byLeader[load.leader] = append(byLeader[load.leader], load)
		if l.to[load.leader] == nil {
			l.to[load.leader] = l.newPipe(l.To, load.leader)
		}
	}

	s := &shipment{loads: loads}
	s.done.Go(func() {
		defer memory.Close()
		defer release()

		var sending sync.WaitGroup
		for leader, loads := range byLeader {
			sending.Go(func() { l.sendTo(ctx, leader, loads) })
		}
		sending.Wait()
	})
	return s
}

func (l *lane) sendTo(ctx context.Context, leader int32, loads []*load) {
	for turn := 0; ; turn++ {
		waiting := map[mirrors.PartitionID]*load{}
		for _, load := range loads {
			if load.err == nil && turn < len(load.parts) && !load.partition.dropped.Load() {
				waiting[load.partition.id] = load
			}
		}
		if len(waiting) == 0 {
			return
		}

		request, names := l.produceRequest(waiting, turn)
		response, err := request.RequestWith(ctx, l.to[leader])
		if err == nil {
			l.takeResponse(response, names, waiting, turn)
			err = layout.ErrNoAnswer
		}
		for _, load := range waiting {
			load.err = writing(err)
		}
	}
}

// produceRequest returns the request for one part of each load, and the names of its topics by id.
func (l *lane) produceRequest(loads map[mirrors.PartitionID]*load, turn int) (*kmsg.ProduceRequest, map[[16]byte]string) {
	request := kmsg.NewPtrProduceRequest()
	request.Acks, request.TimeoutMillis = -1, int32(layout.Timeout.Milliseconds())

	names, places := map[[16]byte]string{}, map[string]int{}
	for id, load := range loads {
		place, ok := places[id.Topic]
		if !ok {
			place = len(request.Topics)
			places[id.Topic], names[load.topic] = place, id.Topic
			request.Topics = append(request.Topics, kmsg.ProduceRequestTopic{Topic: id.Topic, TopicID: load.topic})
		}

		part := load.parts[turn]
		data := kmsg.ProduceRequestTopicPartition{Partition: id.Index, Records: part.data}
		if !load.partition.rewrites() {
			field := mirroring.Append{Mirror: l.Ledger.Name, End: part.end, Start: load.start}
			if l.Standby {
				field.Epoch = int32(load.partition.topic.Round)
			}
			data.UnknownTags.Set(tagged.MirrorAppend, field.Encode(nil))
		}
		request.Topics[place].Partitions = append(request.Topics[place].Partitions, data)
	}
	return request, names
}

// takeResponse removes the loads that have an answer from waiting.
func (l *lane) takeResponse(r *kmsg.ProduceResponse, names map[[16]byte]string, waiting map[mirrors.PartitionID]*load, turn int) {
	for _, t := range r.Topics {
		if t.Topic == "" {
			t.Topic = names[t.TopicID]
		}

		for _, answer := range t.Partitions {
			id := mirrors.PartitionID{Topic: t.Topic, Index: answer.Partition}
			if load := waiting[id]; load != nil {
				delete(waiting, id)
				load.err = l.takeAnswer(load, load.parts[turn], answer)
			}
		}
	}
}

func (l *lane) takeAnswer(load *load, sent part, answer kmsg.ProduceResponseTopicPartition) error {
	if err := failure.OfCode(answer.ErrorCode, answer.ErrorMessage); err != nil {
		return writing(err)
	}
	if load.partition.rewrites() && answer.BaseOffset != sent.end {
		return stop("the copy has put a record at offset %d instead of %d, so another producer has written to it",
			answer.BaseOffset, sent.end)
	}

	l.Copied(len(sent.data), sent.records)
	return nil
}
