package controller

import (
	"cmp"
	"slices"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// This file elects a leader for a partition whose ISR is empty, by comparing the logs of its replicas (unclean recovery
// in KIP-966). The candidates are the ELR and the last known ELR. The metadata says that they had all committed
// records, but a broker that did not stop cleanly may have come back with an old copy of its disk, and cannot always
// tell.

// sole reports whether the partition has only one replica. That has nothing to be compared with, so it sends no report
// and leads without one.
func (c *change) sole() bool { return len(c.Replicas) == 1 }

func (c *change) isCandidate(id int32) bool {
	return slices.Contains(c.ELR, id) || slices.Contains(c.LastKnownELR, id)
}

// reports returns the current reports of the replicas that are alive, in the order of the replicas.
func (c *change) reports() (list []report) {
	for _, id := range c.Replicas {
		if !c.alive(id) {
			continue
		}
		if r, ok := c.env.Sessions.reports.find(c.img.Broker(id), partitionID{c.topic, c.partition}, c.old.LeaderEpoch); ok {
			list = append(list, r)
		}
	}
	return list
}

// electByLogs elects the replica with the most complete log. It returns false if too few replicas have reported to
// tell which one that is.
func (c *change) electByLogs() bool {
	all := c.reports()
	candidates := filter(all, func(r report) bool { return c.isCandidate(r.broker) })
	eligible := filter(candidates, func(r report) bool { return slices.Contains(c.ELR, r.broker) })
	intact := filter(eligible, func(r report) bool { return r.Status == wire.ReplicaIntact })
	if len(candidates) == 0 || len(intact) == 0 && !c.enoughReports(all, candidates) {
		return false
	}
	best := slices.MaxFunc(candidates, compareLogs)
	if len(intact) > 0 {
		best = intact[max(0, slices.IndexFunc(intact, func(r report) bool { return !c.full(r.broker) && !c.damaged(r.broker) }))]
	}
	// A later epoch alone proves nothing: the candidate may have committed records of an earlier one afterwards.
	doubted := !slices.Contains(c.ELR, best.broker) || best.Status == wire.ReplicaRestored
	better := filter(all, func(r report) bool {
		extends := r.LastEpoch == best.LastEpoch && r.End > best.End && len(intact) == 0
		committed := r.HighWatermark > best.End && (r.LastEpoch >= best.LastEpoch || r.LastEpoch < 0)
		return extends || committed || doubted && compareLogs(r, best) > 0
	})
	if len(better) > 0 {
		best = slices.MaxFunc(better, compareLogs)
	}
	if len(eligible) == 0 { // a loss of power may have shortened all logs
		c.leadUnclean(best.broker)
		return true
	}
	c.ELR = slices.DeleteFunc(slices.Clone(c.ELR), func(id int32) bool {
		return slices.ContainsFunc(eligible, func(r report) bool { return r.broker == id && suspect(r, best) })
	})
	c.lead(best.broker)
	return true
}

// suspect reports whether a member of the ELR may lack committed records that the winner of an election has.
func suspect(r, winner report) bool {
	return r.Status != wire.ReplicaIntact && compareLogs(r, winner) < 0
}

// enoughReports reports whether an election can go ahead although no candidate is known to be intact. It assumes that at
// most one replica is an old copy.
func (c *change) enoughReports(all, candidates []report) bool {
	absent := func(id int32) bool {
		return c.img.Broker(id) != nil && !slices.ContainsFunc(all, func(r report) bool { return r.broker == id })
	}
	if !slices.ContainsFunc(c.Replicas, absent) {
		return true
	}

	// Recovering means that somebody has already accepted the loss of what the other replicas have.
	accepted := c.old.RecoveryState == metadata.Recovering

	// A candidate outside the ELR may have lost committed records in a crash. Any other candidate may still have them, even
	// if it has crashed too.
	othersMayHaveMore := slices.ContainsFunc(c.ELR, absent) || !accepted && slices.ContainsFunc(c.LastKnownELR, absent)

	witnesses := 0
	for _, r := range candidates {
		eligible, restored := slices.Contains(c.ELR, r.broker), r.Status == wire.ReplicaRestored
		if eligible && !restored {
			witnesses++
		}
		waited := accepted || c.env.Now.Sub(r.since) >= c.env.Defaults.RecoveryTimeout
		plausible := !restored && (eligible || !othersMayHaveMore)
		if waited && (plausible || accepted && eligible || c.election == unclean) {
			return true
		}
	}
	return witnesses >= 2
}

// electUnclean elects a replica that may lack records: a sole replica that is only in the last known ELR, or any replica
// in an unclean election.
func (c *change) electUnclean() {
	first := c.Replicas[0]
	switch {
	case c.sole() && len(c.ISR)+len(c.ELR) == 0 && slices.Contains(c.LastKnownELR, first) && c.alive(first):
		c.leadUnclean(first)
		return
	case c.election != unclean && c.election != forced:
		return
	case c.election == unclean && slices.ContainsFunc(c.Replicas, c.awaited):
		return // electByLogs will find a leader within the recovery timeout
	}
	if all := c.reports(); len(all) > 0 {
		c.leadUnclean(slices.MaxFunc(all, compareLogs).broker)
		return
	}
	for _, list := range [][]int32{c.ELR, c.Replicas} {
		if i := slices.IndexFunc(list, c.alive); i >= 0 {
			c.leadUnclean(list[i])
			return
		}
	}
	if c.election == forced {
		c.electEmpty()
	}
}

// awaited reports whether a replica is a candidate that is going to report on its log.
func (c *change) awaited(id int32) bool { return c.isCandidate(id) && c.alive(id) && !c.sole() }

// electEmpty lets a partition start again without records, on a broker that no longer has the replica's log directory.
func (c *change) electEmpty() {
	for i, id := range c.Replicas {
		b := c.img.Broker(id)
		if b == nil || !b.Active() || c.lacksStore(id) {
			continue
		}
		if missing(b, &c.Placement) && c.Directories[i] != metadata.LostDirectory {
			c.leadUnclean(id)
			return
		}
	}
}

// diverged returns the followers that refuse to follow the leader, because it lacks records that they know to be committed.
func (c *change) diverged() []report {
	return filter(c.reports(), func(r report) bool { return r.Status == wire.ReplicaDiverged })
}

// leadUnclean makes a replica the leader and the only member of the ISR. The others may drop whatever it lacks.
func (c *change) leadUnclean(id int32) {
	c.leader, c.ISR, c.ELR, c.LastKnownELR = id, []int32{id}, nil, nil
	c.recover, c.anew, c.lossy = metadata.Recovering, true, true
	// The partition no longer waits for log directories that are gone, so their replicas start afresh.
	for i, replica := range c.Replicas {
		if b := c.img.Broker(replica); b != nil && missing(b, &c.Placement) && c.Directories[i] != metadata.LostDirectory {
			c.Directories = slices.Clone(c.Directories)
			c.Directories[i] = newDirectory(b)
		}
	}
}

// compareLogs orders logs by their latest leader epoch, and then by their length.
func compareLogs(a, b report) int {
	return cmp.Or(cmp.Compare(a.LastEpoch, b.LastEpoch), cmp.Compare(a.End, b.End))
}

func filter(list []report, keep func(report) bool) []report {
	return slices.DeleteFunc(slices.Clone(list), func(r report) bool { return !keep(r) })
}
