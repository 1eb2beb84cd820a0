package commitlog

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/disk"
)

// maintain does what is due every second, every few minutes, or when somebody asks, until ctx
// ends. See activity.go for an idle directory.
func (d *Dir) maintain(ctx context.Context) {
	tick := time.NewTimer(cadence.Until(time.Second))
	defer tick.Stop()
	idle, rests := 0, false
	retention := time.Now().Add(d.opt.RetentionCheckInterval)
	remind := time.Now().Add(checkpointEvery)
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.wake:
			if rests && d.use.Load() == used {
				rests = false
				tick.Reset(0)
			}
		case <-tick.C:
			now, tickTime := d.opt.Now(), time.Now() // intervals do not follow the machine's clock
			d.lookForFiles(now)
			d.lookAtSpace()
			d.leaveAgain()
			d.closeExcess()
			d.takeOut(tickTime)
			d.removeStrays(now)
			d.flushOverdue(ctx, now)
			d.noteRecents()
			d.indexes.shrink()
			d.storeWatermarks()
			_ = d.recordCommit() // it stops the directory, or tries again
			if !tickTime.Before(remind) {
				remind = tickTime.Add(checkpointEvery)
				d.checkpointFlushed(now)
			}
			if !tickTime.Before(retention) {
				retention = tickTime.Add(d.opt.RetentionCheckInterval)
				d.Retain(ctx, now)
			}

			interval := time.Second
			if rests = d.rest(&idle); rests {
				interval = restInterval
			}
			tick.Reset(cadence.Until(interval))
		}
	}
}

// Retain applies retention to every log, and forgets expired producers. Run calls it every
// RetentionCheckInterval.
func (d *Dir) Retain(ctx context.Context, now time.Time) {
	for l := range d.all() {
		if ctx.Err() != nil {
			return
		}
		l.ExpireProducers(now)
		if err := l.retain(now); err != nil && d.Err() == nil {
			// One log must not keep the others from being cleaned up (KAFKA-7215).
			l.logger().Warn("old segments could not be deleted", "event", "retention_failed", "err", err)
		}
	}
}

