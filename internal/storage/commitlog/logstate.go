package commitlog

import (
	"slices"

	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/leaderepoch"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
)

// segmentState is what the segments of a log contain, as readers see it. Its methods take no lock and do no I/O.
type segmentState struct {
	start int64 // the first offset that can be read
	hw    int64 // the high watermark; at most end, and only a truncation or reset moves it back
	end   int64 // the offset of the next record; changed only with the log's mu held too

	segs   segmentList // changed only with the log's mu held too, so either lock is enough to read it
	gen    uint32      // of new segments; each truncation increases it
	eps    leaderepoch.History
	damage []*Damage // by offset; replaced, never changed

	made    bool // the directory exists
	durable bool // the directory's name is durable
	stale   bool // the journal is behind
}

// logState is the state of all parts of a log, as the journal or recovery gives it. Log.install hands it to the parts.
type logState struct {
	segmentState
	flushed, direct int64 // see logFlusher
	txns            txnIndex
	cleaned         cleanState
}

// restore sets the state and prod to what a unit of the journal says, without opening a file.
func (ls *logState) restore(u *journal.Unit, prod *producer.Table, dir partitionDir) {
	ls.start, ls.flushed, ls.end = u.Start, u.Point, u.Point
	ls.hw = min(max(u.HighWatermark, u.Start), u.Point)
	ls.eps = u.Epochs
	ls.gen = u.Gen
	for _, us := range u.Segments {
		s := restoredSegment(us)
		s.last = u.Last // of the last one
		ls.segs = append(ls.segs, s)
	}
	ls.made, ls.durable = len(u.Segments) > 0, len(u.Segments) > 0
	prod.Restore(u.Producers, u.Idle)
	ls.txns = txnIndex{firstOpen: prod.FirstOpen(), ended: u.Ended, aborted: u.Aborted, storedTo: u.StoredTo, longest: u.Longest}
	ls.cleaned.to, ls.cleaned.at, ls.cleaned.purges.end = u.Cleaned, u.CleanedAt, u.Purged
	var bad []*Damage
	for _, b := range u.Damage {
		if b.File == undecidedFile {
			continue
		}

		d := &Damage{From: b.From, To: b.To, Path: dir.path(b.File), Position: b.Pos, Bytes: b.Bytes, tail: b.Tail}
		if d.tail {
			d.undecided = undecidedBefore(u.Damage, d.From)
		}
		if i := slices.IndexFunc(ls.segs, func(s *segment) bool { return s.LogName() == b.File }); i >= 0 {
			d.seg = ls.segs[i]
		}
		bad = append(bad, d)
	}
	ls.replaceDamage(bad)
}

// replaceDamage replaces the list of damage, and closes segments with a damaged tail to appends.
func (ls *segmentState) replaceDamage(list []*Damage) {
	ls.damage = list
	for _, d := range list {
		if i := ls.segs.search(d.From); i >= 0 && d.tail {
			ls.segs[i].full.Store(true)
		}
	}
}

// insertDamage adds d to the list of damage, and reports false if it was known.
func (ls *segmentState) insertDamage(d *Damage) bool {
	at := len(ls.damage)
	for i, k := range slices.Backward(ls.damage) {
		if k.seg == d.seg && k.Position == d.Position && (d.seg != nil || k.From == d.From) {
			return false
		}
		if k.From >= d.From {
			at = i
		}
	}
	ls.replaceDamage(slices.Insert(slices.Clone(ls.damage), at, d))
	ls.stale = true
	return true
}

// pruneDamage removes from the list of damage what is no longer in the log.
func (ls *segmentState) pruneDamage() {
	if len(ls.damage) == 0 {
		return
	}
	ls.replaceDamage(slices.DeleteFunc(slices.Clone(ls.damage), func(d *Damage) bool {
		return max(d.To, d.From+1) <= ls.start || d.From >= ls.end || d.seg != nil && !slices.Contains(ls.segs, d.seg)
	}))
}

// damageIn returns the damage in a segment.
func (ls *segmentState) damageIn(s *segment) (in []*Damage) {
	for _, d := range ls.damage {
		if d.seg == s {
			in = append(in, d)
		}
	}
	return in
}

// damageFrom returns the first damage that ends after offset, or nil.
func (ls *segmentState) damageFrom(offset int64) *Damage {
	for _, d := range ls.damage {
		if offset < d.To && d.From < d.To {
			return d
		}
	}
	return nil
}
