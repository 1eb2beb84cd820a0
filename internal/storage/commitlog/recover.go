package commitlog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/commitlog/walbinding"
	"github.com/klamm/klamm/internal/storage/disk"
)

// recovery rebuilds the state of a log from its files, before anybody else can use the log. It takes no lock.
type recovery struct {
	dir  partitionDir
	opts *Options
	lost func(name string, err error) error // takes the log offline, because its directory has disappeared

	// What the log takes over afterwards.
	state      logState
	prod       producer.Table
	unreplayed []walbinding.Entry // the log's entries in the last process's write-ahead log; nil after success
	unread     []unread           // what only klamm.recent vouches for
	unsynced   int64              // bytes that are not known to be durable

	known   []layout.Segment // the segments in the journal
	durable int64            // the offset below which everything was synced before the crash
	// knownFacts is what the journal says about the batches in known, even if it no longer describes the log as a whole.
	knownFacts segmentFacts

	reread      bool  // summaries do not count
	unadoptable int64 // the segments before this offset have been looked at for summaries
	committed   int64 // the greatest high watermark that the journal or a summary knows
	thinned     int64 // the offset after the last batch that was read and lacks records
	pace        snapshotPace
}

// run implements Log.recover.
func (r *recovery) run(u, recent *journal.Unit) error {
	have, err := r.dir.contents()
	absent := errors.Is(err, fs.ErrNotExist)
	if absent && u == nil {
		return nil
	}
	if err != nil && !absent {
		return fmt.Errorf("the directory of %s cannot be read: %w", r.dir.id.Dir(), err)
	}
	for _, name := range have.rubbish {
		if err := r.dir.d.fs.Remove(r.dir.path(name)); err != nil {
			return err
		}
	}
	if u != nil && u.Gen < have.mark.Since {
		// The log was emptied since.
		u = &journal.Unit{ID: u.ID, Start: have.mark.Start, Point: have.mark.Start, HighWatermark: have.mark.Start}
	}
	known := u != nil
	if !known {
		r.dir.id.TopicID = have.mark.Topic
		if u = (&journal.Unit{ID: *r.dir.id}); len(have.segments) > 0 {
			u.Start = have.segments[0].Base
		}
	}
	start := u.Start
	if have.marked && !r.dir.d.hooks.noMark {
		start = have.mark.Start
	}
	if u.Void {
		have.segments, have.replaced = nil, append(have.replaced, have.segments...)
	}
	for len(have.segments) > 1 && have.segments[1].Base <= start {
		have.segments, have.replaced = have.segments[1:], append(have.replaced, have.segments[0])
	}
	for _, f := range have.replaced {
		if err := r.dir.removeFiles(f.SegmentID); err != nil {
			return err
		}
	}
	r.committed = u.HighWatermark
	if known {
		r.known, r.durable = u.Segments, u.Point // a later start does not say that the records before it were synced
		r.knownFacts = segmentFacts{end: u.Point, lastEnd: -1, epochs: u.Epochs}
		for _, f := range have.segments {
			switch {
			case f.Gen <= u.Gen:
			case f.Until > 0:
				// A cleaner or a repair has written it, and it is durable. If a truncation came before, the next file says so.
				r.durable = max(r.durable, start, f.Until)
			default: // a truncation may have begun it, and the records from there on are others
				r.durable, r.committed = min(r.durable, f.Base), min(r.committed, f.Base)
			}
		}
	}
	if entries := r.unreplayed; len(entries) > 0 {
		topic := have.mark.Topic
		if topic == ([16]byte{}) {
			topic = u.ID.TopicID
		}
		// The names that decide what counts may not be durable, and the entries will soon be gone.
		if err := r.dir.d.fs.SyncDir(path.Clean(r.dir.path(""))); err != nil && !absent {
			return r.dir.d.fail(fmt.Errorf("fsync directory %s: %w", r.dir.path(""), err))
		}
		// Records before the log's start are needed too. Without them, a segment has a hole that
		// looks like damage.
		durable, err := r.dir.replay(entries, have.segments, topic, min(r.durable, u.Point))
		if err != nil {
			return err
		}
		r.durable = max(r.durable, durable)
	}
	point := u.Point
	sameLog := recent != nil && recent.Gen >= have.mark.Since && recent.ID.TopicID == have.mark.Topic
	if sameLog && (!known || recent.Point > u.Point) && describes(recent, have.segments, start) && r.dir.confirms(recent) {
		u = recent
	} else if !describes(u, have.segments, start) {
		u.ForgetContents()
		if u.Point = start; len(have.segments) > 0 {
			u.Point = min(start, have.segments[0].Base)
		}
	}
	if have.seeded && len(u.Segments) == 0 {
		first := start
		if len(have.segments) > 0 {
			first = have.segments[0].Base
		}
		seeded, err := r.dir.loadSeed(first)
		if err != nil {
			return err
		}
		if len(seeded) > 0 { // otherwise the seed is for another offset, and the journal may know more
			u.Producers = seeded
		}
	}
	u.Start = min(start, u.Point)
	r.state.restore(u, &r.prod, r.dir)
	r.state.made = !absent
	r.state.durable = len(r.known) > 0
	for _, s := range r.state.segs { // only the journal says what is durable
		i, found := slices.BinarySearchFunc(r.known, s.Base, func(k layout.Segment, base int64) int {
			return cmp.Compare(k.Base, base)
		})
		if !found || r.known[i].SegmentID != s.SegmentID {
			i = -1
		}
		if s.synced, s.dirSynced = 0, i >= 0; i >= 0 {
			s.synced = min(s.size, r.known[i].Size)
		}
		if s.synced < s.size {
			off := s.Base
			if i >= 0 {
				off = point
			}
			r.unread = append(r.unread, unread{s, s.synced, s.size, off})
		}
	}
	if n := len(r.state.segs); n > 0 {
		have.segments = have.segments[n-1:]
	}
	if err := r.readAll(have.segments); err != nil {
		return err
	}
	return r.finish(have.mark, start)
}

