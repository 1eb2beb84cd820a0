package commitlog

import (
	"errors"
	"fmt"

	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/disk"
)

// ErrOpen is returned by Open if the partition is open already.
var ErrOpen = errors.New("the log is already open")

// Open returns the log of a partition. Nothing is created on disk before the first append.
// onFlush may be nil. It is called with the flushed end whenever that has moved, without
// locks, and calls for one log may overlap. Files that were written under another topic id
// are set aside first. A log that cannot be recovered is a KAFKA_STORAGE_ERROR. Open tries
// again when it is called again, and Delete removes the log.
func (d *Dir) Open(id ID, o Options, onFlush func(flushedEnd int64)) (*Log, error) {
	if err := d.Err(); err != nil {
		return nil, storageError(err)
	}
	name := id.Dir()
	if p, ok := layout.ParseDir(name); !ok || p.Topic != id.Topic {
		return nil, fmt.Errorf("open log: %q is not the name of a topic with a partition %d", id.Topic, id.Partition)
	}
	opts := d.options.intern(o)
	d.failedRemovals.cancel(name)
	d.mu.Lock()
	if d.logs[name] != nil {
		d.mu.Unlock()
		return nil, fmt.Errorf("%w: %s", ErrOpen, name)
	}
	l := d.found[name]
	delete(d.found, name)
	d.mu.Unlock()
	back := false
	if l == nil {
		l = d.newLog(id)
		u, err := d.journal.Unit(name)
		if err != nil {
			return nil, storageError(err)
		}
		if u != nil {
			l.id = u.ID
			l.adopt(u)
		} else if back, err = d.takeBack(l); err != nil {
			l.setFailure(err)
		}
	} else if l.failure() != nil {
		l = d.recoverAgain(l)
	}
	if err := l.failure(); err != nil {
		return nil, d.unusable(l, err)
	}
	if l.id.TopicID != id.TopicID && l.id.TopicID != ([16]byte{}) && id.TopicID != ([16]byte{}) {
		if err := d.moveAside(l, unknown); err != nil {
			return nil, d.unusable(l, err)
		}
		l = d.newLog(id)
		var err error
		if back, err = d.takeBack(l); err != nil {
			return nil, d.unusable(l, err)
		}
	}
	if len(l.store.damage) > 0 {
		checked, err := d.lookAtDamage(l)
		if err != nil {
			return nil, d.unusable(l, err)
		}
		l = checked
	}
	l.store.st.Lock() // storeWatermarks may be reading the id of a recovered log
	l.id.Topic, l.id.Partition = id.Topic, id.Partition
	if id.TopicID != ([16]byte{}) {
		l.id.TopicID = id.TopicID
	}
	l.store.st.Unlock()
	l.compactor.setFirstOptions(opts)
	l.flusher.onFlush = onFlush
	l.openedAt = d.wal.Round()
	d.mu.Lock()
	l.store.gen = max(l.store.gen, d.binding.FirstGeneration(name))
	d.logs[name] = l
	d.mu.Unlock()
	if opts.FlushBeforeAck || d.rebooted {
		// What was recovered may not be durable. Otherwise that can wait: after a kill, it could be
		// gigabytes, and the metadata log would wait for the same disk.
		l.RequestFlush()
	}
	if back {
		d.checkpoints.request(l) // so that nobody reads all of it if the process is killed
	}
	return l, nil
}

// unusable keeps a log that has failed with err, and returns the error. Delete finds it, and the next Open recovers it.
// Otherwise, that would begin a new log where the old one is.
func (d *Dir) unusable(l *Log, err error) error {
	l.setFailure(err)

	d.mu.Lock()
	defer d.mu.Unlock()
	d.found[l.name()] = l
	return storageError(err)
}

// lookAtDamage logs what is damaged in l and returns l. If damaged files were restored, it
// returns a new log that was read from them.
func (d *Dir) lookAtDamage(l *Log) (*Log, error) {
	ok, err := l.store.restored()
	if err != nil {
		return nil, err
	}
	if ok {
		l.mu.Lock()
		u := l.journal.unit()
		l.mu.Unlock()
		l.close()
		l = d.newLog(u.ID)
		if err := l.reread(u); err != nil {
			return nil, err
		}
	}
	for _, bad := range l.store.damage {
		l.logger().Error("records are damaged on disk",
			"event", "damaged_batch", "from_offset", bad.From, "to_offset", bad.To, "err", bad)
	}
	return l, nil
}

// recoverAgain returns a new log in the place of one that could not be opened. It has an error too if the cause remains.
func (d *Dir) recoverAgain(failed *Log) *Log {
	failed.close()
	l := d.newLog(failed.id)
	l.unreplayed = failed.unreplayed
	u, err := d.journal.Unit(l.name())
	if err == nil {
		err = l.recover(u, nil)
	}
	if err == nil && !l.store.made {
		_, err = d.takeBack(l)
	}
	if err == nil {
		err = l.flusher.rewrite() // the start has forgotten whether an fsync had failed
	}
	if err != nil {
		l.setFailure(fmt.Errorf("recover %s: %w", l.name(), err))
	}
	return l
}

// takeBack gives a new log the directory that was set aside for its partition, and reads it. It returns false if there is none.
func (d *Dir) takeBack(l *Log) (bool, error) {
	if found, err := d.strays.TakeBack(l.id); !found {
		return false, err
	}
	if err := d.fs.SyncDir(d.path); err != nil {
		return false, d.fail(fmt.Errorf("fsync directory %s: %w", d.path, err))
	}
	l.logger().Info("partition is in the metadata again, and gets its directory back",
		"event", "stray_directory_back", "directory", l.path(""))
	var u *journal.Unit
	if b, err := disk.ReadFile(d.fs, l.path(unitFile), disk.AnySize); err == nil {
		u, _ = journal.ParseEntry(b) // without it, the summaries have to do
		if err := d.fs.Remove(l.path(unitFile)); err != nil {
			return false, err
		}
	}
	err := l.recover(u, nil)
	if err == nil && u == nil { // an fsync may have failed when it was set aside
		err = l.flusher.rewrite()
	}
	return true, err
}
