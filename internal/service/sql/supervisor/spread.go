package supervisor

import (
	"cmp"
	"maps"
	"slices"
)

// spread returns the server that should run each pool. loads has the load of each pool, and owned the pools that each server has
// at the moment. A pool that moves has to restore its state, so it only does if that brings two servers' loads closer together.
func spread(loads map[string]int, owned map[string][]string) (serverOf map[string]string) {
	servers := slices.Sorted(maps.Keys(owned))
	pools := slices.SortedFunc(maps.Keys(loads), func(a, b string) int { return cmp.Or(loads[b]-loads[a], cmp.Compare(a, b)) })

	serverOf = map[string]string{}
	total := map[string]int{}
	assign := func(pool, server string) {
		total[serverOf[pool]] -= loads[pool]
		serverOf[pool] = server
		total[server] += loads[pool]
	}
	idlest := func() string { return slices.MinFunc(servers, func(a, b string) int { return total[a] - total[b] }) }

	for _, server := range servers {
		for _, pool := range owned[server] {
			if loads[pool] > 0 && serverOf[pool] == "" {
				assign(pool, server)
			}
		}
	}
	for _, pool := range pools {
		if serverOf[pool] == "" {
			assign(pool, idlest())
		}
	}

	// Each move lowers the sum of the squares of the loads, so this ends.
	for {
		target, best, bestGain := idlest(), "", 0
		for _, pool := range pools {
			if gain := loads[pool] * (total[serverOf[pool]] - total[target] - loads[pool]); gain > bestGain {
				best, bestGain = pool, gain
			}
		}

		if best == "" {
			return serverOf
		}
		assign(best, target)
	}
}
