package disk

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"math/rand/v2"
	"path"
	"sort"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// ErrPowerOff is returned by every call while the power of a memory disk is off, and
// forever by files that were open before a crash.
var ErrPowerOff = errors.New("the memory disk has lost power")

// ErrIO is the I/O error that a memory disk can inject.
var ErrIO error = syscall.EIO

// Op is a kind of call that [Mem.Fail] can make fail.
type Op string

// The kinds of calls that can be made to fail.
const (
	OpRead  Op = "read"
	OpWrite Op = "write"
	OpSync  Op = "sync"
)

// Mem is a disk in memory that can lose power. Bytes that were written but not synced
// are in dirty sectors, of 512 bytes by default, and Crash decides at random which of them
// survive. Of the changes to a directory that were not synced, the first ones survive,
// up to a random point. It is safe for concurrent use.
type Mem struct {
	mu       sync.Mutex
	rng      *rand.Rand
	root     *memNode
	epoch    int // counts crashes: files opened before the last one are dead
	off      bool
	ops      int64 // calls that changed something
	offAfter int64 // power goes off at this call; 0 = never
	capacity int64 // bytes of files; 0 = no limit
	used     int64
	locks    map[string]bool
	fail     func(op Op, path string) error
	watch    func(clone func(seed uint64) *Mem)
	delay    func(kind SyncKind) // see DelaySyncs; may be nil
	now      int64
	sector   int64                  // bytes that are written completely or not at all, unless a write is torn
	fragile  func(path string) bool // see SetSectors; may be nil
}

// memNode is a file or a directory.
type memNode struct {
	dir bool
	// Directories: the visible entries, the durable ones, and the changes between the two.
	entries map[string]*memNode
	durable map[string]*memNode
	pending []memOp
	// Files: the visible bytes, the durable ones, and the sectors that differ.
	data     []byte
	disk     []byte
	dirty    map[int64]struct{}
	resized  bool // the size changed since the last sync
	fragile  bool // a torn write destroys its whole sector
	modified int64
}

// memOp is one change of a directory: it removes from and adds to.
type memOp struct {
	from, to string
	node     *memNode
}

// NewMem returns an empty disk. Everything random about it follows from seed.
func NewMem(seed uint64) *Mem {
	return &Mem{
		rng:    rand.New(rand.NewPCG(seed, 0x6b6c616d6d)),
		root:   newMemDir(),
		locks:  map[string]bool{},
		sector: MinSectorSize,
	}
}

func newMemDir() *memNode {
	return &memNode{dir: true, entries: map[string]*memNode{}, durable: map[string]*memNode{}}
}

// SetSectors sets the physical sector size of an empty disk. In the files for which fragile is true, a torn write
// destroys its whole sector, including bytes that were durable. In other files it only stops early. fragile may be nil.
func (m *Mem) SetSectors(bytes int, fragile func(path string) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sector = int64(bytes)
	m.fragile = fragile
}

// SectorSize is [FS].
func (m *Mem) SectorSize(string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return int(m.sector)
}

// SyncKind says what a sync makes durable.
type SyncKind int

// The kinds of syncs.
const (
	SyncOfFile SyncKind = iota
	SyncOfDir
	SyncOfAll
)

// DelaySyncs has each sync call wait first, without a lock. Clones do not inherit it.
func (m *Mem) DelaySyncs(wait func(kind SyncKind)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.delay = wait
}

func (m *Mem) waitToSync(kind SyncKind) {
	m.mu.Lock()
	wait := m.delay
	m.mu.Unlock()

	if wait != nil {
		wait(kind)
	}
}

// SetCapacity limits the size of all files together; 0 removes the limit. Writes
// beyond it are cut short and fail with ErrFull.
func (m *Mem) SetCapacity(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.capacity = bytes
}

// Fail sets a function that is called before each read, write and sync, and whose
// error that call returns; nil removes it. As on Linux, a sync that fails marks the
// pages clean: they can be read until the next crash, but never become durable.
func (m *Mem) Fail(f func(op Op, path string) error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fail = f
}

