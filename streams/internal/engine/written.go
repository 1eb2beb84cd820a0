package engine

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/protocol/jobs"
	"github.com/klamm/klamm/internal/protocol/taskmeta"
	"github.com/klamm/klamm/streams/internal/task"
)

// written is what an offset says about a topic that its task has written.
type written struct {
	known bool
	id    string // as from taskmeta.ShortID
	end   int64
	// mirrored says that the offset was committed in a cluster that the topic was mirrored from.
	mirrored bool
}

func writtenIn(metadata, topic string) written {
	m, _ := taskmeta.Parse(metadata)
	for _, e := range m.Entries {
		if id, ok := strings.CutPrefix(e.Name, taskmeta.WrittenPrefix(topic)); ok {
			return written{known: true, id: id, end: e.Value}
		}
	}

	return written{}
}

// written returns what the offsets that a task starts from say about a topic.
// It gives the topic's id here in place of one that the topic was mirrored from.
func (s *session) written(sl *slot, topic string) (w written) {
	for _, start := range sl.starts {
		if found := writtenIn(start.Metadata, topic); found.known && found.end >= w.end {
			w = found
		}
	}

	if slices.ContainsFunc(s.topics.sourceIDs[topic], func(id [16]byte) bool { return taskmeta.ShortID(id) == w.id }) {
		w.id = taskmeta.ShortID(s.topics.ids[topic])
		w.mirrored = true
	}

	return w
}

// notes returns the entries that a task commits for the checks of its next start.
func (s *session) notes(sl *slot, input string) (notes []taskmeta.Entry) {
	if size := sl.starts[input].firstSize; size != 0 {
		notes = append(notes, taskmeta.Entry{Name: firstSizeEntry, Value: int64(size)})
	}

	ids := s.latestTopics.Load().ids
	for _, topic := range s.in.writtenTopics(s.subtopology(sl.id)) {
		if id, exists := ids[topic]; exists {
			name := taskmeta.WrittenPrefix(topic) + taskmeta.ShortID(id)
			notes = append(notes, taskmeta.Entry{Name: name, Value: sl.changelogEnds[topic]})
		}
	}

	if len(notes) == 0 { // the brokers keep the offsets of a task that has an entry of Klamm's
		notes = append(notes, taskmeta.Entry{Name: jobs.Mark})
	}
	return notes
}

// writtenTopics returns the changelogs and the sinks of a subtopology.
func (in *Instance) writtenTopics(sub *task.Subtopology) (names []string) {
	t := in.o.Topology
	for _, store := range sub.Stores {
		names = append(names, t.Changelog(store))
	}
	for _, sink := range sub.Sinks {
		if name := t.TopicName(sink); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}

	return names
}

// noteChangelogEnds takes the offsets of the last changelog records, which the brokers have acknowledged. It refuses one
// before an earlier record, because the changelog has then lost the state that it builds on.
func (s *session) noteChangelogEnds(written changelogs) error {
	for store, out := range written {
		for _, sl := range s.active {
			previous, owns := sl.changelogEnds[out.topic]
			if !owns || sl.id.Partition != store.Partition {
				continue
			}

			end := out.target.End(store.Partition)
			if end <= previous {
				s.in.diverged.Store(topicPartition{out.topic, store.Partition}, true)
				return restartError{fmt.Errorf("partition %d of changelog %s has lost records", store.Partition, out.topic)}
			}
			sl.changelogEnds[out.topic] = end
		}
	}

	return nil
}
