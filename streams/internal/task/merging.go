package task

import "slices"

// MayMergeUpdates reports whether a node may hold its updates back until the commit, and then pass on only the last one of each
// key. It may not if they reach a join, a window, a table with versions or any other operator that goes by their times, even
// through topics: that would miss versions, read stale rows, or get records after its clock has passed them.
func (t *Topology) MayMergeUpdates(node *Node) bool {
	reached := []*Node{node}
	for i := 0; i < len(reached); i++ {
		for _, next := range t.consumers(reached[i]) {
			if len(next.Stores) > 0 && !next.TakesMergedUpdates {
				return false
			}
			reached = appendNew(reached, next)
		}
	}
	return true
}

// SharesStore reports whether another node uses one of the stores of a node, as a join with its table does.
func (t *Topology) SharesStore(node *Node) bool {
	isOwn := func(s *Store) bool { return slices.Contains(node.Stores, s) }
	return len(t.nodesWhere(func(n *Node) bool { return n != node && slices.ContainsFunc(n.Stores, isOwn) })) > 0
}

// consumers returns the children of a node, and the sources of the topic that it writes.
func (t *Topology) consumers(node *Node) []*Node {
	return t.nodesWhere(func(n *Node) bool {
		if node.Sink != nil && n.Source != nil {
			return t.TopicName(node.Sink) == t.TopicName(n.Source.Topic)
		}
		return slices.Contains(n.Parents, node)
	})
}

func (t *Topology) nodesWhere(matches func(*Node) bool) (found []*Node) {
	for _, sub := range t.Subtopologies {
		for _, n := range sub.Nodes {
			if matches(n) {
				found = append(found, n)
			}
		}
	}
	return found
}
