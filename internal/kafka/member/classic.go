// Package member takes part in a classic group whose protocol belongs to the caller: what members tell the leader, and what the
// leader assigns. The caller also decides when to join again, and what it gives up when the group has removed it.
package member

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Options configure a Classic.
type Options struct {
	// Group is the group's id.
	Group string
	// ProtocolType and Protocol must be the same for all members. The broker refuses others with INCONSISTENT_GROUP_PROTOCOL.
	ProtocolType, Protocol string
	// SessionTimeout is how long a silent member stays in the group.
	SessionTimeout time.Duration
	// RebalanceTimeout is how long a rebalance waits for a member.
	RebalanceTimeout time.Duration
	// Assign is called within Join if this member is the leader. It returns the assignments by member id.
	Assign func(ctx context.Context, members []Peer) (map[string][]byte, error)
}

// Peer is a member as the leader sees it.
type Peer struct {
	// ID is its member id.
	ID string
	// Metadata is what it has passed to Join.
	Metadata []byte
}

// Joined is the result of a rebalance.
type Joined struct {
	// Generation counts the group's rebalances.
	Generation int32
	// Leader says that this member has computed the assignments.
	Leader bool
	// Assignment is what the leader has given this member.
	Assignment []byte
}

// Classic is a member of a classic group. One goroutine may use it, and any may call Identity. Its methods wait for the
// coordinator until their context ends.
type Classic struct {
	o           Options
	coordinator kmsg.Requestor

	mu         sync.Mutex // guards what follows
	id         string
	generation int32
}

// NewClassic returns a member that has not joined yet. coordinator is a *Coordinator or a *kgo.Client.
func NewClassic(coordinator kmsg.Requestor, o Options) *Classic {
	return &Classic{o: o, coordinator: coordinator, generation: -1}
}

// Identity returns what a commit has to carry. The id is empty until the coordinator has chosen one.
func (c *Classic) Identity() (id string, generation int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.id, c.generation
}

// Join takes part in a rebalance. If the error is one of MustRejoin, call it again at once. After kerr.UnknownMemberID, other
// members may have what this one had; call Reset to join as a new member.
func (c *Classic) Join(ctx context.Context, metadata []byte) (Joined, error) {
	id, generation := c.Identity()
	q := kmsg.NewPtrJoinGroupRequest()
	q.Group = c.o.Group
	q.MemberID = id
	q.ProtocolType = c.o.ProtocolType
	q.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: c.o.Protocol, Metadata: metadata}}
	q.SessionTimeoutMillis = int32(c.o.SessionTimeout.Milliseconds())
	q.RebalanceTimeoutMillis = int32(c.o.RebalanceTimeout.Milliseconds())

	resp, err := q.RequestWith(ctx, c.coordinator)
	if err != nil {
		return Joined{}, err
	}

	err = kerr.ErrorForCode(resp.ErrorCode)
	if errors.Is(err, kerr.MemberIDRequired) {
		c.setIdentity(resp.MemberID, generation)
	}
	if err != nil {
		return Joined{}, err
	}

	c.setIdentity(resp.MemberID, resp.Generation)
	return c.sync(ctx, resp)
}

// Heartbeat keeps the member in the group. Its errors are those of Join.
func (c *Classic) Heartbeat(ctx context.Context) error {
	q := kmsg.NewPtrHeartbeatRequest()
	q.Group = c.o.Group
	q.MemberID, q.Generation = c.Identity()

	resp, err := q.RequestWith(ctx, c.coordinator)
	if err != nil {
		return err
	}

	return kerr.ErrorForCode(resp.ErrorCode)
}

// Reset forgets the member's id, so that the next Join is a new member's.
func (c *Classic) Reset() { c.setIdentity("", -1) }

// Leave leaves the group. If that fails, the member's session expires instead.
func (c *Classic) Leave(ctx context.Context) error {
	id, _ := c.Identity()
	if id == "" {
		return nil
	}

	return Remove(ctx, c.coordinator, c.o.Group, id)
}

// RemovePredecessor removes the members that have a client id, so that the group does not wait for a process that has crashed.
func (c *Classic) RemovePredecessor(ctx context.Context, clientID string) error {
	q := kmsg.NewPtrDescribeGroupsRequest()
	q.Groups = []string{c.o.Group}

	resp, err := q.RequestWith(ctx, c.coordinator)
	if err != nil {
		return err
	}

	for _, group := range resp.Groups {
		for _, m := range group.Members {
			if m.ClientID == clientID {
				err = errors.Join(err, Remove(ctx, c.coordinator, c.o.Group, m.MemberID))
			}
		}
	}

	return err
}

// Remove removes a member from a group.
func Remove(ctx context.Context, coordinator kmsg.Requestor, group, memberID string) error {
	q := kmsg.NewPtrLeaveGroupRequest()
	q.Group = group
	q.MemberID = memberID // before version 3
	q.Members = []kmsg.LeaveGroupRequestMember{{MemberID: memberID}}

	resp, err := q.RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}

	return kerr.ErrorForCode(resp.ErrorCode)
}

// MustRejoin reports whether an error only asks the member to join again. It keeps what it has meanwhile.
func MustRejoin(err error) bool {
	return errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.MemberIDRequired)
}

// sync hands out the assignments if the member is the leader, and waits for its own.
func (c *Classic) sync(ctx context.Context, joined *kmsg.JoinGroupResponse) (Joined, error) {
	q := kmsg.NewPtrSyncGroupRequest()
	q.Group = c.o.Group
	q.MemberID = joined.MemberID
	q.Generation = joined.Generation
	q.ProtocolType = &c.o.ProtocolType
	q.Protocol = &c.o.Protocol

	leader := joined.LeaderID == joined.MemberID
	if leader {
		var err error
		if q.GroupAssignment, err = c.assign(ctx, joined); err != nil {
			return Joined{}, err
		}
	}

	resp, err := q.RequestWith(ctx, c.coordinator)
	if err != nil {
		return Joined{}, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return Joined{}, err
	}

	return Joined{Generation: joined.Generation, Leader: leader, Assignment: resp.MemberAssignment}, nil
}

func (c *Classic) assign(ctx context.Context, joined *kmsg.JoinGroupResponse) ([]kmsg.SyncGroupRequestGroupAssignment, error) {
	var peers []Peer
	for _, m := range joined.Members {
		peers = append(peers, Peer{ID: m.MemberID, Metadata: m.ProtocolMetadata})
	}

	assignments, err := c.o.Assign(ctx, peers)
	if err != nil {
		return nil, err
	}

	var all []kmsg.SyncGroupRequestGroupAssignment
	for _, peer := range peers {
		all = append(all, kmsg.SyncGroupRequestGroupAssignment{MemberID: peer.ID, MemberAssignment: assignments[peer.ID]})
	}

	return all, nil
}

func (c *Classic) setIdentity(id string, generation int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.id = id
	c.generation = generation
}
