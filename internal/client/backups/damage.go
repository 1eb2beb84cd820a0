package backups

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/points"
)

// mostNamed is how many objects the text of a failure names.
const mostNamed = 10

// DescribeDamage has a line for each of the first few objects.
func DescribeDamage(all []points.Damage) string {
	var lines []string
	for _, d := range all[:min(len(all), mostNamed)] {
		line := d.Object + ": " + d.Reason
		if d.Topic != "" {
			line += fmt.Sprintf(" (records of %s:%d)", d.Topic, d.Partition)
		}
		lines = append(lines, line)
	}

	if more := len(all) - mostNamed; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(lines, "\n")
}

// CountDamage says how many objects are affected, as in "2 missing or damaged objects".
func CountDamage(all []points.Damage) string {
	return humanize.Count(len(Objects(all)), "missing or damaged object")
}

// Objects returns the keys of the objects, sorted, and each once.
func Objects(all []points.Damage) []string {
	keys := client.Map(all, func(d points.Damage) string { return d.Object })
	slices.Sort(keys)
	return slices.Compact(keys)
}
