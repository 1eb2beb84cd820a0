package commitlog

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"path"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/leaderepoch"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/disk"
)

// The journal consists of frames. docs/reference/format/journal.md has the format.
const (
	journalFile  = "klamm.journal"
	journalLevel = 1 // format of the journal

	// maxGroup limits the bytes of the units in a group, unless it has only one.
	maxGroup = 16 << 20
	// maxUnit is what the length of a group's frame can express.
	maxUnit = math.MaxUint32 - 1

	// Releases up to 0.6 take a longer frame for damage, and do not start with a longer file. The journal stays within both
	// limits as long as its newest units allow that, so that a node can roll back. The reader has neither limit.
	oldMaxFrame   = 256 << 20
	oldMaxJournal = 4 << 30
)

// The kinds of frames.
const (
	frameBegin byte = 1 // the format; the first frame of a file
	frameOpen  byte = 2 // a process opened the directory; with the result of disk.FS.CacheID
	frameClean byte = 3 // the directory was stopped cleanly; only as the last frame
	frameGroup byte = 4 // frames of the next two kinds, written and synced together
	frameUnit  byte = 5 // everything about one partition
	frameGone  byte = 6 // a partition was deleted
)

// journal is the journal of a log directory.
type journal struct {
	fs   disk.FS
	name string
	boot string // identifies the page cache to which the logs were written
	lost error  // why the last journal could not be used, or nil
	// volatile means that nothing is synced, because it is about what is not synced either.
	volatile bool
	// sector is the disk's physical sector size, or 0 if the file need not survive a power failure.
	sector int

	mu    sync.Mutex
	f     disk.File
	end   int64
	live  int64              // size of the newest units
	units map[string]unitRef // by the name of the partition's directory, and by its amendmentKey
	// oversized means that the file had a frame above oldMaxFrame when it was opened.
	oversized bool
}

// unitRef is the place of a partition's newest unit.
type unitRef struct {
	pos int64
	n   int64
}

// unit is what the journal says about one partition, at one moment.
type unit struct {
	id    ID
	start int64
	hw    int64
	point int64 // recovery point: everything below is durable
	void  bool  // Klamm 0.2 was emptying the log, and no file counts
	gen   uint32
	last  int64 // position of the last batch, in the last segment
	segs  []layout.Segment
	eps   leaderepoch.History
	prod  []producer.Producer
	ended []producer.Ended
	bad   []unitDamage

	aborted []producer.Aborted

	cleaned, cleanedAt int64 // see Log
	purged             int64 // see purges.end

	// Only an amendment stores these; see amendment.go.
	idle              []producer.IdleRef
	storedTo, longest int64 // see txnIndex

	// amends means that the unit has only the last segment, and the producers and aborted transactions from basePoint on.
	amends bool
	// basePoint is the point of the base that the unit was read with, or -1 if it cannot be amended.
	basePoint int64
	// complete has all producers and aborted transactions of an incomplete unit, for an older release. It is usually nil.
	complete *unit
}

// purgedBias is added to unit.purged, which shares a field with unit.void. Klamm 0.3 refuses units with more fields, but
// ignores all values of this one except 1.
const purgedBias = 2

// unitDamage is a Damage; file is its segment's name.
type unitDamage struct {
	file                 string
	pos, bytes, from, to int64
	tail                 bool
}

// appendGroup appends a group of frames, unless there are none.
func appendGroup(b, frames []byte) ([]byte, error) {
	switch {
	case len(frames) == 0:
		return b, nil
	case int64(len(frames)) > maxUnit:
		return nil, fmt.Errorf("the state of a partition has %d bytes, and the limit is 4 GiB; "+
			"lower producer.id.expiration.ms", len(frames))
	}
	return framing.Append(b, frameGroup, func(b []byte) []byte { return append(b, frames...) }), nil
}

// fitsGroup reports whether a unit of n bytes may join a group that has so many already.
func fitsGroup(has int, n int64) bool { return has == 0 || int64(has)+n <= maxGroup }

// appendHead appends the first frames of a journal. They fill a sector, so that no later write can destroy them:
// without them, the next start would not know that the power has failed, and would mistake unfinished writes for
// damage.
func (j *journal) appendHead(b []byte) []byte {
	const unpadded = framing.HeadSize + 2 + framing.HeadSize + 1
	padding := make([]byte, max(0, j.sector-unpadded-len(j.boot)))
	b = framing.Append(b, frameBegin, func(b []byte) []byte { return append(append(b, journalLevel), padding...) })
	return j.appendOpen(b)
}

