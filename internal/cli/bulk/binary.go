package bulk

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/offsetmap"
)

// The binary format of exports. docs/reference/format/export.md describes it.
const (
	magic   = "KLAMMEX\x01" // the last byte is the version
	maxName = 249           // of a topic
	// blockHeader is the size of length, CRC, kind, codec and uncompressed length.
	blockHeader = 4 + 4 + 1 + 1 + 4
	// maxBlock is the maximum size of a block, compressed or not. A block of records is written when it reaches
	// blockBytes, so only a single huge record can make a much larger one.
	maxBlock   = 1 << 30
	blockBytes = 1 << 20
	// openBytes limits the total size of the blocks that are not full yet.
	openBytes = 64 << 20
	// minCompressed is the size from which the encoder puts the content size into a frame. Old exports have
	// smaller frames too.
	minCompressed = 256
)

// The kinds of blocks.
const (
	kindTopic   = 1 // the first block, which names the topic
	kindRecords = 2 // records of one partition
	kindEnd     = 3 // the export is complete
)

// The codecs of blocks.
const (
	codecNone = 0
	codecZstd = 1
)

// source is the topic of an export.
type source struct {
	topic      string
	id         [16]byte // zero if the cluster has no topic ids
	partitions int32
}

func (s source) describe() description {
	return description{Topic: s.topic, TopicID: offsetmap.ID(s.id), Partitions: s.partitions}
}

// errTorn means that a file ends in the middle of a block.
var errTorn = errors.New("the file ends in the middle of a block")

// errDamaged means that a block is not as it was written.
var errDamaged = errors.New("the file is damaged")

// binaryWriter writes the binary format. Only one goroutine may use it.
type binaryWriter struct {
	w    io.Writer
	pack *zstd.Encoder
	open map[int32]*openBlock
	// waiting is the size of all open blocks.
	waiting int
	out     []byte
}

// openBlock holds records of a partition that are not written yet.
type openBlock struct {
	first  int64 // offset of the first record
	count  int
	offset int64 // of the last record
	time   int64
	b      []byte
}

// newBinaryWriter returns a writer for a new export, or, with more, for one that already has a first block.
func newBinaryWriter(w io.Writer, of source, more bool) (*binaryWriter, error) {
	pack, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	bw := &binaryWriter{w: w, pack: pack, open: map[int32]*openBlock{}}
	if more {
		return bw, nil
	}
	if _, err := io.WriteString(w, magic); err != nil {
		return nil, err
	}
	b := binary.AppendUvarint(nil, uint64(len(of.topic)))
	b = append(b, of.topic...)
	b = append(b, of.id[:]...)
	b = binary.AppendUvarint(b, uint64(of.partitions))
	return bw, bw.block(kindTopic, b)
}

// record adds a record.
func (w *binaryWriter) record(r *kgo.Record) error {
	o := w.open[r.Partition]
	if o == nil {
		o = &openBlock{}
		w.open[r.Partition] = o
	}
	before := len(o.b)
	ms := r.Timestamp.UnixMilli()
	if o.count == 0 {
		o.first, o.offset, o.time = r.Offset, r.Offset, 0
	}
	o.b = binary.AppendUvarint(o.b, uint64(r.Offset-o.offset))
	o.b = binary.AppendVarint(o.b, ms-o.time)
	o.b = appendBytes(o.b, r.Key)
	o.b = appendBytes(o.b, r.Value)
	o.b = binary.AppendUvarint(o.b, uint64(len(r.Headers)))
	for _, h := range r.Headers {
		o.b = appendBytes(o.b, []byte(h.Key))
		o.b = appendBytes(o.b, h.Value)
	}
	o.count, o.offset, o.time = o.count+1, r.Offset, ms
	w.waiting += len(o.b) - before
	if len(o.b) >= blockBytes {
		return w.closeBlock(r.Partition, o)
	}
	if w.waiting >= openBytes {
		return w.flush()
	}
	return nil
}

