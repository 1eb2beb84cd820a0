package disk

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"syscall"
	"time"
)

// chunk is the size of the pieces that a file's memory consists of; the first one may be smaller.
const chunk = 128 << 10

// RAM is a file system in memory, for data that need not outlive the process. It keeps
// one copy of every byte, and syncs cost nothing. Its free space is the memory that the
// process can still get. It is safe for concurrent use, and open files stay usable
// after they are removed.
type RAM struct {
	mu    sync.RWMutex // guards the tree and locks, not the files' bytes
	root  *ramNode
	locks map[string]bool
}

// ramNode is a file or a directory. A directory has entries, guarded by the disk's lock.
type ramNode struct {
	entries map[string]*ramNode // nil for a file

	mu       sync.RWMutex // guards what follows
	size     int64
	chunks   [][]byte // of chunk bytes each; nil is zeros; the first may be shorter than a chunk
	modified time.Time
}

// NewRAM returns an empty file system.
func NewRAM() *RAM {
	return &RAM{root: newRAMDir(), locks: map[string]bool{}}
}

// newRAMDir returns an empty directory.
func newRAMDir() *ramNode {
	return &ramNode{entries: map[string]*ramNode{}, modified: time.Now()}
}

// find returns what a path names; the disk's lock is held.
func (r *RAM) find(p string) (*ramNode, error) {
	n := r.root
	for _, part := range memClean(p) {
		if n = n.entries[part]; n == nil {
			return nil, &fs.PathError{Op: "open", Path: p, Err: fs.ErrNotExist}
		}
	}
	return n, nil
}

// parent returns the directory of p and p's last name; the disk's lock is held.
func (r *RAM) parent(p string) (*ramNode, string, error) {
	dir, err := r.find(path.Dir(path.Clean("/" + p)))
	if err != nil {
		return nil, "", err
	}
	if dir.entries == nil {
		return nil, "", &fs.PathError{Op: "open", Path: p, Err: syscall.ENOTDIR}
	}
	return dir, path.Base(p), nil
}

// Create is [FS].
func (r *RAM) Create(p string) (File, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	dir, name, err := r.parent(p)
	if err != nil {
		return nil, err
	}
	if dir.entries[name] != nil {
		return nil, &fs.PathError{Op: "create", Path: p, Err: fs.ErrExist}
	}
	n := &ramNode{modified: time.Now()}
	dir.entries[name] = n
	return &ramFile{r: r, n: n, name: p}, nil
}

// Open is [FS].
func (r *RAM) Open(p string) (File, error) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	n, err := r.find(p)
	if err != nil {
		return nil, err
	}
	if n.entries != nil {
		return nil, &fs.PathError{Op: "open", Path: p, Err: syscall.EISDIR}
	}
	return &ramFile{r: r, n: n, name: p}, nil
}

// Remove is [FS].
func (r *RAM) Remove(p string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	dir, name, err := r.parent(p)
	if err != nil {
		return err
	}
	switch n := dir.entries[name]; {
	case n == nil:
		return &fs.PathError{Op: "remove", Path: p, Err: fs.ErrNotExist}
	case len(n.entries) > 0:
		return &fs.PathError{Op: "remove", Path: p, Err: syscall.ENOTEMPTY}
	}
	delete(dir.entries, name)
	return nil
}

// Rename is [FS].
func (r *RAM) Rename(oldpath, newpath string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	from, oldname, err := r.parent(oldpath)
	if err != nil {
		return err
	}
	to, newname, err := r.parent(newpath)
	if err != nil {
		return err
	}
	n := from.entries[oldname]
	if n == nil {
		return &fs.PathError{Op: "rename", Path: oldpath, Err: fs.ErrNotExist}
	}
	if old := to.entries[newname]; old != nil && len(old.entries) > 0 {
		return &fs.PathError{Op: "rename", Path: newpath, Err: syscall.ENOTEMPTY}
	}
	delete(from.entries, oldname)
	to.entries[newname] = n
	return nil
}

