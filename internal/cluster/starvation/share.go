package starvation

import (
	"encoding/binary"
	"time"

	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Tags returns the tagged fields by which a node tells others that it is starved, or nil if it is not.
func (m *Meter) Tags(now time.Time) *wire.Tags {
	remaining := m.Stretch(decay, now) - decay
	if remaining == 0 {
		return nil
	}
	return wire.OneTag(tagged.Starved, binary.BigEndian.AppendUint32(nil, uint32(remaining.Milliseconds())))
}

// Adopt raises the factor to the one in another node's tags, which may be nil. Voters do that with their leader. It has
// far more to do than they, and on a shared machine it is late ten times as much. Nobody else may adopt a factor, or two nodes
// would keep each other's up.
func (m *Meter) Adopt(tags *wire.Tags, now time.Time) {
	data, _ := tags.Field(tagged.Starved)
	if m == nil || len(data) != 4 {
		return
	}
	m.raise(time.Duration(binary.BigEndian.Uint32(data))*time.Millisecond, now)
}
