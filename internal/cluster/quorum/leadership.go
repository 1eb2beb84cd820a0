package quorum

import (
	"math"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"
)

// leadership says who leads. Any goroutine may read it.
type leadership struct {
	changed func() // called after each change

	status atomic.Pointer[status] // written by the loop; never nil once New has returned
	newer  atomic.Pointer[status] // the latest leader that the transport has heard, perhaps while the loop waits; nil for none
}

// status is what callers may know at any time.
type status struct {
	leader  int32
	epoch   int32
	leading bool
	known   bool
}

// latest returns who leads. A leader whose loop waits for the disk does not know that another one was elected, but its
// transport has heard it.
func (l *leadership) latest() *status {
	s := l.status.Load()
	if n := l.newer.Load(); n != nil && (n.epoch > s.epoch || n.epoch == s.epoch && !s.known) {
		return n
	}
	return s
}

// noteLeader notes who sent a message that only a leader sends, if it is newer than what the loop knows.
func (l *leadership) noteLeader(m *raftpb.Message, voters []Voter) {
	known := l.latest()
	if m.GetTerm() < uint64(known.epoch) || m.GetTerm() == uint64(known.epoch) && known.known || m.GetTerm() > math.MaxInt32 {
		return
	}
	for _, v := range voters {
		if v.raftID() == m.GetFrom() {
			l.newer.Store(&status{leader: v.ID, epoch: int32(m.GetTerm()), known: true})
			l.changed()
		}
	}
}

// set publishes what the loop knows.
func (l *leadership) set(s status) {
	if old := l.status.Load(); old == nil || *old != s {
		l.status.Store(&s)
		l.changed()
	}
}

// forget drops the leader that the transport has heard, unless it is of a later term. Raft has given that leader up.
func (l *leadership) forget(term uint64) {
	if n := l.newer.Load(); n != nil && uint64(n.epoch) <= term {
		l.newer.CompareAndSwap(n, nil)
		l.changed()
	}
}
