package api

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// fetch is a set of partitions and the current Fetch request for them. Without a
// session it serves a single request. In a session it lives on between requests,
// stays registered with its partitions, and reads only those that have changed or
// that the request names.
type fetch struct {
	api     *fetchAPI
	waiter  *replica.Waiter
	session bool
	id      int32 // of the session

	mu     sync.Mutex // guards everything below
	epoch  int32      // the next request's
	closed bool       // evicted, or closed by its client
	busy   bool       // a reply is parked
	byID   bool
	parts  []*fetchPart // by slot; nil where one was forgotten
	free   []int32      // slots without a part
	slots  map[fetchKey]int32
	topics map[topicKey]int32 // an ordinal for each topic, so that a response groups its partitions
	queue  []int32            // slots to read, in this order
	awake  bool               // registered with its partitions
	moved  []int32
	later  []int32 // slots to queue after the current poll
	given  []int32 // slots that the response names

	owner      auth.Principal // the only one who may use the session
	connection uint64         // that the permissions belong to

	// of the current request
	version   int16
	conn      *rpc.Conn
	full      bool // the response names every partition
	committed bool
	follower  bool
	rack      string // of a consumer that should read from the nearest replica
	query     replica.ReadQuery
	minBytes  int
	maxBytes  int
	total     int
	useless   int           // the part of total that has no record for the consumer; see avoidGaps
	room      int           // how many bytes the response may keep in memory
	held      int           // how many bytes it keeps
	waited    time.Duration // for the disk, to read them
	failed    bool          // there is something besides records that the client has to know at once
	deadline  time.Time
	judged    int64     // the authorizer's count of changes when denied was set
	groups    []string  // of the client at that time
	swept     time.Time // when a follower's session last told all its partitions that the follower is alive
	hurried   bool      // the follower wants its response now, because it has another request
	idle      bool      // the follower's last request has timed out without news
	onHold    bool      // so this one waits longer than it has asked for; see replica.Set.Hold
	flushing  bool      // it would be answered without records, and waits for the disk until deadline
	bytes     account   // that the response is charged to
	time      account   // the same for the time that it takes
	began     time.Time // of that time
	writer    wire.FetchResponseWriter
	data      wire.FetchResponsePartitionData
}

type topicKey struct {
	name string
	id   wire.UUID
}

type fetchKey struct {
	topic topicKey
	index int32
}

// fetchPart is one partition of a fetch.
type fetchPart struct {
	key          fetchKey
	topic        int32 // ordinal of its topic
	offset       int64
	start        int64 // of a follower's log
	maxBytes     int32
	leaderEpoch  int32
	fetchedEpoch int32
	partition    *replica.Partition // nil while this broker does not have it
	watch        replica.Watch
	live         bool        // not forgotten
	accepted     bool        // the last read found the follower's log to be a prefix of this one
	queued       bool        // in fetch.queue
	denied       error       // why the client may not read it
	err          error       // of the last read
	nearest      int32       // the broker that the consumer should read from instead, or -1
	throttled    bool        // its follower gets no records now, and is looked at again by each poll
	result       *readResult // records for the response; nil if none were read
	size         int         // bytes of result
	toldHigh     int64       // the high watermark and log start in the last response
	toldStart    int64
	toldFloor    int64 // of a standby, for a follower
}

// readResult holds the records of one read until the response is sent.
type readResult struct {
	replica.ReadResult
	bytes   []byte // sent instead of Data, for old clients
	pool    *sync.Pool
	useless int // the size of Data if it should not end the wait, and otherwise 0
}

// newResult returns a readResult from the pool, which Release gives back.
func (api *fetchAPI) newResult() *readResult {
	if r, ok := api.results.Get().(*readResult); ok {
		return r
	}
	return &readResult{pool: &api.results}
}

// held returns how many bytes of memory the result keeps.
func (r *readResult) held() int {
	if r.bytes != nil {
		return len(r.bytes)
	}
	return len(r.Data.Bytes()) + len(r.Seed)
}