func (j *journal) appendOpen(b []byte) []byte {
	return framing.Append(b, frameOpen, func(b []byte) []byte { return append(b, j.boot...) })
}

// openJournal opens the directory's journal, or creates one. clean reports that the last stop was
// clean, and the journal is complete. Otherwise the logs have to be recovered, followed by a call of
// recovered.
func openJournal(f disk.FS, dir string) (j *journal, clean bool, err error) {
	j = &journal{fs: f, name: path.Join(dir, journalFile), sector: f.SectorSize(dir), units: map[string]unitRef{}}
	l, missing := loadJournalFile(f, j.name)
	if missing != nil && !errors.Is(missing, fs.ErrNotExist) {
		return nil, false, missing
	}
	// If the machine went down, the start after a crash during recovery has to know it too.
	if j.boot = l.boot; l.clean {
		j.boot = f.CacheID(dir)
	}
	if !l.whole {
		if j.lost = missing; j.lost == nil {
			j.lost = fmt.Errorf("%s is damaged", j.name)
		}
		// Without logs there is nothing to recover, so recovered need not write the journal a second time.
		if disk.HoldsOnlyFiles(f, dir) {
			j.boot = f.CacheID(dir)
		}
		if err := disk.ReplaceFile(f, j.name, j.appendHead(nil)); err != nil {
			return nil, false, err
		}
		if j.f, err = f.Open(j.name); err == nil {
			j.end, err = j.f.Size()
		}
		return j, false, err
	}
	if j.f, err = f.Open(j.name); err != nil {
		return nil, false, err
	}
	j.end, j.units, j.live = l.end, l.units, l.live
	j.oversized = l.oversized
	// From now on the directory is not clean, before anything is read (KAFKA-10471).
	if err = j.f.Truncate(j.end); err == nil && !l.clean {
		err = j.sync() // a process that was killed may not have done so, and nothing complete may follow a gap
	}
	if err == nil && hasUnsynced(f, dir) {
		err = j.rewriteUnsynced()
	}
	if err == nil {
		err = j.append(j.appendOpen(nil))
	}
	return j, l.clean, err
}

// rebooted reports whether the machine went down after the logs were written, or their file system may have been
// mounted again. What was not synced may be missing then.
func (j *journal) rebooted() bool {
	now := j.fs.CacheID(path.Dir(j.name))
	return j.boot != "" && now != "" && j.boot != now
}

// recovered notes that recovery is complete.
func (j *journal) recovered() error {
	if j.boot == j.fs.CacheID(path.Dir(j.name)) {
		return nil
	}
	anonymous := j.boot == ""
	j.boot = j.fs.CacheID(path.Dir(j.name))
	if anonymous { // the first sector has to name a page cache too
		return j.compact()
	}
	return j.append(j.appendOpen(nil))
}

// note writes frames as one group and syncs it. units are the places of the units in frames, by
// partition; a zero unitRef removes the partition. mu is held.
func (j *journal) note(frames []byte, units map[string]unitRef) error {
	group, err := appendGroup(nil, frames)
	if err != nil {
		return err
	}

	at := j.end + framing.HeadSize + 1
	if err := j.append(group); err != nil {
		return err
	}
	for name, r := range units {
		j.live += r.n - j.units[name].n
		if r.n == 0 {
			delete(j.units, name)
			continue
		}
		j.units[name] = unitRef{at + r.pos, r.n}
	}
	return nil
}

// goneFrames returns the frames of the next group, which says that a partition's directory was deleted. It ends with
// its sector, so that no torn write can destroy it: the last unit would count again, and its segments as lost. mu is held.
func (j *journal) goneFrames(name string) []byte {
	const head = framing.HeadSize + 1 // with the kind
	frames := framing.Append(nil, frameGone, func(b []byte) []byte { return append(b, name...) })

	sector := int64(j.sector)
	unpadded := j.end + head + int64(len(frames)) + head
	padding := make([]byte, (sector-unpadded%sector)%sector)

	// Every release reads this as the deletion of a directory that it does not have.
	return framing.Append(frames, frameGone, func(b []byte) []byte { return append(b, padding...) })
}

// append writes and syncs a frame. If the write fails, nothing of it is left.
func (j *journal) append(b []byte) error {
	if _, err := j.f.WriteAt(b, j.end); err != nil {
		return errors.Join(err, j.f.Truncate(j.end))
	}
	if !j.volatile {
		if err := j.sync(); err != nil {
			return err
		}
	}
	j.end += int64(len(b))
	return nil
}

// sync makes the file durable, or returns a syncError.
func (j *journal) sync() error {
	if err := j.f.Sync(); err != nil {
		return &syncError{err}
	}
	return nil
}

