package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/kafka/member"
	"github.com/klamm/klamm/streams/internal/task"
)

// ClassicProtocolPrefix begins the name of the protocol in a classic group. The digit is the version of the JSON in the user data.
// A hash of the topology follows, so the broker refuses a member with another one.
const ClassicProtocolPrefix = "klamm-streams-1-"

// takeoverTimeout is how long a member waits for foreign members to go. Java's instances stay in the group after they have stopped,
// until their sessions time out after 45 s.
const takeoverTimeout = time.Minute

// subscription is what a member tells the leader of a classic group.
type subscription struct {
	Process  string
	Endpoint string
	// Claimed are the active tasks that the member may be running. No other member gets them before it has joined without them.
	Claimed []task.ID
	Standby []task.ID
	// Placement is what the member wants to do with the task of a view or a pool. It may be nil.
	Placement *materialize.Placement
}

// runClassic is Run for a classic group.
func (m *Member) runClassic(ctx context.Context) error {
	classic := member.NewClassic(m.coordinator, member.Options{
		Group:            m.o.Topology.ApplicationID,
		ProtocolType:     "consumer",
		Protocol:         m.protocolName(),
		SessionTimeout:   m.o.SessionTimeout,
		RebalanceTimeout: rebalanceTimeout,
		Assign:           m.assignAll,
	})
	m.mu.Lock()
	m.classic = classic
	m.mu.Unlock()

	m.removePredecessor(ctx)
	defer m.leaveClassic(ctx)

	for began, warned := time.Now(), false; ctx.Err() == nil; {
		err := m.join(ctx)
		if err == nil {
			err = m.heartbeatUntilRebalance(ctx)
		}
		switch {
		case err == nil, member.MustRejoin(err), errors.Is(err, kerr.IllegalGeneration):
		case errclass.IsTransient(err):
			m.coordinator.Forget()
			m.pause(ctx, retryDelay)
		case errors.Is(err, kerr.UnknownMemberID):
			return fmt.Errorf("%w: %w", ErrFenced, err)
		case errors.Is(err, kerr.InconsistentGroupProtocol) && time.Since(began) < takeoverTimeout:
			if !warned {
				m.o.Logger.Warn("waiting for members with another topology or protocol to leave the group", "event", "streams_group_occupied")
			}
			warned = true
			m.pause(ctx, time.Second)
		case errors.Is(err, kerr.InconsistentGroupProtocol):
			return fmt.Errorf("group %s has members with another topology or protocol; stop them first, or choose another application id: %w",
				m.o.Topology.ApplicationID, err)
		default:
			return fmt.Errorf("join group %s: %w", m.o.Topology.ApplicationID, err)
		}
	}
	return nil
}

// join takes part in a rebalance.
func (m *Member) join(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, rebalanceTimeout+requestTimeout)
	defer cancel()

	joined, err := m.classic.Join(ctx, m.subscription())
	if err != nil {
		return err
	}

	var wire kmsg.ConsumerMemberAssignment
	var a Assignment
	if err := errors.Join(wire.ReadFrom(joined.Assignment), json.Unmarshal(wire.UserData, &a)); err != nil {
		return fmt.Errorf("the leader's assignment is unreadable: %w", err)
	}
	m.assign(a)
	return nil
}

// heartbeatUntilRebalance returns nil when the member has released a task, which another one can only get in a rebalance,
// or has changed its placement.
func (m *Member) heartbeatUntilRebalance(ctx context.Context) error {
	for !m.pause(ctx, m.o.SessionTimeout/20) && ctx.Err() == nil && m.o.Topology.Placement() == m.placement {
		requestCtx, cancel := context.WithTimeout(ctx, requestTimeout)
		err := m.classic.Heartbeat(requestCtx)
		cancel()

		if errclass.IsTransient(err) {
			m.coordinator.Forget()
		} else if err != nil {
			return err
		}
	}
	return nil
}

// removePredecessor removes the member that this one was before a crash, so that the group does not wait for its session to end.
func (m *Member) removePredecessor(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	_ = m.classic.RemovePredecessor(ctx, m.o.Name) // otherwise its session times out
}

func (m *Member) leaveClassic(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()

	_ = m.classic.Leave(ctx) // otherwise the session times out
}

// protocolName only depends on what the assignor needs, so that instances with other stateless operators can work together.
func (m *Member) protocolName() string {
	if t := m.o.Topology; t.IsPool() && t.Subtopologies[0].Pool.Only != nil {
		return ownGroupProtocol(*t.Subtopologies[0].Pool.Only)
	}

	h := fnv.New32a()
	for i, sub := range m.wireTopology().Subtopologies {
		fmt.Fprint(h, m.o.Topology.Subtopologies[i].DeclaredInputs(), "|")
		for _, topic := range slices.Concat(sub.RepartitionSourceTopics, sub.StateChangelogTopics) {
			fmt.Fprint(h, topic.Topic, "|")
		}
	}
	return fmt.Sprintf("%s%08x", ClassicProtocolPrefix, h.Sum32())
}

// subscription returns the member's metadata. It names the topics as a consumer does, which keeps their offsets from expiring.
func (m *Member) subscription() []byte {
	var wire kmsg.ConsumerMemberMetadata
	for _, sub := range m.o.Topology.Subtopologies {
		for _, source := range sub.Sources {
			wire.Topics = append(wire.Topics, m.o.Topology.TopicName(source.Topic))
		}
	}

	m.placement = m.o.Topology.Placement()
	wire.UserData, _ = json.Marshal(subscription{ // plain data
		Process:   m.o.Process,
		Endpoint:  m.o.Endpoint,
		Claimed:   m.claims(),
		Standby:   m.Assignment().Standby,
		Placement: &m.placement,
	})
	return wire.AppendTo(nil)
}

func (m *Member) assignAll(_ context.Context, members []member.Peer) (map[string][]byte, error) {
	subscriptions := make([]subscription, len(members))
	for i, peer := range members {
		var wire kmsg.ConsumerMemberMetadata
		if wire.ReadFrom(peer.Metadata) == nil {
			_ = json.Unmarshal(wire.UserData, &subscriptions[i]) // the name of the protocol vouches for the format
		}
	}

	all := map[string][]byte{}
	t := m.o.Topology
	hasState := func(id task.ID) bool { return t.IsPool() || len(t.Subtopologies[id.Subtopology].Stores) > 0 }
	for i, a := range assign(subscriptions, m.o.Sizes.AllTasks(t), hasState, m.o.Standbys) {
		var wire kmsg.ConsumerMemberAssignment
		for _, id := range a.Active {
			for _, source := range t.Subtopologies[id.Subtopology].Sources {
				name := t.TopicName(source.Topic)
				if id.Partition < m.o.Sizes[name] {
					partitions := []int32{id.Partition}
					wire.Topics = append(wire.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: name, Partitions: partitions})
				}
			}
		}
		wire.UserData, _ = json.Marshal(a) // plain data
		all[members[i].ID] = wire.AppendTo(nil)
	}
	return all, nil
}
