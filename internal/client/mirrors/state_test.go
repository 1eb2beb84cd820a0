package mirrors

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// version1 is what the first release with mirrors writes. Every later one has to read it.
var version1 = [][2]string{
	{"mirror/move", `1{"id":"A","properties":{"bootstrap.servers":"old:9092"},"created":"2026-01-31T10:00:00Z","source_cluster":"c"}`},
	{"topic/move/orders", `1{"phase":"copying","round":0,"source_id":"AAAAAAAAAAAAAAAAAAAAAQ","home_id":"AAAAAAAAAAAAAAAAAAAAAg"}`},
	{"partition/move/orders/1", `1{"round":0,"epochs":[{"epoch":3,"offset":7}],"whole":true,"stop":"the original has lost records"}`},
	{"topic/move/stock", `1{"phase":"promoted","reversed":true,"round":1,"source_id":"AAAAAAAAAAAAAAAAAAAAAw",` +
		`"home_id":"AAAAAAAAAAAAAAAAAAAABA","producer":{"id":5,"starts":[4],"from":[4]},"cut":{"original":[9],"copy":[8]}}`},
	{"shifts/move/stock/0/4", `1{"round":1,"pairs":[[4,4],[6,7]]}`},
	{"group/move/a/b", `1{"left":{"orders":{"0":3}},"sent":[{"orders":{"0":4}}]}`},
	{"acls/move", `1{"created":[]}`},
	{"status/move", `1{"at":"2026-01-31T11:00:00Z","listed":true,` +
		`"topics":{"orders":{"phase":"copying","round":0,"ends":[5,9],"copied":[5,7],"complete":[0,1769857140]}}}`},
}

var reported = time.Date(2026, 1, 31, 11, 0, 0, 0, time.UTC)

func load(t *testing.T, apply func(key, value []byte) error) {
	for _, r := range version1 {
		if err := apply([]byte(r[0]), []byte(r[1])); err != nil {
			t.Fatal(r[0], err)
		}
	}
}

func TestRecordsOfFormat1AreRead(t *testing.T) {
	s := NewState()
	load(t, s.Apply)

	m := s.Mirror("move")
	d := Describe(m, reported)
	if d.State != StateStopped || *d.Offsets != 2 || d.Seconds != 60 || len(d.Problems()) != 1 ||
		d.Topics[1].State != StatePromoted {
		t.Errorf("%+v", d)
	}
	if !m.Groups["a/b"].Sent[0].Has(Offset{PartitionID{"orders", 0}, 4}) || m.Shifts(PartitionID{"stock", 0})[0].Pairs[1] != [2]int64{6, 7} {
		t.Errorf("%+v", m)
	}

	for _, r := range m.drop() {
		_ = s.Apply(r.Key, r.Value)
		if s.Mirror("move") != nil {
			t.Fatalf("the mirror exists without its record %s", r.Key)
		}
	}
	if len(s.mirrors) > 0 {
		t.Errorf("after its deletion, there is %+v", s.mirrors["move"])
	}
}

func TestTheVerdictSaysWhatAStatusOfFormat1DoesNotTell(t *testing.T) {
	s := NewState()
	load(t, s.Apply)

	m := s.Mirror("move")
	status := m.Status()
	status.Groups = []GroupDescription{{Name: "billing", State: GroupRunning, Topics: []string{"orders"}}}
	r := m.PutStatus(status)
	if err := s.Apply(r.Key, r.Value); err != nil {
		t.Fatal(err)
	}

	const want = "a failover now loses up to 1 min of records (2 offsets), repeats an unknown amount of work, " +
		"and lacks topic stock, but logins could not be compared"
	if got := Describe(m, reported).Failover.Summary; got != want {
		t.Error(got)
	}
}

func TestOffsetsAreStoredAsTheyWereRead(t *testing.T) {
	for _, value := range []string{
		`1{"left":null}`,
		`1{"left":{}}`,
		`1{"left":{"a":{"0":1,"10":2,"2":3},"b":{"0":4}},"sent":[{"b":{"0":5}}]}`,
	} {
		g, err := decode[Group]([]byte(value))
		if err != nil {
			t.Fatal(err)
		}

		if again := string(encode(g).Value); again != value || !slices.IsSortedFunc(g.Left, compareOffsets) {
			t.Errorf("%s is read as %+v, and stored as %s", value, g, again)
		}
	}
}

