package copier

import (
	"context"
	"sync"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/kafka/produce"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/mirroring"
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
		var waiting []*load
		request := produce.Request{Timeout: layout.Timeout}
		for _, load := range loads {
			if load.err == nil && turn < len(load.parts) && !load.partition.dropped.Load() {
				waiting = append(waiting, load)
				request.Appends = append(request.Appends, l.appendOf(load, load.parts[turn]))
			}
		}
		if len(waiting) == 0 {
			return
		}

		response, err := request.Send(ctx, l.to[leader])
		for i, load := range waiting {
			load.err = writing(err)
			if err == nil {
				load.err = l.takeAnswer(load, load.parts[turn], response.Answers[i])
			}
		}
	}
}

func (l *lane) appendOf(load *load, p part) produce.Append {
	id := load.partition.id
	a := produce.Append{Topic: id.Topic, TopicID: load.topic, Partition: id.Index, Batches: p.data}
	if load.partition.rewrites() {
		return a
	}

	a.Mirror = &mirroring.Append{Mirror: l.Handle.Name, End: p.end, Start: load.start}
	if l.Standby {
		a.Mirror.Epoch = int32(load.partition.topic.Round)
	}
	return a
}

func (l *lane) takeAnswer(load *load, sent part, answer produce.Answer) error {
	if answer.Err != nil {
		return writing(failure.WithMessage(answer.Err, answer.Message))
	}
	if load.partition.rewrites() && answer.Offset != sent.end {
		return stop("the copy has put a record at offset %d instead of %d, so another producer has written to it",
			answer.Offset, sent.end)
	}

	l.Copied(len(sent.data), sent.records)
	return nil
}
