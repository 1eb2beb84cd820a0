package api

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/broker/sharestate"
	"github.com/klamm/klamm/internal/protocol/code"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// shareStateAPIs keeps the state of share groups, for the brokers that lead the partitions and those that coordinate the
// groups.
type shareStateAPIs struct {
	*groupAPIs
	// send makes a request to another broker.
	send func(ctx context.Context, node int32, q wire.Message) (wire.Message, error)
}

// serveShareState makes the handler of a request about the state of share groups, which only brokers may make.
func serveShareState[T any, Q request[T]](api *shareStateAPIs) handler {
	return await(func(ctx context.Context, c *rpc.Call, q Q, _ *rpc.Reply) wire.Message {
		parts, response := api.split(q)
		if api.allowed(c, auth.ClusterAction, auth.Cluster, auth.ClusterName) {
			all := make([]int, len(parts))
			for i := range all {
				all[i] = i
			}
			api.decide(ctx, parts, all)
		} else {
			for i := range parts {
				parts[i].result.Err = code.ClusterAuthorizationFailed
			}
		}
		for i := range parts {
			parts[i].answer(parts[i].result)
		}
		return response
	})
}

// decide makes the decisions on some parts of a request, which this broker coordinates.
func (api *shareStateAPIs) decide(ctx context.Context, parts []aboutShare, some []int) {
	var group errgroup.Group
	group.SetLimit(64)
	for _, i := range some {
		group.Go(func() error {
			parts[i].result = api.shares.Decide(ctx, parts[i].key, parts[i].decision)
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

// ask makes a request about the state of share groups to the brokers that keep it, and returns the response, which has an
// error for each partition. It creates the topic of the state if necessary, and tries again while a coordinator is moving.
// That is safe, as all these requests can be repeated.
func (api *shareStateAPIs) ask(ctx context.Context, q wire.Message) wire.Message {
	ctx, cancel := context.WithTimeout(ctx, shareStateLimit)
	defer cancel()
	parts, response := api.split(q)
	left := make([]int, len(parts))
	for i := range left {
		left[i] = i
	}
	for wait := firstShareRetry; len(left) > 0; wait = min(2*wait, lastShareRetry) {
		api.attempt(ctx, q, parts, left)
		left = slices.DeleteFunc(left, func(i int) bool {
			switch code.Of(parts[i].result.Err) {
			case code.NotCoordinator, code.CoordinatorNotAvailable, code.CoordinatorLoadInProgress:
				return false
			}
			return true
		})
		if len(left) == 0 || !sleep(ctx, wait) {
			break
		}
	}
	for i := range parts {
		parts[i].answer(parts[i].result)
	}
	return response
}

// attempt asks the coordinators of some parts of q. Each gets the whole request: it answers for its own partitions.
func (api *shareStateAPIs) attempt(ctx context.Context, q wire.Message, parts []aboutShare, some []int) {
	topic, err := api.coordinatorTopic(ctx, nil, coordinator.SharesTopic)
	if err != nil {
		for _, i := range some {
			parts[i].result = sharestate.Result{Err: err}
		}
		return
	}
	at := make(map[int32][]int) // by broker
	for _, i := range some {
		leader := topic.Partitions[int(api.shares.PartitionFor(parts[i].key.String()))%len(topic.Partitions)].Leader
		at[leader] = append(at[leader], i)
	}
	var group errgroup.Group
	for leader, list := range at {
		group.Go(func() error {
			if leader == api.nodeID {
				api.decide(ctx, parts, list)
				return nil
			}
			var results []sharestate.Result
			if leader >= 0 {
				if response, err := api.send(ctx, leader, q); err == nil {
					results = shareResults(response)
				}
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

// aboutShare is the part of a request that is about one partition.
type aboutShare struct {
	key      sharestate.Key
	decision sharestate.Decision
	result   sharestate.Result
	answer   func(sharestate.Result) // puts a result into the response
}

// split returns the parts of a request about the state of share groups, and a response with room for their results.
func (api *shareStateAPIs) split(q wire.Message) (parts []aboutShare, response wire.Message) {
	var k sharestate.Key
	add := func(d sharestate.Decision, answer func(sharestate.Result)) {
		parts = append(parts, aboutShare{key: k, decision: d, answer: answer})
	}
	switch q := q.(type) {
	case *wire.InitializeShareGroupStateRequest:
		a := &wire.InitializeShareGroupStateResponse{}
		for _, t := range q.Topics {
			list := make([]wire.InitializeShareGroupStateResponsePartitionResult, len(t.Partitions))
			a.Results = append(a.Results, wire.InitializeShareGroupStateResponseInitializeStateResult{TopicId: t.TopicId, Partitions: list})
			parts = slices.Grow(parts, len(t.Partitions))
			for i, p := range t.Partitions {
				k = sharestate.Key{Group: q.GroupId, Topic: t.TopicId, Partition: p.Partition}
				add(sharestate.Initialize(k, p.StateEpoch, p.StartOffset), func(r sharestate.Result) {
					list[i].Partition = p.Partition
					list[i].ErrorCode, list[i].ErrorMessage = api.failure(r.Err)
				})
			}
		}
		response = a
	case *wire.ReadShareGroupStateRequest:
		a := &wire.ReadShareGroupStateResponse{}
		for _, t := range q.Topics {
			list := make([]wire.ReadShareGroupStateResponsePartitionResult, len(t.Partitions))
			a.Results = append(a.Results, wire.ReadShareGroupStateResponseReadStateResult{TopicId: t.TopicId, Partitions: list})
			parts = slices.Grow(parts, len(t.Partitions))
			for i, p := range t.Partitions {
				k = sharestate.Key{Group: q.GroupId, Topic: t.TopicId, Partition: p.Partition}
				add(sharestate.Read(k, p.LeaderEpoch), func(r sharestate.Result) {
					list[i].Partition, list[i].StateEpoch, list[i].StartOffset, list[i].StateBatches = p.Partition, r.StateEpoch, r.Start, r.Batches
					list[i].ErrorCode, list[i].ErrorMessage = api.failure(r.Err)
				})
			}
		}
		response = a
	case *wire.WriteShareGroupStateRequest:
		a := &wire.WriteShareGroupStateResponse{}
		for _, t := range q.Topics {
			list := make([]wire.WriteShareGroupStateResponsePartitionResult, len(t.Partitions))
			a.Results = append(a.Results, wire.WriteShareGroupStateResponseWriteStateResult{TopicId: t.TopicId, Partitions: list})
			parts = slices.Grow(parts, len(t.Partitions))
			for i, p := range t.Partitions {
				k = sharestate.Key{Group: q.GroupId, Topic: t.TopicId, Partition: p.Partition}
				c := sharestate.Change{StateEpoch: p.StateEpoch, LeaderEpoch: p.LeaderEpoch, Start: p.StartOffset, Complete: p.DeliveryCompleteCount}
				for _, b := range p.StateBatches {
					c.Batches = append(c.Batches, sharestate.Batch(b))
				}
				add(sharestate.Write(k, c), func(r sharestate.Result) {
					list[i].Partition = p.Partition
					list[i].ErrorCode, list[i].ErrorMessage = api.failure(r.Err)
				})
			}
		}
		response = a
	case *wire.DeleteShareGroupStateRequest:
		a := &wire.DeleteShareGroupStateResponse{}
		for _, t := range q.Topics {
			list := make([]wire.DeleteShareGroupStateResponsePartitionResult, len(t.Partitions))
			a.Results = append(a.Results, wire.DeleteShareGroupStateResponseDeleteStateResult{TopicId: t.TopicId, Partitions: list})
			parts = slices.Grow(parts, len(t.Partitions))
			for i, p := range t.Partitions {
				k = sharestate.Key{Group: q.GroupId, Topic: t.TopicId, Partition: p.Partition}
				add(sharestate.Delete(k), func(r sharestate.Result) {
					list[i].Partition = p.Partition
					list[i].ErrorCode, list[i].ErrorMessage = api.failure(r.Err)
				})
			}
		}
		response = a
	case *wire.ReadShareGroupStateSummaryRequest:
		a := &wire.ReadShareGroupStateSummaryResponse{}
		for _, t := range q.Topics {
			list := make([]wire.ReadShareGroupStateSummaryResponsePartitionResult, len(t.Partitions))
			a.Results = append(a.Results, wire.ReadShareGroupStateSummaryResponseReadStateSummaryResult{TopicId: t.TopicId, Partitions: list})
			parts = slices.Grow(parts, len(t.Partitions))
			for i, p := range t.Partitions {
				k = sharestate.Key{Group: q.GroupId, Topic: t.TopicId, Partition: p.Partition}
				add(sharestate.Summarize(k), func(r sharestate.Result) {
					list[i] = wire.ReadShareGroupStateSummaryResponsePartitionResult{Partition: p.Partition, StateEpoch: r.StateEpoch, LeaderEpoch: r.LeaderEpoch, StartOffset: r.Start, DeliveryCompleteCount: r.Complete}
					list[i].ErrorCode, list[i].ErrorMessage = api.failure(r.Err)
				})
			}
		}
		response = a
	default:
		panic("api: not a request about the state of share groups")
	}
	return parts, response
}

// shareResults returns the results in a response about the state of share groups, in the order of split.
func shareResults(response wire.Message) (list []sharestate.Result) {
	add := func(e int16, message *string, r sharestate.Result) {
		if c := code.Error(e); c != code.None {
			if r.Err = c; message != nil {
				r.Err = code.Errorf(c, "%s", *message)
			}
		}
		list = append(list, r)
	}
	switch a := response.(type) {
	case *wire.InitializeShareGroupStateResponse:
		for _, t := range a.Results {
			for _, p := range t.Partitions {
				add(p.ErrorCode, p.ErrorMessage, sharestate.Result{})
			}
		}
	case *wire.ReadShareGroupStateResponse:
		for _, t := range a.Results {
			for _, p := range t.Partitions {
				add(p.ErrorCode, p.ErrorMessage, sharestate.Result{StateEpoch: p.StateEpoch, Start: p.StartOffset, Batches: p.StateBatches})
			}
		}
	case *wire.WriteShareGroupStateResponse:
		for _, t := range a.Results {
			for _, p := range t.Partitions {
				add(p.ErrorCode, p.ErrorMessage, sharestate.Result{})
			}
		}
	case *wire.DeleteShareGroupStateResponse:
		for _, t := range a.Results {
			for _, p := range t.Partitions {
				add(p.ErrorCode, p.ErrorMessage, sharestate.Result{})
			}
		}
	case *wire.ReadShareGroupStateSummaryResponse:
		for _, t := range a.Results {
			for _, p := range t.Partitions {
				add(p.ErrorCode, p.ErrorMessage, sharestate.Result{StateEpoch: p.StateEpoch, LeaderEpoch: p.LeaderEpoch, Start: p.StartOffset, Complete: p.DeliveryCompleteCount})
			}
		}
	}
	return list
}
