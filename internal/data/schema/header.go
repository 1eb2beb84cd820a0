package schema

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// The first byte of a serialized key or value, or of a record header that identifies its schema.
const (
	MagicID   = 0 // a 4-byte id follows
	MagicGUID = 1 // a 16-byte GUID follows
)

// The record headers in which newer clients identify a schema. The key or value then has no prefix.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

// ErrNoID is wrapped by the error for data that does not begin with a schema id.
var ErrNoID = errors.New("no schema id")

// GUID identifies a schema across registries.
type GUID [16]byte

// String returns the GUID in the form of a UUID.
func (g GUID) String() string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
}

// Header identifies the schema of a payload, by ID or by GUID. It is comparable.
type Header struct {
	Magic byte
	ID    int32 // if Magic is MagicID
	GUID  GUID  // if Magic is MagicGUID
}

// ParseHeader splits a serialized key or value. The payload aliases data.
func ParseHeader(data []byte) (h Header, payload []byte, err error) {
	switch {
	case len(data) >= 5 && data[0] == MagicID:
		return Header{ID: int32(binary.BigEndian.Uint32(data[1:]))}, data[5:], nil
	case len(data) >= 17 && data[0] == MagicGUID:
		return Header{Magic: MagicGUID, GUID: GUID(data[1:17])}, data[17:], nil
	case len(data) > 0 && data[0] > MagicGUID:
		return h, nil, fmt.Errorf("%w: the first byte is 0x%02x, not a magic byte; write it with a schema serializer", ErrNoID, data[0])
	}
	return h, nil, fmt.Errorf("%w: %d bytes are too few for one; write it with a schema serializer", ErrNoID, len(data))
}

// Split is ParseHeader for a record that may have a KeyHeader or ValueHeader: recordHeader is the value of the last one, or
// nil. The record header takes precedence. It also holds Protobuf's message indexes, which Split copies to the payload.
func Split(recordHeader, data []byte) (h Header, payload []byte, err error) {
	if recordHeader == nil {
		return ParseHeader(data)
	}
	h, indexes, err := ParseHeader(recordHeader)
	if err != nil {
		return h, nil, fmt.Errorf("record header: %w", err)
	}
	if len(indexes) == 0 {
		return h, data, nil
	}
	return h, append(indexes[:len(indexes):len(indexes)], data...), nil
}

// Append appends the magic byte and the id or GUID.
func (h Header) Append(dst []byte) []byte {
	if h.Magic == MagicGUID {
		return append(append(dst, MagicGUID), h.GUID[:]...)
	}
	return binary.BigEndian.AppendUint32(append(dst, MagicID), uint32(h.ID))
}

// String returns "id 7" or "GUID …".
func (h Header) String() string {
	if h.Magic == MagicGUID {
		return "GUID " + h.GUID.String()
	}
	return fmt.Sprintf("id %d", h.ID)
}
