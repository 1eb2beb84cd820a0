// Package replica holds this broker's partitions: it leads them or follows
// their leaders, appends what producers send, and serves reads. It runs the
// state machine of internal/broker/isr on the logs of internal/storage/commitlog.
package replica

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/broker/isr"
	"github.com/klamm/klamm/internal/broker/replica/lifecycle"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Partition is this broker's replica of a partition. It decides the order of the changes that concern several of its parts,
// which own the state. role.go has how its role changes, leader.go what it does while it leads, and follow.go what it does
// while another broker does. All methods are safe for concurrent use.
type Partition struct {
	watchers
	topic string
	id    wire.UUID
	index int32
	self  int32 // this broker
	stats *TopicStats

	log       replicaLog
	tier      tierState
	hidden    hiddenRecords
	validator validator
	readHold  readHold

	window  atomic.Pointer[window] // nil unless it leads a topic with klamm.dedup.window.ms; stored under mu
	windows *windows               // of the Set

	// flushEvery is flush.messages, math.MaxInt64 for never. The log does not get
	// it, because it would then wait for the disk inside Append, under mu. Here
	// only the responses wait.
	flushEvery atomic.Int64
	leader     atomic.Int64 // leader epoch << 32 | leader id, so that one load reads both

	followed atomic.Bool // has other replicas; set while this broker leads
	verified atomic.Bool // has been in sync since the broker registered
	behind   atomic.Bool // as a follower, it lacks more than one response holds; see catchup.go

	checked    atomic.Bool                  // has been read in full for the move that is under way; see needsCheck
	unrepaired atomic.Pointer[[]Unrepaired] // what the latest attempt at a repair has left, or nil

	traffic   traffic
	throttled throttled
	contact   *contact // of the Set; nil in some tests, like proposer
	proposer  *proposer
	proposed  atomic.Bool // the proposer is going to look at the partition

	mu      sync.Mutex // guards the fields below; locked before the log's own mutexes, never held across a wait
	life    lifecycle.Machine
	state   *isr.State // nil until the log is open; a Fill has the same pointer
	refused time.Time  // when the controller last refused a change of the ISR
	// flushDeferred says that the last append with acks=all has requested no flush; see deferFlush.
	flushDeferred bool
	handover      handover
	writer        writer
	truncations   metadata.Truncations

	fetcher *fetcher // copies the partition in the leader epoch fetched; both are guarded by the replicator's mu
	fetched int32
}

// Topic returns the name of the partition's topic.
func (p *Partition) Topic() string { return p.topic }

// TopicID returns the id of the partition's topic.
func (p *Partition) TopicID() wire.UUID { return p.id }

// Index returns the partition's number within its topic.
func (p *Partition) Index() int32 { return p.index }

// Directory returns the id of the log directory that holds the partition.
func (p *Partition) Directory() wire.UUID { return p.dir().Meta().DirectoryID }

// Log returns the partition's log. It is replaced when the partition moves to another log directory.
func (p *Partition) Log() *commitlog.Log { return p.log.current() }

func (p *Partition) dir() *commitlog.Dir { return p.log.at.Load().dir }

// Stats returns the counters of the partition's topic, which all its partitions share.
func (p *Partition) Stats() *TopicStats { return p.stats }

// Leader returns the leader's broker id, -1 for none, and the leader epoch.
func (p *Partition) Leader() (id, epoch int32) {
	v := p.leader.Load()
	return int32(v), int32(v >> 32)
}

func (p *Partition) setLeader(id, epoch int32) {
	p.leader.Store(int64(epoch)<<32 | int64(uint32(id)))
}

// Leading reports whether this broker leads the partition, and in which epoch.
func (p *Partition) Leading() (epoch int32, ok bool) {
	id, epoch := p.Leader()
	return epoch, id == p.self && epoch >= 0
}

func (p *Partition) leads() bool {
	_, ok := p.Leading()
	return ok
}

// HighWatermark returns the offset up to which consumers can read.
func (p *Partition) HighWatermark() int64 { return p.log.hw.Load() }

