package integration_test

import (
	"bytes"
	"errors"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestReadChargesForResponsesAndForWhatTheyExpandTo(t *testing.T) {
	addr := apptest.Broker(t)
	large := bytes.Repeat([]byte("x"), 900_000)

	for name, c := range map[string]struct {
		codec   kgo.CompressionCodec
		value   []byte
		headers int
		count   int
	}{
		"plain":   {kgo.NoCompression(), large, 0, 30},
		"gzip":    {kgo.GzipCompression(), large, 0, 10},
		"snappy":  {kgo.SnappyCompression(), large, 0, 10},
		"lz4":     {kgo.Lz4Compression(), large, 0, 10},
		"zstd":    {kgo.ZstdCompression(), large, 0, 10},
		"tiny":    {kgo.ZstdCompression(), []byte("1"), 0, 50_000},
		"headers": {kgo.ZstdCompression(), []byte("1"), 100_000, 1},
	} {
		t.Run(name, func(t *testing.T) {
			// One flush makes full batches. Those of a slow producer can be small enough for the lower limit.
			cl := testclient.Connect(t, addr, kgo.ProducerBatchCompression(c.codec), kgo.MaxBufferedRecords(c.count),
				kgo.ManualFlushing())
			if _, err := cl.Admin.CreateTopic(t.Context(), 1, 1, nil, name); err != nil {
				t.Fatal(err)
			}

			written := kgo.AbortingFirstErrPromise(cl.Client)
			for range c.count {
				r := &kgo.Record{Topic: name, Value: c.value, Headers: make([]kgo.RecordHeader, c.headers)}
				cl.Produce(t.Context(), r, written.Promise())
			}
			if err := errors.Join(cl.Flush(t.Context()), written.Err()); err != nil {
				t.Fatal(err)
			}

			read := func(limit int64) (count int, err error) {
				pool := budget.New(limit)
				ctx := budget.NewContext(t.Context(), pool.Open())
				query := records.Query{Topics: []string{name}, Range: records.Whole()}
				err = records.Scan(ctx, cl, query, func(r *kgo.Record) error {
					if bytes.Equal(r.Value, c.value) && len(r.Headers) == c.headers {
						count++
					}
					return nil
				})

				if pool.Used() != 0 {
					t.Errorf("%d bytes are still charged", pool.Used())
				}
				return count, err
			}

			if count, err := read(24 << 20); count != c.count || err != nil {
				t.Errorf("with enough memory: read %d of %d records, %v", count, c.count, err)
			}
			if _, err := read(1 << 20); !errors.As(err, new(*budget.ExceededError)) {
				t.Errorf("with too little: got %v", err)
			}
		})
	}
}

func TestReadersOfMoreThanTheBudgetGetEachRecordInOrder(t *testing.T) {
	t.Run("small responses that expand", func(t *testing.T) { readBeyondTheBudget(t, kgo.ZstdCompression()) })
	t.Run("responses that fill the budget", func(t *testing.T) { readBeyondTheBudget(t, kgo.NoCompression()) })
}

func readBeyondTheBudget(t *testing.T, codec kgo.CompressionCodec) {
	const readers, partitions, count = 12, 3, 600
	cl := testclient.Connect(t, apptest.Broker(t),
		kgo.ProducerBatchCompression(codec), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if _, err := cl.Admin.CreateTopic(t.Context(), partitions, 1, nil, "logs"); err != nil {
		t.Fatal(err)
	}

	value := bytes.Repeat([]byte("x"), 50_000)
	var written []*kgo.Record
	for i := range int32(count) {
		written = append(written, &kgo.Record{Topic: "logs", Partition: i % partitions, Value: value})
	}
	if err := cl.ProduceSync(t.Context(), written...).FirstErr(); err != nil {
		t.Fatal(err)
	}

	pool := budget.New(16 << 20)
	var reading sync.WaitGroup
	for range readers {
		reading.Go(func() {
			var next [partitions]int64
			ctx := budget.NewContext(t.Context(), pool.Open())
			query := records.Query{Topics: []string{"logs"}, Range: records.Whole()}
			err := records.Scan(ctx, cl, query, func(r *kgo.Record) error {
				if r.Offset != next[r.Partition] || !bytes.Equal(r.Value, value) {
					return errors.New("a record is wrong")
				}

				next[r.Partition]++
				return nil
			})

			if err != nil || next[0]+next[1]+next[2] != count {
				t.Errorf("read up to %v: %v", next, err)
			}
		})
	}
	reading.Wait()

	if pool.Used() != 0 {
		t.Errorf("%d bytes are still charged", pool.Used())
	}
}
