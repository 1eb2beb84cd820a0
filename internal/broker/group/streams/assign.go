package streams

import (
	"cmp"
	"container/heap"
	"slices"
	"strings"
)

// Member is a member of a group, as far as Assign needs to know it.
type Member struct {
	ID string
	// Process identifies the client that the member is a thread of. Members of one client
	// share a disk, so a second copy of a task there would be useless.
	Process string
	// Tags describe where the client runs, such as its zone.
	Tags map[string]string
	// Current are the tasks that the member has now.
	Current Tasks
	// Offsets say how much state the member has on its disk, for tasks that it needn't have
	// any more.
	Offsets map[Task]int64
}

// Assign gives every task of the subtopologies to one member, and standbys copies of each
// stateful task to members of other processes. All members get the same number of active
// tasks, or one more. Tasks stay where they are as far as that allows; otherwise they go
// where their state is. Copies are spread over clients with different values of the tags,
// as far as possible. The result depends on nothing but the arguments.
func Assign(members []Member, subtopologies []Subtopology, standbys int, tags []string) map[string]*Tasks {
	a := newAssignment(members, tags)
	if len(a.slots) == 0 {
		return nil
	}
	var all, stateful []Task
	for i := range subtopologies {
		s := &subtopologies[i]
		for p := range s.Tasks {
			t := Task{s.ID, p}
			if all = append(all, t); s.Stateful() {
				stateful = append(stateful, t)
			}
		}
	}
	// Partition by partition, because the tasks of one subtopology cost about the same.
	for _, tasks := range [][]Task{all, stateful} {
		slices.SortFunc(tasks, func(x, y Task) int {
			return cmp.Or(cmp.Compare(x.Partition, y.Partition), strings.Compare(x.Subtopology, y.Subtopology))
		})
	}
	a.active(all)
	for _, t := range stateful {
		for range standbys {
			a.standby(t)
		}
	}
	result := make(map[string]*Tasks, len(a.slots))
	for _, s := range a.slots {
		result[s.id] = &s.tasks
	}
	return result
}

// assignment is an Assign in progress.
type assignment struct {
	slots idlest
	owner map[Task]*slot     // who runs the task now
	state map[Task][]replica // who else has state of the task; the best copy first
	holds map[Task][]*process
	tags  []string
}

// slot is a member with the tasks that it gets.
type slot struct {
	id      string
	process *process
	count   int
	tasks   Tasks
	was     load // when idlest was last put in order
}

// load orders members: the one with fewer tasks first, and of two with as many the one whose
// process has fewer tasks for each member.
type load struct {
	count   int
	process float64
}

func (s *slot) load() load {
	return load{s.count, float64(s.process.count) / float64(s.process.members)}
}

func (l load) compare(o load) int {
	return cmp.Or(cmp.Compare(l.count, o.count), cmp.Compare(l.process, o.process))
}

// idlest is a heap of members by their load. Loads only grow, so it is enough to put a
// member in its place once it has come to the top.
type idlest []*slot

func (h idlest) Len() int { return len(h) }
func (h idlest) Less(i, j int) bool {
	return cmp.Or(h[i].was.compare(h[j].was), cmp.Compare(h[i].id, h[j].id)) < 0
}
func (h idlest) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *idlest) Push(s any)   { *h = append(*h, s.(*slot)) }
func (h *idlest) Pop() any {
	s := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return s
}

// first returns the member with the smallest load that suits, or nil.
func (h *idlest) first(suits func(*slot) bool) *slot {
	var others []*slot
	var found *slot
	for found == nil && len(*h) > 0 {
		s := (*h)[0]
		if now := s.load(); now != s.was {
			s.was = now
			heap.Fix(h, 0)
		} else if suits(s) {
			found = s
		} else {
			others = append(others, heap.Pop(h).(*slot))
		}
	}
	for _, s := range others {
		heap.Push(h, s)
	}
	return found
}

// process is a client with several members.
type process struct {
	members, count int
	tags           map[string]string
}

// replica is a copy of a task's state.
type replica struct {
	at     *slot
	kept   bool // the member has the task as a standby or to warm up, so the copy is maintained
	offset int64
}

