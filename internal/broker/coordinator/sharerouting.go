package coordinator

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/broker/sharestate"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// ServeShareState answers a request about the state of share groups for the partitions whose state this broker keeps. Unless refused
// is code.None, it does nothing, and each partition gets that error.
func (r *Router) ServeShareState(ctx context.Context, q wire.Message, refused code.Error) wire.Message {
	parts, response := r.splitShareRequest(q)
	all := make([]int, len(parts))
	for i := range parts {
		all[i], parts[i].result.Err = i, refused
	}
	if refused == code.None {
		r.decideShares(ctx, parts, all)
	}
	for i := range parts {
		parts[i].answer(parts[i].result)
	}
	return response
}

// concurrentShareDecisions is how many parts of a request are decided at a time. Each waits for a write, which it shares only
// with the concurrent ones in its partition of SharesTopic. With too few, a large request would outlast shareStateLimit.
const concurrentShareDecisions = 1024

// decideShares makes the decisions on some parts of a request, which this broker coordinates.
func (r *Router) decideShares(ctx context.Context, parts []aboutShare, some []int) {
	var group errgroup.Group
	group.SetLimit(concurrentShareDecisions)
	for _, i := range some {
		group.Go(func() error {
			parts[i].result = r.shares.Decide(ctx, parts[i].key, parts[i].decision)
			return nil
		})
	}
	_ = group.Wait() // each part has its own error
}

// How long to wait between two attempts to reach a coordinator that is moving or loading, and for how long to try.
const (
	firstShareRetry = 10 * time.Millisecond
	lastShareRetry  = time.Second
	shareStateLimit = 30 * time.Second
)

// ShareState makes one of the five requests about the state of share groups to the brokers that keep it, and returns the response, which has an
// error for each partition. It creates the topic of the state if necessary, and tries again while a coordinator is moving.
// That is safe, as all these requests can be repeated.
func (r *Router) ShareState(ctx context.Context, q wire.Message) wire.Message {
	ctx, cancel := context.WithTimeout(ctx, shareStateLimit)
	defer cancel()
	parts, response := r.splitShareRequest(q)
	left := make([]int, len(parts))
	for i := range left {
		left[i] = i
	}
	delays := backoff.New(firstShareRetry, lastShareRetry)
	for len(left) > 0 {
		r.askCoordinators(ctx, q, parts, left)
		left = slices.DeleteFunc(left, func(i int) bool {
			switch code.Of(parts[i].result.Err) {
			case code.NotCoordinator, code.CoordinatorNotAvailable, code.CoordinatorLoadInProgress:
				return false
			}
			return true
		})
		if len(left) == 0 || !delays.Wait(ctx) {
			break
		}
	}
	for i := range parts {
		parts[i].answer(parts[i].result)
	}
	return response
}

// askCoordinators asks the coordinators of some parts of q. Each gets the whole request: it answers for its own partitions.
func (r *Router) askCoordinators(ctx context.Context, q wire.Message, parts []aboutShare, some []int) {
	topic, err := r.Topic(ctx, SharesTopic)
	if err != nil {
		for _, i := range some {
			parts[i].result = sharestate.Result{Err: err}
		}
		return
	}
	at := make(map[int32][]int) // by broker
	for _, i := range some {
		leader := topic.Partitions[int(r.shares.PartitionFor(parts[i].key.String()))%len(topic.Partitions)].Leader
		at[leader] = append(at[leader], i)
	}
	var group errgroup.Group
	for leader, list := range at {
		group.Go(func() error {
			if leader == r.cfg.NodeID {
				r.decideShares(ctx, parts, list)
				return nil
			}
			var results []sharestate.Result
			if leader >= 0 {
				results = r.shareBatches.ask(ctx, r.cfg.Call, leader, q)
			}
			for _, i := range list {
				if parts[i].result.Err = code.CoordinatorNotAvailable; i < len(results) {
					parts[i].result = results[i]
				}
			}
			return nil
		})
	}
	_ = group.Wait() // each part has its own error
}
