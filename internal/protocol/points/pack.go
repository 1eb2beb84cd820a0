package points

import (
	"encoding/binary"
	"fmt"

	"github.com/klamm/klamm/internal/protocol/tiering"
)

// FrameBytes is the size of what precedes each piece in a pack: the topic's id, and the piece's length. It lets a purge
// find a topic's bytes without reading every point.
const FrameBytes = 20

// AppendFrame appends a piece to a pack, and returns the position of its content.
func AppendFrame(pack []byte, topic UUID, content []byte) (extended []byte, position int64) {
	pack = append(pack, topic[:]...)
	pack = binary.BigEndian.AppendUint32(pack, uint32(len(content)))
	return append(pack, content...), int64(len(pack))
}

// Scrub overwrites the pieces of some topics with zeros, and reports whether it has found any. All others stay where
// they are.
func Scrub(pack []byte, topics map[UUID]bool) (found bool, err error) {
	for rest := pack; len(rest) > 0; {
		if len(rest) < FrameBytes || int64(binary.BigEndian.Uint32(rest[16:])) > int64(len(rest)-FrameBytes) {
			return false, fmt.Errorf("%w: the frame at position %d is cut off", tiering.ErrDamaged, len(pack)-len(rest))
		}

		end := FrameBytes + int(binary.BigEndian.Uint32(rest[16:]))
		if topics[UUID(rest[:16])] {
			clear(rest[:16])
			clear(rest[FrameBytes:end])
			found = true
		}
		rest = rest[end:]
	}
	return found, nil
}
