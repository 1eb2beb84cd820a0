package machine

import (
	"encoding/binary"
	"reflect"

	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	versionBytes = 2
	// smallValue is a size that stays within the decoder's budget, whatever the value holds.
	smallValue = 1 << 10
	// maxPaddingFactor limits how much a value grows. That is enough for the densest message.
	maxPaddingFactor = 8
)

// Value encodes the value of a record: its version in two bytes, and the message.
//
// A machine applies each record before it is written, with the same decoder as all releases. So it writes nothing that an
// older node cannot load. That decoder allows memory in proportion to the value's size, which is too little for thousands of
// short names. Such a value gets zeros after its last field, which readers ignore, until it can be decoded.
func Value(m wire.Message, version int16) []byte {
	b := m.Append(binary.BigEndian.AppendUint16(make([]byte, 0, 64), uint16(version)), version)
	if len(b) <= smallValue {
		return b
	}

	for padded := b; len(padded) <= maxPaddingFactor*len(b); padded = append(padded, make([]byte, len(b)/2)...) {
		d := wire.NewDecoder(padded[versionBytes:])
		reflect.New(reflect.TypeOf(m).Elem()).Interface().(wire.Message).Decode(&d, version)
		if d.Err() == nil {
			return padded
		}
	}
	return b // it exceeds another limit, so the machine refuses it
}
