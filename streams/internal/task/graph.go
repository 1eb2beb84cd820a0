// Package task runs a topology on records. It knows neither the types of keys and values nor how records reach it: package
// streams builds the operators, and the Kafka runtime and the test driver feed the tasks.
package task

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/streams/internal/state"
)

// Graph collects the nodes of a topology. The zero value is empty.
type Graph struct {
	nodes    []*Node
	stores   []*Store
	counts   map[string]int
	serdes   map[reflect.Type]any
	errs     []error
	warnings []string
}

// Node is an operator.
type Node struct {
	Name    string
	Parents []*Node
	// Stores are the stores that the node uses. Nodes that share one run in the same task.
	Stores []*Store
	// Source is set if the node reads a topic, and Sink if it writes one that is known in advance.
	Source *Source
	Sink   *Topic
	// Copartitioned says that all topics upstream must have the same number of partitions.
	Copartitioned bool
	// TakesMergedUpdates says that a node with stores needs only the last update of each key, and has no clock.
	TakesMergedUpdates bool
	// JoinsTables says that its result is a join of two tables.
	JoinsTables bool
	// Lookup is set if the node looks up the records of its first parent in the tables of the others.
	Lookup *Lookup
	// InStep says that the task's other inputs wait for the writers of those that reach the node.
	InStep bool
	// Holds says that it keeps records or results, and passes them on after later ones. Its clock then needs a Hold.
	Holds bool
	// Pool is set if the node is a pool of materialized views. It is then the whole topology.
	Pool *materialize.Roster

	index int // nodes come after their parents
}

// Topic is a topic that a topology reads or writes.
type Topic struct {
	// Name lacks the application's prefix if the topic is internal.
	Name string
	// Internal marks a repartition topic.
	Internal bool
	// Partitions is the size that an internal topic must have, or 0 to derive it.
	Partitions int32
}

// Source is a topic that tasks read.
type Source struct {
	Topic *Topic
	// Pattern is nil unless the source stands for all topics that match, or is one of them.
	Pattern *Pattern
	// FromEnd starts at the end of a partition without a committed offset, instead of its beginning.
	FromEnd bool
	// Watermarks is nil for stream time.
	Watermarks *Watermarks
	// Open creates the operators behind the source for a task.
	Open func(*Task) Decoder
}

// Decoder feeds the records of a source to its operators. A task decodes a record to learn its time, and may process records
// of other sources before it calls Process.
type Decoder struct {
	// Decode decodes a record, keeps it, and returns its timestamp in ms since 1970.
	Decode func(*kgo.Record) int64
	// Process passes on the record that was decoded last.
	Process func()
}

// Store is a state store of the topology.
type Store struct {
	state.Spec
	// GlobalTopic is the topic that fills a global store. Other stores have a changelog.
	GlobalTopic string
	// ChangelogTopic replaces the usual name of the changelog, for the store of a view in a pool.
	ChangelogTopic string
	// Format says in a few words what the changelog's records are. An operator cannot continue a changelog with another format.
	Format string
	// IsBuffer says that it only has records that wait, so an application that gains it lacks nothing.
	IsBuffer bool
	// ChangelogConfigs are for a new changelog topic, in addition to cleanup.policy=compact, which they may replace.
	ChangelogConfigs map[string]string
	// Query answers a query from a partition of the store. It is nil if the store cannot be queried.
	Query QueryFunc
	// Typed is the store with its serdes, for typed queries. It may be nil.
	Typed any
}

// AddNode adds a node after its parents, and names it after its kind.
func (g *Graph) AddNode(kind string, parents ...*Node) *Node {
	n := &Node{Name: fmt.Sprintf("%s-%d", kind, len(g.nodes)), Parents: parents, index: len(g.nodes)}
	g.nodes = append(g.nodes, n)
	return n
}

// AddStore adds a store. It has no effect until a node uses it, unless it is global.
func (g *Graph) AddStore(s *Store) *Store {
	if slices.ContainsFunc(g.stores, func(other *Store) bool { return other.Name == s.Name }) {
		g.Errorf("two stores have the name %q; give each its own with As", s.Name)
	}
	g.CheckName("store", s.Name)
	g.stores = append(g.stores, s)
	return s
}

// NextName returns a name for state that the user has not named. It counts each kind by itself, so that the name survives most
// changes of the topology.
func (g *Graph) NextName(kind string) string {
	if g.counts == nil {
		g.counts = map[string]int{}
	}
	g.counts[kind]++
	return fmt.Sprintf("%s-%d", kind, g.counts[kind])
}

