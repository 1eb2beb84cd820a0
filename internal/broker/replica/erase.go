package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// ErrEraseLater marks the errors of Erase that are no failures: the replica is in a state that ends by itself.
var ErrEraseLater = errors.New("the erasure continues after that")

// Erase removes the records of the erasures in one topic from all files of this broker. Observe has seen them. Calls must not
// overlap.
func (s *Set) Erase(ctx context.Context, all []*erasing.Erasure) error {
	var parts []erasure.Part
	for _, e := range all {
		for _, part := range e.Parts {
			if slices.Contains(e.Brokers, s.cfg.NodeID) || e.Done() { // or each start would read whole logs
				part.Keys = erasure.Keys{}
			}
			parts = append(parts, part)
		}
	}

	for _, part := range erasure.Merge(parts) {
		p, err := s.replicaToErase(all[0], part.Partition)
		if p != nil {
			err = p.erase(ctx, part.Keys)
		}
		if err != nil {
			return fmt.Errorf("partition %d: %w", part.Partition, err)
		}
	}

	// A replica that has left this broker lately still has files, and entries in the write-ahead log.
	for _, d := range s.cfg.Dirs {
		if err := d.EraseDeleted(ctx); err != nil {
			return fmt.Errorf("log directory %s: %w", d.Path(), err)
		}
	}

	s.observing.Lock()
	defer s.observing.Unlock()
	for _, e := range all {
		s.erasures.applied[e.ID] = true
	}
	s.hideErased(s.latestImage())
	return nil
}

// replicaToErase returns this broker's replica of a partition, or nil if it has none. It deletes the former ones that are set
// aside. They are kept only in case the metadata is wrong, and could not be rewritten without opening them.
func (s *Set) replicaToErase(e *erasing.Erasure, index int32) (*Partition, error) {
	s.observing.Lock()
	defer s.observing.Unlock()

	image := s.latestImage()
	topic := image.ErasureIndex().Topic(e)

	var ids []wire.UUID
	for _, id := range e.TopicIDs {
		ids = append(ids, wire.UUID(id))
	}

	var p *Partition
	if topic != nil {
		ids = slices.Concat(ids, topic.Origin.IDs(), []wire.UUID{topic.ID})

		var err error
		if p, err = s.currentReplica(image, topic, index); err != nil {
			return nil, err
		}
	}

	for _, d := range s.cfg.Dirs {
		for _, id := range ids {
			d.DeleteAside(id, index)
		}
	}
	return p, nil
}

// currentReplica returns the replica that the metadata gives this broker, or nil, or why it cannot be rewritten now.
func (s *Set) currentReplica(image *metadata.Image, topic *metadata.Topic, index int32) (*Partition, error) {
	if int(index) >= len(topic.Partitions) || !slices.Contains(topic.Partitions[index].Replicas, s.cfg.NodeID) {
		return nil, nil
	}

	switch p, err := s.PartitionByID(topic.ID, index); {
	case image.DeletedTopic(topic.ID) != nil:
		return nil, fmt.Errorf("the topic is deleted, and can be restored; %w", ErrEraseLater)
	case image.Backup().Loading(topic.ID):
		return nil, fmt.Errorf("the topic is being restored; %w", ErrEraseLater)
	case errors.Is(err, code.KafkaStorageError):
		return nil, errors.New("its log cannot be opened")
	default:
		return p, err
	}
}

// erase removes the hidden records from the replica's files, and the old records of some keys too.
func (p *Partition) erase(ctx context.Context, keys erasure.Keys) error {
	to, at := p.log.destination.Load(), p.log.at.Load()
	if to == at { // the old log is about to be deleted
		return fmt.Errorf("it is moving to another log directory; %w", ErrEraseLater)
	}

	if keys.Len() > 0 && at.log.Options().Compact {
		older, err := findOlder(ctx, at.log, keys, p.validator.codecs)
		if err != nil {
			return err
		}
		p.hidden.setOlder(older)
		defer p.hidden.setOlder(erasure.Set{})
	}

	err := eraseIn(ctx, at.log, keys)
	if err == nil && to != nil {
		err = eraseIn(ctx, to.log, keys)
	}

	// A move that has begun meanwhile may have copied some of the older records before they were hidden.
	if p.log.destination.Load() != to || p.log.at.Load() != at {
		return fmt.Errorf("it is moving to another log directory; %w", ErrEraseLater)
	}
	return err
}

// eraseIn removes the hidden records from a log. Erased keys may also have records before its start, where no search looks.
func eraseIn(ctx context.Context, l *commitlog.Log, keys erasure.Keys) error {
	if keys.Len() > 0 {
		if err := l.EraseBeforeStart(ctx); err != nil {
			return err
		}
	}

	_, err := l.Erase(ctx)
	return err
}

// findOlder returns the records that a compacted log has for some erased keys. Replicas compact at different times, so
// this one may have versions that the leader had dropped when the client searched it.
func findOlder(ctx context.Context, l *commitlog.Log, keys erasure.Keys, codecs *record.Codecs) (erasure.Set, error) {
	var s commitlog.Slice
	defer s.Release()

	var found []erasure.Record
	note := func(_ record.Record, at erasure.Record, erased bool) {
		if erased {
			found = append(found, at)
		}
	}

	bounds := l.Bounds()
	end := min(bounds.End, keys.End())
	for next := bounds.Start; next < end; next = s.NextOffset() {
		err := l.Read(&s, next, bounds.End, chunk, true, commitlog.ReadBytes.As(iosched.Bulk))
		if err := errors.Join(ctx.Err(), err); err != nil {
			return erasure.Set{}, fmt.Errorf("read offset %d: %w", next, err)
		}
		if s.Len() == 0 {
			break
		}
		if err := keys.Find(codecs, s.Bytes(), note); err != nil {
			return erasure.Set{}, fmt.Errorf("read offset %d: %w", next, err)
		}
	}
	return erasure.NewSet(found...), nil
}
