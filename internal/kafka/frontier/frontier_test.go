package frontier

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/protocol/erasure"
)

var (
	now     = time.Unix(1_800_000_000, 0)
	topicID = [16]byte{1}
)

// sample has written the topic t up to 20, and its last complete transaction ends at 10.
func sample(connector string) *Frontier {
	f := New(ID{Group: "g", Connector: connector})
	f.Head = Head{State: Running, WrittenAt: now.UnixMicro()}
	f.Topics["t"] = &Topic{ID: topicID[:], Partitions: []Offsets{{End: 10, Written: 20, Markers: 1}}}
	f.Tables["t"] = &Table{Name: "s.t", Origin: 7, Replaced: 99}

	return f
}

func setOf(frontiers ...*Frontier) *Set {
	s := &Set{}
	for _, f := range frontiers {
		for _, r := range f.Records([]string{"t"}, []string{"t"}) {
			s.Apply(r)
		}
	}

	return s
}

func TestTheDeletesOfAnErasureAreNoForeignRecords(t *testing.T) {
	marked := []kgo.RecordHeader{{Key: erasure.DeleteHeader}}
	batch := fetch.Batch{Next: 25, Records: []*kgo.Record{{Offset: 21, Headers: marked}, {Offset: 23}, {Offset: 24, Headers: marked}}}

	for end, want := range map[int64]tail{23: {scanned: 23, hasDeletes: true}, 25: {scanned: 23, hasDeletes: true, hasRecord: true}} {
		var got tail
		if got.take(batch, end); got != want {
			t.Errorf("before offset %d, the tail is %+v", end, got)
		}
	}
}

func TestBoundOf(t *testing.T) {
	for name, c := range map[string]struct {
		change func(f, other *Frontier, o *observation)
		want   string // the ends, whether they are consistent, and the replacements
		notice string
	}{
		"within a transaction": {func(_, _ *Frontier, _ *observation) {}, "[10] true map[0:99 7:99]", ""},
		"the marker belongs to a whole transaction": {
			func(f, _ *Frontier, _ *observation) { f.Topics["t"].Partitions[0].End = 20 }, "[21] true map[0:99 7:99]", "",
		},
		"the deletes of an erasure follow a whole transaction": {
			func(f, _ *Frontier, o *observation) {
				f.Topics["t"].Partitions[0].End = 20
				o.stable, o.deletesEnd = []int64{23}, map[int]int64{0: 23}
			}, "[23] true map[0:99 7:99]", "",
		},
		"they wait for the end of one": {
			func(_, _ *Frontier, o *observation) { o.stable, o.deletesEnd = []int64{23}, map[int]int64{0: 23} },
			"[10] true map[0:99 7:99]", "",
		},
		"the frontier has moved on since": {
			func(_, _ *Frontier, o *observation) { o.stable, o.high = []int64{5}, []int64{20} }, "[10] true map[0:99 7:99]", "",
		},
		"a new partition": {
			func(_, _ *Frontier, o *observation) { o.stable = []int64{21, 0} }, "[10 0] true map[0:99 7:99]", "",
		},
		"lost records": {
			func(_, _ *Frontier, o *observation) { o.stable, o.high = []int64{5}, []int64{5} },
			"[5] false map[]", "lacks records",
		},
		"a restored topic": {func(_, _ *Frontier, o *observation) { o.id[0] = 2 }, "[10] true map[0:99 7:99]", ""},
		"another topic with more records": {
			func(_, _ *Frontier, o *observation) { o.id[0], o.hasForeign = 2, true }, "[21] false map[0:99 7:99]", "",
		},
		"another topic with fewer": {
			func(_, _ *Frontier, o *observation) { o.id[0], o.stable = 2, []int64{15} }, "[15] false map[0:99 7:99]", "",
		},
		"a mirror that is behind": {
			func(_, _ *Frontier, o *observation) { *o = observation{stable: []int64{5}, high: []int64{5}} },
			"[5] false map[]", "mirror",
		},
		"foreign records": {
			func(_, _ *Frontier, o *observation) { o.hasForeign = true },
			"[21] false map[0:99 7:99]", "did not write",
		},
		"abandoned long ago": {
			func(f, _ *Frontier, o *observation) { f.WrittenAt, o.hasForeign = 1, true }, "[21] false map[0:99 7:99]", "",
		},
		"silent": {
			func(f, _ *Frontier, _ *observation) { f.WrittenAt -= time.Minute.Microseconds() },
			"[10] true map[0:99 7:99]", "not reported",
		},
		"excluded": {
			func(f, _ *Frontier, _ *observation) { f.Tables["t"].Excluded = true },
			"[10] true map[0:99 7:99]", "no longer",
		},
		"repaired": {
			func(f, _ *Frontier, _ *observation) { f.Differences, f.Tables["t"].Repaired = []Difference{{At: 5}}, 5 },
			"[10] true map[0:99 7:99]", "",
		},
		"two connectors": {
			func(_, other *Frontier, _ *observation) { *other = *sample("other"); other.Tables["t"].Origin = 8 },
			"[21] false map[7:99 8:99]", "did not write",
		},
		"a successor under another name": {
			func(_, other *Frontier, _ *observation) {
				*other = *sample("old")
				other.Head = Head{State: Stopped, WrittenAt: 1}
				other.Topics["t"].Partitions[0] = Offsets{End: 3, Written: 3}
			},
			"[10] true map[0:99 7:99]", "",
		},
	} {
		f, other := sample("shop"), New(ID{Connector: "none"})
		o := observation{name: "t", id: topicID, stable: []int64{21}}
		c.change(f, other, &o)

		b := boundOf(setOf(f, other).writersOf("t"), o, now)
		got, notices := fmt.Sprint(b.Ends, b.IsConsistent, b.Replaced), strings.Join(b.Notices, "")+b.Outage
		if got != c.want || !strings.Contains(notices, c.notice) || (notices == "") != (c.notice == "") {
			t.Errorf("%s: got %s with %q, want %s with %q", name, got, notices, c.want, c.notice)
		}
	}
}