// readAll adds files to the log, from their summaries or by reading them, up to the first unfinished write.
func (r *recovery) readAll(files []segmentFile) error {
	for len(files) > 0 {
		adopted, err := r.adoptSummaries(files)
		if err != nil {
			return err
		}
		files = files[adopted:] // the last one has no summary

		bad, err := r.scan(files)
		if err != nil {
			return err
		}
		if bad != nil {
			return r.putAside(files[0], files[1:], bad)
		}

		files = files[1:]
		if len(files) > 0 {
			r.sealScanned(files[0].Base)
		}
	}
	return nil
}

// finish sets the offsets once the segments are read. start is where the log begins.
func (r *recovery) finish(mark layout.StartMark, start int64) error {
	if r.state.end < r.durable {
		r.missing(r.durable, nil)
	}
	r.state.gen = max(r.state.gen, mark.Since)
	for _, s := range r.state.segs {
		r.state.gen = max(r.state.gen, s.Gen)
	}
	if r.state.end < start { // the log was emptied, or the records after its start never reached the disk
		if len(r.state.segs) > 0 {
			// So far, only the segments' generation tells that the journal's records were truncated.
			err := r.dir.putMark(start, r.state.gen)
			if err == nil {
				err = r.syncNames()
			}
			if err != nil {
				return err
			}
		}
		for _, s := range r.state.segs {
			r.remove(s)
		}
		r.state.segs, r.state.end = nil, start
		r.prod.DropIdle() // a unit without segments cannot name these files
	}
	r.state.start = start
	r.state.flushed, r.state.direct = min(max(r.durable, start), r.state.end), r.state.end
	r.state.hw = min(max(r.committed, start), r.state.flushed)
	r.state.pruneDamage()
	r.state.eps = r.state.eps.Cut(r.state.end + 1)
	r.state.cleaned.truncate(r.state.end)
	purges := &r.state.cleaned.purges
	purges.assumed = max(0, min(r.thinned, r.state.end)-purges.end)
	purges.end += purges.assumed
	r.state.txns.update(&r.prod)
	r.prod.FreeEnded()
	r.state.txns.advance(r.state.hw)
	r.state.txns.ended = coalesced(r.state.txns.ended)
	r.state.txns.forgetBefore(r.state.start)
	if active := r.state.segs.last(); active != nil {
		r.saveIndex(active, unsavedAtCheckpoint)
		r.prod.EvictMost(r.dir.idleFiles())
	}
	r.state.stale = true
	r.unsynced, r.unreplayed = 0, nil
	for _, s := range r.state.segs {
		r.unsynced += s.size - s.synced
	}
	return nil
}

