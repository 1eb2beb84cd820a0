package search

import (
	"context"
	"fmt"
	"maps"

	"github.com/klamm/klamm/connect"
)

// conflicts tells two kinds of version conflicts apart. After a crash, records are repeated, and the index rightly keeps the
// version of a later one. After a topic was recreated or has gained partitions, the index wrongly keeps an old document. Only the
// first kind is followed by a record for the same document. So the offset of a conflict is not committed until that has arrived.
type conflicts struct {
	open map[connect.TopicPartition]*openConflicts
}

// openConflicts are the conflicts of one partition that no later record has explained yet.
type openConflicts struct {
	offsets map[document]int64
	// end is where the partition ended after the first of them. The explanations come before that.
	end int64
}

// note takes an action that the server has refused because it has the version current.
func (c *conflicts) note(ctx context.Context, env connect.SinkEnv, a action, current int64) error {
	origin := a.record.Origin
	open := c.open[origin.TopicPartition]
	if open == nil || current >= offsetVersion(open.end, a.restore) {
		topic, err := env.Topic(ctx, origin.Topic)
		if err != nil {
			return err
		}

		if open == nil {
			open = &openConflicts{offsets: map[document]int64{}}
			c.open[origin.TopicPartition] = open
		}
		if int(origin.Partition) < len(topic.Ends) {
			open.end = topic.Ends[origin.Partition]
		}
	}

	if current >= offsetVersion(open.end, a.restore) {
		return errStaleDocument(a.document, origin)
	}

	open.offsets[a.document] = origin.Offset
	return nil
}

// explain takes an action that the server has accepted.
func (c *conflicts) explain(a action) {
	partition := a.record.Origin.TopicPartition
	if open := c.open[partition]; open != nil {
		delete(open.offsets, a.document)
	}
}

// holdBack returns the offsets that may be committed, or an error if a conflict can no longer be explained.
func (c *conflicts) holdBack(next map[connect.TopicPartition]int64) (map[connect.TopicPartition]int64, error) {
	committable := maps.Clone(next)
	for partition, open := range c.open {
		if len(open.offsets) == 0 {
			delete(c.open, partition)
		}

		for d, offset := range open.offsets {
			if next[partition] >= open.end {
				return nil, errStaleDocument(d, connect.Position{TopicPartition: partition, Offset: offset})
			}

			committable[partition] = min(committable[partition], offset)
		}
	}

	return committable, nil
}

func errStaleDocument(d document, at connect.Position) error {
	return fmt.Errorf("the index %s refuses the record at topic %s, partition %d, offset %d, because its document has a higher "+
		"version that no later record has written; if the topic was recreated or has more partitions now, write to a new "+
		"index or set external.version.header, or else keep the stored documents with %s=warn",
		d.index, at.Topic, at.Partition, at.Offset, keyOnConflict)
}