func TestASetShowsACommitOnlyWithItsHead(t *testing.T) {
	f := sample("shop")
	s := setOf(f)

	f.Topics["t"].Partitions[0].End = 20
	for i, r := range f.Records([]string{"t"}, nil) {
		s.Apply(r)
		if got, want := s.Frontier(f.ID).Topics["t"].At(0).End, int64(10+10*i); got != want {
			t.Errorf("after record %d, the end is %d, want %d", i, got, want)
		}
	}
}

func TestTheFormatOfVersion1(t *testing.T) {
	const want = `{"group":"g","connector":"shop","task":0,"topic":"t"} ` +
		`{"version":1,"topic":{"id":"AQAAAAAAAAAAAAAAAAAAAA==","partitions":[{"end":10,"written":20,"markers":1}]}}
{"group":"g","connector":"shop","task":0,"table":"t"} {"version":1,"table":{"name":"s.t","origin":7,"replaced":99}}
{"group":"g","connector":"shop","task":0} {"version":1,"head":{"state":"running","writtenAt":1800000000000000}}
`
	var got strings.Builder
	for _, r := range sample("shop").Records([]string{"t"}, []string{"t"}) {
		fmt.Fprintf(&got, "%s %s\n", r.Key, r.Value)
	}

	if got.String() != want {
		t.Errorf("got\n%s", &got)
	}
	if got := fmt.Sprint(OriginOf("shop", "public", "orders"), sample("shop").Partition(50)); got != "671604529 7" {
		t.Errorf("the origin and the partition are %s, and both are stored", got)
	}
}

func TestALaterVersionIsNoFrontier(t *testing.T) {
	f := sample("shop")
	s := setOf(f)

	head := f.Records(nil, nil)[0]
	s.Apply(&kgo.Record{Key: head.Key, Value: []byte(`{"version":2,"head":{"state":"running"}}`)})
	if writers := s.writersOf("t"); writers != nil {
		t.Errorf("got %+v", writers)
	}
}

func FuzzRecords(f *testing.F) {
	for _, r := range sample("shop").Records([]string{"t", "gone"}, []string{"t"}) {
		f.Add(r.Key, r.Value)
	}

	f.Fuzz(func(t *testing.T, key, value []byte) {
		known := sample("shop")
		s := setOf(known)
		s.Apply(&kgo.Record{Key: key, Value: value})
		s.Apply(known.Records(nil, nil)[0])

		if writers := s.writersOf("t"); writers != nil {
			b := boundOf(writers, observation{id: topicID, stable: []int64{21, 3}, high: []int64{21}}, now)
			if len(b.Ends) != 2 || b.Ends[0] < 0 || b.Ends[1] < 0 {
				t.Errorf("got %+v", b)
			}
		}
	})
}
