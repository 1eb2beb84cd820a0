package replica

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Erased returns the records that no reader may get. The log hides them by itself, so this is for the uploaded ones.
func (p *Partition) Erased() erasure.Set { return p.hidden.get() }

// hiddenRecords are the erased records that a replica may still have, or get from somewhere. All methods are safe for
// concurrent use.
type hiddenRecords struct {
	log    *replicaLog
	listed atomic.Pointer[erasure.Set] // nil for none

	mu  sync.Mutex // guards the following, and orders the calls of the logs
	ids []erasing.ID
	// older are the records that this log has for the erased keys, while they are being removed.
	older erasure.Set
	// lastDelete is the offset of the last tombstone that an erasure has appended, or 0.
	lastDelete int64
}

func (h *hiddenRecords) get() erasure.Set {
	if s := h.listed.Load(); s != nil {
		return *s
	}
	return erasure.Set{}
}

// follow takes over what the erasures mean for a partition now.
func (h *hiddenRecords) follow(l *erasureList, topic *metadata.Topic, index int32) {
	all, lastDelete := l.of(topic, index)
	var ids []erasing.ID
	for _, e := range all {
		ids = append(ids, e.ID)
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	if slices.Equal(ids, h.ids) && lastDelete == h.lastDelete {
		return
	}

	var records []erasure.Record
	for _, e := range all {
		records = append(records, e.Part(index).Records.Records()...)
	}
	h.ids, h.lastDelete = ids, lastDelete
	h.listed.Store(new(erasure.NewSet(records...)))
	h.publish()
}

func (h *hiddenRecords) setOlder(older erasure.Set) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.older = older
	h.publish()
}

// shareWithCopy tells the copy that a move has just opened.
func (h *hiddenRecords) shareWithCopy() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.publish()
}

// publish passes the records on to the logs. mu is held. The destination comes first, because a move makes it the current log
// and then forgets it: in the other order, both loads could miss it.
func (h *hiddenRecords) publish() {
	all := h.get().Union(h.older)
	for _, at := range []*place{h.log.destination.Load(), h.log.at.Load()} {
		if at != nil {
			at.log.SetErased(all)
			at.log.Compactor().PurgeOnTime(h.lastDelete)
		}
	}
}

// erasureList knows which erasures the replicas have to hide. Set.observing guards it.
//
// An erasure that is done is hidden too until this process has carried it out, because the node may have an old disk.
type erasureList struct {
	applied map[erasing.ID]bool
	// hidden has the erasures by the ids that their topics had at the time.
	hidden map[metadata.PartitionID][]*erasing.Erasure
	// deletes has, in the same way, the last tombstone that any erasure has appended.
	deletes map[metadata.PartitionID]int64
}

// of returns the erasures that a partition has to hide, and the last of their tombstones.
func (l *erasureList) of(topic *metadata.Topic, index int32) (all []*erasing.Erasure, lastDelete int64) {
	if len(l.hidden)+len(l.deletes) == 0 {
		return nil, 0
	}

	for _, topicID := range append(topic.Origin.IDs(), topic.ID) {
		id := metadata.PartitionID{Topic: topicID, Index: index}
		all, lastDelete = append(all, l.hidden[id]...), max(lastDelete, l.deletes[id])
	}
	return all, lastDelete
}

// hideErased brings the open replicas in line with the erasures of an image. s.observing is held.
func (s *Set) hideErased(image *metadata.Image) {
	list := &s.erasures
	before := list.hidden
	list.hidden, list.deletes = map[metadata.PartitionID][]*erasing.Erasure{}, map[metadata.PartitionID]int64{}

	applied := map[erasing.ID]bool{}
	for e := range image.Erasures() {
		applied[e.ID] = list.applied[e.ID]
		for _, part := range e.Parts {
			id := metadata.PartitionID{Topic: wire.UUID(e.TopicIDs[0]), Index: part.Partition}
			if part.Keys.Len() > 0 {
				list.deletes[id] = max(list.deletes[id], part.Keys.End())
			}
			if !e.Done() || !applied[e.ID] {
				list.hidden[id] = append(list.hidden[id], e)
			}
		}
	}
	list.applied = applied

	index := image.ErasureIndex()
	for _, changed := range []map[metadata.PartitionID][]*erasing.Erasure{before, list.hidden} {
		for id, erasures := range changed {
			topic := index.Topic(erasures[0])
			if topic == nil {
				continue
			}
			if p, err := s.PartitionByID(topic.ID, id.Index); err == nil {
				p.hidden.follow(list, topic, id.Index)
			}
		}
	}
}
