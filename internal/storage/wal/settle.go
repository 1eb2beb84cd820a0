package wal

import (
	"cmp"
	"slices"
	"time"
)

// This file decides when owners settle. Turns are spread evenly over what is written, so that each owner has one in a cycle of
// half of the space. What was written since the next turn became due is the lag. If that grows, settling becomes overdue, and
// then writers wait (room.go).

const (
	// settlers is how many groups of owners settle at a time. On ext4, four are as fast as more.
	settlers = 4
	// settleCommits is the number of commits from one turn to the next, within minSettleStep and maxSettleStep bytes.
	// Each turn flushes the disk: frequent turns cost throughput, and rare ones hold up the next commit for longer.
	settleCommits = 32
	minSettleStep = 128 << 10
	maxSettleStep = 1 << 20
	// overdueLag is the lag at which settling is overdue, even in a large log.
	overdueLag = 16 << 20
	// maxCycle limits the cycle of a large log, because recovery reads that much, and half as much is in dirty pages.
	maxCycle = 128 << 20
	// volumeCycle replaces it on a volume of its own. The owners' disk then has only their turns to write, and idles for up to a
	// cycle when the load moves to other owners.
	volumeCycle = 96 << 20
	// maxGroupStep limits the step of a turn that several owners share, because their steps would be small.
	maxGroupStep = 16 << 20
)

// unsettled is an owner whose entries the log still needs.
type unsettled struct {
	owner Owner
	place *Place
	since uint64 // first round with such an entry
	at    int64  // what the log had written before that round
}

// oldest returns the first round with entries that some owner has not settled, or next if there is
// none. mu is held.
func (w *Log) oldest(next uint64) uint64 {
	if len(w.dirty) > 0 {
		next = min(next, w.dirty[0].since)
	}
	for _, u := range w.settling {
		next = min(next, u.since)
	}
	return next
}

// backlog returns how many bytes of the log still count. mu is held.
func (w *Log) backlog() int64 {
	from := w.written
	if len(w.dirty) > 0 {
		from = w.dirty[0].at
	}
	for _, u := range w.settling {
		from = min(from, u.at)
	}
	return w.written - from
}

// Backlog returns how many bytes were written since the oldest entry whose owner has not settled.
func (w *Log) Backlog() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.backlog()
}

// lag returns how many bytes were written that no turn has been begun for. mu is held.
func (w *Log) lag() int64 {
	if len(w.dirty) == 0 {
		return 0
	}
	return w.written - max(w.settled, w.dirty[0].at)
}

// cycle returns the most that is written until each owner has had a turn. mu is held.
func (w *Log) cycle() int64 {
	if w.OnVolume() {
		return min(w.opt.MaxBytes/2, volumeCycle)
	}
	return min(w.opt.MaxBytes/2, maxCycle)
}

// turn returns how many owners have the next turn, and how much is written from one turn to the next. Some owner is dirty, and
// mu is held.
func (w *Log) turn() (owners int, step int64) {
	step = max(settleCommits*w.roundSize, minSettleStep)
	each := max(w.cycle()/int64(len(w.dirty)), 1)
	if each >= maxSettleStep || w.opt.SettleAll == nil {
		return 1, min(each, step, maxSettleStep)
	}
	if each >= step {
		return 1, step
	}

	step = min(step, maxGroupStep, w.maxLag()/4)
	owners = min(max(int(step/each), 1), len(w.dirty))
	return owners, int64(owners) * each
}

// pressed reports whether all owners have to settle now, whatever their turns. mu is held.
func (w *Log) pressed() bool {
	if slices.ContainsFunc(w.full, func(f *file) bool { return f.bad }) {
		return true // entries may be lost with their file
	}
	return len(w.full) > 0 && len(w.free) == 0 && (w.stuck || w.bytes+w.largest > w.opt.MaxBytes)
}

// paused reports whether nobody settles for now, because somebody could not. mu is held.
func (w *Log) paused() bool { return !w.again.IsZero() && time.Now().Before(w.again) }

// due reports whether it is some owner's turn to settle. mu is held.
func (w *Log) due() bool {
	if len(w.dirty) == 0 || w.paused() {
		return false
	}

	_, step := w.turn()
	return w.lag() >= step || w.pressed()
}

// settles lets owners settle when it is their turn.
func (w *Log) settles() {
	for {
		w.mu.Lock()
		for !w.due() && !w.closed {
			w.aged.Wait()
		}
		closed := w.closed
		w.mu.Unlock()
		if closed {
			return
		}
		w.settle()
	}
}

// settle lets the oldest owners settle, if it is their turn.
func (w *Log) settle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.due() {
		return false
	}

	overdue := w.pressed() || w.lag()+w.underWay >= min(w.maxLag()/2, overdueLag)
	owners, step := w.turn()
	group := w.beginTurn(owners, step)

	w.mu.Unlock()
	err := w.settleGroup(group, overdue)
	w.mu.Lock()

	w.underWay -= step
	w.gaveUp = false
	w.endTurn(group, err)
	return err == nil
}

// beginTurn returns the n owners whose turn it is. mu is held.
func (w *Log) beginTurn(n int, step int64) []unsettled {
	w.underWay += step
	w.settled = min(w.written-w.lag()+step, w.written)

	group := slices.Clone(w.dirty[:n])
	w.dirty = w.dirty[n:]
	w.settling = append(w.settling, group[0])
	for _, u := range group {
		u.place.since = 0 // entries that are added from now on need another turn
	}

	if w.due() {
		w.aged.Signal()
	}
	return group
}

func (w *Log) settleGroup(group []unsettled, overdue bool) error {
	switch {
	case w.opt.ReuseEarly:
		return nil
	case w.opt.SettleAll == nil:
		return group[0].owner.Settle()
	}

	owners := make([]Owner, len(group))
	for i, u := range group {
		owners[i] = u.owner
	}
	return w.opt.SettleAll(owners, overdue)
}

// endTurn lets the log forget the entries of a group, unless err says that some may not be durable. mu is held.
func (w *Log) endTurn(group []unsettled, err error) {
	i := slices.Index(w.settling, group[0])
	w.settling = slices.Delete(w.settling, i, i+1)

	if err != nil {
		w.dirty = append(group, w.dirty...)
		slices.SortStableFunc(w.dirty, func(a, b unsettled) int { return cmp.Compare(a.since, b.since) })
		w.again = time.Now().Add(retryAfter)
	}

	if len(w.full) > 0 && w.full[0].last < w.oldest(w.open.number) {
		w.poke()
	}
	w.ended.Broadcast()
	w.offerRoom()
}
