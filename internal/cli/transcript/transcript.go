// Package transcript reads terminal sessions, command lines and their output, from the pages of the documentation, and
// compares them with what the commands print now. It is for tests and for the recorded session.
package transcript

import (
	"regexp"
	"strings"
)

// Block is a fenced block of a Markdown text.
type Block struct {
	// Info is the text after the opening fence: the language, and for tests "tour" and its options.
	Info string
	// Text is the text between the fences, with its last newline.
	Text string
	// Line is the line number of Text's first line in the page, from 0.
	Line int
}

// Blocks returns the fenced blocks of a Markdown text in order.
func Blocks(text string) []Block {
	var bs []Block
	var open *Block
	n := 0
	for line := range strings.Lines(text) {
		n++
		info, fence := strings.CutPrefix(line, "```")
		switch {
		case fence && open == nil:
			open = &Block{Info: strings.TrimSpace(info), Line: n}
		case fence:
			bs = append(bs, *open)
			open = nil
		case open != nil:
			open.Text += line
		}
	}
	return bs
}

// Command is a command line and its output in a terminal.
type Command struct {
	// Line is the command line without its prompt. It has several lines if the shell prompts for more.
	Line string
	// Want is the expected output on both streams, with its last newline, or "" for none.
	Want string
}

// Commands parses the text of a console. A line that begins with "$ " is a command, lines with "> " directly after it
// continue the command, and the lines after those are its output.
func Commands(text string) []Command {
	var cs []Command
	more := false
	for line := range strings.Lines(text) {
		begin, isCommand := strings.CutPrefix(line, "$ ")
		next, isMore := strings.CutPrefix(line, "> ")
		switch {
		case isCommand:
			cs = append(cs, Command{Line: strings.TrimSuffix(begin, "\n")})
			more = true
		case len(cs) == 0:
		case isMore && more:
			cs[len(cs)-1].Line += "\n" + strings.TrimSuffix(next, "\n")
		default:
			cs[len(cs)-1].Want += line
			more = false
		}
	}
	return cs
}

// String returns the command as a console shows it.
func (c Command) String() string {
	return "$ " + strings.ReplaceAll(c.Line, "\n", "\n> ") + "\n" + c.Want
}

// Normal replaces everything that differs between runs with a word in capitals: times, ids, durations, sizes, rates. It
// also collapses runs of blanks, because the widths of a table's columns differ too.
func Normal(text string) string {
	for _, r := range []struct{ pattern, by string }{
		{`\x1b\[[0-9;]*[A-Za-z]`, ""},
		{`\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)?`, "TIME"},
		{`\b\d{8}-\d{6}\.\d{3}\b`, "POINT"},
		{`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`, "UUID"},
		{`(^|[^A-Za-z0-9_-])[A-Za-z0-9_-]{22}($|[^A-Za-z0-9_-])`, "${1}ID$2"},
		{`\b\d{13}\b`, "TIME"},
		{`"checksum":"[0-9a-f]{8}"`, "CHECKSUM"},
		{`\bprocess \d+`, "process PID"},
		{`\b\d+ ?%`, "PERCENT"},
		{`127\.0\.0\.1|\[::1\]`, "localhost"},
		{`\b\d+(\.\d+)?( records| [kMG]?B)?/s\b`, "RATE"},
		{`\b(\d+m)?\d+(\.\d+)? ?(ns|µs|ms|s|min|h|d)\b( \d+ (s|min|h)\b)?`, "DURATION"},
		{`\b\d+(\.\d+)? ?([kMGT]B|B)\b`, "SIZE"},
		// The size of a topic, which depends on the time between its records: in JSON and YAML, a wide table, and CSV.
		{`("?bytes"?: ?)\d+`, "${1}SIZE"},
		{`\b\d+([ \t]+DURATION[ \t]+ID\b)`, "SIZE$1"},
		{`,\d+(,\d+,ID,)`, ",SIZE$1"},
		// The rate of a topic: in JSON and YAML, and CSV.
		{`(records_per_second"?: ?)[\d.]+`, "${1}RATE"},
		{`(,ID,\w+,\w+,)[\d.]+,`, "${1}RATE,"},
		{`(?m)[ \t]+$`, ""},
		{`[ \t]{2,}`, " "},
		{`(?m)^ `, ""},
	} {
		text = regexp.MustCompile(r.pattern).ReplaceAllString(text, r.by)
	}
	return text
}

// Match reports whether the output matches want after Normal. A line of three dots in want matches any number of
// lines.
func Match(want, got string) bool {
	return match(lines(want), lines(got))
}

// Begins reports whether the output so far matches the beginning of want.
func Begins(want, got string) bool {
	w, g := lines(want), lines(got)
	return len(g) >= len(w) && match(append(w, "..."), g)
}

// lines returns the lines of a text after Normal.
func lines(text string) []string {
	text = strings.TrimSpace(Normal(text))
	if text == "" {
		return nil
	}
	return strings.Split(text, "\n")
}

// match compares lines.
func match(want, got []string) bool {
	for i, w := range want {
		if w == "..." {
			for skip := range len(got) - i + 1 {
				if match(want[i+1:], got[i+skip:]) {
					return true
				}
			}
			return false
		}
		if i >= len(got) || got[i] != w {
			return false
		}
	}
	return len(got) == len(want)
}