// OnChange sets a function that is called before each call that changes something,
// while the disk is locked. It may make clones with the function that it gets, and
// must not use the disk itself. nil removes it.
func (m *Mem) OnChange(f func(clone func(seed uint64) *Mem)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.watch = f
}

// Ops returns how many calls have changed something.
func (m *Mem) Ops() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ops
}

// PowerOffAfter turns the power off at the n-th call from now that changes something.
// That call and all later ones return ErrPowerOff, although a part of its write may
// have reached the disk. 0 cancels it.
func (m *Mem) PowerOffAfter(n int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.offAfter = 0
	if n > 0 {
		m.offAfter = m.ops + n
	}
}

// Crash turns the power off and on again. Changes that were not durable survive at
// random. Open files, locks and injected faults are gone.
func (m *Mem) Crash() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.epoch++
	m.off, m.offAfter, m.fail = false, 0, nil
	m.locks = map[string]bool{}
	chance := []float64{0, .5, 1}[m.rng.IntN(3)]
	m.used = 0
	m.crash(m.root, chance, map[*memNode]bool{})
}

// Clone returns a copy of the disk, including what is not durable, so that a test can
// try several crashes at the same point. Open files belong to the original.
func (m *Mem) Clone(seed uint64) *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.clone(seed)
}

// Move returns a disk with everything that is on this one, durable or not. This one has lost power for good. It is
// for a process that ends without warning while its machine goes on: the process can do nothing more to its files.
func (m *Mem) Move(seed uint64) *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	to := NewMem(seed)
	to.capacity, to.used, to.now, to.epoch = m.capacity, m.used, m.now, m.epoch
	to.sector, to.fragile = m.sector, m.fragile
	to.root, m.root = m.root, newMemDir()
	m.off = true
	return to
}

func (m *Mem) clone(seed uint64) *Mem {
	c := NewMem(seed)
	c.capacity, c.used, c.now, c.epoch = m.capacity, m.used, m.now, m.epoch
	c.sector, c.fragile = m.sector, m.fragile
	c.root = m.root.clone(map[*memNode]*memNode{})
	return c
}

func (n *memNode) clone(seen map[*memNode]*memNode) *memNode {
	if n == nil {
		return nil
	}
	if c := seen[n]; c != nil {
		return c
	}
	c := &memNode{dir: n.dir, resized: n.resized, fragile: n.fragile, modified: n.modified}
	seen[n] = c
	if n.dir {
		c.entries = make(map[string]*memNode, len(n.entries))
		c.durable = make(map[string]*memNode, len(n.durable))
		for k, v := range n.entries {
			c.entries[k] = v.clone(seen)
		}
		for k, v := range n.durable {
			c.durable[k] = v.clone(seen)
		}
		for _, op := range n.pending {
			c.pending = append(c.pending, memOp{op.from, op.to, op.node.clone(seen)})
		}
		return c
	}
	c.data = append([]byte(nil), n.data...)
	c.disk = append([]byte(nil), n.disk...)
	if len(n.dirty) > 0 {
		c.dirty = make(map[int64]struct{}, len(n.dirty))
		for k := range n.dirty {
			c.dirty[k] = struct{}{}
		}
	}
	return c
}

func (m *Mem) crash(n *memNode, chance float64, seen map[*memNode]bool) {
	if seen[n] {
		return
	}
	seen[n] = true
	if !n.dir {
		m.crashFile(n, chance)
		m.used += int64(len(n.data))
		return
	}
	keep := len(n.pending)
	switch chance {
	case 0:
		keep = 0
	case .5:
		keep = m.rng.IntN(len(n.pending) + 1)
	}
	for _, op := range n.pending[:keep] {
		op.apply(n.durable)
	}
	n.pending = nil
	n.entries = make(map[string]*memNode, len(n.durable))
	names := make([]string, 0, len(n.durable))
	for name := range n.durable {
		names = append(names, name)
	}
	sort.Strings(names) // so that a seed always draws the same chances
	for _, name := range names {
		n.entries[name] = n.durable[name]
		m.crash(n.durable[name], chance, seen)
	}
}

