package scheduler

import (
	"cmp"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/delay"
)

// Times in a queue are milliseconds.
const (
	// never is later than any due time.
	never = math.MaxInt64
	// lookahead is how long before its time a record is read into memory. A load begins once the first record is due within half
	// of that, so that one pass over the log serves many seconds.
	lookahead = 20_000
	// renewAge is the age at which a pending record is appended again, so that it does not keep the log behind it.
	renewAge = 24 * 3600_000
	// ageStep is how exactly a queue knows the ages of its records.
	ageStep = 3600_000
	// renewMargin is how soon a record must be due to stay where it is.
	renewMargin = 60_000
)

const (
	// renewWindow is how many offsets one renewal looks at.
	renewWindow = 50_000
	// searchRatio limits the search for the oldest record to this many steps for each record that was delivered.
	searchRatio = 256
)

// queue is the machine that orders the pending records of one partition. A record is in one of three places: waiting has only its
// entry, a load reads it again shortly before its time, and ready has its contents. Records leave in the order of their
// positions, which is what lets a checkpoint describe them.
//
// A queue assumes that everything it hands out is committed with its checkpoint. If that fails, the caller drops the queue.
type queue struct {
	checkpoint delay.Checkpoint
	next       int64 // the offset after the records that were added
	maxBytes   int   // of ready and the load together

	waiting    heap[entry]
	load       *load // nil if none is in flight
	ready      heap[message]
	readyBytes int

	// horizon is how soon a new record must be due to be tracked. The others are only summed up in untracked.
	horizon   int64
	untracked untracked
	rescan    *rescan // nil if none is under way

	// behind says that the last round has left due records. Adding more then would lengthen the checkpoint.
	behind    bool
	delivered int // since the last search for the oldest record

	ages       []age // by offset
	renewAfter int64
}

// load names records that have to be read again.
type load struct {
	entries []entry // by offset
	first   entry   // by position
	bytes   int
	// renewBelow is 0 unless the records are to be appended again. They then stay in the queue, and are all that it has below
	// this offset.
	renewBelow int64
}

// age says that the records from an offset on were appended within ageStep of a time.
type age struct{ offset, appended int64 }

func newQueue(checkpoint delay.Checkpoint, maxBytes int) *queue {
	return &queue{checkpoint: checkpoint, next: checkpoint.Start, maxBytes: maxBytes, horizon: never}
}

// len returns how many pending records are tracked.
func (q *queue) len() int {
	n := q.waiting.len + q.ready.len
	if q.delivering() {
		n += len(q.load.entries)
	}

	return n
}

// add takes the next committed record of the partition, unless it has been delivered.
func (q *queue) add(r *kgo.Record, now int64) error {
	e, err := entryOf(r)
	if err != nil {
		return err
	}

	q.next = r.Offset + 1
	if q.checkpoint.Covers(e.position()) {
		return nil
	}

	appended := r.Timestamp.UnixMilli()
	if len(q.ages) == 0 || appended >= q.ages[len(q.ages)-1].appended+ageStep {
		q.ages = append(q.ages, age{offset: r.Offset, appended: appended})
	}

	q.place(e, r, now)
	return nil
}

// place keeps as much of a pending record as its time and the memory allow.
func (q *queue) place(e entry, r *kgo.Record, now int64) {
	if e.due()-now > q.horizon {
		q.untracked.add(e, now)
		return
	}

	// Records that are due keep a quarter for themselves, or each of them would have to be read twice.
	room := q.maxBytes * 3 / 4
	if e.due() <= now {
		room = q.maxBytes
	}
	if e.due() < now+lookahead && q.readyBytes+e.size() <= room {
		q.pushReady(newMessage(e, r))
	} else {
		q.waiting.push(e)
	}
}

// remove drops some of the records that are not being loaded.
func (q *queue) remove(drops func(entry) bool) {
	q.waiting.remove(drops)
	q.ready.remove(drops)

	q.readyBytes = 0
	for e := range q.ready.entries() {
		q.readyBytes += e.size()
	}
}

