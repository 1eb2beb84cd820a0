package function

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dlclark/regexp2/v2"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/sqlstate"
)

const (
	// maxProgramBytes limits the memory of a compiled pattern.
	maxProgramBytes = 32 << 20
	// maxUnmeteredSteps is the worst case up to which a search runs without interruption, which is faster.
	maxUnmeteredSteps = 1 << 28
	// stepWork is the work for one instruction and one character, and groupsPerStep how many groups double that.
	stepWork      = 2
	groupsPerStep = 16

	// matchTimeout limits one search with a pattern that needs backtracking.
	matchTimeout = time.Second
	// maxBacktrackSlots limits its stack, and backtrackSlotCost is the memory for a slot with its captures.
	maxBacktrackSlots = 1 << 20
	backtrackSlotCost = 32
	// backtrackByteCost covers a text as runes, with their offsets.
	backtrackByteCost = 8
)

// How many matches a finder looks for.
const (
	firstMatch = 1
	allMatches = -1
)

var (
	errNotARegexp       = sqlstate.InvalidRegularExpression.Errorf("the pattern is not a valid regular expression")
	errProgramTooLarge  = fmt.Errorf("the pattern needs more than %d MiB; use fewer groups and repetitions", maxProgramBytes>>20)
	errSearchTooSlow    = fmt.Errorf("the search took more than %v; simplify the pattern", matchTimeout)
	errSearchTooComplex = fmt.Errorf("the search has more than %d places to go back to; simplify the pattern", maxBacktrackSlots)
)

// finder passes the first or all matches to each, until that fails. A match has the byte offsets of each group, which are -1 for
// an unused one.
type finder func(text string, matches int, each func(match []int) error) error

// regexpCompiler compiles the patterns of one call. It keeps the last one charged.
type regexpCompiler struct {
	call *Call
	kept int
	// longest prefers the longest of the first matches, as POSIX does, unless the pattern has a lazy repetition.
	longest bool
}

// compile prefers Go's engine, which takes linear time for each match. Lookaround and backreferences need the other.
func (r *regexpCompiler) compile(pattern string) (finder, error) {
	pattern = strings.NewReplacer(
		`\\`, `\\`,
		`\p{Alpha}`, `\p{L}`,
		`\p{Digit}`, `\d`,
		`\p{Upper}`, `\p{Lu}`,
		`\p{Lower}`, `\p{Ll}`,
		`\p{Space}`, `\s`,
	).Replace(pattern)

	parsedBytes := budget.PatternBytes(pattern)
	if err := r.keep(parsedBytes, maxProgramBytes+budget.PatternBytes(" ")*maxPatternBytes); err != nil {
		return nil, err
	}

	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return r.compileBacktracking(pattern)
	}

	instructions, programBytes := budget.ProgramSize(parsed)
	if err := r.keep(parsedBytes+programBytes, parsedBytes+maxProgramBytes); err != nil {
		return nil, err
	}

	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil, errNotARegexp
	}

	search := &linearSearch{call: r.call, re: re, parsed: parsed, longest: r.longest && !isLazy(parsed)}
	if search.longest {
		re.Longest()
	}
	search.workPerRune = stepWork * instructions * (1 + re.NumSubexp()/groupsPerStep)
	return search.find, nil
}

func isLazy(re *syntax.Regexp) bool {
	return re.Flags&syntax.NonGreedy != 0 || slices.ContainsFunc(re.Sub, isLazy)
}

// keep charges for the current pattern instead of the last one, and counts compiling it as work.
func (r *regexpCompiler) keep(bytes, limit int) error {
	if bytes > limit {
		return errProgramTooLarge
	}

	r.call.meter.Hold(bytes - r.kept)
	r.kept = bytes

	// The result is remembered, so it must not depend on the row. The search that follows fails if this was too much.
	_ = r.call.meter.Work(bytes)
	return nil
}

// linearSearch searches with Go's engine.
type linearSearch struct {
	call        *Call
	re          *regexp.Regexp
	parsed      *syntax.Regexp
	workPerRune int
	longest     bool
	// afterRune matches any character, and then the pattern as its first group. It is compiled when it is needed.
	afterRune *regexp.Regexp
}

func (s *linearSearch) find(text string, matches int, each func([]int) error) error {
	// Each search may read to the end of the text, however early its match ends.
	searches := 1
	if matches == allMatches {
		searches = len(text) + 1
	}
	if len(text) > maxUnmeteredSteps/s.workPerRune/searches {
		return s.findMetered(text, matches, each)
	}

	if err := s.call.meter.Work(len(text) * s.workPerRune); err != nil {
		return err
	}

	const sliceBytes, groupBytes = 64, 16
	s.call.hold(searches * (sliceBytes + groupBytes*s.re.NumSubexp()))

	for _, match := range s.re.FindAllStringSubmatchIndex(text, matches) {
		if err := each(match); err != nil {
			return err
		}
	}

	return nil
}

