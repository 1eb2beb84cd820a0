package metadata

import (
	"bytes"
	"encoding/binary"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// DeletedTopic is a topic that was deleted and can be restored.
type DeletedTopic struct {
	*Topic                    // in its last state
	Configs map[string]string // its own
	Deletion
}

// Deletion says when a topic was deleted, and how long it is kept.
type Deletion struct {
	At, Until int64 // ms since 1970
	// Offset is the metadata offset of the deletion, or a little less.
	Offset int64
	// By is the principal who deleted it.
	By string
}

// Origin says which deleted topic a restored one was, and for how long its records were deleted or in the store.
type Origin struct {
	ID wire.UUID // zero unless the topic was deleted and restored
	// Epoch is the first leader epoch since then, of all partitions.
	Epoch int32
	// DeletedAt is when the topic was last deleted or stored, in ms since 1970. Away is for how many ms no cluster served it,
	// all times together.
	DeletedAt, Away int64
	// Earlier are the ids that the deleted topic had before, if it had been restored itself; the last one comes first.
	Earlier []wire.UUID
}

// mostEarlier limits Origin.Earlier.
const mostEarlier = 15

// From returns the origin of a topic that is restored from this deleted one; now is in ms since 1970.
func (d *DeletedTopic) From(epoch int32, now int64) Origin {
	earlier := d.Origin.IDs()
	return Origin{ID: d.ID, Epoch: epoch, DeletedAt: d.At, Away: d.Origin.Away + max(0, now-d.At), Earlier: earlier[:min(len(earlier), mostEarlier)]}
}

// FromStore returns the origin of a topic that was stored with this one, and is restored now. Both times are in ms since 1970.
func (o Origin) FromStore(storedAt, now int64) Origin {
	o.DeletedAt = storedAt
	o.Away += max(0, now-storedAt)
	return o
}

// Aged returns the time from which something in the topic ages, if it was written at ms. The time away does not count.
func (o *Origin) Aged(ms int64) int64 {
	if ms <= o.DeletedAt {
		return ms + o.Away
	}
	return ms
}

// IDs returns all ids that a restored topic had before, the last one first. A broker or a coordinator that has missed some of
// the changes knows the topic by an older one.
func (o *Origin) IDs() []wire.UUID {
	if o.ID.IsZero() {
		return nil
	}
	return append([]wire.UUID{o.ID}, o.Earlier...)
}

// Heirs returns the restored topics by all ids that they had before. Some may be deleted again, and can be restored.
func (i *Image) Heirs() map[wire.UUID]*Topic {
	heirs := make(map[wire.UUID]*Topic)
	add := func(t *Topic) {
		for _, id := range t.Origin.IDs() {
			heirs[id] = t
		}
	}
	for t := range i.Topics() {
		add(t)
	}
	for d := range i.DeletedTopics() {
		add(d.Topic)
	}
	return heirs
}

// KeepDeleted returns the record that deletes a topic in such a way that it can be restored.
func KeepDeleted(id wire.UUID, d Deletion) *wire.RemoveTopicRecord {
	b := binary.BigEndian.AppendUint64(nil, uint64(d.At))
	b = binary.BigEndian.AppendUint64(b, uint64(d.Until))
	b = binary.BigEndian.AppendUint64(b, uint64(d.Offset))
	return &wire.RemoveTopicRecord{TopicId: id, Tags: wire.OneTag(tagged.Deletion, append(b, d.By...))}
}

// RestoredTopic returns the record that creates a topic with its origin.
func RestoredTopic(name string, id wire.UUID, from Origin) *wire.TopicRecord {
	r := &wire.TopicRecord{Name: name, TopicId: id}
	if !from.ID.IsZero() || from.Away > 0 {
		b := binary.BigEndian.AppendUint32(slices.Clone(from.ID[:]), uint32(from.Epoch))
		b = binary.BigEndian.AppendUint64(b, uint64(from.DeletedAt))
		b = binary.BigEndian.AppendUint64(b, uint64(from.Away))
		for _, id := range from.Earlier {
			b = append(b, id[:]...)
		}
		r.Tags = wire.OneTag(tagged.Origin, b)
	}
	return r
}

// MaxForgotten is how many ids fit into the record of ForgetDeleted.
const MaxForgotten = tagged.MaxPortableBytes / len(wire.UUID{})

// ForgetDeleted returns the record after which deleted topics can no longer be restored.
func ForgetDeleted(ids ...wire.UUID) *wire.NoOpRecord {
	var b []byte
	for _, id := range ids {
		b = append(b, id[:]...)
	}
	return &wire.NoOpRecord{Tags: wire.OneTag(tagged.Forgotten, b)}
}

func parseDeletion(t *wire.Tags) (d Deletion, ok bool) {
	b, _ := t.Field(tagged.Deletion)
	if len(b) < 24 {
		return d, false
	}
	number := func(i int) int64 { return int64(binary.BigEndian.Uint64(b[i:])) }
	return Deletion{At: number(0), Until: number(8), Offset: number(16), By: string(b[24:])}, true
}

func parseOrigin(t *wire.Tags) (o Origin) {
	if b, _ := t.Field(tagged.Origin); len(b) >= 36 {
		o.ID, o.Epoch = wire.UUID(b[:16]), int32(binary.BigEndian.Uint32(b[16:]))
		o.DeletedAt, o.Away = int64(binary.BigEndian.Uint64(b[20:])), int64(binary.BigEndian.Uint64(b[28:]))
		for b = b[36:]; len(b) >= 16; b = b[16:] {
			o.Earlier = append(o.Earlier, wire.UUID(b[:16]))
		}
	}
	return o
}

// deletedItem is an item of Image.deleted.
type deletedItem struct{ *DeletedTopic }

func (d deletedItem) compare(id wire.UUID) int { return bytes.Compare(d.ID[:], id[:]) }

// DeletedTopic returns the deleted topic of that id, or nil if there is none that can be restored.
func (i *Image) DeletedTopic(id wire.UUID) *DeletedTopic {
	d, _ := getItem(&i.deleted, id)
	return d.DeletedTopic
}

// DeletedTopics yields the deleted topics that can be restored, sorted by id.
func (i *Image) DeletedTopics() iter.Seq[*DeletedTopic] {
	return func(yield func(*DeletedTopic) bool) {
		for d := range allItems(&i.deleted) {
			if !yield(d.DeletedTopic) {
				return
			}
		}
	}
}

// FindDeleted returns a deleted topic by its name, or by name/id. Of several with the same name it
// returns the one that was deleted last.
func (i *Image) FindDeleted(name string) (found *DeletedTopic) {
	name, id, exact := strings.Cut(name, "/")
	for d := range i.DeletedTopics() {
		if d.Name == name && (!exact || d.ID.String() == id) && (found == nil || found.Offset < d.Offset) {
			found = d
		}
	}
	return found
}

// keep remembers a topic that is being deleted.
func (b *builder) keep(t *Topic, configs map[string]string, d Deletion) {
	putItem(&b.next.deleted, b.edit, t.ID, deletedItem{&DeletedTopic{t, configs, d}})
	b.delta.Kept = true
}

// forget removes deleted topics that were restored, or no longer can be.
func (b *builder) forget(ids []byte) {
	for ; len(ids) >= 16; ids = ids[16:] {
		if removeItem(&b.next.deleted, b.edit, wire.UUID(ids[:16])) {
			b.delta.Kept = true
		}
	}
}

// snapshotTopic emits the records that create a topic.
func snapshotTopic(t *Topic, emit func(Record)) {
	emit(RestoredTopic(t.Name, t.ID, t.Origin))
	for n := range t.Partitions {
		emit(t.Partitions[n].record(t.ID, int32(n)))
	}
	if t.Growth != nil {
		emit(GrowthRecord(t.ID, t.Growth))
	}
}

// snapshotDeleted emits records that create the deleted topics and delete them again. They come before the others, whose names
// may be the same.
func (i *Image) snapshotDeleted(emit func(Record)) {
	for d := range i.DeletedTopics() {
		snapshotTopic(d.Topic, emit)
		emitAll(ConfigRecords(ConfigResource{TopicResource, d.Name}, d.Configs), emit)
		emit(KeepDeleted(d.ID, d.Deletion))
	}
}

// ConfigRecords returns the records that give a resource these values.
func ConfigRecords(r ConfigResource, values map[string]string) (recs []Record) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		value := values[name]
		recs = append(recs, &wire.ConfigRecord{ResourceType: r.Type, ResourceName: r.Name, Name: name, Value: &value})
	}
	return recs
}

func emitAll(recs []Record, emit func(Record)) {
	for _, r := range recs {
		emit(r)
	}
}
