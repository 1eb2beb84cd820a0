package oracle

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/streams"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // there is little memory to collect, and a lot of time to save
	installStateDisk()
	m.Run()
}

// play runs a scenario in a bubble, and returns its outcome and its journal.
func play(t *testing.T, s *scenario) (outcome string, journal fmt.Stringer, err error) {
	// A goroutine that spins or waits for a mutex stops the virtual clock.
	const realTimeout = 2 * time.Minute
	watchdog := time.AfterFunc(realTimeout, func() {
		debug.SetTraceback("all")
		panic(fmt.Sprintf("seed %d has not ended after %s of real time: %s", s.seed, realTimeout, s))
	})
	defer watchdog.Stop()

	dir := t.TempDir()
	synctest.Test(t, func(*testing.T) {
		r := newRun(s, dir)
		journal = r.journal
		outcome, err = r.play()
	})
	return outcome, journal, err
}

// check fails the test if a scenario breaks the invariant. replay is the command that runs it again.
func check(t *testing.T, s *scenario, replay string) (journal fmt.Stringer) {
	t.Logf("seed %d: %s", s.seed, s)
	outcome, journal, err := play(t, s)
	if err == nil {
		t.Logf("seed %d: %.300s", s.seed, outcome)
		return journal
	}

	path := filepath.Join(os.TempDir(), fmt.Sprintf("klamm-oracle-%d.log", s.seed))
	if err := os.WriteFile(path, fmt.Appendln(nil, s, "\n", journal), 0o644); err != nil {
		t.Error(err)
	}
	t.Errorf("seed %d: %v\nthe journal is in %s; replay it with: %s", s.seed, err, path, replay)
	return journal
}

// fixedScenario returns the first disturbed scenario of a hazard that has an instant network. Without the build tag synctests,
// the client's mutexes would stop the virtual clock while a packet is under way.
func fixedScenario(h hazard) *scenario {
	for seed := uint64(1); ; seed++ {
		if s := h.newScenario(seed); s.instant && len(s.rounds[0]) > 0 {
			return s
		}
	}
}

func withShape(shape func(*generator)) hazard {
	return hazard{name: "none", shapes: []func(*generator){shape}}
}

func named(name string) hazard {
	all := hazards()
	return all[slices.IndexFunc(all, func(h hazard) bool { return h.name == name })]
}

func TestFixedScenarios(t *testing.T) {
	timedBehindRepartition := func(p *program) bool { return p.timed && p.repartitioned && p.partitions > 2 && len(p.steps) > 2 }

	for name, h := range map[string]hazard{
		"windows":              withShape(tumblingTopology),
		"repartitionedWindows": {name: "none", shapes: []func(*generator){anyTopology}, fits: timedBehindRepartition},
		"chainedQueries":       {name: "none", shapes: []func(*generator){anyQueries}, fits: timedBehindRepartition},
		"foreignKeys":          named("foreignKeys"),
		"lostChangelog":        named("deleteChangelog"),
		"fullDisk":             named("fillState"),
		"query":                withShape(statelessQuery),
		"topRows":              withShape(topQuery),
		"topOfWindows":         withShape(topOfWindowQuery),
		"topOfGroups":          withShape(topOfGroupsQuery),
		"avroAndOutliers":      withShape(inAvro(correctedQuery)),
		"pushInATimeZone":      withShape(pushed(zonedQuery)),
		"joinsInSQL":           withShape(asOfQueries),
		"pushWithATable":       withShape(pushed(singleJoinQuery)),
		"globalTable":          named("addGlobalPartitions"),
		"snapshot":             withShape(snapshotTopology),
		"atLeastOnce":          withoutTransactions(),
		"lostInput":            named("deleteInput"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(t, fixedScenario(h), "go test ./internal/testing/sim/oracle -run "+t.Name())
		})
	}
}

func TestASilentlyWrongProgramFails(t *testing.T) {
	t.Parallel()
	s := fixedScenario(withShape(copyingTopology))
	s.topology = func(b *streams.Builder) {
		streams.From[string, row](b, events).Filter(func(_ string, r row) bool { return r.Total != 7 }).To(output)
	}

	_, _, err := play(t, s)
	if err == nil || !regexp.MustCompile(`^wrong: 1 of .* total=7"\], and 0 are extra`).MatchString(err.Error()) {
		t.Errorf("got %v", err)
	}
}

func TestAStopWithoutTheCauseFails(t *testing.T) {
	t.Parallel()
	s := fixedScenario(withShape(copyingTopology))
	s.hazard.cause = stopOrWarn("changelog")
	s.topology = func(b *streams.Builder) { streams.From[string, row](b, events).To("elsewhere") }

	_, _, err := play(t, s)
	if err == nil || !regexp.MustCompile(`^stopped without a cause: .*elsewhere`).MatchString(err.Error()) {
		t.Errorf("got %v", err)
	}
}

func TestOnlyTheCauseExcusesADifference(t *testing.T) {
	d := compare(result{"a": 1, "odd": 1}, result{"a": 1, "odd": 2})
	for name, c := range map[string]struct {
		cause   *cause
		notice  notice
		excused bool
	}{
		"no hazard":                   {nil, notice{warned, "late"}, false},
		"a warning with the cause":    {warnAbout("odd", "late"), notice{warned, "late"}, true},
		"another warning":             {warnAbout("odd", "late"), notice{warned, "slow"}, false},
		"other rows":                  {warnAbout("a", "late"), notice{warned, "late"}, false},
		"a failure that is no remedy": {warnAbout("odd", "late"), notice{failed, "late"}, false},
		"a stop with the cause":       {stopOrWarn("deleted"), notice{stopped, "deleted"}, true},
		"the promise of a recovery":   {stopOrWarn("deleted"), notice{restarted, "deleted"}, false},
	} {
		if excused := c.cause.excuse(d, []notice{c.notice}) != nil; excused != c.excused {
			t.Errorf("%s: excused is %t", name, excused)
		}
	}
}

func TestAtLeastOnceExcusesOnlyRepeats(t *testing.T) {
	const wanted = "a n=2 total=5"
	for name, c := range map[string]struct {
		got         result
		sums, equal bool
	}{
		"a repeated row":   {got: result{wanted: 2}, equal: true},
		"a larger sum":     {got: result{"a n=3 total=7": 1}, sums: true, equal: true},
		"a changed row":    {got: result{"a n=3 total=7": 1}},
		"a smaller sum":    {got: result{"a n=1 total=2": 1}, sums: true},
		"a row that stays": {got: result{wanted: 1, "b n=3 total=7": 1}, sums: true},
	} {
		p := &program{want: result{wanted: 1}, sums: c.sums}
		if d := compare(p.withoutRepeats(c.got), p.want); d.none() != c.equal {
			t.Errorf("%s: %s", name, d)
		}
	}
}
