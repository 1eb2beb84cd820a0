package materialize

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
)

// Bound is what the writers of the inputs say about a cut, by topic. It lacks the topics whose writers say nothing.
type Bound map[string]TopicBound

// TopicBound is what the writer of a topic says about a cut.
type TopicBound struct {
	// SourceTime is the time of the writer's own source at the cut, in ms since 1970, or 0.
	SourceTime int64
	// Notices say how the topic differs from that source.
	Notices []string
	// Unready says why a result must not have its first cut yet, or is empty.
	Unready string
	// Replaced is for the program.
	Replaced map[uint32]int64
}

// Snapshots returns a checksum of Replaced for some topics, which can change while their offsets do not. It is 0 only if the
// bound has none of them.
func (b Bound) Snapshots(topics []string) (sum uint32) {
	for _, topic := range topics {
		if _, ok := b[topic]; ok {
			sum |= 1
		}
		for origin, began := range b[topic].Replaced {
			sum += crc32.ChecksumIEEE(fmt.Append(nil, topic, origin, began)) << 1
		}
	}

	return sum
}

// isSame reports whether two bounds give the same result for the same records of some topics.
func (b Bound) isSame(other Bound, topics []string) bool {
	return !slices.ContainsFunc(topics, func(topic string) bool {
		return !slices.Equal(b[topic].Notices, other[topic].Notices) || !maps.Equal(b[topic].Replaced, other[topic].Replaced)
	})
}

// sourceTime returns the earliest SourceTime of some topics, or 0 if none has one.
func (b Bound) sourceTime(topics []string) (earliest int64) {
	for _, topic := range topics {
		if at := b[topic].SourceTime; at != 0 && (earliest == 0 || at < earliest) {
			earliest = at
		}
	}

	return earliest
}

// unready returns the first Unready of some topics, or "".
func (b Bound) unready(topics []string) string {
	for _, topic := range topics {
		if reason := b[topic].Unready; reason != "" {
			return reason
		}
	}

	return ""
}
