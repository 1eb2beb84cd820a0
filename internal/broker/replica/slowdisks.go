package replica

import (
	"time"

	"github.com/klamm/klamm/internal/broker/isr"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/slowdisk"
)

// NoteSlowDisks takes the controller's latest list of slow disks.
func (s *Set) NoteSlowDisks(list slowdisk.List) { s.slowDisks.Store(&list) }

// SlowDisks returns the list that NoteSlowDisks got last.
func (s *Set) SlowDisks() slowdisk.List {
	if list := s.slowDisks.Load(); list != nil {
		return *list
	}
	return nil
}

// slowFollower is a follower whose disk is set aside, or was recently. The zero value is any other follower.
type slowFollower struct {
	id        int32
	list      slowdisk.List
	placement *metadata.Placement
}

// slowFollower looks a follower up in the list of slow disks. mu is not held.
func (p *Partition) slowFollower(id int32) slowFollower {
	if p.proposer == nil {
		return slowFollower{}
	}
	list := p.proposer.s.SlowDisks()
	if !list.Names(id) {
		return slowFollower{}
	}

	image := p.proposer.s.latestImage()
	m, ok := p.in(image)
	if b := image.Broker(id); !ok || b == nil || !b.Active() {
		return slowFollower{}
	}
	if _, ok := m.SlowDisk(list, id); !ok {
		return slowFollower{}
	}
	return slowFollower{id: id, list: list, placement: m.Placement}
}

// welcome reports whether a follower that has just fetched may be in the ISR, as far as its disk is concerned. It holds the high
// watermark for a slow one that has to return. mu is held.
func (p *Partition) welcome(f slowFollower, now time.Time) bool {
	if f.placement == nil {
		return true
	}
	if f.placement.Spares(f.list, f.id, p.state.EffectiveMinISR()) {
		p.state.CancelHold(f.id)
		return false
	}

	if p.state.Hold(f.id, now) {
		time.AfterFunc(isr.HoldTimeout, p.expireHolds)
	}
	return true
}

func (p *Partition) expireHolds() {
	p.mu.Lock()
	moved := p.state.ExpireHolds(time.Now()) && p.advance()
	p.mu.Unlock()

	if moved {
		p.wake(OnWatermark, nil)
	}
}
