package commitlog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/framing"
)

// Damage is a part of a log whose records cannot be read. Read returns it as its error, a
// CORRUPT_MESSAGE. Records before and after it can be read.
type Damage struct {
	// From and To are its first offset and the one after its last: reading can continue at To.
	From, To int64
	// Path is the segment's file. Bytes are damaged from Position on, or everything from there
	// on is missing if Bytes is 0.
	Path            string
	Position, Bytes int64

	reason error
	seg    *segment
	// tail means that the log's state lacks these batches, because recovery or a later replay has passed over them. Appends
	// are refused then.
	tail bool
	// undecided is how many offsets before From belong to transactions that it may have ended; see undecided.go.
	undecided int64
}

// Error says what is damaged, and where reading can continue.
func (d *Damage) Error() string {
	if d.From == d.To {
		return fmt.Sprintf("%s has %d damaged bytes at byte %d, where no record is missing", d.Path, d.Bytes, d.Position)
	}
	s := fmt.Sprintf("offsets %d to %d cannot be read: %s is damaged at byte %d", d.From, d.To-1, d.Path, d.Position)
	if d.reason != nil {
		s += fmt.Sprintf(" (%v)", d.reason)
	}
	return s + fmt.Sprintf("; the log continues at offset %d", d.To)
}

// Unwrap returns CORRUPT_MESSAGE.
func (d *Damage) Unwrap() error { return code.CorruptMessage }

// Refusal returns the reason why the log refuses appends because of damage, or nil.
func (l *Log) Refusal() error { return l.store.refusal(l.opts.Load()) }

// Damage returns what is known to be damaged in the log, sorted by offset: what recovery found, and
// what readers have found since.
func (l *Log) Damage() []*Damage {
	l.store.st.Lock()
	defer l.store.st.Unlock()
	return l.store.damage
}

// setDamage replaces the list. st is held.
func (ss *segmentStore) setDamage(list []*Damage) {
	before := len(ss.damage)
	ss.replaceDamage(list)
	ss.damageChanged(before)
}

// damageChanged updates the metric and the reason to refuse appends. The list had before entries. st is held.
func (ss *segmentStore) damageChanged(before int) {
	ss.d.metrics.damaged.Add(float64(len(ss.damage) - before))
	var held *Damage
	if i := slices.IndexFunc(ss.damage, func(d *Damage) bool { return d.tail }); i >= 0 {
		held = ss.damage[i]
	}
	ss.held.Store(held)
}

// addDamage adds d to the list, and reports false if it was known.
func (ss *segmentStore) addDamage(d *Damage) bool {
	ss.st.Lock()
	defer ss.st.Unlock()
	before := len(ss.damage)
	if !ss.insertDamage(d) {
		return false
	}
	ss.damageChanged(before)
	return true
}

// keepDamage removes from the list what is no longer in the log. st is held.
func (ss *segmentStore) keepDamage() {
	if before := len(ss.damage); before > 0 {
		ss.pruneDamage()
		ss.damageChanged(before)
	}
}

// damaged returns the damage at the walker's position in s, where there is no batch for the given
// reason. It looks for the next batch and remembers the result. If reason is not about the bytes, it
// is returned as the error. If the segment was replaced or truncated, the error is errDropped.
func (ss *segmentStore) damaged(s *segment, w *walker, reason error) (*Damage, error) {
	ss.st.Lock()
	i := slices.Index(ss.segs, s)
	if i < 0 || s.size < w.end || !isBad(reason) && !errors.Is(reason, errUnreadable) {
		ss.st.Unlock()
		if isBad(reason) {
			reason = errDropped
		}
		return nil, reason
	}
	for _, d := range ss.damage {
		if d.seg == s && d.Position <= w.pos && w.pos < d.Position+d.Bytes {
			ss.st.Unlock()
			return d, nil
		}
	}
	ss.st.Unlock()

	d, err := ss.measure(s, w, reason)
	if err != nil {
		return nil, err
	}
	ss.report(d)
	return d, nil
}

// damageAt is damaged for a walk that ends there. It returns the damage as the error.
func (ss *segmentStore) damageAt(s *segment, w *walker, reason error) error {
	d, err := ss.damaged(s, w, reason)
	if err != nil {
		return err
	}
	return d
}

// measure returns the damage that begins at the walker's position in s, or in the batch before it.
func (ss *segmentStore) measure(s *segment, w *walker, reason error) (*Damage, error) {
	ss.st.Lock()
	size, facts := s.size, ss.facts(s, s.size)
	ss.st.Unlock()

	stored, err := w.f.Size()
	if err != nil {
		return nil, err
	}

	if stored < size { // what is left does not end where the segment did
		facts.lastEnd = -1
	}

	d := &Damage{From: w.off, To: facts.end, Path: ss.path(s.LogName()), Position: w.pos, reason: reason, seg: s}
	v := ss.d.walk(w.f, w.pos, w.off, min(size, stored), 64<<10)
	v.facts = facts
	defer v.close()

	if w.last >= 0 {
		// Perhaps only the header of the previous batch was read, and its length or its offset is wrong.
		v.pos, v.off = w.last, w.lastOff
		if _, err := v.checked(); err != nil {
			d.From, d.Position = w.lastOff, w.last
		} else {
			v.pos, v.off = w.pos, w.off
		}
	}

	d.Bytes = size - d.Position
	if errors.Is(reason, errUnreadable) { // looking for the next batch would fail too
		return d, nil
	}

	next, found, err := v.resume()
	if found {
		d.To, d.Bytes = next, v.pos-d.Position
	}
	return d, err
}

