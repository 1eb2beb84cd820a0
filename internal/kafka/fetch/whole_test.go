package fetch

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// cursorWith returns a cursor that has fetched a response at an offset.
func cursorWith(t *testing.T, o Options, offset int64, p kmsg.FetchResponseTopicPartition) *Cursor {
	c := New(nil, o).Open(Topic{Name: "t"}, 0, offset, make(chan struct{}, 1))

	r := result{data: &p}
	p.RecordBatches, r.next, r.lastEpoch, r.err = completeBatches(p.RecordBatches)
	if r.err != nil {
		t.Fatal(r.err)
	}

	c.deliver(r, c.status.At)
	return c
}

func TestWholeBatchesAreWhatTheLibraryReturns(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 3))
	for round := range 200 {
		p, offset := randomResponse(t, rng, Codecs), rng.Int64N(4)
		o := Options{Uncommitted: rng.IntN(2) == 0, Markers: rng.IntN(2) == 0}
		opts := kgo.ProcessFetchPartitionOpts{Topic: "t", Offset: offset, KeepControlRecords: o.Markers}
		if o.Uncommitted {
			p.AbortedTransactions = nil
		} else {
			opts.IsolationLevel = kgo.ReadCommitted()
		}
		want, wantNext := kgo.ProcessFetchPartition(opts, p, kgo.DefaultDecompressor(), nil)

		c := cursorWith(t, o, offset, *p)
		var got []*kgo.Record
		batch := c.TakeBatches(1)
		for ; len(batch.Records) > 0; batch = c.TakeBatches(1 + rng.IntN(2000)) {
			got = append(got, batch.Records...)
		}

		if batch.Err != nil || batch.Next != wantNext || !reflect.DeepEqual(got, want.Records) || c.fetcher.Held() != 0 {
			t.Fatalf("round %d: %v; next is %d, want %d\n got %q\nwant %q",
				round, batch.Err, batch.Next, wantNext, appendTexts(nil, got), appendTexts(nil, want.Records))
		}
	}
}

// batchAt returns a batch of three offsets, with some records and as many as it says.
func batchAt(offset int64, attributes int16, says int32, records ...kmsg.Record) []byte {
	b := kmsg.RecordBatch{FirstOffset: offset, LastOffsetDelta: 2, Magic: 2, NumRecords: says, Attributes: attributes}
	for _, r := range records {
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records = r.AppendTo(b.Records)
	}

	raw := b.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
	binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	return raw
}

func TestAnUnreadableBatchIsReportedAfterTheRecordsBeforeIt(t *testing.T) {
	one := kmsg.NewRecord()
	wrongSum := batchAt(5, 0, 1, one)
	wrongSum[len(wrongSum)-1]++

	for name, c := range map[string]struct {
		batch []byte
		fails string
	}{
		"fewer records than it says": {batchAt(5, 0, 3), "record"},
		"not gzip":                   {batchAt(5, 1, 1, one), "decompress"},
		"a wrong checksum":           {wrongSum, "checksum"},
	} {
		emptied := batchAt(2, 0, 0)
		data := slices.Concat(oldMessage(1), emptied, c.batch, batchAt(8, 0, 1, one))
		cursor := cursorWith(t, Options{}, 1, kmsg.FetchResponseTopicPartition{RecordBatches: data})

		if got := cursor.TakeBatches(1 << 20); len(got.Records) != 1 || got.Err != nil {
			t.Errorf("%s: first got %d records, and %v", name, len(got.Records), got.Err)
		}

		got := cursor.TakeBatches(1 << 20)
		unreadable, ok := errors.AsType[*UnreadableError](got.Err)
		if !ok || got.Next != 5 || unreadable.Next != 8 || !strings.Contains(unreadable.Error(), c.fails) {
			t.Fatalf("%s: at offset %d, got %#v", name, got.Next, got.Err)
		}

		cursor.SkipTo(unreadable.Next)
		if got := cursor.TakeBatches(1 << 20); got.Err != nil || cursor.at.next != 8 {
			t.Errorf("%s: it fetches offset %d after the skip, and got %v", name, cursor.at.next, got.Err)
		}
	}
}
