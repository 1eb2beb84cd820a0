package budget

import (
	"regexp/syntax"
	"strings"
)

// The memory of a regular expression, in bytes.
const (
	patternByteCost  = 512      // for the syntax tree, which is built twice
	unicodeClassCost = 32 << 10 // for the ranges of a class such as \pL
	instructionCost  = 256      // in the program and in the matcher's queues
	groupCost        = 32       // for each instruction, because each thread of the matcher has all offsets
	// onePassInstructions is the size up to which package regexp gives each instruction a copy of its class.
	onePassInstructions = 1000
	// overestimate is how many times expandedSize may count an instruction.
	overestimate = 4
)

// PatternBytes returns an upper bound for the memory that parsing a regular expression takes.
func PatternBytes(pattern string) int {
	classes := strings.Count(pattern, `\p`) + strings.Count(pattern, `\P`)
	return patternByteCost*len(pattern) + unicodeClassCost*classes
}

// ProgramSize returns upper bounds for the instructions of a regular expression, and for the memory that compiling and running
// it takes. Repetitions such as {1000} make both far larger than the pattern.
func ProgramSize(re *syntax.Regexp) (instructions, bytes int) {
	instructions, runes := expandedSize(re)

	bytes = instructions * (instructionCost + groupCost*re.MaxCap())
	if instructions < overestimate*onePassInstructions {
		bytes += 16 * runes
	}

	return instructions, bytes
}

// expandedSize counts the instructions and the runes in classes once repetitions are written out.
func expandedSize(re *syntax.Regexp) (instructions, runes int) {
	switch re.Op {
	case syntax.OpLiteral:
		return len(re.Rune), len(re.Rune)
	case syntax.OpCharClass:
		return 1, len(re.Rune)
	}

	instructions = 1
	for _, sub := range re.Sub {
		subInstructions, subRunes := expandedSize(sub)
		instructions += subInstructions + 1
		runes += subRunes
	}

	copies := 1
	if re.Op == syntax.OpRepeat {
		copies = max(re.Min+1, re.Max)
	}

	return copies * instructions, copies * runes
}

// ChargeRegexp charges for compiling a pattern of package regexp, and for running it in one goroutine. An invalid pattern is not
// an error here.
func (a *Account) ChargeRegexp(what, pattern string) error {
	if a == nil {
		return nil
	}
	if err := a.Charge(what, int64(PatternBytes(pattern))); err != nil {
		return err
	}

	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return nil
	}

	_, bytes := ProgramSize(parsed)
	return a.Charge(what, int64(bytes))
}
