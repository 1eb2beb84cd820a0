package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/klamm/klamm/internal/protocol/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
)

// adopt takes the log's state from a unit of the journal, without opening a file.
func (l *Log) adopt(u *unit) {
	l.start, l.flushed, l.end = u.start, u.point, u.point
	l.hw = min(max(u.hw, u.start), u.point)
	l.eps = u.eps
	l.firstOpen = -1
	l.gen = u.gen
	for i, us := range u.segs {
		s := newSegment(us.segmentID)
		s.last = u.last // of the last one
		s.size, s.synced, s.greatest, s.firstTime, s.appended = us.size, us.size, us.greatest, us.firstTime, us.appended
		s.dirSynced = true
		s.indexFile = i+1 < len(u.segs)
		l.segs = append(l.segs, s)
	}
	l.made, l.durable = len(u.segs) > 0, len(u.segs) > 0
	for i := range u.prod {
		p := u.prod[i]
		if l.prod.m == nil {
			l.prod.m = make(map[int64]*producer, len(u.prod))
		}
		l.prod.m[p.id] = &p
		if p.txnStart >= 0 {
			l.prod.open++
		}
	}
	l.firstOpen = l.prod.firstOpen()
	l.ended, l.aborted = u.ended, u.aborted
	l.cleaned, l.cleanedAt, l.purges.end = u.cleaned, u.cleanedAt, u.purged
	var bad []*Damage
	for _, b := range u.bad {
		d := &Damage{From: b.from, To: b.to, Path: l.path(b.file), Position: b.pos, Bytes: b.bytes, tail: b.tail}
		if i := slices.IndexFunc(l.segs, func(s *segment) bool { return s.logName() == b.file }); i >= 0 {
			d.seg = l.segs[i]
		}
		bad = append(bad, d)
	}
	l.setDamage(bad)
}

// recovery reads a log after a crash.
type recovery struct {
	l     *Log
	known []unitSegment // in the journal
	// durable is the offset below which everything was synced before the crash.
	durable int64
}

