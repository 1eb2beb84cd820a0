package spill

import (
	"bytes"
	"container/heap"
)

// merger merges sorted runs. If rows tie, the one from the earlier run comes first.
type merger struct {
	cursors []*runCursor
	heads   heads
	started bool
	left    int // rows until it ends early, or negative
}

func newMerger(runs []*Run, top int) *merger {
	m := &merger{left: top}
	if top == 0 {
		m.left = -1
	}

	for _, run := range runs {
		m.cursors = append(m.cursors, run.open())
	}
	return m
}

func (m *merger) nextBytes() (_ []byte, _ bool, err error) {
	// The run of the last entry moves on only here, because that overwrites the entry.
	switch {
	case m.left == 0:
		return nil, false, nil
	case !m.started:
		err = m.start()
	case len(m.heads) > 0:
		err = m.advance()
	}
	if err != nil || len(m.heads) == 0 {
		return nil, false, err
	}

	m.left--
	return m.heads[0].entry, true, nil
}

func (m *merger) start() error {
	m.started = true
	for i, c := range m.cursors {
		entry, ok, err := c.nextBytes()
		if err != nil {
			return err
		}
		if ok {
			heap.Push(&m.heads, &head{entry: entry, key: keyOf(entry), run: i})
		}
	}
	return nil
}

// advance replaces the lowest entry with the next one of its run.
func (m *merger) advance() error {
	lowest := m.heads[0]

	entry, ok, err := m.cursors[lowest.run].nextBytes()
	if !ok {
		heap.Pop(&m.heads)
		return err
	}

	lowest.entry, lowest.key = entry, keyOf(entry)
	heap.Fix(&m.heads, 0)
	return nil
}

// Close implements entryCursor.
func (m *merger) Close() {
	for _, c := range m.cursors {
		c.Close()
	}
}

// head is the next entry of a run.
type head struct {
	entry, key []byte
	run        int
}

// heads is a heap.
type heads []*head

// Len implements heap.Interface.
func (h *heads) Len() int { return len(*h) }

// Swap implements heap.Interface.
func (h *heads) Swap(i, j int) { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }

// Less implements heap.Interface.
func (h *heads) Less(i, j int) bool {
	a, b := (*h)[i], (*h)[j]

	order := bytes.Compare(a.key, b.key)
	return order < 0 || order == 0 && a.run < b.run
}

// Push implements heap.Interface.
func (h *heads) Push(next any) { *h = append(*h, next.(*head)) }

// Pop implements heap.Interface. Nobody uses its result.
func (h *heads) Pop() any {
	*h = (*h)[:len(*h)-1]
	return nil
}