func (m *Mem) crashFile(n *memNode, chance float64) {
	out := append([]byte(nil), n.disk...)
	size := int64(len(n.disk))
	if n.resized && (chance == 1 || chance == .5 && m.rng.IntN(2) == 0) {
		size = int64(len(n.data))
	}
	if size > int64(len(out)) {
		out = append(out, make([]byte, size-int64(len(out)))...)
	}
	sectors := make([]int64, 0, len(n.dirty))
	for s := range n.dirty {
		sectors = append(sectors, s)
	}
	sort.Slice(sectors, func(i, j int) bool { return sectors[i] < sectors[j] })
	for _, s := range sectors {
		if chance == 0 || chance == .5 && m.rng.IntN(2) == 0 {
			continue
		}
		from := s * m.sector
		to := min(from+m.sector, int64(len(n.data)))
		torn := chance != 1 && m.rng.IntN(4) == 0
		if torn && !n.fragile {
			to = min(to, from+m.rng.Int64N(m.sector))
		}
		if to <= from {
			continue
		}
		if to > int64(len(out)) {
			out = append(out, make([]byte, to-int64(len(out)))...)
		}
		copy(out[from:to], n.data[from:to])
		if torn && n.fragile {
			m.destroy(out[from:to])
		}
		size = max(size, to)
	}
	n.disk = out[:size]
	n.data = append([]byte(nil), n.disk...)
	n.dirty, n.resized = nil, false
}

// destroy fills a sector with zeros or with garbage.
func (m *Mem) destroy(sector []byte) {
	if m.rng.IntN(2) == 0 {
		clear(sector)
		return
	}
	for i := range sector {
		sector[i] = byte(m.rng.Uint32())
	}
}

func (op memOp) apply(entries map[string]*memNode) {
	if op.from != "" {
		delete(entries, op.from)
	}
	if op.to != "" {
		entries[op.to] = op.node
	}
}

// change counts a call that changes something, and fails if the power is off.
func (m *Mem) change() error {
	if m.off {
		return ErrPowerOff
	}
	if m.watch != nil {
		m.watch(m.clone)
	}
	m.ops++
	m.now++
	if m.offAfter != 0 && m.ops >= m.offAfter {
		m.off = true
		return ErrPowerOff
	}
	return nil
}

func (m *Mem) fault(op Op, name string) error {
	if m.fail == nil {
		return nil
	}
	if err := m.fail(op, name); err != nil {
		return &fs.PathError{Op: string(op), Path: name, Err: err}
	}
	return nil
}

func memClean(p string) []string {
	p = strings.Trim(path.Clean("/"+p), "/")
	if p == "" {
		return nil
	}
	return strings.Split(p, "/")
}

func (m *Mem) find(p string) (*memNode, error) {
	n := m.root
	for _, part := range memClean(p) {
		if !n.dir || n.entries[part] == nil {
			return nil, &fs.PathError{Op: "open", Path: p, Err: fs.ErrNotExist}
		}
		n = n.entries[part]
	}
	return n, nil
}

// parent returns the directory of p and p's last name.
func (m *Mem) parent(p string) (*memNode, string, error) {
	dir, err := m.find(path.Dir(p))
	if err != nil {
		return nil, "", err
	}
	if !dir.dir {
		return nil, "", &fs.PathError{Op: "open", Path: p, Err: syscall.ENOTDIR}
	}
	return dir, path.Base(p), nil
}

func (n *memNode) do(op memOp) {
	op.apply(n.entries)
	n.pending = append(n.pending, op)
}

// Create is [FS].
func (m *Mem) Create(p string) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.change(); err != nil {
		return nil, err
	}
	dir, name, err := m.parent(p)
	if err != nil {
		return nil, err
	}
	if dir.entries[name] != nil {
		return nil, &fs.PathError{Op: "create", Path: p, Err: fs.ErrExist}
	}
	n := &memNode{modified: m.now}
	dir.do(memOp{to: name, node: n})
	return &memFile{m: m, n: n, name: p, epoch: m.epoch}, nil
}

// Open is [FS].
func (m *Mem) Open(p string) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.off {
		return nil, ErrPowerOff
	}
	if p == "" { // as in an operating system, that is not the current directory
		return nil, &fs.PathError{Op: "open", Path: p, Err: fs.ErrNotExist}
	}
	n, err := m.find(p)
	if err != nil {
		return nil, err
	}
	if n.dir {
		return nil, &fs.PathError{Op: "open", Path: p, Err: syscall.EISDIR}
	}
	return &memFile{m: m, n: n, name: p, epoch: m.epoch}, nil
}

