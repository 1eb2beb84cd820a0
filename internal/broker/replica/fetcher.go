package replica

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// source is where a fetcher gets its partitions from. Partitions whose records count only
// once they are on disk have a fetcher of their own, and so has each log directory, so that
// a slow disk holds up nobody else. So have throttled partitions and those that catch up: they come by the
// megabyte, and producers would wait for that in the others.
type source struct {
	leader    int32
	dir       *commitlog.Dir
	durable   bool
	throttled bool
	behind    bool
	number    int32 // of the fetcher, less than num.replica.fetchers
}

// fetcher copies partitions from one leader. It has one connection and one fetch session
// (KIP-227), in which a request names only what has changed since the last one. The leader
// holds a request back until it has records.
//
// A fetch offset tells the leader that this broker has everything before it. For durable
// partitions it has to be on disk, so a fetcher of these syncs what it has received, all
// with one fsync, before it asks again.
type fetcher struct {
	source
	r   *replicator
	log *slog.Logger

	// stirred wakes the fetcher's assistant after a change of the fields below.
	stirred chan struct{}
	// idle wakes the fetcher when it is not waiting for the leader.
	idle chan struct{}

	mu      sync.Mutex // guards the fields below
	inbox   []order
	due     bool               // all orders of a decision are in the inbox, or a partition may be tried again
	asking  bool               // waits for the leader
	since   time.Time          // when that began
	hang    context.CancelFunc // ends the connection
	asked   link               // the connection of the request under way
	session int32
	epoch   int32 // of the request under way

	// The fields below belong to the goroutine that runs the fetcher.
	conn    link
	life    context.Context // of conn
	parts   map[partKey]*copied
	named   []*copied // to be in the next request, if their named is still true
	forget  []partKey // to be removed from the session
	delayed []*copied
	logs    []*commitlog.Log
	request wire.FetchRequest
	reader  wire.FetchResponseReader
	refused int // failed attempts to connect or fetch in a row
}

// order adds a partition to a fetcher in a leader epoch, or removes it if the epoch is -1.
type order struct {
	partition *Partition
	epoch     int32
}

type partKey struct {
	topic wire.UUID
	index int32
}

// copied is one partition of a fetcher.
type copied struct {
	partition *Partition
	key       partKey
	epoch     int32    // the leader epoch in which it is fetched
	listed    bool     // the session has it
	named     bool     // to be in the next request
	at        position // where the leader continues
	failures  int      // in a row
	retry     time.Time
	lag       int64 // offsets behind the high watermark, after the last large response
	losing    bool  // that has not shrunk
}

// retryFirst is the delay after the first failure of a partition. A follower often learns of a
// new leader a moment before the leader does. The delay doubles with each failure, up to
// replica.fetch.backoff.ms.
const retryFirst = 5 * time.Millisecond

// delay returns how long to wait after that many failures in a row.
func (r *replicator) delay(failures int) time.Duration {
	return backoff.Nth(failures, retryFirst, max(r.opt.Backoff, retryFirst))
}

func newFetcher(r *replicator, s source) *fetcher {
	return &fetcher{
		source: s, r: r, stirred: make(chan struct{}, 1), idle: make(chan struct{}, 1), parts: make(map[partKey]*copied),
		log: r.log.With("leader", s.leader, "directory", s.dir.Path()),
	}
}

// tell sends the fetcher an order. Call retry after the last one, so that it does not begin anew for each of many.
func (f *fetcher) tell(o order) {
	f.mu.Lock()
	f.inbox = append(f.inbox, o)
	f.mu.Unlock()
}

// retry has the fetcher look at its orders, and at partitions whose delay is over. If it is waiting for the leader, that
// wait ends soon.
func (f *fetcher) retry() {
	f.mu.Lock()
	f.due = true
	f.mu.Unlock()
	select {
	case f.stirred <- struct{}{}:
	default:
	}
}

