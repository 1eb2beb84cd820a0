package record

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/klamm/klamm/internal/foundation/code"
)

// Codec is a compression codec, by its number in the attributes of a batch.
type Codec int8

// Kafka's codecs. Zstd exists only in batches of magic 2 (KIP-110).
const (
	None   Codec = 0
	Gzip   Codec = 1
	Snappy Codec = 2
	LZ4    Codec = 3
	Zstd   Codec = 4
)

// String returns the codec's name in compression.type.
func (c Codec) String() string {
	switch c {
	case None:
		return "none"
	case Gzip:
		return "gzip"
	case Snappy:
		return "snappy"
	case LZ4:
		return "lz4"
	case Zstd:
		return "zstd"
	}
	return fmt.Sprintf("codec %d", int8(c))
}

// ParseCodec returns the codec with a name in compression.type. "uncompressed" and "none" are None.
// "producer" is not a codec.
func ParseCodec(name string) (Codec, bool) {
	switch name {
	case "none", "uncompressed":
		return None, true
	case "gzip":
		return Gzip, true
	case "snappy":
		return Snappy, true
	case "lz4":
		return LZ4, true
	case "zstd":
		return Zstd, true
	}
	return None, false
}

// Level is a compression level in Kafka's numbers (KIP-390): gzip has -1 (its default) and 1 to 9,
// lz4 1 to 17, zstd -131072 to 22, and snappy none. Levels outside the range count as the nearest
// one. DefaultLevel means 6, 9 and 3.
type Level int32

// DefaultLevel is the default level of a codec.
const DefaultLevel Level = 0

// MinOutputLimit is the smallest result of [OutputLimit].
const MinOutputLimit = 64 << 20

// OutputLimit returns how many bytes a batch may have when it is decompressed, if batches of
// maxMessageBytes are accepted.
func OutputLimit(maxMessageBytes int) int {
	return max(maxMessageBytes*32, MinOutputLimit)
}

// keepBuffer is the greatest size of a buffer that is kept. Larger ones count as big outputs.
const keepBuffer = 1 << 20

// Codecs has the compressors and decompressors, and their memory. A node needs one. It is safe for
// concurrent use.
type Codecs struct {
	big         chan struct{}
	bigMemory   weakPool
	buffers     sync.Pool                                // *Buffer
	builders    sync.Pool                                // *Builder
	gzipReaders sync.Pool                                // *gzipReader
	gzipWriters [gzip.BestCompression + 1]sync.Pool      // *gzipWriter, by level
	zstdReaders sync.Pool                                // *zstd.Decoder
	zstdWriters [zstd.SpeedBestCompression + 1]sync.Pool // *zstd.Encoder, by level
	lz4Fast     sync.Pool                                // *lz4.Compressor
	lz4High     sync.Pool                                // *lz4.CompressorHC
}

// NewCodecs returns a Codecs that allows so many outputs of more than 1 MiB at a time. Others wait.
// 0 means 4.
func NewCodecs(big int) *Codecs {
	if big <= 0 {
		big = 4
	}
	return &Codecs{big: make(chan struct{}, big)}
}

// Buffer is the output of Decompress, in pooled memory.
type Buffer struct {
	b      []byte
	codecs *Codecs
	big    *[]byte // from bigMemory, while the Buffer has a place for a big output
	small  []byte  // its own memory meanwhile
	// unportable says that the input uses a part of its format that Java's or librdkafka's consumers cannot read.
	unportable bool
}

// Bytes returns the output. It is valid until Release.
func (b *Buffer) Bytes() []byte { return b.b }

// Release returns the memory to the pool.
func (b *Buffer) Release() {
	c := b.codecs
	if b.big != nil {
		*b.big = b.b
		c.bigMemory.put(b.big)
		<-c.big

		b.b = b.small
		b.big, b.small = nil, nil
	}

	c.buffers.Put(b)
}

// moveToBig continues in the memory of an earlier big output. The caller has taken a place for it.
func (b *Buffer) moveToBig() {
	b.big = b.codecs.bigMemory.get()
	b.small = b.b
	b.b = append((*b.big)[:0], b.small...)
	*b.big = nil // so that growing frees it
}

func (c *Codecs) buffer() *Buffer {
	b, _ := c.buffers.Get().(*Buffer)
	if b == nil {
		b = &Buffer{codecs: c}
	}
	b.b = b.b[:0]
	b.unportable = false
	return b
}

func (c *Codecs) builder() *Builder {
	b, _ := c.builders.Get().(*Builder)
	if b == nil || cap(b.buf) > keepBuffer || cap(b.out) > keepBuffer {
		b = new(Builder)
	}
	return b
}

// errLimit is returned by decoders whose output exceeds the limit.
var errLimit = errors.New("record: decompressed beyond the limit")

// errNoPlace is returned by decoders whose output is big while there are too many big ones.
var errNoPlace = errors.New("record: no place for a big output")

// output is the Buffer that a decoder writes to, with a limit.
type output struct {
	*Buffer
	limit int
}

