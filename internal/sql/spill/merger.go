package spill

import (
	"container/heap"

	"github.com/klamm/klamm/internal/sql/types"
)

// merger merges sorted runs. If rows tie, the one from the earlier run comes first.
type merger struct {
	cursors []*runCursor
	heads   heads
	started bool
	left    int // rows until it ends early, or negative
}

func newMerger(runs []*Run, compare func(a, b types.Row) int, top int) *merger {
	m := &merger{heads: heads{compare: compare}, left: top}
	if top == 0 {
		m.left = -1
	}

	for _, run := range runs {
		m.cursors = append(m.cursors, run.open())
	}
	return m
}

// Next implements Cursor.
func (m *merger) Next() (types.Row, bool, error) {
	if !m.started {
		if err := m.start(); err != nil {
			return nil, false, err
		}
	}
	if len(m.heads.rows) == 0 || m.left == 0 {
		return nil, false, nil
	}
	m.left--

	first := m.heads.rows[0]
	following, ok, err := m.cursors[first.number].Next()
	if ok {
		m.heads.rows[0].row = following
		heap.Fix(&m.heads, 0)
	} else {
		heap.Pop(&m.heads)
	}
	return first.row, err == nil, err
}

func (m *merger) start() error {
	m.started = true
	for i, c := range m.cursors {
		row, ok, err := c.Next()
		if err != nil {
			return err
		}
		if ok {
			heap.Push(&m.heads, numberedRow{row, i})
		}
	}
	return nil
}

// Close implements Cursor.
func (m *merger) Close() {
	for _, c := range m.cursors {
		c.Close()
	}
}

// heads is a heap with the next row of each run, and the number of that run.
type heads struct {
	rows    []numberedRow
	compare func(a, b types.Row) int
}

// Len implements heap.Interface.
func (h *heads) Len() int { return len(h.rows) }

// Swap implements heap.Interface.
func (h *heads) Swap(i, j int) { h.rows[i], h.rows[j] = h.rows[j], h.rows[i] }

// Less implements heap.Interface.
func (h *heads) Less(i, j int) bool {
	order := h.compare(h.rows[i].row, h.rows[j].row)
	return order < 0 || order == 0 && h.rows[i].number < h.rows[j].number
}

// Push implements heap.Interface.
func (h *heads) Push(row any) { h.rows = append(h.rows, row.(numberedRow)) }

// Pop implements heap.Interface. Nobody uses its result.
func (h *heads) Pop() any {
	h.rows = h.rows[:len(h.rows)-1]
	return nil
}
