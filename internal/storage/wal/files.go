package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// The log's files are in a directory of their own, whose name decides whether they count.
// A file's name is its number and the log's id, as in 3-00c6a1f2917b04de.
const (
	dirName = "klamm.wal"
	oldName = "klamm.wal.old"
	// keptPrefix begins the name of a log that was set aside.
	keptPrefix = "klamm.wal.kept-"
)

// retryAfter is how long no file is created after an attempt has failed, usually because
// the disk is full. Owners make their entries durable themselves then.
const retryAfter = time.Second

// zeros is what a new file is filled with.
var zeros [1 << 20]byte

func (w *Log) poke() {
	select {
	case w.work <- struct{}{}:
	default:
	}
}

// Keep creates a file if none is free, or lets an owner settle if the log needs its space, or
// makes it durable that a file is free. It reports whether there may be more to do. Run does the
// same with several goroutines.
func (w *Log) Keep() bool {
	return w.keep() || w.settle()
}

func (w *Log) keep() bool {
	w.leaveFailedVolume()
	w.sampleProcessors()
	w.mu.Lock()
	if w.closed {
		w.mu.Unlock()
		return false
	}
	w.release()
	drop := w.excess()
	size := w.nextSize()
	wanted := w.next() < 0
	create := (wanted || w.short()) && w.bytes+size <= w.opt.MaxBytes && !time.Now().Before(w.later)
	forget := wanted && len(w.free) > 0
	w.offerRoom()
	w.mu.Unlock()
	if drop != nil {
		_ = drop.Close()
		_ = w.fs.Remove(drop.Name()) // if that fails, it is removed at the end
		return true
	}
	if forget {
		w.forget()
		return true
	}
	if create && w.opt.Space(size) && w.createChecked(size) == nil {
		return true
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stuck = wanted; w.due() {
		w.aged.Signal()
	}
	w.offerRoom()
	return false
}

// short reports whether the free files are so small that they would be used up before a new one is filled. mu is held.
func (w *Log) short() bool {
	free := int64(0)
	for _, f := range w.free {
		free += f.size
	}
	return free < w.largest*3/4
}

// nextSize returns the size of a new file. It has to be filled while the one before is used, so it is only a little larger,
// unless it gets no zeros. mu is held.
func (w *Log) nextSize() int64 {
	unit := w.opt.FirstFile
	growth := w.largest / 4
	if w.roundSize >= largeRound {
		growth = w.largest
	}
	return min(w.largest+max(growth/unit, 1)*unit, w.opt.LastFile)
}

// release frees the files that no owner needs any more. mu is held.
func (w *Log) release() {
	oldest := w.oldest(w.open.number)
	for len(w.full) > 0 && w.full[0].last < oldest {
		w.free = append(w.free, w.full[0])
		w.full = w.full[1:]
	}
}

// excess takes out and returns a free file that cannot be used, or that is so small that larger ones
// have replaced it, if another one is free. mu is held.
func (w *Log) excess() *file {
	for i, f := range w.free {
		if f.last < w.first && (f.bad || 4*f.size <= w.largest && len(w.free) > 1 && w.bytes-f.size >= 2*w.largest) {
			w.free = slices.Delete(w.free, i, i+1)
			w.drop(f)
			return f
		}
	}
	return nil
}

// create creates a free file.
func (w *Log) create(size int64) (err error) {
	w.mu.Lock()
	w.files++
	f := &file{number: w.files, size: size}
	w.mu.Unlock()
	at := path.Join(w.dir, dirName)
	name := path.Join(at, fmt.Sprintf("%d-%016x", f.number, w.id))
	if err = w.fs.MkdirAll(at); err == nil {
		f.File, err = w.fs.Create(name)
	}
	if err == nil {
		err = w.prepare(f)
		if err == nil {
			err = errors.Join(w.fs.SyncDir(at), w.fs.SyncDir(w.dir))
		}
		if err != nil {
			_ = f.Close()
			_ = w.fs.Remove(name)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.later = time.Now().Add(retryAfter)
		return err
	}
	w.bytes += size
	w.largest = size
	w.free = append(w.free, f)
	w.stuck = false
	return nil
}

// largeRound is the size of commits beside which a commit of the file system's journal hardly counts.
const largeRound = 256 << 10

// prepare gives a new file its space, and fills it with zeros as far as that pays. A commit that overwrites zeros changes no
// metadata, and so takes one request instead of three. But they cost as much bandwidth as the commits, so a disk that is short
// of it gets none: there, commits are large, or the file is needed before it is filled.
func (w *Log) prepare(f *file) error {
	err := f.Allocate(0, f.size, false)
	allocated := err == nil
	if !allocated && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}

	err = nil
	grant := w.opt.Device().Stream(iosched.Prepare)
	for pos := int64(0); err == nil && pos < f.size && (!allocated || w.worthFilling()); pos += grant.Bytes {
		grant = grant.Next(min(int64(len(zeros)), f.size-pos))
		err = f.fill(pos, grant.Bytes)
	}
	grant.Done()

	if err != nil {
		return err
	}
	return f.Sync()
}

// fill writes n zeros at pos, and waits until the disk has them.
func (f *file) fill(pos, n int64) error {
	if _, err := f.WriteAt(zeros[:n], pos); err != nil {
		return err
	}
	if file, ok := f.File.(disk.WriteBacker); ok {
		_ = file.WriteBack(pos, n) // the fsync reports a failed write
	}
	return nil
}

func (w *Log) worthFilling() bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	// Syncing the new file and its name takes about as long as ten commits.
	return w.roundSize < largeRound && !w.closed && (w.files == 1 || !w.ending(w.margin(16)))
}

