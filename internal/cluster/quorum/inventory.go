package quorum

import (
	"cmp"
	"errors"
	"slices"
	"sort"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// entryID identifies an entry in the whole cluster: logs that share one are equal up to it.
type entryID struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
}

// compare orders the last entries of two logs as raft's elections do.
func (e entryID) compare(other entryID) int {
	return cmp.Or(cmp.Compare(e.Term, other.Term), cmp.Compare(e.Index, other.Index))
}

func (e entryID) snapshot() snapshot { return snapshot{e.Index, e.Term} }

// run is the consecutive entries of one term from First to Last.
type run struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
	Term  uint64 `json:"term"`
}

// inventory says what is intact in a node's copy of the metadata. A node that restores its own asks the others for theirs.
type inventory struct {
	Directory wire.UUID `json:"directory"`
	Voters    []Voter   `json:"voters"` // the latest that it knows of
	Damaged   bool      `json:"damaged"`
	Leading   bool      `json:"leading"`

	// Term is raft's term if KnowsTerm, and otherwise the highest that is left in the log.
	Term      uint64 `json:"term"`
	KnowsTerm bool   `json:"knows_term"`
	// If KnowsEnd, the node has confirmed no entry after End. That entry itself may be damaged.
	End      entryID `json:"end"`
	KnowsEnd bool    `json:"knows_end"`
	Commit   uint64  `json:"commit"`

	Snapshots []entryID `json:"snapshots"`
	Runs      []run     `json:"runs"` // in the order of the log

	vote uint64 // of this node, if KnowsTerm
	addr string // where another node has answered; "" for this one
}

// pieces returns the runs, and each snapshot as a run of its last entry.
func (inv *inventory) pieces() []run {
	pieces := slices.Clone(inv.Runs)
	for _, s := range inv.Snapshots {
		pieces = append(pieces, run{First: s.Index, Last: s.Index, Term: s.Term})
	}
	return pieces
}

// newest returns the last entry that is intact, in the log or in a snapshot.
func (inv *inventory) newest() (newest entryID) {
	for _, r := range inv.pieces() {
		if last := (entryID{r.Last, r.Term}); last.compare(newest) > 0 {
			newest = last
		}
	}
	return newest
}

// inventory returns the inventory of an open store. Everything that raft has promised other nodes must have been saved.
func (st *store) inventory() *inventory {
	l := st.raft
	term := func(index uint64) uint64 {
		t, _ := l.Term(index) // the index is in the log
		return t
	}
	inv := &inventory{
		Directory: st.opt.Directory, Voters: st.membership.members.all(),
		Term: st.term, KnowsTerm: true, End: l.end(), KnowsEnd: true, Commit: st.commit,
	}

	for _, s := range st.snaps.list {
		if s != st.snaps.damaged {
			inv.Snapshots = append(inv.Snapshots, entryID{s.index, s.term})
		}
	}

	for first := l.first; first <= l.last; {
		t := term(first)
		n := uint64(sort.Search(int(l.last+1-first), func(i int) bool { return term(first+uint64(i)) > t }))
		inv.Runs = append(inv.Runs, run{First: first, Last: first + n - 1, Term: t})
		first += n
	}
	return inv
}

