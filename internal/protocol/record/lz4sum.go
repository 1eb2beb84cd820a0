package record

import "encoding/binary"

// lz4SumSize is the size of the checksum of a block or of a frame's content.
const lz4SumSize = 4

// DropContentChecksum removes the checksum of the decompressed records from a batch that is one LZ4 frame. It changes b,
// which has passed Check, and returns what remains of it. Any other batch stays as it is.
//
// Go's clients add this checksum, and Java's and librdkafka do not. It takes as long to compute as the decompression, and the
// batch's CRC covers the same records. Kafka stores it unchecked, but then most consumers cannot get past a wrong one.
func (b Batch) DropContentChecksum() Batch {
	if b.Codec() != LZ4 {
		return b
	}

	h, blocks, err := readLZ4Header(b.Records(), 2)
	if err != nil || h.flags&lz4ContentChecksum == 0 || h.bytesAfter(blocks) != lz4SumSize {
		return b
	}

	h.descriptor[0] &^= lz4ContentChecksum
	b[len(b)-len(blocks)-1] = h.checksum()

	b = b[:len(b)-lz4SumSize]
	binary.BigEndian.PutUint32(b[offLength:], uint32(len(b)-LogOverhead))
	b.Seal()
	return b
}

// bytesAfter returns how many bytes follow the end mark of the frame's blocks, or -1 if there is none.
func (h lz4Header) bytesAfter(blocks []byte) int {
	for len(blocks) >= 4 {
		length := binary.LittleEndian.Uint32(blocks)
		blocks = blocks[4:]
		if length == 0 {
			return len(blocks)
		}

		size := uint64(length &^ lz4Stored)
		if h.flags&lz4BlockChecksum != 0 {
			size += lz4SumSize
		}
		if size > uint64(len(blocks)) {
			break
		}
		blocks = blocks[size:]
	}
	return -1
}
