package quorum

import (
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// state returns the state of the metadata log as DescribeQuorum shows it, with the voters as its nodes.
// Only the leader knows how far the others are.
func (v *voter) state() *wire.DescribeQuorumResponse {
	s := v.leader.status.Load()
	p := wire.DescribeQuorumResponsePartitionData{LeaderId: s.leader, LeaderEpoch: s.epoch, HighWatermark: int64(v.store.commit) + 1}
	progress := v.rn.Status().Progress
	millis := func(t time.Time) int64 { return v.opt.Clock.At(t).UnixMilli() }
	now := millis(time.Now())
	var nodes []wire.DescribeQuorumResponseNode
	voters := v.membership.members.voters
	if v.membership.members.old != nil {
		voters = v.membership.members.old // the quorum needs them until the change has ended
	}
	for _, peer := range voters {
		r := wire.DescribeQuorumResponseReplicaState{
			ReplicaId: peer.ID, ReplicaDirectoryId: peer.Directory, LogEndOffset: -1, LastFetchTimestamp: -1, LastCaughtUpTimestamp: -1,
		}
		if p, ok := progress[peer.raftID()]; ok && v.leading {
			r.LogEndOffset = int64(p.Match) + 1
			if at, ok := v.membership.seen[peer.raftID()]; ok {
				r.LastFetchTimestamp = millis(at)
			}
			if p.Match >= v.store.raft.last {
				r.LastCaughtUpTimestamp = r.LastFetchTimestamp
			}
		}
		if peer.raftID() == v.membership.self {
			r.LogEndOffset, r.LastFetchTimestamp, r.LastCaughtUpTimestamp = int64(v.store.raft.last)+1, now, now
		}
		p.CurrentVoters = append(p.CurrentVoters, r)
		n := wire.DescribeQuorumResponseNode{NodeId: peer.ID}
		for _, e := range peer.Endpoints {
			n.Listeners = append(n.Listeners, wire.DescribeQuorumResponseListener{Name: e.Listener, Host: e.Host, Port: e.Port})
		}
		nodes = append(nodes, n)
	}
	if v.leading {
		for _, o := range v.server.observers.list(voters, time.Now().Add(-forgetObservers*v.opt.ElectionTimeout)) {
			r := wire.DescribeQuorumResponseReplicaState{ReplicaId: o.id, ReplicaDirectoryId: o.directory, LogEndOffset: o.end, LastFetchTimestamp: millis(o.at), LastCaughtUpTimestamp: -1}
			if !o.caughtUpAt.IsZero() {
				r.LastCaughtUpTimestamp = millis(o.caughtUpAt)
			}
			p.Observers = append(p.Observers, r)
		}
	}
	// Controllers that registered know their addresses better than the list of voters (KIP-919).
	if registered := v.store.image.Controllers(); len(registered) > 0 {
		nodes = nil
		for _, c := range registered {
			n := wire.DescribeQuorumResponseNode{NodeId: c.ControllerId}
			for _, e := range c.EndPoints {
				n.Listeners = append(n.Listeners, wire.DescribeQuorumResponseListener{Name: e.Name, Host: e.Host, Port: e.Port})
			}
			nodes = append(nodes, n)
		}
	}
	return &wire.DescribeQuorumResponse{Topics: []wire.DescribeQuorumResponseTopicData{{Partitions: []wire.DescribeQuorumResponsePartitionData{p}}}, Nodes: nodes}
}

// describe answers a request with the state. There is one partition to describe, and whoever asks only
// for others learns nothing about the nodes.
func describe(state *wire.DescribeQuorumResponse, about *wire.DescribeQuorumRequest) *wire.DescribeQuorumResponse {
	a := &wire.DescribeQuorumResponse{}
	for _, t := range about.Topics {
		r := wire.DescribeQuorumResponseTopicData{TopicName: t.TopicName}
		for _, p := range t.Partitions {
			if t.TopicName == controller.ClusterMetadataTopic && p.PartitionIndex == 0 {
				r.Partitions = append(r.Partitions, state.Topics[0].Partitions[0])
				a.Nodes = state.Nodes
				continue
			}
			r.Partitions = append(r.Partitions, wire.DescribeQuorumResponsePartitionData{PartitionIndex: p.PartitionIndex, ErrorCode: int16(code.UnknownTopicOrPartition)})
		}
		a.Topics = append(a.Topics, r)
	}
	return a
}