// Remove is [FS].
func (m *Mem) Remove(p string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.change(); err != nil {
		return err
	}
	dir, name, err := m.parent(p)
	if err != nil {
		return err
	}
	n := dir.entries[name]
	if n == nil {
		return &fs.PathError{Op: "remove", Path: p, Err: fs.ErrNotExist}
	}
	if n.dir && len(n.entries) > 0 {
		return &fs.PathError{Op: "remove", Path: p, Err: syscall.ENOTEMPTY}
	}
	dir.do(memOp{from: name})
	m.used -= int64(len(n.data))
	return nil
}

// Rename is [FS]; both paths must be in the same directory.
func (m *Mem) Rename(oldpath, newpath string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.change(); err != nil {
		return err
	}
	from, oldname, err := m.parent(oldpath)
	if err != nil {
		return err
	}
	to, newname, err := m.parent(newpath)
	if err != nil {
		return err
	}
	if from != to {
		return &fs.PathError{Op: "rename", Path: oldpath, Err: fmt.Errorf("the memory disk renames within one directory only: %w", errors.ErrUnsupported)}
	}
	n := from.entries[oldname]
	if n == nil {
		return &fs.PathError{Op: "rename", Path: oldpath, Err: fs.ErrNotExist}
	}
	if old := to.entries[newname]; old != nil && old != n {
		m.used -= int64(len(old.data))
	}
	from.do(memOp{from: oldname, to: newname, node: n})
	return nil
}

// MkdirAll is [FS].
func (m *Mem) MkdirAll(p string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.change(); err != nil {
		return err
	}
	n := m.root
	for _, part := range memClean(p) {
		next := n.entries[part]
		if next == nil {
			next = newMemDir()
			n.do(memOp{to: part, node: next})
		}
		if !next.dir {
			return &fs.PathError{Op: "mkdir", Path: p, Err: syscall.ENOTDIR}
		}
		n = next
	}
	return nil
}

// List is [FS].
func (m *Mem) List(p string) ([]fs.DirEntry, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.off {
		return nil, ErrPowerOff
	}
	n, err := m.find(p)
	if err != nil {
		return nil, err
	}
	return listed(n.entries), nil
}

// listed returns the entries of a directory, sorted by name.
func listed[N interface{ info(name string) fs.FileInfo }](entries map[string]N) []fs.DirEntry {
	list := make([]fs.DirEntry, 0, len(entries))
	for name, e := range entries {
		list = append(list, fs.FileInfoToDirEntry(e.info(name)))
	}
	sort.Slice(list, func(i, j int) bool { return list[i].Name() < list[j].Name() })
	return list
}

// Stat is [FS].
func (m *Mem) Stat(p string) (fs.FileInfo, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.off {
		return nil, ErrPowerOff
	}
	n, err := m.find(p)
	if err != nil {
		return nil, err
	}
	return n.info(path.Base(p)), nil
}

// SyncDir is [FS].
func (m *Mem) SyncDir(p string) error {
	m.waitToSync(SyncOfDir)
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.change(); err != nil {
		return err
	}
	n, err := m.find(p)
	if err != nil {
		return err
	}
	if err := m.fault(OpSync, p); err != nil {
		return err
	}
	n.syncDir()
	return nil
}

func (n *memNode) syncDir() {
	for _, op := range n.pending {
		op.apply(n.durable)
	}
	n.pending = nil
}

// SyncAll is [FS].
func (m *Mem) SyncAll(p string) error {
	m.waitToSync(SyncOfAll)
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.change(); err != nil {
		return err
	}
	if err := m.fault(OpSync, p); err != nil {
		return err
	}
	var all func(n *memNode)
	all = func(n *memNode) {
		if !n.dir {
			n.sync(m.sector)
			return
		}
		n.syncDir()
		for _, e := range n.entries {
			all(e)
		}
	}
	all(m.root)
	return nil
}

