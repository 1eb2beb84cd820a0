package sharestate

import (
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
)

// Result is the reply to a decision about one partition.
type Result struct {
	// Err is nil, or an error with one of Kafka's codes. Then the other fields mean nothing.
	Err error
	// StateEpoch and LeaderEpoch are the epochs of the state and of the last leader that has read it.
	StateEpoch, LeaderEpoch int32
	// Start is the first offset that is not done with, or NoOffset.
	Start int64
	// Complete is how many records from Start on are done with, or -1 if that is unknown.
	Complete int32
	// Batches are the records from Start on that were delivered. Nobody changes the slice.
	Batches []Batch
}

// Change is what the leader of a partition writes.
type Change struct {
	StateEpoch, LeaderEpoch int32
	// Start is the first offset that is not done with, and Complete how many records from there on are.
	Start    int64
	Complete int32
	// Batches are the records whose state has changed. The decision keeps the slice.
	Batches []Batch
}

// Initialize returns the decision to begin a partition's state at an offset, or at NoOffset. What was known before is
// forgotten, unless the state has begun with the same epoch: then the request is a repetition, which must not undo what the
// leader has written since. Apache Kafka forgets that, too. The errors are:
//
//	code.InvalidRequest           a number is negative
//	code.FencedStateEpoch         the state has begun with a higher epoch
//	code.UnknownTopicOrPartition  there is no such partition
func Initialize(k Key, stateEpoch int32, start int64) Decision {
	return decide(k, func(r *run) {
		old := r.m.partitions[r.key]
		if r.refuses(stateEpoch < 0, code.InvalidRequest, "state epoch %d is negative", stateEpoch) ||
			r.refuses(old != nil && old.epoch > stateEpoch, code.FencedStateEpoch, "state epoch %d is lower than the present one", stateEpoch) || r.isUnknown() {
			return
		}
		if old != nil && old.epoch == stateEpoch {
			return
		}
		p := partition{epoch: stateEpoch, start: start, created: r.env.Now.UnixMilli(), written: r.env.Now.UnixMilli()}
		if start == NoOffset {
			p.complete = -1
		}
		if old != nil {
			p.snapshot = old.snapshot + 1
		}
		r.out.Records = append(r.out.Records, snapshotRecord(r.key, &p))
	})
}

// Read returns the decision to give the state of a partition to its leader. From then on, leaders of lower epochs are
// refused. The leader of a restored topic also asks for the state from before the topic was deleted, under its old id; a
// group without such a state has NoOffset there. The errors are:
//
//	code.InvalidRequest           the state was not initialized, or a number is negative
//	code.FencedLeaderEpoch        a newer leader has read the state
//	code.UnknownTopicOrPartition  there is no such partition
func Read(k Key, leaderEpoch int32) Decision {
	return decide(k, func(r *run) {
		p := r.m.partitions[r.key]
		if p == nil && r.isDeleted() {
			r.result = Result{Start: NoOffset, Complete: -1}
			return
		}
		if r.isFenced(leaderEpoch) || r.isGone() {
			return
		}
		r.result = p.result()
		if p.fence != leaderEpoch {
			r.store(p, Change{LeaderEpoch: leaderEpoch, Start: p.start, Complete: p.complete})
		}
	})
}

// Write returns the decision to change the state of a partition. It has the errors of Read, and one more:
//
//	code.FencedStateEpoch  the state has begun again since the leader read it
func Write(k Key, c Change) Decision {
	return decide(k, func(r *run) {
		backwards := slices.ContainsFunc(c.Batches, func(b Batch) bool { return b.LastOffset < b.FirstOffset })
		if r.refuses(c.StateEpoch < 0, code.InvalidRequest, "state epoch %d is negative", c.StateEpoch) ||
			r.refuses(backwards, code.InvalidRequest, "a batch ends before it begins") || r.isFenced(c.LeaderEpoch) {
			return
		}
		p := r.m.partitions[r.key]
		if r.refuses(p.epoch > c.StateEpoch, code.FencedStateEpoch, "state epoch %d is lower than the present one", c.StateEpoch) || r.isUnknown() {
			return
		}
		r.m.writes++
		c.LeaderEpoch = p.leader
		r.store(p, c)
	})
}

// Delete returns the decision to forget the state of a partition. It succeeds if there is none.
func Delete(k Key) Decision {
	return decide(k, func(r *run) {
		if !r.isGone() && r.m.partitions[r.key] != nil {
			r.out.Records = append(r.out.Records, machine.Record{Key: snapshotKey(r.key)})
		}
	})
}

