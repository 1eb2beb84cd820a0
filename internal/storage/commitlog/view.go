package commitlog

import (
	"errors"
	"io"
	"math"
	"slices"
	"sync/atomic"

	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/leaderepoch"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// View is the committed part of a log as it was at one moment. It stays readable whatever retention, DeleteRecords and
// compaction do later, because it keeps the files open that they replace. They do not wait for it.
// It never returns erased records, and ends if it keeps a file open that may have some.
type View struct {
	// Start is the log's start, End its high watermark, and Purged what LogCompactor.Purged returned.
	Start, End, Purged int64

	store       *segmentStore
	eps         leaderepoch.History
	truncations uint32
	// missing has the offsets that no segment has.
	missing []*Damage
	hidden  atomic.Pointer[hiddenSets]

	// The store's st guards these.
	segs   segmentList // Log.Erase replaces single ones
	kept   map[*segment]*handle
	closed bool
}

// ErrViewEnded is the error of a view that was closed, or whose log was truncated or removed, or has erased records.
var ErrViewEnded = errors.New("the log has been truncated, moved or deleted, records were erased, or its disk needs the space")

// View returns the log up to its high watermark. It does no I/O. The caller closes it.
func (l *Log) View() *View {
	ss := &l.store
	ss.st.Lock()
	defer ss.st.Unlock()

	v := &View{
		Start:       ss.start,
		End:         max(ss.start, ss.hw),
		Purged:      l.compactor.cleaned.purges.end,
		store:       ss,
		segs:        ss.segs,
		eps:         slices.Clone(ss.eps),
		truncations: ss.truncations,
	}
	v.missing = ss.damageIn(nil)
	v.hide(ss.erased.Load())
	ss.views = append(ss.views, v)
	return v
}

// EpochAt returns the leader epoch of the record at offset, or -1.
func (v *View) EpochAt(offset int64) int32 { return v.eps.At(offset) }

// Crowds reports whether the view keeps deleted files on a disk that is short of space.
func (v *View) Crowds() bool {
	v.store.st.Lock()
	keeps := len(v.kept) > 0
	v.store.st.Unlock()

	return keeps && (v.store.d.Full() || v.store.d.Short() > 0)
}

// Close releases the files. It may be called repeatedly, and while Read runs.
func (v *View) Close() {
	ss := v.store
	ss.st.Lock()
	kept := v.kept
	v.kept, v.closed = nil, true
	ss.views = slices.DeleteFunc(ss.views, func(other *View) bool { return other == v })
	ss.st.Unlock()

	for _, h := range kept {
		h.release()
	}
}

// Read calls visit for the batches that end after offset from, once their checksums are checked. A batch is valid only
// during the call. Damage is an error, and is never skipped.
func (v *View) Read(from int64, visit func(record.Batch) error) error {
	if i := slices.IndexFunc(v.missing, func(d *Damage) bool { return d.To > from && d.From < v.End }); i >= 0 {
		return v.missing[i]
	}

	segs := v.segments()
	for i := max(0, segs.search(from)); i < len(segs) && segs[i].Base < v.End; i++ {
		err := v.readSegment(i, from, min(v.End, segs.endOf(i, v.End)), visit)
		if ended := v.ended(); ended != nil { // a truncation may have changed the bytes
			return ended
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// segments returns the view's segments. Their number and their offsets never change.
func (v *View) segments() segmentList {
	v.store.st.Lock()
	defer v.store.st.Unlock()
	return v.segs
}

// viewStep is how much a view reads at a time.
const viewStep = 256 << 10

func (v *View) readSegment(i int, from, end int64, visit func(record.Batch) error) error {
	s := v.segments()[i]
	h, err := v.acquire(s)
	if err == errDropped && v.segments()[i] != s {
		return v.readSegment(i, from, end, visit)
	}
	if err != nil {
		return err
	}
	defer h.release()

	ss := v.store
	if from > s.Base {
		_ = ss.needIndex(s, h, from, iosched.Bulk) // without it, the walk begins earlier
	}

	w := ss.walkFrom(s, h, from, viewStep)
	defer w.close()
	if i := slices.IndexFunc(w.skip, func(d *Damage) bool { return d.To > from && d.From < end }); i >= 0 {
		return w.skip[i]
	}

	for w.off < end {
		b, err := w.checked()
		if err == io.EOF {
			return nil
		}
		if err == nil && b.NextOffset() > end {
			err = outOfOrder(b, w.off)
		}
		if err != nil {
			return v.report(s, w, err)
		}

		if b.NextOffset() > from {
			left, err := v.withoutErased(b)
			if err == nil {
				err = visit(left)
			}
			if err != nil {
				return err
			}
		}
		w.next(b)
	}
	return nil
}

// report lets the log know of damage, and returns the error for it.
func (v *View) report(s *segment, w *walker, reason error) error {
	if d, err := v.store.damaged(s, w, reason); err == nil {
		return d
	}
	return reason
}

// acquire returns a segment's open file, also if the log has replaced it.
func (v *View) acquire(s *segment) (*handle, error) {
	if h := v.keptFile(s); h != nil {
		return h, nil
	}

	h, err := v.store.acquire(s)
	if err == errDropped {
		if h := v.keptFile(s); h != nil {
			return h, nil
		}
	}
	return h, err
}

func (v *View) keptFile(s *segment) *handle {
	v.store.st.Lock()
	defer v.store.st.Unlock()

	h := v.kept[s]
	if h != nil {
		h.refs.Add(1)
	}
	return h
}

func (v *View) ended() error {
	v.store.st.Lock()
	defer v.store.st.Unlock()

	if v.closed || v.truncations != v.store.truncations || v.store.deleted() {
		return ErrViewEnded
	}
	return nil
}

// endViewsKeeping closes the views that keep a replaced segment open which may have records of a set.
func (ss *segmentStore) endViewsKeeping(set *erasure.Set) {
	var affected []*View
	ss.st.Lock()
	for _, v := range ss.views {
		for i, s := range v.segs {
			if v.kept[s] != nil && set.Overlaps(s.Base, v.segs.endOf(i, math.MaxInt64)-1) {
				affected = append(affected, v)
				break
			}
		}
	}
	ss.st.Unlock()

	for _, v := range affected {
		v.Close()
	}
}

// keepForViews opens a replaced segment for the views that have it. It comes after the change is published, so that no
// new view gets the segment, and before the file is deleted.
func (ss *segmentStore) keepForViews(s *segment) {
	needs := func(v *View) bool { return v.truncations == ss.truncations && v.segs.has(s) }

	ss.st.Lock()
	needed := slices.ContainsFunc(ss.views, needs)
	ss.st.Unlock()
	if !needed {
		return
	}

	h, err := ss.acquire(s)
	if err != nil { // the views fail if they get there
		return
	}
	defer h.release()

	ss.st.Lock()
	defer ss.st.Unlock()
	for _, v := range ss.views {
		if !needs(v) {
			continue
		}
		if v.kept == nil {
			v.kept = map[*segment]*handle{}
		}
		h.refs.Add(1)
		v.kept[s] = h
	}
}
