package fetch

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/testing/mutate"
)

// oldMessage returns a message in format v1.
func oldMessage(offset int64) []byte {
	b := (&kmsg.MessageV1{Offset: offset, Magic: 1, Timestamp: offset, Value: []byte("old")}).AppendTo(nil)
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[12:], crc32.ChecksumIEEE(b[16:]))
	return b
}

// randomResponse has old messages, and then batches with all codecs from three producers whose transactions overlap.
func randomResponse(t testing.TB, rng *rand.Rand, codecs *record.Codecs) *kmsg.FetchResponseTopicPartition {
	p := &kmsg.FetchResponseTopicPartition{RecordBatches: slices.Concat(oldMessage(0), oldMessage(1))}
	began := map[int64]int64{}
	for offset := int64(2); offset < 60; {
		id := rng.Int64N(4)
		first, open := began[id]
		o := record.BuilderOptions{BaseOffset: offset, Producer: &record.Producer{ID: id}, Transactional: id > 0}
		if o.Control = open && rng.IntN(2) == 0; !o.Control {
			o.Codec = record.Codec(rng.IntN(5))
		}
		b := record.NewBuilder(codecs, o)
		if o.Control {
			end := []record.ControlType{record.ControlCommit, record.ControlAbort}[rng.IntN(2)]
			if b.AppendEndTxn(offset, end, 0); end == record.ControlAbort {
				aborted := kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: id, FirstOffset: first}
				p.AbortedTransactions = append(p.AbortedTransactions, aborted)
			}
			delete(began, id)
		} else {
			if !open && id > 0 {
				began[id] = offset
			}
			field := func() []byte { return [][]byte{nil, {}, fmt.Append(nil, rng.Int())}[rng.IntN(3)] }
			for range 1 + rng.IntN(4) {
				b.Append(rng.Int64N(1000), field(), field(), []record.Header{{Key: []byte("h"), Value: field()}}[:rng.IntN(2)]...)
			}
			b.SetLastOffset(offset + int64(b.Count()-1+rng.IntN(2))) // as after compaction
		}
		batch, err := b.Finish()
		if err != nil {
			t.Fatal(err)
		}
		p.RecordBatches, offset = append(p.RecordBatches, batch...), batch.NextOffset()
	}
	p.RecordBatches = p.RecordBatches[:len(p.RecordBatches)-rng.IntN(2)*rng.IntN(60)]
	return p
}

func appendTexts(texts []string, records []*kgo.Record) []string {
	for _, r := range records {
		place := fmt.Sprintf("%s-%d@%d", r.Topic, r.Partition, r.Offset)
		texts = append(texts, fmt.Sprintf("%s %d %#v %#v %v", place, r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers))
	}
	return texts
}

// decodeAll returns the records of a response, and the offset of the next fetch.
func decodeAll(d *decoder, p kmsg.FetchResponseTopicPartition, limit int) (texts []string, next int64, err error) {
	if p.RecordBatches, next, _, err = completeBatches(p.RecordBatches); err != nil {
		return nil, 0, err
	}
	for d.start(&p); !d.empty() && err == nil; {
		var records []*kgo.Record
		records, err = d.decode(limit)
		texts = appendTexts(texts, records)
	}
	return texts, next, err
}

func TestTheDecoderAgreesWithTheLibrary(t *testing.T) {
	rng, codecs, decompressor := rand.New(rand.NewPCG(1, 1)), record.NewCodecs(0), kgo.DefaultDecompressor()
	for round := range 60 {
		p, offset := randomResponse(t, rng, codecs), rng.Int64N(6)
		o := kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted(), Topic: "t"}
		fetched, wantNext := kgo.ProcessFetchPartition(o, p, decompressor, nil)
		want := appendTexts(nil, fetched.Records)
		d := &decoder{topic: "t", decompressor: decompressor, next: offset}
		got, next, err := decodeAll(d, *p, 1+rng.IntN(8))
		if err != nil || fetched.Err != nil || !slices.Equal(got, want) || next != wantNext || d.next != wantNext {
			t.Fatalf("round %d: %v, %v; next is %d and %d, want %d\n got %q\nwant %q",
				round, err, fetched.Err, next, d.next, wantNext, got, want)
		}
	}
}

