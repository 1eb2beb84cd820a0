package record

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/klamm/klamm/internal/foundation/code"
)

// Rules are a topic's rules for the records of producers. The zero value has none, and keeps the
// producers' timestamps. The caller sets the times for each use.
type Rules struct {
	// Recompress compresses batches with Codec and Level if they have another codec
	// (compression.type other than "producer"). Batches with this codec stay as they are, whatever
	// their level.
	Recompress bool
	Codec      Codec
	Level      Level
	// TimestampType is message.timestamp.type. With LogAppendTime, every record gets the timestamp Now.
	TimestampType TimestampType
	// Now is the broker's time in ms since 1970.
	Now int64
	// Earliest and Latest limit the timestamps under CreateTime, in ms since 1970; 0 means no limit
	// (message.timestamp.before.max.ms and message.timestamp.after.max.ms, KIP-937). The header is
	// enough to check Latest. Earliest needs the records.
	Earliest, Latest int64
	// NeedKeys refuses records without a key, because the topic is compacted.
	NeedKeys bool
	// MaxBytes is the greatest size of a batch, as it arrives and as it is stored
	// (max.message.bytes); 0 means no limit.
	MaxBytes int
	// OutputLimit is how many bytes a batch may have when it is decompressed; 0 means
	// MinOutputLimit. The function OutputLimit computes it.
	OutputLimit int
	// MaxRecordBytes is the greatest size of a record in a compressed batch
	// (max.decompressed.message.bytes); 0 means no limit.
	MaxRecordBytes int32
	// TrustCompressed accepts compressed batches without decompressing them, unless another rule
	// needs it. Consumers may then fail to read them.
	TrustCompressed bool
}

// maxRecordErrors is the greatest number of errors that a client gets.
const maxRecordErrors = 1000

// RecordError says what is wrong with one record of a batch (KIP-467).
type RecordError struct {
	Index   int32 // in the batch, from 0
	Message string
}

// Apply applies the rules to a producer's batch and returns it. The result is b, perhaps with a
// changed header, or a new batch if it was compressed again. b has passed Check and
// Validate(FromClient).
//
// It refuses batches whose records cannot be read, because consumers could not get past them. If only
// some clients could read them, it compresses them again, with the same codec. It allocates only if it
// compresses, refuses, or needs more memory to decompress than the pool has.
//
// Errors: MESSAGE_TOO_LARGE; INVALID_TIMESTAMP and INVALID_RECORD, with a list if single records
// are wrong; and the errors that Iter returns. A refused batch is unchanged.
func Apply(b Batch, r *Rules, c *Codecs) (Batch, []RecordError, error) {
	if err := r.checkSize(b, len(b)); err != nil {
		return nil, nil, err
	}
	created := r.TimestampType != LogAppendTime
	if created && b.TimestampType() == LogAppendTime {
		b.SetMaxTimestamp(CreateTime, b.MaxTimestamp()) // the topic decides on the type, and not the producer, as in Kafka
	}
	late := created && r.Latest != 0 && b.MaxTimestamp() > r.Latest
	if late || r.changesCodec(b) || r.NeedKeys || created && r.Earliest != 0 {
		return r.walk(b, c, late)
	}
	if b.Codec() == None || !r.TrustCompressed {
		it := r.iter(b, c)
		err := it.Check()
		unportable := it.unportable()
		it.Close() // before walk, which must not wait for memory while this holds some

		if err != nil {
			return nil, nil, err
		}
		if unportable {
			return r.walk(b, c, late)
		}
	}
	if !created {
		b.SetLogAppendTime(r.Now)
	}
	return b, nil, nil
}

// walk is Apply for rules that need the records. late means that the header has a timestamp after
// Latest.
func (r *Rules) walk(b Batch, c *Codecs, late bool) (Batch, []RecordError, error) {
	it := r.iter(b, c)
	defer it.Close()
	plain := it.b
	v := verdict{max: NoTimestamp}
	var rec Record
	for it.Next(&rec) {
		v.look(r, &rec)
	}
	if err := it.Err(); err != nil {
		return nil, nil, err
	}
	if late && !v.untimely {
		return nil, nil, code.Errorf(code.InvalidTimestamp, "the batch has %d as its greatest timestamp; timestamps up to %d are accepted", b.MaxTimestamp(), r.Latest)
	}
	if err := v.err(); err != nil {
		return nil, v.errors, err
	}
	if r.changesCodec(b) || it.unportable() {
		var err error
		if b, err = r.recompress(b, plain, c); err != nil {
			return nil, nil, err
		}
	}
	if r.TimestampType == LogAppendTime {
		b.SetLogAppendTime(r.Now)
	} else {
		b.SetMaxTimestamp(CreateTime, v.max)
	}
	return b, nil, nil
}

