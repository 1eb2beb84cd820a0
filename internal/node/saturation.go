package node

import (
	"context"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/protocol/saturation"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// A disk is the limit if it was saturated for more than half of saturationWindow. The window moves by saturationStep.
const (
	saturationWindow = time.Minute
	saturationStep   = 2 * cadence.Idle
)

// loadSource is what saturationMonitor needs of a log directory.
type loadSource interface {
	Path() string
	WALVolume() string
	Load() commitlog.Load
}

// saturationMonitor remembers the recent load of the log directories, to tell a lasting state from a burst.
type saturationMonitor struct {
	mu   sync.Mutex // guards dirs
	dirs []loadHistory
}

// loadHistory has the samples of a directory, the oldest first.
type loadHistory struct {
	dir     loadSource
	samples [saturationWindow/saturationStep + 1]loadSample
}

type loadSample struct {
	commitlog.Load
	at time.Time
}

func newSaturationMonitor[Dir loadSource](dirs []Dir) *saturationMonitor {
	m := &saturationMonitor{}
	for _, dir := range dirs {
		h := loadHistory{dir: dir}
		first := h.current()
		for i := range h.samples {
			h.samples[i] = first
		}
		m.dirs = append(m.dirs, h)
	}
	return m
}

// run takes samples until ctx ends.
func (m *saturationMonitor) run(ctx context.Context) error {
	timer := time.NewTimer(cadence.Until(saturationStep))
	defer timer.Stop()

	for {
		select {
		case <-timer.C:
			m.sample()
			timer.Reset(cadence.Until(saturationStep))
		case <-ctx.Done():
			return nil
		}
	}
}

func (m *saturationMonitor) sample() {
	m.mu.Lock()
	defer m.mu.Unlock()

	for i := range m.dirs {
		h := &m.dirs[i]
		last := copy(h.samples[:], h.samples[1:])
		h.samples[last] = h.current()
	}
}

// saturated returns the directories whose disks are the limit.
func (m *saturationMonitor) saturated() (found []saturation.Dir) {
	m.mu.Lock()
	defer m.mu.Unlock()

	for i := range m.dirs {
		h := &m.dirs[i]
		then, now := h.samples[0], h.current()

		// The time before the node's start counts as idle. Otherwise a short burst right after it would fill the window.
		elapsed := max(now.at.Sub(then.at), saturationWindow)
		held := now.Saturated - then.Saturated
		if held <= elapsed/2 {
			continue
		}

		path, volume := h.dir.Path(), h.dir.WALVolume()
		if volume != "" && now.WALSaturated-then.WALSaturated > held/2 {
			path = volume
		}

		appended := now.Appended - then.Appended
		found = append(found, saturation.Dir{
			Path:           path,
			Saturated:      fraction(held, elapsed),
			BytesPerSecond: int64(float64(appended) / elapsed.Seconds()),
			WrittenTwice:   fraction(now.Shared-then.Shared, appended),
			Synced:         fraction(now.CommitBytes-then.CommitBytes, appended),
			SeparateWAL:    volume != "",
		})
	}
	return found
}

func (h *loadHistory) current() loadSample { return loadSample{Load: h.dir.Load(), at: time.Now()} }

// fraction returns part/whole, and at most 1.
func fraction[N ~int64](part, whole N) float64 { return min(1, float64(part)/float64(max(whole, 1))) }
