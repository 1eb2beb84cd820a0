package streams

import (
	"maps"
	"slices"
)

// Warm changes an assignment so that no stateful task stops for the time that its next member needs to restore the state. Until
// caught reports that this member has nearly all of it, the task stays where it runs. Meanwhile, the next member warms up a copy, at
// most most members at a time. Those that have begun go on.
//
// Kafka 4.4 has the protocol for it, but never does it.
func Warm(members []Member, subtopologies []Subtopology, targets map[string]*Tasks, most int, caught func(member string, t Task) bool) {
	byID, runs := make(map[string]*Member, len(members)), make(map[Task]*Member)
	for i := range members {
		m := &members[i]
		byID[m.ID] = m
		for t := range m.Current[Active] {
			runs[t] = m
		}
	}
	stateful := make(map[string]bool, len(subtopologies))
	for i := range subtopologies {
		stateful[subtopologies[i].ID] = subtopologies[i].Stateful()
	}
	next := make(map[Task]*Member) // of the tasks that have to wait
	for id, tasks := range targets {
		for t := range tasks[Active] {
			now, m := runs[t], byID[id]
			if stateful[t.Subtopology] && now != nil && now.Process != m.Process && !caught(id, t) {
				next[t] = m
			}
		}
	}
	waiting := slices.SortedFunc(maps.Keys(next), func(x, y Task) int {
		begun := func(t Task) int { return btoi(next[t].Current[Warmup].Has(t)) }
		if d := begun(y) - begun(x); d != 0 {
			return d
		}
		return x.compare(y)
	})
	for i, t := range waiting {
		for id, tasks := range targets { // a process needs no copy of a task that it runs
			if byID[id].Process == runs[t].Process {
				delete(tasks[Standby], t)
			}
		}
		targets[runs[t].ID].Add(Active, t, 0)
		delete(targets[next[t].ID][Active], t)
		if i < most {
			targets[next[t].ID].Add(Warmup, t, 0)
		}
	}
}
