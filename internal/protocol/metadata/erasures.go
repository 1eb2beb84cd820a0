package metadata

import (
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Erasures yields the erasures that are under way or were done lately, sorted by id.
func (i *Image) Erasures() iter.Seq[*erasing.Erasure] {
	return func(yield func(*erasing.Erasure) bool) {
		for e := range allItems(&i.erasures) {
			if !yield(e.Erasure) {
				return
			}
		}
	}
}

// Erasure returns the erasure with an id, or nil.
func (i *Image) Erasure(id erasing.ID) *erasing.Erasure {
	e, _ := getItem(&i.erasures, id)
	return e.Erasure
}

// LatestErasure returns the id of the last erasure that was accepted, or 0.
func (i *Image) LatestErasure() erasing.ID { return i.latestErasure }

// ForgottenErasure returns the greatest id that Erasures no longer yields, or 0.
func (i *Image) ForgottenErasure() erasing.ID { return i.forgottenErasure }

// ErasureRecord returns the record of a change.
func ErasureRecord(change erasing.Change) Record {
	change.Version = erasing.Version
	text, err := json.Marshal(change)
	if err != nil {
		panic(fmt.Sprintf("metadata: an erasure cannot be encoded: %v", err))
	}
	return &wire.NoOpRecord{Tags: wire.OneTag(tagged.Erasure, text)}
}

// ErasureIndex answers questions about the erasures of one image. It looks for restored topics only once.
type ErasureIndex struct {
	image *Image
	heirs func() map[wire.UUID]*Topic
}

// ErasureIndex returns a new index.
func (i *Image) ErasureIndex() ErasureIndex { return ErasureIndex{i, sync.OnceValue(i.Heirs)} }

// Topic returns the topic that has an erasure's records, or nil if it is gone for good. It may be deleted and restorable,
// or have another id because it was brought back.
func (x ErasureIndex) Topic(e *erasing.Erasure) *Topic {
	id := wire.UUID(e.TopicIDs[0])
	if t := x.image.TopicByID(id); t != nil {
		return t
	}
	if d := x.image.DeletedTopic(id); d != nil {
		return d.Topic
	}
	return x.heirs()[id]
}

// Waits returns what an erasure still needs.
func (x ErasureIndex) Waits(e *erasing.Erasure) (w erasing.Waits) {
	if e.Done() {
		return w
	}

	for b := range allItems(&x.image.brokers) {
		if !slices.Contains(e.Brokers, b.ID) {
			w.Brokers = append(w.Brokers, b.ID)
		}
		w.Store = w.Store || b.HasStore() && !e.Stored
	}
	w.Tiers = x.tiers(e)
	return w
}

// tiers returns the partitions whose tiered objects may have an erasure's records.
func (x ErasureIndex) tiers(e *erasing.Erasure) (partitions []int32) {
	// A partition that is being restored has no entry yet, and is about to adopt objects. So the setting counts too.
	id, tiered := wire.UUID(e.TopicIDs[0]), false
	if t := x.Topic(e); t != nil {
		id = t.ID
		tiered = x.image.TopicByID(id) != nil && x.image.NeedsStore(t.Name)
	}

	for _, p := range e.Parts {
		_, done := slices.BinarySearch(e.Tiers, p.Partition)
		if !done && (tiered || x.image.Tier(PartitionID{id, p.Partition}) != nil) {
			partitions = append(partitions, p.Partition)
		}
	}
	return partitions
}

// OutOfTiers returns the id up to which no erasure has records in an object that a later manifest can list.
func (x ErasureIndex) OutOfTiers() erasing.ID {
	for e := range x.image.Erasures() {
		if !e.Done() && len(x.tiers(e)) > 0 {
			return e.ID - 1
		}
	}
	return x.image.latestErasure
}

// erasureItem is an item of Image.erasures.
type erasureItem struct{ *erasing.Erasure }

func (e erasureItem) compare(id erasing.ID) int { return cmp.Compare(e.ID, id) }

// changeErasures applies the field of a NoOpRecord that concerns erasures. A node that skipped one would serve erased records.
func (b *builder) changeErasures(tags *wire.Tags) error {
	text, ok := tags.Field(tagged.Erasure)
	if !ok {
		return nil
	}

	var change erasing.Change
	if err := json.Unmarshal(text, &change); err != nil {
		return corrupt("an erasure cannot be read: %v", err)
	}
	if change.Version != erasing.Version {
		return corrupt("an erasure has format %d; start the release that wrote it", change.Version)
	}

	next := &b.next
	if e := change.Add; e != nil {
		if len(e.TopicIDs) == 0 {
			return corrupt("erasure %d has no topic", e.ID)
		}
		putItem(&next.erasures, b.edit, e.ID, erasureItem{e})
		next.latestErasure = max(next.latestErasure, e.ID)
	}

	for _, id := range change.IDs {
		old := next.Erasure(id)
		if old == nil || change.Progress == nil {
			return corrupt("erasure %d is changed, but does not exist or has no progress", id)
		}

		e := *old
		e.Progress = old.With(*change.Progress)
		putItem(&next.erasures, b.edit, id, erasureItem{&e})
	}

	for _, id := range change.Forget {
		removeItem(&next.erasures, b.edit, id)
		next.forgottenErasure = max(next.forgottenErasure, id)
		next.latestErasure = max(next.latestErasure, id)
	}

	b.delta.Erasures = true
	return nil
}

func (i *Image) snapshotErasures(emit func(Record)) {
	if i.forgottenErasure != 0 {
		emit(ErasureRecord(erasing.Change{Forget: []erasing.ID{i.forgottenErasure}}))
	}
	for e := range i.Erasures() {
		emit(ErasureRecord(erasing.Change{Add: e}))
	}
}

func sameErasures(a, b *Image) bool {
	return a.forgottenErasure == b.forgottenErasure && same(&a.erasures, &b.erasures)
}
