package delivery

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/share"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Partition is a share partition on the broker that leads the partition. It is safe for concurrent use.
type Partition struct {
	set     *Set
	key     Key
	replica *replica.Partition
	epoch   int32 // the leader epoch in which it was loaded
	log     *slog.Logger
	life    context.Context // ends when it is dropped
	kill    context.CancelFunc

	mu         sync.Mutex // guards the rest; never held during a read or a write
	state      *share.Partition
	stateEpoch int32 // of the coordinator's state, which an administrator can reset
	stored     uint64
	err        error // why it was dropped
	writing    bool
	burying    bool
	checking   bool // checkHolders runs
	leaving    bool
	handover   *handover // nil unless one is under way
	timer      *time.Timer
	watchers   [2]map[replica.Waker]struct{}
	settings   Settings
	letterErr  error   // why the dead letters wait, or nil
	erased     []int64 // sorted offsets; replaced, and never changed
	live       liveRange
}

// Event is what wakes a Watch.
type Event int

// The events of a share partition. Dropping it wakes everybody.
const (
	OnRecords Event = iota // there may be records to acquire that were not available before
	OnStored               // acknowledgements were stored
)

func newPartition(s *Set, k Key, r *replica.Partition, epoch int32) *Partition {
	life, kill := context.WithCancel(context.Background())
	return &Partition{set: s, key: k, replica: r, epoch: epoch, life: life, kill: kill,
		log: s.log.With("group", k.Group, "topic", r.Topic(), "partition", k.Index)}
}

// Replica returns the partition whose records are shared.
func (p *Partition) Replica() *replica.Partition { return p.replica }

// Err returns why the share partition was dropped, or nil.
func (p *Partition) Err() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

// Watch makes w wake on an event until Unwatch. Look at the share partition afterwards, since earlier events wake nobody.
func (p *Partition) Watch(e Event, w replica.Waker) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.watchers[e] == nil {
		p.watchers[e] = make(map[replica.Waker]struct{})
	}
	p.watchers[e][w] = struct{}{}
}

// Unwatch ends all watches of w.
func (p *Partition) Unwatch(w replica.Waker) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, all := range p.watchers {
		delete(all, w)
	}
}

// wake wakes those who wait for an event. mu is held.
func (p *Partition) wake(e Event) {
	for w := range p.watchers[e] {
		w.Wake()
	}
}

// Acknowledge takes a member's acknowledgements, which have passed share.Check. They count once Stored says so for the
// returned number.
func (p *Partition) Acknowledge(now time.Time, w *Worker, acks share.Acks) (write uint64, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state == nil {
		return 0, p.missing()
	}
	p.refresh(now)
	if write, err = p.state.Acknowledge(now, &p.settings.Options, w.member, acks); err == nil {
		p.set.metrics.answered(acks)
	}
	if finished := p.state.TakeFinished(); finished.Jobs > 0 {
		w.finish(finished)
	}
	p.changed()
	return write, err
}

// missing returns why there is no state. mu is held.
func (p *Partition) missing() error {
	if p.err != nil {
		return p.err
	}
	return code.CoordinatorLoadInProgress
}

// Stored reports whether a write has ended, and returns an error if it never will.
func (p *Partition) Stored(write uint64) (done bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stored >= write {
		return true, nil
	}
	return p.err != nil, p.err
}

// withState calls f while it holds mu, unless the state is being loaded or was dropped.
func (p *Partition) withState(f func(*share.Partition)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != nil {
		f(p.state)
	}
}

// release makes everything that a member holds available again. A broker that stops ends all sessions itself, which is no
// failure of their jobs: those stay as they are stored.
func (p *Partition) release(now time.Time, member string) {
	p.withState(func(state *share.Partition) {
		if p.settings.Queue && p.set.draining.Load() {
			p.checkHandover() // which may have waited for this member
			return
		}

		p.refresh(now)
		state.Leave(member, &p.settings.Options)
		p.changed()
		p.wake(OnRecords)
	})
}

// refresh brings the state up to date before it is used. mu is held.
func (p *Partition) refresh(now time.Time) {
	p.settings = p.set.Settings(p.key.Group).forTopic(p.replica.Topic())
	p.state.StartMoved(p.replica.Start())
	if p.state.Expire(now, &p.settings.Options) {
		p.wake(OnRecords)
	}
}

