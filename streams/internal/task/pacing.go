package task

import "slices"

// pacedTable is a table whose lookups give the same results however far it is read ahead of its stream. Reading it no
// further than needed keeps the rows in the caches until they are looked up, and saves keeping the replaced ones.
type pacedTable struct {
	node  *Node
	first *int64 // the time of its first record, or NoTime

	table, stream *Input
	// isSnapshot says that the stream has had a record from before first. Such records meet the current rows, so the table
	// no longer waits, and is first read up to catchUpTo.
	isSnapshot bool
	catchUpTo  int64
}

// PaceTable says that a node's table may wait for a stream that is on its way. first points to the time of the table's
// first record, or to NoTime. It may only be called while the task is created.
func (t *Task) PaceTable(node *Node, first *int64) { t.paced = &pacedTable{node: node, first: first} }

// Expect says that the next commit of the task's own thread will add a backlog to an input with writers.
func (in *Input) Expect() { in.upstream.expected = true }

// EndExpectations must be called after that commit.
func (t *Task) EndExpectations() {
	for _, in := range t.Inputs {
		if in.upstream != nil {
			in.upstream.expected = false
		}
	}
}

// connectPaced finds the inputs of the paced table. It only keeps that for a task with nothing but the table and a stream
// whose writers do not depend on it.
func (t *Task) connectPaced(streamSides []*Source) {
	p := t.paced
	t.paced = nil
	if p == nil || len(t.Inputs) != 2 {
		return
	}

	tables := t.inputsOf(p.node)
	if len(tables) != 1 {
		return
	}

	p.table = tables[0]
	p.stream = t.Inputs[1-p.table.index]
	isStream := func(in *Input) bool { return slices.Contains(streamSides, in.Source) }
	if isStream(p.stream) && !isStream(p.table) && t.Env.Writers[p.stream.Topic].Independent {
		t.paced = p
	}
}

// choose takes the input whose turn it is. It returns the one to process instead, or nil to wait.
func (p *pacedTable) choose(next *Input) *Input {
	if next == p.table {
		u := p.stream.upstream
		isOnItsWay := p.stream.Empty() && (u.expected || len(u.steps) > 0)
		if isOnItsWay && !p.isSnapshot && *p.first != NoTime && next.headTime > max(p.stream.time, u.bound) {
			return nil
		}
		return next
	}

	// Whether the table was read before the stream's first commit is a matter of chance, and must not decide the results.
	if *p.first == NoTime && !p.table.Empty() {
		return p.table
	}

	if next.headTime < *p.first && !p.isSnapshot {
		p.isSnapshot = true
		p.catchUpTo = p.table.end
	}
	if p.table.Position < p.catchUpTo && !p.table.Empty() {
		return p.table
	}
	return next
}