// recover reads the log above the recovery point of u, or all of it if u is nil. It also reads
// all of it if the journal is out of date, or if files are missing. If the process was killed, recent
// is what it has noted last, or nil. Then only what follows is read.
func (l *Log) recover(u, recent *unit) error {
	have, err := l.contents()
	absent := errors.Is(err, fs.ErrNotExist)
	if absent && u == nil {
		return nil
	}
	if err != nil && !absent {
		return fmt.Errorf("the directory of %s cannot be read: %w", l.name(), err)
	}
	for _, name := range have.rubbish {
		if err := l.d.fs.Remove(l.path(name)); err != nil {
			return err
		}
	}
	if u != nil && u.gen < have.mark.since {
		u = &unit{id: u.id, start: have.mark.start, point: have.mark.start, hw: have.mark.start} // the log was emptied since
	}
	known := u != nil
	if !known {
		l.id.TopicID = have.mark.topic
		if u = (&unit{id: l.id}); len(have.segments) > 0 {
			u.start = have.segments[0].base
		}
	}
	start := u.start
	if have.marked && !l.d.hooks.noMark {
		start = have.mark.start
	}
	if u.void { // Klamm 0.2 was emptying the log
		have.segments, have.replaced = nil, append(have.replaced, have.segments...)
	}
	for len(have.segments) > 1 && have.segments[1].base <= start {
		have.segments, have.replaced = have.segments[1:], append(have.replaced, have.segments[0])
	}
	for _, f := range have.replaced {
		if err := l.removeFiles(f.segmentID); err != nil {
			return err
		}
	}
	r := recovery{l: l}
	if known {
		r.known, r.durable = u.segs, max(u.point, start)
		for _, f := range have.segments {
			switch {
			case f.gen <= u.gen:
			case f.until > 0: // written by a cleaner, and durable; a truncation may have come before
				r.durable = max(start, f.until)
			default:
				r.durable = min(r.durable, f.base)
			}
		}
	}
	if entries := l.unreplayed; len(entries) > 0 {
		topic := have.mark.topic
		if topic == ([16]byte{}) {
			topic = u.id.TopicID
		}
		// The names that decide what counts may not be durable, and the entries will soon be gone.
		if err := l.d.fs.SyncDir(path.Clean(l.path(""))); err != nil && !absent {
			return l.d.fail(fmt.Errorf("fsync directory %s: %w", l.path(""), err))
		}
		// Records before the log's start are needed too. Without them, a segment has a hole that
		// looks like damage.
		durable, err := l.replay(entries, have.segments, topic, min(r.durable, u.point))
		if err != nil {
			return err
		}
		r.durable = max(r.durable, durable)
	}
	hw, point := u.hw, u.point
	if recent != nil && recent.gen >= have.mark.since && recent.id.TopicID == have.mark.topic && (!known || recent.point > u.point) &&
		recent.describes(have.segments, start) && l.confirms(recent) {
		u = recent
	} else if !u.describes(have.segments, start) {
		u.segs, u.eps, u.prod, u.ended, u.aborted, u.bad = nil, nil, nil, nil, nil, nil
		if u.point = start; len(have.segments) > 0 {
			u.point = min(start, have.segments[0].base)
		}
	}
	u.start = min(start, u.point)
	l.adopt(u)
	l.made = !absent
	l.durable = len(r.known) > 0
	for _, s := range l.segs { // only the journal says what is durable
		i := slices.IndexFunc(r.known, func(k unitSegment) bool { return k.segmentID == s.segmentID })
		if s.synced, s.dirSynced = 0, i >= 0; i >= 0 {
			s.synced = min(s.size, r.known[i].size)
		}
		s.indexFile = i >= 0 && i+1 < len(r.known)
		if s.synced < s.size {
			off := s.base
			if i >= 0 {
				off = point
			}
			l.unread = append(l.unread, unread{s, s.synced, s.size, off})
		}
	}
	if n := len(l.segs); n > 0 {
		have.segments = have.segments[n-1:]
	}
	for i := range have.segments {
		bad, err := r.scan(have.segments[i:])
		if err != nil {
			return err
		}
		if bad != nil {
			if err := l.putAside(have.segments[i], have.segments[i+1:], bad); err != nil {
				return err
			}
			break
		}
	}
	if l.end < r.durable {
		r.missing(r.durable, nil)
	}
	l.gen = max(l.gen, have.mark.since)
	for _, s := range l.segs {
		l.gen = max(l.gen, s.gen)
	}
	if l.end < start { // the log was emptied, or the records after its start never reached the disk
		if len(l.segs) > 0 {
			// So far, only the segments' generation tells that the journal's records were truncated.
			err := l.putMark(start, l.gen)
			if err == nil {
				err = l.syncNames()
			}
			if err != nil {
				return err
			}
		}
		for _, s := range l.segs {
			l.remove(s)
		}
		l.segs, l.end = nil, start
	}
	l.start = start
	l.flushed, l.direct = min(max(r.durable, start), l.end), l.end
	l.hw = min(max(hw, start), l.flushed)
	l.st.Lock()
	l.keepDamage()
	l.st.Unlock()
	l.eps = l.eps.cut(l.end + 1)
	l.cleaned, l.purges.end = min(l.cleaned, l.end), min(l.purges.end, l.end)
	l.firstOpen = l.prod.firstOpen()
	l.ended = append(l.ended, l.prod.ended...)
	l.aborted = append(l.aborted, l.prod.aborted...)
	l.prod.ended, l.prod.aborted = nil, nil
	l.forgetAborted()
	l.stale = true
	l.sinceUnit, l.unreplayed = 0, nil
	for _, s := range l.segs {
		l.sinceUnit += s.size - s.synced
	}
	return nil
}

// describes reports whether the unit belongs to the log that files make up. Segments below start
// may be missing.
func (u *unit) describes(files []segmentFile, start int64) bool {
	for len(u.segs) > 1 && u.segs[1].base <= start {
		u.segs = u.segs[1:]
	}
	if len(u.segs) > len(files) {
		return false
	}
	for i, s := range u.segs {
		if files[i].segmentID != s.segmentID || files[i].size < s.size {
			return false
		}
	}
	return len(files) == len(u.segs) || files[len(u.segs)].base >= u.point && (len(u.segs) > 0 || files[0].base == u.point)
}

