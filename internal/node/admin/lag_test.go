package admin

import (
	"context"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/group"
)

// countingGroups has one group, and counts how often its offsets are copied.
type countingGroups struct{ offsets, copies int }

func (g *countingGroups) ConsumerOffsets() int { return g.offsets }

func (g *countingGroups) Summaries(context.Context) []group.Summary {
	g.copies++
	return []group.Summary{{ID: "g"}}
}

func TestAScrapeCopiesOffsetsOnlyIfItShowsThem(t *testing.T) {
	for offsets, want := range map[int]int{seriesOnMetrics: 1, seriesOnMetrics + 1: 0} {
		groups := &countingGroups{offsets: offsets}
		registry := prometheus.NewRegistry()
		registry.MustRegister(fewSeries{&groupTable{lag: newGroupLag(groups, nil)}})

		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		if groups.copies != want || len(families) != want {
			t.Errorf("%d offsets: %d copies and %d metrics, want %d of each", offsets, groups.copies, len(families), want)
		}
	}
}
