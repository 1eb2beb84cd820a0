package group

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klamm/klamm/streams/internal/task"
)

// Members come and go. After each change, two rounds must give every task to one member, evenly, and never to two at once.
func TestAssignmentsAreExclusiveEvenAndSettle(t *testing.T) {
	hasState := func(id task.ID) bool { return id.Subtopology == 1 }
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var tasks []task.ID
		for p := range rng.Int32N(9) + 1 {
			tasks = append(tasks, task.ID{Subtopology: 0, Partition: p}, task.ID{Subtopology: 1, Partition: p})
		}
		var members []subscription
		round := func() (moved bool) {
			assignments := assign(members, tasks, hasState, 1)
			for i, a := range assignments {
				for j, other := range members {
					if i != j && slices.ContainsFunc(a.Active, func(id task.ID) bool { return slices.Contains(other.Claimed, id) }) {
						t.Fatalf("seed %d: member %d gets %v while member %d has %v", seed, i, a.Active, j, other.Claimed)
					}
				}
			}
			for i, a := range assignments {
				moved = moved || !slices.Equal(a.Active, members[i].Claimed)
				members[i].Claimed, members[i].Standby = a.Active, a.Standby
			}
			return moved
		}
		for range 10 {
			if len(members) > 1 && rng.IntN(3) == 0 {
				members = slices.Delete(members, 0, 1)
			} else {
				members = append(members, subscription{Process: fmt.Sprint(rng.IntN(4))})
			}
			round()
			round()
			if round() {
				t.Fatalf("seed %d: tasks still move in the third round", seed)
			}
			var all []task.ID
			for _, m := range members {
				all = append(all, m.Claimed...)
				if share := len(tasks) / len(members); len(m.Claimed) < share || len(m.Claimed) > share+1 {
					t.Fatalf("seed %d: one of %d members has %d of %d tasks", seed, len(members), len(m.Claimed), len(tasks))
				}
				for _, id := range m.Standby {
					if !hasState(id) || slices.ContainsFunc(members, func(o subscription) bool {
						return o.Process == m.Process && slices.Contains(o.Claimed, id)
					}) {
						t.Fatalf("seed %d: the standby of %v is useless", seed, id)
					}
				}
			}
			if slices.SortFunc(all, task.ID.Compare); len(slices.Compact(all)) != len(tasks) {
				t.Fatalf("seed %d: the members have %v of %v", seed, all, tasks)
			}
		}
	}
}

func TestAStandbyTakesOver(t *testing.T) {
	tasks := []task.ID{{Partition: 0}, {Partition: 1}, {Partition: 2}}
	members := []subscription{{Process: "a", Claimed: tasks[:1]}, {Process: "b", Claimed: tasks[1:2], Standby: tasks[2:]}}
	if got := assign(members, tasks, func(task.ID) bool { return true }, 1); !slices.Equal(got[1].Active, tasks[1:]) {
		t.Errorf("%+v", got)
	}
}