// scan reads the first of files, above what the journal knows. bad is the reason why the log has
// to end before the last bytes that were written: a crash interrupted a write. Everything else
// that is not a batch is damage, and stays in the log.
func (r *recovery) scan(files []segmentFile) (bad error, err error) {
	l, file := r.l, files[0]
	next, newer := int64(-1), false
	if len(files) > 1 {
		next, newer = files[1].base, files[1].gen > file.gen
	}
	var s *segment
	if n := len(l.segs); n > 0 && l.segs[n-1].segmentID == file.segmentID {
		s = l.segs[n-1]
	} else {
		if n > 0 && min(l.segs[n-1].until, file.base) > l.end { // a cleaner has removed the last batches
			l.end = min(l.segs[n-1].until, file.base)
			l.purges.purged(l.end)
		}
		if l.end < file.base {
			reason := fmt.Errorf("%w: the next segment begins at offset %d, and %d was expected", errBad, file.base, l.end)
			if l.d.rebooted && l.end >= r.durable {
				return reason, nil
			}
			r.missing(file.base, reason)
		}
		s = newSegment(file.segmentID)
		s.appended = l.Now().UnixMilli()
		l.segs = append(l.segs, s)
	}
	if s.indexed = s.size == 0; !s.indexed {
		// Consumers that were at the end go on without waiting for the rest of the index.
		s.index = []indexEntry{{uint32(l.end - s.base), uint32(s.size), s.greatest.time}}
	}
	if file.size == s.size {
		return nil, nil
	}
	f, err := l.d.fs.Open(l.path(s.logName()))
	if err != nil {
		return nil, err
	}
	if err := l.d.fs.Remove(l.path(s.indexName())); err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.Close()
		return nil, err
	}
	s.h = newHandle(f)
	s.alloc = file.size
	s.dirSynced = false
	s.indexFile = false
	from := s.size
	end := file.size
	if f, ok := f.(disk.Sparse); ok { // prepared space need not be read
		if e, err := f.DataEnd(s.size); err == nil {
			end = min(end, e)
		}
	}
	w := l.d.walk(f, s.size, max(s.base, l.end), end, 1<<20)
	defer w.close()
	defer func() { l.d.metrics.recovered.Add(float64(w.pos - from)) }()
	ends := next
	if file.until > 0 { // a cleaner may have removed its last batches
		ends = -1
	}
	epoch := l.eps.last()
	now := l.Now().UnixMilli()
	for !newer || w.off < next { // the rest was truncated
		b, err := w.batch()
		if err == io.EOF {
			break
		}
		if err == nil {
			err = l.fits(b, epoch, w, ends)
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
			l.addDamage(d)
			s.size, l.end = w.pos, w.off
			continue
		}
		s.note(w.pos, b.BaseOffset(), b.MaxTimestamp(), minIndexInterval)
		if e := b.LeaderEpoch(); e > epoch {
			epoch = e
			l.eps = l.eps.note(e, b.BaseOffset())
		}
		l.prod.apply(b, now, nil)
		l.purges.observe(b, l.end)
		w.next(b)
		s.size, s.appended = w.pos, now
		l.end = w.off
	}
	return nil, nil
}

