package records

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The client library's bounds for the size of a batch.
const (
	minBatchBytes = 512
	maxBatchBytes = 1 << 30
)

// FitBatchesTo makes the Writer's batches no larger than the max.message.bytes of a topic, because the client library does
// not split a batch that a broker refuses. It does nothing if it cannot read that setting. Call it before Write.
func (w *Writer) FitBatchesTo(ctx context.Context, topic string) {
	ctx, cancel := context.WithTimeout(ctx, w.cl.Timeout)
	defer cancel()
	described, err := w.cl.Admin.DescribeTopicConfigs(ctx, topic)
	if err != nil || len(described) == 0 {
		return
	}
	for _, c := range described[0].Configs {
		limit, err := strconv.Atoi(c.MaybeValue())
		if c.Key != "max.message.bytes" || err != nil || limit >= w.batchBytes {
			continue
		}
		if producer, err := w.newClient(kgo.ProducerBatchMaxBytes(int32(max(limit, minBatchBytes)))); err == nil {
			w.producer, w.batchBytes = producer, limit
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

// produceAlone produces a record that does not fit into a batch, and waits for the result. The client library would refuse
// it by its uncompressed size, but only the broker knows what the topic accepts. Unless the user chose a codec, stronger
// ones are tried too, because the record may come from a topic that it only fitted with one of them.
func (w *Writer) produceAlone(r *kgo.Record) (written *kgo.Record, err error) {
	const bestGzip, bestZstd = 9, 4
	preferred, _ := w.cl.OptValue(kgo.ProducerBatchCompression).([]kgo.CompressionCodec)
	attempts := [][]kgo.CompressionCodec{slices.Clone(preferred)} // a new client writes to its list
	if len(preferred) > 1 {
		attempts = append(attempts,
			[]kgo.CompressionCodec{kgo.GzipCompression().WithLevel(bestGzip)},
			[]kgo.CompressionCodec{kgo.ZstdCompression().WithLevel(bestZstd), kgo.NoCompression()})
	}
	for i, codecs := range attempts {
		if i == len(w.large) {
			producer, err := w.newClient(kgo.ProducerBatchCompression(codecs...), kgo.ProducerLinger(0), kgo.MaxBufferedBytes(0),
				kgo.ProducerBatchMaxBytes(maxBatchBytes), kgo.BrokerMaxWriteBytes(maxBatchBytes))
			if err != nil {
				return r, err
			}
			w.large = append(w.large, producer)
		}
		attempt := *r
		done := make(chan error, 1)
		w.large[i].Produce(w.ctx, &attempt, func(_ *kgo.Record, err error) { done <- err })
		select {
		case err = <-done:
		case <-w.ctx.Done():
			return r, w.ctx.Err()
		}
		if !isTooLarge(err) {
			return &attempt, err
		}
	}
	return r, err
}

// isTooLarge reports whether a broker or the client library refused records because of their size.
func isTooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

// newClient returns another client with the options of the Writer's own, and more. Close closes it.
func (w *Writer) newClient(opts ...kgo.Opt) (*kgo.Client, error) {
	cl, err := kgo.NewClient(slices.Concat(w.cl.Opts(), opts)...)
	if err == nil {
		w.owned = append(w.owned, cl)
	}
	return cl, err
}
