package streams

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// TestAssignKeepsItsPromises changes a group at random, and checks every assignment.
func TestAssignKeepsItsPromises(t *testing.T) {
	for seed := range uint64(400) {
		r := rand.New(rand.NewPCG(seed, 1))
		var members []Member
		var subs []Subtopology
		for i := range 1 + r.IntN(5) {
			s := Subtopology{ID: fmt.Sprint(i), Tasks: int32(1 + r.IntN(12))}
			if r.IntN(2) == 0 {
				s.Changelogs = []Topic{{Name: "state"}}
			}
			subs = append(subs, s)
		}
		standbys, joined := r.IntN(3), 0
		for step := range 12 {
			switch {
			case len(members) < 2 || r.IntN(3) > 0:
				joined++
				members = append(members, Member{ID: fmt.Sprintf("m%02d", joined), Process: fmt.Sprint("p", r.IntN(5))})
			default:
				i := r.IntN(len(members))
				members = append(members[:i], members[i+1:]...)
			}
			next := Assign(members, subs, standbys, nil)
			if err := check(members, subs, standbys, next); err != nil {
				t.Fatalf("seed %d, step %d: %v", seed, step, err)
			}
			for i := range members {
				members[i].Current = *next[members[i].ID]
			}
			again := Assign(members, subs, standbys, nil)
			for i := range members {
				if id := members[i].ID; !again[id].Same(next[id]) {
					t.Fatalf("seed %d, step %d: nothing has changed, but %s has %v instead of %v", seed, step, id, again[id], next[id])
				}
			}
		}
	}
}

func check(members []Member, subs []Subtopology, standbys int, got map[string]*Tasks) error {
	if len(got) != len(members) {
		return fmt.Errorf("%d assignments for %d members", len(got), len(members))
	}
	total, processes := 0, make(map[string]bool)
	for i := range members {
		processes[members[i].Process] = true
	}
	for i := range subs {
		total += int(subs[i].Tasks)
		for p := range subs[i].Tasks {
			task, active, copies, at := Task{subs[i].ID, p}, 0, 0, make(map[string]bool)
			for j := range members {
				m := got[members[j].ID]
				if !m[Active].Has(task) && !m[Standby].Has(task) {
					continue
				}
				if at[members[j].Process] {
					return fmt.Errorf("process %s has task %v twice", members[j].Process, task)
				}
				at[members[j].Process] = true
				if m[Active].Has(task) {
					active++
				} else {
					copies++
				}
			}
			want := 0
			if subs[i].Stateful() {
				want = min(standbys, len(processes)-1)
			}
			if active != 1 || copies != want {
				return fmt.Errorf("task %v is active %d times with %d copies instead of %d", task, active, copies, want)
			}
		}
	}
	each, more, kept, most := total/len(members), total%len(members), 0, 0
	for i := range members {
		m := got[members[i].ID]
		if n := len(m[Active]); n != each && n != each+1 {
			return fmt.Errorf("%s has %d of %d active tasks in a group of %d", members[i].ID, n, total, len(members))
		}
		had := members[i].Current[Active]
		for task := range had {
			if m[Active].Has(task) {
				kept++
			}
		}
		if most += min(len(had), each); len(had) > each && more > 0 {
			most, more = most+1, more-1
		}
	}
	if kept != most {
		return fmt.Errorf("only %d active tasks stay where they are; %d could", kept, most)
	}
	return nil
}

func TestTheMemberWithTheStateGetsTheTask(t *testing.T) {
	subs := []Subtopology{{ID: "0", Tasks: 2, Changelogs: []Topic{{Name: "state"}}}}
	zero, one := Task{"0", 0}, Task{"0", 1}
	members := []Member{
		{ID: "a", Process: "a"},
		{ID: "b", Process: "b", Offsets: map[Task]int64{zero: 10, one: 10}},
		{ID: "c", Process: "c", Offsets: map[Task]int64{one: 20}},
	}
	got := Assign(members, subs, 0, nil)
	if !got["b"][Active].Has(zero) || !got["c"][Active].Has(one) {
		t.Errorf("the tasks went to others: a %v, b %v, c %v", got["a"], got["b"], got["c"])
	}
	// A standby of the lost member is better than state that is left over.
	members[0].Current.Add(Standby, zero, 0)
	if got = Assign(members, subs, 0, nil); !got["a"][Active].Has(zero) {
		t.Errorf("the standby did not take over: a %v, b %v, c %v", got["a"], got["b"], got["c"])
	}
}

func TestStandbysAreSpreadOverZones(t *testing.T) {
	subs := []Subtopology{{ID: "0", Tasks: 6, Changelogs: []Topic{{Name: "state"}}}}
	var members []Member
	zone := make(map[string]string)
	for i := range 6 {
		id := fmt.Sprint("m", i)
		zone[id] = fmt.Sprint("z", i%3)
		members = append(members, Member{ID: id, Process: id, Tags: map[string]string{"zone": zone[id]}})
	}
	got := Assign(members, subs, 2, []string{"zone"})
	for p := range int32(6) {
		zones := make(map[string]bool)
		for id, tasks := range got {
			if tasks[Active].Has(Task{"0", p}) || tasks[Standby].Has(Task{"0", p}) {
				zones[zone[id]] = true
			}
		}
		if len(zones) != 3 {
			t.Errorf("task %d is only in the zones %v", p, zones)
		}
	}
}

func BenchmarkAssign(b *testing.B) {
	subs := []Subtopology{{ID: "0", Tasks: 10_000, Changelogs: []Topic{{Name: "state"}}}}
	members := make([]Member, 1000)
	for i := range members {
		members[i] = Member{ID: fmt.Sprint(i), Process: fmt.Sprint(i / 4)}
	}
	for b.Loop() {
		Assign(members, subs, 1, nil)
	}
}
