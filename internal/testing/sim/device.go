package sim

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
)

// device is a machine's disk as its node sees it: its syncs can be slow, hang, or lie. Only those are slow or hang that
// acknowledgements, votes and the node's own probes wait for. Everything else would happen with a lock held, and virtual
// time stands still while somebody waits for a lock. disk.Mem provides all other faults.
type device struct {
	disk.FS
	lies string // see Machine.Lies

	segmentsOpened atomic.Int64

	mu      sync.Mutex    // guards the fields below
	delay   time.Duration // of each sync
	release chan struct{} // not nil while the disk hangs
	below   string        // only paths with this prefix hang
	trap    *trap         // may be nil
}

// slow delays each sync; 0 ends it.
func (d *device) slow(delay time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.delay = delay
}

// hang lets all syncs wait until resume.
func (d *device) hang() { d.hangBelow("") }

// hangBelow is hang for the paths with a prefix.
func (d *device) hangBelow(prefix string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.below = prefix
	if d.release == nil {
		d.release = make(chan struct{})
	}
}

func (d *device) resume() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.release != nil {
		close(d.release)
		d.release = nil
	}
	if d.trap != nil {
		close(d.trap.removed)
		d.trap = nil
	}
}

// trap stops a node between two changes to the files of its quorum.
type trap struct {
	left    int           // changes that still pass
	sprung  chan struct{} // closed when a change is held back
	removed chan struct{} // closed by resume
}

// setTrap lets some changes to the files of the quorum pass, and holds back all later ones until resume. The channel is closed
// when the first is held back. The node may hold a lock then, so the caller must kill it before virtual time can advance.
func (d *device) setTrap(changes int) <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.trap = &trap{left: changes, sprung: make(chan struct{}), removed: make(chan struct{})}
	return d.trap.sprung
}

// beforeChange returns when a file may be changed.
func (d *device) beforeChange(path string) {
	if !strings.Contains(path, metadataDir) {
		return
	}
	d.mu.Lock()
	t := d.trap
	held := t != nil && t.left <= 0
	if t != nil {
		if t.left == 0 {
			close(t.sprung)
		}
		t.left--
	}
	d.mu.Unlock()
	if held {
		<-t.removed
	}
}

// metadataDir holds the files of the quorum, in the first log directory.
const metadataDir = "__cluster_metadata-0"

// awaited has parts of the names of files whose syncs can be slow.
var awaited = []string{"klamm.wal/", metadataDir, "write-probe"}

// wait returns when a file can be synced.
func (d *device) wait(path string) {
	if !slices.ContainsFunc(awaited, func(part string) bool { return strings.Contains(path, part) }) {
		return
	}
	d.mu.Lock()
	delay, release := d.delay, d.release
	if !strings.HasPrefix(path, d.below) {
		release = nil
	}
	d.mu.Unlock()
	if delay > 0 {
		time.Sleep(delay)
	}
	if release != nil {
		<-release
	}
}

// Create implements disk.FS.
func (d *device) Create(path string) (disk.File, error) {
	d.beforeChange(path)
	return d.file(d.FS.Create(path))
}

// Rename implements disk.FS.
func (d *device) Rename(from, to string) error {
	d.beforeChange(from)
	return d.FS.Rename(from, to)
}

// Remove implements disk.FS.
func (d *device) Remove(path string) error {
	d.beforeChange(path)
	return d.FS.Remove(path)
}

// SyncDir implements disk.FS.
func (d *device) SyncDir(path string) error {
	d.beforeChange(path)
	return d.FS.SyncDir(path)
}

// Open implements disk.FS.
func (d *device) Open(path string) (disk.File, error) {
	if strings.HasSuffix(path, ".log") {
		d.segmentsOpened.Add(1)
	}
	return d.file(d.FS.Open(path))
}

func (d *device) file(f disk.File, err error) (disk.File, error) {
	if err != nil {
		return nil, err
	}
	return deviceFile{f, d}, nil
}

type deviceFile struct {
	disk.File
	d *device
}

// WriteAt implements disk.File.
func (f deviceFile) WriteAt(p []byte, off int64) (int, error) {
	f.d.beforeChange(f.Name())
	return f.File.WriteAt(p, off)
}

// WriteVecAt implements disk.File.
func (f deviceFile) WriteVecAt(pieces [][]byte, off int64) (int, error) {
	f.d.beforeChange(f.Name())
	return f.File.WriteVecAt(pieces, off)
}

// Truncate implements disk.File.
func (f deviceFile) Truncate(size int64) error {
	f.d.beforeChange(f.Name())
	return f.File.Truncate(size)
}

// Sync implements disk.File.
func (f deviceFile) Sync() error {
	f.d.beforeChange(f.Name())
	f.d.wait(f.Name())
	if f.d.lies != "" && strings.Contains(f.Name(), f.d.lies) {
		return nil
	}
	return f.File.Sync()
}

// newDisk returns an empty disk. Every other one has sectors of 4 KiB. A torn write to the write-ahead log destroys its
// whole sector.
func newDisk(seed uint64) *disk.Mem {
	d := disk.NewMem(seed)
	d.SetSectors([...]int{512, 4096}[seed%2], func(path string) bool { return strings.Contains(path, "klamm.wal/") })
	return d
}
