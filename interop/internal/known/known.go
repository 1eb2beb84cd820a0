// Package known compares the results of another project's test cases with a list of those that are known to fail.
package known

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// Score prints the lines that interop/internal/tally counts. A case that fails must be on the list, and one that passes must not.
type Score struct {
	out    io.Writer
	listed map[string]bool
	// runs counts the cases of each name, because a few names occur twice.
	runs map[string]int

	passed, known, unexpected int
}

// NewScore takes a list with the name of a case on each line. Lines that begin with # give the reasons.
func NewScore(out io.Writer, list string) *Score {
	s := &Score{out: out, listed: map[string]bool{}, runs: map[string]int{}}
	for line := range strings.Lines(list) {
		if name := strings.TrimSpace(line); name != "" && !strings.HasPrefix(name, "#") {
			s.listed[name] = true
		}
	}

	return s
}

// Add records the result of a case. The second case with the same name is called "NAME (2)".
func (s *Score) Add(name string, failure error) {
	name = strings.TrimSpace(name)
	s.runs[name]++
	if s.runs[name] > 1 {
		name = fmt.Sprintf("%s (%d)", name, s.runs[name])
	}

	listed := s.listed[name]
	delete(s.listed, name)

	switch {
	case failure == nil && listed:
		s.fail(name, "it passes; remove it from known-failures")
	case failure == nil:
		s.passed++
	case listed:
		s.known++
	default:
		s.fail(name, strings.ReplaceAll(failure.Error(), "\n", " "))
	}
}

// CheckAllRan fails each listed case that has not run. Call it unless only some cases were selected.
func (s *Score) CheckAllRan() {
	for _, name := range slices.Sorted(maps.Keys(s.listed)) {
		s.fail(name, "there is no such case; remove it from known-failures")
	}
}

// Report prints the verdict on all cases.
func (s *Score) Report(name string) {
	verdict := "ok"
	if s.unexpected > 0 || s.passed+s.known == 0 {
		verdict = "FAIL"
	}

	fmt.Fprintf(s.out, "%s %s %d pass, %d fail as listed, %d differ from the list\n", verdict, name, s.passed, s.known, s.unexpected)
}

func (s *Score) fail(name, reason string) {
	s.unexpected++
	fmt.Fprintf(s.out, "FAIL %s: %s\n", name, reason)
}
