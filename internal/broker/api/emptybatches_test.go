package api

import (
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func TestConsumersGetOnlyTheEmptyBatchesThatTheyCanHandle(t *testing.T) {
	h := newHolder(t)
	h.apply(topicRecords(gone.name, gone.id, 1)...)
	p, err := h.replicas.Partition(gone.name, 0)
	if err != nil {
		t.Fatal(err)
	}

	var erased []erasure.Record
	for offset := range int64(40) {
		h.put(gone.name)
		if offset != 0 && offset != 30 {
			erased = append(erased, erasure.Record{Offset: offset, Epoch: p.Log().LastEpoch()})
		}
	}
	p.Log().SetErased(erasure.NewSet(erased...))

	fetchFrom := func(offset int64, maxBytes int32) *wire.FetchRequest {
		q := fetchOf(gone)
		q.Topics[0].Partitions[0].FetchOffset = offset
		q.Topics[0].Partitions[0].PartitionMaxBytes = maxBytes
		return q
	}
	basesOf := func(a *wire.FetchResponse) (bases []int64) {
		for b := record.Batch(a.Responses[0].Partitions[0].Records); len(b) > 0; b = b[b.Size():] {
			bases = append(bases, b.BaseOffset())
		}
		return bases
	}

	for _, c := range []struct {
		offset   int64
		maxBytes int32
		want     []int64
	}{
		{0, 1 << 20, []int64{0, 29, 30, 39}},
		{1, 1 << 20, []int64{29, 30, 39}},
		{1, 100, []int64{30}},
		{31, 100, []int64{39}},
		{31, 1 << 20, []int64{39}},
	} {
		got := basesOf(h.answered(h.ask(fetchFrom(c.offset, c.maxBytes), byName), byName))
		if !slices.Equal(got, c.want) {
			t.Errorf("%d bytes from offset %d have the batches %v, want %v", c.maxBytes, c.offset, got, c.want)
		}
	}

	// An older client waits for the next record.
	const old = oldestEmptyFetch - 1
	r := h.ask(fetchFrom(31, 100), old)
	h.waits(r)
	h.put(gone.name)
	h.woken(r)
	if got := basesOf(h.answered(r, old)); !slices.Equal(got, []int64{40}) {
		t.Errorf("version %d gets the batches %v", old, got)
	}
}
