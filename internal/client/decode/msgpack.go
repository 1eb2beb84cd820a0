package decode

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"
	"unicode/utf8"
)

// maxDepth limits how deeply arrays and maps are nested.
const maxDepth = 100

// timestampExtension is the only type of extension that MessagePack defines.
const timestampExtension = -1

// packReader converts MessagePack to JSON. Maps keep their order, and a key that is not a string becomes one. Binary data
// becomes base64.
type packReader struct {
	rest []byte
	out  []byte
	err  error
}

func messagePackToJSON(data []byte) ([]byte, error) {
	p := packReader{rest: data}
	p.value(0)
	if p.err == nil && len(p.rest) > 0 {
		p.err = fmt.Errorf("%d bytes follow its end", len(p.rest))
	}
	if p.err != nil {
		return nil, fmt.Errorf("not MessagePack: %w", p.err)
	}

	return p.out, nil
}

func (p *packReader) fail(reason string) {
	if p.err == nil {
		p.err = errors.New(reason)
	}
}

// take returns the next n bytes, or nil.
func (p *packReader) take(n uint64) []byte {
	if n > uint64(len(p.rest)) {
		p.fail("it ends too early")
	}
	if p.err != nil {
		return nil
	}

	taken := p.rest[:n]
	p.rest = p.rest[n:]
	return taken
}

// length reads a length of so many bytes.
func (p *packReader) length(size uint64) uint64 { return unsigned(p.take(size)) }

func (p *packReader) value(depth int) {
	if depth > maxDepth {
		p.fail("it is nested too deeply")
	}
	head := p.take(1)
	if p.err != nil {
		return
	}

	// The codes of one type differ in the size of the number or the length after them, which doubles with each.
	switch c := head[0]; {
	case c <= 0x7f || c >= 0xe0:
		p.out = appendSigned(p.out, head)
	case c <= 0x8f:
		p.object(uint64(c&0x0f), depth)
	case c <= 0x9f:
		p.array(uint64(c&0x0f), depth)
	case c <= 0xbf:
		p.text(p.take(uint64(c & 0x1f)))
	case c == 0xc0:
		p.out = append(p.out, "null"...)
	case c == 0xc1:
		p.fail("it has the unused code 0xc1")
	case c <= 0xc3:
		p.out = strconv.AppendBool(p.out, c == 0xc3)
	case c <= 0xc6:
		p.binary(p.take(p.length(1 << (c - 0xc4))))
	case c <= 0xc9:
		p.extension(p.length(1 << (c - 0xc7)))
	case c <= 0xcb:
		p.number(appendFloat, 4<<(c-0xca))
	case c <= 0xcf:
		p.number(appendUnsigned, 1<<(c-0xcc))
	case c <= 0xd3:
		p.number(appendSigned, 1<<(c-0xd0))
	case c <= 0xd8:
		p.extension(1 << (c - 0xd4))
	case c <= 0xdb:
		p.text(p.take(p.length(1 << (c - 0xd9))))
	case c <= 0xdd:
		p.array(p.length(2<<(c-0xdc)), depth)
	default:
		p.object(p.length(2<<(c-0xde)), depth)
	}
}

func (p *packReader) number(appendJSON func(b, data []byte) []byte, size uint64) {
	if data := p.take(size); p.err == nil {
		p.out = appendJSON(p.out, data)
	}
}

func (p *packReader) text(data []byte) {
	if !utf8.Valid(data) {
		p.fail("a string is not UTF-8")
	}

	p.out = appendJSON(p.out, string(data))
}

func (p *packReader) binary(data []byte) {
	p.out = append(base64.StdEncoding.AppendEncode(append(p.out, '"'), data), '"')
}

func (p *packReader) array(n uint64, depth int) {
	p.out = append(p.out, '[')
	for i := uint64(0); i < n && p.err == nil; i++ {
		if i > 0 {
			p.out = append(p.out, ',')
		}
		p.value(depth + 1)
	}
	p.out = append(p.out, ']')
}

func (p *packReader) object(n uint64, depth int) {
	p.out = append(p.out, '{')
	for i := uint64(0); i < n && p.err == nil; i++ {
		if i > 0 {
			p.out = append(p.out, ',')
		}
		p.key(depth + 1)
		p.out = append(p.out, ':')
		p.value(depth + 1)
	}
	p.out = append(p.out, '}')
}

func (p *packReader) key(depth int) {
	start := len(p.out)
	p.value(depth)
	if p.err != nil || p.out[start] == '"' {
		return
	}

	// Each level of such keys would double the escapes.
	if bytes.IndexByte(p.out[start:], '{') >= 0 {
		p.fail("a key of a map contains a map")
		return
	}
	p.out = appendJSON(p.out[:start], string(p.out[start:]))
}

func (p *packReader) extension(size uint64) {
	kind := p.take(1)
	data := p.take(size)
	if p.err != nil {
		return
	}

	if at, ok := timestampOf(data); ok && signed(kind) == timestampExtension {
		p.out = appendJSON(p.out, at.UTC().Format(time.RFC3339Nano))
		return
	}

	p.out = fmt.Appendf(p.out, `{"extension":%d,"data":`, signed(kind))
	p.binary(data)
	p.out = append(p.out, '}')
}

func timestampOf(data []byte) (time.Time, bool) {
	const secondBits = 34

	switch len(data) {
	case 4:
		return time.Unix(int64(unsigned(data)), 0), true
	case 8:
		both := unsigned(data)
		return time.Unix(int64(both&(1<<secondBits-1)), int64(both>>secondBits)), true
	case 12:
		return time.Unix(signed(data[4:]), int64(unsigned(data[:4]))), true
	}
	return time.Time{}, false
}

// appendJSON appends a value that can always be encoded. It leaves the characters of HTML alone, so that a search finds them.
func appendJSON(b []byte, v any) []byte {
	buffer := bytes.NewBuffer(b)
	encoder := json.NewEncoder(buffer)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(v)

	return bytes.TrimSuffix(buffer.Bytes(), []byte("\n"))
}