// Release implements rpc.Releaser.
func (r *readResult) Release() {
	r.Data.Release()
	r.bytes, r.Seed = nil, nil
	r.useless = 0
	r.pool.Put(r)
}

// newFetch returns a fetch from the pool, which rest gives back.
func (api *fetchAPI) newFetch() *fetch {
	if f, ok := api.fetches.Get().(*fetch); ok {
		return f
	}
	return makeFetch(api)
}

func makeFetch(api *fetchAPI) *fetch {
	return &fetch{api: api, waiter: replica.NewWaiter(), slots: make(map[fetchKey]int32), topics: make(map[topicKey]int32)}
}

// ask applies a request: its limits, and the partitions that it adds, changes and forgets.
func (f *fetch) ask(c *rpc.Call, q *wire.FetchReader, room int) {
	f.version, f.conn, f.room = c.Header.Version, c.Conn, room
	f.committed, f.follower = q.IsolationLevel == 1, q.ReplicaID >= 0
	f.maxBytes = min(int(q.MaxBytes), f.api.maxBytes)
	if f.version < oldestBatchFetch { // records are in memory twice while they are converted
		f.maxBytes = min(f.maxBytes, f.room/2)
	}
	f.minBytes = min(int(q.MinBytes), f.maxBytes)
	if f.rack = ""; f.api.nearest && !f.follower && q.RackID != "" {
		f.rack = strings.Clone(q.RackID)
	}
	f.total, f.held, f.failed, f.flushing, f.given = 0, 0, false, false, f.given[:0]
	f.useless = 0
	f.query = replica.ReadQuery{Committed: f.committed, Follower: f.follower, FollowerID: q.ReplicaID, FollowerEpoch: q.ReplicaEpoch, FileRanges: f.version >= oldestBatchFetch}
	f.query.InOrder = !f.follower && !q.ReadHeld
	f.query.Class = iosched.Consume
	if f.follower {
		f.query.Class = iosched.CatchUp
	}
	f.waited = 0
	for {
		p, ok := q.Next()
		if !ok {
			break
		}
		f.name(c, &p)
	}
	for {
		topic, id, index, ok := q.NextForgotten()
		if !ok {
			break
		}
		f.forget(fetchKey{topicKey{topic, id}, index})
	}
	changes, groups := f.api.authorizer.Changes(), c.Conn.Subject().Groups
	if changes != f.judged || !slices.Equal(groups, f.groups) { // a session names only what has changed
		f.judged, f.groups = changes, groups
		for slot, p := range f.parts {
			if p.live {
				p.denied = f.permission(p)
				f.enqueue(int32(slot), p)
			}
		}
	}
	switch {
	case f.follower && q.LinkProbe != 0:
		f.api.replicas.HeardProbe(q.ReplicaID, q.LinkProbe)
	case f.follower:
		f.api.replicas.HeardFetch(q.ReplicaID, c.Arrived)
	}
	if f.follower && f.session {
		f.sweep(c.Arrived)
	}
}

// sweep tells all partitions from time to time that a follower still has what it had, as requests in a session name
// only what has changed. Otherwise it would leave the in-sync replicas of idle partitions.
func (f *fetch) sweep(now time.Time) {
	if now.Sub(f.swept) < f.api.replicas.MaxLag()/4 {
		return
	}
	f.swept = now
	q := f.query
	for _, p := range f.parts {
		if p.live && p.accepted && !p.queued && p.partition != nil {
			q.Offset, q.LeaderEpoch, q.FollowerStart = p.offset, p.leaderEpoch, p.start
			_ = p.partition.Followed(&q, now) // a follower that may not fetch any more learns it from the next read
		}
	}
}

