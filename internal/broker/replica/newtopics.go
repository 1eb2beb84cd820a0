package replica

import (
	"sync"
	"time"

	"github.com/klamm/klamm/internal/cluster/feed"
)

// newTopics hands the partitions of new topics to their fetchers. During a burst (see feed.Burst), it collects them until
// the topics stop coming, or for eight seconds at most. Brokers then learn of a topic at different times, and a leader
// refuses each fetch until it has. The repeated requests would slow down a large cluster, and with it the spread of the
// metadata.
type newTopics struct {
	assign  func(...*Partition)
	inTouch func(now time.Time) bool // see Config.InTouch; may be nil

	mu      sync.Mutex // guards what follows
	burst   feed.Burst
	waiting []*Partition
	since   time.Time   // when the first of them came
	latest  time.Time   // when they are assigned in any case
	timer   *time.Timer // calls expire; nil before the first burst
}

// add takes this broker's partitions of some new topics, which may be none.
func (n *newTopics) add(partitions []*Partition, topics, brokers int, now time.Time) {
	if !n.collect(partitions, topics, brokers, now) {
		n.flush()
	}
}

// collect reports whether the partitions have to wait.
func (n *newTopics) collect(partitions []*Partition, topics, brokers int, now time.Time) bool {
	n.mu.Lock()
	defer n.mu.Unlock()

	if len(n.waiting) == 0 {
		n.since = now
	}
	n.waiting = append(n.waiting, partitions...)

	cost := n.burst.Created(topics, brokers, now)
	if cost == 0 {
		return false
	}

	// The controller collects topics for up to twice the cost.
	n.latest = n.since.Add(8 * cost)
	delay := min(2*cost, n.latest.Sub(now))
	if n.timer == nil {
		n.timer = time.AfterFunc(delay, n.expire)
	} else {
		n.timer.Reset(delay)
	}
	return true
}

// expire ends the wait, unless the controller is late. It is then probably still sending the topics to other brokers.
func (n *newTopics) expire() {
	now := time.Now()
	late := n.inTouch != nil && !n.inTouch(now)

	n.mu.Lock()
	again := late && now.Before(n.latest)
	if again {
		n.timer.Reset(min(time.Second, n.latest.Sub(now)))
	}
	n.mu.Unlock()

	if !again {
		n.flush()
	}
}

// flush assigns the partitions that wait. What has happened to them meanwhile does not matter, because assign looks at
// their roles.
func (n *newTopics) flush() {
	n.mu.Lock()
	waiting := n.waiting
	n.waiting = nil
	n.mu.Unlock()

	n.assign(waiting...)
}
