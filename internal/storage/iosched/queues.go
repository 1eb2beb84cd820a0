package iosched

// Class says what I/O is for, and so which share of the background it gets while others wait too.
type Class int8

const (
	// Foreground is I/O that an acknowledgement waits for. It is never held back.
	Foreground Class = iota
	// Overdue is Sync that has fallen so far behind that producers wait for it, or soon will. It may slow commits down.
	Overdue
	// Prepare fills a file that commits are about to need.
	Prepare
	// Sync writes appended records to their segments, which frees the write-ahead log and dirty pages.
	Sync
	// CatchUp is the reads and writes for a follower that is behind.
	CatchUp
	// Consume is a consumer's read of what the page cache does not have.
	Consume
	// Bulk is the rest: compaction, moves between directories, uploads, backups and restores.
	Bulk

	classes
)

// weights are the shares of the classes. None is 0, so none starves.
var weights = [classes]float64{Overdue: 48, Prepare: 96, Sync: 24, CatchUp: 6, Consume: 3, Bulk: 2}

// request asks to send up to want bytes to the device.
type request struct {
	class   Class
	want    int64
	granted int64
	next    *request
	ready   chan struct{} // belongs to the host
}

// queues has the waiting requests, and orders them by start-time fair queuing.
type queues struct {
	first, last [classes]*request
	served      [classes]float64 // bytes by weight
	current     float64          // what the class had been served whose turn came last
}

// push adds a request. A class that has not asked for a while gets no credit for that.
func (q *queues) push(r *request) {
	c := r.class
	r.next = nil

	if q.first[c] == nil {
		q.first[c] = r
		q.served[c] = max(q.served[c], q.current)
	} else {
		q.last[c].next = r
	}
	q.last[c] = r
}

// peek returns the request whose turn it is, or nil.
func (q *queues) peek() *request {
	var best *request
	for c, r := range q.first {
		if r != nil && (best == nil || q.served[c] < q.served[best.class]) {
			best = r
		}
	}
	return best
}

// pop removes the request that peek has returned, and charges its class.
func (q *queues) pop(r *request, bytes int64) {
	q.first[r.class] = r.next
	q.current = q.served[r.class]
	q.served[r.class] += float64(bytes) / weights[r.class]
}
