package record

import (
	"encoding/binary"
	"errors"

	"github.com/klauspost/compress/zstd"
)

const (
	zstdMagic     = 0xfd2fb528
	zstdSkippable = 0x184d2a50 // and the next 15 numbers
	zstdBlock     = 128 << 10  // greatest output of a block
	zstdWindow    = 128 << 20  // greatest window that Kafka accepts
	zstdFactor    = 16         // memory for the first try, as a multiple of the input
	zstdFirst     = 16 << 20   // memory for the first try that any input may ask for
	zstdSlack     = 64         // memory beyond the output, with which the decoder may copy whole words
)

var errZstdFrame = errors.New("a frame is incomplete or has a wrong header")

// unzstd decodes into memory that also serves as the window, and whose capacity is a hard limit.
// The headers of the blocks limit how large the output can be. The memory for this is allocated at
// once if the input is large enough to justify it, otherwise in steps, and never more than limit.
func (c *Codecs) unzstd(o *output, src []byte) error {
	bound, err := zstdBound(src)
	if err != nil {
		return err
	}
	r, _ := c.zstdReaders.Get().(*zstd.Decoder)
	if r == nil {
		if r, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxWindow(zstdWindow), zstd.WithDecodeAllCapLimit(true)); err != nil {
			return err
		}
	}
	defer c.zstdReaders.Put(r)
	want := min(bound+zstdSlack, o.limit, max(zstdFactor*len(src), zstdFirst))
	for {
		if err := o.grow(want); err != nil {
			return err
		}
		room := min(cap(o.b), o.limit)
		out, err := r.DecodeAll(src, o.b[:0:room])
		if err == nil && len(out) <= room {
			o.b = o.b[:len(out)]
			return nil
		}
		// If the memory may have been too small, the error does not prove that the input is malformed.
		switch {
		case room >= bound && err != nil:
			return err
		case room >= o.limit:
			return errLimit
		}
		want = min(4*room, bound, o.limit)
	}
}

// zstdBound returns the greatest possible size of the decompressed src, from the content sizes of
// its frames or the headers of their blocks.
func zstdBound(src []byte) (int, error) {
	le := binary.LittleEndian
	total := 0
	for len(src) > 0 {
		if len(src) < 8 {
			return 0, errZstdFrame
		}
		magic := le.Uint32(src)
		if magic&^0xf == zstdSkippable {
			n := uint64(le.Uint32(src[4:]))
			if n > uint64(len(src)-8) {
				return 0, errZstdFrame
			}
			src = src[8+n:]
			continue
		}
		if magic != zstdMagic {
			return 0, errZstdFrame
		}
		content, rest, sum, ok := zstdFrameHeader(src[4:])
		if !ok {
			return 0, errZstdFrame
		}
		blocks := 0
		for last := false; !last; {
			if len(rest) < 3 {
				return 0, errZstdFrame
			}
			h := int(rest[0]) | int(rest[1])<<8 | int(rest[2])<<16
			rest = rest[3:]
			last = h&1 != 0
			size := h >> 3
			gives := size
			switch h >> 1 & 3 {
			case 1: // one byte, repeated
				size = 1
			case 2:
				gives = zstdBlock
			case 3:
				return 0, errZstdFrame
			}
			if size > len(rest) {
				return 0, errZstdFrame
			}
			rest = rest[size:]
			blocks += gives
		}
		if content >= 0 {
			if content > int64(blocks) {
				return 0, errZstdFrame
			}
			blocks = int(content)
		}
		total += blocks
		if sum {
			if len(rest) < 4 {
				return 0, errZstdFrame
			}
			rest = rest[4:]
		}
		src = rest
	}
	return total, nil
}

// zstdFrameHeader reads the header of a frame after its magic. It returns the content size or -1,
// the bytes after the header, and whether the frame ends with a checksum.
func zstdFrameHeader(b []byte) (content int64, rest []byte, sum, ok bool) {
	flags := b[0]
	single := flags&0x20 != 0
	sum = flags&0x04 != 0
	skip := [4]int{0, 1, 2, 4}[flags&3] // the id of a dictionary
	if !single {
		skip++ // the window
	}
	size := [4]int{0, 2, 4, 8}[flags>>6]
	if size == 0 && single {
		size = 1
	}
	if len(b) < 1+skip+size {
		return 0, nil, false, false
	}
	b = b[1+skip:]
	le := binary.LittleEndian
	switch size {
	case 0:
		content = -1
	case 1:
		content = int64(b[0])
	case 2:
		content = int64(le.Uint16(b)) + 256
	case 4:
		content = int64(le.Uint32(b))
	case 8:
		content = int64(le.Uint64(b))
		if content < 0 {
			return 0, nil, false, false
		}
	}
	return content, b[size:], sum, true
}

// zstdEncoderFor returns the library's encoder for a level and the size of the input.
func zstdEncoderFor(level Level, size int) zstd.EncoderLevel {
	const usualLevel, smallInput = 3, 64 << 10

	if level == DefaultLevel {
		level = usualLevel
	}

	// The usual encoder's tables take 1.25 MiB for any input. A small one gains little from them, and misses the CPU's caches.
	if level <= usualLevel && size <= smallInput {
		return zstd.SpeedFastest
	}

	// The library's ultra level is up to 40 times slower and takes 30 MB, which a topic's setting must not cost a broker.
	return min(zstd.EncoderLevelFromZstd(int(max(level, 1))), zstd.SpeedBestCompression)
}

func (c *Codecs) zstd(dst, src []byte, level Level) []byte {
	l := zstdEncoderFor(level, len(src))
	w, _ := c.zstdWriters[l].Get().(*zstd.Encoder)
	if w == nil {
		// NewWriter accepts these constants.
		w, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(l), zstd.WithEncoderConcurrency(1),
			zstd.WithLowerEncoderMem(true), zstd.WithEncoderCRC(false), zstd.WithWindowSize(1<<20), zstd.WithZeroFrames(true))
	}
	dst = w.EncodeAll(src, dst)
	c.zstdWriters[l].Put(w)
	return dst
}
