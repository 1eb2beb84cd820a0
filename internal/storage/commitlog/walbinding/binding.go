// Package walbinding ties a write-ahead log to its log directory. It knows where that log is, what its entries look like, and
// whether a start has all of them.
//
// The log is in the log directory, or on another volume. There it can disappear while the directory stays. One rule keeps
// that from going unnoticed: meta.properties names the log from before its first commit until all its entries are durable
// in the segments.
//
// A directory calls [New], [Binding.FindPrevious] before it changes anything, [Binding.ReadPrevious] and [Binding.Retire]
// if it has to recover its logs, and [Binding.Start]. A clean stop calls [Binding.Remove], and every stop [Binding.Close].
// docs/reference/format/write-ahead-log.md has the formats.
package walbinding

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
	"github.com/klamm/klamm/internal/storage/wal"
)

// maxInDir is the maximum size of a log in the log directory, which it reaches only with more than a hundred busy logs. Each of
// those needs an fsync whenever half of that size has been written, and recovery reads about as much.
const maxInDir = 256 << 20

// Options configure a Binding.
type Options struct {
	// DirectoryID and NodeID say whose log directory it is.
	DirectoryID [16]byte
	NodeID      int32
	// DiskBytes is the size of its disk, or 0 if that is unknown.
	DiskBytes int64
	// Device is the scheduler of that disk, and Devices has the one of VolumeDir.
	Device  *iosched.Device
	Devices *iosched.Devices

	// VolumeDir is a directory on another volume for the log; empty means the log directory.
	VolumeDir string
	// Sharers is how many log directories have the same VolumeDir; 0 means 1.
	Sharers int
	// FileBytes is the size of the log's files, of which it then has three; 0 means that they grow with the load.
	FileBytes int64
	// ReplayOnly creates no new log in VolumeDir.
	ReplayOnly bool
	// WithoutWAL reports whether the directory may open although the separate log with that id is lost; nil means no.
	WithoutWAL func(id string) bool

	// Log has the callbacks of the log. New adds its sizes, its device and Fail.
	Log wal.Options
	// Store keeps the record.
	Store RecordStore
	// SyncSegments makes all entries of the log durable in the segments, after its volume has failed. The function that it returns
	// tells the logs. It is called once the next start no longer needs the volume, because they acknowledge records then.
	SyncSegments func() (tell func(), err error)
	// Fail stops the log directory and returns the error for the caller, and Err returns why it has stopped, or nil.
	Fail func(error) error
	Err  func() error

	// Logger logs what happens to the log, and AbandonedGauge is 1 while Abandoned returns an error.
	Logger         *slog.Logger
	AbandonedGauge prometheus.Gauge

	Bugs Bugs
}

// Bugs are faults that tests switch on, to check that the crash suite finds them.
type Bugs struct{ NoRecord, NoCommitRecord, LostAsEmpty, AbandonUnrecorded, KeepGone bool }

// Binding ties one write-ahead log to one log directory. After Start it is safe for concurrent use.
type Binding struct {
	fs  disk.FS
	dir string
	opt Options
	// log is the same for the whole life of the directory, also if it leaves its volume.
	log *wal.Log
	// separateDevice returns the scheduler of Options.VolumeDir. It is only called once that exists.
	separateDevice func() *iosched.Device

	// home is the directory of a separate log: of the previous one until Start, and then of this one. It does not change afterwards.
	home string
	// abandoned is why the log is not in Options.VolumeDir, or nil. Once set, it stays until the next start.
	abandoned atomic.Pointer[error]
	// generations keeps the entries of deleted logs from their successors.
	generations generations

	turn disk.Turn // guards the rest, and is held across fsyncs
	// record is what Options.Store has. While its ID is set, the segments may lack acknowledged records that home has.
	record Record
	// previous is the separate log that a crash has left, until Retire, or nil.
	previous *wal.Old
	// commits is open only while the log is in home.
	commits commitSlots
	// lock locks home, or nil.
	lock disk.Unlocker
	// onlyLog says that CheckOnlyLog has found no log that was set aside.
	onlyLog bool
}

// New returns the binding of a log directory whose store has that record. It changes nothing on the disk.
func New(f disk.FS, dir string, record Record, o Options) *Binding {
	b := &Binding{fs: f, dir: dir, opt: o, turn: disk.NewTurn(), record: record}
	b.separateDevice = sync.OnceValue(func() *iosched.Device { return o.Devices.Get(disk.DeviceOf(f, o.VolumeDir)) })

	log := o.Log
	log.FirstFile, log.LastFile = o.FileBytes, o.FileBytes
	log.Device = b.Device
	log.Fail = func(err error) { _ = o.Fail(err) }

	switch _, inMemory := f.(*disk.RAM); {
	case inMemory: // an fsync costs nothing there, so the log gets no room
	case o.FileBytes > 0:
		log.MaxBytes = 3 * o.FileBytes
	default:
		log.MaxBytes = min(maxInDir, o.DiskBytes/16)
	}

	b.log = wal.New(f, dir, log)
	return b
}

// Log returns the write-ahead log.
func (b *Binding) Log() *wal.Log { return b.log }

// Device returns the scheduler of the device that has the log now.
func (b *Binding) Device() *iosched.Device {
	if b.log != nil && b.log.OnVolume() {
		return b.separateDevice()
	}
	return b.opt.Device
}

// Close closes the log, and unlocks its home.
func (b *Binding) Close() {
	b.log.Close()
	b.dropUnused()
	b.closeHome()
}
