package quorum

import (
	"errors"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/storage/disk"
)

// considerSome is consider for about one tick. It puts the other questions back, so that raft's messages and heartbeats do
// not wait behind a long queue.
func (v *voter) considerSome(questions []*question) error {
	began := time.Now()
	for i := range questions {
		if time.Since(began) >= v.tick() {
			v.putBack(questions[i:])
			return nil
		}
		if err := v.consider(questions[i : i+1]); err != nil {
			v.putBack(questions[i+1:]) // for stop to answer
			return err
		}
	}
	return nil
}

// putBack returns questions to the front of the inbox, which is open as long as the loop runs.
func (v *voter) putBack(questions []*question) {
	v.inbox.put(func(i *inbox) { i.questions = slices.Concat(questions, i.questions) })
}

// consider decides on questions, or parks them until this voter leads. The error is the storage's; what
// is left then is parked, for stop to answer.
func (v *voter) consider(questions []*question) error {
	for i, ask := range questions {
		switch {
		case ask.decide == nil && ask.member == nil:
			ask.done <- answer{response: v.state()}
		case !v.leading && (v.lead != 0 || !v.membership.votes()), v.yields(time.Now()):
			ask.done <- answer{err: errNotLeader}
		case ask.ctx.Err() != nil:
			ask.done <- answer{err: ask.ctx.Err()}
		case v.decider.image == nil:
			v.decider.parked = append(v.decider.parked, ask)
		case ask.member != nil:
			if err := v.changes.member(ask, time.Now()); err != nil {
				v.decider.parked = append(v.decider.parked, questions[i+1:]...)
				return err
			}
		default:
			decide := func(last, term uint64) []metadata.Record { return v.decider.decide(ask, last, term) }
			if err := v.propose(decide); err != nil {
				v.decider.parked = append(v.decider.parked, questions[i+1:]...)
				return err
			}
		}
	}
	return nil
}

// yields reports whether this leader is handing over, and must not begin to write.
func (v *voter) yields(now time.Time) bool { return v.leading && now.Before(v.yielding) }

// expire fences the brokers whose sessions have ended.
func (v *voter) expire(now time.Time) error {
	paused := now.Sub(v.lastTick) > v.opt.Defaults.SessionTimeout/2
	v.lastTick = now
	if v.decider.image == nil {
		return nil
	}
	if paused {
		// No heartbeat was heard because nobody listened: this process was stopped, or its disk hung.
		v.decider.env.Sessions.Reset(v.decider.image, v.opt.Clock.At(now))
	}

	timeout := v.opt.Defaults.SessionTimeout
	v.decider.env.SessionGrace = v.opt.Starvation.Stretch(timeout, now) - timeout
	return v.propose(v.decider.expire)
}

// propose has the decider make a decision, and writes its records, if it has any. The error is the storage's.
func (v *voter) propose(decide func(last, term uint64) []metadata.Record) error {
	// The loop sends no heartbeats while it decides, and a change of many thousand topics can outlast an election timeout.
	// It would then cost every leader its role, and never be committed. So a long decision counts as starvation, which the
	// other voters learn from their probes.
	var recs []metadata.Record
	v.opt.Starvation.Compute(time.Now().Add(2*v.tick()), func() { recs = decide(v.store.raft.written, v.store.term) })

	if len(recs) > 0 {
		refused, err := v.write(recs)
		if err != nil {
			return err
		}
		v.decider.written(refused)
	}
	v.decider.committed(v.store.applied) // what is based on nothing new
	return nil
}

// write appends records to the log and hands them to raft. refused says why it did not, and leaves the log
// as it was; err means that the storage has failed.
func (v *voter) write(recs []metadata.Record) (refused, err error) {
	entries := make([]*raftpb.Entry, len(recs))
	now := v.opt.Clock.Now().UnixMilli()
	arena := make([]byte, 0, len(recs)*192)
	for i, r := range recs {
		from := len(arena)
		arena = v.encode.entry(arena, r, now)
		if entries[i], err = newEntry(v.store.raft.written+1+uint64(i), v.store.term, arena[from:len(arena):len(arena)]); err != nil {
			return nil, err
		}
	}
	return v.append(entries)
}

// writeMembers appends a list of voters to the log, at index. The errors are those of write.
func (v *voter) writeMembers(m members) (index uint64, refused, err error) {
	if err := m.checkPortable(); err != nil {
		return 0, err, nil
	}

	data := v.encode.members(nil, m, v.opt.Clock.Now().UnixMilli())
	e, err := newEntry(v.store.raft.written+1, v.store.term, data)
	if err != nil {
		return 0, nil, err
	}
	refused, err = v.append([]*raftpb.Entry{e})
	return e.GetIndex(), refused, err
}

// append does what write says with entries that continue the log.
func (v *voter) append(entries []*raftpb.Entry) (refused, err error) {
	defer v.activity.storing()()
	// Write first: a full disk then refuses one decision. What raft has accepted can no longer be refused.
	before := v.store.raft.written
	if err := v.store.raft.write(entries); err != nil {
		if errors.Is(err, disk.ErrFull) {
			v.log.Warn("the metadata log's disk is full; refused a decision", "event", "metadata_disk_full", "records", len(entries), "err", err)
			return code.Errorf(code.KafkaStorageError, "The disk of the metadata log is full, so nothing was changed. Make room and try again."), nil
		}
		return nil, err
	}
	proposed := make([]*raftpb.Entry, len(entries))
	for i, e := range entries {
		proposed[i] = &raftpb.Entry{Type: e.Type, Data: e.Data}
	}
	kind := raftpb.MsgProp
	if err := v.rn.Step(&raftpb.Message{Type: &kind, From: &v.membership.self, To: &v.membership.self, Entries: proposed}); err != nil {
		return errNotLeader, v.store.raft.truncate(before + 1)
	}
	for i, e := range proposed {
		if e.GetType() != entries[i].GetType() { // raft appends an empty entry instead of a change that it does not allow now
			return errChanging, v.store.raft.truncate(before + 1)
		}
	}
	v.metrics.proposed.Add(float64(len(entries)))
	return nil, nil
}
