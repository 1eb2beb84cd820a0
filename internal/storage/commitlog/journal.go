package commitlog

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"math"
	"path"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/storage/disk"
)

// The journal consists of frames. docs/reference/format/journal.md has the format.
const (
	journalFile  = "klamm.journal"
	frameHead    = 8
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
	segs  []unitSegment
	eps   epochs
	prod  []producer
	ended []endedTxn
	bad   []unitDamage

	aborted []abortedTxn

	cleaned, cleanedAt int64 // see Log
	purged             int64 // see purges.end

	// Only an amendment stores these; see amendment.go.
	idle              []idleRef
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

// unitSegment is a segment up to the recovery point. The last one may have grown.
type unitSegment struct {
	segmentID
	size                int64
	greatest            stamp
	firstTime, appended int64
}

// appendFrame appends a frame whose payload is kind and what fill appends.
func appendFrame(b []byte, kind byte, fill func([]byte) []byte) []byte {
	at := len(b)
	b = append(b, 0, 0, 0, 0, 0, 0, 0, 0, kind)
	if fill != nil {
		b = fill(b)
	}
	binary.BigEndian.PutUint32(b[at:], uint32(len(b)-at-frameHead))
	binary.BigEndian.PutUint32(b[at+4:], crc32.Checksum(b[at+frameHead:], castagnoli))
	return b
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
	return appendFrame(b, frameGroup, func(b []byte) []byte { return append(b, frames...) }), nil
}

// fitsGroup reports whether a unit of n bytes may join a group that has so many already.
func fitsGroup(has int, n int64) bool { return has == 0 || int64(has)+n <= maxGroup }

// nextFrame returns the payload and the size of the first frame of b, or 0 if it is not complete.
func nextFrame(b []byte) (payload []byte, size int) {
	if len(b) < frameHead+1 {
		return nil, 0
	}
	n := int64(binary.BigEndian.Uint32(b))
	if n < 1 || n > int64(len(b)-frameHead) {
		return nil, 0
	}
	p := b[frameHead : frameHead+n]
	if crc32.Checksum(p, castagnoli) != binary.BigEndian.Uint32(b[4:]) {
		return nil, 0
	}
	return p, frameHead + int(n)
}

// appendHead appends the first frames of a journal. They fill a sector, so that no later write can destroy them:
// without them, the next start would not know that the power has failed, and would mistake unfinished writes for
// damage.
func (j *journal) appendHead(b []byte) []byte {
	const unpadded = frameHead + 2 + frameHead + 1
	padding := make([]byte, max(0, j.sector-unpadded-len(j.boot)))
	b = appendFrame(b, frameBegin, func(b []byte) []byte { return append(append(b, journalLevel), padding...) })
	return j.appendOpen(b)
}

func (j *journal) appendOpen(b []byte) []byte {
	return appendFrame(b, frameOpen, func(b []byte) []byte { return append(b, j.boot...) })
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
		if holdsOnlyFiles(f, dir) {
			j.boot = f.CacheID(dir)
		}
		if err := replaceFile(f, j.name, j.appendHead(nil)); err != nil {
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

// holdsOnlyFiles reports whether dir is known to have no directories, and thus no logs.
func holdsOnlyFiles(f disk.FS, dir string) bool {
	list, err := f.List(dir)
	return err == nil && !slices.ContainsFunc(list, fs.DirEntry.IsDir)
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

	at := j.end + frameHead + 1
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
	const head = frameHead + 1 // with the kind
	frames := appendFrame(nil, frameGone, func(b []byte) []byte { return append(b, name...) })

	sector := int64(j.sector)
	unpadded := j.end + head + int64(len(frames)) + head
	padding := make([]byte, (sector-unpadded%sector)%sector)

	// Every release reads this as the deletion of a directory that it does not have.
	return appendFrame(frames, frameGone, func(b []byte) []byte { return append(b, padding...) })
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
	err := putFile(j.fs, j.name, head, func(to disk.File) error {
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
			l.units[names[0]] = unitRef{l.end + frameHead + 1 + int64(at), r.n}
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
		if _, n := nextFrame(b[at:]); n == 0 {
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
			clean := appendFrame(nil, frameGone, func(b []byte) []byte { return append(b, cleanPrefix[1:]...) })
			return j.note(clean, nil)
		}
	}
	return j.append(appendFrame(nil, frameClean, nil))
}

func appendUnit(b []byte, u *unit) []byte {
	b = binary.AppendUvarint(b, uint64(len(u.id.Topic)))
	b = append(b, u.id.Topic...)
	b = binary.AppendUvarint(b, uint64(u.id.Partition))
	b = append(b, u.id.TopicID[:]...)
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
		b = binary.AppendUvarint(b, uint64(s.base))
		b = binary.AppendUvarint(b, uint64(s.size))
		for _, v := range [...]int64{s.greatest.time, s.greatest.offset, s.firstTime, s.appended} {
			b = binary.AppendVarint(b, v)
		}
	}
	b = appendEpochs(b, u.eps)
	b = appendProducers(b, u.prod)
	b = appendEnded(b, u.ended)
	b = binary.AppendUvarint(b, uint64(u.gen))
	for _, s := range u.segs {
		b = binary.AppendUvarint(b, uint64(s.gen))
		b = binary.AppendUvarint(b, uint64(s.until))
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
	b = appendAborted(b, u.aborted)
	if u.cleanedAt == 0 {
		return b
	}
	b = binary.AppendUvarint(b, uint64(u.cleaned))
	return binary.AppendUvarint(b, uint64(u.cleanedAt))
}

func appendEpochs(b []byte, list epochs) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, e := range list {
		b = binary.AppendUvarint(b, uint64(e.epoch))
		b = binary.AppendUvarint(b, uint64(e.start))
	}
	return b
}

func appendEnded(b []byte, list []endedTxn) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, t := range list {
		b = binary.AppendUvarint(b, uint64(t.start))
		b = binary.AppendUvarint(b, uint64(t.marker))
	}
	return b
}

func appendAborted(b []byte, list []abortedTxn) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, t := range list {
		for _, v := range [...]int64{t.producer, t.start, t.marker, t.stable} {
			b = binary.AppendUvarint(b, uint64(v))
		}
	}
	return b
}

func appendProducers(b []byte, list []producer) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for i := range list {
		p := &list[i]
		for _, v := range [...]int64{p.id, int64(p.epoch), p.first, p.lastTime, p.appended, p.txnStart, p.lastMarker,
			int64(p.coordinator)} {
			b = binary.AppendVarint(b, v)
		}
		b = append(b, p.n)
		for _, s := range p.batches[:p.n] {
			b = binary.AppendUvarint(b, uint64(s.offset))
			b = binary.AppendUvarint(b, uint64(s.delta))
			b = binary.AppendUvarint(b, uint64(s.seq))
		}
	}
	return b
}

