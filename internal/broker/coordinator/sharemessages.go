package coordinator

import (
	"slices"

	"github.com/klamm/klamm/internal/broker/sharestate"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// aboutShare is the part of a request that is about one partition.
type aboutShare struct {
	key      sharestate.Key
	decision sharestate.Decision
	result   sharestate.Result
	answer   func(sharestate.Result) // puts a result into the response
}

// splitShareRequest returns the parts of a request about the state of share groups, and a response with room for their results.
func (r *Router) splitShareRequest(q wire.Message) (parts []aboutShare, response wire.Message) {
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
				add(sharestate.Initialize(k, p.StateEpoch, p.StartOffset), func(result sharestate.Result) {
					list[i].Partition = p.Partition
					list[i].ErrorCode, list[i].ErrorMessage = r.failure(result.Err)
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
				add(sharestate.Read(k, p.LeaderEpoch), func(result sharestate.Result) {
					list[i].Partition, list[i].StateEpoch, list[i].StartOffset, list[i].StateBatches = p.Partition, result.StateEpoch, result.Start, result.Batches
					list[i].ErrorCode, list[i].ErrorMessage = r.failure(result.Err)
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
				add(sharestate.Write(k, c), func(result sharestate.Result) {
					list[i].Partition = p.Partition
					list[i].ErrorCode, list[i].ErrorMessage = r.failure(result.Err)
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
				add(sharestate.Delete(k), func(result sharestate.Result) {
					list[i].Partition = p.Partition
					list[i].ErrorCode, list[i].ErrorMessage = r.failure(result.Err)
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
				add(sharestate.Summarize(k), func(result sharestate.Result) {
					list[i] = wire.ReadShareGroupStateSummaryResponsePartitionResult{Partition: p.Partition, StateEpoch: result.StateEpoch, LeaderEpoch: result.LeaderEpoch, StartOffset: result.Start, DeliveryCompleteCount: result.Complete}
					list[i].ErrorCode, list[i].ErrorMessage = r.failure(result.Err)
				})
			}
		}
		response = a
	default:
		panic("coordinator: not a request about the state of share groups")
	}
	return parts, response
}

// shareResults returns the results in a response about the state of share groups, in the order of splitShareRequest.
func shareResults(response wire.Message) (list []sharestate.Result) {
	add := func(e int16, message *string, result sharestate.Result) {
		if c := code.Error(e); c != code.None {
			if result.Err = c; message != nil {
				result.Err = code.Errorf(c, "%s", *message)
			}
		}
		list = append(list, result)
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

// failure returns an error's code and message for a response. An unexpected error is logged, as its details are not for clients.
func (r *Router) failure(err error) (int16, *string) {
	c := code.Of(err)
	if c == code.UnknownServerError {
		r.cfg.Logger.Error("a request failed for an unexpected reason", "event", "request_failed", "error", err)
	}
	return int16(c), code.Message(err)
}