// skipTo notes that no further record lies below an offset.
func (q *queue) skipTo(offset int64) { q.next = max(q.next, offset) }

// take removes up to limit records whose time has passed, and advances the checkpoint over them. A record is due during the
// whole of its millisecond, so it leaves in the next one.
func (q *queue) take(now int64, limit int) (due []message) {
	for len(due) < limit && q.deliverAt() <= now {
		m := q.ready.pop()
		q.readyBytes -= m.size()
		due = append(due, m)
	}

	next := delay.Position{Due: now}
	first, pending := q.first()
	q.behind = pending && first.due() < now
	if q.behind {
		next = first.position()
	}

	if len(due) > 0 {
		q.delivered += len(due)
		q.checkpoint = q.checkpoint.Advance(q.start(), delay.Mark{End: q.next, Next: next})
	}

	return due
}

// giveBack undoes the last take for the end of its records. before is the checkpoint that take has advanced.
func (q *queue) giveBack(before delay.Checkpoint, rest []message) {
	if len(rest) == 0 {
		return
	}

	for _, m := range rest {
		q.pushReady(m)
	}

	q.behind = true
	q.checkpoint = before.Advance(before.Start, delay.Mark{End: q.next, Next: rest[0].position()})
}

// deliverAt returns when take has something to return, unless the queue changes.
func (q *queue) deliverAt() int64 {
	first, pending := q.first()
	if q.rescan != nil && first == q.rescan.first { // the checkpoint cannot pass it yet
		return never
	}
	if pending && q.ready.len > 0 && q.ready.first() == first {
		return first.due() + 1
	}

	return never
}

// loadAt returns when nextLoad may have something to return, unless the queue changes.
func (q *queue) loadAt() int64 {
	if q.load != nil {
		return never
	}

	return min(q.prefetchAt(), q.renewAt())
}

// nextLoad returns the records to read now, or nil. The caller must pass them to loaded, or call failed.
func (q *queue) nextLoad(now int64) *load {
	switch {
	case q.load != nil:
		return nil
	case q.prefetchAt() <= now:
		q.load = q.prefetch(now)
	case q.renewAt() <= now:
		q.load = q.renewal(now)
	}

	return q.load
}

// loaded ends the load with its records. It returns those that the caller must append again, and commit with the checkpoint.
func (q *queue) loaded(messages []message) (renewed []message) {
	end := q.load.renewBelow
	q.load = nil
	if end == 0 {
		for _, m := range messages {
			q.pushReady(m)
		}
		return nil
	}

	renewed = slices.DeleteFunc(messages, func(m message) bool { return q.checkpoint.Covers(m.position()) })
	q.remove(func(e entry) bool { return e.offset < end })

	q.checkpoint = q.checkpoint.Advance(q.oldest(), delay.Mark{})
	return renewed
}

// failed ends the load without its records.
func (q *queue) failed() {
	if q.delivering() {
		for _, e := range q.load.entries {
			q.waiting.push(e)
		}
	}

	q.load = nil
}

// first returns the pending record that is delivered next.
func (q *queue) first() (first entry, pending bool) {
	consider := func(e entry) {
		if !pending || e.before(first) {
			first = e
			pending = true
		}
	}

	if q.untracked.count > 0 {
		consider(q.untracked.first)
	}
	if q.rescan != nil {
		consider(q.rescan.first)
	}
	if q.waiting.len > 0 {
		consider(q.waiting.first())
	}
	if q.delivering() {
		consider(q.load.first)
	}
	if q.ready.len > 0 {
		consider(q.ready.first())
	}

	return first, pending
}

// delivering reports whether a load holds records that are nowhere else.
func (q *queue) delivering() bool { return q.load != nil && q.load.renewBelow == 0 }

