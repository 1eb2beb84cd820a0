package quorum

import (
	"cmp"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// The functions of this file decide how a damaged node restores its metadata. They do no I/O. DESIGN.md has the argument.

// unknownTerms is how many terms a voter skips if it may have voted for a candidate whose term it cannot learn. A candidate
// gets one term ahead of the other voters only by the pre-votes of a majority, none of which then receives its request for votes.
const unknownTerms = 100

// restorePlan is a log without gaps that can be put together from intact pieces, and that is a prefix of some leader's log.
type restorePlan struct {
	base    entryID      // the snapshot that it begins with
	holders []*inventory // the nodes that have this snapshot
	parts   []logPart    // the entries behind it
	end     entryID
	commit  uint64
}

// logPart is a run of entries, and the nodes that have all of it.
type logPart struct {
	run
	holders []*inventory
}

// planRestores returns the logs that can be put together from the nodes' copies, the most up to date first. Among equals, that
// with the newest snapshot comes first.
func planRestores(copies []*inventory) (plans []*restorePlan) {
	for _, tip := range copies {
		limits := agreement(copies, tip.newest())
		for i, c := range copies {
			for _, base := range c.Snapshots {
				if base.Index <= limits[i] {
					plans = append(plans, planFrom(base, copies, limits))
				}
			}
		}
	}

	slices.SortStableFunc(plans, func(a, b *restorePlan) int {
		return cmp.Or(b.end.compare(a.end), b.base.compare(a.base))
	})
	return slices.CompactFunc(plans, func(a, b *restorePlan) bool { return a.base == b.base && a.end == b.end })
}

// agreement returns for each copy the index up to which it is known to equal the log that ends with tip.
//
// The entries of a term come from one leader. So a copy with an entry of a term agrees up to that entry, if the log has that
// term at the same index or later. The copy then tells more about the log: the terms of its own earlier entries, also across
// its damage. That may prove further copies to agree.
func agreement(copies []*inventory, tip entryID) []uint64 {
	limits := make([]uint64, len(copies))
	lastOfTerm := map[uint64]uint64{tip.Term: tip.Index}
	for learned := true; learned; {
		learned = false
		for i, c := range copies {
			pieces := c.pieces()
			for _, r := range pieces {
				if last := min(r.Last, lastOfTerm[r.Term]); last >= r.First && last > limits[i] {
					limits[i], learned = last, true
				}
			}
			for _, r := range pieces {
				if r.First <= limits[i] {
					lastOfTerm[r.Term] = max(lastOfTerm[r.Term], min(r.Last, limits[i]))
				}
			}
		}
	}
	return limits
}

// planFrom continues a snapshot with the entries that the copies have within their limits, up to the first that none has.
func planFrom(base entryID, copies []*inventory, limits []uint64) *restorePlan {
	p := &restorePlan{base: base, end: base, commit: base.Index}
	for _, c := range copies {
		if slices.Contains(c.Snapshots, base) {
			p.holders = append(p.holders, c)
		}
	}

	for {
		next := p.end.Index + 1
		var part logPart
		for i, c := range copies {
			at := slices.IndexFunc(c.Runs, func(r run) bool { return r.First <= next && next <= min(r.Last, limits[i]) })
			if at < 0 {
				continue
			}
			r := run{First: next, Last: min(c.Runs[at].Last, limits[i]), Term: c.Runs[at].Term}
			if part.holders == nil {
				part.run = r
			}
			if r.Term == part.Term {
				part.Last = min(part.Last, r.Last)
				part.holders = append(part.holders, c)
			}
		}
		if part.holders == nil {
			break
		}
		p.parts = append(p.parts, part)
		p.end = entryID{part.Last, part.Term}
	}

	for i, c := range copies {
		p.commit = max(p.commit, min(c.Commit, limits[i], p.end.Index))
	}
	return p
}

// covers reports whether the plan's log has every committed entry that a node has ever confirmed.
func (p *restorePlan) covers(inv *inventory) bool { return inv.KnowsEnd && p.end.compare(inv.End) >= 0 }

// resume returns the term and the vote with which a node may go on with the plan's log. The error says what it has to wait
// for instead. quorums are the lists of voters of which decisions may have needed a majority since the plan's commit index.
// All answers must be to questions that this process has asked since it last took part in raft.
func (p *restorePlan) resume(own *inventory, answers []*inventory, quorums [][]Voter) (*raftpb.HardState, error) {
	term, vote := max(own.Term, p.end.Term), uint64(0)
	if term == own.Term {
		vote = own.vote
	}
	if own.KnowsTerm && p.covers(own) {
		return &raftpb.HardState{Term: &term, Vote: &vote, Commit: &p.commit}, nil // it has forgotten nothing
	}

	var highest uint64
	for _, a := range answers {
		highest = max(highest, a.Term)
		if !a.Damaged && !p.covers(a) && !p.covers(own) {
			return nil, fmt.Errorf("the entries up to offset %d could not be fetched", a.End.Index)
		}
	}
	led := slices.ContainsFunc(answers, func(a *inventory) bool { return a.Leading && a.Term == highest })

	votes, knowsAllTerms := false, true
	for _, voters := range quorums {
		t := p.tally(own, answers, voters)
		votes = votes || t.votes
		knowsAllTerms = knowsAllTerms && t.terms == t.others

		// That many voters have a node in common with every majority.
		enough := t.witnesses >= len(voters)-len(voters)/2
		switch {
		case len(t.silent) > 0 && (!led || !enough):
			return nil, fmt.Errorf("the controllers %v have not answered; start them", t.silent)
		case !enough && !p.covers(own):
			return nil, fmt.Errorf("too few controllers have an intact log to tell whether changes after offset %d were committed",
				p.end.Index)
		}
	}

	if !own.KnowsTerm {
		term, vote = max(term, highest), 0
		if votes {
			vote = Voter{Directory: own.Directory}.raftID() // so that it gives no other one in this term
		}
		if votes && !knowsAllTerms {
			term += unknownTerms
		}
	}
	return &raftpb.HardState{Term: &term, Vote: &vote, Commit: &p.commit}, nil
}

// tally is what the voters of one list have answered.
type tally struct {
	votes     bool    // this node is in the list
	others    int     // how many others are
	silent    []int32 // those without an answer
	terms     int     // how many know their term
	witnesses int     // how many have no committed entry that the plan lacks
}

func (p *restorePlan) tally(own *inventory, answers []*inventory, voters []Voter) (t tally) {
	for _, v := range voters {
		if v.Directory == own.Directory {
			t.votes = true
			continue
		}

		t.others++
		i := slices.IndexFunc(answers, func(a *inventory) bool { return a.Directory == v.Directory })
		if i < 0 {
			t.silent = append(t.silent, v.ID)
			continue
		}
		if answers[i].KnowsTerm {
			t.terms++
		}
		if p.covers(answers[i]) {
			t.witnesses++
		}
	}
	return t
}