// takeInventory reads all files of a store that cannot be opened, and returns what is intact. It changes no file.
func (st *store) takeInventory() (*inventory, error) {
	o := st.opt
	inv := &inventory{Directory: o.Directory, Damaged: true}
	snaps, err := openSnapshots(o.FS, o.Path)
	if err != nil {
		return nil, err
	}

	for _, s := range snaps.list {
		if _, m, err := snaps.load(s, o.ClusterID); err == nil {
			inv.Snapshots = append(inv.Snapshots, entryID{s.index, s.term})
			inv.Voters = m.all()
			inv.Commit = s.index
		}
	}

	start, end := o.Log.Bounds()
	scan := st.scanLog(start)
	inv.Runs = scan.runs
	if scan.votersAt > inv.Commit {
		inv.Voters = scan.voters.all()
	}

	newest := inv.newest()
	state, _ := readState(o.FS, o.Path) // nil if it is damaged
	inv.Term = max(newest.Term, state.GetTerm())
	if state != nil && state.GetTerm() < newest.Term {
		// Either quorum-state is an old file, or the epoch of an entry has changed, which no checksum covers. A log that
		// ends in a term that nobody has led would win every election, so neither is believed.
		inv.Runs = slices.DeleteFunc(inv.Runs, func(r run) bool { return r.Term > state.GetTerm() })
		return inv, nil
	}
	if state != nil {
		inv.KnowsTerm, inv.vote = true, state.GetVote()
		inv.Commit = max(inv.Commit, state.GetCommit())
	}

	stored, stopped := readEnd(o.FS, o.Path)
	switch {
	case stopped && stored.Index >= newest.Index:
		inv.End, inv.KnowsEnd = stored, true
		inv.Runs = slices.DeleteFunc(inv.Runs, func(r run) bool { return r.Last == stored.Index && r.Term != stored.Term })
	case scan.mendedEnd > 0 && state != nil:
		inv.End, inv.KnowsEnd = entryID{scan.mendedEnd, state.GetTerm()}, true
	case len(inv.Runs) > 0 && int64(inv.Runs[len(inv.Runs)-1].Last) == end-1: // an empty log may have lost all its entries
		inv.End, inv.KnowsEnd = newest, true
	}
	inv.KnowsEnd = inv.KnowsEnd && inv.End.Index >= max(inv.Commit, snaps.newest().index)
	return inv, nil
}

// logScan is the result of checking each entry of the log.
type logScan struct {
	runs      []run   // the intact entries
	damage    error   // the first; nil if there is none
	voters    members // the last intact list of voters
	votersAt  uint64  // its index, or 0
	mendedEnd uint64  // the index of the last entry if the log ends with one that has one wrong byte, or 0
}

// scanLog checks the entries from an offset on, and continues behind damage where the log knows the next offset.
func (st *store) scanLog(offset int64) (scan logScan) {
	log := st.opt.Log
	_, end := log.Bounds()
	for offset < end {
		b, err := log.Read(nil, offset, end, 1<<20)
		if err == nil {
			b, err = intact(log, b, offset)
		}
		var entries []*raftpb.Entry
		if err == nil {
			entries, err = entriesOf(b, offset)
		}
		if err == nil {
			scan.add(entries)
			offset += int64(len(entries))
			continue
		}

		d, located := errors.AsType[*commitlog.Damage](err)
		if located {
			err = damageAt(d, offset)
		}
		if scan.damage == nil {
			scan.damage = err
		}
		if !located {
			// The batch may have the offset of a later entry. That entry must not be taken from here, so the scan
			// continues only behind a batch that is where it should be.
			if first, _, err := record.Next(st.readOne(offset)); err != nil || first.BaseOffset() != offset {
				break
			}
			offset++
			continue
		}
		if d.To == end {
			if _, err := st.mend(d, offset, uint64(max(0, log.EpochAt(offset-1)))); err == nil {
				scan.mendedEnd = uint64(offset)
			}
		}
		offset = max(d.To, offset+1)
	}
	return scan
}

// readOne returns the batch that the log has for an offset, or nil.
func (st *store) readOne(offset int64) []byte {
	b, _ := st.opt.Log.Read(nil, offset, offset+1, 1)
	return b
}

// add notes intact entries.
func (scan *logScan) add(entries []*raftpb.Entry) {
	for _, e := range entries {
		if n := len(scan.runs); n > 0 && scan.runs[n-1].Last+1 == e.GetIndex() && scan.runs[n-1].Term == e.GetTerm() {
			scan.runs[n-1].Last++
		} else {
			scan.runs = append(scan.runs, run{First: e.GetIndex(), Last: e.GetIndex(), Term: e.GetTerm()})
		}
		if m, ok := votersIn(e); ok {
			scan.voters, scan.votersAt = m, e.GetIndex()
		}
	}
}

// votersIn returns the voters that an entry from newEntry lists, if any.
func votersIn(e *raftpb.Entry) (m members, ok bool) {
	batch, err := batchOf(e)
	if err != nil {
		return members{}, false
	}
	m, _, ok, err = membersOf(batch)
	return m, ok && err == nil
}