func newAssignment(members []Member, tags []string) *assignment {
	a := &assignment{owner: make(map[Task]*slot), state: make(map[Task][]replica), holds: make(map[Task][]*process), tags: tags}
	processes := make(map[string]*process)
	byID := slices.SortedStableFunc(slices.Values(members), func(x, y Member) int { return cmp.Compare(x.ID, y.ID) })
	for i := range byID {
		m := &byID[i]
		p := processes[m.Process]
		if p == nil {
			p = &process{tags: m.Tags}
			processes[m.Process] = p
		}
		p.members++
		s := &slot{id: m.ID, process: p}
		a.slots = append(a.slots, s)
		for t := range m.Current[Active] {
			a.owner[t] = s
		}
		copies := make(map[Task]bool)
		for _, r := range []Role{Standby, Warmup} {
			for t := range m.Current[r] {
				copies[t] = true
			}
		}
		for t := range m.Offsets {
			if !copies[t] {
				copies[t] = false // a copy that is left over
			}
		}
		for t, kept := range copies {
			a.state[t] = append(a.state[t], replica{s, kept, m.Offsets[t]})
		}
	}
	for _, replicas := range a.state {
		slices.SortStableFunc(replicas, func(x, y replica) int {
			if x.kept != y.kept {
				return cmp.Compare(btoi(y.kept), btoi(x.kept))
			}
			return cmp.Compare(y.offset, x.offset)
		})
	}
	return a
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

func (a *assignment) give(s *slot, r Role, t Task) {
	s.tasks.Add(r, t, 0)
	s.count++
	s.process.count++
	a.holds[t] = append(a.holds[t], s.process)
}

// active distributes the active tasks: first to the members that run them, then to those
// that have their state, then to those with the fewest tasks.
func (a *assignment) active(tasks []Task) {
	each, more := len(tasks)/len(a.slots), len(tasks)%len(a.slots) // `more` members get one more
	room := func(s *slot) bool { return s.count < each || s.count == each && more > 0 }
	give := func(s *slot, t Task) {
		if s.count == each {
			more--
		}
		a.give(s, Active, t)
	}
	rest := slices.DeleteFunc(tasks, func(t Task) bool {
		s := a.owner[t]
		if s == nil || !room(s) {
			return false
		}
		give(s, t)
		return true
	})
	rest = slices.DeleteFunc(rest, func(t Task) bool {
		for _, r := range a.state[t] {
			if room(r.at) {
				give(r.at, t)
				return true
			}
		}
		return false
	})
	for _, t := range rest {
		give(a.slots.first(func(*slot) bool { return true }), t)
	}
}

// standby places one more copy of a task, unless every process has one. A copy stays where
// it is unless that member has two tasks more than another one that could have the copy.
func (a *assignment) standby(t Task) {
	free := func(s *slot) bool { return !slices.Contains(a.holds[t], s.process) }
	best, shared := a.slots.first(free), 0
	if len(a.tags) > 0 && best != nil {
		shared = a.shared(t, best.process)
		for _, s := range a.slots {
			if n := a.shared(t, s.process); free(s) && cmp.Or(cmp.Compare(n, shared), s.load().compare(best.load()), cmp.Compare(s.id, best.id)) < 0 {
				best, shared = s, n
			}
		}
	}
	if best == nil {
		return
	}
	stays := func(s *slot) bool {
		return s != nil && s.count <= best.count+1 && free(s) && a.shared(t, s.process) == shared
	}
	if s := a.owner[t]; stays(s) { // it has just lost the task, so its state is complete
		a.give(s, Standby, t)
		return
	}
	var found *replica
	for i := range a.state[t] {
		r := &a.state[t][i]
		if stays(r.at) && (found == nil || r.kept == found.kept && r.at.count < found.at.count) {
			found = r
		}
	}
	if found != nil {
		best = found.at
	}
	a.give(best, Standby, t)
}

// shared returns for how many tags a process has the same value as another one that has
// the task.
func (a *assignment) shared(t Task, p *process) int {
	n := 0
	for _, tag := range a.tags {
		if slices.ContainsFunc(a.holds[t], func(o *process) bool { return o.tags[tag] == p.tags[tag] }) {
			n++
		}
	}
	return n
}
