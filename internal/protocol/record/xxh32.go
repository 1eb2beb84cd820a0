package record

import (
	"encoding/binary"
	"math/bits"
)

// The constants of XXH32.
const (
	xxhPrime1 uint32 = 2654435761
	xxhPrime2 uint32 = 2246822519
	xxhPrime3 uint32 = 3266489917
	xxhPrime4 uint32 = 668265263
	xxhPrime5 uint32 = 374761393

	xxhStripe = 16 // bytes; four for each lane
)

// xxh32 returns the XXH32 hash with seed 0, which LZ4 frames use.
func xxh32(b []byte) uint32 {
	h := xxhPrime5
	if len(b) >= xxhStripe {
		lanes := [4]uint32{xxhPrime1, xxhPrime2, 0, 0}
		lanes[0] += xxhPrime2
		lanes[3] -= xxhPrime1
		xxhStripes(&lanes, b)

		h = bits.RotateLeft32(lanes[0], 1) + bits.RotateLeft32(lanes[1], 7) +
			bits.RotateLeft32(lanes[2], 12) + bits.RotateLeft32(lanes[3], 18)
	}
	h += uint32(len(b))

	rest := b[len(b)-len(b)%xxhStripe:]
	for ; len(rest) >= 4; rest = rest[4:] {
		h = bits.RotateLeft32(h+binary.LittleEndian.Uint32(rest)*xxhPrime3, 17) * xxhPrime4
	}
	for _, c := range rest {
		h = bits.RotateLeft32(h+uint32(c)*xxhPrime5, 11) * xxhPrime1
	}

	h = (h ^ h>>15) * xxhPrime2
	h = (h ^ h>>13) * xxhPrime3
	return h ^ h>>16
}

// xxhStripes mixes the whole stripes of b into the lanes.
func xxhStripes(lanes *[4]uint32, b []byte) {
	le := binary.LittleEndian
	v1, v2 := lanes[0], lanes[1]
	v3, v4 := lanes[2], lanes[3]

	for ; len(b) >= xxhStripe; b = b[xxhStripe:] {
		v1 = bits.RotateLeft32(v1+le.Uint32(b)*xxhPrime2, 13) * xxhPrime1
		v2 = bits.RotateLeft32(v2+le.Uint32(b[4:])*xxhPrime2, 13) * xxhPrime1
		v3 = bits.RotateLeft32(v3+le.Uint32(b[8:])*xxhPrime2, 13) * xxhPrime1
		v4 = bits.RotateLeft32(v4+le.Uint32(b[12:])*xxhPrime2, 13) * xxhPrime1
	}
	*lanes = [4]uint32{v1, v2, v3, v4}
}