// MkdirAll is [FS].
func (r *RAM) MkdirAll(p string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.root
	for _, part := range memClean(p) {
		next := n.entries[part]
		if next == nil {
			next = newRAMDir()
			n.entries[part] = next
		}
		if next.entries == nil {
			return &fs.PathError{Op: "mkdir", Path: p, Err: syscall.ENOTDIR}
		}
		n = next
	}
	return nil
}

// List is [FS].
func (r *RAM) List(p string) ([]fs.DirEntry, error) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	n, err := r.find(p)
	if err != nil {
		return nil, err
	}
	return listed(n.entries), nil
}

// Stat is [FS].
func (r *RAM) Stat(p string) (fs.FileInfo, error) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	n, err := r.find(p)
	if err != nil {
		return nil, err
	}
	return n.info(path.Base(p)), nil
}

// SyncDir is [FS]: there is nothing that could be lost and kept.
func (r *RAM) SyncDir(p string) error {
	_, err := r.Stat(p)
	return err
}

// SyncAll is [FS].
func (r *RAM) SyncAll(p string) error { return r.SyncDir(p) }

// CacheID is [FS]: it never changes.
func (r *RAM) CacheID(string) string { return "ram" }

// Free is [FS]. Space is memory: as much as this process may use, or as Go's memory limit
// allows. The collector would never rest once live data came close to that limit.
func (r *RAM) Free(string) (total, free int64, err error) {
	total, free, err = Memory()
	if limit := debug.SetMemoryLimit(-1); err == nil && limit < total { // -1 only asks
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(live)
		total, free = limit, min(free, max(0, limit-limit/8-int64(live[0].Value.Uint64())))
	}
	return total, free, err
}

// SectorSize is [FS].
func (r *RAM) SectorSize(string) int { return MinSectorSize }

// Lock is [FS]. Nobody outside this process can hold a lock here.
func (r *RAM) Lock(p string) (Unlocker, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.locks[p] {
		return nil, fmt.Errorf("%s is in use by another broker in this process; stop that broker, or give this one a memory disk of its own", p)
	}
	r.locks[p] = true
	return &ramLock{r, p}, nil
}

// ramLock is a lock on a directory.
type ramLock struct {
	r *RAM
	p string
}

// Unlock releases the lock.
func (l *ramLock) Unlock() error {
	l.r.mu.Lock()
	defer l.r.mu.Unlock()
	delete(l.r.locks, l.p)
	return nil
}

// info describes a file or directory.
func (n *ramNode) info(name string) fs.FileInfo {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return ramInfo{memInfo{name: name, size: n.size, dir: n.entries != nil}, n.modified}
}

// ramInfo is memInfo with the real time.
type ramInfo struct {
	memInfo
	modified time.Time
}

func (i ramInfo) ModTime() time.Time { return i.modified }

// room prepares the file for size bytes at off; the file's lock is held. Only memory that is written to is allocated.
func (n *ramNode) room(off, size int64) {
	end := off + size
	for int64(len(n.chunks))*chunk < end {
		n.chunks = append(n.chunks, nil)
	}
	for c := off / chunk; c*chunk < end; c++ {
		have := len(n.chunks[c])
		if have == chunk {
			continue
		}
		want := int64(chunk)
		if c == 0 { // most files stay small
			if want = min(end, chunk); int64(have) >= want {
				continue
			}
			want = min(max(want, int64(2*have), 512), chunk)
		}
		grown := make([]byte, want)
		copy(grown, n.chunks[c])
		n.chunks[c] = grown
	}
}

// write copies p to off, after room; the file's lock is held.
func (n *ramNode) write(p []byte, off int64) {
	for len(p) > 0 {
		k := copy(n.chunks[off/chunk][off%chunk:], p)
		p, off = p[k:], off+int64(k)
	}
	n.size = max(n.size, off)
}

