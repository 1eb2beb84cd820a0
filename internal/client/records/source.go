package records

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/table"
	"github.com/klamm/klamm/internal/foundation/text"
)

// The size limits of the input, in bytes.
const (
	// MaxRecord is for a record as it is. It is more than a broker accepts in a request by default.
	MaxRecord = 128 << 20
	// MaxLine is for a line of JSON, in which a record can be a third larger.
	MaxLine = 256 << 20
)

// SourceOptions say how to read records.
type SourceOptions struct {
	// Layout is json, CSV, Array, or a text in the record format of franz-go.
	Layout string
	// Table says how to read the layout CSV.
	Table table.ReadOptions
	// Arrays lets the layout json be one array instead of lines.
	Arrays bool
	// Binary keeps every byte of the input. Otherwise, if the layout consists of lines and the first line is text, byte order
	// marks, UTF-16 and CRLF are converted. JSON is always text.
	Binary bool
	// Note receives messages about input that was converted or may be misread. It may be nil.
	Note func(format string, args ...any)
}

// Source reads records from text.
type Source struct {
	o     SourceOptions
	next  func() (*JSONRecord, error)
	line  func() int // of the last record; nil if records are not lines
	stop  func()     // releases a document; may be nil
	read  int64
	noted map[string]bool

	record JSONRecord // the last one, unless json has it
	json   scanner
}

// NewSource returns a Source. It fails if the layout is invalid.
func NewSource(r io.Reader, o SourceOptions) (*Source, error) {
	s := &Source{o: o, noted: map[string]bool{}}
	switch o.Layout {
	case "json":
		lines := text.NewLines(r, MaxLine)
		s.line = lines.Number
		s.next = func() (*JSONRecord, error) { return s.nextJSON(lines) }
		return s, nil
	case CSV:
		s.readDocument(func() (iter.Seq[placed], error) { return s.readTable(r) })
		return s, nil
	case Array:
		s.readDocument(func() (iter.Seq[placed], error) { return readArray(r) })
		return s, nil
	}

	reader, err := kgo.NewRecordReader(strings.NewReader(""), o.Layout)
	if err != nil {
		return nil, err
	}
	l := inspectLayout(o.Layout)
	blank := JSONRecord{HasPartition: l.partition, HasTime: l.time, HasTopic: l.topic}
	parse := func() (*JSONRecord, error) {
		s.record = blank
		return &s.record, reader.ReadRecordInto(&s.record.Record)
	}
	lines := &inputLines{in: r, binary: o.Binary || !l.textual, note: s.noteOnce}
	if l.oneLine {
		s.line = lines.number
	}
	switch {
	case l.valueOnly:
		s.next = func() (*JSONRecord, error) {
			line, err := lines.next()
			if s.read == 0 && (string(line) == "[" || bytes.HasPrefix(line, []byte("[{"))) {
				s.noteOnce("each line is a record; -f array makes one of each element of a JSON array")
			}
			s.record = JSONRecord{Record: kgo.Record{Value: whole(line)}}
			return &s.record, err
		}
	case l.oneLine:
		s.next = s.lineParser(lines, blank, lineReader(o.Layout, reader))
	default:
		limited := &recordLimit{r: &finalNewline{r: r, add: l.endsInNewline}}
		if l.textual {
			limited.r = lines
		} else if end, ok := finalDelimiter(o.Layout); ok {
			limited.r = &delimited{r: bufio.NewReaderSize(limited.r, 64<<10), end: end}
		}
		reader.SetReader(limited)
		s.next = func() (*JSONRecord, error) {
			limited.read = 0
			return parse()
		}
	}
	return s, nil
}

// Next returns the next record, or io.EOF if the input ends after a complete record. Other errors have the number of the
// record, counted from 1. The record and its bytes are valid until the next call; Clone keeps them.
func (s *Source) Next() (*JSONRecord, error) {
	r, err := s.next()
	switch {
	case err == nil:
		s.read++
		return r, nil
	case errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF):
		return nil, io.EOF
	}
	if _, whole := errors.AsType[documentError](err); whole {
		return nil, err
	}
	return nil, fmt.Errorf("record %d: %w", s.read+1, err)
}

// Close releases a table or an array that has not been read to its end.
func (s *Source) Close() {
	if s.stop != nil {
		s.stop()
	}
}

// Position names the place of the record that Next returned last: its line, or its number if records are not lines.
func (s *Source) Position() string {
	if s.line != nil {
		return "line " + strconv.Itoa(s.line())
	}
	return "record " + strconv.FormatInt(s.read, 10)
}

