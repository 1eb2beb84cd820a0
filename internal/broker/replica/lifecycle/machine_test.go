package lifecycle

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/broker/isr"
)

// election is the decision that the tests pass with Elect.
var election = isr.Partition{Leader: 1, LeaderEpoch: 7}

// try applies an event as a partition does.
func try(m *Machine, e Event) bool {
	if _, ok := m.state.after(e); ok && e == Elect {
		m.Elect(election)
		return true
	}
	if _, ok := m.state.after(e); ok && e == Resume {
		m.Resume()
		return true
	}
	return m.Try(e)
}

// reachable returns a machine in each state, which has got there by events.
func reachable(t *testing.T) map[State]Machine {
	found := map[State]Machine{Opening: {}}
	for queue := []Machine{{}}; len(queue) > 0; queue = queue[1:] {
		for e := range numEvents {
			m := queue[0]
			try(&m, e)

			if _, known := found[m.State()]; !known {
				found[m.State()] = m
				queue = append(queue, m)
			}
		}
	}

	if len(found) != int(numStates) {
		t.Fatalf("%d of %d states can be reached", len(found), numStates)
	}
	return found
}

// documented returns the table in the design: the next state by state and event.
func documented(t *testing.T) map[[2]string]string {
	page, err := os.ReadFile("../DESIGN.md")
	if err != nil {
		t.Fatal(err)
	}

	row := regexp.MustCompile("(?m)^\\| `(\\w+)` \\|.*\\| (.*→.*) \\|$")
	arrow := regexp.MustCompile(`(\w+) → (\w+)`)

	table := map[[2]string]string{}
	for _, r := range row.FindAllStringSubmatch(string(page), -1) {
		table[[2]string{r[1], "Close"}] = "Closed"
		for _, a := range arrow.FindAllStringSubmatch(r[2], -1) {
			table[[2]string{r[1], a[1]}] = a[2]
		}
	}
	return table
}

func TestEveryEventDoesInEveryStateWhatTheDesignSays(t *testing.T) {
	table := documented(t)

	for from, start := range reachable(t) {
		for e := range numEvents {
			key := [2]string{from.String(), e.String()}
			want, allowed := table[key]
			delete(table, key)

			m := start
			switch ok := try(&m, e); {
			case ok != allowed:
				t.Errorf("%s in %s: allowed is %v, want %v", e, from, ok, allowed)
			case ok && m.State().String() != want:
				t.Errorf("%s in %s leads to %s, want %s", e, from, m.State(), want)
			case !ok && m != start:
				t.Errorf("%s in %s was refused, but has changed the machine", e, from)
			}
		}
	}

	for key := range table {
		t.Errorf("the design has %s in %s, which does not exist", key[1], key[0])
	}
}

func TestTheLogHasOneWriterAtATime(t *testing.T) {
	for s := range numStates {
		writers := 0
		for _, writes := range []bool{s.Follows(), s.Accepts(), s.Fills(), s.Busy()} {
			if writes {
				writers++
			}
		}

		want := 1
		if s == Opening || s == Unsettled || s == Closed {
			want = 0
		}
		if writers != want {
			t.Errorf("the log has %d writers in %s, want %d", writers, s, want)
		}
	}
}

func TestOnlyThawLetsAFrozenLeaderCommit(t *testing.T) {
	all := reachable(t)

	for _, from := range []State{Frozen, SkippingFrozen} {
		for e := range numEvents {
			m := all[from]
			try(&m, e)

			if m.State().Commits() != (e == Thaw) {
				t.Errorf("%s in %s leads to %s", e, from, m.State())
			}
		}
	}
}

func TestOnlyTheMetadataEndsARestore(t *testing.T) {
	for from, start := range reachable(t) {
		for e := range numEvents {
			m := start
			try(&m, e)

			want := from.Restoring() && e != Restored && e != Close || e == Restore && from != Opening && from != Closed
			if m.State().Restoring() != want {
				t.Errorf("%s in %s leads to %s", e, from, m.State())
			}
		}
	}
}

func TestABusyReplicaAppliesTheLatestDecisionWhenItResumes(t *testing.T) {
	for from, m := range reachable(t) {
		first, second := m.Admit(isr.Partition{LeaderEpoch: 8}), m.Admit(isr.Partition{LeaderEpoch: 9})
		if want := !from.Busy() && from != Closed; first != want || second != want {
			t.Errorf("%s admits decisions: %v and %v, want %v", from, first, second, want)
		}
		if !from.Busy() {
			continue
		}

		closed := m
		closed.Apply(Close)
		if d := closed.Resume(); d != nil {
			t.Errorf("closed in %s, it resumes with %+v", from, d)
		}

		if d := m.Resume(); d == nil || d.LeaderEpoch != 9 || m.postponed != nil {
			t.Errorf("%s resumes with %+v, and keeps %+v", from, d, m.postponed)
		}
	}
}

func TestOnlySettleRepeatsTheElection(t *testing.T) {
	all := reachable(t)

	m := all[Unsettled]
	m.Apply(Settle)
	if d := m.Resume(); d == nil || d.LeaderEpoch != election.LeaderEpoch {
		t.Errorf("a settled replica resumes with %+v", d)
	}

	m = all[FillingElected]
	m.Apply(Empty)
	m.Apply(Restored)
	if d := m.Resume(); d != nil {
		t.Errorf("a replica whose log was just emptied resumes with %+v", d)
	}
}

func TestAnElectedReplicaKnowsItsEpoch(t *testing.T) {
	for s, m := range reachable(t) {
		want := slices.Contains([]State{Unsettled, FillingElected, EmptyingElected}, s)

		if epoch, ok := m.ElectedIn(); ok != want || ok && epoch != election.LeaderEpoch {
			t.Errorf("%s: elected in epoch %d, %v", s, epoch, ok)
		}
	}
}

func TestApplyPanicsIfTheStateRefuses(t *testing.T) {
	defer func() {
		if got := recover(); got != "lifecycle: event Lead in state Opening" {
			t.Errorf("got %v", got)
		}
	}()
	new(Machine).Apply(Lead)
}
