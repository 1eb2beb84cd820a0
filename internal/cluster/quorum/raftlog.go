package quorum

import (
	"fmt"
	"log/slog"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/protocol/record"
)

// tailEntries is how many applied entries stay in memory for followers.
const tailEntries = 1024

// keptBufferBytes is the size up to which the buffer of a write is kept for the next one.
const keptBufferBytes = 1 << 20

// raftLog is raft's storage: a snapshot and a partition log that continues it. Offsets are raft's indexes. It
// belongs to the quorum's loop.
type raftLog struct {
	log     Log
	snaps   *snapshots
	cluster string
	logger  *slog.Logger
	// first is the first index that raft may ask for; firstTerm is the term before it.
	first     uint64
	firstTerm uint64
	// last is the last index that raft has appended, and written the last one in the log. A leader writes its
	// proposals before it hands them to raft.
	last, written uint64
	// tail has the last entries up to index last.
	tail []*raftpb.Entry

	hard    *raftpb.HardState
	voters  *raftpb.ConfState
	changed uint64 // where the voters changed last

	delivered uint64 // the last index that was applied, and that a new snapshot would cover
	damaged   uint64 // the last applied entry that could not be read back; 0 for none
	failed    error  // why an entry that is not applied yet could not be read

	unsynced bool
	buf      []byte
	empty    []byte
}

// openLog fits the log to the snapshots: it continues behind the newest, or holds its last record.
func openLog(o *Options, snaps *snapshots, hard *raftpb.HardState, voters *raftpb.ConfState, votes bool) (*raftLog, error) {
	log := o.Log
	l := &raftLog{log: log, snaps: snaps, cluster: o.ClusterID, logger: o.Logger, hard: hard, voters: voters}
	l.empty = new(encoder).empty()
	start, end := log.Bounds()
	newest := snaps.newest()
	behind := int64(newest.index) + 1
	if end < behind {
		// The log is new, or its leader's snapshot was being installed. A sole voter has no leader: it writes
		// a snapshot of what is in its log.
		if votes && len(voters.GetVoters()) == 1 && behind > firstOffset {
			return nil, fmt.Errorf("the metadata log ends at offset %d and its newest snapshot at %d, so the end of the log is missing", end, behind)
		}
		if err := log.ResetTo(behind); err != nil {
			return nil, err
		}
		start, end = behind, behind
	}
	if hard.GetCommit() >= uint64(end) {
		return nil, fmt.Errorf("the metadata log ends at offset %d although offset %d was committed, "+
			"so the end of the log is missing", end, hard.GetCommit())
	}
	// The process ended after it had stored a leader's snapshot, and before it had dropped the log that conflicts with it.
	stale := len(voters.GetVoters()) > 1 && hard.GetCommit() == newest.index && start < behind &&
		uint64(log.EpochAt(behind-1)) != newest.term
	if stale {
		if err := log.ResetTo(behind); err != nil {
			return nil, err
		}
		start, end = behind, behind
	}
	if start > behind {
		return nil, fmt.Errorf("the metadata log begins at offset %d and its newest snapshot ends at %d, so the records between them are missing", start, behind)
	}
	base := newest
	for _, s := range snaps.list {
		if int64(s.index)+1 >= start {
			base = s
			break
		}
	}
	l.first, l.firstTerm, l.last = base.index+1, base.term, uint64(end-1)
	l.written, l.delivered = l.last, newest.index
	return l, nil
}

// InitialState implements raft.Storage.
func (l *raftLog) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	return l.hard, l.voters, nil
}

// FirstIndex implements raft.Storage.
func (l *raftLog) FirstIndex() (uint64, error) { return l.first, nil }

// LastIndex implements raft.Storage.
func (l *raftLog) LastIndex() (uint64, error) { return l.last, nil }

// end returns the last entry.
func (l *raftLog) end() entryID {
	term, _ := l.Term(l.last) // the index is in the log
	return entryID{l.last, term}
}