// nextJSON parses the next line that is not blank.
func (s *Source) nextJSON(lines *text.Lines) (*JSONRecord, error) {
	for {
		line, err := lines.Next()
		if err != nil {
			return nil, err
		}
		if line = bytes.TrimSpace(line); len(line) == 0 {
			continue
		}
		if s.o.Arrays && s.read == 0 && line[0] == '[' {
			s.readDocument(func() (iter.Seq[placed], error) { return s.readRestOfArray(line, lines) })
			return s.next()
		}

		r, err := s.json.parse(line)
		if err != nil && int64(lines.Number()) != s.read+1 {
			err = &text.LineError{Line: lines.Number(), Err: err}
		}
		// Seconds since 1970 and dates such as 20260131 are in this range.
		if err == nil && r.HasTime && r.Timestamp.UnixMilli() >= 1e7 && r.Timestamp.UnixMilli() < 1e10 {
			s.noteOnce("line %d has a timestamp in 1970; a number counts milliseconds, not seconds", lines.Number())
		}
		return r, err
	}
}

// lineReader returns a function that parses one line, so that no field continues into the line after it.
func lineReader(layout string, reader *kgo.RecordReader) func(line []byte, r *kgo.Record) error {
	if fields := parseFieldLayout(layout); fields != nil {
		return fields.parse
	}

	var one bytes.Buffer
	buffered := bufio.NewReader(&one) // or SetReader would allocate one for each line
	return func(line []byte, r *kgo.Record) error {
		one.Reset()
		one.Write(line)
		one.WriteByte('\n')
		buffered.Reset(&one)
		reader.SetReader(buffered)
		return reader.ReadRecordInto(r)
	}
}

// lineParser returns a function that parses the next line into a copy of blank.
func (s *Source) lineParser(
	lines *inputLines, blank JSONRecord, parse func([]byte, *kgo.Record) error,
) func() (*JSONRecord, error) {
	return func() (*JSONRecord, error) {
		for {
			line, err := lines.next()
			if err != nil {
				return nil, err
			}

			s.record = blank
			err = parse(line, &s.record.Record)
			switch {
			case err == nil:
				return &s.record, nil
			case len(bytes.TrimSpace(line)) == 0:
				continue
			case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
				err = fmt.Errorf("a separator of the format %s is missing", s.o.Layout)
			}
			return nil, &text.LineError{Line: lines.number(), Err: err}
		}
	}
}

// noteOnce passes on the first message of each kind.
func (s *Source) noteOnce(format string, args ...any) {
	if s.o.Note != nil && !s.noted[format] {
		s.noted[format] = true
		s.o.Note(format, args...)
	}
}

// layoutInfo describes a layout in the record format of franz-go.
type layoutInfo struct {
	partition, time, topic bool // the layout has these fields
	endsInNewline          bool
	textual                bool // a record is one or more lines, without sizes, binary numbers or CR
	oneLine                bool // a record is exactly one such line
	valueOnly              bool // the line is the value
}

// inspectLayout describes a valid layout.
func inspectLayout(layout string) layoutInfo {
	s := strings.NewReplacer(
		"%%", ".", "%{", ".", "%}", ".", `\\`, ".", `\n`, "\n", `\x0a`, "\n", `\x0A`, "\n", `\r`, "\r", `\x0d`, "\r", `\x0D`, "\r",
		"{hex}", "{}", "{base64}", "{}", "{ascii}", "{}", "{number}", "{}", "%h{", "%h",
	).Replace(layout)
	has := func(verb string) bool { return strings.Contains(s, verb) }
	l := layoutInfo{partition: has("%p"), time: has("%d"), topic: has("%t"), endsInNewline: strings.HasSuffix(s, "\n")}
	modifiers := strings.Count(s, "{") - strings.Count(s, "{}") - strings.Count(s, "{json}")
	l.textual = l.endsInNewline && modifiers == 0 && !has("%K") && !has("%V") && !has("%T") && !has("\r") && !has(`\x`)
	l.oneLine = l.textual && strings.Count(s, "\n") == 1 && !has("{json}")
	l.valueOnly = s == "%v\n"
	return l
}

// recordLimit fails when a record needs more than MaxRecord bytes of r.
type recordLimit struct {
	r    io.Reader
	read int // since the record began
}

// Read implements io.Reader.
func (l *recordLimit) Read(p []byte) (int, error) {
	if l.read > MaxRecord {
		return 0, &text.LimitError{Limit: MaxRecord}
	}
	n, err := l.r.Read(p)
	l.read += n
	return n, err
}

// finalNewline adds a newline to input that does not end in one, if add is set.
type finalNewline struct {
	r    io.Reader
	add  bool
	last byte
	seen bool
	done bool
}

// Read implements io.Reader.
func (f *finalNewline) Read(p []byte) (int, error) {
	if f.done {
		return 0, io.EOF
	}
	n, err := f.r.Read(p)
	if n > 0 {
		f.last, f.seen = p[n-1], true
		return n, nil
	}
	if errors.Is(err, io.EOF) {
		f.done = true
		if f.add && f.seen && f.last != '\n' && len(p) > 0 {
			p[0] = '\n'
			return 1, nil
		}
	}
	return n, err
}
