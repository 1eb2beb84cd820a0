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
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Partition is this broker's replica of a partition. leader.go has what it does
// while it leads, follow.go what it does while another broker does. All methods
// are safe for concurrent use.
type Partition struct {
	watchers
	topic  string
	id     wire.UUID
	index  int32
	self   int32 // this broker
	codecs *record.Codecs
	at     atomic.Pointer[place]
	stats  *TopicStats

	hw atomic.Int64
	// flushEvery is flush.messages, math.MaxInt64 for never. The log does not get
	// it, because it would then wait for the disk inside Append, under mu. Here
	// only the responses wait.
	flushEvery atomic.Int64
	leader     atomic.Int64 // leader epoch << 32 | leader id, so that one load reads both

	followed atomic.Bool // has other replicas; set while this broker leads
	verified atomic.Bool // has been in sync since the broker registered
	// cuts counts how often records were removed from the log's end. Producers whose records
	// were appended before the last time may have lost them.
	cuts atomic.Uint32

	tier      atomic.Pointer[metadata.Tier] // nil unless the partition is tiered
	restoring atomic.Bool
	filling   atomic.Bool // see fill.go
	untiered  atomic.Bool // its tiering was turned off, even if that is not complete yet
	evicting  sync.Mutex  // held across the fsync of Evict; only the end of tiering waits for it
	// current says that the replica has led or followed since it was opened, so it is no old copy with old metadata.
	current atomic.Bool
	behind  atomic.Bool // as a follower, it lacks more than one response holds; see catchup.go

	traffic   traffic
	throttled throttled
	contact   *contact              // of the Set; nil in some tests, like proposer
	copying   atomic.Pointer[place] // the copy that a move is making
	proposer  *proposer
	proposed  atomic.Bool // the proposer is going to look at the partition

	mu         sync.Mutex     // guards the fields below; locked before the log's own mutexes, never held across a wait
	state      *isr.State     // nil until the log is open
	shortening bool           // a fetcher is removing records, and only postponed may change
	mirror     *place         // a copy in another log directory, which the partition is moving to; see mover
	rolled     func()         // see OnRoll
	postponed  *isr.Partition // the latest decision of the controller since then
	unsettled  *isr.Partition // a decision that has to wait for Settle
	refused    time.Time      // when the controller last refused a change of the ISR
	// keepsCommitted says that checkTruncation has refused a truncation in this leader epoch.
	keepsCommitted bool
	// flushDeferred says that the last append with acks=all has requested no flush; see deferFlush.
	flushDeferred bool
	frozen        bool // the high watermark stands still; see Freeze
	handover      handover
	writer        writer // who may append; see mirrored.go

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
func (p *Partition) Log() *commitlog.Log { return p.at.Load().log }

func (p *Partition) dir() *commitlog.Dir { return p.at.Load().dir }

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
func (p *Partition) HighWatermark() int64 { return p.hw.Load() }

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

// decisionOf returns what replication needs to know about a partition's metadata.
func decisionOf(m *metadata.Partition) isr.Partition {
	return isr.Partition{
		Replicas: m.Replicas, ISR: m.ISR, Adding: m.Adding, Handover: m.Handover,
		Leader: m.Leader, LeaderEpoch: m.LeaderEpoch, PartitionEpoch: m.PartitionEpoch,
	}
}

// become applies a decision of the controller to the state, and reports whether a new leadership of this broker starts. mu is held.
func (p *Partition) become(d isr.Partition, now time.Time) (newLeadership bool) {
	if d.LeaderEpoch > p.state.LeaderEpoch() {
		p.keepsCommitted, p.handover = false, handover{}
	}
	p.unsettled = nil
	newLeadership = p.state.Become(d, p.Log().Bounds().End, now)
	p.noteInSync()
	p.updateHandover()
	if d.Leader < 0 {
		p.reportSoon()
	}
	return newLeadership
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
	set := p.options(o)
	p.Log().SetOptions(set)
	if c := p.copying.Load(); c != nil {
		c.log.SetOptions(set)
	}
	if o.FlushBeforeAck || o.FlushMessages > 0 {
		p.Log().RequestFlush()
	}
	p.mu.Lock()
	p.state.SetMinISR(int(o.MinInsyncReplicas))
	p.setWriter(&o)
	_ = p.abortMirrored() // the next append tries again, and reports the error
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
	if p.tier.Load().Disabling() {
		o.Tiered, o.Compact = true, false
	}
	return o
}

// setHighWatermark publishes the state's high watermark. mu is held. The log
// learns it first, because whoever waits for hw then reads up to the log's.
func (p *Partition) setHighWatermark() {
	hw := p.state.Watermark()
	if p.followed.Load() || !p.leads() {
		p.Log().StoreHighWatermark(hw) // checkTruncation needs it after a crash
	} else {
		p.Log().SetHighWatermark(hw)
	}
	p.hw.Store(hw)
}

// flushed is the log's callback for when its flushed end has moved. That can
// happen before Open has returned the log; the high watermark then moves when the
// partition gets its role.
func (p *Partition) flushed(int64) {
	p.mu.Lock()
	moved := p.state != nil && p.advance()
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

// close ends the partition's life on this broker. Later appends fail, and
// all waiters wake up.
func (p *Partition) close() {
	p.mu.Lock()
	p.unsettled = nil
	p.setLeader(-1, p.state.LeaderEpoch())
	p.state = isr.New(-2, p.state.Watermark(), 0) // no broker has id -2, so this state never leads
	p.mu.Unlock()
	p.wakeAll(true)
}