// LastStable returns the last stable offset: the start of the first open
// transaction, or the high watermark if there is none below it.
func (p *Partition) LastStable() int64 { return lastStable(p.Log().Bounds()) }

func lastStable(b commitlog.Bounds) int64 {
	if b.FirstUnstable >= 0 {
		return min(b.FirstUnstable, b.HighWatermark)
	}
	return b.HighWatermark
}

// ISR returns the in-sync replicas. The caller must not change the slice.
func (p *Partition) ISR() []int32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state.ISR()
}

// inSync reports whether a broker's replica is in sync, as far as this broker knows.
func (p *Partition) inSync(broker int32) bool { return slices.Contains(p.ISR(), broker) }

// CheckEpoch compares a client's leader epoch with the partition's (KIP-320). It
// returns code.FencedLeaderEpoch if the client's is older and
// code.UnknownLeaderEpoch if it is newer. A client that does not know the epoch
// sends -1, which always passes.
func (p *Partition) CheckEpoch(client int32) error {
	if client == -1 {
		return nil
	}
	switch _, epoch := p.Leader(); {
	case client < epoch:
		return code.FencedLeaderEpoch
	case client > epoch:
		return code.UnknownLeaderEpoch
	}
	return nil
}

// configure applies new options. They may change how far the high watermark can
// go, and what producers wait for, so all waiters check again.
func (p *Partition) configure(o commitlog.Options) {
	p.log.setOptions(p.options(o))
	if o.FlushBeforeAck || o.FlushMessages > 0 {
		p.Log().RequestFlush()
	}
	p.mu.Lock()
	p.state.SetMinISR(int(o.MinInsyncReplicas))
	p.writer = writerOf(&o)
	p.updateWindow()
	_ = p.completeLog() // the next append tries again, and reports the error
	p.advance()
	p.mu.Unlock()
	p.wakeAll(false)
}

// Options returns the options in force, those that the partition itself obeys included.
func (p *Partition) Options() commitlog.Options {
	o := p.Log().Options()
	o.FlushMessages = p.flushEvery.Load()
	return o
}

// options keeps flush.messages to itself and returns what the log gets.
func (p *Partition) options(o commitlog.Options) commitlog.Options {
	every := o.FlushMessages
	if every <= 0 {
		every = math.MaxInt64
	}
	p.flushEvery.Store(every)
	o.FlushMessages = 0
	o.FlushBeforeAck = o.FlushBeforeAck || every == 1 // flush.messages=1 holds back acks=1 too, so the topic is durable
	o.FlushByCaller = true                            // Append may flush by itself
	p.throttled.set(&o, p.index, p.self)

	// Retention and compaction would work on a part of the partition.
	if p.Tier().Disabling() {
		o.Tiered, o.Compact = true, false
	}
	return o
}

// setHighWatermark publishes the state's high watermark. mu is held.
func (p *Partition) setHighWatermark() {
	if p.followed.Load() || !p.leads() {
		p.log.storeHighWatermark(p.state.Watermark()) // checkTruncation needs it after a crash
	} else {
		p.log.setHighWatermark(p.state.Watermark())
	}
}

// OnRoll sets a function that is called after the log has begun a new segment; see commitlog.Log.OnRoll.
func (p *Partition) OnRoll(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.log.onRoll(f)
}

// flushed is the log's callback for when its flushed end has moved. That can
// happen before Open has returned the log; the high watermark then moves when the
// partition gets its role.
func (p *Partition) flushed(int64) {
	p.mu.Lock()
	moved := p.advance()
	p.mu.Unlock()
	if moved {
		p.wake(OnFlush|OnWatermark, nil)
	} else {
		p.wake(OnFlush, nil)
	}
}

// unlessGone replaces an error of the log by code.NotLeaderOrFollower if the
// partition was deleted or moved away meanwhile: closing a log makes it fail, but
// the disk is fine.
func (p *Partition) unlessGone(err error) error {
	if id, _ := p.Leader(); id < 0 {
		return code.NotLeaderOrFollower
	}
	return err
}
