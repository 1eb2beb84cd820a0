package engine

import (
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/materialize"
)

// reportCacheTime is how long the views that are reported at about the same time share an answer of the brokers.
const reportCacheTime = time.Second

// ReportCache lets the reports of many views share their requests. The zero value is ready. It is safe for concurrent use.
type ReportCache struct {
	offsets recent[[]materialize.Offset] // by group
	spans   recent[[]records.Span]       // by list of topics
}

// recent has the answers of the last reportCacheTime.
type recent[T any] struct {
	mu      sync.Mutex // guards what follows
	answers map[string]func() (T, error)
	since   time.Time
}

func (r *recent[T]) get(key string, ask func() (T, error)) (T, error) {
	r.mu.Lock()
	if time.Since(r.since) > reportCacheTime {
		r.answers, r.since = map[string]func() (T, error){}, time.Now()
	}
	if r.answers[key] == nil {
		r.answers[key] = sync.OnceValues(ask)
	}
	answer := r.answers[key]
	r.mu.Unlock()

	return answer()
}