// write writes whole sectors, past the page cache if possible. The cache would cost a commit more time than the copy does, and
// write its large pages whole.
func (f *file) write(sectors []byte, pos int64) error {
	if direct, ok := f.File.(disk.Direct); ok {
		return direct.WriteDirect(sectors, pos)
	}
	_, err := f.WriteAt(sectors, pos)
	return err
}

// forget writes an empty round, if there is no other, to make it durable that the free files no
// longer count. Otherwise, after a crash that interrupts the next use of one, some of its rounds
// would seem to be damaged. If there is no space to write that, a false alarm is better than no log.
func (w *Log) forget() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.writing {
		w.vacant.Wait()
	}
	if len(w.open.parts) == 0 && (w.cur == nil || w.cur.size-w.cur.at < w.sector) {
		w.first = w.oldest(w.open.number)
		return
	}
	w.commit()
}

// Remove removes the log's files. Run has returned, and all owners have settled.
func (w *Log) Remove() error {
	w.Close()
	return remove(w.fs, w.dir)
}

// Close closes the log's files and leaves them to the next start.
func (w *Log) Close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	for _, f := range w.takeFiles() {
		if f != nil {
			_ = f.Close()
		}
	}
}

// takeFiles returns all files, some of them nil, and leaves the log without any. mu is held.
func (w *Log) takeFiles() []*file {
	files := slices.Concat(w.full, w.free, []*file{w.cur, w.open.next})

	w.cur, w.open.next = nil, nil
	w.full, w.free = nil, nil
	w.borrowed = nil
	return files
}

// remove removes the log's files. They stop counting all at once, because a part of them
// would look like a damaged log.
func remove(f disk.FS, dir string) error {
	old := path.Join(dir, oldName)
	if err := clearOld(f, dir); err != nil {
		return err
	}
	if err := f.Rename(path.Join(dir, dirName), old); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return clearOld(f, dir)
}

// clearOld removes files that have stopped counting. It first makes it durable that they have: the process that
// renamed their directory may have died before it could, and a power cut now would bring back those that are left.
func clearOld(f disk.FS, dir string) error {
	old := path.Join(dir, oldName)
	list, err := f.List(old)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = f.SyncDir(dir)
	}
	if err != nil {
		return err
	}
	for _, e := range list {
		err = errors.Join(err, f.Remove(path.Join(old, e.Name())))
	}
	if err != nil {
		return err
	}
	return f.Remove(old)
}
