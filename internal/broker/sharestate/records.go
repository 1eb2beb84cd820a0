package sharestate

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Records of __share_group_state begin with two bytes: the type in the key, and the version in the value.
const (
	headerLength  = 2
	snapshotType  = 0 // the whole state of a partition; without a value, it has none any more
	updateType    = 1 // what has changed
	recordVersion = 0
)

func header(n uint16) []byte { return binary.BigEndian.AppendUint16(nil, n) }

// snapshotRecord returns the record with the whole state of a partition.
func snapshotRecord(k Key, p *partition) machine.Record {
	v := wire.NewShareSnapshotValue()
	v.SnapshotEpoch, v.StateEpoch, v.LeaderEpoch, v.StartOffset, v.DeliveryCompleteCount = p.snapshot, p.epoch, p.leader, p.start, p.complete
	v.CreateTimestamp, v.WriteTimestamp = p.created, p.written
	for _, b := range p.batches {
		b.Tags = nil
		v.StateBatches = append(v.StateBatches, wire.ShareSnapshotValueStateBatch(b))
	}
	return machine.Record{Key: snapshotKey(k), Value: v.Append(header(recordVersion), recordVersion)}
}

func snapshotKey(k Key) []byte {
	key := wire.ShareSnapshotKey{GroupId: k.Group, TopicId: k.Topic, Partition: k.Partition}
	return key.Append(header(snapshotType), 0)
}

// updateRecord returns the record with what has changed: the batches of p are only the new ones.
func updateRecord(k Key, p *partition) machine.Record {
	key := wire.ShareUpdateKey{GroupId: k.Group, TopicId: k.Topic, Partition: k.Partition}
	v := wire.NewShareUpdateValue()
	v.SnapshotEpoch, v.LeaderEpoch, v.StartOffset, v.DeliveryCompleteCount = p.snapshot, p.leader, p.start, p.complete
	for _, b := range p.batches {
		b.Tags = nil
		v.StateBatches = append(v.StateBatches, wire.ShareUpdateValueStateBatch(b))
	}
	return machine.Record{Key: key.Append(header(updateType), 0), Value: v.Append(header(recordVersion), recordVersion)}
}

// Apply implements machine.Machine.
func (m *Machine) Apply(r machine.Record) error {
	if r.Control != machine.Data {
		return nil // the shard's own records belong to no transaction
	}
	if len(r.Key) < headerLength {
		return fmt.Errorf("sharestate: a record's key of %d bytes is too short for its type", len(r.Key))
	}
	typ := binary.BigEndian.Uint16(r.Key)
	if typ != snapshotType && typ != updateType && typ != notesType {
		return nil // Kafka ignores types that it does not know, too
	}
	var id wire.ShareSnapshotKey // that of an update is the same
	d := wire.NewDecoder(r.Key[headerLength:])
	if id.Decode(&d, 0); d.Err() != nil {
		return fmt.Errorf("sharestate: the key of a record: %w", d.Err())
	}
	k := Key{id.GroupId, id.TopicId, id.Partition}
	if r.Value == nil {
		delete(m.partitions, k)
		return nil
	}
	if len(r.Value) < headerLength || binary.BigEndian.Uint16(r.Value) != recordVersion {
		return fmt.Errorf("sharestate: the record of %s has an unknown version: a newer release may have written the log", k)
	}
	p := m.partitions[k]
	if p == nil && typ == notesType {
		return nil // the log begins after the record that they belong to, so a later snapshot has them
	}
	if p == nil {
		p = &partition{}
	}
	read := p.restore
	switch typ {
	case updateType:
		read = p.update
	case notesType:
		read = p.annotate
	}
	if err := read(r.Value[headerLength:]); err != nil {
		return fmt.Errorf("sharestate: the record of %s: %w", k, err)
	}
	p.fence = max(p.fence, p.leader)
	if m.partitions[k] == nil { // only a new key is copied: assigning to an old one would store this one's string, whose memory is reused
		k.Group = strings.Clone(k.Group)
		m.partitions[k] = p
	}
	return nil
}

// restore applies the value of a snapshot.
func (p *partition) restore(value []byte) error {
	v := wire.NewShareSnapshotValue()
	d := wire.NewDecoder(value)
	if v.Decode(&d, recordVersion); d.Err() != nil {
		return d.Err()
	}
	*p = partition{snapshot: v.SnapshotEpoch, epoch: v.StateEpoch, leader: v.LeaderEpoch, fence: p.fence, start: v.StartOffset, complete: v.DeliveryCompleteCount,
		created: v.CreateTimestamp, written: v.WriteTimestamp, batches: make([]Batch, len(v.StateBatches))}
	for i, b := range v.StateBatches {
		p.batches[i] = Batch(b)
	}
	return nil
}

// update applies the value of an update.
func (p *partition) update(value []byte) error {
	v := wire.NewShareUpdateValue()
	d := wire.NewDecoder(value)
	if v.Decode(&d, recordVersion); d.Err() != nil {
		return d.Err()
	}
	if v.LeaderEpoch != -1 {
		p.leader = v.LeaderEpoch
	}
	if v.StartOffset != NoOffset {
		p.start = v.StartOffset
	}
	p.complete, p.batches = v.DeliveryCompleteCount, merge(p.batches, batchesOf(v), p.start)
	p.updates++
	return nil
}

func batchesOf(v *wire.ShareUpdateValue) []Batch {
	batches := make([]Batch, len(v.StateBatches))
	for i, b := range v.StateBatches {
		batches[i] = Batch(b)
	}
	return batches
}

// Snapshot implements machine.Machine. The partitions are in order.
func (m *Machine) Snapshot(emit func(machine.Record)) {
	for _, k := range slices.SortedStableFunc(maps.Keys(m.partitions), compareKeys) {
		p := m.partitions[k]
		if p.fence > p.leader { // the next machine has to learn both
			fenced := *p
			fenced.leader, fenced.batches = p.fence, nil
			emit(snapshotRecord(k, &fenced))
		}
		for _, r := range withNotes(snapshotRecord(k, p), k, p) {
			emit(r)
		}
	}
}