// appendBytes appends the length plus one and the bytes, or 0 for null.
func appendBytes(b, v []byte) []byte {
	if v == nil {
		return binary.AppendUvarint(b, 0)
	}
	b = binary.AppendUvarint(b, uint64(len(v))+1)
	return append(b, v...)
}

// closeBlock writes the open block of a partition.
func (w *binaryWriter) closeBlock(partition int32, o *openBlock) error {
	if o.count == 0 {
		return nil
	}
	b := binary.AppendUvarint(make([]byte, 0, len(o.b)+20), uint64(partition))
	b = binary.AppendUvarint(b, uint64(o.first))
	b = binary.AppendUvarint(b, uint64(o.count))
	b = append(b, o.b...)
	w.waiting -= len(o.b)
	o.count, o.b = 0, o.b[:0]
	return w.block(kindRecords, b)
}

// flush writes all open blocks.
func (w *binaryWriter) flush() error {
	for p, o := range w.open {
		if err := w.closeBlock(p, o); err != nil {
			return err
		}
	}
	return nil
}

// end writes all open blocks and the last one, which marks the export as complete.
func (w *binaryWriter) end(d description) error {
	if err := w.flush(); err != nil {
		return err
	}

	b, err := json.Marshal(d)
	if err != nil {
		return err
	}
	return w.block(kindEnd, b)
}

// block writes one block.
func (w *binaryWriter) block(kind byte, b []byte) error {
	if len(b) > maxBlock {
		return fmt.Errorf("a record of %d bytes is too large for the binary format (%d MiB)", len(b), maxBlock>>20)
	}
	out := append(w.out[:0], make([]byte, blockHeader)...)
	out[8], out[9] = kind, codecZstd
	out = w.pack.EncodeAll(b, out)
	if len(out)-blockHeader >= len(b) || len(b) < minCompressed {
		out[9] = codecNone
		out = append(out[:blockHeader], b...)
	}
	binary.BigEndian.PutUint32(out, uint32(len(out)-blockHeader))
	binary.BigEndian.PutUint32(out[10:], uint32(len(b)))
	binary.BigEndian.PutUint32(out[4:], crc32.Checksum(out[8:], crc32.MakeTable(crc32.Castagnoli)))
	w.out = out
	_, err := w.w.Write(out)
	return err
}

// binaryReader reads the binary format.
type binaryReader struct {
	r      *bufio.Reader
	unpack *zstd.Decoder
	of     source
	// whole is the position after the last complete block.
	whole int64
	// ended reports whether the last block marked the export as complete.
	ended bool
	// description comes from the last complete run. Without one, it has only what the first block says.
	description description

	buf   bytes.Buffer
	plain []byte
}

// newBinaryReader reads the first block of an export.
func newBinaryReader(r *bufio.Reader) (*binaryReader, error) {
	unpack, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxBlock))
	if err != nil {
		return nil, err
	}
	br := &binaryReader{r: r, unpack: unpack}
	head := make([]byte, len(magic))
	if _, err := io.ReadFull(r, head); err != nil {
		return nil, errTorn
	}
	switch {
	case string(head[:7]) != magic[:7]:
		return nil, errors.New("not a binary export")
	case head[7] != magic[7]:
		return nil, fmt.Errorf("the export has version %d, but this klamm reads version %d", head[7], magic[7])
	}
	br.whole = int64(len(magic))
	kind, b, err := br.block()
	if err != nil {
		if errors.Is(err, io.EOF) {
			err = errTorn
		}
		return nil, err
	}
	if kind != kindTopic {
		return nil, errors.New("the first block does not name the topic")
	}
	d := fields{b: b}
	br.of.topic = string(d.take(d.uvarint(maxName)))
	copy(br.of.id[:], d.take(16))
	br.of.partitions = int32(d.uvarint(math.MaxInt32))
	br.description = br.of.describe()
	return br, d.done()
}

