package delivery

import (
	"cmp"
	"math/bits"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/broker/share"
)

// maxDropCounts limits the share partitions whose dropped records a broker remembers.
const maxDropCounts = 10_000

// Dropped counts the records of a partition that a group without a dead letter topic has given up on at its delivery
// limit, since the broker has started.
type Dropped struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Records   int64  `json:"records"`
	// Last is the offset of the latest.
	Last int64 `json:"last_offset"`
}

// noteDropped counts and logs records that the group has dropped. mu is held.
func (p *Partition) noteDropped(d share.Dropped) {
	s := p.set
	s.metrics.dropped.Add(float64(d.Records))

	s.mu.Lock()
	before := s.dropped[p.key].Records
	total := Dropped{Topic: p.replica.Topic(), Partition: p.key.Index, Records: before + d.Records, Last: d.Last}
	if before == 0 && len(s.dropped) >= maxDropCounts {
		clear(s.dropped)
	}
	s.dropped[p.key] = total
	s.mu.Unlock()

	if hasDoubled := bits.Len64(uint64(total.Records)) > bits.Len64(uint64(before)); hasDoubled {
		p.log.Warn("a share group has given up on records, and has no dead letter topic for them; "+
			"klamm share redrive can return them while their topic has them",
			"event", "share_records_dropped", "count", total.Records, "offset", d.Last)
	}
}

// droppedBy returns what a group has dropped of the topics that exist and that the caller may see.
func (s *Set) droppedBy(group string, sees func(topic string) bool) (list []Dropped) {
	s.mu.Lock()
	for key, d := range s.dropped {
		if key.Group == group && s.image.TopicByID(key.Topic) != nil {
			list = append(list, d)
		}
	}
	s.mu.Unlock()

	slices.SortFunc(list, func(a, b Dropped) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return slices.DeleteFunc(list, func(d Dropped) bool { return !sees(d.Topic) })
}