// name adds a partition, or changes where it is read from, and queues it.
func (f *fetch) name(c *rpc.Call, q *wire.FetchPartition) {
	key := fetchKey{topicKey{q.Topic, q.TopicID}, q.Partition}
	slot, known := f.slots[key]
	if !known {
		slot = f.add(key)
	}
	p := f.parts[slot]

	// A follower that asks from the same offset again may have discarded the last response, as it does when the leader
	// epoch changes. If the partition then stays idle, nothing else would tell it the high watermark.
	if f.follower && q.FetchOffset == p.offset {
		p.toldHigh = -1
	}

	p.offset, p.maxBytes, p.leaderEpoch, p.fetchedEpoch, p.start = q.FetchOffset, q.MaxBytes, q.CurrentLeaderEpoch, q.LastFetchedEpoch, q.LogStartOffset
	p.accepted = false
	p.denied = f.permission(p)
	p.fetches(c.Conn)
	f.enqueue(slot, p)
}

// permission returns an error if the client may not read a partition. While this broker does not have a partition that was
// asked for by its topic's id, nothing is known about it.
func (f *fetch) permission(p *fetchPart) error {
	switch {
	case f.follower: // a broker may read everything
		return nil
	case p.partition != nil:
		return f.api.readable(f.conn, p.partition.Topic())
	case !f.byID:
		return f.api.readable(f.conn, p.key.topic.name)
	}
	return nil
}

func (f *fetch) add(key fetchKey) int32 {
	var slot int32
	var p *fetchPart
	if n := len(f.free); n > 0 {
		slot = f.free[n-1]
		f.free = f.free[:n-1]
		p = f.parts[slot]
	} else {
		slot = int32(len(f.parts))
		p = new(fetchPart)
		f.parts = append(f.parts, p)
	}
	*p = fetchPart{key: key, live: true, nearest: -1, toldHigh: -1, toldStart: -1}
	f.resolve(slot, p)
	if p.partition != nil && !f.byID {
		p.key.topic.name = p.partition.Topic() // the request's memory is reused after the response
	} else {
		p.key.topic.name = strings.Clone(key.topic.name)
	}
	topic, known := f.topics[p.key.topic]
	if !known {
		topic = int32(len(f.topics))
		f.topics[p.key.topic] = topic
	}
	p.topic = topic
	f.slots[p.key] = slot
	return slot
}

// resolve looks up the partition on this broker, and registers with it if the fetch is waiting.
func (f *fetch) resolve(slot int32, p *fetchPart) {
	var err error
	if f.byID {
		p.partition, err = f.api.replicas.PartitionByID(p.key.topic.id, p.key.index)
	} else {
		p.partition, err = f.api.replicas.Partition(p.key.topic.name, p.key.index)
	}
	if p.err = err; err == nil && f.awake {
		p.watch.Start(p.partition, f.waiter, slot, f.events())
	}
}

func (f *fetch) events() replica.Events {
	switch {
	case f.follower && f.api.nearest: // its consumers wait for the high watermark
		return replica.OnEnd | replica.OnWatermark
	case f.follower:
		return replica.OnEnd | replica.NoteWatermark
	}
	return replica.OnWatermark
}

func (f *fetch) forget(key fetchKey) {
	slot, known := f.slots[key]
	if !known {
		return
	}
	p := f.parts[slot]
	p.watch.Stop()
	f.drop(p)
	p.partition, p.live = nil, false
	delete(f.slots, key)
	f.free = append(f.free, slot)
	if p.queued {
		f.queue = slices.DeleteFunc(f.queue, func(s int32) bool { return s == slot })
		p.queued = false
	}
}

func (f *fetch) enqueue(slot int32, p *fetchPart) {
	if !p.queued {
		p.queued = true
		f.queue = append(f.queue, slot)
	}
}

// drop releases the records that were read from p.
func (f *fetch) drop(p *fetchPart) {
	if p.result != nil {
		f.total -= p.size
		f.useless -= p.result.useless
		f.held -= p.result.held()
		p.result.Release()
		p.result, p.size = nil, 0
	}
}

func (f *fetch) watchOf(slot int32) *replica.Watch { return &f.parts[slot].watch }