func (r *Rules) changesCodec(b Batch) bool { return r.Recompress && b.Codec() != r.Codec }

// recompress returns a new batch with the header of b, and its records compressed with the topic's codec, or else its own.
func (r *Rules) recompress(b Batch, plain []byte, c *Codecs) (Batch, error) {
	codec, level := b.Codec(), DefaultLevel
	if r.Recompress {
		codec, level = r.Codec, r.Level
	}

	// Compressors ask for room for their worst case, so they get pooled memory, and the result is copied.
	w := c.builder()
	defer c.builders.Put(w)

	var err error
	w.out, err = c.Compress(append(w.out[:0], b[:HeaderSize]...), plain, codec, level, 2)
	if err != nil {
		return nil, err
	}
	if err := r.checkSize(b, len(w.out)); err != nil {
		return nil, err
	}

	out := Batch(bytes.Clone(w.out))
	out[offAttributes+1] = out[offAttributes+1]&^attrCodec | byte(codec)
	binary.BigEndian.PutUint32(out[offLength:], uint32(len(out)-LogOverhead))
	out.Seal()
	return out, nil
}

// iter returns an iterator with the limits of the rules.
func (r *Rules) iter(b Batch, c *Codecs) Iter {
	it := b.Iter(c, r.outputLimit())
	if b.Codec() != None {
		it.largest = r.MaxRecordBytes
	}
	return it
}

func (r *Rules) outputLimit() int {
	if r.OutputLimit == 0 {
		return MinOutputLimit
	}
	return r.OutputLimit
}

func (r *Rules) checkSize(b Batch, size int) error {
	if r.MaxBytes == 0 || size <= r.MaxBytes {
		return nil
	}
	return code.Errorf(code.MessageTooLarge, "the batch of %d records has %d bytes, more than max.message.bytes=%d; send smaller batches or raise it", b.Count(), size, r.MaxBytes)
}

func errProducerAppendTime() error {
	return code.Errorf(code.InvalidTimestamp, "the batch has the timestamp type LogAppendTime; producers must send CreateTime")
}

// verdict collects what is wrong with the records of a batch.
type verdict struct {
	index    int32
	max      int64 // greatest timestamp
	wrong    int
	untimely bool
	errors   []RecordError
}

// look checks the next record. It does not keep r, so that the caller's rules can stay on its stack.
func (v *verdict) look(r *Rules, rec *Record) {
	if r.NeedKeys && rec.Key == nil {
		v.add("the topic is compacted and the record has no key; give it one")
	}
	if t := rec.Timestamp; r.TimestampType != LogAppendTime && t != NoTimestamp {
		if r.Earliest != 0 && t < r.Earliest || r.Latest != 0 && t > r.Latest {
			v.untimely = true
			v.add(fmt.Sprintf("timestamp %d is not within [%d, %s] (message.timestamp.before.max.ms, message.timestamp.after.max.ms)", t, r.Earliest, bound(r.Latest)))
		}
	}
	v.max = max(v.max, rec.Timestamp)
	v.index++
}

func bound(t int64) string {
	if t == 0 {
		return "unbounded"
	}
	return fmt.Sprint(t)
}

func (v *verdict) add(message string) {
	v.wrong++
	if len(v.errors) < maxRecordErrors {
		v.errors = append(v.errors, RecordError{v.index, message})
	}
}

// err returns the error for the batch. INVALID_TIMESTAMP takes precedence over INVALID_RECORD, as
// in Kafka.
func (v *verdict) err() error {
	if v.wrong == 0 {
		return nil
	}
	c := code.InvalidRecord
	if v.untimely {
		c = code.InvalidTimestamp
	}
	return code.Errorf(c, "%d of %d records are refused; record %d: %s", v.wrong, v.index, v.errors[0].Index, v.errors[0].Message)
}