// run fetches until ctx ends or the fetcher has no partitions left.
func (f *fetcher) run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var assistant sync.WaitGroup
	assistant.Go(func() { f.assist(ctx) })
	defer assistant.Wait()
	defer cancel()
	defer f.disconnect()
	for ctx.Err() == nil {
		f.obey()
		if len(f.parts) == 0 && f.r.retire(f) {
			return
		}
		if err := f.round(ctx); err != nil && ctx.Err() == nil {
			f.disconnect()
			f.refused++
			if f.refused == 1 || f.refused%100 == 0 {
				f.log.Warn("cannot fetch from the leader", "event", "replica_fetch_failed", "attempts", f.refused, "error", err)
			}
			f.rest(ctx, f.r.delay(f.refused))
		}
	}
}

// rest waits until d has passed or something has changed.
func (f *fetcher) rest(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-f.idle:
	case <-ctx.Done():
	}
}

// assist ends the fetcher's waits. If it waits for the leader, the leader has to be asked to
// answer, with a request of the same session: it fails, and ends the wait of the one before. It
// uses the same connection, because opening another one would cost more than the fetch itself.
func (f *fetcher) assist(ctx context.Context) {
	limit := max(f.r.opt.Timeout, f.r.opt.MaxWait+time.Second)
	every := cadence.Round(limit / 3)
	tick := time.NewTimer(cadence.Until(every))
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			f.mu.Lock()
			if f.asking && now.Sub(f.since) > limit {
				f.hang()
			}
			f.mu.Unlock()
			tick.Reset(cadence.Until(every))
			continue
		case <-f.stirred:
		}
		f.mu.Lock()
		asking := f.asking && f.due
		since := f.since
		conn := f.asked
		session := f.session
		epoch := f.epoch
		f.mu.Unlock()
		if !asking {
			select {
			case f.idle <- struct{}{}:
			default:
			}
			continue
		}
		if epoch == 0 {
			continue // the session is being opened, and answered at once
		}
		if f.nudge(ctx, conn, session, epoch) == nil {
			continue
		}

		// The leader may hold the fetch for many seconds (see Set.Hold), and the new partitions cannot wait for that.
		f.mu.Lock()
		if f.asking && f.since.Equal(since) {
			f.hang()
		}
		f.mu.Unlock()
	}
}

// nudgeTimeout is how long it may take to write a nudge.
const nudgeTimeout = time.Second

// nudge asks the leader to answer the request with that epoch, by one with the epoch before.
func (f *fetcher) nudge(ctx context.Context, conn link, session, epoch int32) error {
	q := wire.NewFetchRequest()
	q.ReplicaState = wire.FetchRequestReplicaState{ReplicaId: f.r.self, ReplicaEpoch: f.r.epoch()}
	q.SessionId, q.SessionEpoch = session, epoch-1
	if q.SessionEpoch <= 0 {
		q.SessionEpoch = math.MaxInt32
	}

	ctx, cancel := context.WithTimeout(ctx, nudgeTimeout)
	defer cancel()
	return conn.Nudge(ctx, q)
}

// obey applies the orders that have arrived, and names partitions whose delay is over.
func (f *fetcher) obey() {
	f.mu.Lock()
	orders := f.inbox
	f.inbox, f.due = nil, false
	f.mu.Unlock()
	for _, o := range orders {
		key := partKey{o.partition.id, o.partition.index}
		c := f.parts[key]
		if c != nil && (o.epoch < 0 || c.partition != o.partition) {
			if c.partition == o.partition || o.epoch >= 0 {
				f.drop(c)
				delete(f.parts, key)
			}
			c = nil
		}
		if o.epoch < 0 {
			continue
		}
		if c == nil {
			c = &copied{partition: o.partition, key: key}
			f.parts[key] = c
		}
		c.epoch, c.failures, c.retry = o.epoch, 0, time.Time{}
		f.name(c)
	}
	if len(f.delayed) == 0 {
		return
	}
	now := time.Now()
	f.delayed = slices.DeleteFunc(f.delayed, func(c *copied) bool {
		if c.retry.After(now) {
			return false
		}
		if !c.retry.IsZero() && f.parts[c.key] == c {
			c.retry = time.Time{}
			f.name(c)
		}
		return true
	})
}

