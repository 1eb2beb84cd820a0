package group

import (
	"bytes"
	"iter"
	"slices"
	"sort"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// partitions are partitions of topics, ordered by topic id. They are never modified, so
// copies of a member can share them.
type partitions []topicPartitions

// topicPartitions are partitions of one topic, in ascending order.
type topicPartitions struct {
	topic wire.UUID
	index []int32
	// epochs tell since which epoch of the member it has had each partition. A target
	// assignment has none.
	epochs []int32
}

func (p partitions) equal(q partitions) bool {
	return slices.EqualFunc(p, q, func(a, b topicPartitions) bool {
		return a.topic == b.topic && slices.Equal(a.index, b.index) && slices.Equal(a.epochs, b.epochs)
	})
}

// of returns the partitions of a topic.
func (p partitions) of(topic wire.UUID) topicPartitions {
	i, ok := slices.BinarySearchFunc(p, topic, byTopic)
	if !ok {
		return topicPartitions{topic: topic}
	}
	return p[i]
}

func byTopic(t topicPartitions, id wire.UUID) int { return bytes.Compare(t.topic[:], id[:]) }

// has reports whether a partition is one of them, and since which epoch.
func (t topicPartitions) has(index int32) (epoch int32, ok bool) {
	i, ok := slices.BinarySearch(t.index, index)
	if ok && t.epochs != nil {
		epoch = t.epochs[i]
	}
	return epoch, ok
}

// count returns how many partitions there are.
func (p partitions) count() int {
	n := 0
	for i := range p {
		n += len(p[i].index)
	}
	return n
}

// all yields every partition.
func (p partitions) all() iter.Seq[topicPartition] {
	return func(yield func(topicPartition) bool) {
		for i := range p {
			for _, index := range p[i].index {
				if !yield(topicPartition{p[i].topic, index}) {
					return
				}
			}
		}
	}
}

// sorted puts partitions that were just read into order, in place. Several entries for a
// topic become one.
func (p partitions) sorted() partitions {
	slices.SortStableFunc(p, func(a, b topicPartitions) int { return bytes.Compare(a.topic[:], b.topic[:]) })
	merged := p[:0]
	for _, t := range p {
		if n := len(merged); n > 0 && merged[n-1].topic == t.topic {
			last := &merged[n-1]
			last.index, last.epochs = slices.Concat(last.index, t.index), slices.Concat(last.epochs, t.epochs)
			continue
		}
		merged = append(merged, t)
	}
	for i := range merged {
		merged[i].order()
	}
	return merged
}

// order sorts the partitions of a topic, and removes those that are there twice.
func (t *topicPartitions) order() {
	if !slices.IsSorted(t.index) {
		sort.Stable(byIndex(*t))
	}
	n := 0
	for i, index := range t.index {
		if i > 0 && index == t.index[n-1] {
			continue
		}
		t.index[n] = index
		if t.epochs != nil {
			t.epochs[n] = t.epochs[i]
		}
		n++
	}
	t.index = t.index[:n]
	if t.epochs != nil {
		t.epochs = t.epochs[:n]
	}
}

type byIndex topicPartitions

func (t byIndex) Len() int           { return len(t.index) }
func (t byIndex) Less(i, j int) bool { return t.index[i] < t.index[j] }
func (t byIndex) Swap(i, j int) {
	t.index[i], t.index[j] = t.index[j], t.index[i]
	if t.epochs != nil {
		t.epochs[i], t.epochs[j] = t.epochs[j], t.epochs[i]
	}
}

// divide returns the partitions that f accepts, and the others.
func (p partitions) divide(f func(topicPartition) bool) (yes, no partitions) {
	for _, t := range p {
		var parts [2]topicPartitions
		for i, index := range t.index {
			part := &parts[1]
			if f(topicPartition{t.topic, index}) {
				part = &parts[0]
			}
			part.topic, part.index = t.topic, append(part.index, index)
			if t.epochs != nil {
				part.epochs = append(part.epochs, t.epochs[i])
			}
		}
		if len(parts[0].index) > 0 {
			yes = append(yes, parts[0])
		}
		if len(parts[1].index) > 0 {
			no = append(no, parts[1])
		}
	}
	return yes, no
}

// split is divide for whole topics.
func (p partitions) split(f func(wire.UUID) bool) (yes, no partitions) {
	for _, t := range p {
		if f(t.topic) {
			yes = append(yes, t)
		} else {
			no = append(no, t)
		}
	}
	return yes, no
}

// union returns the partitions of both. No partition may be in both.
func (p partitions) union(q partitions) partitions {
	if len(p) == 0 {
		return q
	}
	all := slices.Clone(p)
	for _, t := range q {
		i, ok := slices.BinarySearchFunc(all, t.topic, byTopic)
		if !ok {
			all = slices.Insert(all, i, t)
			continue
		}
		both := partitions{{topic: t.topic, index: slices.Concat(all[i].index, t.index), epochs: slices.Concat(all[i].epochs, t.epochs)}}
		all[i] = both.sorted()[0]
	}
	return all
}

// since returns the same partitions, all with that epoch.
func (p partitions) since(epoch int32) partitions {
	q := slices.Clone(p)
	for i := range q {
		q[i].epochs = slices.Repeat([]int32{epoch}, len(q[i].index))
	}
	return q
}

// overlap reports whether a partition is in both.
func (p partitions) overlap(q partitions) bool {
	for at := range q.all() {
		if _, ok := p.of(at.topic).has(at.index); ok {
			return true
		}
	}
	return false
}

// contain reports whether all partitions of q are in p.
func (p partitions) contain(q partitions) bool {
	for at := range q.all() {
		if _, ok := p.of(at.topic).has(at.index); !ok {
			return false
		}
	}
	return true
}
