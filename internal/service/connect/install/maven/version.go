package maven

import (
	"cmp"
	"regexp"
	"strings"
	"sync"
)

var (
	versionParts = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\d+|[a-z]+`) })
	intervals    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[\[(][^\])]*[\])]?`) })
)

func isRange(spec string) bool { return strings.HasPrefix(spec, "[") || strings.HasPrefix(spec, "(") }

// inRange reports whether a version is in one of the intervals of a range such as [1.0,2.0),[3.1].
func inRange(version, spec string) bool {
	for _, interval := range intervals().FindAllString(strings.ReplaceAll(spec, " ", ""), -1) {
		low, high, ok := strings.Cut(strings.Trim(interval, "[]()"), ",")
		if !ok {
			high = low
		}

		toLow := compareVersions(version, low)
		toHigh := compareVersions(version, high)
		above := low == "" || toLow > 0 || toLow == 0 && strings.HasPrefix(interval, "[")
		below := high == "" || toHigh < 0 || toHigh == 0 && strings.HasSuffix(interval, "]")
		if above && below {
			return true
		}
	}
	return false
}

// compareVersions orders versions part by part, so that 1.9 < 1.10-rc1 < 1.10 = 1.10.0.Final < 1.10.1.
func compareVersions(a, b string) int {
	left := versionParts().FindAllString(strings.ToLower(a), -1)
	right := versionParts().FindAllString(strings.ToLower(b), -1)

	for i := range max(len(left), len(right)) {
		leftRank, leftText := rankPart(left, i)
		rightRank, rightText := rankPart(right, i)
		if order := cmp.Or(cmp.Compare(leftRank, rightRank), cmp.Compare(leftText, rightText)); order != 0 {
			return order
		}
	}
	return 0
}

// rankPart returns the rank of a part, and the text that orders parts of one rank. A missing part has the rank 0.
func rankPart(parts []string, i int) (rank int, text string) {
	if i < len(parts) {
		text = strings.TrimLeft(parts[i], "0")
	}

	switch text {
	case "alpha", "a", "beta", "b", "milestone", "m", "rc", "snapshot":
		return -1, text[:1]
	case "cr":
		return -1, "r"
	case "", "ga", "final", "release":
		return 0, ""
	}
	if text[0] > '9' {
		return 1, text
	}
	return 1 + len(text), text
}
