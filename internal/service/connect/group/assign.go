package group

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/service/connect/store"
)

// report is what a member tells the leader when it joins.
type report struct {
	// Generation is the generation of Plan, or 0 for a member that has had none.
	Generation int32 `json:"generation"`
	// Running are the jobs that the member runs or may be about to run.
	Running []store.Job `json:"running"`
	// Plan is the last plan that the member received, with the delay that remains. A new leader continues from it.
	Plan plan `json:"plan"`
	// Topics are for klamm cluster health, which reads the members' reports and the plan.
	Topics Topics `json:"topics,omitzero"`
}

// plan is what the leader sends to every member.
type plan struct {
	Slots []slot `json:"slots"`
	// DelayMillis is how long tasks without an owner still wait for their worker to return.
	DelayMillis int64 `json:"delay_ms"`
}

// slot says where a job runs.
type slot struct {
	Job store.Job `json:"job"`
	// Owner is the id of a member, or "" while the job waits for its worker to return.
	Owner string `json:"owner"`
	// From is a member that must stop the job first. Owner starts it in the next generation.
	From string `json:"from,omitempty"`
}

// assign plans a generation. A job stays where it runs unless the load is uneven, and then it moves in two steps, so that it never
// runs twice. The tasks of a member that has left wait for maxDelay, or until a new member joins. Connectors hold no state, so they
// move at once.
func assign(jobs []store.Job, reports map[string]report, maxDelay time.Duration) plan {
	members := slices.Sorted(maps.Keys(reports))
	// Where two members claim a job, the later generation comes last and wins.
	slices.SortStableFunc(members, func(a, b string) int { return cmp.Compare(reports[a].Generation, reports[b].Generation) })
	running := map[store.Job]string{}
	for _, member := range members {
		for _, job := range reports[member].Running {
			running[job] = member
		}
	}
	last := reports[members[len(members)-1]].Plan
	planned := map[store.Job]string{}
	for _, s := range last.Slots {
		planned[s.Job] = s.Owner
	}
	delay := maxDelay.Milliseconds()
	if slices.ContainsFunc(last.Slots, func(s slot) bool { return s.Owner == "" }) {
		delay = last.DelayMillis
	}
	if reports[members[0]].Generation == 0 {
		delay = 0
	}

	var p plan
	var connectors, tasks []slot
	for _, job := range slices.SortedStableFunc(slices.Values(jobs), store.Job.Compare) {
		previous, known := planned[job]
		s := slot{Job: job, Owner: running[job]}
		if _, present := reports[previous]; s.Owner == "" && present {
			s.Owner = previous
		}
		switch {
		case !job.IsTask():
			connectors = append(connectors, s)
		case s.Owner == "" && known && delay > 0:
			p.Slots, p.DelayMillis = append(p.Slots, s), delay
		default:
			tasks = append(tasks, s)
		}
	}
	for _, slots := range [][]slot{connectors, tasks} {
		loads := place(slots, members)
		if p.DelayMillis == 0 {
			balance(slots, members, loads)
		}
		for _, s := range slots {
			if running[s.Job] != s.Owner {
				s.From = running[s.Job]
			}
			p.Slots = append(p.Slots, s)
		}
	}
	return p
}

// place gives each slot without an owner to the member with the fewest, and returns how many each has.
func place(slots []slot, members []string) map[string]int {
	loads := map[string]int{}
	for _, s := range slots {
		loads[s.Owner]++
	}
	for i := range slots {
		if slots[i].Owner == "" {
			slots[i].Owner = slices.MinFunc(members, byLoad(loads))
			loads[slots[i].Owner]++
		}
	}
	return loads
}

// balance moves as few slots as it takes for the loads to differ by one at most.
func balance(slots []slot, members []string, loads map[string]int) {
	for {
		least, most := slices.MinFunc(members, byLoad(loads)), slices.MaxFunc(members, byLoad(loads))
		if loads[most]-loads[least] <= 1 {
			return
		}
		slots[slices.IndexFunc(slots, func(s slot) bool { return s.Owner == most })].Owner = least
		loads[most]--
		loads[least]++
	}
}

func byLoad(loads map[string]int) func(a, b string) int {
	return func(a, b string) int { return cmp.Compare(loads[a], loads[b]) }
}
