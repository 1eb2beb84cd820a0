package cutsource

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"unique"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/protocol/record"
)

// lastOffsetType is the highest type of the keys that belong to committed offsets. The others are about members.
const lastOffsetType = 1

// offsetsState is the offsets in one partition of OffsetsTopic.
type offsetsState struct {
	committed offsets
	// pending are those of open transactions, by producer.
	pending map[int64]offsets
	// transactional has the groups that have committed in a transaction.
	transactional map[string]bool
}

type offsets map[offsetKey]offsetValue

type offsetKey struct {
	group, topic string
	partition    int32
}

type offsetValue struct {
	offset   int64
	metadata string
	topicID  mirrors.TopicID // zero if the record has none
	// position is the record's own offset. A transaction's offset does not replace one that was committed after it was sent.
	position int64
}

var errShortKey = errors.New("a record's key is too short")

func (s *offsetsState) apply(batch record.Batch, r record.Record) error {
	if s.committed == nil {
		*s = offsetsState{committed: offsets{}, pending: map[int64]offsets{}, transactional: map[string]bool{}}
	}

	switch {
	case batch.IsControl():
		return s.applyMarker(batch.ProducerID(), r)
	case len(r.Key) < 2:
		return errShortKey
	case binary.BigEndian.Uint16(r.Key) > lastOffsetType:
		return nil
	}

	var k kmsg.OffsetCommitKey
	if err := k.ReadFrom(r.Key); err != nil {
		return err
	}

	key := offsetKey{group: unique.Make(k.Group).Value(), topic: unique.Make(k.Topic).Value(), partition: k.Partition}
	if r.Value == nil {
		delete(s.committed, key)
		for _, pending := range s.pending {
			delete(pending, key)
		}
		return nil
	}

	var v kmsg.OffsetCommitValue
	if err := v.ReadFrom(r.Value); err != nil {
		return err
	}

	into := s.committed
	if batch.IsTransactional() {
		if s.pending[batch.ProducerID()] == nil {
			s.pending[batch.ProducerID()] = offsets{}
		}
		into = s.pending[batch.ProducerID()]
		s.transactional[key.group] = true
	}

	into[key] = offsetValue{offset: v.Offset, metadata: v.Metadata, topicID: v.TopicID, position: r.Offset}
	return nil
}

func (s *offsetsState) applyMarker(producer int64, r record.Record) error {
	kind, err := record.ParseControl(r.Key)
	if err != nil {
		return err
	}

	if kind == record.ControlCommit {
		s.committed.commit(s.pending[producer])
	}
	delete(s.pending, producer)
	return nil
}

func (all offsets) commit(transaction offsets) {
	for key, v := range transaction {
		if old, exists := all[key]; !exists || old.position < v.position {
			all[key] = v
		}
	}
}

func (l *coordinatorLog) applyTransaction(batch record.Batch, r record.Record) error {
	if batch.IsControl() {
		return nil
	}

	delete(l.committing, string(r.Key))
	if r.Value == nil {
		return nil
	}

	var v kmsg.TxnMetadataValue
	if err := v.ReadFrom(r.Value); err != nil {
		return err
	}

	if v.State == kmsg.TransactionStatePrepareCommit {
		l.committing[string(r.Key)] = v.ProducerID
	}
	return nil
}

// committing returns the sorted producers whose commit is decided.
func (logs coordinatorLogs) committing() (producers []int64) {
	for _, l := range logs {
		producers = slices.AppendSeq(producers, maps.Values(l.committing))
	}

	slices.Sort(producers)
	return producers
}

// groups returns the offsets that the included groups have in the topics of a cut. Those of a transaction count once its
// commit is decided, as its records do.
func (logs coordinatorLogs) groups(cut *Cut, includes func(group string) bool) map[string]*mirrors.CutGroup {
	groups := map[string]*mirrors.CutGroup{}
	add := func(key offsetKey, v offsetValue) {
		topic, isCopied := cut.Topics[key.topic]
		isStale := v.topicID != mirrors.TopicID{} && v.topicID != topic.ID
		if !isCopied || isStale || v.offset < 0 || key.partition < 0 || int(key.partition) >= len(topic.Ends) {
			return
		}

		if groups[key.group] == nil {
			groups[key.group] = &mirrors.CutGroup{}
		}
		groups[key.group].Offsets = append(groups[key.group].Offsets, mirrors.CutOffset{
			Topic:     key.topic,
			Partition: key.partition,
			Offset:    min(v.offset, topic.Ends[key.partition]), // beyond it, the group would skip the next records
			Metadata:  v.metadata,
		})
	}

	for _, l := range logs {
		l.offsets.each(cut.Committing, add)
		for name := range l.offsets.transactional {
			if groups[name] != nil {
				groups[name].Transactional = true
			}
		}
	}

	maps.DeleteFunc(groups, func(name string, _ *mirrors.CutGroup) bool { return !includes(name) })
	for _, g := range groups {
		slices.SortFunc(g.Offsets, compareOffsets)
	}
	return groups
}

// each calls f for the offsets that the partition has once some producers' transactions are committed.
func (s *offsetsState) each(committing []int64, f func(offsetKey, offsetValue)) {
	decided := offsets{}
	for _, producer := range committing {
		decided.commit(s.pending[producer])
	}

	for key, v := range s.committed {
		if newer, exists := decided[key]; !exists || newer.position < v.position {
			delete(decided, key)
			f(key, v)
		}
	}
	for key, v := range decided {
		f(key, v)
	}
}