// watchAll registers a fetch without a session with its partitions, and queues them again in case
// they have changed in the meantime.
func (f *fetch) watchAll() {
	f.awake = true
	for slot, p := range f.parts {
		if p.partition != nil {
			p.watch.Start(p.partition, f.waiter, int32(slot), f.events())
		}
		if p.live {
			f.enqueue(int32(slot), p)
		}
	}
}

// poll reads the partitions that are queued or have changed, within the limits of the request.
func (f *fetch) poll() {
	f.moved = f.waiter.Moved(f.moved[:0], f.watchOf)
	for _, slot := range f.moved {
		if p := f.parts[slot]; p.partition != nil {
			f.enqueue(slot, p)
		}
	}
	n := 0
	for ; n < len(f.queue); n++ {
		slot := f.queue[n]
		p := f.parts[slot]
		f.drop(p)
		if f.filled() {
			break
		}
		f.read(slot, p)
		f.given = append(f.given, slot)
		if p.throttled || p.result != nil && p.result.Loading {
			f.later = append(f.later, slot)
		} else if f.cut(p) {
			break // the next request begins with it
		}
		p.queued = false
	}
	f.queue = append(f.queue[:0], f.queue[n:]...)
	for _, slot := range f.later {
		f.enqueue(slot, f.parts[slot])
	}
	f.later = f.later[:0]
}

// filled reports whether the response takes no further partition.
func (f *fetch) filled() bool {
	if f.total == 0 { // it has no records, but may have seeds for a follower
		return f.held > 0 && f.held >= min(f.maxBytes, f.room)
	}
	return f.total >= f.maxBytes || f.held >= f.room || f.waited >= maxDiskWait && f.total >= f.minBytes
}

// maxDiskWait is how long a fetch waits for cold records before it answers with those that it has. On a busy disk, a full
// response could take longer than the client waits.
const maxDiskWait = 500 * time.Millisecond

// heldMost is how many bytes of a response are read into memory before the rest is sent straight from the files.
const heldMost = 1 << 20

// leastRoom is how much room there has to be for a batch of any size that is converted for an older fetcher. With
// less, such a fetcher gets no records until slow readers have taken their responses.
const leastRoom = 64 << 10

// cut reports whether p has records that did not fit into the response.
func (f *fetch) cut(p *fetchPart) bool {
	if p.err != nil || p.result == nil || p.size > 0 || p.result.Diverging || p.result.Held {
		return false
	}
	end := p.result.HighWatermark
	switch {
	case f.follower:
		end = p.partition.Log().Bounds().End
	case f.committed:
		end = p.result.LastStable
	}
	return p.offset < end && p.result.Data.NextOffset() <= p.offset // otherwise there is nothing but a gap up to the end
}

