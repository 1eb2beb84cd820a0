package mirrors

import (
	"encoding/json"
	"slices"
	"unique"
)

// Offset is where a group is in a partition.
type Offset struct {
	PartitionID
	At int64
}

// Offsets are a group's offsets, sorted by topic and partition. They are stored as an object of topics, each an object of
// partitions. A map for each topic would take seven times the memory, and every reader of StateTopic keeps all groups' offsets.
type Offsets []Offset

// Has reports whether the group is at that offset.
func (all Offsets) Has(o Offset) bool {
	i, found := slices.BinarySearchFunc(all, o, compareOffsets)
	return found && all[i].At == o.At
}

// Topics returns the topics in order, each once.
func (all Offsets) Topics() (topics []string) {
	for _, o := range all {
		topics = append(topics, o.Topic)
	}
	return slices.Compact(topics)
}

// MarshalJSON implements json.Marshaler. It keeps nil apart from empty.
func (all Offsets) MarshalJSON() ([]byte, error) {
	if all == nil {
		return []byte("null"), nil
	}

	byTopic := map[string]map[int32]int64{}
	for _, o := range all {
		if byTopic[o.Topic] == nil {
			byTopic[o.Topic] = map[int32]int64{}
		}
		byTopic[o.Topic][o.Index] = o.At
	}
	return json.Marshal(byTopic)
}

// UnmarshalJSON implements json.Unmarshaler.
func (all *Offsets) UnmarshalJSON(text []byte) error {
	var byTopic map[string]map[int32]int64
	if err := json.Unmarshal(text, &byTopic); err != nil || byTopic == nil {
		return err
	}

	*all = make(Offsets, 0, len(byTopic))
	for topic, partitions := range byTopic {
		topic = unique.Make(topic).Value() // many groups read the same topics
		for index, at := range partitions {
			*all = append(*all, Offset{PartitionID{topic, index}, at})
		}
	}

	slices.SortFunc(*all, compareOffsets)
	return nil
}

func compareOffsets(a, b Offset) int { return a.Compare(b.PartitionID) }
