package quorum

import (
	"sync"

	"go.etcd.io/raft/v3/raftpb"
)

// inbox is what others leave for the loop.
type inbox struct {
	wake chan struct{} // holds one token while there may be something

	mu      sync.Mutex // guards what follows
	stopped bool
	leftovers
}

// leftovers are what the inbox holds.
type leftovers struct {
	questions []*question
	messages  []*raftpb.Message
	dead      []int32 // node ids that ForgetLeader was called with
	fetched   *fetched
	clash     error // see Options.Clash
	handOver  bool  // see HandOver
	damage    []damage

	inventories []chan<- *inventory // each has room for the answer
}

func newInbox() *inbox { return &inbox{wake: make(chan struct{}, 1)} }

// put leaves something for the loop; false when the loop has ended.
func (i *inbox) put(leave func(*inbox)) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.stopped {
		return false
	}
	leave(i)
	select {
	case i.wake <- struct{}{}:
	default:
	}
	return true
}

// take empties the inbox.
func (i *inbox) take() (left leftovers) {
	i.mu.Lock()
	defer i.mu.Unlock()
	left, i.leftovers = i.leftovers, leftovers{}
	return left
}

// close makes put fail from now on.
func (i *inbox) close() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.stopped = true
}