// Term implements raft.Storage.
func (l *raftLog) Term(i uint64) (uint64, error) {
	switch {
	case i == l.first-1:
		return l.firstTerm, nil
	case i < l.first:
		return 0, raft.ErrCompacted
	case i > l.last:
		return 0, raft.ErrUnavailable
	case l.last-i < uint64(len(l.tail)):
		return l.tail[uint64(len(l.tail))-1-(l.last-i)].GetTerm(), nil
	}
	return uint64(l.log.EpochAt(int64(i))), nil
}

// Entries implements raft.Storage.
func (l *raftLog) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	switch {
	case lo < l.first:
		return nil, raft.ErrCompacted
	case hi > l.last+1:
		return nil, raft.ErrUnavailable
	}
	entries, err := l.read(lo, hi, maxSize)
	switch {
	case len(entries) > 0 || err == nil: // raft asks again for the rest
		return entries, nil
	case lo > l.delivered:
		l.failed = err
		return nil, err
	}
	l.report(damage{index: lo, err: err})
	return nil, raft.ErrCompacted // the follower gets a snapshot instead
}

// read does the work of Entries. With an error, it returns the entries before the one that it could not read.
func (l *raftLog) read(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	inTail := l.last + 1 - uint64(len(l.tail)) // index of tail[0]
	var entries []*raftpb.Entry
	size := uint64(0)
	fits := func(e *raftpb.Entry) bool {
		size += uint64(len(e.GetData()))
		if len(entries) > 0 && size > maxSize {
			return false
		}
		entries = append(entries, e)
		return true
	}
	for lo < min(hi, inTail) {
		max := int(min(maxSize-min(size, maxSize), 1<<20))
		b, err := l.log.Read(nil, int64(lo), int64(min(hi, inTail)), max)
		if err != nil {
			return entries, fmt.Errorf("quorum: read the metadata log at %d: %w", lo, err)
		}
		for len(b) > 0 {
			batch, rest, err := record.Next(b)
			if err == nil {
				err = checkStored(l.log, batch, int64(lo))
			}
			if err != nil {
				return entries, fmt.Errorf("quorum: the metadata log is damaged at offset %d: %w", lo, err)
			}
			b = rest
			term := uint64(batch.LeaderEpoch())
			place(batch, 0, 0)
			e, err := newEntry(lo, term, batch)
			if err != nil {
				return entries, err
			}
			if !fits(e) {
				return entries, nil
			}
			lo++
			if lo == hi {
				return entries, nil
			}
		}
	}
	for ; lo < hi; lo++ {
		if !fits(l.tail[lo-inTail]) {
			break
		}
	}
	return entries, nil
}

