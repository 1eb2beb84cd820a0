//go:build linux

package main

import (
	"fmt"
	"iter"
)

const (
	// quietSegments and quietTransactions describe each topic that is not busy.
	quietSegments     = 3
	quietTransactions = 40

	// busyValueBytes and quietValueBytes are the sizes of committed records.
	busyValueBytes  = 4 << 10
	quietValueBytes = 100

	// largeAbortedBytes is the size of the aborted records in the first busy topic. It makes that topic so large that a step
	// which reads it from its start stands out. A few large batches would not do, because a scan of headers skips those.
	largeAbortedBytes = 3 << 10

	// firstProducer is far above the ids that a cluster hands out during a run.
	firstProducer = 1 << 40
)

// model is what the cluster must contain.
type model struct {
	size
	// all are the topics: first the busy ones, then the quiet ones.
	all []*topic
	// bytes is the size of one copy of all planted segments.
	bytes int64
}

// topic is the history of a topic's only partition. Each segment has some aborted transactions of one record, and ends with one
// committed batch. Every transaction and every batch has a producer of its own.
type topic struct {
	name         string
	segments     int64
	transactions int64
	batchRecords int64 // in each committed batch
	valueBytes   int   // of each committed record
	abortedBytes int   // of each aborted record

	// appended counts the records that were written after the planted ones.
	appended int64
}

// segment is a part of a topic's history. Offsets from base to committed belong to aborted transactions, which take one for the
// record and one for the marker.
type segment struct {
	base, committed, end int64
}

func newModel(s size) *model {
	m := &model{size: s}
	quiet := s.topics() - busyTopics

	for i := range int64(busyTopics) {
		m.all = append(m.all, &topic{
			name:         fmt.Sprint("busy-", i),
			segments:     share(s.segments()-quiet*quietSegments, busyTopics, i),
			transactions: share(s.transactions()-quiet*quietTransactions, busyTopics, i),
			batchRecords: 4,
			valueBytes:   busyValueBytes,
		})
	}

	m.all[0].abortedBytes = largeAbortedBytes

	// Neighbors end at different offsets, so that an answer about the wrong topic is noticed.
	for i := range quiet {
		m.all = append(m.all, &topic{
			name:         fmt.Sprintf("quiet-%05d", i),
			segments:     quietSegments,
			transactions: quietTransactions,
			batchRecords: 1 + i%7,
			valueBytes:   quietValueBytes,
		})
	}

	return m
}

func (m *model) busy() []*topic { return m.all[:busyTopics] }

func (m *model) quiet() []*topic { return m.all[busyTopics:] }

// group returns the name of a group, and its committed offsets by topic. Groups read only quiet topics, which get no new
// records. Every tenth group is one batch behind, and the others have read everything.
func (m *model) group(index int64) (name string, offsets map[string]int64) {
	quiet := m.quiet()
	offsets = map[string]int64{}

	for i := range m.offsetsPerGroup() {
		t := quiet[(index+i)%int64(len(quiet))]
		offsets[t.name] = t.end()
		if index%10 == 0 {
			offsets[t.name] -= t.batchRecords
		}
	}

	return fmt.Sprintf("reader-%05d", index), offsets
}

// history returns the planted segments in order.
func (t *topic) history() iter.Seq[segment] {
	return func(yield func(segment) bool) {
		var s segment
		for i := range t.segments {
			s.base = s.end
			s.committed = s.base + 2*share(t.transactions, t.segments, i)
			s.end = s.committed + t.batchRecords

			if !yield(s) {
				return
			}
		}
	}
}

// end returns the log end offset.
func (t *topic) end() int64 { return 2*t.transactions + t.segments*t.batchRecords + t.appended }

// committed returns the offsets that a consumer with read_committed must get, in order.
func (t *topic) committed() (offsets []int64) {
	for s := range t.history() {
		for offset := s.committed; offset < s.end; offset++ {
			offsets = append(offsets, offset)
		}
	}

	for offset := t.end() - t.appended; offset < t.end(); offset++ {
		offsets = append(offsets, offset)
	}

	return offsets
}

// value returns the value of the committed record at an offset.
func (t *topic) value(offset int64) []byte {
	value := make([]byte, t.valueBytes)
	copy(value, fmt.Sprint(t.name, "@", offset))
	return value
}

// producerAt returns the id of the producer whose batch or transaction begins at an offset.
func producerAt(offset int64) int64 { return firstProducer + offset }

// topicNames returns the names of some topics.
func topicNames(topics []*topic) (names []string) {
	for _, t := range topics {
		names = append(names, t.name)
	}

	return names
}

// share divides a total evenly into parts, and returns the one with an index.
func share(total, parts, index int64) int64 { return total*(index+1)/parts - total*index/parts }
