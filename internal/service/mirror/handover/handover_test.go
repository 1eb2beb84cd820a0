package handover

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/client/mirrors"
)

// modelTopic has one partition in each cluster. The flags belong to the cluster that a step changes.
type modelTopic struct {
	original, copied, atCut int64
	transactional           bool

	locked, flagged, fenced bool
	// asideFrom is where its side topic begins, or -1.
	asideFrom            int64
	committed, groupsSet bool
}

// world carries actions out on a model, and fails the test if one comes too early.
type world struct {
	t       *testing.T
	standby bool
	records map[string]*mirrors.Topic
	topics  map[string]*modelTopic
	now     time.Time
	machine *Machine
	waiting map[string]string

	// fails says whether an action fails, and whether it takes effect all the same.
	fails       func() (failed, applied bool)
	refuses     string
	incarnation bool
}

var cutTime = time.Unix(1000, 0)

func newWorld(t *testing.T, standby bool, phase mirrors.Phase) *world {
	w := &world{t: t, standby: standby, now: cutTime.Add(time.Minute), machine: New("west", standby)}
	w.fails = func() (bool, bool) { return false, true }
	w.records = map[string]*mirrors.Topic{"input": {Phase: phase}, "results": {Phase: phase}}
	w.topics = map[string]*modelTopic{
		"input":   {original: 30, copied: 20, atCut: 10, locked: true, asideFrom: -1},
		"results": {original: 9, copied: 7, atCut: 4, transactional: true, locked: true, asideFrom: -1},
	}
	return w
}

func (w *world) failAtRandom(seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	w.fails = func() (bool, bool) {
		if random.IntN(8) > 0 {
			return false, true
		}

		if random.IntN(3) == 0 { // a crash
			w.machine = New("west", w.standby)
		}
		return true, random.IntN(2) == 0
	}
}

func (w *world) poll() {
	w.now = w.now.Add(time.Second)
	observed := map[string]Observation{}
	for name, m := range w.topics {
		exists := Presence{Exists: true}
		partition := Partition{End: m.original, Stable: m.original, Copied: m.copied}
		observed[name] = Observation{At: w.now, Original: exists, Copy: exists, Partitions: []Partition{partition}}
	}

	w.waiting = map[string]string{}
	for _, a := range w.machine.Attempts(w.records, observed) {
		for action, ok := a.Next(w.now); ok; action, ok = a.Next(w.now) {
			failed, applied := w.fails()
			if applied {
				w.apply(a, action)
			}
			if failed {
				a.Fail("no answer")
			}
		}
		maps.Copy(w.waiting, a.Waiting)
	}
}

// reach polls until all topics are in a phase.
func (w *world) reach(phase mirrors.Phase) {
	w.t.Helper()
	for range 10_000 {
		if w.poll(); w.records["input"].Phase == phase && w.records["results"].Phase == phase {
			return
		}
	}
	w.t.Fatalf("the topics are not %s: %v", phase, w.waiting)
}

func (w *world) begin(phase mirrors.Phase) {
	for _, record := range w.records {
		record.Phase = phase
	}
}

func (w *world) require(holds bool, rule string) {
	w.t.Helper()
	if !holds {
		w.t.Fatal(rule)
	}
}

func (w *world) apply(a *Attempt, action Action) {
	r := &a.Results
	if slices.Contains([]Verb{ReadBothEnds, ReadCopies, ReadFinalEnds}, action.Verb) {
		r.Ends, r.OriginalEnds = map[string][]int64{}, map[string][]int64{}
	}

	for _, name := range action.Topics {
		m, record := w.topics[name], w.records[name]
		id := partitionID(name, 0)
		end := &m.copied
		if a.ChangesSource() {
			end = &m.original
		}
		target, hasTarget := action.Offsets[id]

		switch action.Verb {
		case Store:
			w.require(action.Records[name].Round == 0 || m.locked, "an old original is locked before it becomes a copy")
			w.records[name] = action.Records[name]
		case Flag, Unflag:
			w.require(record.Flagged, "the record comes before the key, and goes after it")
			m.flagged = action.Verb == Flag
		case Lock:
			m.locked = true
		case Unlock:
			w.require(record.Cut != nil, "the cut is stored before a copy is writable")
			w.require(record.Cut.Rewind == nil || record.Cut.Rewind.Done, "the plan is done before a copy is writable")
			m.locked, m.flagged = false, false
		case ReadBothEnds:
			r.Ends[name], r.OriginalEnds[name] = []int64{m.copied}, []int64{m.original}
		case ReadCopies:
			r.Ends[name], r.OriginalEnds[name] = []int64{m.copied}, []int64{m.copied}
		case ReadCut:
			r.Cut = &Cut{CommonCut: mirrors.CommonCut{At: cutTime}, Topics: map[string]*mirrors.CutTopic{}}
			for name, m := range w.topics {
				r.Cut.Topics[name] = &mirrors.CutTopic{Ends: []int64{m.atCut}}
			}
		case Fence:
			w.require(m.locked, "only a mirror topic has an epoch")
			m.fenced = true
		case ReadFinalEnds:
			w.require(m.fenced, "the ends are read behind the fence")
			r.Ends[name] = []int64{*end}
		case FindTransactions:
			if m.transactional && target < *end {
				r.Transactional = Offsets{id: target}
			}
		case CheckTruncation:
			r.Refused = map[string]string{w.refuses: "it is compacted"}
		case SetAside:
			if hasTarget && m.asideFrom < 0 {
				w.require(action.SideTopics[name] != "" && target < *end, "records are set aside while they exist")
				m.asideFrom = target
			}
		case Truncate:
			if hasTarget {
				w.require(m.locked && m.asideFrom == target, "records are set aside before they are truncated")
				w.require(record.SideTopic != "" || record.Cut.Rewind.SideTopic != "", "the record names the side topic first")
				*end = target
			}
		case CommitDecided:
			w.require(!m.transactional || *end == m.atCut, "markers come after the truncation")
			m.committed = true
		case SetGroups:
			w.require(m.locked, "groups are set while nobody can run")
			m.groupsSet = true
		case BeginIncarnation:
			w.require(m.committed && m.groupsSet, "services start again at the cut")
			w.incarnation = true
		case ReadFeatures:
			r.KeepsOffsets = true
		}
	}
}