func (q *queue) pushReady(m message) {
	q.ready.push(m)
	q.readyBytes += m.size()
}

// start returns an offset below which nothing is pending. It is the oldest record's, if that is cheap to find.
func (q *queue) start() int64 {
	if q.delivered*searchRatio < q.len() {
		return q.checkpoint.Start
	}

	q.delivered = 0
	return q.oldest()
}

// oldest returns the lowest offset that is pending, or next.
func (q *queue) oldest() int64 {
	oldest := q.next
	if q.untracked.count > 0 {
		oldest = q.untracked.oldest
	}
	if q.rescan != nil {
		oldest = min(oldest, q.rescan.oldest)
	}
	for e := range q.waiting.entries() {
		oldest = min(oldest, e.offset)
	}
	for e := range q.ready.entries() {
		oldest = min(oldest, e.offset)
	}
	if q.delivering() {
		oldest = min(oldest, q.load.entries[0].offset)
	}

	return oldest
}

// prefetchAt returns when waiting records have to be loaded. That needs room, unless they hold up those that take it.
func (q *queue) prefetchAt() int64 {
	if q.waiting.len == 0 || q.readyBytes > q.maxBytes/4 && q.ready.first().before(q.waiting.first()) {
		return never
	}

	return q.waiting.first().due() - lookahead/2
}

// prefetch moves the first waiting records into a load.
func (q *queue) prefetch(now int64) *load {
	if q.readyBytes > q.maxBytes/2 {
		q.evict()
	}

	l := &load{first: q.waiting.first()}
	for room := q.maxBytes*3/4 - q.readyBytes; room > 0 && q.waiting.len > 0 && q.waiting.first().due() < now+lookahead; {
		e := q.waiting.pop()
		l.entries = append(l.entries, e)
		l.bytes += e.size()
		room -= e.size()
	}

	slices.SortFunc(l.entries, byOffset)
	return l
}

// evict drops the contents of the ready records.
func (q *queue) evict() {
	for e := range q.ready.entries() {
		q.waiting.push(e)
	}

	q.ready = heap[message]{}
	q.readyBytes = 0
}

// renewAt returns when the oldest records may be old enough to be appended again.
func (q *queue) renewAt() int64 {
	if len(q.ages) == 0 || q.behind || q.untracked.count > 0 || q.rescan != nil {
		return never
	}

	return max(q.ages[0].appended+ageStep+renewAge, q.renewAfter)
}

// renewal returns a load of the oldest records if they are old enough, and not about to leave anyway. It may return nil.
func (q *queue) renewal(now int64) *load {
	oldest := q.oldest()
	for len(q.ages) > 0 && q.ageEnd() <= oldest {
		q.ages = q.ages[1:]
	}
	if q.renewAt() > now {
		return nil
	}

	entries := q.entriesBelow(min(q.ageEnd(), oldest+renewWindow))
	count, bytes := 0, 0
	for ; count < len(entries) && bytes < q.maxBytes/2 && entries[count].due() > now+renewMargin; count++ {
		bytes += entries[count].size()
	}
	if count == 0 {
		q.renewAfter = now + renewMargin
		return nil
	}

	return &load{entries: entries[:count], bytes: bytes, renewBelow: entries[count-1].offset + 1}
}

// ageEnd returns the offset after the records of the first age.
func (q *queue) ageEnd() int64 {
	if len(q.ages) > 1 {
		return q.ages[1].offset
	}

	return q.next
}

// entriesBelow returns the pending records below an offset, sorted by offset.
func (q *queue) entriesBelow(end int64) (entries []entry) {
	for e := range q.waiting.entries() {
		if e.offset < end {
			entries = append(entries, e)
		}
	}
	for e := range q.ready.entries() {
		if e.offset < end {
			entries = append(entries, e)
		}
	}

	slices.SortFunc(entries, byOffset)
	return entries
}

func byOffset(a, b entry) int { return cmp.Compare(a.offset, b.offset) }
