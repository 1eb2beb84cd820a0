package task

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

// bounds are where some partitions begin and end.
type bounds struct{ first, stable, end kadm.ListedOffsets }

// chooseStarts decides where the task begins in its new partitions. fetched has the group's offsets, or what
// auto.offset.reset says.
//
// It commits each start that is not the group's offset. A task without a committed offset could not tell after a restart
// that records were deleted meanwhile, and with auto.offset.reset=latest it would skip to a later end.
func (s *sink) chooseStarts(added []connect.TopicPartition, fetched map[string]map[int32]kgo.Offset) error {
	if len(added) == 0 {
		return nil
	}

	var b bounds
	if err := s.retry(s.stop, func() error { return KafkaError(s.listBounds(added, &b)) }); err != nil {
		return err
	}

	for _, p := range added {
		first, exists := b.first.Lookup(p.Topic, p.Partition)
		if !exists || first.Err != nil {
			continue // the consumer reports that the topic was deleted
		}
		stable, _ := b.stable.Lookup(p.Topic, p.Partition)
		end, _ := b.end.Lookup(p.Topic, p.Partition)

		next := s.starts[p] // the plugin's choice
		if next < 0 {
			next = fetched[p.Topic][p.Partition].EpochOffset().Offset
		}

		switch {
		case next == kgo.NewOffset().AtEnd().EpochOffset().Offset:
			next = stable.Offset
		case next == kgo.NewOffset().AtStart().EpochOffset().Offset:
			next = first.Offset
		case next >= 0 && (next < first.Offset || next > end.Offset):
			if err := s.checkStart(p, next, first.Offset); err != nil {
				return err
			}

			s.Observer.OffsetReset()
			next = first.Offset
		default:
			continue
		}

		s.starts[p], s.stored[p] = next, next
		s.hasNewStarts = true
	}

	return nil
}

// listBounds leaves the error of a deleted topic in its partitions.
func (s *sink) listBounds(partitions []connect.TopicPartition, b *bounds) error {
	topics := slices.Compact(client.Map(partitions, func(p connect.TopicPartition) string { return p.Topic }))

	return WithClient(s.stop, s.Spec, "consumer", func(cl *client.Client) error {
		var failures [3]error
		b.first, failures[0] = cl.Admin.ListStartOffsets(s.stop, topics...)
		b.stable, failures[1] = cl.Admin.ListCommittedOffsets(s.stop, topics...)
		b.end, failures[2] = cl.Admin.ListEndOffsets(s.stop, topics...)

		for _, p := range partitions {
			if first, _ := b.first.Lookup(p.Topic, -1); errors.Is(first.Err, kerr.UnknownTopicOrPartition) {
				continue
			}

			for i, listed := range []kadm.ListedOffsets{b.first, b.stable, b.end} {
				if o, ok := listed.Lookup(p.Topic, p.Partition); !ok || o.Err != nil {
					return cmp.Or(o.Err, failures[i], error(kerr.LeaderNotAvailable))
				}
			}
		}
		return nil
	})
}

// checkStart returns nil if the task may continue at the first offset of a partition, which lacks its next one.
func (s *sink) checkStart(p connect.TopicPartition, next, first int64) error {
	if next > first {
		return s.lose(s.stop, loss.BeyondEnd(p.Topic, p.Partition, next))
	}

	if !s.Spec.Config.Bool(spec.KeySkipDeleted) {
		l := loss.Deleted(p.Topic, p.Partition, next, first)
		l.Remedy = "to always skip such records, set " + spec.KeySkipDeleted + "=true"
		return s.lose(s.stop, l)
	}

	s.env().Warn("records were deleted before the task read them", "event", "connect_offset_reset",
		"topic", p.Topic, "partition", p.Partition, "offset", next)
	return nil
}

// offsetGone ends an attempt whose next offset has left its partition. The next attempt finds out why, in chooseStarts.
func (s *sink) offsetGone(topic string, partition int32) error {
	// The records that the task has read may be gone too, so this is the last chance to store them.
	if err := s.flush(); err != nil {
		return err
	}

	return connect.Retriable(fmt.Errorf("partition %d of topic %s no longer has the task's next offset", partition, topic))
}