// block returns the next block, or io.EOF if the file ends after a complete one. The result is valid until the next call.
func (r *binaryReader) block() (kind byte, b []byte, err error) {
	var head [blockHeader]byte
	switch n, err := io.ReadFull(r.r, head[:]); {
	case n == 0 && errors.Is(err, io.EOF):
		return 0, nil, io.EOF
	case errors.Is(err, io.ErrUnexpectedEOF):
		return 0, nil, errTorn
	case err != nil:
		return 0, nil, err
	}
	size, plain := binary.BigEndian.Uint32(head[:]), binary.BigEndian.Uint32(head[10:])
	if size > maxBlock || plain > maxBlock {
		return 0, nil, fmt.Errorf("%w: the block at byte %d has an impossible size of %d bytes",
			errDamaged, r.whole, max(size, plain))
	}
	// The buffer grows with the data, because a damaged length could be huge.
	r.buf.Reset()
	switch n, err := io.CopyN(&r.buf, r.r, int64(size)); {
	case errors.Is(err, io.EOF) && n < int64(size):
		return 0, nil, errTorn
	case err != nil:
		return 0, nil, err
	}
	b = r.buf.Bytes()
	if !checksumMatches(head[:], b) {
		return 0, nil, fmt.Errorf("%w: the block at byte %d has a wrong checksum", errDamaged, r.whole)
	}
	switch head[9] {
	case codecNone:
	case codecZstd:
		var h zstd.Header
		if h.Decode(b) != nil || h.HasFCS && h.FrameContentSize != uint64(plain) {
			return 0, nil, fmt.Errorf("%w: the block at byte %d does not decompress to %d bytes",
				errDamaged, r.whole, plain)
		}
		r.plain, err = r.unpack.DecodeAll(b, r.plain[:0])
		if err != nil {
			return 0, nil, fmt.Errorf("the block at byte %d: %w", r.whole, err)
		}
		b = r.plain
	default:
		return 0, nil, fmt.Errorf("the block at byte %d has the unknown codec %d", r.whole, head[9])
	}
	if len(b) != int(plain) {
		return 0, nil, fmt.Errorf("%w: the block at byte %d decompresses to %d bytes instead of %d",
			errDamaged, r.whole, len(b), plain)
	}
	r.whole += blockHeader + int64(size)
	return head[8], b, nil
}

// records reads the next block of records and passes each to each, which owns it. At the end of the file, it returns io.EOF,
// and ended reports whether the export is complete.
func (r *binaryReader) records(each func(*kgo.Record) error) error {
	for {
		kind, b, err := r.block()
		if err != nil {
			return err
		}
		switch kind {
		case kindEnd:
			r.ended = true
			if len(b) == 0 {
				continue
			}

			r.description = description{}
			if err := json.Unmarshal(b, &r.description); err != nil {
				return fmt.Errorf("the block before byte %d: %w", r.whole, err)
			}
		case kindRecords:
			r.ended = false
			if err := r.split(bytes.Clone(b), each); err != nil {
				return fmt.Errorf("the block before byte %d: %w", r.whole, err)
			}
			return nil
		case kindTopic:
			return fmt.Errorf("the block before byte %d names the topic again; the file may have two exports", r.whole)
		default:
			return fmt.Errorf("the block before byte %d has the unknown kind %d", r.whole, kind)
		}
	}
}

// split passes the records of a block to each.
func (r *binaryReader) split(b []byte, each func(*kgo.Record) error) error {
	d := fields{b: b}
	partition := int32(d.uvarint(math.MaxInt32))
	offset := int64(d.uvarint(math.MaxInt64))
	count := d.uvarint(uint64(len(b)))
	ms := int64(0)
	for range count {
		// The first offset is before the records, so the first difference is 0.
		offset += int64(d.uvarint(math.MaxInt64))
		ms += d.varint()
		if offset < 0 {
			d.fail("an offset is too large")
		}
		rec := &kgo.Record{Topic: r.of.topic, Partition: partition, Offset: offset, Timestamp: time.UnixMilli(ms), Key: d.bytes(), Value: d.bytes()}
		for range d.uvarint(uint64(len(b))) {
			h := kgo.RecordHeader{Key: string(d.bytes()), Value: d.bytes()}
			if d.err != nil {
				break
			}
			rec.Headers = append(rec.Headers, h)
		}
		if d.err != nil {
			return d.err
		}
		if err := each(rec); err != nil {
			return err
		}
	}
	return d.done()
}

