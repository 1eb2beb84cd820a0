package commitlog

import (
	"errors"
	"fmt"
	"path"
	"runtime"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/stray"
	"github.com/klamm/klamm/internal/storage/commitlog/walbinding"
	"github.com/klamm/klamm/internal/storage/disk"
)

// recoverLogs recovers all logs after an unclean stop, and then ends the last process's write-ahead log.
func (d *Dir) recoverLogs() error {
	ids, err := d.listPartitions()
	if err != nil {
		return err
	}
	if why := d.journal.Lost(); why != nil && len(ids) > 0 {
		d.opt.Logger.Error("the journal of the log directory is lost; every log is restored from its files, and no records are lost",
			"event", "journal_lost", "directory", d.path, "logs", len(ids), "err", why)
	}

	previous, err := d.binding.ReadPrevious()
	if err != nil {
		return err
	}
	defer previous.Close()

	began := time.Now()
	r := dirRecovery{d: d, entries: previous.Entries, rewrite: journal.HasFailedSync(d.fs, d.path), waiting: ids}
	if err := r.run(); err != nil {
		return err
	}
	if len(ids) > 0 {
		d.opt.Logger.Info("recovered logs after an unclean stop",
			"event", "logs_recovered", "directory", d.path, "logs", len(ids), "took_ms", time.Since(began).Milliseconds())
	}

	if err := d.Err(); err != nil {
		return err
	}
	if err := d.journal.Recovered(); err != nil {
		return err
	}
	return d.binding.Retire(previous, func(name string) bool { return d.found[name] != nil && d.found[name].failure() != nil })
}

// listPartitions returns the partitions that have a directory or a unit, and has the directories of deleted ones removed.
func (d *Dir) listPartitions() (ids []ID, err error) {
	list, err := d.fs.List(d.path)
	if err != nil {
		return nil, err
	}

	seen := map[ID]bool{}
	for _, e := range list {
		switch id, ok := layout.ParseDir(e.Name()); {
		case !e.IsDir():
		case stray.IsDeleted(e.Name()):
			d.removeLater(path.Join(d.path, e.Name()), 0)
		case ok:
			ids = append(ids, id)
			seen[id] = true
		}
	}

	for _, id := range d.journal.Partitions() {
		if !seen[id] {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// dirRecovery recovers the logs of a directory, several at a time. A log that fails is offline, and the others continue. Only a
// lack of file descriptors or of space ends the start, because it says nothing about the log.
type dirRecovery struct {
	d *Dir
	// entries come from the last process's write-ahead log, by the directory of their partition.
	entries map[string][]walbinding.Entry
	// rewrite says that an fsync has failed, so the page cache may have bytes that no fsync would write.
	rewrite bool

	mu sync.Mutex // guards the rest, and the directory's found and unread
	// waiting are the partitions that no goroutine has taken yet. It is empty once err is set.
	waiting []ID
	err     error
}

// run recovers the logs into Dir.found.
func (r *dirRecovery) run() error {
	var workers sync.WaitGroup
	for range min(len(r.waiting), 2*runtime.GOMAXPROCS(0)) {
		workers.Go(func() {
			for id, ok := r.next(); ok; id, ok = r.next() {
				r.add(r.recover(id))
			}
		})
	}
	workers.Wait()
	return r.err
}

func (r *dirRecovery) next() (id ID, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if len(r.waiting) == 0 {
		return id, false
	}
	id, r.waiting = r.waiting[0], r.waiting[1:]
	return id, true
}

// recover returns the log of a partition, which may be offline. An error ends the start.
func (r *dirRecovery) recover(id ID) (*Log, error) {
	name := id.Dir()
	l := r.d.newLog(id)

	u, err := r.d.journal.Unit(name)
	if err == nil {
		if u != nil {
			l.id = u.ID
		}
		l.unreplayed = r.entries[name]
		err = l.recover(u, r.d.recent.Unit(name))
	}
	if err == nil && r.rewrite {
		err = l.flusher.rewrite()
	}
	if err == nil || errors.Is(err, disk.ErrNoDescriptor) || errors.Is(err, disk.ErrFull) {
		return l, err
	}

	// Open tries again, when the write-ahead log is long gone.
	l.fail(fmt.Errorf("recover %s: %w", name, err))
	l.unreplayed, err = walbinding.CopyToMemory(r.entries[name])
	return l, err
}

// add takes the result of recover. The directory gets the log also after an error, so that Close finds its files.
func (r *dirRecovery) add(l *Log, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.d.found[l.name()] = l
	if len(l.unread) > 0 {
		r.d.unread = append(r.d.unread, l)
	}
	if err != nil {
		r.err, r.waiting = err, nil
	}
}
