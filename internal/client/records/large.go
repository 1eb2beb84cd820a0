package records

import (
	"context"
	"errors"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
)

// maxBatchBytes is the client library's bound for the size of a batch.
const maxBatchBytes = 1 << 30

// FitBatchesTo makes the Writer's batches no larger than the max.message.bytes of a topic, so that none has to be refused and
// split first. It does nothing if it cannot read that setting. Call it before Write.
func (w *Writer) FitBatchesTo(ctx context.Context, topic string) {
	ctx, cancel := context.WithTimeout(ctx, w.cl.Timeout)
	defer cancel()
	described, err := w.cl.Admin.DescribeTopicConfigs(ctx, topic)
	if err != nil || len(described) == 0 {
		return
	}
	for _, c := range described[0].Configs {
		limit, err := strconv.Atoi(c.MaybeValue())
		if c.Key == "max.message.bytes" && err == nil {
			w.batchBytes = min(w.batchBytes, limit)
		}
	}
}

// batchSize returns an upper bound for the size of an uncompressed batch that has only r.
func batchSize(r *kgo.Record) int {
	const batchOverhead, headerOverhead = 128, 10
	size := batchOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	return size
}

// strongerCodecs returns the codecs for a record that is too large with the usual one: it may come from a topic that it only
// fitted with one of them. There are none if the user has chosen a codec.
func strongerCodecs(cl *client.Client) []kgo.CompressionCodec {
	const bestGzip, bestZstd = 9, 4

	if preferred, _ := cl.OptValue(kgo.ProducerBatchCompression).([]kgo.CompressionCodec); len(preferred) < 2 {
		return nil
	}
	return []kgo.CompressionCodec{kgo.GzipCompression().WithLevel(bestGzip), kgo.ZstdCompression().WithLevel(bestZstd)}
}

// isTooLarge reports whether a broker refused records because of their size.
func isTooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}
