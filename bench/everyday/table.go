//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"
)

// figures has one measure of each cluster's turns.
type figures [][]float64

func column[R any](results [][]R, of func(R) float64) figures {
	all := make(figures, len(results))
	for i, turns := range results {
		for _, r := range turns {
			all[i] = append(all[i], of(r))
		}
	}
	return all
}

// printHeader begins a table in Markdown, in which each measure has a column for each cluster, and the ratios of the first
// to each other one.
func printHeader(measures ...string) {
	brokers := strings.Split(*launchers, ",")

	cells := []string{"cell"}
	for _, measure := range measures {
		cells = append(cells, measure+", "+brokers[0])
		for _, other := range brokers[1:] {
			cells = append(cells, other, "ratio")
		}
	}

	fmt.Println("|", strings.Join(cells, " | "), "|")
	fmt.Println("|---|" + strings.Repeat("--:|", len(cells)-1))
}

func printRow(name string, measures ...figures) {
	fmt.Printf("| %-22s |", name)
	for _, measure := range measures {
		fmt.Printf(" %9s |", format(median(measure[0])))
		for _, other := range measure[1:] {
			fmt.Printf(" %9s | %.2f |", format(median(other)), medianRatio(figures{measure[0], other}))
		}
	}
	fmt.Println()
}

// format shows at least three digits.
func format(x float64) string {
	switch {
	case x >= 100:
		return fmt.Sprintf("%.0f", x)
	case x >= 10:
		return fmt.Sprintf("%.1f", x)
	case x >= 1:
		return fmt.Sprintf("%.2f", x)
	}
	return fmt.Sprintf("%.3f", x)
}

// medianRatio divides the figures of each round, which were measured right after each other.
func medianRatio(f figures) float64 {
	var ratios []float64
	for round := range f[0] {
		ratios = append(ratios, f[0][round]/f[1][round])
	}
	return median(ratios)
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}
