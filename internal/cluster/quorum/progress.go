package quorum

import (
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// progress is how far an observer is, as its fetches tell.
type progress struct {
	id             int32
	directory      wire.UUID
	end            int64
	at, caughtUpAt time.Time
}

// observers are the nodes without a vote that follow this one.
type observers struct {
	mu  sync.Mutex // guards set
	set map[uint64]progress
}

// forgetObservers is after how many election timeouts an observer that fell silent is forgotten.
const forgetObservers = 300

func (o *observers) note(p progress, high int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.set == nil {
		o.set = map[uint64]progress{}
	}
	id := Voter{Directory: p.directory}.raftID()
	if p.caughtUpAt = o.set[id].caughtUpAt; p.end >= high {
		p.caughtUpAt = p.at
	}
	o.set[id] = p
}

// list returns the observers that are not among the voters, ordered by node id.
func (o *observers) list(voters []Voter, after time.Time) (list []progress) {
	o.mu.Lock()
	defer o.mu.Unlock()
	m := members{voters: voters}
	for id, p := range o.set {
		if _, votes := m.find(id); votes || p.at.Before(after) {
			delete(o.set, id)
			continue
		}
		list = append(list, p)
	}
	slices.SortFunc(list, func(a, b progress) int { return int(a.id) - int(b.id) })
	return list
}

// count returns how many observers have fetched lately.
func (o *observers) count() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.set)
}

// caughtUp reports whether an observer had everything lately.
func (o *observers) caughtUp(id uint64, since time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.set[id].caughtUpAt.After(since)
}
