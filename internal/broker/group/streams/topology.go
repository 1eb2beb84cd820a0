package streams

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Topology is what an application sends when it joins: its subtopologies with the topics
// that they read and write.
type Topology = wire.StreamsGroupTopologyValue

// Status is the code of a status in a heartbeat's response.
type Status int8

// The codes, as Kafka numbers them.
const (
	StaleTopology               Status = 0
	MissingSourceTopics         Status = 1
	IncorrectlyPartitionedTopic Status = 2
	MissingInternalTopics       Status = 3
	ShutdownApplication         Status = 4
	AssignmentDelayed           Status = 5
	MissingClientTags           Status = 6
)

// Problem says why the topics of the cluster don't suit a topology yet.
type Problem struct {
	Status Status
	Detail string
}

// Topic is an internal topic of an application.
type Topic struct {
	Name       string
	Partitions int32
	Replicas   int16 // 0 is the broker's default
	Configs    []wire.StreamsGroupTopologyValueTopicConfig
}

// Subtopology is a subtopology whose topics have a known number of partitions.
type Subtopology struct {
	ID           string
	Tasks        int32    // how many; a task for each partition of the largest source topic
	Sources      []string // sorted, without repartition topics
	Sinks        []string // sorted: the repartition topics that it writes
	Repartitions []Topic  // by name: the repartition topics that it reads
	Changelogs   []Topic  // by name
}

// Stateful reports whether the subtopology has a state that other members can copy.
func (s *Subtopology) Stateful() bool { return len(s.Changelogs) > 0 }

// Inputs yields the names of all topics that the subtopology reads.
func (s *Subtopology) Inputs(yield func(string) bool) {
	for _, name := range s.Sources {
		if !yield(name) {
			return
		}
	}
	for i := range s.Repartitions {
		if !yield(s.Repartitions[i].Name) {
			return
		}
	}
}

// Plan is a topology fitted to the topics of a cluster.
type Plan struct {
	// Subtopologies are sorted by id. There are none while source topics are missing or
	// wrongly partitioned.
	Subtopologies []Subtopology
	// Missing are the internal topics that have to be created, by name.
	Missing []Topic
	// Problem is nil if the application can run.
	Problem *Problem
}

// Subtopology returns a subtopology by its id, or nil.
func (p *Plan) Subtopology(id string) *Subtopology {
	i, ok := slices.BinarySearchFunc(p.Subtopologies, id, func(s Subtopology, id string) int { return strings.Compare(s.ID, id) })
	if !ok {
		return nil
	}
	return &p.Subtopologies[i]
}

// Has reports whether the task exists.
func (p *Plan) Has(t Task) bool {
	s := p.Subtopology(t.Subtopology)
	return s != nil && t.Partition >= 0 && t.Partition < s.Tasks
}

