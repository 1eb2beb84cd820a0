package record

import (
	"encoding/binary"
	"errors"

	"github.com/pierrec/lz4/v4"
)

const (
	lz4Magic     = 0x184d2204
	lz4Skippable = 0x184d2a50 // and the next 15 numbers
	lz4Stored    = 1 << 31    // flag in a block's length: the block is not compressed
	lz4Block     = 64 << 10   // uncompressed bytes in a block, as Kafka writes them
	// The next constants are flags in the first byte of a frame's descriptor.
	lz4VersionMask     = 0xc0
	lz4Version1        = 0x40
	lz4Independent     = 0x20
	lz4BlockChecksum   = 0x10
	lz4ContentSize     = 0x08
	lz4ContentChecksum = 0x04
	lz4Reserved        = 0x02
	lz4Dictionary      = 0x01
)

var (
	errLZ4Short  = errors.New("the frame is incomplete")
	errLZ4Magic  = errors.New("not an lz4 frame")
	errLZ4Header = errors.New("the frame header has unsupported flags")
	errLZ4Sum    = errors.New("the checksum does not match")
	errLZ4Block  = errors.New("a block is malformed or too long")
)

// unlz4 decodes LZ4 frames. The output is also the dictionary for linked blocks. In magic 0 the
// checksum of the header is ignored, because old clients computed it in different ways
// (KAFKA-3160).
func unlz4(o *output, src []byte, magic int8) error {
	if len(src) == 0 {
		return errLZ4Short
	}
	for len(src) > 0 {
		var err error
		if src, err = unlz4Frame(o, src, magic); err != nil {
			return err
		}
		if len(src) > 0 {
			o.unportable = true // clients read only one frame
		}
	}
	return nil
}

func unlz4Frame(o *output, src []byte, magic int8) (rest []byte, err error) {
	if len(src) < 8 {
		return nil, errLZ4Short
	}
	le := binary.LittleEndian
	m := le.Uint32(src)
	if m&^0xf == lz4Skippable {
		n := uint64(le.Uint32(src[4:]))
		if n > uint64(len(src)-8) {
			return nil, errLZ4Short
		}
		return src[8+n:], nil
	}
	h, src, err := readLZ4Header(src, magic)
	if err != nil {
		return nil, err
	}
	flags, maxBlock := h.flags, h.maxBlock
	start := len(o.b)
	for {
		if len(src) < 4 {
			return nil, errLZ4Short
		}
		n := le.Uint32(src)
		src = src[4:]
		if n == 0 {
			break
		}
		stored := n&lz4Stored != 0
		n &^= lz4Stored
		if uint64(n) > uint64(len(src)) {
			return nil, errLZ4Short
		}
		if int(n) > maxBlock {
			return nil, errLZ4Block
		}
		block := src[:n]
		src = src[n:]
		if flags&lz4BlockChecksum != 0 {
			if len(src) < 4 {
				return nil, errLZ4Short
			}
			if le.Uint32(src) != xxh32(block) {
				return nil, errLZ4Sum
			}
			src = src[4:]
		}
		if err := unlz4Block(o, block, stored, maxBlock, flags&lz4Independent == 0, start); err != nil {
			return nil, err
		}
	}
	if flags&lz4ContentChecksum != 0 {
		if len(src) < 4 {
			return nil, errLZ4Short
		}
		if le.Uint32(src) != xxh32(o.b[start:]) {
			return nil, errLZ4Sum
		}
		src = src[4:]
	}

	// Java refuses linked blocks, and librdkafka a wrong size.
	if flags&lz4Independent == 0 || h.contentSize != 0 && h.contentSize != uint64(len(o.b)-start) {
		o.unportable = true
	}
	return src, nil
}

// lz4Header is the beginning of a frame.
type lz4Header struct {
	flags       byte
	maxBlock    int
	contentSize uint64 // 0 if it is unknown
	descriptor  []byte // what the header's checksum covers; that byte follows
}

