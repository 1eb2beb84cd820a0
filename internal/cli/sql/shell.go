package sql

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/sql/syntax"
)

const (
	firstPrompt = "sql> "
	nextPrompt  = "  -> "
	// maxLineLength is where package term begins to drop keys.
	maxLineLength = 4096
)

const shellHelp = `A statement ends with a semicolon. Try these:
  SHOW TOPICS;    SHOW STREAMS;    SHOW TABLES;    SHOW VIEWS;    SHOW QUERIES;    SHOW FUNCTIONS;
  DESCRIBE name;    DESCRIBE FUNCTION name;    RUN SCRIPT 'file.sql';
  SELECT * FROM name LIMIT 10;    SELECT * FROM name EMIT CHANGES;
Tab completes a word, and the arrow keys recall statements. Ctrl-C ends a query, and Ctrl-D or exit ends the shell.
"output FORMAT" changes the output format, as -o does.`

// shell reads statements from a terminal.
type shell struct {
	*runner
	terminal    *term.Terminal
	history     *history
	completer   *completer
	interrupted bool // Ctrl-C has ended the line
}

func runShell(ctx context.Context, r *runner) error {
	s := &shell{runner: r, completer: &completer{backend: r.backend, timeout: completeWithin}, history: &history{}}
	if r.app.TimeoutSet() {
		s.completer.timeout = r.app.Timeout()
	}
	if profiles := r.app.ProfilesPath(); profiles != "" {
		s.history = openHistory(filepath.Join(filepath.Dir(profiles), "sql_history"))
	}
	s.terminal = term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{&keyboard{keys: bufio.NewReader(r.app.In)}, app.Unfiltered(r.app.Err)}, firstPrompt)
	s.terminal.History = s.history
	s.terminal.AutoCompleteCallback = func(line string, pos int, key rune) (string, int, bool) { return s.onKey(ctx, line, pos, key) }

	// From here on, an interrupt ends a statement and not the process.
	signal.Reset(os.Interrupt)
	ignored := make(chan os.Signal, 1)
	signal.Notify(ignored, os.Interrupt)
	defer signal.Stop(ignored)

	r.app.Say("klamm %s. A statement ends with a semicolon. Type help for help, and exit to leave.", app.Version)
	for {
		input, err := s.read(ctx)
		if errors.Is(err, io.EOF) {
			fmt.Fprintln(r.app.Err)
			return nil
		} else if err != nil {
			return err
		}
		switch command, argument := shellCommand(input); command {
		case "exit":
			return nil
		case "help":
			fmt.Fprintln(r.app.Err, shellHelp)
		case "output":
			if err := r.form.Set(argument); err != nil {
				fmt.Fprintf(r.app.Err, "error: %v\n", err)
			}
		default:
			running, stop := signal.NotifyContext(ctx, os.Interrupt)
			_ = r.run(running, script{text: input}) // it has printed the error
			if running.Err() != nil {
				fmt.Fprintln(r.app.Err) // after the terminal's ^C
			}
			stop()
			s.completer.forget()
		}
	}
}

// shellCommand returns the command of the shell itself that a line has, or "".
func shellCommand(line string) (command, argument string) {
	word, argument, _ := strings.Cut(strings.Trim(line, "; \t\n"), " ")
	switch word = strings.ToLower(word); word {
	case "exit", "quit", `\q`:
		return "exit", ""
	case "help", "?", `\?`:
		return "help", ""
	case "output":
		return word, strings.TrimSpace(argument)
	}
	return "", ""
}

// read returns the next command, or lines that end with a complete statement.
func (s *shell) read(ctx context.Context) (string, error) {
	if file, ok := s.app.In.(*os.File); ok {
		before, err := term.MakeRaw(int(file.Fd()))
		if err != nil {
			return "", fmt.Errorf("set up the terminal: %w", err)
		}
		defer func() { _ = term.Restore(int(file.Fd()), before) }()
		// Otherwise a pasted tab would complete a word.
		s.terminal.SetBracketedPasteMode(true)
		defer s.terminal.SetBracketedPasteMode(false)
	}
	if width := app.TerminalWidth(s.app.Err); width > 0 {
		_ = s.terminal.SetSize(width, 0) // a failed write shows again below
	}
	for input := ""; ; {
		s.completer.before = input
		if s.terminal.SetPrompt(nextPrompt); input == "" {
			s.terminal.SetPrompt(firstPrompt)
		}
		line, err := untilEnd(ctx, s.terminal.ReadLine)
		if err != nil && !errors.Is(err, term.ErrPasteIndicator) {
			return "", err
		}
		// A longer line was pasted, and is whole.
		if utf8.RuneCountInString(line) == maxLineLength {
			fmt.Fprintf(s.terminal, "error: a line has room for %d characters; break it, or use RUN SCRIPT\n", maxLineLength-1)
			s.interrupted = true
		}
		input += line + "\n"
		command, _ := shellCommand(input)
		switch statements := syntax.Split(input); {
		case s.interrupted || len(statements) == 0:
			input, s.interrupted = "", false
		case command != "" || statements[len(statements)-1].Terminated:
			s.history.remember(input)
			return input, nil
		}
	}
}

func (s *shell) onKey(ctx context.Context, line string, pos int, key rune) (newLine string, newPos int, handled bool) {
	switch key {
	case keyInterrupt:
		s.interrupted = true
		return line + "^C", len(line) + 2, true
	case '\t':
		head, choices := s.completer.complete(ctx, line[:pos], line[pos:])
		if len(choices) > 1 && head == line[:pos] {
			fmt.Fprintln(s.terminal, listChoices(choices))
		}
		return head + line[pos:], len(head), true
	}
	return "", 0, false
}

const (
	keyCtrlC     = 0x03
	keyInterrupt = 0x1f // a key without a meaning to package term
)

// keyboard turns Ctrl-C, which package term takes for the end of the input, into keyInterrupt and Enter.
type keyboard struct {
	keys  *bufio.Reader
	enter bool // is due
}

// Read implements io.Reader.
func (k *keyboard) Read(b []byte) (n int, err error) {
	for n < len(b) && (n == 0 || k.enter || k.keys.Buffered() > 0) {
		if k.enter {
			b[n], k.enter = '\r', false
		} else if b[n], err = k.keys.ReadByte(); err != nil {
			break
		} else if b[n] == keyCtrlC {
			b[n], k.enter = keyInterrupt, true
		}
		n++
	}
	return n, err
}
