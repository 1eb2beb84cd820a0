package controller

import (
	"slices"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/slowdisk"
)

// Package outlier decides which disks are set aside. Such a disk still works, so its leaders hand over as in any planned move.
// Its followers then leave the ISR where metadata.Placement.Spares allows, and keep copying.

// WhyDisksStay returns why no disk may be set aside, or "". static is the controller's configuration file.
func WhyDisksStay(img *metadata.Image, keys *config.Set, static map[string]string) string {
	env := Env{Static: static}
	if !keys.Bool(config.Broker, slowdisk.KeyEnable, env.layers(img, nil)) {
		return slowdisk.KeyEnable + " is false"
	}
	return ""
}

// SetAside replaces the list of slow disks, and reports whether it has changed. Upkeep is due then.
func (s *Sessions) SetAside(list slowdisk.List) (changed bool) {
	before := s.aside
	s.aside = list.Aside()
	return !slices.Equal(before, s.aside)
}

// PartitionsAside counts the partitions that have a replica out of sync on a disk that is set aside.
func PartitionsAside(img *metadata.Image, list slowdisk.List) (n int) {
	if len(list) == 0 {
		return 0
	}

	for t := range img.Topics() {
		for _, p := range t.Partitions {
			dropped := func(id int32) bool { return p.SetAside(list, id) && !slices.Contains(p.ISR, id) }
			if slices.ContainsFunc(p.Replicas, dropped) {
				n++
			}
		}
	}
	return n
}

// avoidSlowDisks returns the next step for each partition that has an in-sync replica on a disk that is set aside.
func avoidSlowDisks(img *metadata.Image, env *Env) []metadata.Record {
	aside := env.Sessions.aside
	if len(aside) == 0 {
		return nil
	}

	affected := func(p metadata.Partition) bool {
		return !p.Handover && slices.ContainsFunc(p.ISR, func(id int32) bool { return p.SetAside(aside, id) })
	}
	recs := everyPartition(img, env, affected, func(c *change) {
		c.election = stay
		if _, ok := c.betterThan(c.leader); ok {
			c.handover = true
		}
		for _, id := range c.old.ISR {
			if id != c.leader && c.Spares(aside, id, c.minISR) {
				c.without(id)
			}
		}
	})
	return append(recs, protectMoved(img, env, recs)...)
}

// betterThan returns the replica that leads instead of one that is damaged, whose disk is set aside, or whose broker is about
// to stop. ok is false if none of that is the case, or if no better one can lead.
func (c *change) betterThan(worse int32) (id int32, ok bool) {
	damaged := c.damaged(worse)
	if !damaged && !c.SetAside(c.env.Sessions.aside, worse) && !c.leaving(worse) {
		return 0, false
	}

	for _, id := range c.Replicas {
		if !c.fit(id) || c.damaged(id) || c.yields(id) || c.leaving(id) {
			continue
		}

		// Readers cannot get past damage, so any intact replica is better that can be written to.
		if damaged && !c.full(id) || c.diskHealth(id) < diskAside && !slices.Contains(c.Removing, id) {
			return id, true
		}
	}
	return 0, false
}
