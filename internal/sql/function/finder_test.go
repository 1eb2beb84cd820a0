package function

import (
	"math/rand/v2"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/meter"
)

func TestAMeteredSearchFindsWhatPackageRegexpFinds(t *testing.T) {
	const seed = 1
	rng := rand.New(rand.NewPCG(seed, 0))
	draw := func(parts []string, most int) string {
		var text strings.Builder
		for range rng.IntN(most + 1) {
			text.WriteString(parts[rng.IntN(len(parts))])
		}
		return text.String()
	}
	patternParts := strings.Fields(`a b é ab . ^ $ \b \B \A \z (?m) (?i) (?s) (?U) | * + ? *? (a) (b|) (?P<n>é)? [^a] \s \n \Qa`)
	textParts := []string{"a", "b", "A", "é", " ", "\n", "\xff", "\xc3"}

	for range 20_000 {
		pattern, text := draw(patternParts, 5), draw(textParts, 8)
		re, err := regexp.Compile(pattern)
		if err != nil {
			continue
		}
		parsed, _ := syntax.Parse(pattern, syntax.Perl)
		search := &linearSearch{call: &Call{meter: meter.New(t.Context(), "")}, re: re, parsed: parsed}

		for _, matches := range []int{firstMatch, allMatches} {
			var got [][]int
			err := search.findMetered(text, matches, func(match []int) error {
				got = append(got, match)
				return nil
			})
			if want := re.FindAllStringSubmatchIndex(text, matches); err != nil || !slices.EqualFunc(got, want, slices.Equal) {
				t.Fatalf("seed %d: %q in %q: got %v, %v instead of %v", seed, pattern, text, got, err, want)
			}
		}
	}
}