// name puts a partition into the next request.
func (f *fetcher) name(c *copied) {
	if !c.named {
		c.named = true
		f.named = append(f.named, c)
	}
}

// drop removes a partition from the session.
func (f *fetcher) drop(c *copied) {
	if c.listed {
		c.listed = false
		f.forget = append(f.forget, c.key)
	}
	c.named = false
}

// postpone tries a partition again later, and leaves it out of the session until then. The
// others go on.
func (f *fetcher) postpone(c *copied, err error) {
	f.drop(c)
	if errors.Is(err, errMoved) {
		// The next decision of the controller may have been applied before this error, or after it.
		f.r.assign(c.partition)
	}
	c.failures++
	d := f.r.delay(c.failures)
	if errors.Is(err, code.UnknownTopicId) {
		// The delay grows twice as fast, because a busy leader may learn of a new topic seconds later.
		d = f.r.delay(2*c.failures - 1)
	}
	if c.failures == 10 {
		f.log.Warn("cannot replicate a partition, and keeps trying", "event", "replica_partition_failed", "topic", c.partition.topic, "partition", c.partition.index, "error", err)
	}
	f.later(c, d)
}

// later fetches a partition again after d.
func (f *fetcher) later(c *copied, d time.Duration) {
	c.retry = time.Now().Add(d)
	f.delayed = append(f.delayed, c)
	time.AfterFunc(d, f.retry)
}

// round sends one request and applies the response. An error is one of the connection or the
// whole session.
func (f *fetcher) round(ctx context.Context) error {
	if f.conn == nil {
		if err := f.connect(ctx); err != nil {
			return err
		}
	}
	q := f.ask()
	if q == nil { // all partitions are delayed
		select {
		case <-f.idle:
		case <-ctx.Done():
		}
		return nil
	}
	f.mu.Lock()
	if f.due {
		f.mu.Unlock()
		// Nothing was sent, so what the request had is named again.
		f.unsent()
		return nil
	}
	f.asking, f.since = true, time.Now()
	f.asked = f.conn
	f.session, f.epoch = q.SessionId, q.SessionEpoch
	f.mu.Unlock()
	version, body, err := f.conn.Call(f.life, q)
	f.mu.Lock()
	f.asking = false
	f.mu.Unlock()
	if err != nil {
		return err
	}
	return f.answered(version, body)
}

func (f *fetcher) connect(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	conn, err := f.r.connect(ctx, f.leader)
	if err != nil {
		cancel()
		return err
	}
	f.conn, f.life = conn, ctx
	f.mu.Lock()
	f.hang = cancel
	f.mu.Unlock()
	return nil
}

// disconnect ends the connection and the session.
func (f *fetcher) disconnect() {
	if f.conn == nil {
		return
	}
	f.mu.Lock()
	f.hang()
	f.mu.Unlock()
	_ = f.conn.Close()
	f.conn, f.life = nil, nil
	f.begin(f.request.SessionId)
}

// begin starts a new session, which closes the old one.
func (f *fetcher) begin(old int32) {
	f.request.SessionId, f.request.SessionEpoch = old, 0
	f.forget = f.forget[:0]
	for _, c := range f.parts {
		c.listed = false
		if c.retry.IsZero() {
			f.name(c)
		}
	}
}

