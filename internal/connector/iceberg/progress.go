package iceberg

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
)

const (
	// keyProgress is both a property of the table, which outlasts the expiry of snapshots, and a key in the summary of each of
	// our snapshots, which says where to continue after a rollback.
	keyProgress     = "klamm.progress"
	progressVersion = 1
)

// progress is what a table stores about its topics. It is not changed once it is shared.
type progress struct {
	positions map[connect.TopicPartition]position
	// first has the offset at which the table began to read each partition.
	first map[connect.TopicPartition]int64
	// sizes has the numbers of partitions that each topic has had, in order.
	sizes map[string][]int

	// key has the columns that identify a row. It is empty for appends.
	key          []keyColumn
	keyFromValue bool

	// snapshot and sequence identify the last snapshot that any task has committed.
	snapshot, sequence int64
}

// keyColumn is a column of a table's key. Its id is 0 while the table lacks it, because it has only had nulls.
type keyColumn struct {
	Name string `json:"name"`
	ID   int    `json:"id,omitempty"`
}

// position says where a partition continues. An offset means the same record only in the same topic and the same restore.
type position struct {
	topicID, restore string
	next             int64
	// caughtUp is a time, in Unix seconds, at which the partition had no deletes after next for the rows that the table
	// has. It is 0 unless compaction could remove those.
	caughtUp int64
}

type storedProgress struct {
	Version      int           `json:"version"`
	Snapshot     int64         `json:"snapshot,omitempty,string"`
	Sequence     int64         `json:"sequence,omitempty"`
	Key          []keyColumn   `json:"key,omitempty"`
	KeyFromValue bool          `json:"keyFromValue,omitempty"`
	Topics       []storedTopic `json:"topics"`
}

// storedTopic has the partitions of a topic that share an id and a restore. Next, First and CaughtUp have one number for each
// partition. Next is -1 for the others.
type storedTopic struct {
	Name    string  `json:"name"`
	ID      string  `json:"id,omitempty"`
	Restore string  `json:"restore,omitempty"`
	Next    []int64 `json:"next"`
	First   []int64 `json:"first,omitempty"`
	Sizes   []int   `json:"sizes,omitempty"`

	CaughtUp []int64 `json:"caughtUp,omitempty"`
}

func newProgress() *progress {
	return &progress{
		positions: map[connect.TopicPartition]position{},
		first:     map[connect.TopicPartition]int64{},
		sizes:     map[string][]int{},
	}
}

// parseProgress returns nil for an empty text.
func parseProgress(text string) (*progress, error) {
	if text == "" {
		return nil, nil
	}

	var stored storedProgress
	if err := json.Unmarshal([]byte(text), &stored); err != nil {
		return nil, fmt.Errorf("its %s is damaged (%w); set it to its value in an earlier metadata file", keyProgress, err)
	}
	if stored.Version != progressVersion {
		return nil, fmt.Errorf("its %s has version %d, which this release does not know; upgrade Klamm",
			keyProgress, stored.Version)
	}

	p := newProgress()
	p.key, p.keyFromValue = stored.Key, stored.KeyFromValue
	p.snapshot, p.sequence = stored.Snapshot, stored.Sequence

	for _, topic := range stored.Topics {
		p.sizes[topic.Name] = topic.Sizes

		for i, next := range topic.Next {
			if next < 0 {
				continue
			}

			partition := connect.TopicPartition{Topic: topic.Name, Partition: int32(i)}
			at := position{topicID: topic.ID, restore: topic.Restore, next: next}
			if i < len(topic.CaughtUp) {
				at.caughtUp = topic.CaughtUp[i]
			}

			p.positions[partition] = at
			if i < len(topic.First) {
				p.first[partition] = max(topic.First[i], 0)
			}
		}
	}
	return p, nil
}

// at returns the position of a partition, whose offset is -1 if the table has none.
func (p *progress) at(partition connect.TopicPartition) position {
	if stored, ok := p.positions[partition]; ok {
		return stored
	}
	return position{next: -1}
}

func (p *progress) clone() *progress {
	copied := *p
	copied.positions, copied.first, copied.sizes = maps.Clone(p.positions), maps.Clone(p.first), maps.Clone(p.sizes)
	return &copied
}