// fields reads the fields of a block. After an error, all further fields are empty.
type fields struct {
	b   []byte
	err error
}

// fail notes the first error.
func (d *fields) fail(text string) {
	if d.err == nil {
		d.err = errors.New(text)
	}
	d.b = nil
}

// uvarint reads an unsigned number up to bound.
func (d *fields) uvarint(bound uint64) uint64 {
	v, n := binary.Uvarint(d.b)
	if n <= 0 || v > bound {
		d.fail("a number is incomplete or out of range")
		return 0
	}
	d.b = d.b[n:]
	return v
}

// varint reads a signed number.
func (d *fields) varint() int64 {
	v, n := binary.Varint(d.b)
	if n <= 0 {
		d.fail("a number is incomplete")
		return 0
	}
	d.b = d.b[n:]
	return v
}

// take reads n bytes.
func (d *fields) take(n uint64) []byte {
	if n > uint64(len(d.b)) {
		d.fail("a field is incomplete")
		return nil
	}
	b := d.b[:n:n]
	d.b = d.b[n:]
	return b
}

// bytes reads a field with its length, or null.
func (d *fields) bytes() []byte {
	n := d.uvarint(maxBlock)
	if n == 0 {
		return nil
	}
	return d.take(n - 1)
}

// done returns the first error, or an error if data is left.
func (d *fields) done() error {
	if d.err == nil && len(d.b) > 0 {
		d.fail("unexpected data after the last field")
	}
	return d.err
}

// isBinary reports whether an input begins like a binary export of any version.
func isBinary(r *bufio.Reader) bool {
	head, _ := r.Peek(len(magic) - 1)
	return len(head) > 0 && strings.HasPrefix(magic, string(head))
}

func checksumMatches(head, content []byte) bool {
	table := crc32.MakeTable(crc32.Castagnoli)
	return crc32.Update(crc32.Checksum(head[8:], table), table, content) == binary.BigEndian.Uint32(head[4:])
}

// hasEndBlock reports whether an intact end block begins at any byte of an input.
func hasEndBlock(in *io.SectionReader) (bool, error) {
	r := bufio.NewReader(in)
	for pos := int64(0); pos+blockHeader <= in.Size(); pos++ {
		start, err := r.Peek(blockHeader + len(zstdMagic))
		if len(start) < blockHeader {
			return false, err
		}

		if size := int64(binary.BigEndian.Uint32(start)); looksLikeEnd(start) && size <= min(maxBlock, in.Size()-pos-blockHeader) {
			block := make([]byte, blockHeader+size)
			if n, err := in.ReadAt(block, pos); n < len(block) {
				return false, err
			}
			if checksumMatches(block[:blockHeader], block[blockHeader:]) {
				return true, nil
			}
		}
		_, _ = r.Discard(1) // it is in the buffer
	}
	return false, nil
}

// zstdMagic begins each frame of zstd.
const zstdMagic = "\x28\xb5\x2f\xfd"

// looksLikeEnd reports whether a header and the bytes after it fit an end block. Hardly any other bytes do, which saves
// computing their checksums.
func looksLikeEnd(start []byte) bool {
	switch {
	case start[8] != kindEnd:
		return false
	case start[9] == codecNone:
		return bytes.Equal(start[:4], start[10:blockHeader])
	}
	return start[9] == codecZstd && string(start[blockHeader:]) == zstdMagic
}
