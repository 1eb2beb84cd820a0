package delivery

import (
	"slices"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/share"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// This file cancels erased records. The log keeps them from members anyway, but they would go on waiting for their next attempt,
// hold up their keys, and become dead letters.

// erasedIn returns the sorted offsets of a partition's erased records, from an offset on.
func erasedIn(image *metadata.Image, r *replica.Partition, k Key, from int64) (offsets []int64) {
	index := image.ErasureIndex()
	for e := range image.Erasures() {
		erased := e.Part(k.Index).Records
		if _, concerns := erased.Next(from); !concerns {
			continue
		}
		if topic := index.Topic(e); topic == nil || topic.ID != k.Topic {
			continue
		}

		// A failover may have given an offset to another record, or left it without any.
		log := r.Log()
		for _, at := range erased.Between(from, log.Bounds().End).Records() {
			if log.EpochAt(at.Offset) == at.Epoch {
				offsets = append(offsets, at.Offset)
			}
		}
	}

	slices.Sort(offsets)
	return slices.Compact(offsets)
}

// noteErased takes over the erasures of an image. mu is held, and the state is loaded.
func (p *Partition) noteErased(image *metadata.Image) {
	p.erased = erasedIn(image, p.replica, p.key, p.state.Start())
}

// observeErasures tells the loaded share partitions of new erasures.
func (s *Set) observeErasures(image *metadata.Image) {
	for _, p := range s.matching(func(*Partition) bool { return true }) {
		p.withState(func(*share.Partition) {
			p.noteErased(image)
			p.changed()
		})
	}
}

// appendWithout appends the parts of a batch's span that lie between some sorted offsets.
func appendWithout(spans []share.Span, span share.Span, erased []int64) []share.Span {
	from, _ := slices.BinarySearch(erased, span.First)
	for _, at := range erased[from:] {
		if at > span.Last {
			break
		}
		if at > span.First {
			spans = append(spans, share.Span{First: span.First, Last: at - 1, Expired: span.Expired})
		}
		span.First = at + 1
	}

	if span.First <= span.Last {
		spans = append(spans, span)
	}
	return spans
}
