package supervisor

import (
	"fmt"
	"maps"
	"slices"
	"testing"
)

func TestSpreadEvensOutLoadsWithFewMoves(t *testing.T) {
	twelve := map[string]int{}
	for i := range 12 {
		twelve[fmt.Sprint(i)] = 1
	}
	all := slices.Sorted(maps.Keys(twelve))

	for name, c := range map[string]struct {
		loads map[string]int
		owned map[string][]string
		want  map[string]int
		moves int
	}{
		"a server joins":  {twelve, map[string][]string{"a": all, "b": nil}, map[string]int{"a": 6, "b": 6}, 6},
		"a server leaves": {twelve, map[string][]string{"a": all[:4], "b": all[4:8]}, map[string]int{"a": 6, "b": 6}, 0},
		"nearly even":     {twelve, map[string][]string{"a": all[:6], "b": all[6:11]}, map[string]int{"a": 6, "b": 6}, 0},
		"one large pool": {
			map[string]int{"large": 10, "x": 1, "y": 2},
			map[string][]string{"a": {"large", "x", "dropped"}, "b": {"y"}},
			map[string]int{"a": 10, "b": 3},
			1,
		},
		"no gain": {map[string]int{"x": 5}, map[string][]string{"a": nil, "b": {"x"}}, map[string]int{"b": 5}, 0},
	} {
		serverOf := spread(c.loads, c.owned)

		got, moves := map[string]int{}, 0
		for pool, server := range serverOf {
			got[server] += c.loads[pool]
			for before, pools := range c.owned {
				if before != server && slices.Contains(pools, pool) {
					moves++
				}
			}
		}

		if !maps.Equal(got, c.want) || moves != c.moves {
			t.Errorf("%s: the loads are %v after %d moves, want %v after %d", name, got, moves, c.want, c.moves)
		}
	}
}
