package points

import (
	"bytes"
	"maps"
	"slices"
)

// PartVersion is the format of the parts that this release writes.
const PartVersion = 1

// idsPerPart keeps a part below 64 KiB. A topic of a job, which is the longest entry, takes 50 bytes.
const idsPerPart = 1000

// Part is a part of a change to a [State] that does not fit into one record. The parts name only what has changed in the
// lists, so a small change to a large state is small too.
type Part struct {
	Version int `json:"version"`
	// Scrubbed leave State.Purged, and then Purged are appended to it.
	Scrubbed []UUID `json:"scrubbed,omitempty"`
	Purged   []UUID `json:"purged,omitempty"`
	// Topics are those of a new job. They never change while it runs.
	Topics map[UUID]UUID `json:"topics,omitempty"`
	// Last is set in the last part, with which the change takes effect. It is the new state without the two lists.
	Last *State `json:"last,omitempty"`
}

// PartsTo returns the parts that turn s into next.
func (s *State) PartsTo(next *State) (parts []Part) {
	var scrubbed []UUID
	added := next.Purged
	for _, id := range s.Purged {
		if len(added) > 0 && added[0] == id {
			added = added[1:]
		} else {
			scrubbed = append(scrubbed, id)
		}
	}

	for ids := range slices.Chunk(scrubbed, idsPerPart) {
		parts = append(parts, Part{Version: PartVersion, Scrubbed: ids})
	}
	for ids := range slices.Chunk(added, idsPerPart) {
		parts = append(parts, Part{Version: PartVersion, Purged: ids})
	}
	if next.Job != nil && !s.runs(next.Job) {
		parts = append(parts, partsOfTopics(next.Job.Topics)...)
	}

	return append(parts, Part{Version: PartVersion, Last: next.withLists(nil, nil)})
}

func partsOfTopics(topics map[UUID]UUID) (parts []Part) {
	sorted := slices.SortedFunc(maps.Keys(topics), func(a, b UUID) int { return bytes.Compare(a[:], b[:]) })
	for ids := range slices.Chunk(sorted, idsPerPart) {
		part := Part{Version: PartVersion, Topics: map[UUID]UUID{}}
		for _, id := range ids {
			part.Topics[id] = topics[id]
		}
		parts = append(parts, part)
	}
	return parts
}

// After returns the state after all parts of one change. s does not change.
func (s *State) After(parts []Part) *State {
	var scrubbed, added []UUID
	topics := map[UUID]UUID{}
	for _, part := range parts {
		scrubbed = append(scrubbed, part.Scrubbed...)
		added = append(added, part.Purged...)
		maps.Copy(topics, part.Topics)
	}

	last := parts[len(parts)-1].Last
	if s.runs(last.Job) {
		topics = s.Job.Topics
	}

	gone := SetOf(scrubbed)
	kept := slices.DeleteFunc(slices.Clone(s.Purged), func(id UUID) bool { return gone[id] })
	return last.withLists(slices.Concat(kept, added), topics)
}

// runs reports whether a job, which may be nil, is the one that is under way.
func (s *State) runs(job *Job) bool { return job != nil && s.Job != nil && s.Job.ID == job.ID }

// withLists returns a copy with other purged topics, and other topics in its job if it has one.
func (s *State) withLists(purged []UUID, topics map[UUID]UUID) *State {
	next := *s
	next.Purged = purged

	if s.Job != nil {
		next.Job = new(*s.Job)
		next.Job.Topics = topics
	}
	return &next
}
