package supervisor

import (
	"slices"
	"sync"
	"time"
)

// maxMarks limits the marks of a backlog. With a mark every two seconds, they are exact for half an hour.
const maxMarks = 1000

// backlog measures how long the oldest unread record has waited. It compares offsets with the times at which it saw them,
// because the timestamps of records say nothing about when they were written. It is safe for concurrent use.
type backlog struct {
	mu    sync.Mutex // guards marks
	marks []mark     // the ends that are not reached yet, oldest first
}

// mark says where the inputs ended at some time, as the sum of their offsets.
type mark struct {
	end int64
	at  time.Time
}

// observe notes how far the inputs were read and where they ended, as sums of offsets.
func (b *backlog) observe(read, end int64, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()

	// A mark beyond the end is from a topic that has been replaced.
	b.marks = slices.DeleteFunc(b.marks, func(m mark) bool { return m.end <= read || m.end > end })

	switch n := len(b.marks); {
	case end <= read, n > 0 && b.marks[n-1].end == end:
	case n == maxMarks:
		b.marks[n-1].end = end
	default:
		b.marks = append(b.marks, mark{end, now})
	}
}

// age returns 0 if everything was read.
func (b *backlog) age(now time.Time) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()

	if len(b.marks) == 0 {
		return 0
	}
	return now.Sub(b.marks[0].at)
}
