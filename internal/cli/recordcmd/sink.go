package recordcmd

import (
	"bufio"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/records"
)

// Sink prints records to standard output, many in one write. Only one goroutine may use it.
type Sink struct {
	// Records is the number of printed records, and Bytes the size of their keys and values.
	Records, Bytes int64

	w      *bufio.Writer
	form   *records.Form
	prefix func([]byte, *kgo.Record) []byte
	line   []byte
}

// NewSink returns a Sink for a's standard output. The caller must call Flush at the end.
func NewSink(a *app.App, form *records.Form) *Sink {
	a.HearClosedPipe()
	return &Sink{w: bufio.NewWriterSize(a.Out, 256<<10), form: form}
}

// Print prints one record. It can stay in the buffer until Flush.
func (s *Sink) Print(r *kgo.Record) error {
	s.line = s.line[:0]
	if s.prefix != nil {
		s.line = s.prefix(s.line, r)
	}
	s.line = s.form.Append(s.line, r)
	if _, err := s.w.Write(s.line); err != nil {
		return err
	}
	s.Records++
	s.Bytes += int64(len(r.Key) + len(r.Value))
	return nil
}

// Flush writes the buffer.
func (s *Sink) Flush() error { return s.w.Flush() }
