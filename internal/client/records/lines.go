package records

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"regexp"
	"strings"
	"sync"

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
		if err := l.open(); err != nil {
			return nil, err
		}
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
func (l *inputLines) open() error {
	if l.binary {
		l.lines = text.NewByteLines(l.in, MaxRecord)
		return nil
	}

	head, ahead, in := peekLine(l.in)
	l.lines = text.NewByteLines(in, MaxRecord)
	if wideText().Match(append(head, ahead[:min(len(ahead), 8)]...)) {
		return errors.New("the input looks like UTF-32, or UTF-16 without a byte order mark; " +
			"save it as UTF-8, or use --binary to keep all bytes")
	}

	// PNG, PDF and other binary formats begin with a line of text.
	l.binary = !startsWithText(head) || !text.IsUTF16(head) && bytes.IndexByte(ahead, 0) >= 0
	switch {
	case l.binary:
		l.note("the input is not text, so lines end at LF and keep all other bytes (--binary says so)")
	case text.IsUTF16(head), bytes.HasPrefix(head, []byte("\ufeff")):
		l.note("the input has a byte order mark; records get UTF-8 without it (--binary keeps all bytes)")
		l.lines = text.NewByteLines(text.NewReader(in), MaxRecord)
	}
	return nil
}

// wideText matches the start of text that would otherwise pass for binary data: two characters of ASCII in UTF-16 or UTF-32,
// after the mark of UTF-32 if there is one. A byte that is not UTF-8 matches U+FFFD.
var wideText = sync.OnceValue(func() *regexp.Regexp {
	const pattern = `^((C\0){2}|(\0C){2}|(C\0{3}){2}|(\0{3}C){2}|\x{fffd}{2}\0\0C\0{3}|\0\0\x{fffd}{2}\0{3}C)`
	return regexp.MustCompile(strings.ReplaceAll(pattern, "C", `[\t\n\r -~]`))
})

// peekLine returns the start of r up to its first LF, what has already arrived after it, and a reader that still has all of r. ahead is
// valid until that reader is used.
func peekLine(r io.Reader) (head, ahead []byte, all io.Reader) {
	in := bufio.NewReaderSize(r, sniffBytes)
	head, err := in.ReadSlice('\n')
	if err == nil && text.IsUTF16(head) && len(head)%2 == 1 {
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
	decoded, _ := io.ReadAll(text.NewReader(bytes.NewReader(head)))
	ascii := false
	for _, c := range decoded {
		if c < ' ' && c != '\t' && c != '\n' && c != '\r' {
			return false
		}
		ascii = ascii || c < 0x7f
	}
	return !text.IsUTF16(head) || ascii && len(head)%2 == 0
}