// changed does what follows from a change of the state: it sets the timer, and starts to write. mu is held.
func (p *Partition) changed() {
	if p.err != nil || p.state == nil {
		return
	}
	if len(p.erased) > 0 && p.state.Cancel(p.erased) {
		p.wake(OnRecords) // the next records of their keys
	}
	if dropped := p.state.TakeDropped(); dropped.Records > 0 {
		p.noteDropped(dropped)
	}
	if at := p.state.NextExpiry(); !at.IsZero() {
		if d := time.Until(at); p.timer == nil {
			p.timer = time.AfterFunc(d, p.expire)
		} else {
			p.timer.Reset(d)
		}
	}
	if !p.writing {
		if w, ok := p.state.Write(p.set.instant(), &p.settings.Options); ok {
			p.writing = p.set.spawn(func(ctx context.Context) { p.write(ctx, w) })
		}
	}
	if !p.burying {
		if _, ok := p.state.Dead(); ok {
			p.burying = p.set.spawn(p.bury)
		}
	}
	if !p.checking && p.state.NeedsHolders() {
		p.checking = p.set.spawn(p.checkHolders)
	}
	p.checkHandover()
}

// expire is called by the timer.
func (p *Partition) expire() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != nil {
		p.refresh(time.Now())
		p.changed()
	}
}

// leave drops the share partition once everything is written.
func (p *Partition) leave() {
	p.mu.Lock()
	p.leaving = true
	idle := p.idle()
	p.mu.Unlock()
	if idle {
		p.set.remove(p, ErrLeft)
	}
}

// idle reports whether the group has left and nothing is under way. The jobs of a queue can have holders without a session
// here, and their locks would begin again with the next load. mu is held.
func (p *Partition) idle() bool {
	return p.leaving && p.state != nil && !p.writing && !p.burying && (!p.settings.Queue || p.state.Held() == 0)
}

// end drops the state and wakes everybody who waits for it.
func (p *Partition) end(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err != nil {
		return
	}
	p.err, p.state = err, nil
	p.kill()
	p.cancelHandover()
	p.replica.ReleaseHandover(p.epoch)
	if p.timer != nil {
		p.timer.Stop()
	}
	p.wake(OnRecords)
	p.wake(OnStored)
}

// load reads the state from the share coordinator, and makes the writes that follow from it.
func (p *Partition) load(ctx context.Context) {
	state, epoch, err := p.read(ctx)
	if err != nil {
		p.set.remove(p, err)
		return
	}

	var first wire.WriteShareGroupStateRequestPartitionData
	writes := false

	p.mu.Lock()
	if p.err == nil {
		p.state, p.stateEpoch = state, epoch
		p.refresh(time.Now())
		p.state.Resume(p.set.instant(), &p.settings.Options)
		p.noteErased(p.set.latest())
		first, writes = p.state.Write(p.set.instant(), &p.settings.Options)
		p.writing = writes
		p.changed()
		p.wake(OnRecords)
	}
	p.mu.Unlock()

	if writes {
		p.write(ctx, first)
	}
	p.tidy()
}

func (p *Partition) read(ctx context.Context) (*share.Partition, int32, error) {
	state, err := p.readState(ctx, p.key.Topic)
	if err != nil {
		return nil, 0, err
	}
	epoch := state.StateEpoch
	if t := p.set.latest().TopicByID(p.key.Topic); state.StartOffset < 0 && t != nil {
		for _, id := range t.Origin.IDs() { // the topic was restored, and the group continues where it was
			if state, err = p.readState(ctx, id); err != nil {
				return nil, 0, err
			}
			if state.StartOffset >= 0 {
				break
			}
		}
	}
	if state.StartOffset < 0 { // the group has never read the partition
		start, err := p.reset(ctx)
		return share.New(start), epoch, err
	}
	loaded, err := share.Load(state.StartOffset, state.StateBatches)
	return loaded, epoch, err
}

