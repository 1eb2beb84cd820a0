package produce

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/record"
)

// headerOverhead is the most that the two lengths of a header take.
const headerOverhead = 2 * binary.MaxVarintLen32

// batch has consecutive records of a partition.
type batch struct {
	partition    *partition
	builder      record.Builder
	sequence     int32    // of the first record
	timestamps   []int64  // only for a topic with onWritten
	tickets      []Ticket // only for a writer with OnOutcome
	contentBytes int      // of the keys and values
	bytes        int      // its share of the writer's buffer
	buffer       *[]byte  // the builder's memory
	lastBytes    int      // the key and the value of the last record
	started      time.Time
	lingerEnd    time.Time
	sealed       bool // it has been sent, so it must not change
	isFollower   bool // its last attempt was sent behind another batch
	hasReturned  bool // from its last attempt

	// encoding guards what follows. A full batch is encoded in the background, perhaps until after its turn has come.
	encoding      sync.Mutex
	encoded       []byte
	encodedBuffer *[]byte // the memory of encoded, if that is compressed
	encodedAfter  int     // so many refusals
	released      bool    // the buffers belong to other batches

	// These belong to the request while the batch is in flight.
	refusals   int    // for the size of its only record
	result     result // of the last attempt
	unanswered bool   // an attempt may still be on its way
}

func newBatch(p *partition, id identity, sequence int32) *batch {
	o := record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch, Transactional: id.TransactionalID != ""}
	if id.ProducerID != record.NoProducerID {
		o.Producer = &record.Producer{ID: id.ProducerID, Epoch: id.Epoch, Sequence: sequence}
	}

	b := &batch{partition: p, sequence: sequence}
	b.builder.Reset(nil, o)
	return b
}

// hasRoom reports whether a record of some size surely fits.
func (b *batch) hasRoom(size int) bool {
	return !b.sealed && b.builder.SizeWith(nil, nil, size) <= b.partition.topic.batchBytes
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

// add appends a record, and returns how much more of the buffer the batch takes. That is at least minBytes.
func (b *batch) add(r *kgo.Record, minBytes int) int {
	timestamp := r.Timestamp.UnixMilli()
	if r.Timestamp.IsZero() {
		// time.Now reads two clocks, and time.Since only one.
		timestamp = (b.started.UnixNano() + int64(time.Since(b.started))) / int64(time.Millisecond)
	}

	before := b.builder.Size()
	b.builder.Append(timestamp, r.Key, r.Value, headersOf(r)...)
	b.noteRecord(timestamp, len(r.Key)+len(r.Value))

	growth := max(b.builder.Size()-before, minBytes)
	b.bytes += growth
	return growth
}

// noteRecord accounts for the builder's last record.
func (b *batch) noteRecord(timestamp int64, bytes int) {
	b.lastBytes = bytes
	b.contentBytes += bytes
	if b.partition.topic.onWritten != nil {
		b.timestamps = append(b.timestamps, timestamp)
	}
}

// split returns the records in batches of their topic's current size, with the same sequences. b is of no further use.
func (b *batch) split(id identity, buffers *bufferPool) (pieces []*batch) {
	var piece *batch
	sequence := b.sequence

	// An encoding that has not begun must not write to the header while it is read here.
	b.encoding.Lock()
	b.released = true
	plain, _ := b.builder.Finish() // only its compression could fail
	b.encoding.Unlock()

	err := plain.Each(nil, len(plain), func(r record.Record) error {
		size := len(r.Key) + len(r.Value) + len(r.Headers)
		if piece == nil || !piece.hasRoom(size) {
			piece = newBatch(b.partition, id, sequence)
			piece.started = b.started
			pieces = append(pieces, piece)
		}

		r.Offset = int64(piece.builder.Count())
		piece.reserve(size, buffers)
		piece.builder.AppendRecord(r)
		piece.noteRecord(r.Timestamp, len(r.Key)+len(r.Value))
		piece.bytes = piece.builder.Size()
		sequence = nextSequence(sequence)
		return nil
	})
	if err != nil {
		panic(fmt.Sprintf("produce: a batch cannot be read again: %v", err))
	}

	if tickets := b.tickets; len(tickets) > 0 {
		for _, piece := range pieces {
			count := piece.builder.Count()
			piece.tickets, tickets = tickets[:count:count], tickets[count:]
		}
	}

	pieces[0].unanswered = b.unanswered
	b.release(buffers)
	return pieces
}

// tooLarge adds the size of the last record to a refusal.
func (b *batch) tooLarge(refusal error) error {
	return fmt.Errorf("%w; a record has %d bytes", refusal, b.lastBytes)
}

// encode completes the batch, unless that has been done after as many refusals. compressor may be nil.
func (b *batch) encode(compressor kgo.Compressor, refusals int, buffers *bufferPool) {
	b.encoding.Lock()
	defer b.encoding.Unlock()

	if b.encoded != nil && b.encodedAfter >= refusals || b.released {
		return
	}
	b.encodedAfter = refusals

	plain, _ := b.builder.Finish() // only its compression could fail
	b.encoded = plain
	if compressor == nil {
		return
	}

	scratch := buffers.get(len(plain) + len(plain)/64) // the codecs ask for a little more than their input
	defer buffers.put(scratch)

	// Records that do not compress would grow, perhaps beyond the topic's limit.
	compressed, codec := compressor.Compress(bytes.NewBuffer((*scratch)[:0]), plain.Records())
	saved := len(plain.Records()) - len(compressed)
	if compressed == nil || saved <= 0 {
		return
	}

	var fields kmsg.RecordBatch
	_ = fields.ReadFrom(plain) // it is complete
	fields.Attributes |= int16(codec)
	fields.Length -= int32(saved)
	fields.Records = compressed

	b.encodedBuffer = buffers.get(len(plain) - saved) // a split needs the plain records
	b.encoded = fields.AppendTo((*b.encodedBuffer)[:0])
	record.Batch(b.encoded).Seal()
}

// release returns the memory of a batch that is of no further use.
func (b *batch) release(buffers *bufferPool) {
	b.encoding.Lock()
	defer b.encoding.Unlock()

	b.released = true
	buffers.put(b.buffer)
	buffers.put(b.encodedBuffer)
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
