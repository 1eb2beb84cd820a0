package java

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/service/connect/store"
)

// search drives an isolation with JVMs that end whenever ends says so.
type search struct {
	isolation
	copies  store.Snapshot
	crashes int
}

func newSearch(connectors int) *search {
	s := &search{copies: store.Snapshot{}}
	for i := range connectors {
		name := fmt.Sprint("c", i)
		s.copies[name] = store.Connector{Name: name, Target: store.Started, Runtime: store.Runtime{Name: store.RuntimeJava}}
	}

	return s
}

func (s *search) crash(ran []string, hint string) {
	c := crash{ran: map[string]bool{}, hint: hint, probation: time.Second}
	for _, name := range ran {
		c.ran[name] = true
	}

	s.isolation = s.afterCrash(c, s.copies)
	s.crashes++
}

// settle runs until the JVM is calm and all is forgotten, and returns the guilty connectors.
func (s *search) settle(t *testing.T, ends func(running []string) (hint string, ends bool)) []string {
	t.Helper()

	for range 200 {
		running := s.running(s.copies)
		if hint, ends := ends(running); ends {
			s.crash(running, hint)
			continue
		}

		s.isolation = s.afterCalm(calmTime, s.copies)
		if s.Crashes == 0 {
			if want := len(s.copies) - len(s.Guilty); len(s.running(s.copies)) != want {
				t.Fatalf("innocent connectors still wait: %+v", s.isolation)
			}
			return slices.Sorted(maps.Keys(s.Guilty))
		}
	}

	t.Fatalf("the search does not end: %+v", s.isolation)
	return nil
}

func TestOnlyTheGuiltyAreConvictedWhateverTheHintsSay(t *testing.T) {
	for seed := range uint64(3000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		s := newSearch(1 + rng.IntN(16))
		guilty := s.running(s.copies)
		rng.Shuffle(len(guilty), func(i, j int) { guilty[i], guilty[j] = guilty[j], guilty[i] })
		guilty = slices.Sorted(slices.Values(guilty[:min(len(guilty), 1+rng.IntN(3))]))

		hints := []string{"right", "none", "any"}[rng.IntN(3)]
		got := s.settle(t, func(running []string) (string, bool) {
			culprits := without(running, without(running, guilty...)...)
			if len(culprits) == 0 {
				return "", false
			}

			hint := map[string]string{"right": culprits[rng.IntN(len(culprits))], "any": running[rng.IntN(len(running))]}
			return hint[hints], true
		})

		limit := 1 + len(guilty)*map[string]int{"right": 2, "none": 5, "any": 8}[hints]
		if !slices.Equal(got, guilty) || s.crashes > limit {
			t.Fatalf("seed %d, hints %s: convicted %v after %d crashes, want %v within %d", seed, hints, got, s.crashes, guilty, limit)
		}
	}
}

func TestAConnectorThatPassesOneTrialByLuckIsStillFound(t *testing.T) {
	s := newSearch(2)
	isLucky := true
	got := s.settle(t, func(running []string) (string, bool) {
		if isLucky && slices.Equal(running, []string{"c0"}) {
			isLucky = false
			return "", false
		}
		return "c0", slices.Contains(running, "c0")
	})

	if !slices.Equal(got, []string{"c0"}) {
		t.Errorf("convicted %v", got)
	}
}

func TestTwoAccidentsConvictNobody(t *testing.T) {
	for connectors := 1; connectors < 6; connectors++ {
		s := newSearch(connectors)
		for range 3 {
			s.crashes = 0
			if got := s.settle(t, func([]string) (string, bool) { return "c0", s.crashes < 2 }); len(got) > 0 {
				t.Errorf("of %d connectors, %v were convicted", connectors, got)
			}
		}
	}
}

func TestConnectorsThatFitOnlyApartLoseNoMoreThanTheyMust(t *testing.T) {
	s := newSearch(5)
	got := s.settle(t, func(running []string) (string, bool) { return running[s.crashes%len(running)], len(running) > 3 })
	if len(got) != 2 {
		t.Errorf("convicted %v, but three fit", got)
	}
}

func TestOnlyWhatRanInAJVMIsASuspect(t *testing.T) {
	s := newSearch(4)
	for range 3 {
		s.crash(nil, "")
	}
	if s.Step != 0 {
		t.Fatalf("a JVM without jobs has led to %+v", s.isolation)
	}

	for range 3 {
		s.crash([]string{"c2"}, "")
	}
	if got := s.running(s.copies); !slices.Equal(got, []string{"c0", "c1", "c3"}) {
		t.Errorf("%v run", got)
	}
}

func TestAReleasedConnectorCostsOneMoreCrash(t *testing.T) {
	s := newSearch(8)
	ends := func(running []string) (string, bool) { return "", slices.Contains(running, "c5") }
	s.settle(t, ends)

	same := s.copies["c5"]
	if next := s.afterChange("c5", same, s.copies); !next.holds("c5") {
		t.Error("it was released without a change")
	}

	changed, paused := same, same
	changed.Config = map[string]string{"batch.size": "1"}
	paused.Target = store.Paused

	for _, wanted := range []store.Connector{changed, paused, {}} {
		s.isolation = s.afterChange("c5", wanted, s.copies)
		s.crashes = 0
		if got := s.settle(t, ends); !slices.Equal(got, []string{"c5"}) || s.crashes != 1 {
			t.Errorf("convicted %v after %d crashes", got, s.crashes)
		}
	}
}

func TestAProbationCountsOnlyWhileTheSuspectsRun(t *testing.T) {
	trial := isolation{Step: 1, Probation: time.Minute}
	before := view{isolation: trial, members: map[string]bool{"a": true}, read: time.Unix(1000, 0), calmSince: time.Unix(990, 0)}

	for name, test := range map[string]struct {
		change func(*view)
		counts bool
	}{
		"nothing changes":       {func(*view) {}, true},
		"a task is starting":    {func(v *view) { v.waiting = map[string]time.Time{"c": v.read} }, false},
		"a task never comes":    {func(v *view) { v.waiting = map[string]time.Time{"c": v.read.Add(-stallTime)} }, true},
		"the JVM is replaced":   {func(v *view) { v.members = map[string]bool{"b": true} }, false},
		"the search goes ahead": {func(v *view) { v.isolation.Step++ }, false},
	} {
		v := view{isolation: trial, members: before.members, read: time.Unix(1001, 0)}
		test.change(&v)
		v.noteTrial(before)

		if counts := v.calmSince.Equal(before.calmSince); counts != test.counts {
			t.Errorf("%s: the probation counts since %s", name, v.calmSince)
		}
	}
}