// syncError is the error of an fsync. It stops the directory.
type syncError struct{ err error }

func (e *syncError) Error() string { return "fsync: " + e.err.Error() }
func (e *syncError) Unwrap() error { return e.err }

// bloated reports whether the file should be compacted: most of it is old, or release 0.6 could soon not read it.
func (j *journal) bloated() bool {
	mostlyOld := j.end > 1<<20 && j.end > 4*j.live
	// A compaction has to gain something, or a journal whose newest units are that large would be rewritten after each group.
	nearLimit := j.end > oldMaxJournal-2*oldMaxFrame && j.end-j.live > j.live/8

	return mostlyOld || nearLimit || j.oversized
}

// compact replaces the file by one with only the newest units.
func (j *journal) compact() error { return j.rewrite(j.f, j.units) }

// replace replaces the file by one with only these units, which are like those of note. mu is held.
func (j *journal) replace(frames []byte, units map[string]unitRef) error {
	return j.rewrite(bytes.NewReader(frames), units)
}

// rewrite replaces the file by one with the units at these places of from. mu is held.
func (j *journal) rewrite(from io.ReaderAt, units map[string]unitRef) error {
	head := j.appendHead(nil)
	written := loaded{end: int64(len(head)), units: make(map[string]unitRef, len(units))}
	err := disk.PutFile(j.fs, j.name, head, func(to disk.File) error {
		if err := written.copyUnits(to, from, units); err != nil || j.volatile {
			return err
		}
		return to.Sync()
	})
	if err == nil && !j.volatile {
		err = j.fs.SyncDir(path.Dir(j.name))
	}
	if err != nil {
		return err
	}

	f, err := j.fs.Open(j.name)
	if err != nil {
		return fmt.Errorf("open %s, which was just replaced: %v", j.name, err) // not to be tried again, whatever it is
	}
	if j.f != nil {
		j.f.Close()
	}

	j.f = f
	j.end, j.units, j.live = written.end, written.units, written.live
	j.oversized = false
	return nil
}

// copyUnits appends units to the file that l describes, with one group in memory at a time.
func (l *loaded) copyUnits(to io.WriterAt, from io.ReaderAt, units map[string]unitRef) (err error) {
	// The order stays, because a base cancels the amendments before it.
	names := slices.SortedFunc(maps.Keys(units), func(a, b string) int { return cmp.Compare(units[a].pos, units[b].pos) })
	names = slices.DeleteFunc(names, func(name string) bool { return units[name].n == 0 })

	var frames, group []byte
	for len(names) > 0 {
		frames = frames[:0]
		for ; len(names) > 0 && fitsGroup(len(frames), units[names[0]].n); names = names[1:] {
			r, at := units[names[0]], len(frames)
			frames = append(frames, make([]byte, r.n)...)
			if n, err := from.ReadAt(frames[at:], r.pos); int64(n) < r.n {
				return fmt.Errorf("read the unit of %s: %w", names[0], err)
			}
			l.units[names[0]] = unitRef{l.end + framing.HeadSize + 1 + int64(at), r.n}
		}

		if group, err = appendGroup(group[:0], frames); err != nil {
			return err
		}
		if _, err := to.WriteAt(group, l.end); err != nil {
			return err
		}
		l.end += int64(len(group))
		l.live += int64(len(frames))
	}
	return nil
}

// unit returns the newest unit of a partition, or nil.
func (j *journal) unit(name string) (*unit, error) {
	j.mu.Lock()
	defer j.mu.Unlock() // a compaction would close the file

	base, ok := j.units[name]
	if !ok {
		return nil, nil
	}

	var b []byte
	for _, r := range [...]unitRef{base, j.units[amendmentKey(name)]} {
		if r.n == 0 {
			continue
		}

		at := len(b)
		b = append(b, make([]byte, r.n)...)
		if n, err := j.f.ReadAt(b[at:], r.pos); int64(n) < r.n {
			return nil, fmt.Errorf("read %s: %w", j.name, err)
		}
		if _, n := framing.Next(b[at:]); n == 0 {
			return nil, fmt.Errorf("%s is damaged at byte %d; restart the broker, which then reads the logs instead", j.name, r.pos)
		}
	}

	u, err := parseEntry(b)
	if err != nil {
		return nil, fmt.Errorf("%s at byte %d: %w", j.name, base.pos, err)
	}
	return u, nil
}

