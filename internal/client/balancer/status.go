// Package balancer reads and steers the balancer in Klamm's controller.
package balancer

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// Status is a [balancing.Status] with what clients derive from it. Its lists are never nil.
type Status struct {
	// Supported is false for Apache Kafka, which has no balancer. The state is then off.
	Supported bool            `json:"-"`
	State     balancing.State `json:"state"`
	Reason    string          `json:"reason"` // why the state is off, stalled or unknown
	Paused    bool            `json:"paused"`

	Controller int32      `json:"controller"`
	PlannedAt  *time.Time `json:"planned_at"` // null before the first round

	Nodes []Node            `json:"nodes"`
	Moves []balancing.Move  `json:"moves"`
	Unmet []balancing.Unmet `json:"unmet"`
	// Shortage is nil unless partitions lack replicas that the cluster has the nodes for.
	Shortage *balancing.Shortage `json:"shortage,omitempty"`
}

// Describe returns the balancer's status. A cluster without a balancer is no error.
func Describe(ctx context.Context, cl *client.Client) (*Status, error) {
	reported, err := Report(ctx, cl)
	if err != nil {
		return nil, err
	}
	if reported == nil {
		status := NewStatus(balancing.Status{State: balancing.Off, Reason: Unsupported().Why, Controller: -1})
		status.Supported = false
		return status, nil
	}
	return NewStatus(*reported), nil
}

// Report returns the status as the controller reports it, or nil if the cluster has no balancer.
func Report(ctx context.Context, cl kmsg.Requestor) (*balancing.Status, error) {
	request := kmsg.NewPtrListPartitionReassignmentsRequest()
	request.Topics = []kmsg.ListPartitionReassignmentsRequestTopic{} // not nil, which would ask for all
	request.UnknownTags.Set(tagged.Balancer, nil)
	response, err := client.Checked(request.RequestWith(ctx, cl))
	if err != nil {
		return nil, failure.Wrap(err, "could not ask for the balancer's status")
	}

	var encoded []byte
	response.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == tagged.Balancer {
			encoded = value
		}
	})
	if encoded == nil {
		return nil, nil
	}

	reported := new(balancing.Status)
	if err := json.Unmarshal(encoded, reported); err != nil {
		return nil, failure.Wrap(err, "could not read the balancer's status")
	}
	return reported, nil
}

// NewStatus completes what a controller has reported.
func NewStatus(reported balancing.Status) *Status {
	status := &Status{
		Supported:  true,
		State:      reported.State,
		Reason:     reported.Reason,
		Paused:     reported.Paused,
		Controller: reported.Controller,
		Nodes:      compare(reported.Nodes),
		Moves:      append([]balancing.Move{}, reported.Moves...),
		Unmet:      append([]balancing.Unmet{}, reported.Unmet...),
		Shortage:   reported.Shortage,
	}
	if !reported.PlannedAt.IsZero() {
		status.PlannedAt = &reported.PlannedAt
	}
	return status
}

// Unsupported returns the failure for a cluster without a balancer.
func Unsupported() *failure.Error {
	return &failure.Error{
		Code: failure.CodeNotHere,
		What: "this cluster has no balancer",
		Why:  "it runs Apache Kafka",
		Try:  "klamm cluster rebalance, which balances any cluster once",
	}
}

// On reports whether the balancer is known to start moves.
func (s *Status) On() bool { return s.State != balancing.Off && s.State != balancing.Unknown }

// Node returns a node by id.
func (s *Status) Node(id int32) (Node, bool) {
	i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.ID == id })
	if i < 0 {
		return Node{}, false
	}
	return s.Nodes[i], true
}

// Move returns the balancer's own move of a partition, if it has one.
func (s *Status) Move(topic string, partition int32) (balancing.Move, bool) {
	i := slices.IndexFunc(s.Moves, func(m balancing.Move) bool { return m.Topic == topic && m.Partition == partition })
	if i < 0 {
		return balancing.Move{}, false
	}
	return s.Moves[i], true
}

// Draining reports whether a node has [balancing.KeyDrain] set.
func (s *Status) Draining(id int32) bool {
	node, _ := s.Node(id)
	return node.Draining
}

// HasStranded reports whether a node that is down has replicas that cannot be rebuilt.
func (s *Status) HasStranded() bool {
	return slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.Stranded > 0 && !n.RebuildAt.IsZero() })
}

// Emptied reports whether a node is known to hold no replicas.
func (s *Status) Emptied(id int32) bool {
	node, known := s.Node(id)
	return known && node.Replicas == 0
}
