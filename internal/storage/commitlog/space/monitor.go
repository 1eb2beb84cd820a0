// Package space watches the free space of a log directory. It decides when appends are refused, keeps the ballast that lets small
// files be written on a full disk, and removes deleted files when their delay has passed or their space is needed.
package space

import (
	"fmt"
	"log/slog"
	"path"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/storage/disk"
)

// BallastFile is the name of the ballast in its log directory.
const BallastFile = "klamm.ballast"

const (
	// unknownSize stands for the size and the free space of a file system that reports neither.
	unknownSize = 1 << 60
	// roomForDeleted is how often the minimum of free space has to be free while deleted topics are kept.
	roomForDeleted = 16
)

// Options configure a Monitor.
type Options struct {
	// MinFree is how many bytes must be free for appends to be accepted; 0 means 64 MiB, or 1 % of a smaller disk; negative means
	// any.
	MinFree int64
	// BallastBytes is the size of the ballast; 0 means no file.
	BallastBytes int64
	// Logger logs when the disk fills up and when it has space again, and FullGauge is 1 in between.
	Logger    *slog.Logger
	FullGauge prometheus.Gauge
}

// Monitor watches the disk of one log directory. It is safe for concurrent use, and has no goroutine: its owner calls Check and
// RemoveDue about every second.
type Monitor struct {
	fs  disk.FS
	dir string
	opt Options // with the default of MinFree filled in

	// full is set when a write has failed for lack of space, or less than MinFree is free. It stays set until there is also room
	// for a new ballast.
	full atomic.Bool
	// ballast is set only if the file exists. The last process may have left one that it does not know of yet.
	ballast atomic.Bool

	mu sync.Mutex // guards deleted, and is never held across I/O
	// deleted are files and directories that nothing refers to any more, so they may be removed before their time.
	deleted []deletedPath
	// stuck are those that could not be removed.
	stuck []deletedPath
}

// NewMonitor returns the monitor of a directory. It changes nothing on the disk.
func NewMonitor(f disk.FS, dir string, o Options) (*Monitor, error) {
	m := &Monitor{fs: f, dir: dir, opt: o}
	if o.MinFree != 0 {
		return m, nil
	}

	total, _, err := m.measure()
	if err != nil {
		return nil, err
	}
	m.opt.MinFree = min(64<<20, total/100)
	return m, nil
}

// Full reports whether appends are refused.
func (m *Monitor) Full() bool { return m.full.Load() }

// SetFull refuses appends until there is space.
func (m *Monitor) SetFull(cause error) {
	if !m.full.Swap(true) {
		m.opt.FullGauge.Set(1)
		m.opt.Logger.Error("the disk is full; appends are refused until there is space",
			"event", "disk_full", "directory", m.dir, "floor_bytes", m.opt.MinFree, "err", cause)
	}
}

// ClearFull accepts appends again.
func (m *Monitor) ClearFull() {
	m.full.Store(false)
	m.opt.FullGauge.Set(0)
}

// Check refuses appends when there is too little free space, accepts them again when there is enough, and keeps the ballast.
// A full disk first gets back the space of deleted files, whatever their delay.
func (m *Monitor) Check() {
	_, free, err := m.measure()
	if err == nil && (m.Full() || m.tooLittle(free)) && m.HasDeleted() {
		_ = m.RemoveAll() // it is logged
		_, free, err = m.measure()
	}
	if err != nil {
		return
	}

	if m.tooLittle(free) {
		m.SetFull(fmt.Errorf("%d bytes are free", free))
		return
	}
	if m.Full() {
		if free <= m.opt.MinFree+m.opt.BallastBytes {
			return
		}

		m.ClearFull()
		m.opt.Logger.Info("the disk has space again; appends are accepted",
			"event", "disk_room_again", "directory", m.dir, "free_bytes", free)
	}

	if m.opt.BallastBytes > 0 && !m.ballast.Load() && free > m.reserved() {
		m.createBallast()
	}
}

// MakeRoomToStart removes the ballast if the disk is so full that the small files of a start may not fit. Appends are refused
// until Check finds space for more than a new ballast.
func (m *Monitor) MakeRoomToStart() {
	if _, free, err := m.measure(); err == nil && free < m.opt.BallastBytes {
		m.UseBallast(fmt.Errorf("%d bytes are free", free)) // if it does not exist, the start has to fit
	}
}

// UseBallast is SetFull followed by RemoveBallast.
func (m *Monitor) UseBallast(cause error) bool {
	m.SetFull(cause)
	return m.RemoveBallast()
}

// RemoveBallast frees the space of the ballast, and reports whether there was one.
func (m *Monitor) RemoveBallast() bool {
	err := m.fs.Remove(path.Join(m.dir, BallastFile))
	m.ballast.Store(false)
	return err == nil
}

// Size returns the size of the disk in bytes.
func (m *Monitor) Size() (int64, error) {
	total, _, err := m.measure()
	return total, err
}

// Spare returns how many bytes may go to files that can be done without, such as a cleaner's copy. It may be negative.
func (m *Monitor) Spare() (int64, error) {
	_, free, err := m.measure()
	return free - m.reserved(), err
}

// HasSpare reports whether appends are accepted, and more than n bytes are spare.
func (m *Monitor) HasSpare(n int64) bool {
	spare, err := m.Spare()
	return err == nil && !m.Full() && spare > n
}

// Short returns how many bytes should be free and are not, so that deleted topics have to go before appends are refused.
func (m *Monitor) Short() int64 {
	_, free, err := m.measure()
	if err != nil || m.opt.MinFree <= 0 {
		return 0
	}
	return max(0, roomForDeleted*m.opt.MinFree-free)
}

// measure returns the size of the disk and its free space in bytes. A file system that reports no size, such as ramfs, always has
// room. Only a failed write shows that it is full.
func (m *Monitor) measure() (total, free int64, err error) {
	total, free, err = m.fs.Free(m.dir)
	if err == nil && total == 0 {
		return unknownSize, unknownSize, nil
	}
	return total, free, err
}

func (m *Monitor) tooLittle(free int64) bool { return m.opt.MinFree > 0 && free < m.opt.MinFree }

// reserved returns the free space that only appends may use.
func (m *Monitor) reserved() int64 { return m.opt.MinFree + 2*m.opt.BallastBytes }
