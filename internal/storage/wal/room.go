package wal

import "time"

// An owner whose entry the log refuses has to sync its own file, which costs the disk several times the operations. That would
// give more work to a disk that has fallen behind. So writers wait for room first.

// maxWait is the longest wait for room, so that a disk that hangs blocks nobody for good. After such a wait, there is none
// until a turn has ended, or a request would wait that long for each of its partitions.
const maxWait = 3 * time.Second

// maxLag returns the lag at which writers wait. With a cycle of half of the space, it leaves a quarter for the files that are
// partly used. mu is held.
func (w *Log) maxLag() int64 {
	if w.opt.MaxLag > 0 {
		return min(w.opt.MaxBytes/4, w.opt.MaxLag)
	}
	return w.opt.MaxBytes / 4
}

// crammed reports whether writers should wait, and Run will end that. mu is held.
func (w *Log) crammed() bool {
	switch {
	case !w.runs || w.closed || w.cur == nil || w.paused() || w.gaveUp:
		return false
	case w.open.size() > maxRound/2:
		return true
	case w.lag()+w.underWay > w.maxLag() && (w.underWay > 0 || w.due()): // in a small log, the next turn may need more writes
		return true
	case !w.ending(w.margin(4)):
		return false
	}
	return !w.stuck || len(w.full)+len(w.free) > 0 // a file is being created, or will become free
}

// ending reports whether the current file has less than margin bytes and less than a quarter left, and no other one is ready.
// mu is held.
func (w *Log) ending(margin int64) bool {
	if w.open.next != nil || w.next() >= 0 {
		return false
	}
	return w.cur == nil || w.cur.size-w.cur.at-int64(len(w.open.buf)) < min(w.cur.size/4, margin)
}

// margin returns about how much that many commits take, and at least enough for a few entries. mu is held.
func (w *Log) margin(commits int64) int64 { return commits * max(w.roundSize, smallRound) }

// AwaitRoom waits until the log will probably accept an entry, or until it is clear that waiting does not help. The caller
// holds no lock that an Owner needs.
func (w *Log) AwaitRoom() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.crammed() {
		return
	}

	w.waiting++
	for until := time.Now().Add(maxWait); w.crammed() && time.Now().Before(until); {
		w.asked = w.asked || len(w.open.parts) > 0 // the caller may have added entries without requesting their commit yet
		w.wanted.Signal()
		w.aged.Signal()
		w.setAlarm()
		w.roomy.Wait()
	}
	w.waiting--

	if w.crammed() {
		w.gaveUp = true
		w.offerRoom()
	}
}

// setAlarm makes sure that those who wait for room look at the time now and then. mu is held.
func (w *Log) setAlarm() {
	switch {
	case w.alarmSet:
	case w.alarm == nil:
		w.alarm = time.AfterFunc(maxWait/4, w.ring)
	default:
		w.alarm.Reset(maxWait / 4)
	}
	w.alarmSet = true
}

func (w *Log) ring() {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.alarmSet = false
	w.roomy.Broadcast()
}

// offerRoom wakes those who wait for room, if they need not any more. mu is held.
func (w *Log) offerRoom() {
	if w.waiting > 0 && !w.crammed() {
		w.roomy.Broadcast()
	}
}
