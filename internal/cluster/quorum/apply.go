package quorum

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// apply advances the commit index and applies committed entries to the image. d has the images of this leader's own decisions.
func (st *store) apply(commit uint64, entries []*raftpb.Entry, d *decider) error {
	st.commit = max(st.commit, commit)
	if len(entries) == 0 {
		return nil
	}
	for len(entries) > 0 {
		n := len(entries)
		own := d.next()
		if own == nil || own.first > entries[0].GetIndex() {
			if own != nil {
				n = min(n, int(own.first-entries[0].GetIndex()))
			}
			if err := st.replay(entries[:n]); err != nil {
				return err
			}
			st.urgent = st.applied
		} else { // the image was made when this leader decided
			n = min(n, int(own.last+1-entries[0].GetIndex()))
			st.advanced(entries[:n])
			if !onlyCreatesTopics(own.delta) {
				st.urgent = st.applied
			}

			// A large decision is committed in several steps. If this voter stops leading between two of them, it forgets the
			// decision and replays the remaining entries like any follower, which takes the beginning of the transaction.
			st.held = slices.Clip(own.records[:st.applied+1-own.first])
			if st.applied == own.last {
				st.image, st.held = own.image, nil
				st.opt.Feed.Publish(own.delta, own.image)
			}
		}
		entries = entries[n:]
		d.committed(st.applied)
	}
	st.raft.applied(st.applied)
	st.opt.Log.SetHighWatermark(int64(st.commit) + 1)
	st.metrics.applied.Set(float64(st.applied))
	return nil
}

// advanced notes that entries, at least one, are applied.
func (st *store) advanced(entries []*raftpb.Entry) {
	last := entries[len(entries)-1]
	st.applied, st.appliedTerm = last.GetIndex(), last.GetTerm()
	for _, e := range entries {
		st.snaps.grown += int64(len(e.GetData()))
	}
}

// replay applies entries that this leader did not decide itself.
func (st *store) replay(entries []*raftpb.Entry) error {
	recs := st.held
	st.held = nil
	open := -1 // where a transaction begins that does not end here
	if len(recs) > 0 {
		open = 0
	}
	removed := map[wire.UUID]bool{}
	for _, rec := range recs {
		if r, ok := rec.(*wire.RemoveTopicRecord); ok {
			removed[r.TopicId] = true
		}
	}

	for n, e := range entries {
		batch, err := batchOf(e)
		if err != nil {
			return err
		}
		if len(batch) == 0 {
			continue
		}
		if batch.IsControl() {
			if err := st.reconfigure(e, batch); err != nil {
				return err
			}
			continue
		}
		rec, err := decode(batch)
		if err != nil {
			return fmt.Errorf("quorum: the metadata log at offset %d: %w", e.GetIndex(), err)
		}
		switch r := rec.(type) {
		case *wire.RemoveTopicRecord:
			removed[r.TopicId] = true
		case *wire.TopicRecord:
			// A restore that replaces a cancelled one creates topics with the same ids again. One delta cannot say that, and
			// brokers have to drop the old logs, so the removal gets an image of its own.
			if removed[r.TopicId] && n > 0 && open != 0 {
				if err := st.applyRecords(entries[:n], recs, open); err != nil {
					return err
				}
				return st.replay(entries[n:])
			}
		case *wire.BeginTransactionRecord:
			open = len(recs)
		case *wire.EndTransactionRecord:
			open = -1
		case *wire.AbortTransactionRecord:
			if open < 0 {
				continue // this voter dropped the transaction when it became leader
			}
			open = -1
		}
		recs = append(recs, rec)
	}
	return st.applyRecords(entries, recs, open)
}

// applyRecords applies the records of entries to the image. Unless open is negative, it holds back those from there on.
func (st *store) applyRecords(entries []*raftpb.Entry, recs []metadata.Record, open int) error {
	st.advanced(entries)
	if open >= 0 {
		st.held = slices.Clone(recs[open:])
		recs = recs[:open]
	}
	image, delta, err := st.image.Apply(recs, int64(st.applied), int32(st.appliedTerm))
	if err != nil {
		return fmt.Errorf("quorum: metadata log up to offset %d: %w", st.applied, err)
	}
	st.image = image
	if st.live {
		st.opt.Feed.Publish(delta, image)
	}
	return nil
}

// reconfigure applies a KRaftVoters record. Other control records change nothing.
func (st *store) reconfigure(e *raftpb.Entry, batch record.Batch) error {
	m, c, ok, err := membersOf(batch)
	if err != nil || !ok {
		return err
	}
	if c == endChange {
		m.old = nil
	}
	conf, err := confChange(e)
	if err != nil {
		return err
	}
	voted := st.membership.votes()
	st.membership.setMembers(m)
	st.onVoters(conf, voted && !st.membership.votes())
	st.raft.voters, st.raft.changed = m.confState(), e.GetIndex()
	st.keepCommit = true
	st.log.Info("the voters changed", "event", "voters_changed", "voters", votersString(m.voters), "old", votersString(m.old), "offset", e.GetIndex())
	return nil
}

// goLive ends the replay, and gives the feed its first image.
func (st *store) goLive() {
	st.live = true
	st.opt.Feed.Publish(nil, st.image)
}

// caughtUp ends the replay if everything before the high watermark is applied.
func (st *store) caughtUp(high int64) {
	if !st.live && st.applied > 0 && int64(st.applied)+1 >= high {
		st.goLive()
	}
}

// dropHeld discards the records of an unfinished transaction, and reports whether there were any.
func (st *store) dropHeld() bool {
	held := len(st.held) > 0
	st.held = nil
	return held
}
