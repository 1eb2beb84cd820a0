package produce

import (
	"bytes"
	"encoding/binary"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/kafka/transact"
	"github.com/klamm/klamm/internal/protocol/record"
)

const (
	// headerOverhead is the most that the two lengths of a header take.
	headerOverhead = 2 * binary.MaxVarintLen32
	// minRecordBytes is the least that a record takes of the buffer. Small records would otherwise fill it faster than a slow
	// link or a quota lets a commit empty it.
	minRecordBytes = 400
)

// batch has consecutive records of a partition. It takes more until the sender removes it from the partition's queue.
type batch struct {
	partition  *partition
	builder    record.Builder
	timestamps []int64 // only for a topic with onWritten
	bytes      int     // its share of the writer's buffer
	buffer     *[]byte // the builder's memory

	// The sender sets these.
	encoded    []byte
	offset     int64
	err        error // of the last attempt
	unanswered bool  // an attempt may still be on its way
}

func newBatch(p *partition, id transact.Identity) *batch {
	b := &batch{partition: p}
	b.builder.Reset(nil, record.BuilderOptions{
		LeaderEpoch:   record.NoLeaderEpoch,
		Producer:      &record.Producer{ID: id.ProducerID, Epoch: id.Epoch, Sequence: p.sequence},
		Transactional: id.TransactionalID != "",
	})
	return b
}

// reserve makes room for a record of some size.
func (b *batch) reserve(size int, buffers *bufferPool) {
	needed := b.builder.SizeWith(nil, nil, size)
	if b.buffer != nil && needed <= len(*b.buffer) {
		return
	}

	larger := buffers.get(needed)
	b.builder.MoveTo(*larger)
	buffers.put(b.buffer)
	b.buffer = larger
}

// add appends a record, and returns how much more of the buffer the batch takes.
func (b *batch) add(r *kgo.Record) int {
	timestamp := r.Timestamp.UnixMilli()
	if r.Timestamp.IsZero() {
		timestamp = time.Now().UnixMilli()
	}

	b.builder.Append(timestamp, r.Key, r.Value, headersOf(r)...)
	if b.partition.topic.onWritten != nil {
		b.timestamps = append(b.timestamps, timestamp)
	}

	before := b.bytes
	b.bytes = max(b.builder.Size(), minRecordBytes*b.builder.Count())
	return b.bytes - before
}

// encode completes the batch. compressor may be nil.
func (b *batch) encode(compressor kgo.Compressor) {
	plain, _ := b.builder.Finish() // only its compression could fail
	b.encoded = plain
	if compressor == nil {
		return
	}

	// Records that do not compress would grow, perhaps beyond the topic's limit.
	compressed, codec := compressor.Compress(new(bytes.Buffer), plain.Records())
	saved := len(plain.Records()) - len(compressed)
	if compressed == nil || saved <= 0 {
		return
	}

	var fields kmsg.RecordBatch
	_ = fields.ReadFrom(plain) // it is complete
	fields.Attributes |= int16(codec)
	fields.Length -= int32(saved)
	fields.Records = compressed

	b.encoded = fields.AppendTo(plain[:0])
	record.Batch(b.encoded).Seal()
}

func headersOf(r *kgo.Record) []record.Header {
	if len(r.Headers) == 0 {
		return nil
	}

	headers := make([]record.Header, len(r.Headers))
	for i, h := range r.Headers {
		headers[i] = record.Header{Key: []byte(h.Key), Value: h.Value}
	}
	return headers
}

// sizeOf returns the most bytes that the key, the value and the headers of a record take.
func sizeOf(r *kgo.Record) int {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	return size
}

// nextSequence wraps around to 0, as brokers expect.
func nextSequence(sequence int32) int32 { return (sequence + 1) & math.MaxInt32 }