// ask returns the next request, or nil if there is nothing to fetch.
func (f *fetcher) ask() *wire.FetchRequest {
	q, o := &f.request, &f.r.opt
	q.ReplicaId, q.ReplicaState = f.r.self, wire.FetchRequestReplicaState{ReplicaId: f.r.self, ReplicaEpoch: f.r.epoch()}
	q.MinBytes, q.MaxBytes, q.MaxWaitMs = int32(o.MinBytes), int32(o.ResponseBytes), int32(o.MaxWait.Milliseconds())
	if q.SessionEpoch == 0 {
		q.MaxWaitMs = 0 // nobody could end the wait of a session without an id
	}
	f.settle()
	q.Topics, q.ForgottenTopicsData = q.Topics[:0], q.ForgottenTopicsData[:0]
	if len(f.named) > 1 {
		slices.SortFunc(f.named, func(a, b *copied) int { return byTopic(a.key, b.key) })
	}
	now := time.Now()
	for _, c := range f.named {
		if !c.named {
			continue
		}
		c.named = false
		if t := f.r.throttle(c.partition); t != nil {
			if d := t.wait(now, writeBurst); d > 0 {
				f.drop(c)
				f.later(c, d)
				continue
			}
			if f.throttled {
				q.MaxBytes = min(q.MaxBytes, int32(t.portion()))
			}
		}
		at, err := c.partition.position(c.epoch)
		if err == nil && f.durable && at.flushed < at.end {
			err = errUnsynced
		}
		if err != nil {
			f.postpone(c, err)
			continue
		}
		n := len(q.Topics)
		if n == 0 || q.Topics[n-1].TopicId != c.key.topic {
			q.Topics = extend(q.Topics)
			t := &q.Topics[n]
			t.TopicId, t.Topic, t.Partitions = c.key.topic, c.partition.topic, t.Partitions[:0]
			n++
		}
		c.at = at
		t := &q.Topics[n-1]
		t.Partitions = append(t.Partitions, wire.FetchRequestFetchPartition{
			Partition: c.key.index, CurrentLeaderEpoch: c.epoch, FetchOffset: at.end, LastFetchedEpoch: at.epoch, LogStartOffset: at.start,
			PartitionMaxBytes: int32(o.PartitionBytes), ReplicaDirectoryId: c.partition.Directory(), HighWatermark: at.watermark,
		})
		c.listed = true
	}
	f.named = f.named[:0]
	if len(q.Topics) == 0 && !f.lists() {
		return nil // what has to be forgotten can wait for a request that fetches something
	}
	for _, key := range f.forget {
		if c := f.parts[key]; c != nil && c.listed { // it is back, and a request cannot do both
			continue
		}
		q.ForgottenTopicsData = append(q.ForgottenTopicsData, wire.FetchRequestForgottenTopic{TopicId: key.topic, Partitions: []int32{key.index}})
	}
	f.forget = f.forget[:0]
	return q
}

// errUnsynced is why a durable partition is not fetched: its fsync has failed or was too early.
var errUnsynced = errors.New("the log is not on disk yet")

// lists reports whether the session has any partition.
func (f *fetcher) lists() bool {
	for _, c := range f.parts {
		if c.listed {
			return true
		}
	}
	return false
}

// extend makes s longer by one element, and keeps the memory that one may have had before.
func extend(s []wire.FetchRequestFetchTopic) []wire.FetchRequestFetchTopic {
	if len(s) < cap(s) {
		return s[:len(s)+1]
	}
	return append(s, wire.FetchRequestFetchTopic{})
}

func byTopic(a, b partKey) int {
	return cmp.Or(slices.Compare(a.topic[:], b.topic[:]), cmp.Compare(a.index, b.index))
}

// settle makes what the next request claims to have durable.
func (f *fetcher) settle() {
	if !f.durable {
		return
	}
	f.logs = f.logs[:0]
	for _, c := range f.named {
		if !c.named {
			continue
		}
		l := c.partition.Log()
		if b := l.Bounds(); b.Flushed < b.End {
			f.writeOut(c)
			f.logs = append(f.logs, l)
		}
		if m := c.partition.log.destination.Load(); m != nil {
			_ = m.log.Sync() // it may be attached already
		}
	}
	if len(f.logs) > 0 {
		commitlog.SyncAll(f.logs)
	}
	clear(f.logs)
}

