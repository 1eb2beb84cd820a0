package scheduler

import "github.com/twmb/franz-go/pkg/kgo"

// untracked sums up pending records that have no entries, because the scheduler was nearly full and they were distant.
// A rescan finds them again before the first is due. No record leaves after that one meanwhile.
type untracked struct {
	count  int64
	first  entry // by position
	oldest int64 // the lowest offset
	since  int64 // when the summary began
}

// rescan stands for all pending records from the position of first on, with offsets from oldest to before end.
type rescan struct {
	untracked
	end int64
}

func (u *untracked) add(e entry, now int64) {
	if u.count == 0 {
		*u = untracked{first: e, oldest: e.offset, since: now}
	}
	if e.before(u.first) {
		u.first = e
	}

	u.oldest = min(u.oldest, e.offset)
	u.count++
}

func (r *rescan) includes(e entry) bool {
	return r.oldest <= e.offset && e.offset < r.end && !e.before(r.first)
}

// untrackedLen returns how many pending records have no entry.
func (q *queue) untrackedLen() int64 {
	if q.rescan != nil {
		return q.untracked.count + q.rescan.count
	}

	return q.untracked.count
}

// rescanAt returns when the caller must begin a rescan. One a day lets old records be appended again if there is room.
func (q *queue) rescanAt() int64 {
	if q.untracked.count == 0 || q.load != nil || q.rescan != nil {
		return never
	}

	return min(q.untracked.first.due()-lookahead, q.untracked.since+renewAge)
}

// beginRescan returns the offset from which the caller must pass the partition's records to addAgain.
func (q *queue) beginRescan() int64 {
	q.rescan = &rescan{untracked: q.untracked, end: q.next}
	q.untracked = untracked{}

	// The rescan could not tell which of its records have entries.
	before := q.len()
	q.remove(q.rescan.includes)
	q.rescan.count += int64(before - q.len())

	return q.rescan.oldest
}

// addAgain is add for the next record of the rescan.
func (q *queue) addAgain(r *kgo.Record, now int64) error {
	e, err := entryOf(r)
	if err == nil && q.rescan.includes(e) && !q.checkpoint.Covers(e.position()) {
		q.rescan.count--
		q.place(e, r, now)
	}

	return err
}

// rescannedTo ends the rescan if it has no records from an offset on.
func (q *queue) rescannedTo(offset int64) {
	if offset >= q.rescan.end {
		q.rescan = nil
	}
}