func (d *Dir) poke() {
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// moveAside renames a log's directory.
func (d *Dir) moveAside(l *Log, why string) error {
	name := l.name()
	var u *journal.Unit
	if why != deleted {
		u = d.finish(l)
	}
	l.close()
	d.remember(l)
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
	tag, suffix := strayTag(l.id, since), unknown
	if why == deleted {
		tag, suffix = make([]byte, 8), deleted
		_, _ = rand.Read(tag)
	}
	if u != nil { // it can be done without
		b := journal.Entry(u, d.hooks.journal())
		_ = disk.PutFile(d.fs, l.path(unitFile), b, func(disk.File) error { return nil })
	}
	aside := path.Join(d.path, asideName(l.id, tag, suffix))
	if err := d.fs.Rename(path.Join(d.path, name), aside); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	if err := d.fs.SyncDir(d.path); err != nil {
		return d.fail(fmt.Errorf("fsync directory %s: %w", d.path, err))
	}
	if why == deleted {
		delay := min(l.opts.Load().FileDeleteDelayMs, maxDelay)
		d.discard(aside, time.Now().Add(time.Duration(delay)*time.Millisecond))
		return nil
	}
	d.keepStray(stray{name: path.Base(aside), id: l.id, since: since, kept: why == kept})
	return nil
}

// isDeleted reports whether a directory was deleted, by its name.
func isDeleted(name string) bool {
	rest, ok := strings.CutSuffix(name, "-delete")
	i := strings.LastIndexByte(rest, '.')
	return ok && i > 0 && len(rest)-i == 17
}

// discard removes a path later.
func (d *Dir) discard(name string, at time.Time) {
	d.mu.Lock()
	d.trash = append(d.trash, trash{name, at})
	d.mu.Unlock()
	d.stir()
}

// takeOut removes what is due at now, or everything if now is zero.
func (d *Dir) takeOut(now time.Time) {
	d.mu.Lock()
	var due []trash
	kept := d.trash[:0]
	for _, t := range d.trash {
		if now.IsZero() || !t.at.After(now) {
			due = append(due, t)
		} else {
			kept = append(kept, t)
		}
	}
	clear(d.trash[len(kept):])
	d.trash = kept
	d.mu.Unlock()
	for _, t := range due {
		if err := disk.RemoveAll(d.fs, t.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			d.opt.Logger.Warn("a deleted file could not be removed", "event", "file_not_removed", "path", t.path, "err", err)
		}
	}
}

// setFull refuses appends until there is space.
func (d *Dir) setFull(err error) {
	if !d.full.Swap(true) {
		d.metrics.full.Set(1)
		d.opt.Logger.Error("the disk is full; appends are refused until there is space", "event", "disk_full", "directory", d.path, "floor_bytes", d.opt.MinFree, "err", err)
	}
}

// unknownSize stands for the size and the free space of a file system that reports neither.
const unknownSize = 1 << 60

// space returns the size of the directory's disk and its free space in bytes. A file system that reports no size, such as ramfs,
// always has room. Only a failed write shows that it is full.
func (d *Dir) space() (total, free int64, err error) {
	total, free, err = d.fs.Free(d.path)
	if err == nil && total == 0 {
		return unknownSize, unknownSize, nil
	}
	return total, free, err
}

// makeRoomToStart removes the ballast if the disk is so full that the small files of a start may
// not fit. Appends are refused until lookAtSpace finds space for more than a new ballast.
func (d *Dir) makeRoomToStart() {
	if _, free, err := d.space(); err == nil && free < d.opt.BallastBytes {
		d.setFull(fmt.Errorf("%d bytes are free", free))
		_ = d.fs.Remove(path.Join(d.path, ballastFile)) // if it does not exist, the start has to fit
	}
}

// lookAtSpace refuses appends when there is too little free space, accepts them again when
// there is enough, and keeps the ballast.
func (d *Dir) lookAtSpace() {
	_, free, err := d.space()
	if err != nil {
		return
	}
	if d.opt.MinFree > 0 && free < d.opt.MinFree {
		d.setFull(fmt.Errorf("%d bytes are free", free))
		return
	}
	if d.full.Load() {
		if free <= d.opt.MinFree+d.opt.BallastBytes {
			return
		}
		d.full.Store(false)
		d.metrics.full.Set(0)
		d.opt.Logger.Info("the disk has space again; appends are accepted", "event", "disk_room_again", "directory", d.path, "free_bytes", free)
	}
	if d.opt.BallastBytes > 0 && !d.ballast.Load() && free > d.opt.MinFree+2*d.opt.BallastBytes {
		f, err := d.fs.Create(path.Join(d.path, ballastFile))
		d.ballast.Store(err == nil || errors.Is(err, fs.ErrExist))
		if err != nil {
			return
		}
		_ = f.Allocate(0, d.opt.BallastBytes, false) // without fallocate the file is empty
		_ = f.Close()
	}
}

// roomForDeleted is how often the minimum of free space has to be free while deleted topics are kept.
const roomForDeleted = 16

// Short returns how many bytes should be free and are not, so that deleted topics have to go before appends are refused.
func (d *Dir) Short() int64 {
	_, free, err := d.space()
	if err != nil || d.opt.MinFree <= 0 {
		return 0
	}
	return max(0, roomForDeleted*d.opt.MinFree-free)
}

// opened notes that a sealed segment's file is open.
func (d *Dir) opened(store *segmentStore, s *segment) {
	d.mu.Lock()
	d.sealed = append(d.sealed, sealed{store, s})
	d.mu.Unlock()

	d.closeOldest()
}

// closeExcess closes the sealed segments that had to stay open beyond the limit, because they were not synced yet.
func (d *Dir) closeExcess() {
	d.mu.Lock()
	n := len(d.sealed)
	d.mu.Unlock()

	for n > 0 && d.closeOldest() {
		n--
	}
}

// closeOldest reports whether too many sealed segments are open, and if so tries to close the one that has been open longest.
func (d *Dir) closeOldest() bool {
	d.mu.Lock()
	if len(d.sealed) <= d.opt.MaxOpenSealed {
		d.mu.Unlock()
		return false
	}
	old := d.sealed[0]
	d.sealed = d.sealed[1:]
	d.mu.Unlock()

	if !old.store.closeSealed(old.s) {
		d.mu.Lock()
		d.sealed = append(d.sealed, old)
		d.mu.Unlock()
	}
	return true
}