// read reads one partition. A new error ends the wait.
func (f *fetch) read(slot int32, p *fetchPart) {
	if p.partition == nil {
		if f.resolve(slot, p); p.partition != nil && f.byID { // permissions need the topic's name
			p.denied = f.permission(p)
		}
	}
	if p.denied != nil {
		p.err = p.denied
		return
	}
	if p.partition == nil {
		// Any error ends the wait, except for partitions that do not exist yet.
		f.failed = f.failed || f.follower || !errors.Is(p.err, code.UnknownTopicOrPartition) && !errors.Is(p.err, code.UnknownTopicId)
		return
	}
	if f.rack != "" {
		if p.nearest = f.api.replicas.Nearest(p.partition, f.rack, p.offset); p.nearest >= 0 {
			p.err, f.failed = nil, true
			return
		}
	}
	r := f.api.newResult()
	q := &f.query
	q.Offset = p.offset
	q.MaxBytes = min(int(p.maxBytes), f.maxBytes-f.total)
	q.MinOne = f.total == f.useless && (f.version >= oldestBatchFetch || f.room >= leastRoom)
	q.LeaderEpoch, q.FetchedEpoch, q.FollowerStart = p.leaderEpoch, p.fetchedEpoch, p.start
	if p.throttled = f.follower && f.api.replicas.Throttled(p.partition, q.FollowerID); p.throttled {
		q.MaxBytes, q.MinOne = 0, false
	}
	q.SmallRanges = f.held >= min(heldMost, f.room-commitlog.SendfileMin)
	err := p.partition.Read(q, &r.ReadResult)
	if f.follower && err == nil && !r.Diverging {
		if err = p.partition.Followed(q, time.Now()); err == nil {
			p.accepted = true
			r.HighWatermark = max(r.HighWatermark, p.partition.HighWatermark()) // this fetch may have moved it
		}
	}
	if errors.Is(err, code.NotLeaderOrFollower) { // moved or deleted
		p.watch.Stop()
		if f.resolve(slot, p); p.partition != nil {
			err = p.partition.Read(q, &r.ReadResult)
		} else {
			err = p.err
		}
	}
	if err == nil && !f.follower && f.version >= oldestBatchFetch && (r.Data.FirstOffset() < p.offset || r.Data.HasEmpty()) {
		err = f.avoidGaps(p.partition, r)
	}
	size := r.Data.Len()
	if err == nil && size > 0 && f.version < oldestBatchFetch {
		if r.bytes, err = f.older(p, r.Data.Bytes()); len(r.bytes) == 0 && err == nil {
			r.bytes = noRecords
		}
		size = len(r.bytes)
	}
	p.err = err
	p.looked()
	p.result, p.size = r, size
	f.total += size
	f.useless += r.useless
	f.held += r.held()
	f.waited += r.Data.Waited()
	// Reading again at once would not mend the store. And no event would bring the records that follow those from there.
	f.failed = f.failed || err != nil && !r.Loading || r.Diverging || r.Remote && size > 0
	if f.follower && f.api.nearest && p.toldHigh >= 0 && r.HighWatermark > p.toldHigh {
		f.failed = true // consumers of the follower wait for this
	}
	if f.follower && r.LogStart > max(p.start, p.toldStart) {
		f.failed = true // a DeleteRecords request waits for this
	}
}

// due reads what is new and reports whether to answer now. An answer without records
// first waits for the disk if that is about to have some: their producers with acks=1
// have been answered, and clients rely on finding the records then, as they do with
// Apache Kafka.
func (f *fetch) due(now time.Time) bool {
	f.poll()
	switch {
	case f.follower:
		f.idle = f.session && !now.Before(f.deadline) && f.quiet()
		return f.hurried || f.enough() || !now.Before(f.deadline) || f.onHold && (!f.quiet() || !f.api.replicas.MayHold(now))
	case !f.flushing && !f.enough() && now.Before(f.deadline):
		return false
	case f.total > 0 || f.failed || f.flushing && !now.Before(f.deadline):
		return true
	case !f.unflushed():
		f.poll() // what has reached the disk since
		if f.total == 0 && f.api.replicas.CutOff(now) {
			f.sendAway(now)
		}
		return true
	case !f.flushing:
		f.flushing, f.deadline = true, now.Add(flushTimeout)
	}
	return false
}

// hold lets the request of a follower wait longer if its last one has brought nothing, and this one names nothing.
func (f *fetch) hold(now time.Time) {
	if f.follower && f.idle && !f.full && len(f.queue) == 0 && f.deadline.After(now) {
		f.deadline, f.onHold = f.api.replicas.Hold(f.waiter, now, f.deadline)
	}
}

// quiet reports whether the response would be empty, and no partition waits for its turn or for a throttle.
func (f *fetch) quiet() bool {
	return len(f.queue) == 0 && !slices.ContainsFunc(f.given, func(slot int32) bool { return f.news(f.parts[slot]) })
}

// sendAway refuses partitions without news while this broker hears from nobody. Consumers would wait here for records that
// only the other brokers get.
func (f *fetch) sendAway(now time.Time) {
	for slot, p := range f.parts {
		if p.live && p.partition != nil && p.err == nil && p.partition.Stranded(now) {
			p.err = code.NotLeaderOrFollower
			f.given = append(f.given, int32(slot))
		}
	}
}