// CacheID is [FS]: another one after each Crash.
func (m *Mem) CacheID(string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return strconv.Itoa(m.epoch)
}

// Free is [FS]; without a capacity it returns 1 TiB.
func (m *Mem) Free(string) (total, free int64, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.off {
		return 0, 0, ErrPowerOff
	}
	if m.capacity == 0 {
		return 1 << 40, 1 << 40, nil
	}
	return m.capacity, max(0, m.capacity-m.used), nil
}

// Lock is [FS]; a crash releases all locks.
func (m *Mem) Lock(p string) (Unlocker, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.off {
		return nil, ErrPowerOff
	}
	if m.locks[p] {
		return nil, fmt.Errorf("%s is in use by process 1; stop that process, or choose another log directory", p)
	}
	m.locks[p] = true
	return &memLock{m, p, m.epoch}, nil
}

type memLock struct {
	m     *Mem
	p     string
	epoch int
}

// Unlock releases the lock, unless a crash has done so.
func (l *memLock) Unlock() error {
	l.m.mu.Lock()
	defer l.m.mu.Unlock()
	if l.epoch == l.m.epoch {
		delete(l.m.locks, l.p)
	}
	return nil
}

func (n *memNode) info(name string) fs.FileInfo {
	return memInfo{name, int64(len(n.data)), n.dir, n.modified}
}

type memInfo struct {
	name     string
	size     int64
	dir      bool
	modified int64
}

func (i memInfo) Name() string       { return i.name }
func (i memInfo) Size() int64        { return i.size }
func (i memInfo) IsDir() bool        { return i.dir }
func (i memInfo) ModTime() time.Time { return time.Unix(i.modified, 0) }
func (i memInfo) Sys() any           { return nil }
func (i memInfo) Mode() fs.FileMode {
	if i.dir {
		return fs.ModeDir | 0o700
	}
	return 0o600
}

// memFile is an open file.
type memFile struct {
	m     *Mem
	n     *memNode
	name  string
	epoch int
	shut  bool
}

// alive returns an error if the file cannot be used any more; the disk's lock is held.
func (f *memFile) alive() error {
	if f.shut {
		return fs.ErrClosed
	}
	if f.m.off || f.epoch != f.m.epoch {
		return ErrPowerOff
	}
	return nil
}

