package rest

import (
	"net/http"
	"strings"
	"time"
)

// The media types of responses.
const (
	mediaJSON      = "application/json"
	mediaKSQL      = "application/vnd.ksql.v1+json"
	mediaDelimited = "application/vnd.ksqlapi.delimited.v1"
	mediaProtobuf  = "application/vnd.ksql.v1+protobuf"
)

// flushBytes is how much a stream collects before it writes.
const flushBytes = 32 << 10

// accepted returns the first media type in the Accept header that the API has, or else the default.
func accepted(r *http.Request, otherwise string) string {
	for part := range strings.SplitSeq(r.Header.Get("Accept"), ",") {
		name, _, _ := strings.Cut(part, ";")
		switch name = strings.ToLower(strings.TrimSpace(name)); name {
		case mediaJSON, mediaKSQL, mediaDelimited, mediaProtobuf:
			return name
		}
	}
	return otherwise
}

// stream is a response with a sequence of JSON values: one on each line, or else in an array.
type stream struct {
	w     http.ResponseWriter
	media string
	// eager sends each value by itself. Node's client takes each frame of HTTP/2 for one value.
	eager bool

	buffer    []byte
	values    int
	started   bool // the status is sent
	separated bool // the comma after the last value is sent
}

func newStream(c *call, media string) *stream {
	return &stream{w: c.w, media: media, eager: media == mediaDelimited && c.r.ProtoMajor == 2}
}

// add sends a value, now or with the next flush.
func (s *stream) add(value []byte) error {
	switch {
	case s.media == mediaDelimited:
		s.buffer = append(append(s.buffer, value...), '\n')
	case s.values == 0:
		s.buffer = append(append(s.buffer, '['), value...)
	case s.separated:
		s.buffer = append(s.buffer, value...)
	default:
		s.buffer = append(append(s.buffer, ",\n"...), value...)
	}
	s.separated = false
	if s.values++; s.eager || len(s.buffer) >= flushBytes {
		return s.flush()
	}
	return nil
}

// pause flushes a stream in which another value is sure to follow. It ends the line, because clients read an array line by line too.
func (s *stream) pause() error {
	if s.media != mediaDelimited && !s.separated {
		s.buffer, s.separated = append(s.buffer, ",\n"...), true
	}
	return s.flush()
}

func (s *stream) flush() error {
	if !s.started {
		s.w.Header().Set("Content-Type", s.media)
	} else if len(s.buffer) == 0 {
		return nil
	}
	s.started = true
	control := http.NewResponseController(s.w)
	_ = control.SetWriteDeadline(time.Now().Add(writeTimeout))
	defer control.SetWriteDeadline(time.Time{}) // HTTP/2 would end an idle stream at the deadline
	_, err := s.w.Write(s.buffer)
	s.buffer = reusable(s.buffer)
	if err != nil {
		return err
	}
	return control.Flush()
}

func (s *stream) close() {
	if s.media != mediaDelimited {
		if s.values == 0 {
			s.buffer = append(s.buffer, '[')
		}
		s.buffer = append(s.buffer, ']')
	}
	_ = s.flush() // the client has left
}

// reusable returns an empty buffer. It drops a large one, whose memory is charged only while its row is sent.
func reusable(buffer []byte) []byte {
	if cap(buffer) > 4*flushBytes {
		return nil
	}

	return buffer[:0]
}
