package copier

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/protocol/record"
)

var codecs = record.NewCodecs(0)

func batchOf(t testing.TB, o record.BuilderOptions, offsets ...int64) []byte {
	o.BaseOffset = offsets[0]
	builder := record.NewBuilder(codecs, o)
	for _, offset := range offsets {
		builder.AppendRecord(record.Record{Offset: offset, Timestamp: 1000 + offset, Value: fmt.Append(nil, offset)})
	}

	batch, err := builder.Finish()
	if err != nil {
		t.Fatal(err)
	}
	return batch
}

func older(t testing.TB, magic int8, batch []byte) []byte {
	messages, _, err := record.ConvertDown(nil, batch, magic, 0, 1<<20, 1<<20, codecs)
	if err != nil {
		t.Fatal(err)
	}
	return messages
}

func recordsOf(t testing.TB, data []byte) (texts []string) {
	for batch := range batches(data) {
		if err := batch.Check(); err != nil {
			t.Fatal(err)
		}

		err := batch.Each(codecs, 1<<20, func(r record.Record) error {
			texts = append(texts, fmt.Sprintf("%d:%s@%d,%s", r.Offset, r.Value, r.Timestamp, batch.Codec()))
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return texts
}

func mixedLog(t testing.TB) []byte {
	return slices.Concat(
		older(t, 0, batchOf(t, record.BuilderOptions{}, 3, 4, 7)),
		older(t, 0, batchOf(t, record.BuilderOptions{Codec: record.Gzip}, 8, 10)),
		older(t, 1, batchOf(t, record.BuilderOptions{Codec: record.LZ4}, 11, 14)),
		older(t, 1, batchOf(t, record.BuilderOptions{TimestampType: record.LogAppendTime, AppendTime: 77}, 15)),
		batchOf(t, record.BuilderOptions{Codec: record.Zstd}, 20, 22),
		older(t, 1, batchOf(t, record.BuilderOptions{}, 5_000_000_000)),
	)
}

func TestOldFormatsAreConvertedWithTheirOffsets(t *testing.T) {
	log := mixedLog(t)
	want := []string{
		"4:4@-1,none", "7:7@-1,none", "8:8@-1,gzip", "10:10@-1,gzip", "11:11@1011,lz4", "14:14@1014,lz4",
		"15:15@77,lz4", "20:20@1020,zstd", "22:22@1022,zstd", "5000000000:5000000000@5000001000,none",
	}

	// A response may end anywhere.
	for size := len(log); size >= 0; size-- {
		data, err := wholeBatches(log[:size], 4, codecs)
		got := recordsOf(t, data)
		if err != nil || !slices.Equal(got, want[:len(got)]) || size == len(log) && len(got) != len(want) {
			t.Fatalf("%d bytes gave %v, %v", size, got, err)
		}
	}
}

func TestBatchesOfFormat2AreNotCopied(t *testing.T) {
	first, second := batchOf(t, record.BuilderOptions{}, 1, 2), batchOf(t, record.BuilderOptions{}, 3, 4)
	log := slices.Concat(first, second, first[:30])

	data, err := wholeBatches(log, 3, codecs)
	if err != nil || !bytes.Equal(data, second) || &data[0] != &log[len(first)] {
		t.Errorf("got %v, %v", recordsOf(t, data), err)
	}
}

func TestABatchThatBeginsBeforeTheCopysEndIsTrimmed(t *testing.T) {
	o := record.BuilderOptions{Codec: record.LZ4, Transactional: true, Producer: &record.Producer{ID: 9}}
	data, err := withoutOverlap(slices.Concat(batchOf(t, o, 1, 2, 3), batchOf(t, o, 4)), 3, codecs)

	first := record.Batch(data)
	if got := recordsOf(t, data); err != nil || !slices.Equal(got, []string{"3:3@1003,lz4", "4:4@1004,lz4"}) {
		t.Errorf("got %v, %v", got, err)
	}
	if first.BaseOffset() != 3 || first.ProducerID() != 9 || !first.IsTransactional() {
		t.Errorf("the batch begins at %d, with producer %d", first.BaseOffset(), first.ProducerID())
	}
}

func TestOffsetsThatGoBackAreRefusedInEveryFormat(t *testing.T) {
	for _, magics := range [][]int8{{0, 0, 0}, {1, 1, 1}, {2, 2, 2}, {0, 1, 2}, {2, 1, 2}, {1, 2, 2}} {
		for _, wrong := range []int64{-1, 2, 7, 10, math.MaxInt64} {
			t.Run(fmt.Sprint(magics, wrong), func(t *testing.T) {
				var log []byte
				for i, offset := range []int64{10, wrong, 12} {
					batch := batchOf(t, record.BuilderOptions{}, 0)
					if magics[i] < 2 {
						batch = older(t, magics[i], batch)
					}

					binary.BigEndian.PutUint64(batch, uint64(offset))
					log = append(log, batch...)
				}

				if data, err := wholeBatches(log, 5, codecs); err == nil {
					t.Errorf("got %v, want an error", recordsOf(t, data))
				}
			})
		}
	}
}

func FuzzWholeBatches(f *testing.F) {
	f.Add(mixedLog(f), int64(4))
	f.Fuzz(func(t *testing.T, response []byte, from int64) {
		data, err := wholeBatches(response, from, codecs)
		if err != nil {
			return
		}

		size, next := 0, int64(0)
		for batch := range batches(data) {
			if batch.BaseOffset() < next || batch.NextOffset() <= from {
				t.Errorf("from %d on, offsets %d to %d follow %d", from, batch.BaseOffset(), batch.LastOffset(), next-1)
			}

			next = batch.NextOffset()
			size += len(batch)
		}
		if size != len(data) {
			t.Errorf("%d of %d bytes are batches", size, len(data))
		}
	})
}
