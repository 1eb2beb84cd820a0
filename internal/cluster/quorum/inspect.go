package quorum

import (
	"bytes"
	"fmt"
	"math"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/protocol/record"
)

// Raft trusts every message, and panics or diverges if a voter's disk has betrayed that trust. The checks in this file come
// before it.

// validate returns why raft must not see a message. The sender is at fault, so this voter drops the message and goes on.
func (st *store) validate(m *raftpb.Message, leading bool) error {
	if m.GetTerm() > math.MaxInt32 { // epochs have 32 bits, and nobody could go on after that
		return fmt.Errorf("its epoch %d is too large", m.GetTerm())
	}
	switch m.GetType() {
	case raftpb.MsgSnap:
		meta := m.GetSnapshot().GetMetadata()
		s := snapshot{meta.GetIndex(), meta.GetTerm()}
		if s.index <= st.commit {
			return nil // raft ignores it
		}
		if _, _, err := parseSnapshot(m.GetSnapshot().GetData(), s, st.opt.ClusterID); err != nil {
			return fmt.Errorf("its snapshot %s is damaged: %w", s.name(), err)
		}
	case raftpb.MsgApp:
		for _, e := range m.GetEntries() {
			if err := checkEntry(e); err != nil {
				return fmt.Errorf("its entry at offset %d is damaged: %w", e.GetIndex(), err)
			}
		}
	case raftpb.MsgAppResp:
		if leading && m.GetTerm() == st.term && !m.GetReject() && m.GetIndex() > st.raft.written {
			return fmt.Errorf("it confirms offset %d, but the leader's log ends at offset %d", m.GetIndex(), st.raft.written)
		}
	}
	return nil
}

func checkEntry(e *raftpb.Entry) error {
	data, err := batchOf(e)
	if err != nil || len(data) == 0 {
		return err
	}
	batch, _, err := record.Next(data)
	if err != nil {
		return err
	}
	return batch.Check()
}

// checkHistory returns an error if a leader's message contradicts this voter's log. That takes a voter that has forgotten
// entries or votes, and this one must not go on.
func (st *store) checkHistory(m *raftpb.Message) error {
	if m.GetTerm() < st.term {
		return nil
	}
	switch m.GetType() {
	case raftpb.MsgHeartbeat:
		if m.GetCommit() > st.raft.last {
			return st.refuseOutdated(fmt.Errorf(
				"the log ends at offset %d, but this node had confirmed everything up to offset %d", st.raft.last, m.GetCommit()))
		}
	case raftpb.MsgApp:
		if index, ok := st.conflict(m); ok {
			return fmt.Errorf("quorum: the active controller has other metadata at offset %d than this node has in %s, as when a voter was "+
				"restored from an old copy and elected it. Nothing was changed. To keep this node's metadata, stop all nodes and run "+
				"klamm cluster recover on this one; to keep the others', start this node with empty log directories", index, st.opt.Path)
		}
	}
	return nil
}

// conflict returns where an append differs from this voter's log although raft guarantees that it cannot: in the term of a
// committed entry, or in the content of an entry with the same term.
func (st *store) conflict(m *raftpb.Message) (index uint64, ok bool) {
	l := st.raft
	otherTerm := func(index, term uint64) bool {
		if index > st.commit {
			return false
		}
		own, err := l.Term(index)
		if err != nil {
			return term > l.firstTerm // compacted, but terms never decrease
		}
		return term != own
	}
	if otherTerm(m.GetIndex(), m.GetLogTerm()) {
		return m.GetIndex(), true
	}
	for _, e := range m.GetEntries() {
		index := e.GetIndex()
		if index > l.last {
			break
		}
		if otherTerm(index, e.GetTerm()) {
			return index, true
		}
		if index < l.first {
			continue
		}
		own, err := l.read(index, index+1, 0)
		if err == nil && own[0].GetTerm() == e.GetTerm() && !bytes.Equal(l.stored(own[0]), l.stored(e)) {
			return index, true
		}
	}
	return 0, false
}
