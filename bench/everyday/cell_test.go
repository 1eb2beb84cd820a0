//go:build linux

package main

import (
	"slices"
	"strings"
	"testing"
)

func TestTheSweepAndEverySeededPairCanBeMeasured(t *testing.T) {
	all := pairs(1, 10_000)
	cells, err := parseCells(append(sweep(), all...))
	if err != nil || len(cells) != len(sweep())+len(all) {
		t.Fatalf("%d cells of %d single ones and %d pairs: %v", len(cells), len(sweep()), len(all), err)
	}

	if !slices.Equal(pairs(1, 12), all[:12]) || slices.Equal(pairs(2, 12), all[:12]) {
		t.Error("the seed does not decide the pairs")
	}
}

func TestACellThatCannotBeMeasuredIsRefusedWithARemedy(t *testing.T) {
	for name, want := range map[string]string{
		"lz5":              "choose everyday, sweep, pairs",
		"lz4+zstd":         "make two cells",
		"java+jobs":        "leave out java",
		"replay+compacted": "leave out compacted",
		"5MB+jobs":         "choose smaller ones",
	} {
		if _, err := parseCells([]string{name}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
}
