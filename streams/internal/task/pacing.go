package task

// pacedTable is a table whose lookups give the same results however far it is read ahead of its stream. Reading it no
// further than needed keeps the rows in the caches until they are looked up, and saves keeping the replaced ones.
type pacedTable struct {
	first *int64 // the time at which it begins, or NoTime

	table, stream *Input
}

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

// connectPaced paces the table of a task that has nothing else, apart from a stream whose writers do not depend on it.
func (t *Task) connectPaced() {
	if len(t.Inputs) != 2 {
		return
	}

	for _, stream := range t.Inputs {
		if len(stream.asOf) > 0 && t.Env.Writers[stream.Topic].Independent {
			table := stream.asOf[0]
			t.paced = &pacedTable{first: table.first, table: table.Input, stream: stream}
		}
	}
}

// waits reports whether the table's next row should wait for the stream.
func (p *pacedTable) waits() bool {
	u := p.stream.upstream
	isOnItsWay := p.stream.Empty() && (u.expected || len(u.steps) > 0)
	return isOnItsWay && *p.first != NoTime && p.table.headTime > max(p.stream.time, u.bound)
}