// describes reports whether a unit belongs to the log that files make up. Segments below start may be missing, so it removes
// them from the unit.
func describes(u *journal.Unit, files []segmentFile, start int64) bool {
	for len(u.Segments) > 1 && u.Segments[1].Base <= start {
		u.Segments = u.Segments[1:]
	}
	if len(u.Segments) > len(files) {
		return false
	}
	for i, s := range u.Segments {
		if files[i].SegmentID != s.SegmentID || files[i].size < s.Size {
			return false
		}
	}

	n := len(u.Segments)
	return len(files) == n || files[n].Base >= u.Point && (n > 0 || files[0].Base == u.Point)
}

// scan reads the first of files, above what the journal knows. bad is the reason why the log has
// to end before the last bytes that were written: a crash interrupted a write. Everything else
// that is not a batch is damage, and stays in the log.
func (r *recovery) scan(files []segmentFile) (bad error, err error) {
	file := files[0]
	next, newer := int64(-1), false
	if len(files) > 1 {
		next, newer = files[1].Base, files[1].Gen > file.Gen
	}
	var s *segment
	if n := len(r.state.segs); n > 0 && r.state.segs[n-1].SegmentID == file.SegmentID {
		s = r.state.segs[n-1]
	} else {
		if n > 0 && min(r.state.segs[n-1].Until, file.Base) > r.state.end && !r.shortened(r.state.segs[n-1]) {
			// A cleaner has removed the last batches.
			r.state.end = min(r.state.segs[n-1].Until, file.Base)
			r.state.cleaned.purges.purged(r.state.end)
		}
		if r.state.end < file.Base {
			reason := fmt.Errorf("%w: the next segment begins at offset %d, and %d was expected", errBad, file.Base, r.state.end)
			if r.dir.d.rebooted && r.state.end >= r.durable {
				return reason, nil
			}
			r.missing(file.Base, reason)
		}
		s = newEmptySegment(file.SegmentID)
		s.appended = r.dir.d.opt.Now().UnixMilli()
		r.state.segs = append(r.state.segs, s)
	}
	if file.size == s.size {
		return nil, nil
	}
	f, err := r.dir.d.fs.Open(r.dir.path(s.LogName()))
	if err != nil {
		return nil, err
	}
	s.h = newHandle(f)
	s.alloc = file.size
	s.dirSynced = false
	from := s.size
	end := file.size
	if f, ok := f.(disk.Sparse); ok { // prepared space need not be read
		if e, err := f.DataEnd(s.size); err == nil {
			end = min(end, e)
		}
	}
	w := r.dir.d.walk(f, s.size, max(s.Base, r.state.end), end, 1<<20)
	w.facts.uncleaned = file.Until == 0
	defer w.close()
	defer func() { r.dir.d.metrics.recovered.Add(float64(w.pos - from)) }()
	ends, most := next, int64(math.MaxInt64)
	if next >= 0 {
		most = next
	}
	if file.Until > 0 { // a cleaner may have removed its last batches
		ends, most = -1, min(most, file.Until)
	}
	epoch, knownSize := r.state.eps.Last(), r.knownSize(s)
	now := r.dir.d.opt.Now().UnixMilli()
	for !newer || w.off < next { // the rest was truncated
		b, err := w.batch()
		if err == io.EOF {
			break
		}
		if err == nil {
			err = r.fits(b, epoch, w, ends, files[1:])
		}
		if err == nil && b.NextOffset() > most { // a gap before it would pass for a cleaner's
			err = outOfOrder(b, w.off)
		}
		if err == nil && w.pos < knownSize { // the last batch of a segment has no neighbor that could contradict it
			err = r.knownFacts.allow(b)
		}
		if err != nil {
			if !isBad(err) {
				return nil, err
			}
			written, werr := w.written()
			if werr != nil {
				return nil, werr
			}
			if written == w.pos {
				break // prepared space
			}
			d, derr := r.judge(s, w, written, next, err)
			if derr != nil {
				return nil, derr
			}
			if d == nil {
				return err, nil
			}
			r.noteDamage(d)
			s.size, r.state.end = w.pos, w.off
			continue
		}
		s.note(w.pos, b.BaseOffset(), b.MaxTimestamp(), r.dir.d.indexInterval(r.opts))
		if e := b.LeaderEpoch(); e > epoch {
			epoch = e
			r.state.eps = r.state.eps.Note(e, b.BaseOffset())
		}
		if err := r.prod.Replay(r.dir.idleFiles(), b, now); err != nil {
			return nil, err
		}
		r.state.cleaned.purges.observe(b, r.state.end, false)
		if lacksRecords(b) {
			r.thinned = b.NextOffset()
		}
		w.next(b)
		s.size, s.appended = w.pos, now
		r.state.end = w.off
	}
	return nil, nil
}

