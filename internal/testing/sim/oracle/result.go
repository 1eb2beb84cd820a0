package oracle

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// result says how often each line occurs in an output. A line describes a key and its row.
type result map[string]int

func resultOf(records []record) result {
	lines := result{}
	for _, r := range records {
		if r.N == 0 {
			continue
		}

		line := fmt.Sprintf("%s n=%d total=%d", r.key, r.N, r.Total)
		if r.Price != 0 {
			line += fmt.Sprint(" price=", r.Price)
		}
		if r.Pad != "" {
			line += fmt.Sprint(" pad=", len(r.Pad))
		}
		lines[line]++
	}
	return lines
}

// without returns the lines that occur more often than in another result, sorted.
func (r result) without(other result) (lines []string) {
	for _, line := range slices.Sorted(maps.Keys(r)) {
		for range r[line] - other[line] {
			lines = append(lines, line)
		}
	}
	return lines
}

// difference is how an output differs from the batch's.
type difference struct {
	missing, extra []string
	wanted         int
}

func compare(got, want result) difference {
	return difference{missing: want.without(got), extra: got.without(want), wanted: len(want.without(nil))}
}

func (d difference) none() bool { return len(d.missing)+len(d.extra) == 0 }

// confinedTo reports whether all lines that differ contain a text.
func (d difference) confinedTo(text string) bool {
	lacksText := func(line string) bool { return !strings.Contains(line, text) }
	return !slices.ContainsFunc(slices.Concat(d.missing, d.extra), lacksText)
}

func (d difference) String() string {
	const shown = 3

	return fmt.Sprintf("%d of the batch's %d rows are missing %q, and %d are extra %q",
		len(d.missing), d.wanted, d.missing[:min(len(d.missing), shown)], len(d.extra), d.extra[:min(len(d.extra), shown)])
}
