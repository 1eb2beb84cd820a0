package app

import (
	"crypto/rand"
	"io"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/foundation/text"
)

// terminalFilter keeps control characters from reaching a terminal, because names and messages come from other people.
type terminalFilter struct {
	w io.Writer
	// token encloses klamm's own control sequences. It is random, so that no name can contain it.
	token string

	mu      sync.Mutex // guards partial, and writes to w
	partial string     // the start of a character whose rest comes with the next write
}

// filtered returns w with a terminalFilter if it is a terminal.
func (a *App) filtered(w io.Writer) io.Writer {
	if IsTerminal(w) || a.Terminal != nil && a.Terminal() {
		return withFilter(w)
	}
	return w
}

// withFilter returns w with a terminalFilter. Text for people needs one in a pipe too, which often ends in a terminal.
func withFilter(w io.Writer) io.Writer {
	if filterOf(w) != nil {
		return w
	}
	return &terminalFilter{w: w, token: rand.Text()}
}

// Write implements io.Writer.
func (f *terminalFilter) Write(b []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.partial + string(b)
	end := len(s)
	for i := max(0, len(s)-utf8.UTFMax+1); i < len(s); i++ {
		if !utf8.FullRuneInString(s[i:]) {
			end = i
			break
		}
	}
	f.partial = s[end:]
	parts := strings.Split(s[:end], f.token)
	for i := 0; i < len(parts); i += 2 {
		parts[i] = text.VisibleLines(parts[i])
	}
	if _, err := io.WriteString(f.w, strings.Join(parts, "")); err != nil {
		return 0, err
	}
	return len(b), nil
}

// filterOf returns the terminalFilter that w writes to, or nil.
func filterOf(w io.Writer) *terminalFilter {
	f, _ := w.(*terminalFilter)
	if watched, ok := w.(*written); ok {
		return filterOf(watched.Writer)
	}
	return f
}

// control returns a control sequence in the form that passes the filter of w.
func control(w io.Writer, sequence string) string {
	if f := filterOf(w); f != nil {
		return f.token + sequence + f.token
	}
	return sequence
}

// Unfiltered returns a writer that passes control characters on to the terminal behind Out or Err. It is for output that
// escapes other people's text itself, and for programs that take over the terminal.
func Unfiltered(w io.Writer) io.Writer {
	if f := filterOf(w); f != nil {
		return f.w
	}
	return w
}

// ClearScreen clears the terminal behind Out, and moves to its top.
func (a *App) ClearScreen() { _, _ = io.WriteString(a.Out, control(a.Out, "\x1b[H\x1b[2J")) }
