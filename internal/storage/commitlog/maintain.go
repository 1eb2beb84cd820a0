package commitlog

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// maintain does what is due every second, every few minutes, or when somebody asks, until ctx
// ends. See rest.go for an idle directory.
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
				d.checkpointFlushed()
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

// checkpoints writes the checkpoints that are requested, until ctx ends. They wait for the device's scheduler, which the checks
// of maintain must not.
func (d *Dir) checkpoints(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.checkpointDue:
		}

		d.mu.Lock()
		due := d.due
		d.due = nil
		d.mu.Unlock()
		if len(due) > 0 {
			// If the disk is full, the journal falls behind, and a crash costs more reading.
			if err := d.checkpointNow(due); err != nil && d.Err() == nil {
				d.opt.Logger.Warn("the journal could not be updated", "event", "checkpoint_failed", "directory", d.path, "err", err)
			}
		}
	}
}

// checkpointEvery is how far the journal may fall behind what is flushed. After a power
// failure, nothing else distinguishes damage from unfinished writes.
const checkpointEvery = 30 * time.Second

// checkpointFlushed requests a checkpoint of every log that has changed and needs no fsync for
// it.
func (d *Dir) checkpointFlushed() {
	for l := range d.all() {
		l.store.st.Lock()
		due := l.store.stale && l.store.made && l.flusher.flushed == l.store.end
		l.store.st.Unlock()
		if due {
			d.checkpoint(l)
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

// checkpoint requests a checkpoint of a log.
func (d *Dir) checkpoint(l *Log) {
	l.store.st.Lock()
	told := l.pending
	l.pending = true
	l.store.st.Unlock()
	if told {
		return
	}
	d.mu.Lock()
	d.due = append(d.due, l)
	d.mu.Unlock()
	cadence.Wake(d.checkpointDue)
}

func (d *Dir) poke() {
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// captured is a unit that is not in the journal yet.
type captured struct {
	l *Log
	u *unit
}

// checkpointNow makes logs durable and writes their units to the journal.
func (d *Dir) checkpointNow(logs []*Log) error {
	var units []captured
	var failed error
	for group := range slices.Chunk(logs, syncGroup) {
		synced, err := d.captureAndSync(group)
		if err != nil && d.Err() != nil {
			return err
		}
		units = append(units, synced...)
		failed = cmp.Or(failed, err)
	}
	if err := d.write(units); err != nil {
		return err
	}
	return failed
}

// captureAndSync returns the units of those logs that it could make durable. They are captured before the sync, so that none
// describes more than is durable.
func (d *Dir) captureAndSync(logs []*Log) (synced []captured, failed error) {
	var units []captured
	var flushers []*logFlusher
	for _, l := range logs {
		l.mu.Lock()
		units = append(units, captured{l, l.capture()})
		l.sinceUnit = 0
		l.mu.Unlock()
		flushers = append(flushers, &l.flusher)
	}

	errs := map[*logFlusher]error{}
	d.syncTogether(iosched.Sync, flushers, func(lf *logFlusher, err error) { errs[lf] = err })

	for _, c := range units {
		err := errs[&c.l.flusher]
		if err == nil {
			err = c.l.flusher.nameAll()
		}

		switch {
		case err == nil:
			c.l.store.saveIndexes(unsavedAtCheckpoint)
			synced = append(synced, c)
		case !c.l.deleted() || d.Err() != nil:
			c.l.store.markStale()
			failed = err
		}
	}
	return synced, failed
}

// capture returns a unit for the log as it is now, which will go into the journal. mu is held.
func (l *Log) capture() *unit {
	l.store.st.Lock()
	l.pending, l.store.stale = false, false
	l.store.st.Unlock()
	return l.unit()
}

// unit returns a unit for the log as it is now. mu is held.
func (l *Log) unit() *unit {
	u := &unit{id: l.id}
	for _, p := range l.prod.m {
		u.prod = append(u.prod, *p)
	}
	l.store.st.Lock()
	defer l.store.st.Unlock()
	u.start, u.hw, u.point, u.gen = l.store.start, l.store.hw, l.store.end, l.store.gen
	for _, s := range l.store.segs {
		u.segs = append(u.segs, unitSegment{s.segmentID, s.size, s.greatest, s.firstTime, s.appended})
		u.last = s.last
	}
	u.eps = append(u.eps, l.store.eps...)
	u.ended = append(u.ended, l.txns.ended...)
	u.aborted = append(u.aborted, l.txns.aborted...)
	u.cleaned, u.cleanedAt, u.purged = l.compactor.cleaned.to, l.compactor.cleaned.at, l.compactor.cleaned.purges.end
	for _, d := range l.store.damage {
		u.bad = append(u.bad, unitDamage{path.Base(d.Path), d.Position, d.Bytes, d.From, d.To, d.tail})
	}
	return u
}

// write writes units to the journal, except for logs that were deleted, and compacts the journal
// if most of it is old.
func (d *Dir) write(units []captured) error {
	if err := d.recordCommit(); err != nil && d.Err() != nil {
		return err
	}

	j := d.journal
	j.mu.Lock()
	defer j.mu.Unlock()

	var frames, frame []byte
	refs := map[string]unitRef{}
	flush := func() error {
		if len(frames) > 0 {
			if err := d.noteJournal(frames, refs); err != nil {
				for _, c := range units {
					c.l.store.markStale()
				}
				return err
			}
		}

		d.metrics.checkpoints.Add(float64(len(refs)))
		frames = frames[:0]
		clear(refs)
		return d.compactJournal() // after each group, because one checkpoint can double the file
	}

	for _, c := range units {
		if c.l.deleted() {
			continue
		}

		frame = appendFrame(frame[:0], frameUnit, func(b []byte) []byte { return appendUnit(b, c.u) })
		if !fitsGroup(len(frames), int64(len(frame))) {
			if err := flush(); err != nil {
				return err
			}
		}
		refs[c.u.id.dir()] = unitRef{int64(len(frames)), int64(len(frame))}
		frames = append(frames, frame...)
	}
	return flush()
}

// noteGone makes it durable that the journal's unit of a log, if it has one, no longer counts.
func (d *Dir) noteGone(name string) error {
	j := d.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	if _, known := j.units[name]; !known {
		return nil
	}

	if err := d.noteJournal(j.goneFrames(name), map[string]unitRef{name: {}}); err != nil {
		return err
	}
	return d.compactJournal()
}

// compactJournal rewrites the journal if most of it is old. Its mu is held.
func (d *Dir) compactJournal() error {
	if !d.journal.bloated() {
		return nil
	}

	err := d.journal.compact()
	if err == nil || errors.Is(err, disk.ErrFull) || errors.Is(err, disk.ErrNoDescriptor) {
		return nil // the next call tries again
	}
	return d.fail(fmt.Errorf("rewrite the journal: %w", err))
}

// noteJournal writes a group to the journal. On a full disk it uses the space of the ballast.
// The journal's mu is held.
func (d *Dir) noteJournal(b []byte, refs map[string]unitRef) error {
	err := d.journal.note(b, refs)
	if errors.Is(err, disk.ErrFull) {
		d.setFull(err)
		d.ballast.Store(false)
		if d.fs.Remove(path.Join(d.path, ballastFile)) == nil {
			err = d.journal.note(b, refs)
		}
	}
	var s *syncError
	if errors.As(err, &s) || err != nil && !errors.Is(err, disk.ErrFull) {
		return d.fail(fmt.Errorf("write the journal: %w", err))
	}
	return err
}

// moveAside renames a log's directory.
func (d *Dir) moveAside(l *Log, why string) error {
	name := l.name()
	var u *unit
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
	err := d.noteGone(name)
	d.forgetRecent(name)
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
		b := appendFrame(nil, frameUnit, func(b []byte) []byte { return appendUnit(b, u) })
		_ = putFile(d.fs, l.path(unitFile), b, func(disk.File) error { return nil })
	}
	aside := path.Join(d.path, l.id.asideName(tag, suffix))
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
		if err := d.removeAll(t.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			d.opt.Logger.Warn("a deleted file could not be removed", "event", "file_not_removed", "path", t.path, "err", err)
		}
	}
}

// removeAll removes a file, or a directory and the files in it.
func (d *Dir) removeAll(name string) error {
	if list, err := d.fs.List(name); err == nil {
		for _, e := range list {
			if err := d.fs.Remove(path.Join(name, e.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return d.fs.Remove(name)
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