// resume moves from bytes that are not a batch to where the log continues, and returns the offset there.
func (w *walker) resume() (offset int64, found bool, err error) {
	for {
		if found, err := w.seek(w.facts.end); err != nil || !found {
			return 0, false, err
		}

		b, err := w.header()
		if err != nil {
			return 0, false, err
		}
		offset = b.BaseOffset()

		if belongs, err := w.belongs(); err != nil || belongs {
			return offset, belongs, err
		}
	}
}

// belongs reports whether the intact batch at the walker's position is part of the log. A misplaced block has intact batches
// too, perhaps another partition's with plausible offsets. But their headers do not lead to the next batch that the index has.
// Without an index, they have to lead further than such a block usually reaches.
func (w *walker) belongs() (bool, error) {
	const reach = 64 << 10

	v := walker{f: w.f, pool: w.pool, pos: w.pos, at: w.pos, off: w.off, end: w.end, step: 4 << 10, last: -1, facts: w.facts}
	defer v.close()

	stop, offset, indexed := w.facts.nextIndexed(w.pos)
	if !indexed || stop > w.pos+reach {
		stop, indexed = w.pos+reach, false
	}

	for v.pos < min(stop, w.end) {
		b, err := v.header()
		if err == nil {
			err = v.checkHeader(b)
		}
		if isBad(err) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		v.next(b)
	}

	if v.pos == w.end && w.facts.lastEnd >= 0 && v.off != w.facts.lastEnd { // a lowered offset leaves no gap before it
		return false, nil
	}
	return !indexed || v.off <= offset && (v.pos == stop || v.pos == w.end), nil
}

// report adds damage to the list, and logs it if it is new.
func (ss *segmentStore) report(d *Damage) {
	if ss.addDamage(d) {
		ss.logger().Error("records are damaged on disk",
			"event", "damaged_batch", "from_offset", d.From, "to_offset", d.To, "err", d)
		cadence.Wake(ss.d.scrubber.found)
	}
}

// over moves the walker past the damage that it has found, or returns the error.
func (ss *segmentStore) over(s *segment, w *walker, err error) error {
	d, err := ss.damaged(s, w, err)
	if err != nil {
		return err
	}
	w.pos, w.off = d.Position+d.Bytes, d.To
	return nil
}

// restored reports whether a damaged file was replaced by a good copy since the last start.
func (ss *segmentStore) restored() (bool, error) {
	for _, d := range ss.damage {
		if ok, err := ss.healed(d); ok || err != nil {
			return ok, err
		}
	}
	return false, nil
}

// healed reports whether there is a batch where the damage began.
func (ss *segmentStore) healed(d *Damage) (bool, error) {
	f, err := ss.d.fs.Open(d.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return false, err
	}
	w := ss.d.walk(f, d.Position, d.From, size, 64<<10)
	defer w.close()
	b, err := w.batch()
	if err != nil && err != io.EOF && !isBad(err) {
		return false, err
	}
	return err == nil && b.Check() == nil && b.NextOffset() <= d.To &&
		b.LeaderEpoch() >= ss.epochAt(d.From-1) && b.LeaderEpoch() <= ss.epochAt(d.To), nil
}

// refusal returns the reason why a damaged log refuses appends, or nil.
// unclean.leader.election.enable=true means that the topic may continue without lost records.
func (ss *segmentStore) refusal(o *Options) error {
	d := ss.held.Load()
	if d == nil || o.UncleanLeaderElection {
		return nil
	}
	return code.Errorf(code.KafkaStorageError, "%s accepts no records, because some that may have been acknowledged are damaged: %v. To continue without them, run klamm topic alter %s --set unclean.leader.election.enable=true",
		ss.name(), d, ss.id.Topic)
}

// interrupted reports whether the bytes from the walker's position to written can be the beginning
// of a batch whose write was interrupted. Such a write ends at the end of the file or of a page.
func (w *walker) interrupted(written int64) (bool, error) {
	if written-w.pos < record.HeaderSize {
		return true, nil
	}
	h, err := w.window(record.HeaderSize)
	if err != nil {
		return false, err
	}
	size, err := record.Peek(h)
	if err != nil {
		return !slices.ContainsFunc(h, func(b byte) bool { return b != 0 }), nil // only zeros: nothing was written here
	}
	const page = 4 << 10
	if min(w.end, (written+page-1)/page*page) >= w.pos+int64(size) {
		return false, nil
	}
	// The length itself may be damaged. Then the batch ends where the written bytes end, or a
	// few zeros later.
	want := record.Batch(h).CRC()
	b, err := w.window(int(written - w.pos))
	if err != nil {
		return false, err
	}
	sum := framing.Checksum(b[record.HeaderSize-40:])
	for n := len(b); n < len(b)+16 && n != size; n++ {
		if sum == want {
			return false, nil
		}
		sum = framing.UpdateChecksum(sum, []byte{0})
	}
	return true, nil
}

// DamagedEnd returns the damage that recovery has found at the log's end, or nil. Only a guess says where such a log ends, and in
// which leader epoch.
func (l *Log) DamagedEnd() *Damage {
	if l.store.held.Load() == nil {
		return nil
	}

	l.store.st.Lock()
	defer l.store.st.Unlock()

	var first *Damage
	for _, d := range slices.Backward(l.store.damage) {
		if d.tail && (d.To >= l.store.end || first != nil && d.To >= first.From) {
			first = d
		}
	}
	return first
}
