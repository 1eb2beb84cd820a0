package controller

import (
	"slices"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// election says which replicas may become the leader.
type election int8

const (
	// online replaces a leader that cannot lead: by a replica in the ISR, else one in the ELR or the last known
	// ELR.
	online election = iota
	// preferred elects the first replica if it is in sync.
	preferred
	// unclean elects as online does, or else any replica that is alive.
	unclean
	// forced is an unclean election by command. It waits for nothing, and also ends a follower's refusal to truncate.
	forced
	// stay keeps a leader that can lead, even if its disk is full.
	stay
)

// change computes the next state of a partition, by the rules of KIP-966: a replica that leaves the ISR while
// the ISR is smaller than min.insync.replicas has everything that was committed, so it can be elected when the
// ISR is empty.
type change struct {
	img       *metadata.Image // says which brokers are alive
	env       *Env
	topic     wire.UUID
	partition int32
	old       metadata.Partition
	minISR    int
	tiered    bool // only brokers with a store can lead
	election  election

	metadata.Placement       // the next one
	lost               int32 // broker that lost its log's tail and may not stay in the ELR; -1 for none
	emptied            bool  // that broker has lost the whole log
	restarted          int32 // broker whose registration causes the change; -1 for none
	leader             int32
	recover            int8 // -1 unchanged
	anew               bool // the leadership ends, even when the same broker leads again
	lossy              bool // the election may lose committed records
	handover           bool // the leader has to hand over before it is replaced
	drained            bool // it has done so
}

func newChange(img *metadata.Image, env *Env, topic wire.UUID, n int32, p metadata.Partition, minISR int) *change {
	t := img.TopicByID(topic)
	return &change{img: img, env: env, topic: topic, partition: n, old: p, minISR: minISR, Placement: *p.Placement,
		lost: -1, restarted: -1, leader: p.Leader, recover: -1, handover: p.Handover,
		tiered: t != nil && img.NeedsStore(t.Name)}
}

// without removes brokers from the ISR. As members of the ISR they had everything that was committed.
func (c *change) without(brokers ...int32) {
	for _, id := range brokers {
		c.ISR = remove(c.ISR, id)
	}
	c.anew = slices.Contains(brokers, c.old.Leader)
	// After a crash of all nodes the rest of the ISR may be dead too. Left to itself it could commit records alone, so the
	// brokers that leave now could not lead without it. With an empty ISR, all of them are eligible.
	mayRun := func(id int32) bool { return !c.env.Sessions.unheard[id] }
	if len(c.ISR) < len(c.old.ISR) && !slices.ContainsFunc(c.ISR, mayRun) && c.img.Feature(metadata.ELRFeature) > 0 {
		c.ISR = nil
	}
}

// record returns the change, or nil when there is none.
func (c *change) record() *wire.PartitionChangeRecord {
	c.finishReassignment()
	if c.allLackStore(c.ISR) {
		c.ISR = nil // so that the last leader stays eligible, and can lead when it returns
	}
	c.settleELR()
	c.elect()
	if c.old.Leader == metadata.NoLeader && c.finishReassignment() { // the new leader may be all that it waited for
		c.settleELR()
		c.elect()
	}
	r := wire.NewPartitionChangeRecord()
	r.TopicId, r.PartitionId = c.topic, c.partition
	changed := false
	list := func(to *[]int32, was, is []int32) {
		if !slices.Equal(was, is) {
			*to, changed = append([]int32{}, is...), true
		}
	}
	list(&r.Isr, c.old.ISR, c.ISR)
	list(&r.EligibleLeaderReplicas, c.old.ELR, c.ELR)
	list(&r.LastKnownElr, c.old.LastKnownELR, c.LastKnownELR)
	list(&r.Replicas, c.old.Replicas, c.Replicas)
	list(&r.AddingReplicas, c.old.Adding, c.Adding)
	list(&r.RemovingReplicas, c.old.Removing, c.Removing)
	if !slices.Equal(c.old.Directories, c.Directories) {
		r.Directories, changed = append([]wire.UUID{}, c.Directories...), true
	}
	if c.leader != c.old.Leader || c.anew && c.leader >= 0 || c.lossy {
		r.Leader, changed = c.leader, true
	}
	if c.recover >= 0 && c.recover != c.old.RecoveryState || c.lossy {
		r.LeaderRecoveryState, changed = c.recover, true
	}
	if c.leader != c.old.Leader {
		c.handover = false
		c.noteMove()
	}
	if kept := c.old.Handover && r.Leader == metadata.LeaderUnchanged; c.handover != kept {
		metadata.SetHandover(r, c.handover)
		changed = true
	}
	if !changed {
		return nil
	}
	return r
}

// effectiveMinISR returns min.insync.replicas, or the number of replicas if that is smaller. Replicas that a
// reassignment adds do not count yet, so that a partition with one replica can be written to while it gets more.
func (c *change) effectiveMinISR() int { return min(c.minISR, max(1, len(c.Replicas)-len(c.Adding))) }

// settleELR updates the ELR. It is empty while the ISR is large enough. Otherwise the replicas that leave the
// ISR join it.
func (c *change) settleELR() {
	if len(c.ISR) >= c.effectiveMinISR() {
		c.ELR, c.LastKnownELR = nil, nil
		return
	}
	if c.img.Feature(metadata.ELRFeature) == 0 {
		c.ELR = nil
		return
	}
	var elr []int32
	for _, id := range append(slices.Clone(c.old.ISR), c.old.ELR...) {
		if id != c.lost && !slices.Contains(c.ISR, id) && !slices.Contains(elr, id) && slices.Contains(c.Replicas, id) {
			elr = append(elr, id)
		}
	}
	// The order of the ELR has no meaning, so a new order is no change.
	if len(elr) == len(c.old.ELR) && !slices.ContainsFunc(elr, func(id int32) bool { return !slices.Contains(c.old.ELR, id) }) {
		elr = c.old.ELR
	}
	c.ELR = elr
	wasComplete := slices.Contains(c.old.ISR, c.lost) || slices.Contains(c.old.ELR, c.lost)
	switch {
	case c.emptied:
		c.LastKnownELR = remove(c.LastKnownELR, c.lost)
	case wasComplete:
		c.noteLastKnown(c.lost)
	}
}

// noteLastKnown adds a replica to the last known ELR.
func (c *change) noteLastKnown(id int32) {
	if !slices.Contains(c.LastKnownELR, id) {
		c.LastKnownELR = append(slices.Clone(c.LastKnownELR), id)
	}
}

// alive reports whether a replica can lead: its broker is active, the log directory that has it is online, and it has a
// store if it needs one.
func (c *change) alive(id int32) bool { return alive(c.img, &c.Placement, id) && !c.lacksStore(id) }

func alive(img *metadata.Image, p *metadata.Placement, id int32) bool {
	b := img.Broker(id)
	return b != nil && b.Active() && !missing(b, p)
}

// missing reports whether the directory in which the broker has the partition is offline or gone.
func missing(b *metadata.Broker, p *metadata.Placement) bool {
	i := slices.Index(p.Replicas, b.ID)
	if i < 0 || i >= len(p.Directories) {
		return false
	}
	d := p.Directories[i]
	return d == metadata.LostDirectory || metadata.IsRealDirectory(d) && !slices.Contains(b.Directories, d)
}

// fit reports whether a replica can lead without a look at its log.
func (c *change) fit(id int32) bool {
	return c.alive(id) && (slices.Contains(c.ISR, id) || len(c.ISR) == 0 && slices.Contains(c.ELR, id) && c.sole())
}

// full reports whether a replica cannot be written to, so that another one should lead.
func (c *change) full(id int32) bool { return c.diskHealth(id) >= diskStalled }

func (c *change) diskHealth(id int32) diskHealth {
	return c.env.diskHealth(c.img.Broker(id), &c.Placement)
}

func (c *change) elect() {
	if c.election == stay && c.fit(c.leader) {
		return
	}
	if c.election == forced && c.old.Leader != metadata.NoLeader && len(c.diverged()) > 0 {
		c.leadUnclean(slices.MaxFunc(c.diverged(), compareLogs).broker)
		return
	}
	switch {
	case c.election != preferred:
		if c.fit(c.leader) && !c.outdone(c.leader) {
			c.lead(c.leader)
			return
		}
	case c.mustDrain():
		c.handover = c.handover || c.preferredCanLead()
		return
	case c.preferredCanLead():
		c.lead(c.Replicas[0])
		return
	}
	for health := diskHealthy; health <= diskUnwritable; health++ {
		for _, id := range c.Replicas {
			if c.fit(id) && c.diskHealth(id) == health {
				if intact, ok := c.betterThan(id); ok && c.damaged(id) {
					id = intact
				}
				c.lead(id)
				return
			}
		}
	}
	if len(c.ISR) == 0 && c.old.Leader >= 0 && c.lost < 0 {
		c.noteLastKnown(c.old.Leader)
	}
	c.leader = metadata.NoLeader
	if len(c.ISR) > 0 || !c.electByLogs() {
		c.electUnclean()
	}
}

// lead makes a replica the leader that has all committed records. If the ISR was empty, it becomes the only member.
func (c *change) lead(id int32) {
	c.leader = id
	if len(c.ISR) == 0 {
		c.ISR = []int32{id}
		c.ELR = remove(c.ELR, id)
		if len(c.ISR) >= c.effectiveMinISR() {
			c.ELR, c.LastKnownELR = nil, nil
		}
	}
}

func remove(list []int32, id int32) []int32 {
	if !slices.Contains(list, id) {
		return list
	}
	return slices.DeleteFunc(slices.Clone(list), func(x int32) bool { return x == id })
}