// unflushed reports whether a partition has records for this fetch that only have to
// reach the disk. It queues partitions where some have, since they were read.
func (f *fetch) unflushed() (waits bool) {
	if f.session && !f.api.replicas.Flushing() { // an idle session costs no look at each of its partitions
		return false
	}
	for slot, p := range f.parts {
		if !p.live || p.partition == nil || p.denied != nil {
			continue
		}
		switch hw := p.partition.HighWatermark(); {
		case p.partition.Upcoming() > max(hw, p.offset):
			waits = true
		case p.result != nil && hw > p.result.HighWatermark:
			f.enqueue(int32(slot), p)
		}
	}
	return waits
}

// enough reports whether the response can be sent now.
func (f *fetch) enough() bool {
	return f.total-f.useless >= f.minBytes || f.held >= f.room || f.failed || f.hopeless()
}

// hopeless reports whether waiting is pointless, because this broker has none of the partitions or the client may not
// read them. A single readable partition is enough to wait, as in Kafka.
func (f *fetch) hopeless() bool {
	for _, p := range f.parts {
		if p.live && p.partition != nil && p.denied == nil {
			return false
		}
	}
	return true
}

// news reports whether a response within a session has to include the partition.
func (f *fetch) news(p *fetchPart) bool {
	r := p.result
	if f.full || p.err != nil || p.nearest >= 0 {
		return true
	}
	return r != nil &&
		(p.size > 0 || r.Diverging || r.HighWatermark != p.toldHigh || r.LogStart != p.toldStart || r.Floor != p.toldFloor)
}

// answer writes the response. Partitions that returned records are read again by the next request.
func (f *fetch) answer(r *rpc.Reply) {
	given := f.collect()
	topics := 0
	for i, slot := range given {
		if i == 0 || f.parts[slot].topic != f.parts[given[i-1]].topic {
			topics++
		}
	}
	var endpoints []wire.FetchResponseNodeEndpoint
	r.Throttle = max(f.api.throttles.fetched.charge(f.bytes, float64(f.total)), f.api.throttles.since(f.time, f.began, false))
	w := &f.writer
	w.Begin(r.Buf, f.version, int32(r.Throttle.Milliseconds()), 0, f.id, topics)
	for i, slot := range given {
		p := f.parts[slot]
		if i == 0 || p.topic != f.parts[given[i-1]].topic {
			n := 1
			for i+n < len(given) && f.parts[given[i+n]].topic == p.topic {
				n++
			}
			w.Topic(p.key.topic.name, p.key.topic.id, n)
		}
		more := p.size > 0 || p.err != nil
		if endpoints = f.write(r, p, endpoints); more {
			f.enqueue(slot, p)
		}
	}
	r.Buf = w.End(endpoints)
	f.given, f.hurried = f.given[:0], false
	f.rest()
}

// postpone responds without records because the client still has to wait for those it got before. What the request has changed
// in the session stays.
func (f *fetch) postpone(r *rpc.Reply, wait time.Duration) {
	r.Throttle = wait
	f.writer.Begin(r.Buf, f.version, int32(wait.Milliseconds()), 0, f.id, 0)
	r.Buf = f.writer.End(nil)
	f.rest()
}

// collect returns the slots that the response includes, grouped by topic.
func (f *fetch) collect() []int32 {
	if f.full {
		f.given = f.given[:0]
		for slot, p := range f.parts {
			if p.live && !f.uncompared(p) {
				f.given = append(f.given, int32(slot))
			}
		}
	} else {
		slices.Sort(f.given)
		f.given = slices.Compact(f.given)
		kept := f.given[:0]
		for _, slot := range f.given {
			if p := f.parts[slot]; f.news(p) {
				kept = append(kept, slot)
			} else {
				f.drop(p)
			}
		}
		f.given = kept
	}
	byTopic := func(a, b int32) int { return int(f.parts[a].topic - f.parts[b].topic) }
	if !slices.IsSortedFunc(f.given, byTopic) {
		slices.SortStableFunc(f.given, byTopic)
	}
	return f.given
}