// shortened reports whether a segment that a cleaner has written has lost its last batches since. It has no prepared space,
// so zeros at its end were batches too.
func (r *recovery) shortened(s *segment) bool {
	return s.alloc > s.size || r.knownSize(s) > s.size
}

// knownSize returns the size that the journal has for a segment, or 0.
func (r *recovery) knownSize(s *segment) int64 {
	i, found := slices.BinarySearchFunc(r.known, s.Base, func(k layout.Segment, base int64) int { return cmp.Compare(k.Base, base) })
	if !found || r.known[i].SegmentID != s.SegmentID {
		return 0
	}
	return r.known[i].Size
}

// missing notes that the records from the log's end up to offset to are missing. The log
// continues there.
func (r *recovery) missing(to int64, reason error) {
	d := &Damage{From: r.state.end, To: to, Path: r.dir.path(missingName(r.state.end)), reason: reason}
	if i := slices.IndexFunc(r.known, func(s layout.Segment) bool { return r.state.end <= s.Base && s.Base < to }); i >= 0 {
		d.Path = r.dir.path(r.known[i].LogName())
	} else if n := len(r.state.segs); n > 0 {
		d.seg = r.state.segs[n-1]
		d.Path, d.Position = r.dir.path(d.seg.LogName()), d.seg.size
	}
	r.noteDamage(d)
	r.state.end = to
}

// judge decides what bytes are that are not a batch. They begin at the walker's position, written
// is where the last byte in the file was written, and reason says what is wrong. It returns nil
// if a crash interrupted the write. Nobody was told then that this batch, or any after it, is
// durable.
//
// If the machine went down, everything that was not synced can be missing. But a single wrong
// byte is never the result of a crash. If only the process ended, all that it wrote is there,
// except for the end of its last write. Then a batch after the bad one proves that this is damage,
// and both may have been acknowledged. The walker continues after the damage.
func (r *recovery) judge(s *segment, w *walker, written, next int64, reason error) (*Damage, error) {
	if r.dir.d.hooks.cutAll {
		return nil, nil
	}
	d := &Damage{From: w.off, Path: r.dir.path(s.LogName()), Position: w.pos, reason: reason, seg: s}
	most := next
	if next < 0 {
		most = w.off + math.MaxInt32
	}
	found, err := w.seek(most)
	if err == nil && r.dir.d.rebooted && d.From >= r.durable {
		end, zeros := w.pos, 0
		if !found {
			end, zeros = written, 4
		}
		var damaged bool
		if damaged, err = changed(w.f, d.Position, d.From, int(end-d.Position), zeros); err == nil && !damaged {
			return nil, nil
		}
	}
	switch {
	case err != nil:
		return nil, err
	case found:
		b, err := w.header()
		if err != nil {
			return nil, err
		}
		d.To = b.BaseOffset()
	case next >= 0:
		w.pos, d.To = written, next
	case written <= r.knownSize(s) && r.durable > d.From: // nothing was written after what the journal knows
		w.pos, d.To = written, r.durable
	default:
		w.pos = d.Position
		if torn, err := w.interrupted(written); err != nil || torn && w.off >= r.durable {
			return nil, err
		}
		// Only the damaged header says how many records there were, in two places. An offset
		// must not be used again, so the greater number counts, unless the batch is too small.
		n, m := int64(1), int64(1)
		if written-w.pos >= record.HeaderSize {
			h, err := w.window(record.HeaderSize)
			if err != nil {
				return nil, err
			}
			n, m = int64(record.Batch(h).Count()), int64(record.Batch(h).LastOffsetDelta())+1
		}
		if max(n, m) > written-w.pos {
			n = min(n, m)
		}
		d.To = max(d.From+min(max(n, m, 1), written-w.pos), r.durable)
		w.pos = written
	}
	d.Bytes = w.pos - d.Position
	w.off = d.To
	return d, nil
}

