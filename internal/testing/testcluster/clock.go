package testcluster

import "time"

// SetClock makes the node's clock wrong by so much, from now on and after restarts.
func (n *Node) SetClock(ahead time.Duration) { n.clock.Set(ahead) }
