package records

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/protocol/record"
)

// The first guess for the size of a decompressed batch is firstExpansion times its size, and at least firstOutputBytes.
const (
	firstExpansion   = 8
	firstOutputBytes = 256 << 10
)

// chargedDecompressor charges for a batch and its records before it allocates them.
type chargedDecompressor struct {
	memory   *fetchMemory
	maxBytes int
}

// Decompress implements kgo.Decompressor. It holds no output while it waits, and starts again afterwards.
func (d chargedDecompressor) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	m := d.memory

	// Most formats do not say how large their output is.
	limit := min(max(firstOutputBytes, min(firstExpansion*len(src), len(src)+fetchBytes)), d.maxBytes)
	var cost int64 // of the result, once it is known
	for {
		taken := int64(limit) + cost
		if err := m.take(taken); err != nil {
			return nil, err
		}

		output, err := fetch.Codecs.Decompress(src, record.Codec(codec), 0, limit) // magic 0 accepts both framings of LZ4
		m.credit.Add(taken)
		if errors.Is(err, code.MessageTooLarge) && limit < d.maxBytes {
			limit = min(2*limit, d.maxBytes)
			continue
		}
		if err != nil {
			return nil, errors.New(err.Error()) // without its code, which would be mistaken for the broker's
		}

		cost = BatchSize(output.Bytes())
		if !m.tryTake(int64(limit) + cost) {
			output.Release()
			continue
		}

		plain := slices.Clone(output.Bytes())
		output.Release()

		m.credit.Add(int64(limit))
		m.decoded.Add(cost)
		return plain, nil
	}
}

// BatchMemory is a kgo.Decompressor for a caller that decodes one batch at a time. It waits for the memory of each.
type BatchMemory struct{ chargedDecompressor }

// NewBatchMemory returns a BatchMemory that charges the account of ctx, for batches of up to maxBytes.
func NewBatchMemory(ctx context.Context, maxBytes int) BatchMemory {
	m := newFetchMemory(ctx, func(error) {})
	return BatchMemory{chargedDecompressor{memory: m, maxBytes: maxBytes}}
}

// Keep releases the memory of the last batch except for some bytes, which the caller must release from the account.
func (b BatchMemory) Keep(bytes int64) error {
	m := b.memory
	m.credit.Add(m.takeDecoded())
	defer m.dropCredit()

	return m.take(bytes)
}

// BatchSize returns the memory that a consumer needs for the decompressed records of a batch.
func BatchSize(records []byte) int64 { return int64(len(records) + decodedBytes(records)) }

// decodedBytes returns what the consumer allocates for the records of a batch. It stops at the first malformed one.
func decodedBytes(records []byte) (bytes int) {
	for {
		length, n := binary.Varint(records)
		if n <= 0 || length <= 0 || length > int64(len(records)-n) {
			return bytes
		}

		bytes += recordBytes + headerBytes*headerCount(records[n:n+int(length)])
		records = records[n+int(length):]
	}
}

// headerCount returns how many headers a record has, given its bytes after the length.
func headerCount(body []byte) int {
	body = body[1:] // the attributes
	next := func() int {
		value, n := binary.Varint(body)
		body = body[max(n, 0):]
		return int(min(max(value, 0), int64(len(body))))
	}

	next() // the timestamp
	next() // the offset
	for range 2 {
		length := next() // of the key, and then of the value
		body = body[length:]
	}

	return next()
}
