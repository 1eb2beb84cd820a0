package disk

import (
	"errors"
	"fmt"
	"math"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
)

// ErrNoDescriptor is wrapped by errors of a process or a system that has no file
// descriptor left (EMFILE, ENFILE). That passes: nothing is wrong with the file.
var ErrNoDescriptor = errors.New("no file descriptor left; raise the limit (ulimit -n, or LimitNOFILE= in a systemd unit)")

const (
	// ownDescriptors are kept for everything else that needs one: listeners, locks, directories while
	// they are synced, the admin pages, and connections that wait to be admitted.
	ownDescriptors = 64
	// mostFileDescriptors is how many descriptors are kept for files at most.
	mostFileDescriptors = 1024
	// mostNodeDescriptors is how many descriptors are kept for connections of other nodes at most.
	mostNodeDescriptors = 256
	// openTimeout is how long opening a file waits for a descriptor. Operations on open files wait
	// as long as it takes: callers could not tell a sync that was refused from one that failed.
	openTimeout = 5 * time.Second
	forever     = math.MaxInt64
)

// Descriptors shares the file descriptors of a process between files and
// connections. Connections take what they need, up to a share that is kept for
// files. Files have the rest: when it is used up, the descriptor of one that nobody
// uses at the moment is closed, and its next use opens it again.
type Descriptors struct {
	total int // for files and connections together
	files int // of these, what connections leave to files
	nodes int // of the rest, what clients leave to other nodes

	connections atomic.Int64
	// refusedAt is when the system last had no descriptor for a file, although no idle one was left to close.
	refusedAt atomic.Pointer[time.Time]

	// epoch counts calls of SyncAll. A file notes the epoch of its last write, so that a successful
	// call tells which files it has made durable.
	epoch atomic.Uint64

	mu     sync.Mutex           // guards what follows, and the paths of files
	open   []*osFile            // files with a descriptor, in no order
	hand   int                  // index in open: where the search for an idle one goes on
	named  map[string][]*osFile // files in use, by their directory
	synced map[string]uint64    // by directory, the epoch below which everything written in it is durable
}

// NewDescriptors returns the descriptors that this process may have: its soft
// limit, which Go raises to the hard one when a process starts.
func NewDescriptors() *Descriptors { return newDescriptors(descriptorLimit()) }

func newDescriptors(limit int) *Descriptors {
	total := limit - min(ownDescriptors, limit/4)
	d := &Descriptors{
		total:  total,
		files:  min(total/4, mostFileDescriptors),
		nodes:  min(total/16, mostNodeDescriptors),
		named:  map[string][]*osFile{},
		synced: map[string]uint64{},
	}
	d.epoch.Store(1)
	return d
}

// Connect counts a connection of a client or of another node, or returns false if there is no descriptor for it.
func (d *Descriptors) Connect(node bool) bool {
	most := d.total - d.files
	if !node {
		most -= d.nodes
	}
	if int(d.connections.Add(1)) > most {
		d.connections.Add(-1)
		return false
	}
	for d.crowded() && d.closeIdle() {
	}
	return true
}

// Dialed counts a connection that this process has made to another node.
func (d *Descriptors) Dialed() { d.connections.Add(1) }

// Disconnect takes a connection off the count.
func (d *Descriptors) Disconnect() { d.connections.Add(-1) }

// Exhausted reports whether a file operation waits for a descriptor, or has just done so. To its caller, that looks like
// a disk that hangs. d may be nil.
func (d *Descriptors) Exhausted() bool {
	if d == nil {
		return false
	}

	at := d.refusedAt.Load()
	return at != nil && time.Since(*at) < openTimeout
}

// crowded reports whether files use all the descriptors that connections leave to them.
func (d *Descriptors) crowded() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.open) >= d.total-int(d.connections.Load())
}

// opening calls open, which needs a descriptor. If the process has none left, it closes
// that of an idle file, or waits, for at most maxWait.
func (d *Descriptors) opening(maxWait time.Duration, open func() error) error {
	var waited time.Duration
	delays := backoff.New(time.Millisecond, 100*time.Millisecond)
	for {
		pause := delays.Next()
		err := open()
		if !isOutOfDescriptors(err) {
			return err
		}
		if d.release() {
			continue
		}

		d.refusedAt.Store(new(time.Now()))
		if waited >= maxWait {
			return fmt.Errorf("%w: %w", err, ErrNoDescriptor)
		}
		time.Sleep(pause)
		waited += pause
	}
}

// release closes the descriptor of a file that nobody uses. If none of them is durable,
// it syncs one first: the system may forget about a failed write once the file is closed.
func (d *Descriptors) release() bool {
	for range 3 { // others may use or write the file again meanwhile
		if d.closeIdle() {
			return true
		}
		f := d.borrowDirty()
		if f == nil {
			return false
		}
		_ = f.sync() // the file keeps the error for its owner
		f.done()
	}
	return false
}

