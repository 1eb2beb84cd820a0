package streams

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// parse reads subtopologies such as "in=a,b r(r1:4,r2) out=r3 state=s join=a,r1". The
// repartition topic r1 has a fixed number of partitions.
func parse(t *testing.T, subtopologies ...string) *Topology {
	top := &Topology{Epoch: 1}
	for i, line := range subtopologies {
		s := wire.StreamsGroupTopologyValueSubtopology{SubtopologyId: fmt.Sprint(i)}
		for _, field := range strings.Fields(line) {
			key, list, _ := strings.Cut(field, "=")
			names := strings.Split(list, ",")
			switch key {
			case "in":
				s.SourceTopics = names
			case "re":
				for _, name := range names {
					var n int32
					name, fixed, ok := strings.Cut(name, ":")
					if ok {
						fmt.Sscan(fixed, &n)
					}
					s.RepartitionSourceTopics = append(s.RepartitionSourceTopics, wire.StreamsGroupTopologyValueTopicInfo{Name: name, Partitions: n})
				}
			case "out":
				s.RepartitionSinkTopics = names
			case "state":
				for _, name := range names {
					s.StateChangelogTopics = append(s.StateChangelogTopics, wire.StreamsGroupTopologyValueTopicInfo{Name: name})
				}
			case "join":
				var g wire.StreamsGroupTopologyValueCopartitionGroup
				for _, name := range names {
					if j := slices.Index(s.SourceTopics, name); j >= 0 {
						g.SourceTopics = append(g.SourceTopics, int16(j))
					} else {
						j := slices.IndexFunc(s.RepartitionSourceTopics, func(i wire.StreamsGroupTopologyValueTopicInfo) bool { return i.Name == name })
						g.RepartitionSourceTopics = append(g.RepartitionSourceTopics, int16(j))
					}
				}
				s.CopartitionGroups = append(s.CopartitionGroups, g)
			default:
				t.Fatalf("unknown field %s", field)
			}
		}
		top.Subtopologies = append(top.Subtopologies, s)
	}
	return top
}

func TestFit(t *testing.T) {
	for _, c := range []struct {
		name     string
		topology []string
		topics   map[string]int32
		want     string
	}{
		{"word count", []string{"in=lines out=words", "re=words state=counts"}, map[string]int32{"lines": 3},
			"tasks 3 3, create counts:3 words:3, status 3: Internal topics are missing: counts, words"},
		{"ready", []string{"in=lines out=words", "re=words state=counts"}, map[string]int32{"lines": 3, "words": 3, "counts": 3}, "tasks 3 3"},
		{"no source", []string{"in=a,d,c,b,a"}, map[string]int32{"x": 1}, "status 1: Source topics a, b, c and 1 additional topics are missing."},
		{"fixed repartition", []string{"in=a out=r", "re=r:5"}, map[string]int32{"a": 2, "r": 5}, "tasks 2 5"},
		{"a chain that is listed backwards", []string{"re=r2 state=s", "re=r1 out=r2", "in=a,b out=r1"}, map[string]int32{"a": 2, "b": 4},
			"tasks 4 4 4, create r1:4 r2:4 s:4, status 3: Internal topics are missing: r1, r2, s"},
		{"a join of repartition topics takes the larger number", []string{"in=a out=ra", "in=b out=rb", "re=ra,rb join=ra,rb"}, map[string]int32{"a": 2, "b": 6, "ra": 6, "rb": 6}, "tasks 2 6 6"},
		{"a join with a source topic takes its number", []string{"in=a out=ra", "in=b re=ra join=b,ra"}, map[string]int32{"a": 2, "b": 6},
			"tasks 2 6, create ra:6, status 3: Internal topics are missing: ra"},
		{"sources that cannot be joined", []string{"in=a,b join=a,b"}, map[string]int32{"a": 2, "b": 3}, "status 2: Following topics do not have the same number of partitions: [{a=2, b=3}]"},
		{"a fixed number that does not suit the join", []string{"in=a out=r", "in=b re=r:4 join=b,r"}, map[string]int32{"a": 2, "b": 3},
			"status 2: Number of partitions [4] of repartition topic [r] doesn't match number of partitions [3] of the source topic."},
		{"fixed numbers of another join do not matter", []string{"in=a out=r,q,x", "re=r:4,q join=r,q", "re=x:9"}, map[string]int32{"a": 2, "r": 4, "q": 4, "x": 9}, "tasks 2 4 9"},
		{"an internal topic of the wrong size", []string{"in=a state=s"}, map[string]int32{"a": 2, "s": 3}, "status 2: Existing topic s has different number of partitions: expected 2, found 3"},
		{"a source topic that is its own changelog", []string{"in=a state=a"}, map[string]int32{"a": 2}, "tasks 2"},
		{"a loop that a source feeds", []string{"in=a re=back out=forth", "re=forth out=back"}, map[string]int32{"a": 2, "forth": 2, "back": 2}, "tasks 2 2"},
		{"a loop that nothing feeds", []string{"re=back out=forth", "re=forth out=back"}, nil,
			"STREAMS_INVALID_TOPOLOGY: Failed to compute number of partitions for all repartition topics. There may be loops in the topology that cannot be resolved."},
		{"nobody writes it", []string{"re=r"}, nil,
			"STREAMS_INVALID_TOPOLOGY: Failed to compute number of partitions for all repartition topics, because a repartition source topic is never used as a sink topic."},
	} {
		t.Run(c.name, func(t *testing.T) {
			top := parse(t, c.topology...)
			if err := Check(top); err != nil {
				t.Fatal(err)
			}
			plan, err := Fit(top, func(name string) int32 { return c.topics[name] })
			got := fmt.Sprintf("%v: %v", code.Of(err), err)
			if err == nil {
				got = plan.describe()
			}
			if got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

func (p *Plan) describe() string {
	var parts []string
	if len(p.Subtopologies) > 0 {
		s := "tasks"
		for i := range p.Subtopologies {
			s += fmt.Sprint(" ", p.Subtopologies[i].Tasks)
		}
		parts = append(parts, s)
	}
	if len(p.Missing) > 0 {
		s := "create"
		for i := range p.Missing {
			s += fmt.Sprintf(" %s:%d", p.Missing[i].Name, p.Missing[i].Partitions)
		}
		parts = append(parts, s)
	}
	if p.Problem != nil {
		parts = append(parts, fmt.Sprintf("status %d: %s", p.Problem.Status, p.Problem.Detail))
	}
	return strings.Join(parts, ", ")
}

func TestCheckRefusesWhatNoClusterCouldRun(t *testing.T) {
	for name, break_ := range map[string]func(*Topology){
		"twice":      func(t *Topology) { t.Subtopologies[1].SubtopologyId = "0" },
		"no sources": func(t *Topology) { t.Subtopologies[0].SourceTopics = nil },
		"changelog":  func(t *Topology) { t.Subtopologies[1].StateChangelogTopics[0].Partitions = 3 },
		"negative":   func(t *Topology) { t.Subtopologies[1].RepartitionSourceTopics[0].Partitions = -1 },
		"join": func(t *Topology) {
			t.Subtopologies[1].CopartitionGroups = []wire.StreamsGroupTopologyValueCopartitionGroup{{RepartitionSourceTopics: []int16{1}}}
		},
		"too many": func(t *Topology) { t.Subtopologies[0].RepartitionSinkTopics = make([]string, maxTopics) },
	} {
		top := parse(t, "in=lines out=words", "re=words state=counts")
		if break_(top); !errors.Is(Check(top), code.StreamsInvalidTopology) {
			t.Errorf("%s: %v", name, Check(top))
		}
	}
}
