package logfile

import (
	"regexp"
	"strings"
)

// trace is a kind of stack trace in which lines that are not indented continue the event.
type trace int

const (
	noTrace trace = iota
	pythonTrace
	goTrace
)

const pythonHeader = "Traceback (most recent call last):"

// event collects the lines that become one record.
type event struct {
	multiline bool
	start     *regexp.Regexp // replaces the rules for stack traces

	lines []string
	trace trace
}

func (e *event) empty() bool { return len(e.lines) == 0 }

func (e *event) reset() {
	clear(e.lines)
	e.lines = e.lines[:0]
	e.trace = noTrace
}

// continuesWith reports whether a line belongs to the lines so far.
func (e *event) continuesWith(line string) bool {
	switch {
	case e.empty():
		return false
	case e.start != nil:
		return !e.start.MatchString(line)
	case line == "" || isIndented(line):
		return true
	case line[0] >= '0' && line[0] <= '9' || line[0] == '{':
		return false // a time or JSON, as most lines begin
	case e.trace == pythonTrace:
		return true // the exception follows its frames
	case e.trace == goTrace && (strings.HasPrefix(line, "created by ") || isGoCall(line)):
		return true
	}
	return continuesTrace(line)
}

// add appends a line, and reports whether the event can get no more. An empty line begins no event.
func (e *event) add(line string) (complete bool) {
	if e.empty() && line == "" {
		return true
	}
	e.lines = append(e.lines, line)

	switch {
	case line == pythonHeader:
		e.trace = pythonTrace
	case isGoroutine(line):
		e.trace = goTrace
	case e.trace == pythonTrace && !isIndented(line):
		e.trace = noTrace
	}

	isJSON := len(e.lines) == 1 && line[0] == '{' && line[len(line)-1] == '}'
	return !e.multiline || isJSON && e.start == nil
}

// text returns the lines, without the empty ones at the end.
func (e *event) text() string { return strings.TrimRight(strings.Join(e.lines, "\n"), "\n") }

// continuesTrace recognizes the lines of stack traces that are not indented.
func continuesTrace(line string) bool {
	switch line {
	case pythonHeader, "}", "]",
		"During handling of the above exception, another exception occurred:",
		"The above exception was the direct cause of the following exception:":
		return true
	}

	for _, prefix := range [...]string{"Caused by: ", "--- End of ", "[signal "} {
		if strings.HasPrefix(line, prefix) {
			return true
		}
	}
	return isGoroutine(line) || isException(line)
}

// isException reports whether a line begins with the qualified name of an exception, as in Java and .NET.
func isException(line string) bool {
	class, _, _ := strings.Cut(line, ":")
	if !strings.HasSuffix(class, "Exception") && !strings.HasSuffix(class, "Error") && !strings.HasSuffix(class, "Throwable") {
		return false
	}
	return strings.Contains(class, ".") && !strings.Contains(class, " ")
}

func isGoroutine(line string) bool {
	return strings.HasPrefix(line, "goroutine ") && strings.HasSuffix(line, "]:")
}

func isGoCall(line string) bool {
	function, _, _ := strings.Cut(line, "(")
	return strings.HasSuffix(line, ")") && !strings.Contains(function, " ")
}

func isIndented(line string) bool { return line != "" && (line[0] == ' ' || line[0] == '\t') }