// closeIdle closes the descriptor of a durable file that nobody uses, preferably one that
// was not used lately. It returns false if there is none.
func (d *Descriptors) closeIdle() bool {
	d.mu.Lock()
	for range 2 * len(d.open) { // the first round forgets which were used lately
		if d.hand++; d.hand >= len(d.open) {
			d.hand = 0
		}
		f := d.open[d.hand]
		if f.recent.Swap(false) || f.unnamed || !d.durable(f) || !f.users.CompareAndSwap(0, parked) {
			continue
		}
		old := f.f
		d.remove(f)
		d.mu.Unlock()
		_ = old.Close() // what was written is durable
		return true
	}
	d.mu.Unlock()
	return false
}

// durable reports whether everything written to f is. mu is held.
func (d *Descriptors) durable(f *osFile) bool {
	wrote := f.wrote.Load()
	if wrote == 0 {
		return true
	}
	for dir, epoch := range d.synced {
		if wrote < epoch && strings.HasPrefix(f.path, dir) {
			return true
		}
	}
	return false
}

// borrowDirty returns a file that is open, not in use and not durable, as use does.
func (d *Descriptors) borrowDirty() *osFile {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, f := range d.open {
		if !f.unnamed && f.wrote.Load() != neverDurable && f.users.CompareAndSwap(0, 1) {
			return f
		}
	}
	return nil
}

// add notes that f has a descriptor.
func (d *Descriptors) add(f *osFile) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f.at = len(d.open)
	d.open = append(d.open, f)
}

// remove notes that f has none any more. mu is held.
func (d *Descriptors) remove(f *osFile) {
	last := len(d.open) - 1
	d.open[f.at] = d.open[last]
	d.open[f.at].at = f.at
	d.open[last] = nil
	d.open = d.open[:last]
}

// track notes the name of a file that was opened, so that it can be opened again.
func (d *Descriptors) track(f *osFile) {
	d.mu.Lock()
	defer d.mu.Unlock()
	dir := path.Dir(f.path)
	d.named[dir] = append(d.named[dir], f)
}

// forget forgets the name of f. mu is held.
func (d *Descriptors) forget(f *osFile) {
	dir := path.Dir(f.path)
	list := d.named[dir]
	for i, other := range list {
		if other == f {
			list[i] = list[len(list)-1]
			list[len(list)-1] = nil
			list = list[:len(list)-1]
			break
		}
	}
	if len(list) == 0 {
		delete(d.named, dir)
	} else {
		d.named[dir] = list
	}
}

// borrow returns the files in use that have a name, or that are in the directory with
// that name, though not in directories below it. They keep a descriptor until done.
func (d *Descriptors) borrow(name string) []*osFile {
	d.mu.Lock()
	list := append([]*osFile(nil), d.named[name]...)
	for _, f := range d.named[path.Dir(name)] {
		if f.path == name {
			list = append(list, f)
		}
	}
	d.mu.Unlock()
	borrowed := list[:0]
	for _, f := range list {
		if f.use() == nil {
			borrowed = append(borrowed, f)
		}
	}
	return borrowed
}

// rename calls rename, which renames from to to. Files in use follow. If one of them was
// replaced, it keeps its descriptor, because it no longer has a name.
func (d *Descriptors) rename(from, to string, rename func() error) error {
	from, to = path.Clean(from), path.Clean(to)
	moved, replaced := d.borrow(from), d.borrow(to)
	err := rename()
	d.mu.Lock()
	if err == nil {
		for _, f := range replaced {
			f.unnamed = true
		}
		for _, f := range moved {
			d.forget(f)
			f.path = to + f.path[len(from):]
			dir := path.Dir(f.path)
			d.named[dir] = append(d.named[dir], f)
		}
	}
	d.mu.Unlock()
	for _, f := range append(moved, replaced...) {
		f.done()
	}
	return err
}

// delete calls remove, which removes the file called name. Its users keep it.
func (d *Descriptors) delete(name string, remove func() error) error {
	removed := d.borrow(path.Clean(name))
	err := remove()
	d.mu.Lock()
	for _, f := range removed {
		f.unnamed = f.unnamed || err == nil
	}
	d.mu.Unlock()
	for _, f := range removed {
		f.done()
	}
	return err
}

// syncAll calls sync, which makes everything durable that was written below dir.
func (d *Descriptors) syncAll(dir string, sync func() error) error {
	epoch := d.epoch.Add(1)
	err := d.opening(forever, sync)
	if err == nil {
		dir = path.Clean(dir) + "/"
		d.mu.Lock()
		d.synced[dir] = max(d.synced[dir], epoch)
		d.mu.Unlock()
	}
	return err
}