// uncompared reports whether a follower's partition was not read, because others have filled the response. Only a read
// compares the follower's log with this one. With a high watermark, it would take records that it has to truncate for
// committed, so the response leaves the partition out. In a session it stays queued for the next request.
func (f *fetch) uncompared(p *fetchPart) bool { return f.follower && p.result == nil && p.err == nil }

// comparedTag marks the empty entries that were read. A follower of releases.Oldest ignores their high watermark without it.
var comparedTag = wire.OneTag(tagged.Compared, nil)

// withFloor returns the tags of a follower's entry with the floor of a standby, if there is one. tags may be shared, or nil.
func withFloor(tags *wire.Tags, floor int64) *wire.Tags {
	if floor == 0 {
		return tags
	}

	all := wire.OneTag(tagged.MirrorFloor, binary.BigEndian.AppendUint64(nil, uint64(floor)))
	if tags != nil {
		all.Fields = slices.Concat(tags.Fields, all.Fields) // in the order of their ids
	}
	return all
}

// copyLimit is the size up to which records are copied into the response. Beyond that it only refers to them, so that its buffer
// stays small enough to be reused.
const copyLimit = 8 << 10

// write appends one partition to the response.
func (f *fetch) write(r *rpc.Reply, p *fetchPart, endpoints []wire.FetchResponseNodeEndpoint) []wire.FetchResponseNodeEndpoint {
	d := &f.data
	d.Default()
	d.PartitionIndex, d.HighWatermark, d.Records = p.key.index, -1, noRecords
	res := p.result
	if res != nil {
		d.HighWatermark, d.LastStableOffset, d.LogStartOffset = res.HighWatermark, res.LastStable, res.LogStart
		p.toldHigh, p.toldStart, p.toldFloor = res.HighWatermark, res.LogStart, res.Floor
		if res.Seed != nil {
			d.Records = res.Seed
		}
		if res.Diverging {
			d.DivergingEpoch.Epoch, d.DivergingEpoch.EndOffset = res.DivergingEpoch, res.DivergingEnd
		}
	} else if p.err == nil && p.partition != nil { // not read by this request of a consumer
		d.HighWatermark, d.LastStableOffset = p.partition.HighWatermark(), p.partition.LastStable()
		d.LogStartOffset = p.partition.Start()
	}
	d.PreferredReadReplica = p.nearest
	switch {
	case p.denied != nil:
		d.AbortedTransactions = noAborted
	case !f.committed && p.partition != nil:
		d.AbortedTransactions = nil // null, as in Kafka
	case res != nil && p.size > 0:
		d.AbortedTransactions = aborted(res.Aborted)
	default:
		d.AbortedTransactions = noAborted
	}
	if p.err != nil {
		endpoints = f.fail(d, p, endpoints)
	}
	if p.size == 0 {
		if f.follower && f.full && p.err == nil && !res.Diverging {
			d.Tags = comparedTag
		}
		if res != nil {
			d.Tags = withFloor(d.Tags, res.Floor)
		}
		f.writer.Partition(d)
		if res != nil {
			p.result = nil
			res.Release()
		}
		return endpoints
	}
	p.sent(f.follower)
	if f.follower {
		f.api.replicas.Sent(p.partition, f.query.FollowerID, p.size)
		if res.CompactedTo != commitlog.AnyGap {
			d.Tags = wire.OneTag(tagged.CompactedTo, binary.BigEndian.AppendUint64(nil, uint64(res.CompactedTo)))
		}
		d.Tags = withFloor(d.Tags, res.Floor)
	}
	p.fetched(f.conn)
	bytes := res.bytes
	if bytes == nil {
		bytes = res.Data.Bytes()
	}
	if bytes != nil && f.writer.Len()+len(bytes) <= copyLimit {
		d.Records = bytes
		f.writer.Partition(d)
		res.Release()
	} else {
		g := rpc.Range{At: f.writer.PartitionGap(d, p.size), Bytes: bytes, Hold: res}
		if bytes == nil {
			g.File, g.Offset, g.Len = res.Data.File()
		}
		r.Ranges = append(r.Ranges, g)
	}
	p.result, p.size = nil, 0
	return endpoints
}

