package api

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/broker/txn"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// producerIDs hands out producer ids from a block that the controller has allocated to this broker (KIP-730).
type producerIDs struct {
	mu        sync.Mutex // guards the fields below; not held while a block is fetched
	next, end int64
	fetching  chan struct{} // closed when the next block has arrived; nil if none was requested
}

// take returns the next id, or a channel that is closed when another block has arrived. If mine is true, the caller has
// to fetch that block. Ids below lowest are dropped: the restored logs may have them.
func (p *producerIDs) take(lowest int64) (id int64, wait chan struct{}, mine bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.next = max(p.next, lowest)
	if p.next < p.end {
		p.next++
		return p.next - 1, nil, false
	}
	if p.fetching == nil {
		p.fetching, mine = make(chan struct{}), true
	}
	return 0, p.fetching, mine
}

func (p *producerIDs) fill(start, n int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n > 0 {
		p.next, p.end = start, start+n
	}
	close(p.fetching)
	p.fetching = nil
}

// newProducerID returns a producer id that is unique in the cluster.
func (api *producerAPIs) newProducerID(ctx context.Context, c *rpc.Call) (int64, error) {
	for {
		id, wait, mine := api.ids.take(txn.LowestProducerID(api.feed.Image()))
		switch {
		case wait == nil:
			return id, nil
		case !mine:
			select {
			case <-wait:
				continue
			case <-ctx.Done():
				return 0, ctx.Err()
			}
		}
		response, err := api.controller.ask(ctx, c, &wire.AllocateProducerIdsRequest{BrokerId: api.nodeID, BrokerEpoch: api.feed.Image().Broker(api.nodeID).Epoch})
		if err != nil {
			api.ids.fill(0, 0)
			return 0, err
		}
		a := response.(*wire.AllocateProducerIdsResponse)
		api.ids.fill(a.ProducerIdStart, int64(a.ProducerIdLen))
		if a.ErrorCode != 0 {
			return 0, code.Error(a.ErrorCode)
		}
	}
}

// producerIDTimeout is how long an idempotent producer waits for this broker to get ids. An election takes less.
const producerIDTimeout = 5 * time.Second

// producerAPIs serves the API that gives producers their ids.
type producerAPIs struct {
	permissions
	failures
	feed         Feed
	controller   *controllerClient
	nodeID       int32
	ids          producerIDs
	churn        *producerChurn
	transactions *transactionAPIs
}

// initProducerID returns an id and epoch for an idempotent or transactional producer.
func (api *producerAPIs) initProducerID(ctx context.Context, c *rpc.Call, q *wire.InitProducerIdRequest, r *rpc.Reply) wire.Message {
	a := &wire.InitProducerIdResponse{}
	a.Default()
	a.ProducerId, a.ProducerEpoch = -1, -1
	switch {
	case q.TransactionalId != nil && *q.TransactionalId == "", (q.ProducerId == -1) != (q.ProducerEpoch == -1):
		a.ErrorCode = int16(code.InvalidRequest)
		return a
	case q.TransactionalId != nil:
		a = api.transactions.initProducerID(ctx, c, q)
		if a.ErrorCode == 0 && a.ProducerEpoch == 0 { // a known transactional id gets a later epoch
			api.churn.note(c)
		}
		return a
	case !api.sees(c, auth.IdempotentWrite, auth.Cluster, auth.ClusterName) &&
		!api.authorizer.AllowedSomewhere(c.Conn.Subject(), c.Conn.Remote, auth.Write, auth.Topic):
		a.ErrorCode = int16(code.ClusterAuthorizationFailed)
		return a
	}
	ctx, cancel := context.WithTimeout(ctx, producerIDTimeout)
	defer cancel()
	id, err := api.newProducerID(ctx, c)
	if errors.Is(err, code.RequestTimedOut) && ctx.Err() == nil { // the controller has changed, or has lost its majority
		id, err = api.newProducerID(ctx, c)
	}
	if err != nil && ctx.Err() != nil {
		// After an error, the producer would ask this broker again, although any other one can give it an id.
		r.Close, r.Silent, r.Reason = true, true, "this broker gets no producer ids from the controller, so the client has to ask another one"
		return nil
	}
	if err != nil {
		a.ErrorCode = int16(code.CoordinatorLoadInProgress) // producers retry after this error
		api.log.Warn("the controller did not allocate producer ids", "event", "producer_id_failed", "error", err)
		return a
	}
	api.churn.note(c)
	a.ProducerId, a.ProducerEpoch = id, 0
	return a
}
