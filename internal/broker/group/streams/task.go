// Package streams has the parts of a streams group (KIP-1071) that need no group: it fits
// the topology of a Kafka Streams application to the topics of a cluster, and divides the
// resulting tasks among the members. Everything here is a function of its arguments.
package streams

import (
	"cmp"
	"maps"
	"slices"
)

// Task is one partition of a subtopology. It reads that partition of all source topics.
type Task struct {
	Subtopology string
	Partition   int32
}

func (t Task) compare(o Task) int {
	return cmp.Or(cmp.Compare(t.Subtopology, o.Subtopology), cmp.Compare(t.Partition, o.Partition))
}

// Role is what a member does with a task.
type Role int

// The roles of a task.
const (
	Active  Role = iota // processes records
	Standby             // keeps a copy of the state, to take over quickly
	Warmup              // builds up a copy of the state before it becomes active
	Roles               // the number of roles
)

// Set is a set of tasks. The value is the epoch in which a member was given an active
// task, and 0 in all other sets. A nil Set is empty.
type Set map[Task]int32

// Has reports whether t is in the set.
func (s Set) Has(t Task) bool {
	_, ok := s[t]
	return ok
}

// Sorted returns the tasks by subtopology and partition.
func (s Set) Sorted() []Task { return slices.SortedFunc(maps.Keys(s), Task.compare) }

func (s *Set) add(t Task, epoch int32) {
	if *s == nil {
		*s = make(Set)
	}
	(*s)[t] = epoch
}

// Tasks are the tasks of a member, by role.
type Tasks [Roles]Set

// Add adds a task. The epoch is kept only for active tasks.
func (t *Tasks) Add(r Role, task Task, epoch int32) {
	if r != Active {
		epoch = 0
	}
	t[r].add(task, epoch)
}

// Empty reports whether there are no tasks.
func (t *Tasks) Empty() bool { return len(t[Active])+len(t[Standby])+len(t[Warmup]) == 0 }

// Same reports whether t and o have the same tasks in the same roles, whatever the epochs.
func (t *Tasks) Same(o *Tasks) bool {
	for r := range t {
		if len(t[r]) != len(o[r]) {
			return false
		}
		for task := range t[r] {
			if !o[r].Has(task) {
				return false
			}
		}
	}
	return true
}

// Equal reports whether t and o have the same tasks in the same roles, from the same epochs.
func (t *Tasks) Equal(o *Tasks) bool {
	for r := range t {
		if !maps.Equal(t[r], o[r]) {
			return false
		}
	}
	return true
}

// Overlaps reports whether a task has the same role in t and in o.
func (t *Tasks) Overlaps(o *Tasks) bool {
	for r := range t {
		for task := range t[r] {
			if o[r].Has(task) {
				return true
			}
		}
	}
	return false
}
