package commitlog

import (
	"encoding/json"
	"path"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
)

// scrubFile has a log directory's scrubState as JSON.
const scrubFile = "klamm.scrub"

const (
	scrubVersion = 1
	// repairWindow is for how long repairs are remembered, and maxRepairs how many of them.
	repairWindow = 7 * 24 * time.Hour
	maxRepairs   = 1000
)

// scrubState is what a Scrubber remembers across restarts. All times are by the wall clock.
type scrubState struct {
	Version int `json:"version"`
	// Checked is when the latest complete pass began, or zero.
	Checked time.Time `json:"checked,omitzero"`
	// Began is when the pass under way began, or zero. It continues in Log at Offset.
	Began  time.Time `json:"began,omitzero"`
	Log    string    `json:"log,omitempty"`
	Offset int64     `json:"offset,omitempty"`
	// Repairs are the times of the latest repairs. The slice is replaced, and never changed.
	Repairs []time.Time `json:"repairs,omitempty"`

	changed bool // since it was stored
}

// loadScrubState returns the state of a log directory. One that cannot be read counts as never scrubbed.
func loadScrubState(fsys disk.FS, dir string) scrubState {
	var state scrubState
	text, err := disk.ReadFile(fsys, path.Join(dir, scrubFile), 1<<20)
	if err != nil || json.Unmarshal(text, &state) != nil || state.Version != scrubVersion {
		return scrubState{Version: scrubVersion}
	}
	return state
}

func (s *scrubState) store(fsys disk.FS, dir string) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return disk.ReplaceFile(fsys, path.Join(dir, scrubFile), text)
}

func (s *scrubState) begin(now time.Time) {
	s.Began = now
	s.advance("", 0)
}

func (s *scrubState) advance(log string, offset int64) {
	s.Log, s.Offset = log, offset
	s.changed = true
}

func (s *scrubState) finish() {
	s.Checked, s.Began = s.Began, time.Time{}
	s.advance("", 0)
}

func (s *scrubState) addRepair(now time.Time) {
	repairs := append(s.recentRepairs(now), now)
	s.Repairs = repairs[max(0, len(repairs)-maxRepairs):]
	s.changed = true
}

// recentRepairs returns a copy of the repairs within repairWindow.
func (s *scrubState) recentRepairs(now time.Time) []time.Time {
	return slices.DeleteFunc(slices.Clone(s.Repairs), func(t time.Time) bool { return now.Sub(t) > repairWindow })
}
