package replica

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/isr"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// advance moves the high watermark as far as the log and the in-sync replicas
// allow, and reports whether it moved. mu is held.
func (p *Partition) advance() bool {
	if !p.life.State().Commits() {
		return false
	}

	o, b := p.Log().Options(), p.Log().Bounds()
	own := b.End
	if o.FlushBeforeAck || p.flushEvery.Load() == 1 {
		own = p.log.flushedEnd(b)
	}

	moved := p.state.Advance(own)
	if moved {
		p.setHighWatermark()
	}
	if p.state.Watermark() < b.End && len(p.state.ISR()) > 1 && p.proposer != nil {
		p.proposer.links.noteUncommitted()
	}
	return moved
}

// Upcoming returns the high watermark as it will be once the disk has everything
// appended so far. With Apache Kafka, which does not wait for the disk, consumers
// would already see the records below it.
func (p *Partition) Upcoming() int64 {
	if b := p.Log().Bounds(); b.HighWatermark >= b.End {
		return b.HighWatermark
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state.Reach(p.Log().Bounds().End)
}

// AwaitFlush waits until the high watermark has reached what Upcoming returned at the
// time of the call. It gives up if ctx ends, the log fails or another broker leads.
func (p *Partition) AwaitFlush(ctx context.Context) {
	to := p.Upcoming()
	p.awaitWatermark(ctx, func() bool { return p.log.hw.Load() >= to })
}

// CatchUp waits until CaughtUp, or until ctx ends or another broker leads. While there are too
// few in-sync replicas, the high watermark may never get there, and CatchUp does not wait.
func (p *Partition) CatchUp(ctx context.Context) {
	if !p.UnderMinISR() {
		p.awaitWatermark(ctx, p.CaughtUp)
	}
}

// CaughtUp reports whether the high watermark is known to be no less than what earlier leaders have told consumers (KIP-207).
func (p *Partition) CaughtUp() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state.CaughtUp()
}

