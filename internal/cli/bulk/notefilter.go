package bulk

import (
	"bufio"
	"bytes"
	"encoding/json"
)

// noteFilter reads JSON lines, and leaves out the files that exports and imports save beside them. A script that imports
// all files of a folder passes those too, and may do so on standard input, so only their content tells.
type noteFilter struct {
	in *bufio.Reader
	// skipped counts the notes.
	skipped int

	pending []byte
	inLine  bool // the next bytes continue a line
	err     error
}

// Read implements io.Reader. A note becomes empty lines, so that errors have the right line numbers.
func (f *noteFilter) Read(p []byte) (int, error) {
	if len(f.pending) == 0 && f.err == nil {
		f.fill()
	}
	if len(f.pending) == 0 {
		return 0, f.err
	}

	n := copy(p, f.pending)
	f.pending = f.pending[n:]
	return n, nil
}

func (f *noteFilter) fill() {
	const longestNote = 64 << 20

	beginsLine := !f.inLine
	if beginsLine {
		if f.pending = f.takeRecords(); len(f.pending) > 0 {
			return
		}
	}

	f.pending = f.readLine()
	if !beginsLine || !mayBeginNote(f.pending) {
		return
	}

	text := bytes.Clone(f.pending)
	for more := true; more && f.err == nil && len(text) < longestNote; {
		continues := f.inLine
		line := f.readLine()
		text = append(text, line...)
		more = continues || bytes.HasPrefix(line, []byte(" ")) // only the first and the last line are not indented
	}

	f.pending = text
	if isNote(text) {
		f.skipped++
		f.pending = bytes.Repeat([]byte("\n"), bytes.Count(text, []byte("\n")))
	}
}

// takeRecords returns the whole lines that have arrived, up to the first that may begin a note.
// They are valid until the next read.
func (f *noteFilter) takeRecords() []byte {
	arrived, _ := f.in.Peek(f.in.Buffered())

	size := 0
	for line := range bytes.Lines(arrived) {
		if line[len(line)-1] != '\n' || mayBeginNote(line) {
			break
		}
		size += len(line)
	}

	_, _ = f.in.Discard(size) // they are in the buffer
	return arrived[:size]
}

// readLine returns a line, or a part of a long one. It is valid until the next call.
func (f *noteFilter) readLine() []byte {
	line, err := f.in.ReadSlice('\n')
	f.inLine = err == bufio.ErrBufferFull
	if !f.inLine {
		f.err = err
	}
	return line
}

// mayBeginNote reports whether a line is the first of an indented JSON value, as writeNote writes it.
func mayBeginNote(line []byte) bool { return string(line) == "{\n" || string(line) == "[\n" }

// beginsLikeNote reports whether an input may be a note, without consuming it.
func beginsLikeNote(in *bufio.Reader) bool {
	line, _ := in.Peek(2)
	return mayBeginNote(line)
}

// isNote reports whether a text is a description, the state of an import, or an offset map. No record has their members.
func isNote(text []byte) bool {
	var object map[string]json.RawMessage
	if json.Unmarshal(text, &object) == nil {
		return object["topic"] != nil && object["partitions"] != nil && object["ends"] != nil
	}

	var pieces []map[string]json.RawMessage
	return json.Unmarshal(text, &pieces) == nil && len(pieces) > 0 && pieces[0]["topic_id"] != nil && pieces[0]["runs"] != nil
}
