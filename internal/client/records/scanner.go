package records

import (
	"encoding/base64"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// scanner parses lines exactly as AppendJSON writes them, several times faster than a general JSON parser. It gives up on
// anything else, and ParseJSON then parses the line again.
type scanner struct {
	b  []byte
	at int
}

// The fields of a record, as bits of those that a line had.
const (
	hasTopic = 1 << iota
	hasPartition
	hasOffset
	hasTimestamp
	hasKey
	hasValue
	hasHeaders
)

// record parses a line. It returns false if the line has another format.
func (s *scanner) record() (*JSONRecord, bool) {
	if !utf8.Valid(s.b) || !s.skip('{') {
		return nil, false
	}
	r := &JSONRecord{}
	for seen := 0; ; {
		name, ok := s.plain()
		if !ok || !s.skip(':') {
			return nil, false
		}
		field := 0
		switch string(name) {
		case "topic":
			var topic []byte
			field = hasTopic
			topic, ok = s.plain()
			r.Topic, r.HasTopic = string(topic), true
		case "partition":
			var n int64
			field = hasPartition
			n, ok = s.number(1<<31 - 1)
			r.Partition, r.HasPartition = int32(n), true
		case "offset":
			field = hasOffset
			r.Offset, ok = s.number(1<<62 - 1)
			r.HasOffset = true
		case "timestamp":
			field = hasTimestamp
			r.Timestamp, ok = s.time()
			r.HasTime = true
		case "key":
			field = hasKey
			r.Key, ok = s.bytes()
		case "key_base64":
			field = hasKey
			r.Key, ok = s.base64()
		case "value":
			field = hasValue
			r.Value, ok = s.bytes()
		case "value_base64":
			field = hasValue
			r.Value, ok = s.base64()
		case "headers":
			field = hasHeaders
			r.Headers, ok = s.headers()
		}
		if !ok || field == 0 || seen&field != 0 {
			return nil, false
		}
		seen |= field
		if s.skip(',') {
			continue
		}
		return r, s.skip('}') && s.at == len(s.b)
	}
}

// skip reads c if it is the next character.
func (s *scanner) skip(c byte) bool {
	if s.at < len(s.b) && s.b[s.at] == c {
		s.at++
		return true
	}
	return false
}

// plain reads a string without escapes. The result is a part of the line.
func (s *scanner) plain() ([]byte, bool) {
	if !s.skip('"') {
		return nil, false
	}
	from := s.at
	for ; s.at < len(s.b); s.at++ {
		switch c := s.b[s.at]; {
		case c == '"':
			s.at++
			return s.b[from : s.at-1], true
		case c == '\\' || c < 0x20:
			return nil, false
		}
	}
	return nil, false
}

// number reads a whole number from 0 to most.
func (s *scanner) number(most int64) (int64, bool) {
	from, n := s.at, int64(0)
	for ; s.at < len(s.b) && s.b[s.at] >= '0' && s.b[s.at] <= '9' && s.at-from < 19; s.at++ {
		n = n*10 + int64(s.b[s.at]-'0')
		if n > most || n < 0 {
			return 0, false
		}
	}
	zero := s.at-from > 1 && s.b[from] == '0'
	return n, s.at > from && !zero
}

// time reads a timestamp such as "2026-01-31T10:00:00.000Z".
func (s *scanner) time() (time.Time, bool) {
	text, ok := s.plain()
	if !ok {
		return time.Time{}, false
	}
	t, err := time.Parse("2006-01-02T15:04:05.000Z", string(text))
	return t, err == nil
}

// bytes reads a string or null.
func (s *scanner) bytes() ([]byte, bool) {
	if s.at+4 <= len(s.b) && string(s.b[s.at:s.at+4]) == "null" {
		s.at += 4
		return nil, true
	}
	if !s.skip('"') {
		return nil, false
	}
	from := s.at
	escaped := false
	for ; s.at < len(s.b) && s.b[s.at] != '"'; s.at++ {
		switch c := s.b[s.at]; {
		case c == '\\':
			escaped = true
			s.at++
		case c < 0x20:
			return nil, false
		}
	}
	if s.at >= len(s.b) {
		return nil, false
	}
	raw := s.b[from:s.at]
	s.at++
	if escaped {
		b, err := unquote(s.b[from-1 : s.at])
		return b, err == nil
	}
	return append(make([]byte, 0, len(raw)), raw...), true
}

// base64 reads a string of base64.
func (s *scanner) base64() ([]byte, bool) {
	t, ok := s.plain()
	if !ok {
		return nil, false
	}
	b, err := base64.StdEncoding.AppendDecode(make([]byte, 0, len(t)*3/4), t)
	return b, err == nil
}

// headers reads a list of headers, which must not be empty.
func (s *scanner) headers() (all []kgo.RecordHeader, ok bool) {
	if !s.skip('[') {
		return nil, false
	}
	for {
		var h kgo.RecordHeader
		if !s.skip('{') || !s.header(&h) || !s.skip('}') {
			return nil, false
		}
		all = append(all, h)
		if !s.skip(',') {
			return all, s.skip(']')
		}
	}
}

// header reads the key and value between the braces of a header.
func (s *scanner) header(h *kgo.RecordHeader) bool {
	for i, names := range [2][2]string{{"key", "key_base64"}, {"value", "value_base64"}} {
		if i > 0 && !s.skip(',') {
			return false
		}
		name, ok := s.plain()
		if !ok || !s.skip(':') {
			return false
		}
		var b []byte
		switch string(name) {
		case names[0]:
			b, ok = s.bytes()
		case names[1]:
			b, ok = s.base64()
		default:
			return false
		}
		switch {
		case !ok || i == 0 && b == nil:
			return false
		case i == 0:
			h.Key = string(b)
		default:
			h.Value = b
		}
	}
	return true
}