// catchUpBy lets a follower's fetch show how far earlier leaders can have committed, and reports whether that makes this one
// CaughtUp. A follower with a full disk would never reach the start of the leader's epoch. mu is not held.
func (p *Partition) catchUpBy(q *ReadQuery) bool {
	if p.proposer == nil {
		return false
	}

	// The broker's epoch and its membership come from one image, because a new epoch may have ended the membership.
	image := p.proposer.s.latestImage()
	m, ok := p.in(image)
	if b := image.Broker(q.FollowerID); !ok || b == nil || b.Epoch != q.FollowerEpoch || m.LeaderEpoch != q.LeaderEpoch {
		return false
	}
	if !slices.Contains(m.ISR, q.FollowerID) && !slices.Contains(m.ELR, q.FollowerID) {
		return false
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state.LeaderEpoch() != q.LeaderEpoch {
		return false
	}
	p.state.Complete(q.FollowerID, q.FollowerEpoch)
	return p.state.CaughtUp()
}

// awaitWatermark waits for a condition on the high watermark. It gives up as AwaitFlush does.
func (p *Partition) awaitWatermark(ctx context.Context, reached func() bool) {
	if reached() {
		return
	}
	w := NewWaiter()
	var h Watch
	h.Start(p, w, 0, OnWatermark)
	defer h.Stop()
	for !reached() && p.leads() && p.Log().Failed() == nil {
		select {
		case <-w.Ready():
			w.Moved(nil, func(int32) *Watch { return &h })
		case <-ctx.Done():
			return
		}
	}
}

// AppendOptions tell Append how to treat its entries.
type AppendOptions struct {
	// Acks is the producers' acks. With -1 (all), Append writes nothing if there are
	// too few in-sync replicas.
	Acks int16
	// Internal marks batches of the broker's own, written by a coordinator. They may
	// hold control records, and their sequence numbers are not checked.
	Internal bool
	// FlushAlone lets Append flush the log by itself if nobody else is flushing. A
	// single producer that waits for the disk gets its response sooner that way.
	FlushAlone bool
	// Woken, if not nil, receives those who wait for the records instead of Append waking
	// them. The caller has to do that soon.
	Woken *[]Waker
	// Epoch is the leader epoch that the caller knows, or -1.
	Epoch int32
	Now   time.Time

	window *window // against which the records were checked, or nil
}

// Append checks the entries' batches and writes all the good ones with one write.
// Entries fail one by one, each with its own error. Append itself fails for all of
// them, because of the leadership, the in-sync replicas or the disk. Use Committed
// to find out when the producers may get their responses. Append never waits for
// other replicas, and waits for the disk only with FlushAlone. It allocates nothing
// for v2 batches that need no change.
//
//	code.NotLeaderOrFollower, code.FencedLeaderEpoch  another broker leads or is about to, or this one is cut off from all others
//	code.NotEnoughReplicas                            acks=all, and the ISR is below min.insync.replicas; or ids are loading
//	code.KafkaStorageError                            the log directory has failed or is full
func (p *Partition) Append(entries []*Produced, o AppendOptions) error {
	if !p.leads() || p.CutOff(time.Now()) { // write checks again under the lock; this saves checking batches in vain
		return code.NotLeaderOrFollower
	}
	opts := p.Log().Options()
	good := 0
	for _, e := range entries {
		p.validator.prepare(e, &opts, &o)
		if e.good() {
			good++
		}
	}
	if good == 0 {
		return nil
	}
	p.Log().Throttle()

	var result written
	var err error
	if w := p.window.Load(); w != nil && !o.Internal {
		result, err = w.append(entries, opts, o)
	} else {
		result, err = p.lockAndWrite(entries, &opts, &o)
	}

	if result.wrote {
		p.announce(&opts, &o, result.moved, result.deferred)
	}
	return err
}

// written says what has to be announced after a write.
type written struct {
	wrote    bool // the log has grown
	moved    bool // the high watermark has
	deferred bool // no flush is needed; see deferFlush
}

// then returns what has to be announced after w and a later write.
func (w written) then(later written) written {
	if !later.wrote {
		return w
	}

	later.moved = later.moved || w.moved
	return later
}

// lockAndWrite appends the good entries to the log, and moves the high watermark.
func (p *Partition) lockAndWrite(entries []*Produced, opts *commitlog.Options, o *AppendOptions) (w written, err error) {
	p.mu.Lock()
	w.wrote, err = p.write(entries, o)
	w.moved = w.wrote && p.advance()
	w.deferred = w.wrote && o.Acks == -1 && opts.FlushBeforeAck && p.deferFlush()
	p.mu.Unlock()

	return w, err
}

// announce wakes those who wait for an append, and has it flushed unless that is deferred.
// moved says that the high watermark has.
func (p *Partition) announce(opts *commitlog.Options, o *AppendOptions, moved, deferred bool) {
	woken := o.Woken
	if opts.FlushBeforeAck && p.followed.Load() {
		woken = nil // the followers write to their disks while this broker writes to its own
	}
	if moved {
		p.wake(OnEnd|OnWatermark, woken)
	} else {
		p.wake(OnEnd, woken)
	}
	switch {
	case deferred:
	case opts.FlushBeforeAck && o.FlushAlone && (o.Acks == -1 || p.flushEvery.Load() == 1):
		p.Log().FlushAlone()
	case opts.FlushBeforeAck:
		p.Log().RequestFlush()
	default:
		if every := p.flushEvery.Load(); every != math.MaxInt64 {
			if b := p.Log().Bounds(); b.End-b.Flushed >= every {
				p.Log().RequestFlush()
			}
		}
	}
}

// deferFlush reports whether an append with acks=all can do without a flush of its own. Its producer has to wait for a follower
// anyway, and by then this broker's busy fetchers have probably made it durable along with their records. If not, Followed requests
// the flush, or lead does when the followers have left the ISR. mu is held.
func (p *Partition) deferFlush() bool {
	ok := len(p.state.ISR()) > 1 && p.Log().FlushLikely()
	p.flushDeferred = ok // otherwise the flush of this append includes the earlier ones
	return ok
}

// accepts returns why this broker cannot append now, or nil. mu is held.
func (p *Partition) accepts(o *AppendOptions) error {
	switch {
	case !p.life.State().Accepts():
		return code.NotLeaderOrFollower
	case o.Epoch >= 0 && o.Epoch != p.state.LeaderEpoch():
		return code.FencedLeaderEpoch
	case o.Acks == -1 && p.state.UnderMinISR():
		return code.NotEnoughReplicas
	case o.Acks == 1 && !o.Internal && p.handover.active():
		return code.NotLeaderOrFollower
	}
	return nil
}

// write appends the good entries to the log. mu is held. If the disk fills up
// after some of them were written, those count, and only the others fail.
func (p *Partition) write(entries []*Produced, o *AppendOptions) (wrote bool, err error) {
	if err := p.accepts(o); err != nil {
		return false, err
	}
	if o.window != p.window.Load() && !o.Internal {
		return false, errWindowChanged
	}
	if err := p.completeLog(); err != nil {
		return false, err
	}

	epoch := p.state.LeaderEpoch()
	var few [16]*commitlog.Entry // on the stack, large enough for most calls
	list := few[:0]
	truncations := p.log.truncations.Load()
	for _, e := range entries {
		e.Truncations = truncations
		if e.good() && (p.writer.mirror == "" || p.writer.admit(&e.Entry, p.Log(), p.logID())) {
			list = append(list, &e.Entry)
		}
	}
	err = p.Log().Append(list, epoch, o.Now)
	for _, e := range list {
		if e.Err == nil && !e.Duplicate {
			wrote = true
			p.traffic.in.Add(int64(len(e.Records)))
		}
		if errors.Is(e.Err, code.OutOfOrderSequenceNumber) && p.doubtful(time.Now()) {
			e.Err = code.NotLeaderOrFollower // the next leader may have what is missing
		}
	}
	if (wrote || o.window != nil) && o.Acks != -1 && !o.Internal { // a duplicate's response stands for its original
		p.handover.acked = p.Log().Bounds().End
	}
	p.log.repeatAppend(list)
	if err != nil && wrote && p.Log().Failed() == nil {
		err = nil
	}
	return wrote, err
}

// Committed reports whether a producer may get its response for records up to
// offset last. With acks=1 it may at once, and with -1 (all) when the high
// watermark has passed them. Either way, flush.messages may hold it back until the
// disk has them. If this broker no longer leads, acks=all stays unanswered, since
// another leader may have written other records at these offsets.
func (p *Partition) Committed(acks int16, last int64) bool {
	if acks == -1 && (p.log.hw.Load() <= last || !p.leads()) {
		return false
	}
	every := p.flushEvery.Load()
	return every == math.MaxInt64 || last+1-p.Log().Bounds().Flushed < every
}

// Truncations returns how often records were removed from the log's end, which happens only
// while another broker leads. Records that were appended when it had another value may
// have been replaced by others, even if this broker leads again.
func (p *Partition) Truncations() uint32 { return p.log.truncations.Load() }

// UnderMinISR reports whether this broker leads the partition and has fewer in-sync
// replicas than acks=all requires.
func (p *Partition) UnderMinISR() bool {
	r, ok := p.Replication()
	return ok && r.ISR < r.MinISR
}

// Followed notes that a follower fetched at q.Offset, which proves that it has
// everything before, and moves the high watermark accordingly. Call it after Read
// has accepted q. The errors are those of isr.State.Fetched, as an election may
// have happened since.
func (p *Partition) Followed(q *ReadQuery, now time.Time) error {
	f := isr.Fetch{Replica: q.FollowerID, LeaderEpoch: q.LeaderEpoch, BrokerEpoch: q.FollowerEpoch, Offset: q.Offset}
	slow := p.slowFollower(q.FollowerID)
	p.mu.Lock()
	b := p.Log().Bounds()
	if p.flushDeferred && q.Offset > b.Flushed {
		p.flushDeferred = false
		p.Log().RequestFlush()
	}
	p.tier.requireStart(p.state, b)
	err := p.state.Fetched(f, b.End, now)
	welcome := err == nil && p.welcome(slow, now)
	moved := err == nil && p.advance()
	moved = err == nil && p.state.Starts(q.FollowerID, q.FollowerStart) || moved
	joins := welcome && p.state.Joins(q.FollowerID, now) && now.Sub(p.refused) > rejoinDelay
	p.handover.noteFetch(p.state, p.proposer)
	behind := err == nil && !p.state.CaughtUp()
	p.mu.Unlock()
	if behind && p.catchUpBy(q) || moved {
		p.wake(OnWatermark, nil)
	}
	if joins {
		p.proposer.look(p)
	}
	return err
}

// DeleteRecords moves the log's start to offset, or to the high watermark if
// offset is -1, and returns the new start (KIP-107). An offset before the start
// changes nothing. Until AwaitStart returns, the records can come back with another leader.
//
// Records whose ids are within klamm.dedup.window.ms stay, because the next leader has to find them. DeleteRecords then deletes
// those before them, and fails. So regular calls make progress in a topic that is never idle.
//
//	code.NotLeaderOrFollower  another broker leads, or the window is loading
//	code.PolicyViolation      cleanup.policy is compact without delete, offset is beyond the floor of a standby, or ids are kept
//	code.OffsetOutOfRange     offset is beyond the high watermark
//	code.KafkaStorageError    the log directory has failed
func (p *Partition) DeleteRecords(ctx context.Context, offset int64) (start int64, err error) {
	if !p.leads() {
		return -1, code.NotLeaderOrFollower
	}
	if o := p.Log().Options(); o.Compact && !o.Delete {
		return -1, code.Errorf(code.PolicyViolation, "cannot delete records of %s-%d by offset: its cleanup.policy is compact; add delete to it", p.topic, p.index)
	}
	hw := p.log.hw.Load()
	if offset == -1 {
		offset = hw
	}
	if offset < 0 || offset > hw {
		return -1, code.Errorf(code.OffsetOutOfRange, "cannot delete records of %s-%d before offset %d: the high watermark is %d; use a smaller offset, or -1 to delete everything up to it", p.topic, p.index, offset, hw)
	}
	if limit := max(p.startLimit(), p.Start()); offset > limit {
		return -1, code.Errorf(code.PolicyViolation, "cannot delete records of %s-%d before offset %d: a failover of the "+
			"standby may need those from offset %d on; delete them in the source", p.topic, p.index, offset, limit)
	}

	deletable, isKnown := p.deletable()
	if !isKnown {
		return -1, code.NotLeaderOrFollower
	}
	if err := p.advanceStart(ctx, min(offset, deletable)); err != nil {
		return -1, err
	}
	if deletable < offset && p.Start() < offset {
		return -1, code.Errorf(code.PolicyViolation,
			"cannot delete the records of %s-%d from offset %d on, because their ids are "+
				"within %s; try again after the window, or set it to 0", p.topic, p.index, deletable, dedup.KeyWindow)
	}
	return p.Start(), nil
}

// advanceStart moves the leader's start to an offset that is at most the high watermark, and tells the followers.
func (p *Partition) advanceStart(ctx context.Context, offset int64) error {
	if p.Log().Options().Tiered && offset > p.Start() {
		if err := p.tier.store.trim(ctx, offset); err != nil {
			return err
		}
	}
	if err := p.Log().AdvanceStart(offset); err != nil {
		return p.unlessGone(err)
	}
	p.wake(OnEnd|OnWatermark, nil)
	return nil
}

// AwaitStart waits until the logs of all in-sync replicas start at offset or later.
//
//	code.NotLeaderOrFollower  another broker leads
//	code.KafkaStorageError    the log directory has failed
//	code.RequestTimedOut      ctx has ended
func (p *Partition) AwaitStart(ctx context.Context, offset int64) error {
	if tier := p.Tier(); tier != nil && tier.Start >= offset { // any later leader finds that in the metadata
		return nil
	}
	return p.until(ctx, func() (bool, error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.state.Start(p.Log().Bounds().Start) >= offset, nil
	})
}

// Replication describes the replicas of a partition that this broker leads.
type Replication struct {
	// Replicas and ISR count all replicas and those in sync.
	Replicas, ISR int
	// Adding counts the replicas that a move is adding.
	Adding int
	// MinISR is min.insync.replicas, at most Replicas.
	MinISR int
}

// Replication returns the state of the partition's replicas. ok is false if this
// broker does not lead it.
func (p *Partition) Replication() (r Replication, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.state.Leading() {
		return Replication{}, false
	}
	return Replication{
		Replicas: p.state.Replicas(),
		ISR:      len(p.state.ISR()),
		Adding:   p.state.Adding(),
		MinISR:   p.state.EffectiveMinISR(),
	}, true
}

// UnderReplicated reports whether fewer replicas are in sync than the partition had before a move, as in Kafka.
func (r Replication) UnderReplicated() bool { return r.ISR < r.Replicas-r.Adding }