// truncate sets the file's size; the file's lock is held. Bytes that are cut off read as zeros if the file grows again.
func (n *ramNode) truncate(size int64) {
	if size < n.size {
		keep := int((size + chunk - 1) / chunk)
		if keep < len(n.chunks) {
			clear(n.chunks[keep:])
			n.chunks = n.chunks[:keep]
		}
		if at := size % chunk; at != 0 && keep <= len(n.chunks) {
			if last := n.chunks[keep-1]; at < int64(len(last)) {
				clear(last[at:])
			}
		}
	}
	n.size = size
}

// ramFile is an open file.
type ramFile struct {
	r    *RAM
	n    *ramNode
	name string
	mu   sync.RWMutex // read-locked by every call, so that Close waits for them
	shut bool
}

// enter starts a call on the file; leave ends it.
func (f *ramFile) enter() error {
	f.mu.RLock()
	if f.shut {
		f.mu.RUnlock()
		return &fs.PathError{Op: "use", Path: f.name, Err: fs.ErrClosed}
	}
	return nil
}

// leave ends a call on the file.
func (f *ramFile) leave() { f.mu.RUnlock() }

func (f *ramFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.enter(); err != nil {
		return 0, err
	}
	defer f.leave()
	if off < 0 {
		return 0, &fs.PathError{Op: "read", Path: f.name, Err: errors.New("the offset is negative")}
	}
	n := f.n
	n.mu.RLock()
	defer n.mu.RUnlock()
	done := 0
	for done < len(p) && off < n.size {
		want := min(int64(len(p)-done), n.size-off, chunk-off%chunk)
		to := p[done : done+int(want)]
		var have int
		if c := off / chunk; c < int64(len(n.chunks)) && off%chunk < int64(len(n.chunks[c])) {
			have = copy(to, n.chunks[c][off%chunk:])
		}
		clear(to[have:])
		done, off = done+int(want), off+want
	}
	if done < len(p) {
		return done, io.EOF
	}
	return done, nil
}

func (f *ramFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.enter(); err != nil {
		return 0, err
	}
	defer f.leave()
	n := f.n
	n.mu.Lock()
	defer n.mu.Unlock()
	n.room(off, int64(len(p)))
	n.write(p, off)
	n.modified = time.Now()
	return len(p), nil
}

func (f *ramFile) WriteVecAt(pieces [][]byte, off int64) (int, error) {
	if err := f.enter(); err != nil {
		return 0, err
	}
	defer f.leave()
	all := 0
	for _, p := range pieces {
		all += len(p)
	}
	n := f.n
	n.mu.Lock()
	defer n.mu.Unlock()
	n.room(off, int64(all))
	for _, p := range pieces {
		n.write(p, off)
		off += int64(len(p))
	}
	n.modified = time.Now()
	return all, nil
}

func (f *ramFile) Truncate(size int64) error {
	if err := f.enter(); err != nil {
		return err
	}
	defer f.leave()
	f.n.mu.Lock()
	defer f.n.mu.Unlock()
	f.n.truncate(size)
	f.n.modified = time.Now()
	return nil
}

// Allocate is [File]. It reserves nothing, because memory cannot be reserved without writing to it.
func (f *ramFile) Allocate(int64, int64, bool) error {
	return fmt.Errorf("reserve space of %s in memory: %w", f.name, errors.ErrUnsupported)
}

func (f *ramFile) Sync() error {
	if err := f.enter(); err != nil {
		return err
	}
	f.leave()
	return nil
}

func (f *ramFile) Size() (int64, error) {
	if err := f.enter(); err != nil {
		return 0, err
	}
	defer f.leave()
	f.n.mu.RLock()
	defer f.n.mu.RUnlock()
	return f.n.size, nil
}

func (f *ramFile) Name() string { return f.name }

func (f *ramFile) Gone() bool {
	f.r.mu.RLock()
	defer f.r.mu.RUnlock()
	n, err := f.r.find(f.name)
	return err != nil || n != f.n
}

func (f *ramFile) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.shut {
		return &fs.PathError{Op: "close", Path: f.name, Err: fs.ErrClosed}
	}
	f.shut = true
	return nil
}