// Topics returns the names of all topics that the topology reads or keeps its state in,
// sorted.
func Topics(t *Topology) []string {
	names := make(map[string]struct{})
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		for _, name := range s.SourceTopics {
			names[name] = struct{}{}
		}
		for _, infos := range [][]wire.StreamsGroupTopologyValueTopicInfo{s.RepartitionSourceTopics, s.StateChangelogTopics} {
			for j := range infos {
				names[infos[j].Name] = struct{}{}
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// maxTopics bounds the work of Fit, which grows with the square of the topics at worst.
const maxTopics = 10_000

// Check returns an error with STREAMS_INVALID_TOPOLOGY or INVALID_REQUEST if no topics
// could ever suit the topology.
func Check(t *Topology) error {
	seen, topics := make(map[string]bool, len(t.Subtopologies)), 0
	if t.Epoch < 0 {
		return code.Errorf(code.InvalidRequest, "The topology epoch is %d, but must not be negative.", t.Epoch)
	}
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		switch {
		case seen[s.SubtopologyId]:
			return invalid("Subtopology %s is listed twice.", s.SubtopologyId)
		case len(s.SourceTopicRegex) > 0:
			return code.Errorf(code.InvalidRequest, "Regular expressions for source topics are not supported yet.")
		case len(s.SourceTopics)+len(s.RepartitionSourceTopics) == 0:
			return invalid("No source topics found for subtopology %s", s.SubtopologyId)
		}
		seen[s.SubtopologyId] = true
		if topics += len(s.SourceTopics) + len(s.RepartitionSourceTopics) + len(s.RepartitionSinkTopics) + len(s.StateChangelogTopics); topics > maxTopics {
			return invalid("The topology uses more than %d topics.", maxTopics)
		}
		for j := range s.StateChangelogTopics {
			if c := &s.StateChangelogTopics[j]; c.Partitions != 0 {
				return invalid("Changelog topic %s must have an undefined partition count, but it is set to %d.", c.Name, c.Partitions)
			}
		}
		for j := range s.RepartitionSourceTopics {
			if r := &s.RepartitionSourceTopics[j]; r.Partitions < 0 {
				return invalid("Repartition topic %s cannot have %d partitions.", r.Name, r.Partitions)
			}
		}
		for j := range s.CopartitionGroups {
			g := &s.CopartitionGroups[j]
			if outside(g.SourceTopics, len(s.SourceTopics)) || outside(g.RepartitionSourceTopics, len(s.RepartitionSourceTopics)) {
				return invalid("A copartition group of subtopology %s refers to a source topic that is not listed.", s.SubtopologyId)
			}
		}
	}
	return nil
}

func outside(indexes []int16, n int) bool {
	return slices.ContainsFunc(indexes, func(i int16) bool { return i < 0 || int(i) >= n })
}

func invalid(format string, args ...any) error {
	return code.Errorf(code.StreamsInvalidTopology, format, args...)
}

// Fit computes the number of tasks and the internal topics of a topology that has passed
// Check. partitions returns how many partitions a topic has, or 0 if it doesn't exist. An
// error means that no topics could suit the topology.
func Fit(t *Topology, partitions func(topic string) int32) (*Plan, error) {
	var missing []string
	for i := range t.Subtopologies {
		for _, name := range t.Subtopologies[i].SourceTopics {
			if partitions(name) == 0 {
				missing = append(missing, name)
			}
		}
	}
	if len(missing) > 0 {
		slices.Sort(missing)
		return &Plan{Problem: &Problem{MissingSourceTopics, "Source topics " + few(slices.Compact(missing)) + " are missing."}}, nil
	}
	f := fitting{topology: t, existing: partitions, decided: make(map[string]int32), fixed: make(map[string]bool)}
	if err := f.repartition(); err != nil {
		return nil, err
	}
	if problem := f.copartition(); problem != nil {
		return &Plan{Problem: problem}, nil
	}
	return f.plan(), nil
}

// few returns the first names, and how many more there are.
func few(names []string) string {
	const most = 3
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d additional topics", strings.Join(names[:most], ", "), len(names)-most)
}

// fitting is a Fit in progress.
type fitting struct {
	topology *Topology
	existing func(topic string) int32
	decided  map[string]int32 // the partitions of repartition topics
	fixed    map[string]bool  // repartition topics whose number the application has chosen
}

// count returns how many partitions a topic has or will have; 0 is not known yet.
func (f *fitting) count(topic string) int32 {
	if n := f.existing(topic); n != 0 {
		return n
	}
	return f.decided[topic]
}

// repartition decides how many partitions the repartition topics have. If the application
// does not say it, a topic gets as many as the largest one that its writers read.
func (f *fitting) repartition() error {
	for i := range f.topology.Subtopologies {
		for _, r := range f.topology.Subtopologies[i].RepartitionSourceTopics {
			if r.Partitions != 0 {
				f.decided[r.Name], f.fixed[r.Name] = r.Partitions, true
			}
		}
	}
	// A repartition topic can depend on others, so this takes several rounds. In a loop
	// of subtopologies, what is known so far has to do.
	for loops := false; ; {
		open, progress := false, false
		for i := range f.topology.Subtopologies {
			s := &f.topology.Subtopologies[i]
			for _, sink := range s.RepartitionSinkTopics {
				if f.decided[sink] != 0 {
					continue
				}
				if n, all := f.largest(s); n != 0 && (all || loops) {
					f.decided[sink], progress = n, true
				} else {
					open = true
				}
			}
		}
		switch {
		case !open:
			return f.written()
		case progress:
			loops = false
		case loops:
			return invalid("Failed to compute number of partitions for all repartition topics. There may be loops in the topology that cannot be resolved.")
		default:
			loops = true
		}
	}
}

// largest returns the partitions of the largest topic that s reads, and whether all are
// known.
func (f *fitting) largest(s *wire.StreamsGroupTopologyValueSubtopology) (most int32, all bool) {
	all = true
	for _, name := range s.SourceTopics {
		most = max(most, f.existing(name))
	}
	for i := range s.RepartitionSourceTopics {
		n := f.decided[s.RepartitionSourceTopics[i].Name]
		most, all = max(most, n), all && n != 0
	}
	return most, all
}

// written returns an error if a repartition topic is read but never written.
func (f *fitting) written() error {
	for i := range f.topology.Subtopologies {
		for _, r := range f.topology.Subtopologies[i].RepartitionSourceTopics {
			if f.decided[r.Name] == 0 {
				return invalid("Failed to compute number of partitions for all repartition topics, because a repartition source topic is never used as a sink topic.")
			}
		}
	}
	return nil
}

// copartition gives topics that are joined the same number of partitions, if that is
// possible.
func (f *fitting) copartition() *Problem {
	for i := range f.topology.Subtopologies {
		s := &f.topology.Subtopologies[i]
		for _, g := range s.CopartitionGroups {
			var external, fixed, flexible []string
			for _, j := range g.SourceTopics {
				external = append(external, s.SourceTopics[j])
			}
			for _, j := range g.RepartitionSourceTopics {
				if name := s.RepartitionSourceTopics[j].Name; f.fixed[name] {
					fixed = append(fixed, name)
				} else {
					flexible = append(flexible, name)
				}
			}
			// The first of these that has topics decides. Kafka 4.4 compares the fixed topics
			// of the whole topology here, even those that have nothing to do with this join.
			var n int32
			for _, names := range [][]string{external, fixed} {
				if len(names) == 0 || n != 0 {
					continue
				}
				n = f.count(names[0])
				if slices.ContainsFunc(names, func(name string) bool { return f.count(name) != n }) {
					return &Problem{IncorrectlyPartitionedTopic, "Following topics do not have the same number of partitions: [" + f.counts(names) + "]"}
				}
			}
			for _, name := range fixed {
				if f.decided[name] != n {
					return &Problem{IncorrectlyPartitionedTopic, fmt.Sprintf(
						"Number of partitions [%d] of repartition topic [%s] doesn't match number of partitions [%d] of the source topic.", f.decided[name], name, n)}
				}
			}
			for _, name := range flexible {
				if len(external)+len(fixed) == 0 {
					n = max(n, f.count(name))
				}
			}
			for _, name := range flexible {
				f.decided[name] = n
			}
		}
	}
	return nil
}

// counts returns topics with their partitions, as Java prints a map.
func (f *fitting) counts(names []string) string {
	var list []string
	for _, name := range slices.Sorted(slices.Values(names)) {
		list = append(list, fmt.Sprintf("%s=%d", name, f.count(name)))
	}
	return "{" + strings.Join(slices.Compact(list), ", ") + "}"
}

func (f *fitting) plan() *Plan {
	p := &Plan{Subtopologies: make([]Subtopology, 0, len(f.topology.Subtopologies))}
	internal := make(map[string]Topic)
	for i := range f.topology.Subtopologies {
		from := &f.topology.Subtopologies[i]
		s := Subtopology{
			ID:      from.SubtopologyId,
			Sources: slices.Sorted(slices.Values(from.SourceTopics)),
			Sinks:   slices.Sorted(slices.Values(from.RepartitionSinkTopics)),
		}
		for _, name := range from.SourceTopics {
			s.Tasks = max(s.Tasks, f.existing(name))
		}
		for j := range from.RepartitionSourceTopics {
			t := topicOf(&from.RepartitionSourceTopics[j], f.decided[from.RepartitionSourceTopics[j].Name])
			s.Tasks = max(s.Tasks, f.count(t.Name))
			s.Repartitions = append(s.Repartitions, t)
			internal[t.Name] = t
		}
		for j := range from.StateChangelogTopics {
			t := topicOf(&from.StateChangelogTopics[j], s.Tasks)
			s.Changelogs = append(s.Changelogs, t)
			internal[t.Name] = t
		}
		byName := func(a, b Topic) int { return cmp.Compare(a.Name, b.Name) }
		slices.SortStableFunc(s.Repartitions, byName)
		slices.SortStableFunc(s.Changelogs, byName)
		p.Subtopologies = append(p.Subtopologies, s)
	}
	slices.SortStableFunc(p.Subtopologies, func(a, b Subtopology) int { return cmp.Compare(a.ID, b.ID) })

	var names []string
	for _, name := range slices.Sorted(maps.Keys(internal)) {
		want := internal[name].Partitions
		switch n := f.existing(name); n {
		case want:
		case 0:
			p.Missing = append(p.Missing, internal[name])
			names = append(names, name)
		default:
			return &Plan{Problem: &Problem{IncorrectlyPartitionedTopic, fmt.Sprintf(
				"Existing topic %s has different number of partitions: expected %d, found %d", name, want, n)}}
		}
	}
	if len(names) > 0 {
		p.Problem = &Problem{MissingInternalTopics, "Internal topics are missing: " + few(names)}
	}
	return p
}

func topicOf(t *wire.StreamsGroupTopologyValueTopicInfo, partitions int32) Topic {
	return Topic{Name: t.Name, Partitions: partitions, Replicas: t.ReplicationFactor, Configs: t.TopicConfigs}
}