// turnToOldPrimary gives the model the flags of the old primary.
func (w *world) turnToOldPrimary() {
	for _, m := range w.topics {
		*m = modelTopic{original: m.original, copied: m.copied, asideFrom: -1}
	}
	w.begin(mirrors.Reversing)
}

func TestAFailoverAndTheWayBackEndTheSameWhateverFails(t *testing.T) {
	for seed := range uint64(300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWorld(t, true, mirrors.FailingOver)
			w.failAtRandom(seed)
			w.reach(mirrors.Promoted)

			input, results := w.topics["input"], w.topics["results"]
			w.require(input.copied == 20 && results.copied == 4, "only a topic with transactions returns to the cut")
			w.require(!input.locked && !results.locked && w.incarnation, "the copies are writable, in a new incarnation")

			removed := w.records["results"].Cut.Rewind.Removed
			w.require(slices.Equal(removed, []mirrors.Range{{From: 4, To: 7}}), "the record lists what was removed")

			w.turnToOldPrimary()
			w.reach(mirrors.Copying)
			w.require(input.original == 20 && results.original == 4, "the old originals end where their copies took over")
			w.require(w.records["input"].Reversed && w.records["input"].Round == 1, "the topics flow back")
		})
	}
}

func TestAPromotionAndItsReversalEndTheSameWhateverFails(t *testing.T) {
	for seed := range uint64(300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWorld(t, false, mirrors.Promoting)
			w.failAtRandom(seed)
			w.topics["input"].copied = 30

			for range 50 {
				w.poll()
			}
			w.require(w.topics["input"].locked, "a topic waits for the others of its command")

			w.topics["results"].copied = 9
			w.reach(mirrors.Promoted)
			w.require(!w.topics["input"].locked && !w.topics["input"].flagged, "the copy has no key left")

			w.turnToOldPrimary()
			w.reach(mirrors.Copying)
		})
	}
}

func TestAPromotionWaitsUntilTheOriginalIsIdle(t *testing.T) {
	w := newWorld(t, false, mirrors.Promoting)
	input := w.topics["input"]
	w.topics["results"].copied = 9

	for range 20 {
		input.original++
		input.copied = input.original
		w.poll()
	}
	w.require(w.waiting["input"] == "producers still write to the original", w.waiting["input"])
	w.require(w.waiting["results"] == "it is promoted together with topic input", w.waiting["results"])

	idleFrom := w.now
	w.reach(mirrors.Promoted)
	w.require(w.now.Sub(idleFrom) == minIdle, "it waits five seconds")
}

func TestACancelledPromotionRemovesItsKey(t *testing.T) {
	w := newWorld(t, false, mirrors.Promoting)
	w.poll()
	w.require(w.topics["input"].flagged, "a promotion flags its copies")

	w.begin(mirrors.Copying)
	w.poll()
	w.require(!w.topics["input"].flagged && !w.records["input"].Flagged && w.topics["input"].locked, "the copy is as before")
}

func TestAFailoverThatCannotTruncateOffersThePlainOne(t *testing.T) {
	w := newWorld(t, true, mirrors.FailingOver)
	w.refuses = "results"
	w.poll()
	w.require(strings.Contains(w.waiting["input"], "--plain") && w.records["results"].Cut == nil, w.waiting["input"])

	for _, record := range w.records {
		record.Plain = true
	}
	w.reach(mirrors.Promoted)
	w.require(w.topics["results"].copied == 7 && !w.incarnation, "a plain failover keeps everything")
}

func TestOneRefusedReversalHoldsUpNoOther(t *testing.T) {
	w := newWorld(t, true, mirrors.FailingOver)
	w.reach(mirrors.Promoted)
	w.turnToOldPrimary()
	w.refuses = "input"

	for range 5 {
		w.poll()
	}

	refused := w.records["input"]
	w.require(refused.Phase == mirrors.Promoted && strings.Contains(refused.Refusal.What, "it is compacted"), "it is taken back")
	w.require(w.topics["input"].locked && w.topics["input"].original == 30, "the old original stays whole and read-only")
	w.require(w.records["results"].Reversed, "the other topic flows back")
}

func TestAReversalRefusesNothingWhileAPartitionOfTheOldPrimaryIsSilent(t *testing.T) {
	cut := &mirrors.Cut{Original: []int64{10, 10}, Copy: []int64{10, 10}, Failover: true}
	topics := map[string]*mirrors.Topic{"orders": {Phase: mirrors.Reversing, Cut: cut}}
	exists := Presence{Exists: true}
	observed := Observation{Original: exists, Copy: exists, Partitions: []Partition{{End: 12, Stable: 12}, {End: -1, Stable: -1}}}

	attempt := New("old", true).Attempts(topics, map[string]Observation{"orders": observed})[0]
	attempt.Results.KeepsOffsets = true
	for action, isDue := attempt.Next(time.Time{}); isDue; action, isDue = attempt.Next(time.Time{}) {
		if action.Verb != ReadFeatures {
			t.Fatalf("it goes on with %+v", action)
		}
	}

	if got := attempt.Waiting["orders"]; got != "partition 1 of the old topic does not answer" {
		t.Errorf("it waits for %q", got)
	}
}
