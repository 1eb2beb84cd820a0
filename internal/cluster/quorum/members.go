package quorum

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// members says who votes. While the voters change, decisions need a majority of the old ones and one of the
// new ones (joint consensus), so that any number can change in one step.
type members struct {
	voters []Voter // ordered by node id
	old    []Voter // nil when no change is under way
}

// change says what a KRaftVoters record does, besides listing the voters.
type change int

const (
	endpointsChange change = iota // who votes stays the same
	beginChange                   // from now on, the old voters have to agree too
	endChange                     // from now on, they have not
)

func votersRecord(m members) *wire.VotersRecord {
	r := wire.NewVotersRecord()
	for _, v := range m.voters {
		rv := wire.VotersRecordVoter{VoterId: v.ID, VoterDirectoryId: v.Directory, Endpoints: []wire.VotersRecordEndpoint{}}
		rv.KRaftVersionFeature.MaxSupportedVersion = 1
		for _, e := range v.Endpoints {
			rv.Endpoints = append(rv.Endpoints, wire.VotersRecordEndpoint{Name: e.Listener, Host: e.Host, Port: e.Port})
		}
		r.Voters = append(r.Voters, rv)
	}
	if m.old != nil {
		r.Tags = wire.OneTag(tagged.OldVoters, votersRecord(members{voters: m.old}).Append(nil, 0))
	}
	return r
}

// parseVoters reads the value of a KRaftVoters record.
func parseVoters(value []byte) (members, change, error) {
	var r wire.VotersRecord
	if err := decodeControl(value, &r); err != nil {
		return members{}, 0, err
	}
	m := members{voters: votersOf(&r)}
	data, ok := r.Tags.Field(tagged.OldVoters)
	if !ok {
		return m, endpointsChange, nil
	}
	var old wire.VotersRecord
	if err := decodeControl(data, &old); err != nil {
		return members{}, 0, fmt.Errorf("the old voters: %w", err)
	}
	if m.old = votersOf(&old); m.old == nil {
		return m, endChange, nil
	}
	return m, beginChange, nil
}

// all returns every voter, old and new.
func (m members) all() []Voter {
	all := slices.Clone(m.voters)
	for _, v := range m.old {
		if _, ok := m.find(v.raftID()); !ok {
			all = append(all, v)
		}
	}
	return all
}

// find returns the voter with a raft id. Old voters do not count.
func (m members) find(id uint64) (Voter, bool) {
	for _, v := range m.voters {
		if v.raftID() == id {
			return v, true
		}
	}
	return Voter{}, false
}

// confState returns the members as raft knows them.
func (m members) confState() *raftpb.ConfState {
	ids := func(voters []Voter) (ids []uint64) {
		for _, v := range voters {
			ids = append(ids, v.raftID())
		}
		slices.Sort(ids)
		return ids
	}
	return &raftpb.ConfState{Voters: ids(m.voters), VotersOutgoing: ids(m.old)}
}

// members appends the batch of a KRaftVoters record to b, as entry does for other records. A change ends with a
// record that has old voters, but none in the list.
func (e *encoder) members(b []byte, m members, timestamp int64) []byte {
	e.builder.Reset(nil, record.BuilderOptions{Control: true})
	e.builder.AppendControl(timestamp, record.ControlKRaftVoters, votersRecord(m).Append(nil, 0))
	batch, err := e.builder.Finish()
	if err != nil {
		panic(fmt.Sprintf("quorum: a batch without compression failed: %v", err))
	}
	return append(b, batch...)
}

// membersOf reads a batch that may be a KRaftVoters record; ok is false when it is something else.
func membersOf(b record.Batch) (m members, c change, ok bool, err error) {
	if !b.IsControl() || b.Codec() != record.None {
		return members{}, 0, false, nil
	}
	err = b.Each(nil, 0, func(r record.Record) error {
		t, err := record.ParseControl(r.Key)
		if err != nil || t != record.ControlKRaftVoters {
			return err
		}
		ok = true
		m, c, err = parseVoters(r.Value)
		return err
	})
	return m, c, ok, err
}

// newEntry makes raft's entry of a batch. A batch that changes who votes is a change of raft's configuration,
// which carries the batch as its context.
func newEntry(index, term uint64, b record.Batch) (*raftpb.Entry, error) {
	e := &raftpb.Entry{Index: &index, Term: &term, Type: raftpb.EntryNormal.Enum(), Data: b}
	m, c, ok, err := membersOf(b)
	if err != nil {
		return nil, fmt.Errorf("quorum: the voters at offset %d: %w", index, err)
	}
	if !ok || c == endpointsChange {
		return e, nil
	}
	conf := &raftpb.ConfChangeV2{Context: b} // without changes it ends one
	if c == beginChange {
		conf.Transition = raftpb.ConfChangeTransitionJointExplicit.Enum()
		old := members{voters: m.old}
		for _, v := range m.voters {
			if _, ok := old.find(v.raftID()); !ok {
				conf.Changes = append(conf.Changes, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: new(v.raftID())})
			}
		}
		for _, v := range m.old {
			if _, ok := m.find(v.raftID()); !ok {
				conf.Changes = append(conf.Changes, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: new(v.raftID())})
			}
		}
	}
	kind, data, err := raftpb.MarshalConfChange(conf)
	if err != nil {
		return nil, fmt.Errorf("quorum: the change of the voters at offset %d: %w", index, err)
	}
	e.Type, e.Data = &kind, data
	return e, nil
}

// confChange returns the change of raft's configuration that an entry has, or nil.
func confChange(e *raftpb.Entry) (*raftpb.ConfChangeV2, error) {
	switch e.GetType() {
	case raftpb.EntryNormal:
		return nil, nil
	case raftpb.EntryConfChangeV2:
		conf := new(raftpb.ConfChangeV2)
		if err := proto.Unmarshal(e.GetData(), conf); err != nil {
			return nil, fmt.Errorf("quorum: the change of the voters at offset %d: %w", e.GetIndex(), err)
		}
		return conf, nil
	}
	return nil, fmt.Errorf("quorum: the entry at offset %d has the unknown type %v", e.GetIndex(), e.GetType())
}

// batchOf returns the batch of an entry; it is empty for raft's empty entries.
func batchOf(e *raftpb.Entry) (record.Batch, error) {
	conf, err := confChange(e)
	if conf != nil {
		return conf.GetContext(), err
	}
	return e.GetData(), err
}

// checkPortable returns an error unless every release can read the voters. Their next change repeats them in a tagged field,
// so they have to fit there.
func (m members) checkPortable() error {
	size := len(votersRecord(members{voters: m.voters}).Append(nil, 0))
	if size > tagged.MaxPortableBytes {
		return code.Errorf(code.InvalidRequest,
			"The voters' endpoints would take %d bytes, and may take %d; use fewer listeners or shorter names.",
			size, tagged.MaxPortableBytes)
	}
	return nil
}