// grow makes room for n more bytes, and at least doubles the memory. It returns errLimit or errNoPlace.
func (o *output) grow(n int) error {
	need := len(o.b) + n
	if need > o.limit {
		return errLimit
	}
	if need <= cap(o.b) {
		return nil
	}
	size := min(max(2*cap(o.b), need, 4096), o.limit)
	if o.big == nil {
		if need <= keepBuffer {
			size = min(size, keepBuffer)
		} else {
			select {
			case o.codecs.big <- struct{}{}:
				o.moveToBig()
				return o.grow(n)
			default:
				return errNoPlace
			}
		}
	}
	grown := make([]byte, len(o.b), size)
	copy(grown, o.b)
	o.b = grown
	return nil
}

// Decompress decompresses src into pooled memory, which the caller releases. magic is that of the
// batch or message, because LZ4 was framed wrongly in magic 0 (KAFKA-3160). If the output exceeds
// limit bytes, the error is MESSAGE_TOO_LARGE. For malformed input it is INVALID_RECORD, because
// producers would send the batch again after CORRUPT_MESSAGE. Decompress may wait while there are
// too many big outputs, so the caller must not hold another Buffer.
func (c *Codecs) Decompress(src []byte, codec Codec, magic int8, limit int) (*Buffer, error) {
	o := output{c.buffer(), limit}
	err := o.decode(src, codec, magic)
	if err == errNoPlace {
		// It holds no memory while it waits, and starts again.
		o.b = nil
		c.big <- struct{}{}
		o.moveToBig()
		err = o.decode(src, codec, magic)
	}
	if err == nil {
		return o.Buffer, nil
	}
	o.Release()
	if errors.Is(err, errLimit) {
		return nil, code.Errorf(code.MessageTooLarge, "%s: %d bytes decompress to more than the limit of %d; send smaller batches", codec, len(src), limit)
	}
	return nil, code.Errorf(code.InvalidRecord, "%s: %d compressed bytes are malformed: %v", codec, len(src), err)
}

func (o *output) decode(src []byte, codec Codec, magic int8) error {
	switch codec {
	case None:
		if err := o.grow(len(src)); err != nil {
			return err
		}
		o.b = append(o.b, src...)
		return nil
	case Gzip:
		return o.codecs.gunzip(o, src)
	case Snappy:
		return unsnappy(o, src)
	case LZ4:
		return unlz4(o, src, magic)
	case Zstd:
		return o.codecs.unzstd(o, src)
	}
	return errors.New("this codec does not exist")
}

// Compress appends the compressed src to dst. The same arguments give the same bytes. magic is the
// same as for Decompress. The error is UNSUPPORTED_COMPRESSION_TYPE if the codec does not exist in
// this magic.
func (c *Codecs) Compress(dst, src []byte, codec Codec, level Level, magic int8) ([]byte, error) {
	switch {
	case codec == None:
		return append(dst, src...), nil
	case codec == Gzip:
		return c.gzip(dst, src, level), nil
	case codec == Snappy:
		return snappy(dst, src), nil
	case codec == LZ4:
		return c.lz4(dst, src, level, magic), nil
	case codec == Zstd && magic >= 2:
		return c.zstd(dst, src, level), nil
	}
	return dst, code.Errorf(code.UnsupportedCompressionType, "%s does not exist in magic %d", codec, magic)
}

// gzipReader is a gzip decoder and its input.
type gzipReader struct {
	gzip.Reader
	in bytes.Reader
}

func (c *Codecs) gunzip(o *output, src []byte) error {
	r, _ := c.gzipReaders.Get().(*gzipReader)
	if r == nil {
		r = new(gzipReader)
	}
	r.in.Reset(src)
	defer func() {
		r.in.Reset(nil)
		c.gzipReaders.Put(r)
	}()

	for {
		if err := r.readMember(o); err != nil || r.in.Len() == 0 {
			return err
		}
		o.unportable = true // librdkafka silently drops the records of further members
	}
}

// readMember appends the content of the input's next member to o.
func (r *gzipReader) readMember(o *output) error {
	if err := r.Reset(&r.in); err != nil {
		return err
	}
	r.Multistream(false)

	for {
		if len(o.b) == min(cap(o.b), o.limit) {
			switch err := o.grow(1); {
			case err == nil:
			case len(o.b) < o.limit:
				return err
			default:
				// The output is full, which is fine only if the stream ends here.
				var one [1]byte
				if n, err := r.Read(one[:]); n == 0 && err == io.EOF {
					return nil
				} else if n == 0 && err != nil {
					return err
				}
				return errLimit
			}
		}
		n, err := r.Read(o.b[len(o.b):min(cap(o.b), o.limit)])
		o.b = o.b[:len(o.b)+n]
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// gzipWriter is a gzip encoder and its output.
type gzipWriter struct {
	*gzip.Writer
	out appendWriter
}

type appendWriter struct{ b []byte }

func (w *appendWriter) Write(p []byte) (int, error) {
	w.b = append(w.b, p...)
	return len(p), nil
}

func (c *Codecs) gzip(dst, src []byte, level Level) []byte {
	if level <= DefaultLevel {
		level = 6
	}
	level = min(level, gzip.BestCompression)
	w, _ := c.gzipWriters[level].Get().(*gzipWriter)
	if w == nil {
		w = new(gzipWriter)
		w.Writer, _ = gzip.NewWriterLevel(&w.out, int(level)) // the level is in range
	}
	w.out.b = dst
	w.Reset(&w.out)
	// Writes to memory do not fail.
	_, _ = w.Write(src)
	_ = w.Close()
	dst, w.out.b = w.out.b, nil
	c.gzipWriters[level].Put(w)
	return dst
}
