package barrier

import (
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
)

// Member is a partition that a broker leads.
type Member struct {
	Replica *replica.Partition
	// Cut is nil if the partition could not be held, and Err then says why.
	Cut *replica.Cut
	Err error
	// Stable is the last stable offset at the cut.
	Stable int64
}

// Hold is a broker's part: it keeps the high watermarks of some partitions where they are. It is safe for concurrent use.
type Hold struct {
	// Members do not change after Begin.
	Members []Member

	mu    sync.Mutex // guards what follows
	began time.Time
	limit *time.Timer // nil once the partitions are thawed
	held  time.Duration
}

// Begin holds some partitions until Release, or for at most limit. The caller must call Close.
func Begin(partitions []*replica.Partition, limit time.Duration) *Hold {
	h := &Hold{Members: make([]Member, len(partitions)), began: time.Now()}
	for i, p := range partitions {
		cut, err := p.Freeze()
		h.Members[i] = Member{Replica: p, Cut: cut, Err: err}
		if err == nil {
			h.Members[i].Stable = p.LastStable()
		}
	}

	h.mu.Lock()
	defer h.mu.Unlock()

	h.limit = time.AfterFunc(min(limit, LongestHold), h.thaw)
	return h
}

// Release ends the hold, and reports whether every high watermark has stood still until now.
//
// It compares the offsets, because a frozen partition proves nothing: the limit or another coordinator's hold may have thawed it
// in between. A partition with a new leader epoch does not count here. The coordinator notices that in the metadata.
func (h *Hold) Release() (lasted bool) {
	lasted = true
	for _, m := range h.Members {
		if m.Cut == nil || m.Replica.HighWatermark() <= m.Cut.End {
			continue
		}
		if _, epoch := m.Replica.Leader(); epoch == m.Cut.LeaderEpoch {
			lasted = false
		}
	}

	h.thaw()
	return lasted
}

// Duration returns how long the partitions were held, once they no longer are.
func (h *Hold) Duration() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()

	return h.held
}

// Close ends the hold, and closes the members' cuts.
func (h *Hold) Close() {
	h.thaw()
	for _, m := range h.Members {
		if m.Cut != nil {
			m.Cut.Close()
		}
	}
}

func (h *Hold) thaw() {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.limit == nil {
		return
	}
	h.limit.Stop()
	h.limit = nil

	for _, m := range h.Members {
		if m.Cut != nil {
			m.Replica.Thaw()
		}
	}
	h.held = time.Since(h.began)
}