// readState asks the share coordinator for the state that the group has for the partition under an id of its topic.
func (p *Partition) readState(ctx context.Context, topic wire.UUID) (state wire.ReadShareGroupStateResponsePartitionResult, err error) {
	q := wire.NewReadShareGroupStateRequest()
	q.GroupId = p.key.Group
	q.Topics = []wire.ReadShareGroupStateRequestReadStateData{{TopicId: topic, Partitions: []wire.ReadShareGroupStateRequestPartitionData{{Partition: p.key.Index, LeaderEpoch: p.epoch}}}}
	err = p.persist(ctx, "load", q, func(m wire.Message) (code.Error, *string) {
		a, ok := m.(*wire.ReadShareGroupStateResponse)
		if !ok || len(a.Results) != 1 || len(a.Results[0].Partitions) != 1 {
			return code.UnknownServerError, nil
		}
		state = a.Results[0].Partitions[0]
		return code.Error(state.ErrorCode), state.ErrorMessage
	})
	return state, err
}

// write writes to the share coordinator until there is nothing to write any more.
func (p *Partition) write(ctx context.Context, w wire.WriteShareGroupStateRequestPartitionData) {
	for ok := true; ok; {
		w.Partition, w.StateEpoch, w.LeaderEpoch = p.key.Index, p.stateEpoch, p.epoch // the epochs never change after load
		q := wire.NewWriteShareGroupStateRequest()
		q.GroupId = p.key.Group
		q.Topics = []wire.WriteShareGroupStateRequestWriteStateData{{TopicId: p.key.Topic, Partitions: []wire.WriteShareGroupStateRequestPartitionData{w}}}
		err := p.persist(ctx, "store", q, func(m wire.Message) (code.Error, *string) {
			a, ok := m.(*wire.WriteShareGroupStateResponse)
			if !ok || len(a.Results) != 1 || len(a.Results[0].Partitions) != 1 {
				return code.UnknownServerError, nil
			}
			return code.Error(a.Results[0].Partitions[0].ErrorCode), a.Results[0].Partitions[0].ErrorMessage
		})
		if err != nil {
			p.set.remove(p, err)
			return
		}
		w, ok = p.written()
	}
	p.tidy()
}

// written tells the state that a write has succeeded, and returns the next one.
func (p *Partition) written() (w wire.WriteShareGroupStateRequestPartitionData, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state == nil {
		return w, false
	}
	now := time.Now()
	p.state.Written()
	p.stored = p.state.Writes()
	p.wake(OnStored)
	if p.news(now) {
		p.wake(OnRecords)
	}
	w, ok = p.state.Write(p.set.instant(), &p.settings.Options)
	p.writing = ok
	p.changed()
	return w, ok
}

// news reports whether there may be something for a member that waits. mu is held.
func (p *Partition) news(now time.Time) bool {
	offset, ok := p.state.Next(now, &p.settings.Options)
	return ok && offset < p.replica.HighWatermark() && !p.replica.Hides(offset)
}

// tidy drops the share partition if the group has left in the meantime.
func (p *Partition) tidy() {
	p.mu.Lock()
	idle := p.idle()
	p.mu.Unlock()
	if idle {
		p.set.remove(p, ErrLeft)
	}
}

// The pauses between attempts to reach the share coordinator.
const (
	firstPause = 50 * time.Millisecond
	lastPause  = 2 * time.Second
	attempts   = 8 // before somebody is told
)

// persist asks the share coordinator until it has an answer. A request that may have arrived must be repeated, as
// nothing else says what the coordinator knows. It gives up if the answer is final, or if the share partition is dropped.
func (p *Partition) persist(ctx context.Context, what string, q wire.Message, result func(wire.Message) (code.Error, *string)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.life, cancel)()
	delays := backoff.New(firstPause, lastPause)
	for attempt := 1; ; attempt++ {
		e, reason := result(p.set.cfg.Persist(ctx, q))
		switch e {
		case code.None:
			return nil
		case code.FencedLeaderEpoch, code.FencedStateEpoch: // another broker leads, or an administrator has reset the offsets
			return code.NotLeaderOrFollower
		case code.GroupIdNotFound, code.UnknownTopicOrPartition, code.InvalidRequest, code.UnsupportedVersion:
			err := error(e)
			if reason != nil {
				err = code.Errorf(e, "%s", *reason)
			}
			p.log.Warn("the share coordinator refuses a request", "event", "share_state_refused", "request", what, "error", err)
			return err
		}
		if attempt == attempts {
			p.log.Warn("the share coordinator cannot be reached; its clients wait", "event", "share_coordinator_unavailable", "request", what, "error", e)
			if what == "load" {
				return code.CoordinatorNotAvailable
			}
		}
		select {
		case <-time.After(delays.Next()):
		case <-ctx.Done():
			return code.NotLeaderOrFollower
		}
	}
}
