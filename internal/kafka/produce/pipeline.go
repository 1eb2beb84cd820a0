package produce

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/protocol/record"
)

// maxInFlight is how many batches of a producer a broker remembers for each partition, and so recognizes as duplicates.
const maxInFlight = 5

// pipelines reports whether a partition may have several batches in flight. That needs sequence numbers, with which a broker
// refuses a batch that would overtake another.
func (w *Writer) pipelines() bool { return w.o.Bulk && w.txn.ProducerID != record.NoProducerID }

// canFollow reports whether the next batch may be sent behind those in flight. The writer's mu is held.
func (p *partition) canFollow() bool {
	isFull := len(p.batches) > p.inFlight+1
	if !p.isFlowing || !isFull || p.inFlight >= maxInFlight || p.leader.hasTightQuota {
		return false
	}

	// Only the oldest batch can be split, and after a failure everything is sent again from there.
	return p.batches[p.inFlight].builder.Size() <= p.topic.batchBytes && !slices.ContainsFunc(p.batches[:p.inFlight], hasReturned)
}

func hasReturned(b *batch) bool { return b.hasReturned }

// settle acts on the results of a partition's batches in their order, whichever has returned first. mu is held.
func (w *Writer) settle(p *partition) {
	for p.inFlight > 0 && p.batches[0].hasReturned && p.batches[0].result.err == nil {
		w.acknowledge(p.batches[0])
		p.inFlight--

		// A broker that does not know the producer accepts any sequence, and may forget an idle one.
		p.isFlowing = w.pipelines() && len(p.batches) > 0 && p.leader == p.sentTo
	}

	// A failure waits for the later batches, so that none of them is dropped or repeated while a request still uses it.
	failed := p.batches[:p.inFlight]
	if len(failed) == 0 || slices.ContainsFunc(failed, func(b *batch) bool { return !b.hasReturned }) {
		return
	}

	// The later ones are repeated too, whatever their results. Until then, each that may be in the log counts as unanswered.
	for _, b := range failed[1:] {
		b.unanswered = b.unanswered || b.result.err == nil || errclass.IsTransient(b.result.err)
	}

	p.isFlowing = false
	w.handleFailure(failed[0])
	p.inFlight = 0 // not earlier, or a failure of the writer would drop the batches
}

// orderedRequestor calls issued when the library has serialized a Produce request with acks=all. The library writes a broker's
// requests one at a time, so any later one is behind it on the connection.
type orderedRequestor struct {
	leader kmsg.Requestor
	issued func()
}

// Request implements kmsg.Requestor.
func (r orderedRequestor) Request(ctx context.Context, message kmsg.Request) (kmsg.Response, error) {
	return r.leader.Request(ctx, observedRequest{ProduceRequest: message.(*kmsg.ProduceRequest), issued: r.issued})
}

type observedRequest struct {
	*kmsg.ProduceRequest
	issued func()
}

// AppendTo implements kmsg.Request.
func (r observedRequest) AppendTo(dst []byte) []byte {
	r.issued()
	return r.ProduceRequest.AppendTo(dst)
}
