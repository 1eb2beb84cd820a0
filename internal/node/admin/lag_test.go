package admin

import (
	"context"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/lag"
)

func TestAScrapeCopiesOffsetsOnlyIfItShowsThem(t *testing.T) {
	for offsets, want := range map[int]int{seriesOnMetrics: 1, seriesOnMetrics + 1: 0} {
		copies := 0
		groups := &groupTable{
			offsets: func() int { return offsets },
			survey: func(context.Context) (*lag.Groups, error) {
				copies++
				return &lag.Groups{All: []lag.Group{{ID: "g"}}}, nil
			},
		}

		registry := prometheus.NewRegistry()
		registry.MustRegister(fewSeries{groups})

		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		if copies != want || len(families) != want {
			t.Errorf("%d offsets: %d copies and %d metrics, want %d of each", offsets, copies, len(families), want)
		}
	}
}