// missing notes that the records from the log's end up to offset to are missing. The log
// continues there.
func (r *recovery) missing(to int64, reason error) {
	l := r.l
	d := &Damage{From: l.end, To: to, reason: reason, tail: true}
	if i := slices.IndexFunc(r.known, func(s unitSegment) bool { return l.end <= s.base && s.base < to }); i >= 0 {
		d.Path = l.path(r.known[i].logName())
	} else if n := len(l.segs); n > 0 {
		d.seg = l.segs[n-1]
		d.Path, d.Position = l.path(d.seg.logName()), d.seg.size
	}
	l.addDamage(d)
	l.end = to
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
	if r.l.d.hooks.cutAll {
		return nil, nil
	}
	d := &Damage{From: w.off, Path: r.l.path(s.logName()), Position: w.pos, reason: reason, seg: s}
	most := next
	if next < 0 {
		most = w.off + math.MaxInt32
	}
	found, err := w.seek(most)
	if err == nil && r.l.d.rebooted && d.From >= r.durable {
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
	d.tail = d.To > d.From // otherwise no record is missing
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
func (l *Log) fits(b record.Batch, epoch int32, w *walker, ends int64) error {
	if !l.d.hooks.noCRC {
		if err := b.Check(); err != nil {
			return err
		}
	}
	e := b.LeaderEpoch()
	ok := e >= epoch
	if e > epoch {
		v := w.behind(b)
		defer v.close()
		c, err := v.header()
		ok = err != nil || c.LeaderEpoch() >= e || c.LeaderEpoch() < epoch // in the last case, c is wrong
	}
	if !ok {
		return fmt.Errorf("%w: leader epoch %d between batches of epoch %d", errBad, e, epoch)
	}
	return w.follows(b, ends)
}

func (l *Log) removeFiles(id segmentID) error {
	for _, name := range [...]string{id.indexName(), id.logName()} {
		if err := l.d.fs.Remove(l.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// putAside removes everything after the last good batch from the log, and keeps it in files whose
// names say when and why. file is the segment that contains the first of it.
func (l *Log) putAside(file segmentFile, later []segmentFile, bad error) error {
	at := int64(0)
	var s *segment
	if n := len(l.segs); n > 0 && l.segs[n-1].segmentID == file.segmentID {
		s = l.segs[n-1]
		at = s.size
	}
	name := l.path(file.logName())
	aside := func(at int64, reason string) string {
		return fmt.Sprintf(".cut-%d-%d-%s", at, time.Now().Unix(), reason)
	}
	kept := name + aside(at, "torn")
	l.logger().Warn("a crash interrupted the last writes to a log; they are removed from it and kept in another file", "event", "log_cut",
		"segment", name, "position", at, "bytes", file.size-at, "offset", l.end, "reason", bad, "kept_as", kept)
	if s == nil {
		later = append([]segmentFile{file}, later...)
	} else {
		if err := l.copyAside(s, file.size, kept); err != nil {
			return err
		}
		if err := s.h.f.Truncate(at); err != nil {
			return err
		}
		s.alloc = at
		if err := s.h.f.Sync(); err != nil {
			return l.d.fail(fmt.Errorf("fsync %s: %w", name, err))
		}
	}
	for _, f := range later {
		if err := l.d.fs.Rename(l.path(f.logName()), l.path(f.logName()+aside(0, "behind"))); err != nil {
			return err
		}
	}
	return l.d.fs.SyncDir(path.Clean(l.path("")))
}

// copyAside copies what follows the last good batch of a segment to a file.
func (l *Log) copyAside(s *segment, size int64, name string) error {
	f, err := l.d.fs.Create(name)
	for i := 2; errors.Is(err, fs.ErrExist); i++ {
		f, err = l.d.fs.Create(name + "-" + strconv.Itoa(i))
	}
	if err != nil {
		return err
	}
	defer f.Close()
	buf := l.d.buffers.get(int(min(1<<20, size-s.size)))
	defer l.d.buffers.put(buf)
	for pos := s.size; pos < size; {
		b := buf.b[:min(int64(len(buf.b)), size-pos)]
		n, err := s.h.f.ReadAt(b, pos)
		if n == 0 {
			return err
		}
		if _, err := f.WriteAt(b[:n], pos-s.size); err != nil {
			if errors.Is(err, disk.ErrFull) {
				// Nobody relies on these bytes, so they must not prevent the start.
				l.logger().Warn("no space to keep the removed bytes", "event", "log_cut_lost", "kept_bytes", pos-s.size, "err", err)
				return nil
			}
			return err
		}
		pos += int64(n)
	}
	return nil
}

// rebuildProducers builds the producers' state from the batches below to. mu is held.
func (l *Log) rebuildProducers(to int64) error {
	l.prod = producers{}
	now := l.Now().UnixMilli()
	for _, s := range l.segs {
		if s.base >= to {
			break
		}
		if err := l.producersIn(s, to, now); err != nil {
			return l.readError(err)
		}
	}
	l.prod.ended, l.prod.aborted = nil, nil // the log has them
	return nil
}

func (l *Log) producersIn(s *segment, to, now int64) error {
	h, err := l.acquire(s)
	if errors.Is(err, code.CorruptMessage) {
		return nil
	}
	if err != nil {
		return err
	}
	defer h.release()
	w := l.walk(s, h, 0, s.base, s.size, 64<<10)
	defer w.close()
	for {
		b, err := w.header()
		if err == io.EOF || err == nil && b.BaseOffset() >= to {
			return nil
		}
		if err == nil && b.IsControl() {
			b, err = w.batch()
		}
		if err != nil {
			if err = l.over(s, w, err); err != nil {
				return err
			}
			continue
		}
		l.prod.apply(b, now, nil)
		w.next(b)
	}
}
