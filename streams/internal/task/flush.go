package task

// flusher is an operator that holds results or changes of state back.
type flusher struct {
	node  *Node
	flush func()

	isCache bool
}

// OnFlush makes Flush call f for an operator. It may only be called while the task is created.
func (t *Task) OnFlush(node *Node, f func()) {
	t.flushers = append(t.flushers, flusher{node: node, flush: f})
}

// AddCache is OnFlush for an operator that merges its updates.
func (t *Task) AddCache(node *Node, f func()) {
	t.flushers = append(t.flushers, flusher{node: node, flush: f, isCache: true})
}

// FlushCachesBefore passes on the merged updates that may be on their way to a node, whose time is about to pass them.
func (t *Task) FlushCachesBefore(node *Node) {
	for _, f := range t.flushers {
		if f.isCache && f.node.index < node.index {
			t.Detached(f.flush)
		}
	}
}

// Flush lets the operators pass on what they hold back, from upstream to downstream. It must be called before the task's offsets
// are committed. After an error, the task and its transaction must be discarded.
func (t *Task) Flush() error {
	if len(t.flushers) == 0 {
		return nil
	}
	return t.guard(func() {
		t.current, t.Headers = nil, nil
		for _, f := range t.flushers {
			f.flush()
		}
	})
}
