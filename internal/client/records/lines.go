package records

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"github.com/klamm/klamm/internal/foundation/text"
)

// sniffBytes is how much of the input decides whether the input is text.
const sniffBytes = 4096

// inputLines reads lines whose bytes become keys and values. Records can be binary, so it changes nothing unless the input
// starts with text. Then it converts that line's encoding and ending throughout. Latin-1 stays as it is.
type inputLines struct {
	in     io.Reader
	binary bool
	note   func(format string, args ...any)

	lines   *text.Lines // nil before the first line
	crlf    bool
	pending []byte // what Read has not returned yet
	newline bool   // Read owes the end of a line
}

// next returns the next line, which is valid until the next call.
func (l *inputLines) next() ([]byte, error) {
	if l.lines == nil {
		l.open()
	}
	line, err := l.lines.Next()
	if err != nil || l.binary {
		return line, err
	}
	trimmed, endsInCR := bytes.CutSuffix(line, []byte{'\r'})
	if l.number() == 1 {
		if l.crlf = endsInCR && l.lines.Terminated(); l.crlf {
			l.note("lines end in CRLF; the CR is not part of the records (--binary keeps it)")
		} else if !l.lines.Terminated() && bytes.IndexByte(trimmed, '\r') >= 0 {
			if endsInCR {
				return nil, errors.New("the lines end in CR alone; convert that to LF, or use --binary to send it as one record")
			}
			l.note("line 1 contains CR but no LF, so it is one record; if CR ends your lines, convert it to LF")
		}
	}
	if endsInCR && l.crlf {
		return trimmed, nil
	}
	if endsInCR && l.number() > 1 {
		l.note("line %d ends in CRLF but line 1 does not, so the CR stays in the record", l.number())
	}
	return line, nil
}

// number returns the number of the last line.
func (l *inputLines) number() int { return l.lines.Number() }

// Read implements io.Reader. Every line ends in LF.
func (l *inputLines) Read(p []byte) (n int, err error) {
	if !l.newline {
		if l.pending, err = l.next(); err != nil {
			return 0, err
		}
		l.newline = true
	}
	n = copy(p, l.pending)
	if l.pending = l.pending[n:]; n < len(p) {
		p[n], l.newline = '\n', false
		n++
	}
	return n, nil
}

// open decides whether the input is text.
func (l *inputLines) open() {
	in := l.in
	if !l.binary {
		head, ahead, rest := peekLine(in)
		in = rest
		encoding, mark := text.Detect(head)
		// PNG, PDF and other binary formats begin with a line of text.
		l.binary = !startsWithText(head) || encoding == text.UTF8 && bytes.IndexByte(ahead, 0) >= 0
		if !l.binary && (mark > 0 || encoding != text.UTF8) {
			l.note("the input is %s text; records get UTF-8 without a byte order mark (--binary keeps all bytes)", encoding)
			in = text.NewReader(in)
		}
	}
	l.lines = text.NewByteLines(in, MaxRecord)
}

// peekLine returns the start of r up to its first LF, what has already arrived after it, and a reader that still has all of r. ahead is
// valid until that reader is used.
func peekLine(r io.Reader) (head, ahead []byte, all io.Reader) {
	in := bufio.NewReaderSize(r, sniffBytes)
	head, err := in.ReadSlice('\n')
	if encoding, _ := text.Detect(head); err == nil && (encoding == text.UTF16LE || len(head) == 3 && head[1] == 0) {
		head = bytes.Clone(head)
		if c, err := in.ReadByte(); err == nil { // the other half of LF
			head = append(head, c)
		}
	}
	if head = bytes.Clone(head); err == io.EOF {
		return head, nil, bytes.NewReader(head) // a terminal reports its end only once
	}
	ahead, _ = in.Peek(in.Buffered())
	return head, ahead, io.MultiReader(bytes.NewReader(head), in)
}

// startsWithText reports whether head, which may end anywhere, has no control characters except white space. UTF-16 must
// also contain some ASCII, because almost any bytes are valid UTF-16.
func startsWithText(head []byte) bool {
	encoding, _ := text.Detect(head)
	decoded, _ := io.ReadAll(text.NewReader(bytes.NewReader(head)))
	ascii := false
	for _, c := range decoded {
		if c < ' ' && c != '\t' && c != '\n' && c != '\r' {
			return false
		}
		ascii = ascii || c < 0x7f
	}
	if encoding == text.UTF8 {
		return true
	}
	return ascii && (len(head) == sniffBytes || len(head)%2 == 0)
}
