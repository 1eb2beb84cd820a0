package metadata

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"reflect"
	"slices"

	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Tier is what the metadata knows about the uploaded records of one partition. It outlives its topic until the objects
// are deleted.
//
//   - Start is the partition's first offset. It never moves back.
//   - End is the offset after the last uploaded record, and at least Start. Replicas may delete what is before it.
//   - EndEpoch is the leader epoch of the record before End, or -1 if that is before Start.
//   - Bytes and MaxTimestamp sum up the extents.
//   - UploadedAt is when End last moved or the entry was created, in ms since 1970.
//   - Manifest is the key of the manifest, or "" before the first. It may begin before Start and end before End.
//   - Sequence grows with each manifest. An object with at most this sequence can no longer be committed.
//   - Inherited are the other homes whose objects belong to the partition, because it was restored from them.
//   - Phase is zero, except while tiering is being turned off.
//   - Successors have all records from Start on, so a leader that lacks some hands over to them in TierCopying.
type Tier wire.TierEntry

// The phases of a partition whose tiering is being turned off. Its logs may begin at different offsets, so it keeps its
// objects until that no longer matters.
const (
	// TierStopping lasts until the leader has chosen the start. No replica drops uploaded records any more.
	TierStopping int8 = iota + 1
	// TierCopying lasts until every replica has the records from that start on.
	TierCopying
)

// Disabling reports whether tiering is being turned off. t may be nil.
func (t *Tier) Disabling() bool { return t != nil && t.Phase != 0 }

// PartitionID identifies a partition.
type PartitionID struct {
	Topic wire.UUID
	Index int32
}

func (a PartitionID) compare(b PartitionID) int {
	return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Index, b.Index))
}

// ParseTier reads what Tier.Encode has returned. The result shares no memory with b.
func ParseTier(b []byte) (*Tier, error) {
	var entry wire.TierEntry
	d := wire.NewStoredDecoder(slices.Clone(b))
	entry.Decode(&d, 0)
	if err := d.Done(); err != nil {
		return nil, corrupt("the entry of a tiered partition cannot be read: %v", err)
	}

	return (*Tier)(&entry), nil
}

// Encode returns the entry as it is stored and sent.
func (t *Tier) Encode() []byte { return (*wire.TierEntry)(t).Append(nil, 0) }

// Partition returns the partition that the entry belongs to.
func (t *Tier) Partition() PartitionID { return PartitionID{t.TopicId, t.PartitionIndex} }

// Record returns the record that creates or replaces the entry.
func (t *Tier) Record() Record { return &wire.NoOpRecord{Tags: wire.OneTag(tagged.Tier, t.Encode())} }

// Removal returns the record that removes the entry.
func (t *Tier) Removal() Record {
	id := binary.BigEndian.AppendUint32(slices.Clone(t.TopicId[:]), uint32(t.PartitionIndex))
	return &wire.NoOpRecord{Tags: wire.OneTag(tagged.RemovedTier, id)}
}

// Tier returns the entry of a partition, or nil.
func (i *Image) Tier(id PartitionID) *Tier {
	t, _ := getItem(&i.tiers, id)
	return t.Tier
}

// Tiers yields all entries, sorted by topic id and partition.
func (i *Image) Tiers() iter.Seq[*Tier] {
	return func(yield func(*Tier) bool) {
		for t := range allItems(&i.tiers) {
			if !yield(t.Tier) {
				return
			}
		}
	}
}

// Abandoned reports whether nothing needs the objects of an entry: its topic is gone for good, or no longer tiered.
func (i *Image) Abandoned(t *Tier) bool {
	if topic := i.TopicByID(t.TopicId); topic != nil {
		return !t.Disabling() && !tiering.Enabled(i.Config(TopicResource, topic.Name))
	}
	if deleted := i.DeletedTopic(t.TopicId); deleted != nil {
		return !t.Disabling() && !tiering.Enabled(deleted.Configs)
	}
	return true
}

// WithLeaderEpoch returns the record that starts another leader epoch of a partition, with the same leader.
func (t *Topic) WithLeaderEpoch(partition, epoch int32) Record {
	p := t.Partitions[partition]
	p.LeaderEpoch = epoch
	p.PartitionEpoch++
	p.Handover = false
	return p.record(t.ID, partition)
}

// tierItem is an item of Image.tiers.
type tierItem struct{ *Tier }

func (t tierItem) compare(id PartitionID) int { return t.Partition().compare(id) }

// changeTier applies the fields of a NoOpRecord that concern tiers.
func (b *builder) changeTier(tags *wire.Tags) error {
	if data, ok := tags.Field(tagged.Tier); ok {
		t, err := ParseTier(data)
		if err != nil {
			return err
		}
		putItem(&b.next.tiers, b.edit, t.Partition(), tierItem{t})
		b.delta.Tiers = append(b.delta.Tiers, t.Partition())
	}

	if data, _ := tags.Field(tagged.RemovedTier); len(data) == 20 {
		id := PartitionID{wire.UUID(data[:16]), int32(binary.BigEndian.Uint32(data[16:]))}
		removeItem(&b.next.tiers, b.edit, id)
		b.delta.Tiers = append(b.delta.Tiers, id)
	}
	return nil
}

// compareTiers returns the partitions whose entries differ.
func compareTiers(before, after *Image) (changed []PartitionID) {
	for t := range after.Tiers() {
		if !reflect.DeepEqual(t, before.Tier(t.Partition())) {
			changed = append(changed, t.Partition())
		}
	}
	for t := range before.Tiers() {
		if after.Tier(t.Partition()) == nil {
			changed = append(changed, t.Partition())
		}
	}
	return changed
}
