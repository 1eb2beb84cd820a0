package feed

import "time"

const (
	// nodeCost is what a new topic costs for each node that has to learn of it. The budget thus allows 100 of those in a second.
	nodeCost = 10 * time.Millisecond
	// highestCost limits what one topic costs in a large cluster.
	highestCost = time.Second
	// mostDebt is how far the budget may be spent ahead.
	mostDebt = 2 * time.Second
)

// Burst notices when topics are created so fast that the nodes should handle them in batches. Each topic wakes every node, so the
// rate falls with the size of the cluster. 10 nodes take 21 topics at once, and then 10 in a second. 100 nodes take 3, and
// then 1.
//
// The zero value has a full budget. Only one goroutine at a time may use it.
type Burst struct {
	paid time.Time // when the topics so far are paid for
}

// Created notes new topics in a cluster of that many nodes. If they are within the budget, it returns 0. Otherwise it returns
// the cost of one topic, at most a second, which is the scale for the delays of a batch.
func (b *Burst) Created(topics, nodes int, now time.Time) time.Duration {
	cost := min(time.Duration(nodes)*nodeCost, highestCost)
	debt := max(b.paid.Sub(now), 0) + time.Duration(topics-1)*cost

	// Topics beyond the budget count too, so that a burst stays one while it lasts. The limit lets it end soon afterwards.
	b.paid = now.Add(min(debt, mostDebt+cost) + cost)
	if debt <= mostDebt {
		return 0
	}
	return cost
}
