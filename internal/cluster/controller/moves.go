package controller

import (
	"slices"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// LeaderMove describes the partitions whose leadership went from one broker to another for the same reason.
type LeaderMove struct {
	From, To int32 // metadata.NoLeader for none
	Reason   string
	// Partitions is how many there are. Topic and Partition name the first one.
	Partitions int
	Topic      wire.UUID
	Partition  int32
}

// noteMove adds the change of the leader to Env.Moves.
func (c *change) noteMove() {
	m := LeaderMove{From: c.old.Leader, To: c.leader, Reason: c.reason(), Topic: c.topic, Partition: c.partition}
	i := slices.IndexFunc(c.env.Moves, func(o LeaderMove) bool { return o.From == m.From && o.To == m.To && o.Reason == m.Reason })
	if i < 0 {
		i, c.env.Moves = len(c.env.Moves), append(c.env.Moves, m)
	}
	c.env.Moves[i].Partitions++
}

// reason says why the leader changes.
func (c *change) reason() string {
	b := c.img.Broker(c.old.Leader)
	switch {
	case c.lossy:
		return "unclean election"
	case c.old.Leader == metadata.NoLeader && !c.sole():
		return "the replicas' logs were compared"
	case c.old.Leader == metadata.NoLeader:
		return "a replica has returned"
	case b == nil:
		return "the broker was unregistered"
	case b.InControlledShutdown, c.leaving(b.ID):
		return "the broker is stopping"
	case c.restarted == b.ID:
		return "the broker has restarted"
	case b.Fenced:
		return "the broker has failed or cannot be reached"
	case !slices.Contains(c.Replicas, b.ID):
		return "reassignment"
	case missing(b, &c.Placement):
		return "the log or its directory has failed"
	case c.lacksStore(b.ID):
		return "the broker has no store"
	case c.yields(b.ID):
		return "tiering is being turned off, and the broker lacks older records"
	case c.diskHealth(b.ID) == diskAside:
		return "the disk is far slower than its peers"
	case c.damaged(b.ID):
		return "the log is damaged"
	case c.election == preferred:
		return "preferred leader election"
	case c.env.diskHealth(b, &c.Placement) == diskStalled:
		return "the log directory does not answer"
	case c.full(b.ID):
		return "the log directory is full or does not answer"
	}
	return "the broker has not been heard since the cluster started"
}