func TestADamagedBatchIsAnError(t *testing.T) {
	b := record.NewBuilder(nil, record.BuilderOptions{})
	b.Append(0, nil, []byte("value"))
	batch, _ := b.Finish()
	batch[len(batch)-2]++
	if got, _, err := decodeAll(&decoder{}, kmsg.FetchResponseTopicPartition{RecordBatches: batch}, 10); err == nil {
		t.Errorf("got %q", got)
	}
}

func FuzzDecoder(f *testing.F) {
	mutate.Add(f, 50, randomResponse(f, rand.New(rand.NewPCG(1, 1)), record.NewCodecs(0)).RecordBatches)
	decompressor := kgo.DefaultDecompressor()
	f.Fuzz(func(t *testing.T, data []byte) {
		p := kmsg.FetchResponseTopicPartition{RecordBatches: data}
		one, _, errOne := decodeAll(&decoder{decompressor: decompressor}, p, 1)
		many, _, errMany := decodeAll(&decoder{decompressor: decompressor}, p, 100)
		if !slices.Equal(one, many) || (errOne == nil) != (errMany == nil) {
			t.Errorf("one at a time: %q, %v\nall at once: %q, %v", one, errOne, many, errMany)
		}
	})
}

// limitedMemory is a Memory for one goroutine.
type limitedMemory struct{ used, limit int64 }

func (m *limitedMemory) TryTake(bytes int64) bool {
	if m.used+bytes > m.limit {
		return false
	}
	m.used += bytes
	return true
}

func (m *limitedMemory) Release(bytes int64) { m.used -= bytes }
func (m *limitedMemory) Close()              { m.used = 0 }

func TestALackOfMemoryChangesNoRecord(t *testing.T) {
	rng, decompressor := rand.New(rand.NewPCG(2, 2)), kgo.DefaultDecompressor()
	for round := range 200 {
		// A broker sends no marker from before the offset, and the library would overlook one.
		p, offset := randomResponse(t, rng, Codecs), rng.Int64N(4)
		o := kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted(), Topic: "t"}
		fetched, wantNext := kgo.ProcessFetchPartition(o, p, decompressor, nil)
		want := appendTexts(nil, fetched.Records)

		memory := &limitedMemory{limit: rng.Int64N(100)}
		d := &decoder{topic: "t", decompressor: decompressor, next: offset, memory: memory, window: 1 + rng.IntN(50)}
		got, _, err := decodeAll(d, *p, 1+rng.IntN(8))
		d.release()

		if err != nil || !slices.Equal(got, want) || d.next != wantNext || memory.used != 0 {
			t.Fatalf("round %d: %v; next is %d, want %d; %d bytes are charged\n got %q\nwant %q",
				round, err, d.next, wantNext, memory.used, got, want)
		}
	}
}

func TestAReaderLeavesWhatExpandsTooMuchToTheNextFetch(t *testing.T) {
	var data []byte
	for offset := range int64(4) {
		b := record.NewBuilder(Codecs, record.BuilderOptions{BaseOffset: offset, LeaderEpoch: int32(offset), Codec: record.Zstd})
		b.Append(0, nil, make([]byte, readerWindowBytes/2))
		batch, err := b.Finish()
		if err != nil {
			t.Fatal(err)
		}
		data = append(data, batch...)
	}

	p := newPosition(Topic{Name: "t"}, 0, 0)
	from := result{data: &kmsg.FetchResponseTopicPartition{RecordBatches: data}, next: 4, lastEpoch: 3}
	got, err := NewReader(0).take(&p, from)
	if err != nil || len(got.Records) != 2 || got.Next != 2 || p.lastEpoch != 1 {
		t.Fatalf("%d records up to %d in epoch %d, %v; want 2 up to 2 in epoch 1", len(got.Records), got.Next, p.lastEpoch, err)
	}
}
