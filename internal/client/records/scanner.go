package records

import (
	"bytes"
	"encoding/base64"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/jsonscan"
)

// scanner parses lines exactly as AppendJSON writes them, several times faster than a general JSON parser. It gives up on
// anything else, and ParseJSON then parses the line again.
type scanner struct {
	b  []byte
	at int

	// These are reused for each line.
	r          JSONRecord
	content    []byte // of its keys and values
	hour       []byte // how the last timestamp began, up to its minutes
	hourMillis int64  // that time since 1970
	topic      string // of the last line; the next line usually has the same
}

// parse is ParseJSON for a line that is known to be UTF-8. The record is valid until the next call.
func (s *scanner) parse(line []byte) (*JSONRecord, error) {
	s.b, s.at = line, 0
	if r, ok := s.record(); ok {
		return r, nil
	}
	return parseAnyJSON(line)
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
	if !s.skip('{') {
		return nil, false
	}
	s.r = JSONRecord{}
	s.content = slices.Grow(s.content[:0], len(s.b))

	r := &s.r
	for seen, next := 0, 0; ; {
		name, ok := s.name(&next)
		if !ok {
			return nil, false
		}
		field := 0
		switch name {
		case "topic":
			var topic []byte
			field = hasTopic
			topic, ok = s.plain()
			if string(topic) != s.topic {
				s.topic = string(topic)
			}
			r.Topic, r.HasTopic = s.topic, true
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
			r.KeyQuoted = s.sees('"')
			r.Key, ok = s.bytes()
		case "key_base64":
			field = hasKey
			r.Key, ok = s.base64()
		case "value":
			field = hasValue
			r.ValueQuoted = s.sees('"')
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

// lineFields are the names in a line, in the order in which AppendJSON writes them.
var lineFields = [...]string{
	"topic", "partition", "offset", "timestamp", "key", "key_base64", "value", "value_base64", "headers",
}

// name reads one of lineFields and its colon. It tries them from the index next on, which it moves past the one that it finds.
func (s *scanner) name(next *int) (string, bool) {
	rest := s.b[s.at:]
	for range lineFields {
		name := lineFields[*next]
		*next = (*next + 1) % len(lineFields)

		end := 1 + len(name)
		if end+1 < len(rest) && rest[end] == '"' && rest[end+1] == ':' && rest[0] == '"' && string(rest[1:end]) == name {
			s.at += end + 2
			return name, true
		}
	}
	return "", false
}

// sees reports whether c is the next character.
func (s *scanner) sees(c byte) bool { return s.at < len(s.b) && s.b[s.at] == c }

// skip reads c if it is the next character.
func (s *scanner) skip(c byte) bool {
	if s.sees(c) {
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
	end := from + jsonscan.PlainPrefix(s.b[from:])
	s.at = end
	return s.b[from:end], s.skip('"')
}

// number reads a whole number from 0 to most.
func (s *scanner) number(most int64) (int64, bool) {
	const maxDigits = 19 // they fit into 64 bits without a sign

	rest := s.b[s.at:]
	digits, n := 0, uint64(0)
	for ; digits < min(len(rest), maxDigits) && rest[digits]-'0' <= 9; digits++ {
		n = n*10 + uint64(rest[digits]-'0')
	}

	s.at += digits
	return int64(n), n <= uint64(most) && (digits == 1 || digits > 1 && rest[0] != '0')
}

// time reads a timestamp such as "2026-01-31T10:00:00.000Z".
func (s *scanner) time() (time.Time, bool) {
	const form, hourForm = `"2006-01-02T15:04:05.000Z"`, `"2006-01-02T15:`

	if len(s.b)-s.at < len(form) {
		return time.Time{}, false
	}
	quoted := s.b[s.at : s.at+len(form)]
	s.at += len(form)

	// Most records have the hour of the one before, which saves the calendar's arithmetic.
	hour, rest := quoted[:len(hourForm)], quoted[len(hourForm):]
	if !bytes.Equal(hour, s.hour) {
		t, err := time.Parse(time.RFC3339, string(hour[1:])+"00:00Z") // it is much faster than other layouts
		if err != nil || hour[0] != '"' {
			return time.Time{}, false
		}
		s.hour = append(s.hour[:0], hour...)
		s.hourMillis = t.UnixMilli()
	}

	minutes, seconds, millis := decimal(rest[:2]), decimal(rest[3:5]), decimal(rest[6:9])
	ok := minutes < 60 && seconds < 60 && millis < 1000 && rest[2] == ':' && rest[5] == '.' && string(rest[9:]) == `Z"`
	return time.UnixMilli(s.hourMillis + (minutes*60+seconds)*1000 + millis).UTC(), ok
}

// decimal returns the value of a few digits, and a huge number for other bytes.
func decimal(digits []byte) (n int64) {
	for _, c := range digits {
		if c-'0' > 9 {
			return math.MaxInt32
		}
		n = n*10 + int64(c-'0')
	}
	return n
}

// bytes reads a string, null, an object or an array.
func (s *scanner) bytes() ([]byte, bool) {
	if s.at+4 <= len(s.b) && string(s.b[s.at:s.at+4]) == "null" {
		s.at += 4
		return nil, true
	}
	if !s.skip('"') {
		return s.structure()
	}

	content, end := jsonscan.AppendUnescaped(s.content, s.b, s.at)
	s.at = max(end, s.at)
	return s.take(content), end >= 0
}

// structure reads a compact object or array, as consume --value json writes it.
func (s *scanner) structure() ([]byte, bool) {
	if !s.sees('{') && !s.sees('[') {
		return nil, false
	}

	nested := jsonscan.Scanner{Data: s.b, Pos: s.at, MaxDepth: maxNesting}
	value := nested.SkipCompact()
	s.at = nested.Pos
	return s.take(append(s.content, value...)), value != nil
}

// base64 reads a string of base64.
func (s *scanner) base64() ([]byte, bool) {
	t, ok := s.plain()
	if !ok {
		return nil, false
	}
	content, err := base64.StdEncoding.AppendDecode(s.content, t)
	return s.take(content), err == nil
}

// take returns what has been appended to the content.
func (s *scanner) take(content []byte) []byte {
	added := content[len(s.content):len(content):len(content)]
	s.content = content
	return added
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
			if i == 0 && !s.sees('"') {
				return false
			}
			b, ok = s.bytes()
		case names[1]:
			b, ok = s.base64()
		default:
			return false
		}
		switch {
		case !ok:
			return false
		case i == 0:
			h.Key = string(b)
		default:
			h.Value = b
		}
	}
	return true
}