// unitReader reads what appendUnit has written. bad is set if the bytes end too early.
type unitReader struct {
	b   []byte
	bad bool
}

// uint31 reads a number that fits into an int32.
func (r *unitReader) uint31() int32 {
	v := r.uint()
	if v > math.MaxInt32 {
		r.bad, r.b = true, nil
		return 0
	}
	return int32(v)
}

// within reads a signed number between lo and hi.
func (r *unitReader) within(lo, hi int64) int64 {
	v := r.int()
	if v < lo || v > hi {
		r.bad, r.b = true, nil
		return 0
	}
	return v
}

func (r *unitReader) uint() int64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 || int64(v) < 0 {
		r.bad, r.b = true, nil
		return 0
	}
	r.b = r.b[n:]
	return int64(v)
}

func (r *unitReader) int() int64 {
	v, n := binary.Varint(r.b)
	if n <= 0 {
		r.bad, r.b = true, nil
		return 0
	}
	r.b = r.b[n:]
	return v
}

func (r *unitReader) bytes(n int64) []byte {
	if n > int64(len(r.b)) {
		r.bad, r.b = true, nil
		return nil
	}
	v := r.b[:n]
	r.b = r.b[n:]
	return v
}

// count reads the number of elements that follow, each of at least size bytes.
func (r *unitReader) count(size int64) int64 {
	n := r.uint()
	if n > int64(len(r.b))/size {
		r.bad, r.b = true, nil
		return 0
	}
	return n
}