// aborted returns aborted transactions as a response lists them.
func aborted(list []commitlog.AbortedTxn) []wire.FetchResponseAbortedTransaction {
	if list == nil {
		return noAborted
	}
	all := make([]wire.FetchResponseAbortedTransaction, len(list))
	for i, t := range list {
		all[i] = wire.FetchResponseAbortedTransaction{ProducerId: t.Producer, FirstOffset: t.First}
	}
	return all
}

// noAborted is the empty list of aborted transactions for read_committed.
var noAborted = []wire.FetchResponseAbortedTransaction{}

// fail fills in a partition's error, and its leader if the client should go there (KIP-951).
func (f *fetch) fail(d *wire.FetchResponsePartitionData, p *fetchPart, endpoints []wire.FetchResponseNodeEndpoint) []wire.FetchResponseNodeEndpoint {
	d.ErrorCode, _ = f.api.failure(p.err)
	d.ErrorCode = olderStorageError(d.ErrorCode, f.version, 6)
	f.api.errors.count(keyFetch, d.ErrorCode)
	if f.version < 12 || p.partition == nil || f.follower { // brokers know the leaders
		return endpoints
	}
	if c := code.Error(d.ErrorCode); c == code.NotLeaderOrFollower || c == code.FencedLeaderEpoch {
		d.CurrentLeader.LeaderId, d.CurrentLeader.LeaderEpoch = nextLeader(p.partition)
		id := d.CurrentLeader.LeaderId
		if e, ok := f.api.leaderEndpoint(id, f.conn); ok {
			endpoints = addEndpoint(endpoints, id, e)
		}
	}
	return endpoints
}

// rest ends the request. A session is kept for the next one; anything else returns to the pool.
func (f *fetch) rest() {
	f.busy = false
	f.conn = nil
	f.bytes = account{}
	f.time = account{}
	if f.onHold {
		f.onHold = false
		f.api.replicas.Release(f.waiter)
	}
	if f.session && !f.closed {
		f.waiter.Await(nil)
		return
	}
	f.clear()
	if !f.session {
		f.api.fetches.Put(f)
	}
}

// clear releases all partitions.
func (f *fetch) clear() {
	for _, p := range f.parts {
		p.watch.Stop()
		f.drop(p)
		p.partition, p.queued, p.live = nil, false, false
	}
	clear(f.slots)
	clear(f.topics)
	f.queue, f.given, f.free = f.queue[:0], f.given[:0], f.free[:0]
	for i := range f.parts {
		f.free = append(f.free, int32(i))
	}
	f.awake = f.session
	f.waiter.Reset()
}

// Await implements rpc.Parked.
func (f *fetch) Await(w rpc.Waker) { f.waiter.Await(w) }

// Deadline implements rpc.Parked.
func (f *fetch) Deadline() time.Time { return f.deadline }

// Held implements rpc.Holding: records are kept in memory until there are minBytes of them.
func (f *fetch) Held() int { return min(f.minBytes, f.room) }

// Finish implements rpc.Parked.
func (f *fetch) Finish(r *rpc.Reply, now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.room = cmp.Or(r.Room, math.MaxInt)
	if f.time.quota != nil {
		f.began = time.Now()
	}
	if !f.due(now) && !f.closed {
		return false
	}
	f.answer(r)
	return true
}

// End implements rpc.Ending: it responds as at the deadline, with the records that there are.
func (f *fetch) End(r *rpc.Reply) bool { return f.Finish(r, f.deadline) }

// Drop implements rpc.Parked.
func (f *fetch) Drop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for slot, p := range f.parts {
		if p.result != nil {
			f.drop(p)
			f.enqueue(int32(slot), p)
		}
	}
	f.rest()
}
