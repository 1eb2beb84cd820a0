package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/stray"
	"github.com/klamm/klamm/internal/storage/disk"
)

// failedRemovals are the logs whose directories could not be renamed yet, mostly because the journal's disk was full.
type failedRemovals struct {
	// mu is held during each attempt, so that none takes the files of a log that is being opened.
	mu     sync.Mutex
	byName map[string]removal
}

type removal struct {
	id  ID
	why removalReason
}

// cancel makes sure that a directory stays.
func (fr *failedRemovals) cancel(name string) {
	fr.mu.Lock()
	defer fr.mu.Unlock()
	delete(fr.byName, name)
}

func (fr *failedRemovals) add(l removal) {
	fr.mu.Lock()
	defer fr.mu.Unlock()

	if fr.byName == nil {
		fr.byName = map[string]removal{}
	}
	fr.byName[l.id.Dir()] = l
}

// remove ends a log and renames its directory. If that fails, it is tried again until the log is opened.
func (d *Dir) remove(id ID, why removalReason) error {
	d.failedRemovals.cancel(id.Dir())

	err := d.tryRemove(id, why)
	if err != nil {
		d.failedRemovals.add(removal{id, why})
		return storageError(fmt.Errorf("move %s aside: %w", id.Dir(), err))
	}
	return nil
}

// retryRemovals repeats the calls of remove that have failed.
func (d *Dir) retryRemovals() {
	fr := &d.failedRemovals
	fr.mu.Lock()
	defer fr.mu.Unlock()

	for name, l := range fr.byName {
		if d.tryRemove(l.id, l.why) == nil {
			delete(fr.byName, name)
		}
	}
}

func (d *Dir) tryRemove(id ID, why removalReason) error {
	l, err := d.detach(id)
	if err != nil {
		return err
	}

	err = d.moveAside(l, why)
	if err != nil {
		// The journal may keep an old unit, which neither Open nor a start after a clean stop must trust.
		_ = d.unusable(l, err)
	}
	return err
}

// detach forgets a log, which may not be open, and returns it.
func (d *Dir) detach(id ID) (*Log, error) {
	name := id.Dir()
	d.mu.Lock()
	l := d.logs[name]
	if l == nil {
		l = d.found[name]
	}
	delete(d.logs, name)
	delete(d.found, name)
	d.mu.Unlock()
	if l == nil {
		l = d.newLog(id)
		u, err := d.journal.Unit(name)
		if err != nil {
			return nil, err
		}
		l.store.made = u != nil && len(u.Segments) > 0
	}
	return l, nil
}

// removalReason says why a partition's directory gets another name.
type removalReason int8

const (
	deleted    removalReason = iota // nobody needs it
	unknown                         // the metadata does not have the partition
	restorable                      // its topic can be restored
)

// moveAside renames a log's directory.
func (d *Dir) moveAside(l *Log, why removalReason) error {
	name := l.name()
	var u *journal.Unit
	if why != deleted {
		u = d.finish(l)
	}
	l.close()
	d.binding.NoteDeleted(name, &l.flusher.inWAL, l.store.gen)
	d.noteObsolete(max(d.wal.Last(&l.flusher.inWAL), l.openedAt))
	// A running flush still finds its files under their names. The next one finds the log
	// closed.
	l.flusher.fmu.Lock()
	defer l.flusher.fmu.Unlock()
	l.store.st.Lock()
	made := l.store.made
	l.store.st.Unlock()
	if !made { // or the log could not be recovered
		_, err := d.fs.Stat(path.Join(d.path, name))
		made = err == nil
	}
	err := d.journal.Remove(name)
	d.recent.Remove(name)
	if err != nil || !made {
		return err
	}

	since := d.opt.Now()
	aside := path.Join(d.path, stray.Name(l.id, since))
	if why == deleted {
		aside = path.Join(d.path, stray.DeletedName(l.id))
	}
	if u != nil { // it can be done without
		b := journal.Entry(u, d.hooks.journal())
		_ = disk.PutFile(d.fs, l.path(unitFile), b, func(disk.File) error { return nil })
	}
	if err := d.fs.Rename(path.Join(d.path, name), aside); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	if err := d.fs.SyncDir(d.path); err != nil {
		return d.fail(fmt.Errorf("fsync directory %s: %w", d.path, err))
	}

	switch why {
	case deleted:
		d.removeLater(aside, l.opts.Load().FileDeleteDelayMs)
	case unknown:
		d.strays.Add(l.id, since, stray.Unknown)
	case restorable:
		d.strays.Add(l.id, since, stray.Restorable)
	}
	return nil
}

// finish makes a log durable that is about to be set aside, as far as its topic is, and returns its unit, or nil if it is
// unknown.
func (d *Dir) finish(l *Log) *journal.Unit {
	l.store.st.Lock()
	loaded := len(l.store.segs) > 0 && l.failure() == nil && !l.deleted()
	l.store.st.Unlock()
	if loaded {
		l.seal()
	}
	if loaded && l.opts.Load().FlushBeforeAck {
		if l.flusher.settle() != nil {
			return nil
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.journal.unit()
	}
	u, err := d.journal.Unit(l.name())
	if err != nil {
		return nil // everything will be read
	}
	return u
}

// unitFile is a file in a directory that was set aside, with the log's unit of the journal: without it, the whole log has
// to be read when it comes back.
const unitFile = "klamm.unit"

// removeLater removes a deleted file or directory after a delay in ms, or earlier if the disk is full.
func (d *Dir) removeLater(name string, delayMs int64) {
	d.space.RemoveLater(name, time.Now().Add(time.Duration(min(delayMs, maxDelay))*time.Millisecond))
	d.activity.note()
}

// maxDelay is the greatest delay in milliseconds that fits into a time.Duration.
const maxDelay = math.MaxInt64 / int64(time.Millisecond) / 2

// Delete removes a partition's log, whether it is open or not. Its directory is renamed
// immediately, and removed after Options.FileDeleteDelayMs. Deleting a partition that does not
// exist is not an error.
func (d *Dir) Delete(id ID) error { return d.remove(id, deleted) }