// epochs reads what appendEpochs has written.
func (r *unitReader) epochs() (list epochs) {
	for range r.count(2) {
		list = append(list, epochStart{r.uint31(), r.uint()})
	}
	return list
}

// ended reads what appendEnded has written.
func (r *unitReader) ended() (list []endedTxn) {
	for range r.count(2) {
		list = append(list, endedTxn{r.uint(), r.uint()})
	}
	return list
}

// aborted reads what appendAborted has written.
func (r *unitReader) aborted() (list []abortedTxn) {
	n := r.count(4)
	list = slices.Grow(list, int(n))
	for range n {
		list = append(list, abortedTxn{r.uint(), r.uint(), r.uint(), r.uint()})
	}
	return list
}

// producers reads what appendProducers has written.
func (r *unitReader) producers() (list []producer) {
	count := r.count(9)
	list = slices.Grow(list, int(count))
	for range count {
		p := producer{
			id:          r.int(),
			epoch:       int16(r.within(math.MinInt16, math.MaxInt16)),
			first:       r.int(),
			lastTime:    r.int(),
			appended:    r.int(),
			txnStart:    r.int(),
			lastMarker:  r.int(),
			coordinator: int32(r.within(math.MinInt32, math.MaxInt32)),
		}
		n := r.bytes(1)
		if r.bad || n[0] > rememberedBatches {
			r.bad, r.b = true, nil
			return nil
		}
		p.n = n[0]
		for i := range p.batches[:p.n] {
			p.batches[i] = sent{offset: r.uint(), delta: r.uint31(), seq: r.uint31()}
		}
		list = append(list, p)
	}
	return list
}

func parseUnitID(b []byte) (ID, []byte, bool) {
	r := unitReader{b: b}
	id := ID{Topic: string(r.bytes(r.uint())), Partition: r.uint31()}
	copy(id.TopicID[:], r.bytes(16))
	return id, r.b, !r.bad && id.Topic != "" && id.Partition >= 0
}

var errUnit = errors.New("the journal's entry is malformed")

func parseUnit(b []byte) (*unit, error) {
	u := &unit{}
	var ok bool
	if u.id, b, ok = parseUnitID(b); !ok {
		return nil, errUnit
	}
	r := unitReader{b: b}
	u.start, u.hw, u.point = r.uint(), r.uint(), r.uint()
	purged := r.uint()
	u.void = purged == 1
	for range r.count(6) {
		u.segs = append(u.segs, unitSegment{segmentID: segmentID{base: r.uint()}, size: r.uint(),
			greatest: stamp{r.int(), r.int()}, firstTime: r.int(), appended: r.int()})
	}
	u.eps = r.epochs()
	u.prod = r.producers()
	u.ended = r.ended()
	if len(r.b) > 0 { // format 1 ends here
		u.gen = uint32(r.uint31())
		for i := range u.segs {
			u.segs[i].gen, u.segs[i].until = uint32(r.uint31()), r.uint()
		}
		for range r.count(6) {
			u.bad = append(u.bad, unitDamage{string(r.bytes(r.uint())), r.uint(), r.uint(), r.uint(), r.uint(), r.uint() == 1})
		}
	}
	if len(r.b) > 0 {
		u.last = r.uint()
	}
	if len(r.b) > 0 {
		u.aborted = r.aborted()
	}
	if len(r.b) > 0 {
		u.cleaned, u.cleanedAt = r.uint(), r.uint()
	}
	if u.purged = purged - purgedBias; purged < purgedBias {
		u.purged = u.cleaned
	}
	if r.bad || len(r.b) != 0 || u.start > u.point {
		return nil, errUnit
	}
	for i, s := range u.segs {
		if i > 0 && s.base <= u.segs[i-1].base || s.base > u.point || s.size > maxSegmentBytes {
			return nil, errUnit
		}
	}
	if !u.eps.sorted() {
		return nil, errUnit
	}
	return u, nil
}
