package decode

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/tinylib/msgp/msgp"
)

// maxDepth limits how deeply arrays and maps are nested.
const maxDepth = 100

// packReader converts MessagePack to JSON. Maps keep their order, and a key that is not a string becomes one. Binary data
// becomes base64.
//
// msgp.UnmarshalAsJSON is not used. It writes NaN, which is not JSON, joins the values 1 and 2 to 12, replaces bytes that are
// not UTF-8, and takes extension 5 of any application for a time.
type packReader struct {
	rest []byte
	out  []byte
}

func messagePackToJSON(data []byte) ([]byte, error) {
	p := packReader{rest: data}
	err := p.value(0)
	switch {
	case errors.Is(err, msgp.ErrShortBytes):
		return nil, errors.New("not MessagePack: it ends too early")
	case err != nil:
		return nil, fmt.Errorf("not MessagePack: %w", err)
	case len(p.rest) > 0:
		return nil, fmt.Errorf("not MessagePack: %d bytes follow its end", len(p.rest))
	}
	return p.out, nil
}

func (p *packReader) value(depth int) (err error) {
	if depth > maxDepth {
		return errors.New("it is nested too deeply")
	}

	switch msgp.NextType(p.rest) {
	case msgp.ArrayType:
		return p.collection("[]", msgp.ReadArrayHeaderBytes, func() error { return p.value(depth + 1) })
	case msgp.MapType:
		return p.collection("{}", msgp.ReadMapHeaderBytes, func() error { return p.entry(depth + 1) })
	case msgp.ExtensionType, msgp.TimeType, msgp.Complex64Type, msgp.Complex128Type:
		return p.extension()
	}

	start := p.rest
	var scalar any
	if scalar, p.rest, err = msgp.ReadIntfBytes(start); err != nil {
		return err
	}

	switch v := scalar.(type) {
	case float32, float64:
		p.out = appendFloat(p.out, start[1:len(start)-len(p.rest)])
		return nil
	case []byte:
		scalar = base64.StdEncoding.EncodeToString(v)
	case string:
		if !utf8.ValidString(v) {
			return errors.New("a string is not UTF-8")
		}
	}
	p.out = appendJSON(p.out, scalar)
	return nil
}

func (p *packReader) collection(brackets string, header func([]byte) (uint32, []byte, error), item func() error) (err error) {
	var count uint32
	count, p.rest, err = header(p.rest)

	p.out = append(p.out, brackets[0])
	for i := uint32(0); i < count && err == nil; i++ {
		if i > 0 {
			p.out = append(p.out, ',')
		}
		err = item()
	}
	p.out = append(p.out, brackets[1])
	return err
}

func (p *packReader) entry(depth int) error {
	start := len(p.out)
	if err := p.value(depth); err != nil {
		return err
	}

	if key := p.out[start:]; key[0] != '"' {
		// Each level of such keys would double the escapes.
		if bytes.IndexByte(key, '{') >= 0 {
			return errors.New("a key of a map contains a map")
		}
		p.out = appendJSON(p.out[:start], string(key))
	}

	p.out = append(p.out, ':')
	return p.value(depth)
}

func (p *packReader) extension() (err error) {
	// The library reads only the type that it is asked for, and its error tells the right one.
	start := p.rest
	raw := msgp.RawExtension{Type: msgp.MsgTimeExtension}
	p.rest, err = msgp.ReadExtensionBytes(start, &raw)
	if other, ok := errors.AsType[msgp.ExtensionTypeError](err); ok {
		raw.Type = other.Got
		p.rest, err = msgp.ReadExtensionBytes(start, &raw)
	}

	if at, _, invalid := msgp.ReadTimeUTCBytes(start); invalid == nil && raw.Type == msgp.MsgTimeExtension {
		p.out = appendJSON(p.out, at.Format(time.RFC3339Nano))
	} else {
		p.out = fmt.Appendf(p.out, `{"extension":%d,"data":"%s"}`, raw.Type, base64.StdEncoding.EncodeToString(raw.Data))
	}
	return err
}

// appendJSON appends a value that can always be encoded. It leaves the characters of HTML alone, so that a search finds them.
func appendJSON(b []byte, v any) []byte {
	buffer := bytes.NewBuffer(b)
	encoder := json.NewEncoder(buffer)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(v)

	return bytes.TrimSuffix(buffer.Bytes(), []byte("\n"))
}
