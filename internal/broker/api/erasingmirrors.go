package api

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/protocol/erasing"
)

// maxErasingMirrors is how many mirrors a broker remembers. The one that was silent longest goes first.
const maxErasingMirrors = 100

// erasingMirrors are the mirrors in other clusters that have asked this broker for erasures. Nothing else in a cluster knows of
// them, and they ask every second, so this is soft state. The zero value is ready, and safe for concurrent use.
type erasingMirrors struct {
	mu   sync.Mutex
	byID map[string]seenMirror
}

type seenMirror struct {
	erasing.Mirror
	at time.Time
}

func (ms *erasingMirrors) note(m erasing.Mirror, now time.Time) {
	const maxName = 256
	if len(m.Name) > maxName || len(m.ID) > maxName {
		return
	}

	ms.mu.Lock()
	defer ms.mu.Unlock()
	if ms.byID == nil {
		ms.byID = map[string]seenMirror{}
	}

	// An instance that has just started has applied nothing yet, by its own account.
	m.Applied = max(m.Applied, ms.byID[m.ID].Applied)
	ms.byID[m.ID] = seenMirror{m, now}

	if len(ms.byID) > maxErasingMirrors {
		oldest := slices.MinFunc(slices.Collect(maps.Values(ms.byID)), func(a, b seenMirror) int { return a.at.Compare(b.at) })
		delete(ms.byID, oldest.ID)
	}
}

func (ms *erasingMirrors) list(now time.Time) (all []erasing.Mirror) {
	ms.mu.Lock()
	defer ms.mu.Unlock()

	maps.DeleteFunc(ms.byID, func(_ string, m seenMirror) bool { return now.Sub(m.at) > erasing.KeepDone })
	for _, m := range ms.byID {
		m.SilentMs = now.Sub(m.at).Milliseconds()
		all = append(all, m.Mirror)
	}
	return all
}
