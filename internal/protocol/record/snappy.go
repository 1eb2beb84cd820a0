package record

import (
	"bytes"
	"encoding/binary"
	"errors"

	strictsnappy "github.com/golang/snappy"
	"github.com/klauspost/compress/s2"
)

// xerialMagic begins the format of snappy-java, which all Kafka clients write: the magic, a
// version, the oldest compatible version, and blocks with their lengths.
var xerialMagic = []byte{0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0}

const (
	xerialHeader = 16
	xerialBlock  = 32 << 10 // uncompressed bytes in a block, the default of snappy-java
)

var errSnappy = errors.New("a block is incomplete or has the wrong length")

// unsnappy decodes the format of snappy-java, and a plain snappy block, which some clients send.
func unsnappy(o *output, src []byte) error {
	if !bytes.HasPrefix(src, xerialMagic) {
		return unsnappyBlock(o, src)
	}
	for total := len(src); len(src) > 0; {
		if bytes.HasPrefix(src, xerialMagic) {
			if len(src) < xerialHeader {
				return errSnappy
			}
			if len(src) < total {
				o.unportable = true // librdkafka reads only one stream
			}
			src = src[xerialHeader:]
			continue
		}
		if len(src) < 4 {
			return errSnappy
		}
		n := binary.BigEndian.Uint32(src)
		src = src[4:]
		if uint64(n) > uint64(len(src)) {
			return errSnappy
		}
		if err := unsnappyBlock(o, src[:n]); err != nil {
			return err
		}
		src = src[n:]
	}
	return nil
}

func unsnappyBlock(o *output, src []byte) error {
	n, err := s2.DecodedLen(src)
	if err != nil {
		return err
	}
	// Three bytes of snappy give at most 64. A greater length is wrong, and gets no memory.
	if n > 24*len(src)+64 {
		return errSnappy
	}
	if err := o.grow(n); err != nil {
		return err
	}

	room := o.b[len(o.b) : len(o.b)+n]
	if _, err := strictsnappy.Decode(room, src); err != nil {
		// Logs may hold S2, an extension of snappy that Go's clients read, and empty blocks with stray bytes.
		if _, err := s2.Decode(room, src); err != nil && n > 0 {
			return err
		}
		o.unportable = true
	}

	o.b = o.b[:len(o.b)+n]
	return nil
}

func snappy(dst, src []byte) []byte {
	dst = append(dst, xerialMagic...)
	dst = binary.BigEndian.AppendUint32(dst, 1)
	dst = binary.BigEndian.AppendUint32(dst, 1)
	for len(src) > 0 {
		block := src[:min(len(src), xerialBlock)]
		src = src[len(block):]
		at := len(dst) + 4
		dst = grow(dst, 4+s2.MaxEncodedLen(len(block)))
		out := s2.EncodeSnappy(dst[at:cap(dst)], block)
		binary.BigEndian.PutUint32(dst[at-4:at], uint32(len(out)))
		dst = dst[:at+len(out)]
	}
	return dst
}

// grow returns b with room for n more bytes, and 4 bytes longer, for a length that is written later.
func grow(b []byte, n int) []byte {
	if cap(b)-len(b) < n {
		grown := make([]byte, len(b), max(2*cap(b), len(b)+n))
		copy(grown, b)
		b = grown
	}
	return b[:len(b)+4]
}
