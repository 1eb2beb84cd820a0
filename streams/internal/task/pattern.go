package task

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// internalSuffixes end the names of an application's internal topics.
var internalSuffixes = []string{"-changelog", "-repartition", "-subscription-registration-topic", "-subscription-response-topic"}

// Pattern makes a source stand for all topics whose names match. The name of the source's Topic only describes it.
type Pattern struct {
	// Names matches whole names.
	Names *regexp.Regexp
	// Open is Source.Open for one of the topics.
	Open func(t *Task, topic string) Decoder
}

// HasPatterns reports whether a source of the topology has a pattern.
func (t *Topology) HasPatterns() bool {
	return slices.ContainsFunc(t.Subtopologies, func(sub *Subtopology) bool { return len(sub.Patterns) > 0 })
}

// Expand returns a copy of a topology from Build that also has a source for each topic that a pattern reads.
func (t *Topology) Expand(topics []string) (*Topology, error) {
	topics = slices.Compact(slices.Sorted(slices.Values(topics)))
	readBy := map[string]*Source{}

	expanded := *t
	expanded.Subtopologies = nil
	for _, declared := range t.Subtopologies {
		sub := *declared
		sub.Sources = slices.Clone(sub.Sources)
		for _, pattern := range sub.Patterns {
			for _, topic := range topics {
				if !t.reads(pattern, topic) {
					continue
				}
				if other := readBy[topic]; other != nil {
					return nil, fmt.Errorf(
						"topic %s matches the patterns %s and %s, and can only be read once; narrow one of them",
						topic, other.Topic.Name, pattern.Topic.Name)
				}
				readBy[topic] = pattern
				sub.Sources = append(sub.Sources, pattern.forTopic(topic))
			}
		}
		expanded.Subtopologies = append(expanded.Subtopologies, &sub)
	}
	return &expanded, nil
}

// UnmatchedPattern returns a pattern that reads no topic of an expanded topology, or "".
func (t *Topology) UnmatchedPattern() string {
	for _, sub := range t.Subtopologies {
		for _, p := range sub.Patterns {
			if !slices.ContainsFunc(sub.Sources, func(s *Source) bool { return s.Pattern == p.Pattern }) {
				return p.Topic.Name
			}
		}
	}
	return ""
}

// DeclaredInputs returns the external topics and the patterns that a subtopology reads, without the topics that match them.
func (s *Subtopology) DeclaredInputs() (names []string) {
	for _, source := range s.Sources {
		if !source.Topic.Internal && source.Pattern == nil {
			names = append(names, source.Topic.Name)
		}
	}
	for _, pattern := range s.Patterns {
		names = append(names, pattern.Topic.Name)
	}
	return names
}

func (s *Source) forTopic(name string) *Source {
	source := *s
	source.Topic = &Topic{Name: name}
	source.Open = func(t *Task) Decoder { return s.Pattern.Open(t, name) }
	return &source
}

// reads reports whether a source with a pattern reads a topic. Kafka's and the application's internal topics never match.
func (t *Topology) reads(pattern *Source, topic string) bool {
	isOwn := strings.HasPrefix(topic, t.ApplicationID+"-") &&
		slices.ContainsFunc(internalSuffixes, func(suffix string) bool { return strings.HasSuffix(topic, suffix) })
	if isOwn || strings.HasPrefix(topic, "__") {
		return false
	}
	return pattern.Pattern.Names.MatchString(topic) && !slices.Contains(t.namedTopics(), topic)
}

// namedTopics returns the external topics that tasks read or write by name. A pattern leaves them out: a topic has only one
// offset in the group, and an output would go around forever.
func (t *Topology) namedTopics() (names []string) {
	for _, sub := range t.Subtopologies {
		for _, source := range sub.Sources {
			if !source.Topic.Internal {
				names = appendNew(names, source.Topic.Name)
			}
		}
		for _, sink := range sub.Sinks {
			if !sink.Internal {
				names = appendNew(names, sink.Name)
			}
		}
	}
	return names
}

// matchingPattern returns a pattern that a name matches, or "".
func (t *Topology) matchingPattern(name string) string {
	for _, sub := range t.Subtopologies {
		for _, p := range sub.Patterns {
			if p.Pattern.Names.MatchString(name) {
				return p.Topic.Name
			}
		}
	}
	return ""
}

func (t *Topology) patternWarnings() (warnings []string) {
	for _, name := range t.namedTopics() {
		if pattern := t.matchingPattern(name); pattern != "" {
			warnings = append(warnings, fmt.Sprintf(
				"pattern %s does not read topic %s, because the topology reads or writes it by name; narrow the pattern",
				pattern, name))
		}
	}
	return warnings
}
