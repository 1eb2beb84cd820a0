//go:build unix

package main

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// totals counts checks.
type totals struct{ passed, failed, skipped int }

// String returns the last line of a run.
func (t totals) String() string {
	line := fmt.Sprintf("%d passed, %d failed", t.passed, t.failed)
	if t.skipped > 0 {
		line += fmt.Sprintf(", %d skipped", t.skipped)
	}

	return line
}

// result is how a suite has ended.
type result struct {
	totals
	name    string
	output  string
	elapsed time.Duration
	// cpu lacks the brokers that the runner and interop/launch have started.
	cpu time.Duration
}

var totalsLine = regexp.MustCompile(`(?m)^(\d+) passed, (\d+) failed(?:, \d+ known)?(?:, (\d+) skipped)?$`)

// read takes a suite's output, and reports whether it has totals.
func (r *result) read(output string) bool {
	r.output = output
	if output != "" && !strings.HasSuffix(output, "\n") {
		r.output += "\n"
	}

	lines := totalsLine.FindAllStringSubmatch(output, -1)
	if len(lines) == 0 {
		return false
	}

	// They are digits, or empty.
	last := lines[len(lines)-1]
	r.passed, _ = strconv.Atoi(last[1])
	r.failed, _ = strconv.Atoi(last[2])
	r.skipped, _ = strconv.Atoi(last[3])

	// A suite may print a skip that its totals leave out.
	r.skipped = max(r.skipped, len(r.skippedChecks()))

	return true
}

func (r *result) fail(format string, args ...any) {
	r.failed++
	r.output += fmt.Sprintf("FAIL %s: %s\n", r.name, fmt.Sprintf(format, args...))
}

func (r *result) skip(reason error) {
	r.skipped++
	r.output += fmt.Sprintf("skip %s: %v\n", r.name, reason)
}

// forbidSkips adds a failure for each skipped check that is not allowed, and one if some have no name.
func (r *result) forbidSkips(allowed []string) {
	names := r.skippedChecks()
	for _, name := range names {
		if !slices.Contains(allowed, name) {
			r.fail("it has skipped %s, which must run in CI", name)
		}
	}

	if unnamed := r.skipped - len(names); unnamed > 0 {
		r.fail("it has skipped %d checks without naming them", unnamed)
	}
}

// skippedChecks returns the names in the lines "skip NAME why".
func (r *result) skippedChecks() []string {
	var names []string
	for line := range strings.Lines(r.output) {
		if words := strings.Fields(line); len(words) > 1 && words[0] == "skip" {
			names = append(names, words[1])
		}
	}

	return names
}