// Snapshot implements raft.Storage. It returns the newest snapshot, for a follower that is too far behind. One
// that does not know yet that the follower votes would be refused, so there has to be a newer one first.
// Raft panics on any other error than ErrSnapshotTemporarilyUnavailable.
func (l *raftLog) Snapshot() (*raftpb.Snapshot, error) {
	s := l.snaps.newest()
	if s.index < max(l.changed, l.damaged) || s == l.snaps.damaged {
		l.snaps.wanted = !l.snaps.writing
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	var m members
	b, err := l.snaps.bytes(s)
	if err == nil {
		_, m, err = parseSnapshot(b, s, l.cluster)
	}
	if err != nil {
		l.report(damage{snap: s, err: err})
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return &raftpb.Snapshot{Data: b, Metadata: &raftpb.SnapshotMetadata{ConfState: m.confState(), Index: &s.index, Term: &s.term}}, nil
}

// append appends raft's entries, which continue the log or replace its end. A leader has already written its
// own.
func (l *raftLog) append(entries []*raftpb.Entry) error {
	if len(entries) == 0 {
		return nil
	}
	first := entries[0].GetIndex()
	if first > l.last+1 {
		return fmt.Errorf("quorum: raft appends an entry at %d to a log that ends at %d", first, l.last+1)
	}
	if first <= l.last {
		if err := l.truncate(first); err != nil {
			return err
		}
	}
	have := min(uint64(len(entries)), l.written-l.last)
	if have > 0 && uint64(l.log.EpochAt(int64(first))) != entries[0].GetTerm() {
		if err := l.truncate(first); err != nil {
			return err
		}
		have = 0
	}
	if err := l.write(entries[have:]); err != nil {
		return err
	}
	l.last += uint64(len(entries))
	l.tail = append(l.tail, entries...)
	return nil
}

// write writes entries at the end of the log. Raft sees them only after append.
func (l *raftLog) write(entries []*raftpb.Entry) error {
	if len(entries) == 0 {
		return nil
	}

	size := 0
	for _, e := range entries {
		size += len(e.GetData())
	}
	l.buf = slices.Grow(l.buf[:0], size)

	for _, e := range entries {
		data, err := batchOf(e)
		if err != nil {
			return err
		}
		if len(data) == 0 {
			data = l.empty
		}
		from := len(l.buf)
		l.buf = append(l.buf, data...)
		place(l.buf[from:], e.GetIndex(), e.GetTerm())
	}
	if err := l.log.Append(l.buf); err != nil {
		return fmt.Errorf("quorum: append to the metadata log at %d: %w", l.written+1, err)
	}
	if cap(l.buf) > keptBufferBytes {
		l.buf = nil
	}
	l.unsynced = true
	l.written += uint64(len(entries))
	return nil
}

// stored returns the batch that is written for an entry, or nil if the entry is malformed.
func (l *raftLog) stored(e *raftpb.Entry) []byte {
	data, err := batchOf(e)
	if err == nil && len(data) == 0 {
		return l.empty
	}
	return data
}

// truncate removes the entries from index to on.
func (l *raftLog) truncate(to uint64) error {
	if err := l.log.Truncate(int64(to)); err != nil {
		return fmt.Errorf("quorum: truncate the metadata log to %d: %w", to, err)
	}
	l.written = to - 1
	if to <= l.last {
		drop := min(l.last+1-to, uint64(len(l.tail)))
		l.tail = l.tail[:uint64(len(l.tail))-drop]
		l.last = to - 1
	}
	l.unsynced = true
	return nil
}

func (l *raftLog) sync() error {
	if !l.unsynced {
		return nil
	}
	l.unsynced = false
	if err := l.log.Sync(); err != nil {
		return fmt.Errorf("quorum: sync the metadata log: %w", err)
	}
	return nil
}

// applied drops entries from memory that raft will hardly ask for again.
func (l *raftLog) applied(index uint64) {
	l.delivered = index
	inTail := l.last + 1 - uint64(len(l.tail))
	if index < inTail {
		return
	}
	keep := uint64(tailEntries)
	if len(l.voters.GetVoters()) == 1 {
		keep = 0
	}
	if n := index + 1 - inTail; n > 2*keep {
		l.tail = slices.Clone(l.tail[n-keep:])
	}
}

// install empties the log, which then continues the snapshot s.
func (l *raftLog) install(s snapshot) error {
	if err := l.log.ResetTo(int64(s.index) + 1); err != nil {
		return fmt.Errorf("quorum: reset the metadata log to %d: %w", s.index+1, err)
	}
	l.first, l.firstTerm, l.last, l.written, l.tail = s.index+1, s.term, s.index, s.index, nil
	l.delivered, l.damaged = s.index, 0
	return nil
}

// compact removes the entries that are in a snapshot.
func (l *raftLog) compact(base snapshot) error {
	if base.index+1 <= l.first {
		return nil
	}
	if err := l.log.AdvanceStart(int64(base.index) + 1); err != nil {
		return fmt.Errorf("quorum: drop the metadata log before %d: %w", base.index+1, err)
	}
	l.first, l.firstTerm = base.index+1, base.term
	return nil
}
