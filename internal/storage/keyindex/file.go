package keyindex

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math"
	"math/bits"
	"slices"
)

// fileHeader begins a file. Its last byte is the version. A file of another version is built again.
const fileHeader = "KLKEYS\x00\x01"

const (
	lengthBytes = 2
	crcBytes    = 4
	// maxHeaderBytes is more than the header of a block can have.
	maxHeaderBytes = 1 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// errBadPage says that a page is not what its block's header describes.
var errBadPage = errors.New("a page of the key index is damaged, or has been replaced")

// appendBlock appends the encoding of a block that will be at a position of the file, and returns the block as it is stored.
func appendBlock(dst []byte, b *block, position int64) ([]byte, *block) {
	start := len(dst)
	dst = append(dst, make([]byte, lengthBytes)...)
	dst = binary.AppendUvarint(dst, uint64(b.runs()))
	for i := range b.runs() {
		dst = binary.AppendUvarint(dst, uint64(b.bounds[i+1]-b.bounds[i]))
	}
	for _, n := range []int64{b.from(), b.records, b.bytes, int64(b.pages), int64(b.pageWords), b.last.offset} {
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	dst = binary.AppendUvarint(dst, uint64(uint32(b.last.epoch)))
	dst = binary.AppendUvarint(dst, uint64(b.last.crc))
	binary.BigEndian.PutUint16(dst[start:], uint16(len(dst)-start))

	stored := *b
	stored.filters = nil
	stored.seed = crc32.Checksum(dst[start:], castagnoli)
	dst = binary.BigEndian.AppendUint32(dst, stored.seed)
	stored.position, stored.pagesAt = position, position+int64(len(dst)-start)

	for n := range b.pages {
		dst = append(dst, b.page(n)...)
		dst = binary.BigEndian.AppendUint32(dst, stored.checksum(n, b.page(n)))
	}
	return dst, &stored
}

// checksum returns the CRC of a page. It depends on the header and the page's number, so that no other page can take its place.
func (b *block) checksum(n int, page []byte) uint32 {
	return crc32.Update(b.seed+uint32(n), castagnoli, page)
}

// storedPageBytes returns the size of a page with its checksum.
func (b *block) storedPageBytes() int { return b.pageWords*wordBytes + crcBytes }

// storedEnd returns where a stored block ends in the file.
func (b *block) storedEnd() int64 { return b.pagesAt + int64(b.pages*b.storedPageBytes()) }

// readPage reads a page of a stored block, and checks it. It reuses buffer.
func (b *block) readPage(f io.ReaderAt, n int, buffer []byte) ([]byte, error) {
	size := b.storedPageBytes()
	buffer = slices.Grow(buffer[:0], size)[:size]
	if got, _ := f.ReadAt(buffer, b.pagesAt+int64(n*size)); got < size {
		return nil, errBadPage
	}

	page := buffer[:size-crcBytes]
	if binary.BigEndian.Uint32(buffer[len(page):]) != b.checksum(n, page) {
		return nil, errBadPage
	}
	return page, nil
}

// readBlocks returns the blocks in a file of some size, for a segment with the offsets from base up to end. It stops at the
// first one that is incomplete or does not continue the one before. It reads no pages.
func readBlocks(f io.ReaderAt, size, base, end int64) (blocks []*block) {
	buffer := make([]byte, maxHeaderBytes)
	if n, _ := f.ReadAt(buffer[:len(fileHeader)], 0); string(buffer[:n]) != fileHeader {
		return nil
	}

	for position := int64(len(fileHeader)); position < size; {
		n, _ := f.ReadAt(buffer, position)
		b := parseHeader(buffer[:n], position)
		if b == nil || b.from() != base || b.end() > end || b.storedEnd() > size {
			break
		}

		blocks = append(blocks, b)
		base, position = b.end(), b.storedEnd()
	}
	return blocks
}

// parseHeader returns the block whose header is at the start of data, and at a position of the file; or nil.
func parseHeader(data []byte, position int64) *block {
	if len(data) < lengthBytes {
		return nil
	}
	size := int(binary.BigEndian.Uint16(data))
	if size < lengthBytes || size+crcBytes > len(data) {
		return nil
	}

	b := &block{position: position, pagesAt: position + int64(size+crcBytes), seed: crc32.Checksum(data[:size], castagnoli)}
	if b.seed != binary.BigEndian.Uint32(data[size:]) {
		return nil
	}

	d := decoder{rest: data[lengthBytes:size]}
	runs := d.next(maxRuns)
	b.bounds = make([]int64, runs+1)
	for i := range runs {
		span := d.next(math.MaxInt64 / (2 * maxRuns))
		d.failed = d.failed || span == 0
		b.bounds[i+1] = b.bounds[i] + span
	}

	from := d.next(math.MaxInt64 / 2)
	for i := range b.bounds {
		b.bounds[i] += from
	}

	b.records = d.next(maxBlockRecords)
	b.bytes = d.next(math.MaxInt64 / 2)
	b.pages = int(d.next(maxPages))
	b.pageWords = int(d.next(maxPageWords))
	b.last.offset = d.next(math.MaxInt64 / 2)
	b.last.epoch = int32(d.next(math.MaxUint32))
	b.last.crc = uint32(d.next(math.MaxUint32))

	if d.failed || len(d.rest) > 0 || bits.OnesCount64(uint64(runs)) != 1 || (b.pages == 0) != (b.pageWords == 0) {
		return nil
	}
	return b
}

// decoder reads varints.
type decoder struct {
	rest   []byte
	failed bool
}

// next returns the next number, or fails and returns 0 if it is missing or above a limit.
func (d *decoder) next(limit uint64) int64 {
	n, size := binary.Uvarint(d.rest)
	if size <= 0 || n > limit {
		d.failed = true
		return 0
	}

	d.rest = d.rest[size:]
	return int64(n)
}
