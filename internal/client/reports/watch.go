package reports

import (
	"context"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client"
)

// Watch reads the reports for a caller that asks every few seconds. Instead of waiting for a heartbeat, it compares each
// reading with the one before. The zero value is ready to use, and safe for concurrent use.
type Watch struct {
	mu     sync.Mutex // guards the rest
	readAt time.Time  // when the previous reading began
	beats  map[key]beat
}

// beat is the latest heartbeat of an instance. Its other times are by the reader's clock.
type beat struct {
	written time.Time
	// It arrived between after and before. after is zero if there was no earlier reading.
	after, before time.Time
}

// Read is like the function of that name, but returns at once. If the clocks differ, an instance that is alive looks silent
// until a later call has seen its next heartbeat.
func (w *Watch) Read(ctx context.Context, cl *client.Client) ([]Report, error) {
	began := cl.Now()
	r, err := catchUp(ctx, cl)
	if r == nil {
		return nil, err
	}

	now := cl.Now()
	w.compare(r.reading, began, now)
	return r.reading.reports(now), nil
}

// compare marks the instances whose heartbeat is known to be new. The reading was made between began and now.
func (w *Watch) compare(s *reading, began, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()

	beats := make(map[key]beat, len(s.runs))
	for k, r := range s.runs {
		b, isKnown := w.beats[k]
		if !isKnown || !b.written.Equal(r.written) {
			b = beat{written: r.written, after: w.readAt, before: now}
		}
		beats[k] = b

		r.watched = now.Sub(b.after) <= silentAfter
		if !s.isOvertaken(r) && !r.isRecent(now) && now.Sub(b.before) < watchTime {
			s.hurried = true
		}
	}

	w.beats = beats
	w.readAt = began
}