func TestAStatusOfAnySizeFitsIntoOneWrite(t *testing.T) {
	s := NewState()
	load(t, s.Apply)
	m := s.Mirror("move")

	var topics []string
	for i := range 200 {
		topics = append(topics, fmt.Sprint("company.department.application.environment.events-", i))
	}
	status := &Status{At: reported}
	for i := range 1600 {
		status.Groups = append(status.Groups, GroupDescription{Name: fmt.Sprint("reader-", i), State: GroupReady, Topics: topics})
	}

	r := m.PutStatus(status)
	if err := s.Apply(r.Key, r.Value); err != nil || len(r.Value) > maxWrite {
		t.Fatal(len(r.Value), err)
	}
	if !reflect.DeepEqual(m.Status(), status) {
		t.Error("the status has changed")
	}

	if err := s.Apply(r.Key, r.Value[:len(r.Value)-1]); err != nil || m.Status() != nil || m.Unreadable() {
		t.Errorf("a damaged status is not as good as none: %v", err)
	}
}

func TestAGroupIsNotShownAsMovedAfterAReversal(t *testing.T) {
	s := NewState()
	load(t, s.Apply)

	m := s.Mirror("move")
	r := m.PutStatus(&Status{At: reported, Listed: true, Groups: []GroupDescription{{Name: "billing", State: GroupMoved}}})
	if err := s.Apply(r.Key, r.Value); err != nil {
		t.Fatal(err)
	}
	if g := Describe(m, reported).Groups[0]; g.State != GroupWaiting || !g.Reversed {
		t.Errorf("%+v", g)
	}
}

func TestARestoredMirrorIsPausedUntilItIsResumed(t *testing.T) {
	s := NewState()
	load(t, s.Inherit)

	m := s.Mirror("move")
	if d := Describe(m, reported); d.State != StatePaused || d.Offsets != nil ||
		!strings.Contains(d.Problems()[0].What, "restored") {
		t.Errorf("%+v", d)
	}

	resumed := *m.Mirror
	resumed.Paused = false
	r := m.PutMirror(&resumed)
	if err := s.Apply(r.Key, r.Value); err != nil || m.Mirror.Paused || m.Mirror.Restored {
		t.Errorf("%+v, %v", m.Mirror, err)
	}
}

func TestAMirrorWithARecordOfALaterReleaseIsLeftAlone(t *testing.T) {
	for _, r := range [][2]string{{"topic/move/orders", `2{}`}, {"mirror/move", `2{}`}, {"other/move/x", `1{}`}} {
		s := NewState()
		load(t, s.Apply)

		err := s.Apply([]byte(r[0]), []byte(r[1]))
		handle := Handle{State: s, Name: "move", ID: "A"}
		if d := Describe(s.Mirror("move"), reported); err == nil || handle.find() != nil ||
			!strings.Contains(d.Problems()[0].What, r[0]) {
			t.Errorf("%s: %v, %+v", r[0], err, d)
		}
	}
}

func FuzzApply(f *testing.F) {
	for _, r := range version1 {
		f.Add([]byte(r[0]), []byte(r[1]))
	}
	f.Add([]byte("topic/move/orders"), []byte(`1{"phase":"promoted"}`))
	f.Add([]byte("status/move"), []byte(`1{"topics":{"orders":{"ends":[1]}}}`))

	f.Fuzz(func(t *testing.T, key, value []byte) {
		s := NewState()
		load(t, s.Apply)
		_ = s.Apply(key, value)

		for _, name := range s.Names() {
			if d := Describe(s.Mirror(name), reported); d.State == "" {
				t.Errorf("%+v", d)
			}
		}
	})
}

// A service that cannot write, as on full disks, cannot store why a step waits.
func TestAStepSaysThatTheServiceIsSilent(t *testing.T) {
	for _, paused := range []bool{false, true} {
		for _, phase := range []Phase{FailingOver, Reversing, Resyncing} {
			s := NewState()
			load(t, s.Apply)

			m := s.Mirror("move")
			m.Mirror.Paused = paused
			m.Topics["orders"].Phase = phase
			isSilent := func(n Note) bool { return strings.Contains(n.What, "has not reported") }

			if d := Describe(m, reported); d.Topics[0].Reason != "" || slices.ContainsFunc(d.Problems(), isSilent) {
				t.Errorf("paused %v, with a new status: %+v", paused, d)
			}

			d := Describe(m, reported.Add(2*silence))
			if !strings.Contains(d.Topics[0].Reason, "has not reported") || !slices.ContainsFunc(d.Problems(), isSilent) {
				t.Errorf("paused %v, with an old status: %+v", paused, d)
			}
		}
	}
}
