package coordinator

import (
	"context"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/broker/sharestate"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// concurrentBatches is how many requests of one kind and group are under way to a broker.
	// It has as many connections for them.
	concurrentBatches = 4
	// batchPartitions limits a batch, so that it fits into a frame even if each partition has the largest state.
	batchPartitions = 64
)

// shareBatcher joins the requests with which the leaders of share partitions read and write their state at another broker.
// That broker answers the requests of a connection one after the other, and each waits for a replicated write. So without
// batches, a group with thousands of partitions would keep all connections busy for minutes. A request is sent at once
// unless concurrentBatches are under way. The zero value is ready to use.
type shareBatcher struct {
	mu     sync.Mutex // guards queues and what they contain
	queues map[batchKey]*batchQueue
}

// batchKey is what the requests of a batch have in common.
type batchKey struct {
	node  int32
	api   int16
	group string
}

type batchQueue struct {
	sending int
	waiting []*batchedRequest
}

// batchedRequest is a request about one partition. The caller of the first in a batch sends that batch.
type batchedRequest struct {
	q       wire.Message
	turn    chan []*batchedRequest   // gets the batch that it has to send
	results chan []sharestate.Result // gets its own, or nil after a failure
}

type sendFunc = func(ctx context.Context, node int32, q wire.Message) (wire.Message, error)

// ask sends a request about the state of share groups, and returns the result for each partition, or nil after a failure.
func (b *shareBatcher) ask(ctx context.Context, call sendFunc, node int32, q wire.Message) []sharestate.Result {
	group, ok := batchable(q)
	if !ok {
		return callForResults(ctx, call, node, q)
	}

	key := batchKey{node: node, api: q.Key(), group: group}
	own := &batchedRequest{q: q, turn: make(chan []*batchedRequest, 1), results: make(chan []sharestate.Result, 1)}
	b.enqueue(key, own)

	var batch []*batchedRequest
	select {
	case results := <-own.results:
		return results
	case batch = <-own.turn:
	case <-ctx.Done():
		batch = b.withdraw(key, own)
		if batch == nil {
			return nil
		}
	}

	// If ctx ends, the other requests of the batch fail too, and their callers try again.
	results := callForResults(ctx, call, node, joinRequests(batch))
	b.finish(key)

	for i, r := range batch {
		if len(results) == len(batch) {
			r.results <- results[i : i+1]
		} else {
			r.results <- nil
		}
	}
	return <-own.results
}

func (b *shareBatcher) enqueue(key batchKey, r *batchedRequest) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.queues == nil {
		b.queues = map[batchKey]*batchQueue{}
	}
	if b.queues[key] == nil {
		b.queues[key] = &batchQueue{}
	}

	queue := b.queues[key]
	queue.waiting = append(queue.waiting, r)
	if queue.sending < concurrentBatches {
		queue.startBatch()
	}
}

// withdraw removes a request from its queue. If its turn has come in the meantime, it returns the batch, which others wait for.
func (b *shareBatcher) withdraw(key batchKey, r *batchedRequest) []*batchedRequest {
	b.mu.Lock()
	defer b.mu.Unlock()

	if queue := b.queues[key]; queue != nil {
		queue.waiting = slices.DeleteFunc(queue.waiting, func(other *batchedRequest) bool { return other == r })
	}

	select {
	case batch := <-r.turn:
		return batch
	default:
		return nil
	}
}

// finish starts the next batch after one has been answered.
func (b *shareBatcher) finish(key batchKey) {
	b.mu.Lock()
	defer b.mu.Unlock()

	queue := b.queues[key]
	queue.sending--

	switch {
	case len(queue.waiting) > 0:
		queue.startBatch()
	case queue.sending == 0:
		delete(b.queues, key)
	}
}

func (q *batchQueue) startBatch() {
	count := min(len(q.waiting), batchPartitions)
	batch := slices.Clone(q.waiting[:count])
	q.waiting = slices.Delete(q.waiting, 0, count)

	q.sending++
	batch[0].turn <- batch
}

func callForResults(ctx context.Context, call sendFunc, node int32, q wire.Message) []sharestate.Result {
	response, err := call(ctx, node, q)
	if err != nil {
		return nil
	}
	return shareResults(response)
}

// batchable reports whether a request reads or writes the state of one partition, and returns its group.
func batchable(q wire.Message) (group string, ok bool) {
	switch q := q.(type) {
	case *wire.ReadShareGroupStateRequest:
		return q.GroupId, len(q.Topics) == 1 && len(q.Topics[0].Partitions) == 1
	case *wire.WriteShareGroupStateRequest:
		return q.GroupId, len(q.Topics) == 1 && len(q.Topics[0].Partitions) == 1
	}
	return "", false
}

// joinRequests returns one request with the partitions of a batch, in their order.
func joinRequests(batch []*batchedRequest) wire.Message {
	if first, reads := batch[0].q.(*wire.ReadShareGroupStateRequest); reads {
		joined := &wire.ReadShareGroupStateRequest{GroupId: first.GroupId}
		for _, r := range batch {
			joined.Topics = append(joined.Topics, r.q.(*wire.ReadShareGroupStateRequest).Topics...)
		}
		return joined
	}

	joined := &wire.WriteShareGroupStateRequest{GroupId: batch[0].q.(*wire.WriteShareGroupStateRequest).GroupId}
	for _, r := range batch {
		joined.Topics = append(joined.Topics, r.q.(*wire.WriteShareGroupStateRequest).Topics...)
	}
	return joined
}