// changed reports whether a single byte of a small batch has changed. No crash does that, because
// what never reached the disk reads as zeros up to the end of a sector. The batch is at pos in the
// file and begins at offset. It has size bytes, or up to zeros more.
func changed(f disk.File, pos, offset int64, size, zeros int) (bool, error) {
	const small, sector = 1 << 10, 512 // see record.Batch.Mend for small
	if size < record.HeaderSize || size > small {
		return false, nil
	}
	b := make([]byte, size+zeros)
	n, err := f.ReadAt(b, pos)
	if n < size || err != nil && err != io.EOF {
		return false, err
	}
	// One in 7,000 batches of which a part is missing has a CRC that a single byte would make right.
	const gap = 16
	for end := sector - int(pos%sector); end <= size; end += sector {
		if end >= gap && len(bytes.Trim(b[end-gap:end], "\x00")) == 0 {
			return false, nil
		}
	}
	for ; size <= n; size++ {
		was := record.Batch(slices.Clone(b[:size]))
		was.SetBaseOffset(offset)
		if !was.Mend() {
			continue
		}
		at := -1
		for i := range was {
			if was[i] != b[i] {
				if at >= 0 {
					return false, nil
				}
				at = i
			}
		}
		if at < 0 { // the leader epoch is wrong
			return was.LeaderEpoch() != 0, nil
		}
		return b[at] != 0 || at+1 < n && b[at+1] != 0 && (pos+int64(at)+1)%sector != 0, nil
	}
	return false, nil
}

// fits returns what is wrong with the batch at the walker's position. The CRC does not cover the
// offset and the epoch, so they are compared with the batches around it.
func (r *recovery) fits(b record.Batch, epoch int32, w *walker, ends int64, later []segmentFile) error {
	if !r.dir.d.hooks.noCRC {
		if err := b.Check(); err != nil {
			return err
		}
	}
	e := b.LeaderEpoch()
	ok := e >= epoch
	if e > epoch {
		next, found, err := r.epochAfter(b, w, later)
		if err != nil {
			return err
		}
		ok = !found || next >= e || next < epoch // in the last case, the next batch is wrong
	}
	if !ok {
		return fmt.Errorf("%w: leader epoch %d between batches of epoch %d", errBad, e, epoch)
	}

	// The log's last batch has no neighbor that could contradict its offset.
	if tooFar(b, w.off) {
		return outOfOrder(b, w.off)
	}

	return w.follows(b, ends)
}

// epochAfter returns the leader epoch of the first batch after b, which may follow damage or be in a later file. If nothing
// contradicted a raised epoch, all later batches would count as damaged instead, and no replica's batches would fit there.
func (r *recovery) epochAfter(b record.Batch, w *walker, later []segmentFile) (epoch int32, found bool, err error) {
	v := w.behind(b)
	defer v.close()
	v.off = w.off
	epoch, found, err = v.nextEpoch()

	for ; len(later) > 0 && !found && err == nil; later = later[1:] {
		epoch, found, err = r.firstEpoch(later[0])
	}
	return epoch, found, err
}

// firstEpoch returns the leader epoch of a file's first batch.
func (r *recovery) firstEpoch(file segmentFile) (epoch int32, found bool, err error) {
	f, err := r.dir.d.fs.Open(r.dir.path(file.LogName()))
	if err != nil {
		return 0, false, err
	}
	defer f.Close()

	w := r.dir.d.walk(f, 0, file.Base, file.size, record.HeaderSize)
	defer w.close()
	return w.nextEpoch()
}

