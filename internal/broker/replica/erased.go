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
}

func (h *hiddenRecords) get() erasure.Set {
	if s := h.listed.Load(); s != nil {
		return *s
	}
	return erasure.Set{}
}

// list hides the records that some erasures have in a partition, instead of the previous ones.
func (h *hiddenRecords) list(all []*erasing.Erasure, partition int32) {
	var ids []erasing.ID
	for _, e := range all {
		ids = append(ids, e.ID)
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	if slices.Equal(ids, h.ids) {
		return
	}

	var records []erasure.Record
	for _, e := range all {
		records = append(records, e.Part(partition).Records.Records()...)
	}
	h.ids = ids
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
	if to := h.log.destination.Load(); to != nil {
		to.log.SetErased(all)
	}
	h.log.current().SetErased(all)
}

// erasureList knows which erasures the replicas have to hide. Set.observing guards it.
//
// An erasure that is done is hidden too until this process has carried it out, because the node may have an old disk.
type erasureList struct {
	applied map[erasing.ID]bool
	// hidden has the erasures by the ids that their topics had at the time.
	hidden map[metadata.PartitionID][]*erasing.Erasure
}

// of returns the erasures that a partition has to hide.
func (l *erasureList) of(topic *metadata.Topic, index int32) (all []*erasing.Erasure) {
	if len(l.hidden) == 0 {
		return nil
	}

	for _, id := range append(topic.Origin.IDs(), topic.ID) {
		all = append(all, l.hidden[metadata.PartitionID{Topic: id, Index: index}]...)
	}
	return all
}

// hideErased brings the open replicas in line with the erasures of an image. s.observing is held.
func (s *Set) hideErased(image *metadata.Image) {
	list := &s.erasures
	before := list.hidden
	list.hidden = map[metadata.PartitionID][]*erasing.Erasure{}

	applied := map[erasing.ID]bool{}
	for e := range image.Erasures() {
		applied[e.ID] = list.applied[e.ID]
		if e.Done() && applied[e.ID] {
			continue
		}

		for _, part := range e.Parts {
			id := metadata.PartitionID{Topic: wire.UUID(e.TopicIDs[0]), Index: part.Partition}
			list.hidden[id] = append(list.hidden[id], e)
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
				p.hidden.list(list.of(topic, id.Index), id.Index)
			}
		}
	}
}