func (f *memFile) ReadAt(p []byte, off int64) (int, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.alive(); err != nil {
		return 0, err
	}
	if err := f.m.fault(OpRead, f.name); err != nil {
		return 0, err
	}
	if off >= int64(len(f.n.data)) {
		return 0, io.EOF
	}
	n := copy(p, f.n.data[off:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (f *memFile) WriteAt(p []byte, off int64) (int, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	return f.write(p, off)
}

func (f *memFile) write(p []byte, off int64) (int, error) {
	if err := f.alive(); err != nil {
		return 0, err
	}
	dead := f.m.change()
	if dead == nil {
		if err := f.m.fault(OpWrite, f.name); err != nil {
			return 0, err
		}
	}
	short := false
	if end := off + int64(len(p)); end > int64(len(f.n.data)) {
		grow := end - int64(len(f.n.data))
		if c := f.m.capacity; c != 0 && f.m.used+grow > c {
			room := max(0, c-f.m.used)
			keep := max(0, int64(len(f.n.data))+room-off)
			p, short = p[:min(int64(len(p)), keep)], true
		}
	}
	if len(p) > 0 {
		f.resize(max(int64(len(f.n.data)), off+int64(len(p))))
		copy(f.n.data[off:], p)
		f.touch(off, off+int64(len(p)))
		f.n.modified = f.m.now
	}
	if dead != nil {
		return 0, dead
	}
	if short {
		return len(p), &fs.PathError{Op: "write", Path: f.name, Err: fmt.Errorf("%w (%w)", syscall.ENOSPC, ErrFull)}
	}
	return len(p), nil
}

func (f *memFile) WriteVecAt(pieces [][]byte, off int64) (int, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	var all []byte
	for _, p := range pieces {
		all = append(all, p...)
	}
	return f.write(all, off)
}

func (f *memFile) Truncate(size int64) error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.alive(); err != nil {
		return err
	}
	if err := f.m.change(); err != nil {
		return err
	}
	if grow := size - int64(len(f.n.data)); grow > 0 && f.m.capacity != 0 && f.m.used+grow > f.m.capacity {
		return &fs.PathError{Op: "truncate", Path: f.name, Err: fmt.Errorf("%w (%w)", syscall.ENOSPC, ErrFull)}
	}
	f.resize(size)
	return nil
}

func (f *memFile) Allocate(off, n int64, keepSize bool) error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.alive(); err != nil {
		return err
	}
	if err := f.m.change(); err != nil {
		return err
	}
	grow := max(0, off+n-int64(len(f.n.data)))
	if f.m.capacity != 0 && f.m.used+grow > f.m.capacity {
		return &fs.PathError{Op: "fallocate", Path: f.name, Err: fmt.Errorf("%w (%w)", syscall.ENOSPC, ErrFull)}
	}
	if !keepSize && grow > 0 {
		f.resize(off + n)
	}
	return nil
}

// resize sets the visible size. Sectors that are cut off count as overwritten with zeros.
func (f *memFile) resize(size int64) {
	n := f.n
	old := int64(len(n.data))
	if size == old {
		return
	}
	f.m.used += size - old
	n.resized = true
	if size < old {
		clear(n.data[size:])
		n.data = n.data[:size]
		f.touch(size, old)
		return
	}
	if size <= int64(cap(n.data)) {
		n.data = n.data[:size]
		clear(n.data[old:])
		return
	}
	grown := make([]byte, size, size+size/2)
	copy(grown, n.data)
	n.data = grown
}

// touch marks the sectors of a range as dirty.
func (f *memFile) touch(from, to int64) {
	n, sector := f.n, f.m.sector
	n.fragile = f.m.fragile != nil && f.m.fragile(f.name)
	if n.dirty == nil {
		n.dirty = map[int64]struct{}{}
	}
	for s := from / sector; s*sector < to; s++ {
		n.dirty[s] = struct{}{}
	}
}

func (f *memFile) Sync() error { return f.SyncPrefix(math.MaxInt64) }

// SyncPrefix implements PrefixSyncer.
func (f *memFile) SyncPrefix(n int64) error {
	f.m.waitToSync(SyncOfFile)
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.alive(); err != nil {
		return err
	}
	if err := f.m.change(); err != nil {
		return err
	}
	if err := f.m.fault(OpSync, f.name); err != nil {
		f.n.dirty = nil // the pages count as clean, but are not on the disk
		return err
	}
	f.n.syncPrefix(n, f.m.sector)
	return nil
}

// syncPrefix makes the bytes before end durable, and no others.
func (n *memNode) syncPrefix(end, sector int64) {
	if end >= int64(len(n.data)) {
		n.sync(sector)
		return
	}

	if grow := end - int64(len(n.disk)); grow > 0 {
		n.disk = append(n.disk, make([]byte, grow)...)
	}
	for s := range n.dirty {
		from, to := s*sector, min((s+1)*sector, end)
		if to > from {
			copy(n.disk[from:to], n.data[from:to])
		}
		if to == from+sector {
			delete(n.dirty, s)
		}
	}
}

func (n *memNode) sync(sector int64) {
	if n.resized {
		if len(n.data) < len(n.disk) {
			n.disk = n.disk[:len(n.data)]
		} else if grow := len(n.data) - len(n.disk); grow > 0 {
			n.disk = append(n.disk, make([]byte, grow)...)
		}
	}
	for s := range n.dirty {
		from := s * sector
		if to := min(from+sector, int64(len(n.data))); to > from {
			copy(n.disk[from:to], n.data[from:to])
		}
	}
	n.dirty, n.resized = nil, false
}

func (f *memFile) Size() (int64, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.alive(); err != nil {
		return 0, err
	}
	return int64(len(f.n.data)), nil
}

func (f *memFile) Name() string { return f.name }

func (f *memFile) Gone() bool {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	n, err := f.m.find(f.name)
	return err != nil || n != f.n
}

func (f *memFile) Close() error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if f.shut {
		return fs.ErrClosed
	}
	f.shut = true
	return nil
}