// markClean ends the journal with the frame for a clean stop.
func (j *journal) markClean() error {
	j.mu.Lock()
	defer j.mu.Unlock()

	for name := range j.units {
		if _, amended := j.units[amendmentKey(name)]; amended {
			clean := framing.Append(nil, frameGone, func(b []byte) []byte { return append(b, cleanPrefix[1:]...) })
			return j.note(clean, nil)
		}
	}
	return j.append(framing.Append(nil, frameClean, nil))
}

func appendUnit(b []byte, u *unit) []byte {
	b = layout.AppendID(b, u.id)
	b = binary.AppendUvarint(b, uint64(u.start))
	b = binary.AppendUvarint(b, uint64(u.hw))
	b = binary.AppendUvarint(b, uint64(u.point))
	if u.purged == u.cleaned && (u.cleanedAt != 0 || u.purged == 0) {
		b = append(b, 0)
	} else {
		b = binary.AppendUvarint(b, uint64(u.purged+purgedBias))
	}
	b = binary.AppendUvarint(b, uint64(len(u.segs)))
	for _, s := range u.segs {
		b = binary.AppendUvarint(b, uint64(s.Base))
		b = binary.AppendUvarint(b, uint64(s.Size))
		for _, v := range [...]int64{s.MaxTime, s.MaxTimeOffset, s.FirstTime, s.Appended} {
			b = binary.AppendVarint(b, v)
		}
	}
	b = leaderepoch.Append(b, u.eps)
	b = producer.AppendList(b, u.prod)
	b = producer.AppendEnded(b, u.ended)
	b = binary.AppendUvarint(b, uint64(u.gen))
	for _, s := range u.segs {
		b = binary.AppendUvarint(b, uint64(s.Gen))
		b = binary.AppendUvarint(b, uint64(s.Until))
	}
	b = binary.AppendUvarint(b, uint64(len(u.bad)))
	for _, d := range u.bad {
		b = binary.AppendUvarint(b, uint64(len(d.file)))
		b = append(b, d.file...)
		tail := int64(0)
		if d.tail {
			tail = 1
		}
		for _, v := range [...]int64{d.pos, d.bytes, d.from, d.to, tail} {
			b = binary.AppendUvarint(b, uint64(v))
		}
	}
	b = binary.AppendUvarint(b, uint64(u.last))
	if len(u.aborted) == 0 && u.cleanedAt == 0 {
		return b
	}
	b = producer.AppendAborted(b, u.aborted)
	if u.cleanedAt == 0 {
		return b
	}
	b = binary.AppendUvarint(b, uint64(u.cleaned))
	return binary.AppendUvarint(b, uint64(u.cleanedAt))
}

var errUnit = errors.New("the journal's entry is malformed")

func parseUnit(b []byte) (*unit, error) {
	u := &unit{}
	var ok bool
	if u.id, b, ok = layout.ParseID(b); !ok {
		return nil, errUnit
	}
	r := framing.NewReader(b)
	u.start, u.hw, u.point = r.Uint(), r.Uint(), r.Uint()
	purged := r.Uint()
	u.void = purged == 1
	for range r.Count(6) {
		u.segs = append(u.segs, layout.Segment{
			Base:          r.Uint(),
			Size:          r.Uint(),
			MaxTime:       r.Int(),
			MaxTimeOffset: r.Int(),
			FirstTime:     r.Int(),
			Appended:      r.Int(),
		})
	}
	u.eps = leaderepoch.Read(r)
	u.prod = producer.ReadList(r)
	u.ended = producer.ReadEnded(r)
	if len(r.Rest()) > 0 { // format 1 ends here
		u.gen = uint32(r.Uint31())
		for i := range u.segs {
			u.segs[i].Gen, u.segs[i].Until = uint32(r.Uint31()), r.Uint()
		}
		for range r.Count(6) {
			u.bad = append(u.bad, unitDamage{string(r.Bytes(r.Uint())), r.Uint(), r.Uint(), r.Uint(), r.Uint(), r.Uint() == 1})
		}
	}
	if len(r.Rest()) > 0 {
		u.last = r.Uint()
	}
	if len(r.Rest()) > 0 {
		u.aborted = producer.ReadAborted(r)
	}
	if len(r.Rest()) > 0 {
		u.cleaned, u.cleanedAt = r.Uint(), r.Uint()
	}
	if u.purged = purged - purgedBias; purged < purgedBias {
		u.purged = u.cleaned
	}
	if r.Bad() || len(r.Rest()) != 0 || u.start > u.point {
		return nil, errUnit
	}
	for i, s := range u.segs {
		if i > 0 && s.Base <= u.segs[i-1].Base || s.Base > u.point || s.Size > maxSegmentBytes {
			return nil, errUnit
		}
	}
	if !u.eps.Sorted() {
		return nil, errUnit
	}
	return u, nil
}
