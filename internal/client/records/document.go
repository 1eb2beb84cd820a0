package records

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/table"
	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/foundation/text"
)

// The layouts in which the input is one document. It is read and checked as a whole, and has at most MaxLine bytes.
const (
	// CSV is a table with a header. Each row becomes a JSON object.
	CSV = "csv"
	// Array is a JSON array. Each element becomes a value.
	Array = "array"
)

// maxNesting is how deep JSON may be. It is the limit of encoding/json.
const maxNesting = 10_000

// placed is a record of a document, and the line where it starts.
type placed struct {
	*JSONRecord
	line int
}

// readDocument makes the records of a document the Source's next ones. parse runs when the first is asked for.
func (s *Source) readDocument(parse func() (iter.Seq[placed], error)) {
	s.line = func() int { return 0 }
	s.next = func() (*JSONRecord, error) {
		all, err := parse()
		if _, tooLarge := errors.AsType[*text.LimitError](err); tooLarge {
			err = fmt.Errorf("%v; split the input", err) // not wrapped, because no single record is at fault
		}
		if err != nil {
			return nil, documentError{err}
		}

		next, stop := iter.Pull(all)
		s.stop = stop

		line := 0
		s.line = func() int { return line }
		s.next = func() (*JSONRecord, error) {
			r, ok := next()
			if !ok {
				return nil, io.EOF
			}
			line = r.line
			return r.JSONRecord, nil
		}
		return s.next()
	}
}

// documentError is a fault of a whole document, which has no number of a record.
type documentError struct{ error }

// Unwrap returns the fault.
func (e documentError) Unwrap() error { return e.error }

// readTable returns the rows of CSV.
func (s *Source) readTable(in io.Reader) (iter.Seq[placed], error) {
	saved, err := text.ReadAllBytes(in, MaxLine)
	if err != nil {
		return nil, err
	}
	content, err := text.DecodeCSV(saved)
	if err != nil {
		return nil, err
	}

	options := s.o.Table
	options.Note = s.o.Note
	rows, err := table.Read(content, options)
	if err != nil {
		return nil, err
	}

	return func(yield func(placed) bool) {
		for row := range rows {
			s.record = JSONRecord{Record: kgo.Record{Key: row.Key, Value: row.Value}}
			if !yield(placed{&s.record, row.Line}) {
				return
			}
		}
	}, nil
}

// readArray returns the elements of a JSON array as values.
func readArray(in io.Reader) (iter.Seq[placed], error) {
	content, err := text.ReadAll(in, MaxLine)
	if err != nil {
		return nil, err
	}

	array := []byte(content)
	if err := checkArray(array); err != nil {
		return nil, err
	}
	return values(array), nil
}

// readRestOfArray returns the elements of a JSON array whose first line has been read in the layout json. They are records if all
// look like the lines of that layout, and otherwise values.
func (s *Source) readRestOfArray(first []byte, lines *text.Lines) (iter.Seq[placed], error) {
	array := append(bytes.Repeat([]byte{'\n'}, lines.Number()-1), first...)
	for {
		line, err := lines.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		if len(array)+len(line) > MaxLine {
			return nil, &text.LimitError{Limit: MaxLine}
		}
		array = append(append(array, '\n'), line...)
	}

	if err := checkArray(array); err != nil {
		return nil, err
	}
	for element := range elements(array) {
		if r, err := s.json.parse(element); err != nil || r.Value == nil && r.Key == nil {
			return values(array), nil
		}
	}

	return func(yield func(placed) bool) {
		for element, line := range elements(array) {
			s.noteOnce("the elements have only fields such as key and value, so they are whole records; " +
				"-f array makes them values")
			r, _ := s.json.parse(element) // it has succeeded above
			if !yield(placed{r, line}) {
				return
			}
		}
	}, nil
}

// checkArray returns an error unless the text is one JSON array.
func checkArray(array []byte) error {
	if !bytes.HasPrefix(bytes.TrimSpace(array), []byte{'['}) {
		return errors.New("expected a JSON array; without -f, each line is a value")
	}
	if json.Valid(array) {
		return nil
	}
	return text.UnmarshalJSON(array, new(json.RawMessage))
}

// values yields a record for each element of a valid array, with the element's compact JSON as its value.
func values(array []byte) iter.Seq[placed] {
	return func(yield func(placed) bool) {
		var record JSONRecord
		var compact []byte

		for element, line := range elements(array) {
			compact = appendCompact(compact[:0], element)
			record = JSONRecord{Record: kgo.Record{Value: compact}}
			if !yield(placed{&record, line}) {
				return
			}
		}
	}
}

// elements yields the elements of a valid array, and the lines where they start.
func elements(array []byte) iter.Seq2[[]byte, int] {
	return func(yield func([]byte, int) bool) {
		s := jsonscan.Scanner{Data: array, MaxDepth: maxNesting}
		s.Peek()

		line, counted := 1, 0
		for i := 0; s.More(i, ']'); i++ {
			element := s.Skip()

			start := s.Pos - len(element)
			line += bytes.Count(array[counted:start], []byte{'\n'})
			counted = start
			if !yield(element, line) {
				return
			}
		}
	}
}

// IsJSON is json.Valid, and faster for what programs write.
func IsJSON(b []byte) bool {
	s := jsonscan.Scanner{Data: b, MaxDepth: maxNesting}
	return s.SkipCompact() != nil && s.End() == nil || json.Valid(b)
}