// property returns all of the progress as text.
func (p *progress) property() string {
	return encodeProgress(storedProgress{
		Snapshot:     p.snapshot,
		Sequence:     p.sequence,
		Key:          p.key,
		KeyFromValue: p.keyFromValue,
		Topics:       p.topics(),
	})
}

// summary returns only the positions, because a table has over a thousand snapshots.
func (p *progress) summary() string {
	topics := p.topics()
	for i := range topics {
		topics[i].First, topics[i].Sizes = nil, nil
	}
	return encodeProgress(storedProgress{Topics: topics})
}

func encodeProgress(stored storedProgress) string {
	stored.Version = progressVersion
	text, _ := json.Marshal(stored) // it has only numbers and texts
	return string(text)
}

func (p *progress) topics() []storedTopic {
	compare := func(a, b connect.TopicPartition) int {
		x, y := p.positions[a], p.positions[b]
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(x.topicID, y.topicID), cmp.Compare(x.restore, y.restore),
			cmp.Compare(a.Partition, b.Partition))
	}

	topics := []storedTopic{}
	var last *storedTopic
	for _, partition := range slices.SortedFunc(maps.Keys(p.positions), compare) {
		at := p.positions[partition]
		if last == nil || last.Name != partition.Topic || last.ID != at.topicID || last.Restore != at.restore {
			topics = append(topics, storedTopic{
				Name:    partition.Topic,
				ID:      at.topicID,
				Restore: at.restore,
				Sizes:   p.sizes[partition.Topic],
			})
			last = &topics[len(topics)-1]
		}

		others := slices.Repeat([]int64{-1}, int(partition.Partition)-len(last.Next))
		last.Next = append(append(last.Next, others...), at.next)
		last.First = append(append(last.First, others...), p.first[partition])

		if at.caughtUp != 0 {
			zeros := make([]int64, int(partition.Partition)-len(last.CaughtUp))
			last.CaughtUp = append(append(last.CaughtUp, zeros...), at.caughtUp)
		}
	}
	return topics
}

// progressOf returns how far the table's current snapshot has the records of its topics, or nil if no task has committed yet. If
// the table was rolled back, that is less than its property says, and undone is the last snapshot that it has lost.
func progressOf(t *metadata.Table) (_ *progress, undone int64, _ error) {
	p, err := parseProgress(t.Properties[keyProgress])
	if err != nil || p == nil || !isRolledBack(t, p) {
		return p, 0, err
	}

	earlier, err := earlierProgress(t)
	if err != nil {
		return nil, 0, err
	}

	current := p.clone()
	for partition, at := range p.positions {
		at.next = p.first[partition]
		if stored, ok := earlier.positions[partition]; ok {
			at = stored
		}
		current.positions[partition] = at
	}

	sameOffset := func(a, b position) bool { return a.topicID == b.topicID && a.restore == b.restore && a.next == b.next }
	if maps.EqualFunc(current.positions, p.positions, sameOffset) { // only maintenance was undone
		return current, 0, nil
	}
	return current, p.snapshot, nil
}

// isRolledBack reports whether the current snapshot is known not to come from the last one that a task has committed.
func isRolledBack(t *metadata.Table, p *progress) bool {
	var oldest *metadata.Snapshot
	for oldest = range snapshot.Ancestors(t, t.Current()) {
		if oldest.SequenceNumber <= p.sequence {
			return oldest.ID != p.snapshot
		}
	}

	// Ancestors that have expired are taken to include it.
	return oldest == nil || oldest.ParentID == nil
}

// earlierProgress returns the progress of the last of our snapshots that the current one comes from.
func earlierProgress(t *metadata.Table) (*progress, error) {
	var oldest *metadata.Snapshot
	for oldest = range snapshot.Ancestors(t, t.Current()) {
		if text := oldest.Summary[keyProgress]; text != "" {
			return parseProgress(text)
		}
	}

	if oldest != nil && oldest.ParentID != nil {
		return nil, fmt.Errorf("it was rolled back to snapshot %d, "+
			"whose offsets are unknown, because the earlier snapshots have expired; "+
			"make a later snapshot the current one, or %s", t.Current().ID, recreate)
	}
	return newProgress(), nil
}
