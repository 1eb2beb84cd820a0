package match

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

func TestTextInAnyCaseIsFoundAsByARegularExpression(t *testing.T) {
	const seed = 1
	random := rand.New(rand.NewPCG(seed, 0))
	alphabet := []string{"a", "A", "k", "K", "\u212a", "s", "S", "ſ", "1", "[", "{", "é", "É"}
	word := func(most int) string {
		var b strings.Builder
		for range random.IntN(most + 1) {
			b.WriteString(alphabet[random.IntN(len(alphabet))])
		}
		return b.String()
	}
	for range 2000 {
		text := word(3)
		exact := regexp.MustCompile("(?i)" + regexp.QuoteMeta(text)).Match
		find := foldedFinder(text, exact)
		for range 20 {
			if data := []byte(word(6) + "\xff"[:random.IntN(2)] + word(6)); find(data) != exact(data) {
				t.Fatalf("seed %d: %q in %q: %v", seed, text, data, find(data))
			}
		}
	}
}