// nextEpoch returns the leader epoch of the batch at the walker's position, or of the first one after damage there.
func (w *walker) nextEpoch() (epoch int32, found bool, err error) {
	const reach = 1 << 20 // mostly this is prepared space, which a start has no time to search

	b, err := w.header()
	if isBad(err) {
		w.end = min(w.end, w.pos+reach)
		if found, err := w.seek(math.MaxInt64); !found {
			return 0, false, err
		}
		b, err = w.header()
	}

	switch {
	case err == io.EOF:
		return 0, false, nil
	case err != nil:
		return 0, false, err
	}
	return b.LeaderEpoch(), true, nil
}

// putAside removes everything after the last good batch from the log, and keeps it in files whose
// names say when and why. file is the segment that contains the first of it.
func (r *recovery) putAside(file segmentFile, later []segmentFile, bad error) error {
	at := int64(0)
	var s *segment
	if n := len(r.state.segs); n > 0 && r.state.segs[n-1].SegmentID == file.SegmentID {
		s = r.state.segs[n-1]
		at = s.size
	}
	name := r.dir.path(file.LogName())
	aside := func(at int64, reason string) string {
		return fmt.Sprintf("%s%d-%d-%s", keptInfix, at, time.Now().Unix(), reason)
	}
	kept := name + aside(at, "torn")
	r.dir.logger().Warn("a crash interrupted the last writes to a log; they are removed from it and kept in another file",
		"event", "log_cut",
		"segment", name, "position", at, "bytes", file.size-at, "offset", r.state.end, "reason", bad, "kept_as", kept)
	if s == nil {
		later = append([]segmentFile{file}, later...)
	} else {
		if err := r.copyAside(s, file.size, kept); err != nil {
			return err
		}
		if err := s.h.f.Truncate(at); err != nil {
			return err
		}
		s.alloc = at
		if err := s.h.f.Sync(); err != nil {
			return r.dir.d.fail(fmt.Errorf("fsync %s: %w", name, err))
		}
	}
	if err := r.dir.removeKeyFiles(append([]segmentFile{file}, later...)); err != nil {
		return err
	}
	for _, f := range later {
		if err := r.dir.d.fs.Rename(r.dir.path(f.LogName()), r.dir.path(f.LogName()+aside(0, "behind"))); err != nil {
			return err
		}
	}
	return r.dir.d.fs.SyncDir(path.Clean(r.dir.path("")))
}

// copyAside copies what follows the last good batch of a segment to a file.
func (r *recovery) copyAside(s *segment, size int64, name string) error {
	f, err := r.dir.d.fs.Create(name)
	for i := 2; errors.Is(err, fs.ErrExist); i++ {
		f, err = r.dir.d.fs.Create(name + "-" + strconv.Itoa(i))
	}
	if err != nil {
		return err
	}
	defer f.Close()
	buf := r.dir.d.buffers.get(int(min(1<<20, size-s.size)))
	defer r.dir.d.buffers.put(buf)
	for pos := s.size; pos < size; {
		b := buf.b[:min(int64(len(buf.b)), size-pos)]
		n, err := s.h.f.ReadAt(b, pos)
		if n == 0 {
			return err
		}
		if _, err := f.WriteAt(b[:n], pos-s.size); err != nil {
			if errors.Is(err, disk.ErrFull) {
				// Nobody relies on these bytes, so they must not prevent the start.
				r.dir.logger().Warn("no space to keep the removed bytes", "event", "log_cut_lost", "kept_bytes", pos-s.size, "err", err)
				return nil
			}
			return err
		}
		pos += int64(n)
	}
	return nil
}

// syncNames makes the partition's directory and the names of its files durable.
func (r *recovery) syncNames() error {
	if !r.state.durable {
		if err := r.dir.syncParent(); err != nil {
			return err
		}
		r.state.durable = true
	}
	return r.dir.sync(r.lost)
}

// remove closes a segment and deletes its files.
func (r *recovery) remove(s *segment) {
	if s.h != nil {
		s.h.release()
		s.h = nil
	}
	r.dir.delete(s.SegmentID, r.opts)
}