// CheckName notes an error if a name cannot be part of a topic's name.
func (g *Graph) CheckName(what, name string) {
	if err := checkName(what, name); err != nil {
		g.errs = append(g.errs, err)
	}
}

// CheckTopic fails the current record if a topic cannot have a name.
func CheckTopic(name string) {
	if err := checkName("topic", name); err != nil {
		Fail(err)
	}
}

// CheckDeadLetterTopic returns an error if a topic cannot take the bad records of the topology. "" is no topic.
func (t *Topology) CheckDeadLetterTopic(name string) error {
	if name == "" {
		return nil
	}
	if slices.Contains(t.SourceTopics(), name) || t.matchingPattern(name) != "" {
		return fmt.Errorf("Config.DeadLetterTopic %s is an input, so a bad record would go around forever; choose another topic", name)
	}
	return checkName("dead-letter topic", name)
}

func checkName(what, name string) error {
	invalid := func(r rune) bool {
		return r > unicode.MaxASCII || !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '.' && r != '-' && r != '_'
	}
	if name == "" || len(name) > 249 || name == "." || name == ".." || strings.ContainsFunc(name, invalid) {
		return fmt.Errorf("%s name %q is invalid; use up to 249 letters, digits, dots, dashes and underscores", what, name)
	}
	return nil
}

// SetSerde sets the default serde of a type.
func (g *Graph) SetSerde(t reflect.Type, serde any) {
	if g.serdes == nil {
		g.serdes = map[reflect.Type]any{}
	}
	g.serdes[t] = serde
}

// Serde returns what SetSerde has set, or nil.
func (g *Graph) Serde(t reflect.Type) any { return g.serdes[t] }

// Errorf notes a mistake in the topology. Build returns all of them.
func (g *Graph) Errorf(format string, args ...any) {
	g.errs = append(g.errs, fmt.Errorf(format, args...))
}

// Warnf notes something in the topology that is probably a mistake.
func (g *Graph) Warnf(format string, args ...any) {
	g.warnings = appendNew(g.warnings, fmt.Sprintf(format, args...))
}

// Build returns the topology of an application.
func (g *Graph) Build(applicationID string) (*Topology, error) {
	t := &Topology{ApplicationID: applicationID, Warnings: slices.Clone(g.warnings)}
	errs := append(slices.Clone(g.errs), checkName("application", applicationID))
	read := map[string]bool{}
	for _, nodes := range g.components() {
		sub := newSubtopology(len(t.Subtopologies), nodes)
		for _, source := range sub.Sources {
			name := t.TopicName(source.Topic)
			if read[name] {
				errs = append(errs, fmt.Errorf("topic %s is read twice; read it once and use the result in both places", name))
			}
			read[name] = true
		}
		t.Subtopologies = append(t.Subtopologies, sub)
	}
	for _, s := range g.stores {
		if s.Global {
			t.Globals = append(t.Globals, s)
		}
	}
	if len(t.Subtopologies)+len(t.Globals) == 0 {
		errs = append(errs, errors.New("the topology reads no topic; begin with From"))
	}
	t.Warnings = append(t.Warnings, t.patternWarnings()...)
	return t, errors.Join(errs...)
}

// components returns the groups of nodes that are connected by edges or stores, each in the order of the graph.
func (g *Graph) components() (groups [][]*Node) {
	roots := make([]int, len(g.nodes))
	var find func(int) int
	find = func(i int) int {
		if roots[i] != i {
			roots[i] = find(roots[i])
		}
		return roots[i]
	}
	union := func(a, b *Node) {
		x, y := find(a.index), find(b.index)
		roots[max(x, y)] = min(x, y)
	}
	users := map[*Store]*Node{}
	for i, n := range g.nodes {
		roots[i] = i
		for _, parent := range n.Parents {
			union(n, parent)
		}
		for _, s := range n.Stores {
			if other := users[s]; other != nil && !s.Global {
				union(n, other)
			}
			users[s] = n
		}
	}
	groupOf := map[int]int{}
	for i, n := range g.nodes {
		if find(i) == i {
			groupOf[i], groups = len(groups), append(groups, nil)
		}
		groups[groupOf[find(i)]] = append(groups[groupOf[find(i)]], n)
	}
	return groups
}
