package record

import (
	"encoding/binary"
	"fmt"

	"github.com/klamm/klamm/internal/foundation/code"
)

// ConvertStats describe a conversion.
type ConvertStats struct {
	// Records is the number of converted records.
	Records int
	// NextOffset is where ConvertDown has to continue: after the last batch that was converted
	// or left out. It advances even if the result is empty.
	NextOffset int64
}

// ConvertUp converts src, a message set of magic 0 or 1 from an old producer, to one v2 batch, and
// appends it to dst. It applies the topic's rules as Apply does. The batch begins at offset 0 and
// has no gaps. It keeps the codec unless the rules ask for another. Records of magic 0 get
// NoTimestamp. An empty src gives an empty result.
//
// Errors: CORRUPT_MESSAGE for wrong CRCs and lengths; INVALID_RECORD for mixed magics, nested or
// empty compressed messages, and records without a key where one is needed; INVALID_TIMESTAMP;
// UNSUPPORTED_COMPRESSION_TYPE for zstd; MESSAGE_TOO_LARGE.
func ConvertUp(dst, src []byte, r *Rules, c *Codecs) ([]byte, ConvertStats, []RecordError, error) {
	var stats ConvertStats
	if len(src) == 0 {
		return dst, stats, nil, nil
	}
	it := Messages(src, c, r.outputLimit())
	defer it.Close()
	w := c.builder()
	defer c.builders.Put(w)
	w.Reset(c, BuilderOptions{LeaderEpoch: NoLeaderEpoch, TimestampType: r.TimestampType, AppendTime: r.Now})
	v := verdict{max: NoTimestamp}
	var rec Record
	for it.Next(&rec) {
		if it.TimestampType() == LogAppendTime {
			return dst, stats, nil, errProducerAppendTime()
		}
		v.look(r, &rec)
		if v.wrong == 0 {
			w.Append(rec.Timestamp, rec.Key, rec.Value)
		}
	}
	if err := it.Err(); err != nil {
		return dst, stats, nil, err
	}
	if err := v.err(); err != nil {
		return dst, stats, v.errors, err
	}
	w.o.Codec = it.Codec()
	if r.Recompress {
		w.o.Codec, w.o.Level = r.Codec, r.Level
	}
	b, err := w.Finish()
	if err != nil {
		return dst, stats, nil, err
	}
	if err := r.checkSize(b, len(b)); err != nil {
		return dst, stats, nil, err
	}
	stats.Records = w.Count()
	return append(dst, b...), stats, nil, nil
}

// ConvertDown converts src, complete v2 batches of one partition, to a message set of magic
// toMagic, and appends it to dst. Old consumers need this. Control batches and headers are left
// out, and for magic 0 timestamps too. Each batch keeps its codec. Records before first are left
// out of uncompressed batches.
//
// It stops before the set would exceed limit bytes, but converts at least one batch, and it stops
// at an incomplete batch. The caller continues at stats.NextOffset, immediately if there were only
// control batches. outputLimit is how many bytes one batch may have when it is decompressed, before
// and after the conversion.
//
// If the first batch is compressed with zstd, the error is UNSUPPORTED_COMPRESSION_TYPE; later ones
// end the set. If a batch exceeds outputLimit, it is MESSAGE_TOO_LARGE. Other errors are those of
// Next and Iter. After an error, dst is unchanged.
func ConvertDown(dst, src []byte, toMagic int8, first int64, limit, outputLimit int, c *Codecs) ([]byte, ConvertStats, error) {
	if toMagic != 0 && toMagic != 1 {
		panic(fmt.Sprintf("record: no conversion down to magic %d", toMagic))
	}
	start := len(dst)
	stats := ConvertStats{NextOffset: first}
	for {
		b, rest, err := Next(src)
		if err == ErrShort {
			return dst, stats, nil
		}
		if err == nil {
			err = b.Validate(FromReplica)
		}
		if err != nil {
			return dst[:start], ConvertStats{NextOffset: first}, err
		}
		src = rest
		if b.IsControl() || b.Count() == 0 || b.LastOffset() < first {
			stats.NextOffset = max(stats.NextOffset, b.NextOffset())
			continue
		}
		if b.Codec() == Zstd {
			if len(dst) > start {
				return dst, stats, nil
			}
			return dst[:start], ConvertStats{NextOffset: first}, code.Errorf(code.UnsupportedCompressionType,
				"batch at offset %d is compressed with zstd, which this version of Fetch cannot carry; use a client with Fetch version 4 or later", b.BaseOffset())
		}
		before := len(dst)
		var n int
		if dst, n, err = convertBatchDown(dst, b, toMagic, first, outputLimit, c); err != nil {
			return dst[:start], ConvertStats{NextOffset: first}, err
		}
		if before > start && len(dst)-start > limit {
			return dst[:before], stats, nil
		}
		stats.Records += n
		stats.NextOffset = max(stats.NextOffset, b.NextOffset())
		if len(dst)-start >= limit {
			return dst, stats, nil
		}
	}
}

// convertBatchDown appends the records of one batch as messages, or as one compressed message.
func convertBatchDown(dst []byte, b Batch, magic int8, first int64, outputLimit int, c *Codecs) ([]byte, int, error) {
	codec := b.Codec()
	var attributes byte
	if magic == 1 && b.TimestampType() == LogAppendTime {
		attributes = attrLogAppendTime
	}
	// The inner messages are written to other memory and then compressed.
	messages, room := dst, len(dst)+outputLimit
	var inner *Buffer
	if codec != None {
		inner = c.buffer()
		defer inner.Release()
		messages, room = inner.b, outputLimit
	}
	it := b.Iter(c, outputLimit)
	defer it.Close()
	var (
		rec     Record
		n       int
		base    int64
		last    int64
		maxTime = NoTimestamp
	)
	for it.Next(&rec) {
		if codec == None && rec.Offset < first {
			continue
		}
		if n == 0 && magic == 1 && codec != None {
			base = rec.Offset // inner offsets of magic 1 are relative (KIP-31)
		}
		if len(messages)+messageSize(magic, rec.Key, rec.Value) > room {
			return dst, 0, code.Errorf(code.MessageTooLarge, "the batch at offset %d has more than %d bytes in magic %d; use a client with Fetch version 4 or later", b.BaseOffset(), outputLimit, magic)
		}
		messages = appendMessage(messages, magic, attributes, rec.Offset-base, rec.Timestamp, rec.Key, rec.Value)
		last = rec.Offset
		maxTime = max(maxTime, rec.Timestamp)
		n++
	}
	if inner != nil {
		inner.b = messages
	}
	if err := it.Err(); err != nil {
		return dst, 0, err
	}
	if codec == None || n == 0 {
		if codec == None {
			dst = messages
		}
		return dst, n, nil
	}
	at := len(dst)
	dst = appendMessageHead(dst, magic, attributes|byte(codec), last, maxTime, nil)
	value := len(dst)
	dst = append(dst, 0, 0, 0, 0)
	dst, err := c.Compress(dst, messages, codec, DefaultLevel, magic)
	if err != nil {
		return dst[:at], 0, err
	}
	binary.BigEndian.PutUint32(dst[value:], uint32(len(dst)-value-4))
	sealMessage(dst[at:])
	return dst, n, nil
}