// Summarize returns the decision to describe the state of a partition, without its batches. A partition without state has
// NoOffset. The only errors are code.InvalidRequest and code.UnknownTopicOrPartition.
func Summarize(k Key) Decision {
	d := decide(k, func(r *run) {
		if r.isUnknown() {
			return
		}
		r.result = Result{Start: NoOffset, Complete: -1}
		if p := r.m.partitions[r.key]; p != nil {
			r.result = p.result()
			r.result.Batches = nil
		}
	})
	d.ReadOnly = true
	return d
}

// Starts returns the decision to list where the groups of the shard are. The reply is a map[Key]int64 with the first
// offset that each is not done with.
func Starts() Decision {
	return Decision{ReadOnly: true, Decide: func(m *Machine, env machine.Env) (out machine.Output) {
		starts := make(map[Key]int64, len(m.partitions))
		for k, p := range m.partitions {
			if p.start != NoOffset {
				starts[k] = p.start
			}
		}
		out.Reply(env.Ticket, starts)
		return out
	}}
}

// DeletedTopicsChanged returns the decision to forget the state of deleted topics that can no longer be restored. Nobody gets
// a reply.
func DeletedTopicsChanged() Decision {
	return Decision{Decide: func(m *Machine, env machine.Env) (out machine.Output) {
		image, heirs := env.Image, env.Image.Heirs()
		for _, k := range slices.SortedStableFunc(maps.Keys(m.partitions), compareKeys) {
			if image.TopicByID(k.Topic) == nil && image.DeletedTopic(k.Topic) == nil && heirs[k.Topic] == nil {
				out.Records = append(out.Records, machine.Record{Key: snapshotKey(k)})
			}
		}
		return out
	}}
}

// run is one decision in progress.
type run struct {
	m      *Machine
	env    machine.Env
	key    Key
	out    machine.Output
	result Result
}

func decide(k Key, f func(r *run)) Decision {
	k.Group = strings.Clone(k.Group)
	return Decision{Decide: func(m *Machine, env machine.Env) machine.Output {
		r := run{m: m, env: env, key: k}
		if !r.refuses(k.Partition < 0, code.InvalidRequest, "partition %d is negative", k.Partition) {
			f(&r)
		}
		r.out.Reply(env.Ticket, r.result)
		return r.out
	}}
}

// refuses makes an error the result if failed is true.
func (r *run) refuses(failed bool, c code.Error, format string, args ...any) bool {
	if failed {
		r.result = Result{Err: code.Errorf(c, format, args...)}
	}
	return failed
}

// isUnknown refuses partitions that do not exist.
func (r *run) isUnknown() bool {
	t := r.env.Image.TopicByID(r.key.Topic)
	return r.refuses(t == nil || int(r.key.Partition) >= len(t.Partitions), code.UnknownTopicOrPartition, "partition %d of topic %s does not exist", r.key.Partition, r.key.Topic)
}

// isGone refuses partitions that do not exist and cannot come back.
func (r *run) isGone() bool { return !r.isDeleted() && r.isUnknown() }

// isDeleted reports whether the topic was deleted and can be restored, or has been under another id.
func (r *run) isDeleted() bool {
	image, id := r.env.Image, r.key.Topic
	return image.TopicByID(id) == nil && (image.DeletedTopic(id) != nil || image.Heirs()[id] != nil)
}

// isFenced refuses partitions without state, and leaders that have a successor.
func (r *run) isFenced(leaderEpoch int32) bool {
	p := r.m.partitions[r.key]
	return r.refuses(leaderEpoch < 0, code.InvalidRequest, "leader epoch %d is negative", leaderEpoch) ||
		r.refuses(p == nil, code.InvalidRequest, "group %s has no state for partition %d of topic %s: its coordinator initializes it first", r.key.Group, r.key.Partition, r.key.Topic) ||
		r.refuses(p != nil && p.fence > leaderEpoch, code.FencedLeaderEpoch, "leader epoch %d is lower than the present one", leaderEpoch)
}

// store writes a change of p, or now and then the whole state.
func (r *run) store(p *partition, c Change) {
	next := *p
	next.leader, next.start = c.LeaderEpoch, max(p.start, c.Start)
	switch {
	case c.Start > p.start:
		next.complete = c.Complete
	case c.Start == p.start:
		next.complete = max(p.complete, c.Complete)
	}
	if p.updates < r.m.o.Updates {
		next.batches = merge(nil, c.Batches, next.start)
		r.out.Records = append(r.out.Records, withNotes(updateRecord(r.key, &next), r.key, &next)...)
		return
	}
	next.snapshot++
	next.created, next.written = r.env.Now.UnixMilli(), r.env.Now.UnixMilli()
	next.batches = merge(p.batches, c.Batches, next.start)
	r.out.Records = append(r.out.Records, withNotes(snapshotRecord(r.key, &next), r.key, &next)...)
}

func (p *partition) result() Result {
	return Result{StateEpoch: p.epoch, LeaderEpoch: p.leader, Start: p.start, Complete: p.complete, Batches: p.batches}
}