// readLZ4Header returns the header of the frame that src begins with, and what follows it.
func readLZ4Header(src []byte, magic int8) (h lz4Header, rest []byte, err error) {
	le := binary.LittleEndian
	if len(src) < 8 {
		return h, nil, errLZ4Short
	}
	if le.Uint32(src) != lz4Magic {
		return h, nil, errLZ4Magic
	}

	flags, size := src[4], src[5]
	if flags&lz4VersionMask != lz4Version1 || flags&(lz4Reserved|lz4Dictionary) != 0 || size&0x8f != 0 || size>>4 < 4 {
		return h, nil, errLZ4Header
	}
	h.flags = flags
	h.maxBlock = 1 << (8 + 2*int(size>>4)) // 4 to 7: 64 KiB, 256 KiB, 1 MiB, 4 MiB

	rest = src[6:]
	if flags&lz4ContentSize != 0 {
		if len(rest) < 8+1 {
			return h, nil, errLZ4Short
		}
		h.contentSize, rest = le.Uint64(rest), rest[8:]
	}

	h.descriptor = src[4 : len(src)-len(rest)]
	if magic >= 1 && rest[0] != h.checksum() {
		return h, nil, errLZ4Sum
	}
	return h, rest[1:], nil
}

func (h lz4Header) checksum() byte { return byte(xxh32(h.descriptor) >> 8) }

// unlz4Block appends the content of one block to o. Linked blocks refer to the frame's earlier
// content, which begins at start.
func unlz4Block(o *output, block []byte, stored bool, maxBlock int, linked bool, start int) error {
	if stored {
		if err := o.grow(len(block)); err != nil {
			return err
		}
		o.b = append(o.b, block...)
		return nil
	}

	// A byte of input gives at most 255 of output, so the input limits the memory.
	bound := min(maxBlock, 255*len(block)+16)

	// A block does not state its size, and Go's clients declare 4 MiB for the smallest batch. So the memory at hand is
	// tried first. The library returns the same error for too little room as for a malformed block.
	for {
		var dict []byte
		if linked {
			dict = o.b[max(start, len(o.b)-64<<10):]
		}

		room := min(bound, min(cap(o.b), o.limit)-len(o.b))
		if room > 0 {
			n, err := lz4.UncompressBlockWithDict(block, o.b[len(o.b):len(o.b)+room], dict)
			if err == nil {
				o.b = o.b[:len(o.b)+n]
				return nil
			}
		}
		if room == bound {
			return errLZ4Block
		}

		if err := o.grow(room + 1); err != nil {
			return err
		}
	}
}

// lz4 writes one frame as Kafka does: independent blocks of 64 KiB, and only the header's checksum,
// which is the wrong one in magic 0 (KAFKA-3160).
func (c *Codecs) lz4(dst, src []byte, level Level, magic int8) []byte {
	le := binary.LittleEndian
	at := len(dst)
	dst = le.AppendUint32(dst, lz4Magic)
	dst = append(dst, lz4Version1|lz4Independent, 4<<4)
	sum := xxh32(dst[at+4:])
	if magic == 0 {
		sum = xxh32(dst[at:])
	}
	dst = append(dst, byte(sum>>8))

	compress := c.lz4Compressor(level)
	for len(src) > 0 {
		block := src[:min(len(src), lz4Block)]
		src = src[len(block):]
		at := len(dst) + 4
		dst = grow(dst, 4+lz4.CompressBlockBound(len(block)))
		n, err := compress.CompressBlock(block, dst[at:cap(dst)])
		if err != nil || n == 0 || n >= len(block) {
			le.PutUint32(dst[at-4:at], lz4Stored|uint32(len(block)))
			dst = append(dst[:at], block...)
			continue
		}
		le.PutUint32(dst[at-4:at], uint32(n))
		dst = dst[:at+n]
	}
	switch w := compress.(type) {
	case *lz4.Compressor:
		c.lz4Fast.Put(w)
	case *lz4.CompressorHC:
		c.lz4High.Put(w)
	}
	return le.AppendUint32(dst, 0)
}

type lz4Compressor interface {
	CompressBlock(src, dst []byte) (int, error)
}

// lz4Compressor returns the compressor that Kafka uses for the level: the fast one for the default,
// the thorough one for all others.
func (c *Codecs) lz4Compressor(level Level) lz4Compressor {
	if level == DefaultLevel || level == 9 {
		w, _ := c.lz4Fast.Get().(*lz4.Compressor)
		if w == nil {
			w = new(lz4.Compressor)
		}
		return w
	}
	w, _ := c.lz4High.Get().(*lz4.CompressorHC)
	if w == nil {
		w = new(lz4.CompressorHC)
	}
	w.Level = lz4.CompressionLevel(1 << (8 + min(max(level, 1), 9)))
	return w
}