// unsent names again what was in a request that was not sent.
func (f *fetcher) unsent() {
	for i := range f.request.Topics {
		t := &f.request.Topics[i]
		for k := range t.Partitions {
			if c := f.parts[partKey{t.TopicId, t.Partitions[k].Partition}]; c != nil {
				f.name(c)
			}
		}
	}
	for i := range f.request.ForgottenTopicsData {
		t := &f.request.ForgottenTopicsData[i]
		f.forget = append(f.forget, partKey{t.TopicId, t.Partitions[0]})
	}
}

// answered applies a response.
func (f *fetcher) answered(version int16, body []byte) error {
	r := &f.reader
	if err := r.Open(body, version); err != nil {
		return err
	}
	switch e := code.Error(r.ErrorCode); e {
	case code.None:
		f.refused = 0
		f.heardLeader()
	case code.FetchSessionIdNotFound, code.InvalidFetchSessionEpoch, code.FetchSessionTopicIdError:
		f.begin(0)
		return nil
	default:
		return e
	}
	q := &f.request
	if q.SessionId = r.SessionID; r.SessionID == 0 {
		q.SessionEpoch = 0
	} else if q.SessionEpoch++; q.SessionEpoch <= 0 { // after the greatest epoch comes 1
		q.SessionEpoch = 1
	}
	for {
		_, id, d := r.Next()
		if d == nil {
			break
		}
		if c := f.parts[partKey{id, d.PartitionIndex}]; c != nil && c.listed {
			f.apply(c, d)
		}
	}
	if r.SessionID == 0 {
		f.begin(0)
	}
	return r.Err()
}

// apply applies what the leader says about one partition.
func (f *fetcher) apply(c *copied, d *wire.FetchResponsePartitionData) {
	var err error
	changed := true
	switch e := code.Error(d.ErrorCode); {
	case e == code.OffsetOutOfRange && d.LogStartOffset >= 0 && d.HighWatermark > c.at.watermark:
		f.log.Info("this replica lacks records that it cannot append; copying the leader's log again", "event", "replica_resync",
			"topic", c.partition.topic, "partition", c.partition.index, "end", c.at.end, "compacted_to", d.HighWatermark)
		err = c.partition.resync(c.at, d.LogStartOffset, d.Records)
	case e == code.OffsetOutOfRange && d.LogStartOffset >= 0:
		f.log.Info("the log is behind its leader's start, and begins anew there", "event", "replica_restarted", "topic", c.partition.topic, "partition", c.partition.index, "start", d.LogStartOffset)
		err = c.partition.restart(c.at, d.LogStartOffset, d.Records)
	case e == code.OffsetMovedToTieredStorage:
		if err = c.partition.resetToTier(c.at, d.LogStartOffset, d.Records); err == nil {
			f.log.Info("the earlier records are in the store, so the log begins anew after them", "event", "replica_skipped_tier",
				"topic", c.partition.topic, "partition", c.partition.index, "start", d.LogStartOffset)
		}
	case e != code.None:
		err = e
	case d.DivergingEpoch.EndOffset >= 0:
		before := c.partition.Log().Bounds()
		err = c.partition.truncate(c.at, d.DivergingEpoch.Epoch, d.DivergingEpoch.EndOffset)
		after := c.partition.Log().Bounds()
		if after.End == before.End { // only an epoch without records was forgotten
			break
		}
		f.log.Info("truncated to the leader's log", "event", "replica_truncated", "topic", c.partition.topic, "partition", c.partition.index, "from", before.End, "to", after.End, "high_watermark", before.HighWatermark)
	default:
		if len(d.Records) > 0 {
			f.writeOut(c)
			c.partition.Log().Throttle()
		}
		if changed, err = c.partition.receive(c.at, d); err == nil {
			f.noteLag(c, d)
		}
	}
	if err != nil {
		f.postpone(c, err)
		return
	}
	c.failures = 0
	if t := f.r.throttle(c.partition); t != nil && len(d.Records) > 0 {
		t.add(len(d.Records), time.Now())
	}
	if changed {
		f.name(c)
	}
}
