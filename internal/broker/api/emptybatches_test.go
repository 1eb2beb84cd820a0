package api

import (
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func fetchFrom(offset int64, maxBytes int32) *wire.FetchRequest {
	q := fetchOf(gone)
	q.Topics[0].Partitions[0].FetchOffset = offset
	q.Topics[0].Partitions[0].PartitionMaxBytes = maxBytes
	return q
}

func basesOf(a *wire.FetchResponse) (bases []int64) {
	for b := record.Batch(a.Responses[0].Partitions[0].Records); len(b) > 0; b = b[b.Size():] {
		bases = append(bases, b.BaseOffset())
	}
	return bases
}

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

// These consumers ask for the offset after the last record that they have seen, whatever its batch says.
func TestConsumersNeitherStallNorSpinInABatchThatHasLostItsEnd(t *testing.T) {
	const old = oldestPromptFetch - 1
	h := newHolder(t)
	h.apply(topicRecords(gone.name, gone.id, 1)...)
	p, err := h.replicas.Partition(gone.name, 0)
	if err != nil {
		t.Fatal(err)
	}

	// appendWithGap appends a batch of three offsets, with so many records.
	appendWithGap := func(records int) {
		w := record.NewBuilder(nil, record.BuilderOptions{})
		for range records {
			w.Append(1, nil, []byte("value"))
		}
		w.SetLastOffset(2)
		batch, _ := w.Finish()

		if err := p.Append([]*replica.Produced{{Records: batch}}, replica.AppendOptions{Acks: 1, Epoch: -1, Internal: true}); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(r *rpc.Reply, version int16, want ...int64) {
		t.Helper()
		if got := basesOf(h.answered(r, version)); !slices.Equal(got, want) {
			t.Errorf("version %d gets the batches %v, want %v", version, got, want)
		}
	}

	appendWithGap(2)
	expect(h.ask(fetchFrom(1, 100), old), old, 0)
	expect(h.ask(fetchFrom(2, 100), oldestPromptFetch), oldestPromptFetch, 0)

	waiting := h.ask(fetchFrom(2, 100), old)
	h.waits(waiting)
	appendWithGap(0)
	h.waits(waiting)

	// At the deadline it gets the empty batch, with which most consumers reach the end.
	late := h.ask(fetchFrom(2, 100), old)
	h.waits(late)
	if !late.Parked().Finish(late, late.Parked().Deadline()) {
		t.Fatal("the request waits beyond its deadline")
	}
	expect(late, old, 3)

	appendWithGap(1)
	if !waiting.Parked().Finish(waiting, time.Now()) {
		t.Fatal("the request waits although there is a record")
	}
	expect(waiting, old, 6)
	expect(h.ask(fetchFrom(2, 100), oldestPromptFetch), oldestPromptFetch, 6)
}
