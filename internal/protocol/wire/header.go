package wire

import "encoding/binary"

// Header is the header of a request.
type Header struct {
	Key, Version  int16
	CorrelationID int32
	ClientID      string // aliases the frame; "" when null
	ClientIDNull  bool
}

// headerNames are the field paths for errors of ReadHeader.
const headerNames = "RequestHeader\nRequestApiKey\nRequestApiVersion\nCorrelationId\nClientId"

// ReadHeader decodes the header of a request, which follows the frame's size, and returns it with the body. It
// checks and skips unknown tagged fields. It does not allocate, unless it fails or the client id is not UTF-8.
//
// After an error, h has the fields up to the invalid one. The headers of unknown APIs are decoded without
// tagged fields.
func ReadHeader(b []byte) (h Header, body []byte, err error) {
	d := NewDecoder(b)
	d.names = headerNames
	d.field = 1
	h.Key = d.Int16()
	d.field = 2
	h.Version = d.Int16()
	d.field = 3
	h.CorrelationID = d.Int32()
	version := RequestHeaderVersion(h.Key, h.Version)
	if version >= 1 {
		d.field = 4
		var ok bool
		h.ClientID, ok = d.str(false, true)
		h.ClientIDNull = !ok
	}
	if version >= 2 {
		d.skipTagsOf(0)
	}
	if d.err != nil {
		return h, nil, d.err
	}
	return h, d.Rest(), nil
}

// skipTagsOf checks and skips the tagged fields of the struct at a line of names.
func (d *Decoder) skipTagsOf(field uint16) {
	for t := d.openTags(field); d.nextTag(&t, field); {
		d.unknown(&t)
	}
}

// AppendResponseHeader appends the header of a response to a request of the given key and version.
func AppendResponseHeader(b []byte, key, version int16, correlationID int32) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(correlationID))
	if ResponseHeaderVersion(key, version) >= 1 {
		b = append(b, 0)
	}
	return b
}
