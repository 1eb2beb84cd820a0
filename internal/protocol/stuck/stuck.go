// Package stuck has what brokers and clients agree on about groups that do not advance: when a group counts as stuck, and
// the report that a coordinator gives of its groups.
package stuck

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

const (
	// OldRecord is the age of an unread record above which its reader counts as stuck, unless it advances.
	OldRecord = time.Minute
	// CommitWait is how long such a reader is watched for a commit. Consumers commit every five seconds by default.
	CommitWait = 6 * time.Second
	// ManyDeliveries is how many deliveries of a record mean that something is wrong with it or with its worker.
	ManyDeliveries = 3
	// MaxNamed limits the names in each List.
	MaxNamed = 100
)

// Report is what a broker has found out about the groups that it coordinates, and about its share of the queues. It has
// only what the caller may see. A group is in at most one list.
type Report struct {
	// Stuck groups need somebody to do something.
	Stuck List `json:"stuck"`
	// Undecided groups have members with old records, and have not been watched for CommitWait yet.
	Undecided List `json:"undecided"`
	// Held groups wait for a transaction that has been open for long. Only its coordinator knows whether it will end.
	Held List `json:"held"`
	// Unknown groups read a partition whose leader has not answered.
	Unknown List `json:"unknown"`
	// Uncommitted groups have had members and records for FirstCommitWait, but have no offset at all. They may hang, or may
	// not commit by design.
	Uncommitted List `json:"uncommitted"`
	// Hidden counts the groups that the caller may list, but may not describe completely.
	Hidden int `json:"hidden"`
	// Incomplete says why groups are missing from the report, or is empty.
	Incomplete string `json:"incomplete"`

	// DeadJobs are the queues that have given up on jobs, and Uncounted those whose dead jobs are unknown.
	DeadJobs  List `json:"dead_jobs"`
	Uncounted List `json:"uncounted"`
}

// Merge adds the report of another broker.
func (r *Report) Merge(other *Report) {
	r.Stuck.merge(other.Stuck)
	r.Undecided.merge(other.Undecided)
	r.Held.merge(other.Held)
	r.Unknown.merge(other.Unknown)
	r.Uncommitted.merge(other.Uncommitted)
	r.DeadJobs.merge(other.DeadJobs)
	r.Uncounted.merge(other.Uncounted)

	r.Hidden += other.Hidden
	r.Incomplete = cmp.Or(r.Incomplete, other.Incomplete)
}

// List counts groups or queues, and names the most important ones.
type List struct {
	Count int `json:"count"`
	// First has up to MaxNamed of them: those with members first, and then those with the most records.
	First []Entry `json:"first"`
}

// Entry is a group or a queue.
type Entry struct {
	Name    string `json:"name"`
	Members int    `json:"members"`
	// Records is the lag of a group, or the number of a queue's dead jobs.
	Records int64 `json:"records"`
}

// Add counts an entry, and keeps it if it is among the most important.
func (l *List) Add(e Entry) {
	l.Count++

	at, _ := slices.BinarySearchFunc(l.First, e, compare)
	if at < MaxNamed {
		l.First = slices.Insert(l.First, at, e)
		l.First = l.First[:min(len(l.First), MaxNamed)]
	}
}

// Remove takes the named entries for which drop returns true off the list, and out of its count.
func (l *List) Remove(drop func(Entry) bool) {
	before := len(l.First)
	l.First = slices.DeleteFunc(l.First, drop)
	l.Count -= before - len(l.First)
}

func (l *List) merge(other List) {
	for _, e := range other.First {
		l.Add(e)
	}

	l.Count += max(other.Count-len(other.First), 0)
}

func compare(x, y Entry) int {
	return cmp.Or(
		cmp.Compare(min(y.Members, 1), min(x.Members, 1)),
		cmp.Compare(y.Records, x.Records),
		strings.Compare(x.Name, y.Name),
	)
}