// findMetered finds the same matches as package regexp does, one at a time, and counts each character that it reads.
func (s *linearSearch) findMetered(text string, matches int, each func([]int) error) error {
	previousEnd := -1
	for from := 0; from <= len(text); {
		match, err := s.next(text, from)
		if match == nil || err != nil {
			return err
		}

		start, end := match[0], match[1]
		if start < end || start != previousEnd { // an empty match right after another does not count
			if err := each(match); err != nil || matches == firstMatch {
				return err
			}
		}

		previousEnd = end
		from = end
		if start == end {
			_, width := utf8.DecodeRuneInString(text[end:])
			from += max(width, 1)
		}
	}

	return nil
}

// next returns the first match that starts at an offset or later, or nil.
func (s *linearSearch) next(text string, from int) (match []int, err error) {
	prefix, _ := s.re.LiteralPrefix()
	skipped := strings.Index(text[from:], prefix)
	if skipped < 0 {
		return nil, nil
	}
	from += skipped

	// Assertions such as \b and ^ have to see the character before the start.
	_, width := utf8.DecodeLastRuneInString(text[:from])
	from -= width

	re := s.re
	if width > 0 {
		if re, err = s.compileAfterRune(); err != nil {
			return nil, err
		}
	}

	reader := &meteredReader{text: text[from:], meter: s.call.meter, workPerRune: s.workPerRune}
	match = re.FindReaderSubmatchIndex(reader)
	if match == nil || reader.err != nil {
		return nil, reader.err
	}

	if width > 0 {
		match = match[2:]
	}
	for i, offset := range match {
		if offset >= 0 {
			match[i] += from
		}
	}

	return match, nil
}

func (s *linearSearch) compileAfterRune() (_ *regexp.Regexp, err error) {
	if s.afterRune == nil {
		if s.afterRune, err = regexp.Compile("(?s:.)(" + s.parsed.String() + ")"); err != nil {
			return nil, errProgramTooLarge
		}
		if s.longest {
			s.afterRune.Longest()
		}
	}

	return s.afterRune, nil
}

// meteredReader ends a text early if reading it has been too much work.
type meteredReader struct {
	text        string
	meter       *meter.Meter
	workPerRune int
	err         error
}

// ReadRune implements io.RuneReader.
func (r *meteredReader) ReadRune() (_ rune, width int, _ error) {
	r.err = r.meter.Work(r.workPerRune)
	if r.text == "" || r.err != nil {
		return 0, 0, io.EOF
	}

	next, width := utf8.DecodeRuneInString(r.text)
	r.text = r.text[width:]
	return next, width, nil
}

func (r *regexpCompiler) compileBacktracking(pattern string) (finder, error) {
	re, err := regexp2.Compile(pattern, regexp2.OptionMaxBacktrackingStackSize(maxBacktrackSlots))
	if err != nil {
		return nil, errNotARegexp
	}
	re.MatchTimeout = matchTimeout

	return func(text string, matches int, each func([]int) error) error {
		r.call.hold(backtrackByteCost*len(text) + backtrackSlotCost*min(maxBacktrackSlots, len(pattern)*(len(text)+1)))

		began := time.Now()
		err := backtrack(re, text, matches, began.Add(matchTimeout), each)

		// The engine does not count its steps, and one takes about a nanosecond.
		return cmp.Or(err, r.call.meter.Work(int(time.Since(began))))
	}, nil
}

func backtrack(re *regexp2.Regexp, text string, matches int, deadline time.Time, each func([]int) error) error {
	var match []int

	found, err := re.FindStringMatch(text)
	for ; found != nil; found, err = re.FindNextMatch(found) {
		if time.Now().After(deadline) {
			return errSearchTooSlow
		}

		match = appendOffsets(match[:0], found)
		if err := each(match); err != nil || matches == firstMatch {
			return err
		}
	}

	switch {
	case errors.Is(err, regexp2.ErrBacktrackingStackLimit):
		return errSearchTooComplex
	case err != nil: // it quotes the text, which may be confidential
		return errSearchTooSlow
	}

	return nil
}

func appendOffsets(match []int, found *regexp2.Match) []int {
	for _, group := range found.Groups() {
		if len(group.Captures) == 0 {
			match = append(match, -1, -1)
			continue
		}

		start, length := group.ByteRange()
		match = append(match, start, start+length)
	}

	return match
}
