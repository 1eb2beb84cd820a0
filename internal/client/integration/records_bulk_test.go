package integration_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// writeMixed writes transactions with each codec. Some are aborted, and one has a batch that only the consumer takes.
func writeMixed(t *testing.T, addr, topic string) {
	codecs := []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.GzipCompression(),
		kgo.ZstdCompression(),
	}

	for round := range 7 {
		cl := testclient.Connect(t, addr, kgo.ProducerBatchCompression(codecs[round%len(codecs)]),
			kgo.TransactionalID(fmt.Sprint("writer-", round)), kgo.ProducerBatchMaxBytes(8<<20),
			kgo.MaxBufferedRecords(4000))

		written := make([]*kgo.Record, 3000)
		for i := range written {
			written[i] = &kgo.Record{Topic: topic, Value: fmt.Appendf(nil, "%d %0200d", round, i),
				Timestamp: time.UnixMilli(int64(i + 1))}
			if i%3 == 0 {
				written[i].Key = fmt.Append(nil, i)
				written[i].Headers = []kgo.RecordHeader{{Key: "h", Value: written[i].Key}}
			}
		}
		if round == 6 {
			written[0].Value = bytes.Repeat([]byte("x"), 5<<20)
		}

		err := errors.Join(cl.BeginTransaction(), cl.ProduceSync(t.Context(), written...).FirstErr())
		if err := errors.Join(err, cl.EndTransaction(t.Context(), round != 2)); err != nil {
			t.Fatal(err)
		}
	}
}

func describe(r *kgo.Record) string {
	return fmt.Sprintf("%s %d %d %v %#v %d %.220s %v", r.Topic, r.Partition, r.Offset, r.Timestamp.UnixMilli(), r.Key,
		len(r.Value), r.Value, r.Headers)
}

func TestReadBatchesGivesWhatReadGives(t *testing.T) {
	const topic, end = "mixed", 7 * 3001
	addr := apptest.Broker(t)
	cl := testclient.Connect(t, addr)
	configs := map[string]*string{"max.message.bytes": new("9000000")}
	if _, err := cl.Admin.CreateTopic(t.Context(), 1, 1, configs, topic); err != nil {
		t.Fatal(err)
	}
	writeMixed(t, addr, topic)

	pool := budget.New(1 << 30)
	ctx := budget.NewContext(t.Context(), pool.Open())

	for _, bounds := range [][2]int64{{0, end - 1}, {1500, 16_000}, {100, 200}} {
		spans := []records.Span{{Topic: topic, Start: bounds[0], End: bounds[1], Next: end}}

		var got, want []string
		err := records.Read(ctx, cl, spans, records.ReadOptions{Committed: true}, func(r *kgo.Record) error {
			want = append(want, describe(r))
			return nil
		})
		err = errors.Join(err, records.ReadBatches(ctx, cl, spans, nil, func(batch []*kgo.Record) error {
			for _, r := range batch {
				got = append(got, describe(r))
			}
			return nil
		}))

		if err != nil || len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("%v: got %d records, want %d: %v", bounds, len(got), len(want), err)
		}

		err = records.ReadBatches(ctx, cl, spans, nil, func([]*kgo.Record) error { return context.DeadlineExceeded })
		if !errors.Is(err, context.DeadlineExceeded) || pool.Used() != 0 {
			t.Errorf("%v: stopping gave %v, and left %d bytes charged", bounds, err, pool.Used())
		}
	}
}

// writeNumbered writes records whose values begin with their offsets, in many batches.
func writeNumbered(t *testing.T, addr, topic string, count int) {
	cl := testclient.Connect(t, addr)
	if _, err := cl.Admin.CreateTopic(t.Context(), 1, 1, nil, topic); err != nil {
		t.Fatal(err)
	}

	written := make([]*kgo.Record, count)
	for i := range written {
		written[i] = &kgo.Record{Topic: topic, Value: fmt.Appendf(nil, "%-300d", i)}
	}
	if err := cl.ProduceSync(t.Context(), written...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func TestReadBatchesKeepsLastingBatchesAndChecksRecords(t *testing.T) {
	const topic, end, refused = "numbered", 40_000, 35_000
	addr := apptest.Broker(t)
	cl := testclient.Connect(t, addr)
	writeNumbered(t, addr, topic, end)

	errRefused := errors.New("refused")
	check := func(r *kgo.Record) error {
		if r.Offset == refused {
			return errRefused
		}
		return nil
	}

	var previous []*kgo.Record
	var next, compared int64
	spans := []records.Span{{Topic: topic, End: end, Next: end}}

	err := records.ReadBatches(t.Context(), cl, spans, check, func(batch []*kgo.Record) error {
		for i, r := range previous {
			offset := next - int64(len(previous)-i)
			if r.Offset != offset || !bytes.HasPrefix(r.Value, fmt.Appendf(nil, "%d ", offset)) {
				return fmt.Errorf("the lasting record at offset %d has become %s", offset, describe(r))
			}
			compared++
		}

		next = batch[len(batch)-1].Offset + 1
		previous = nil
		if records.IsLasting(batch) {
			previous = batch
		}
		return nil
	})

	if !errors.Is(err, errRefused) || next > refused || compared < end/2 {
		t.Errorf("read up to offset %d, and compared %d lasting records: %v", next, compared, err)
	}
}
