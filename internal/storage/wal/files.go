package wal

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
)

// The log's files are in a directory of their own, whose name decides whether they count.
// A file's name is its number and the log's id, as in 3-00c6a1f2917b04de.
const (
	dirName = "klamm.wal"
	oldName = "klamm.wal.old"
)

// retryAfter is how long no file is created after an attempt has failed, usually because
// the disk is full. Owners make their entries durable themselves then.
const retryAfter = time.Second

// zeros is what a new file is filled with.
var zeros [256 << 10]byte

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
	w.mu.Lock()
	if w.closed {
		w.mu.Unlock()
		return false
	}
	w.release()
	drop := w.excess()
	size := min(max(2*w.largest, w.opt.FirstFile), w.opt.LastFile)
	wanted := w.next() < 0
	create := wanted && w.bytes+size <= w.opt.MaxBytes && !time.Now().Before(w.later)
	forget := wanted && len(w.free) > 0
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
	if create && w.opt.Space(size) && w.create(size) == nil {
		return true
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stuck = wanted; w.due() {
		w.aged.Signal()
	}
	return false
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
		if f.last < w.first && (f.bad || f.size < w.largest && len(w.free) > 1 && w.bytes-f.size >= 2*w.largest) {
			w.free = slices.Delete(w.free, i, i+1)
			w.bytes -= f.size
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
		err = f.fill()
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

// fill writes every byte of a new file. It does so in steps, for the sake of the commits that
// want the disk meanwhile.
func (f *file) fill() error {
	for pos := int64(0); pos < f.size; pos += int64(len(zeros)) {
		if _, err := f.WriteAt(zeros[:min(int64(len(zeros)), f.size-pos)], pos); err != nil {
			return err
		}
		if err := f.Sync(); err != nil {
			return err
		}
	}
	return nil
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

// oldest returns the first round with entries that some owner has not settled, or next if there is
// none. mu is held.
func (w *Log) oldest(next uint64) uint64 {
	if len(w.dirty) > 0 {
		next = min(next, w.dirty[0].since)
	}
	for _, since := range w.settling {
		next = min(next, since)
	}
	return next
}

const (
	// settlers is how many owners settle at a time. On ext4, four are as fast as more.
	settlers = 4
	// settleCommits is the number of commits from one owner's turn to the next, within minSettleStep and maxSettleStep bytes.
	// Each turn flushes the disk: frequent turns cost throughput, and rare ones hold up the next commit for longer.
	settleCommits = 32
	minSettleStep = 128 << 10
	maxSettleStep = 1 << 20
)

// settleStep returns how much is written between two turns while so many owners wait for one. mu is held.
func (w *Log) settleStep(owners int) int64 {
	return min(w.opt.MaxBytes/2/int64(owners), max(settleCommits*w.roundSize, minSettleStep), maxSettleStep)
}

// due reports whether it is an owner's turn to settle. Turns are spread evenly over what is
// written, so that each owner has one before half of the space is used: if they all come at once,
// commits wait for the disk for 100 ms and more. mu is held.
func (w *Log) due() bool {
	if len(w.dirty) == 0 || !w.again.IsZero() && time.Now().Before(w.again) {
		return false
	}
	if slices.ContainsFunc(w.full, func(f *file) bool { return f.bad }) {
		return true // entries may be lost with their file
	}
	if len(w.full) > 0 && len(w.free) == 0 && (w.stuck || w.bytes+w.largest > w.opt.MaxBytes) {
		return true // there is no space left
	}
	return w.written-w.settled >= w.settleStep(len(w.dirty))
}

// settles lets owners settle when it is their turn.
func (w *Log) settles() {
	for {
		w.mu.Lock()
		for !w.due() && !w.closed {
			w.aged.Wait()
		}
		closed := w.closed
		w.mu.Unlock()
		if closed {
			return
		}
		w.settle()
	}
}

// settle lets the oldest owner settle, if it is its turn.
func (w *Log) settle() bool {
	w.mu.Lock()
	if !w.due() {
		w.mu.Unlock()
		return false
	}
	u := w.dirty[0]
	w.dirty = w.dirty[1:]
	u.place.since = 0 // entries that are added from now on need another turn
	w.settling = append(w.settling, u.since)
	step := w.settleStep(len(w.dirty) + 1)
	w.settled = max(w.settled+step, w.written-settlers*step)
	if w.due() {
		w.aged.Signal()
	}
	w.mu.Unlock()
	var err error
	if !w.opt.ReuseEarly {
		err = u.owner.Settle()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.Index(w.settling, u.since)
	w.settling = slices.Delete(w.settling, i, i+1)
	if err != nil {
		i, _ := slices.BinarySearchFunc(w.dirty, u.since, func(v unsettled, since uint64) int { return cmp.Compare(v.since, since) })
		w.dirty = slices.Insert(w.dirty, i, u)
		w.again = time.Now().Add(retryAfter)
	}
	if len(w.full) > 0 && w.full[0].last < w.oldest(w.open.number) {
		w.poke()
	}
	return err == nil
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
	for _, f := range append(append(w.full, w.free...), w.cur, w.open.next) {
		if f != nil {
			_ = f.Close()
		}
	}
	w.cur, w.open.next, w.full, w.free = nil, nil, nil, nil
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
