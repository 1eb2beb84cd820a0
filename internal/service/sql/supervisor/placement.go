package supervisor

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/kafka/member"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/streams"
)

// warmTime is how long a standby must have had nothing to restore before it takes over a pool.
const warmTime = time.Second

// placer spreads the pools over the servers. Those are the members of one group, whose leader decides. The decision is only a
// wish that each server passes on to the groups of its pools, so two servers may disagree for a moment. It is safe for
// concurrent use.
type placer struct {
	mu sync.Mutex // guards what follows
	// loads counts the views of each pool that are not paused. announced is what it was at the last join.
	loads, announced map[string]int
	assigned         []string
}

// placerMetadata is what a server tells the leader.
type placerMetadata struct {
	Loads map[string]int `json:"loads"`
	// Assigned has the pools that it was given, and Running those that it runs.
	Assigned []string `json:"assigned"`
	Running  []string `json:"running"`
}

// setLoads reports whether there are any pools.
func (p *placer) setLoads(queries map[string]*catalog.Query) bool {
	loads := map[string]int{}
	for _, q := range queries {
		if q.Plan.View != nil && !q.Paused {
			loads[q.Group()]++
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	p.loads = loads
	return len(loads) > 0
}

// runPlacer takes part in the group of the servers until ctx ends.
func (s *Supervisor) runPlacer(ctx context.Context) {
	cl, err := s.o.Client.Connect(ctx)
	for pauses := backoff.New(minBackoff, maxBackoff); err != nil; cl, err = s.o.Client.Connect(ctx) {
		if !backoff.Sleep(ctx, pauses.Next()) {
			return
		}
	}
	defer cl.Close()

	group, hasWarned := engine.ServersGroup(s.engine.ServiceID), false
	member.Stay{
		Options:    member.Options{Group: group, ProtocolType: "klamm-sql", Protocol: "pools-1", Assign: assignPools},
		Metadata:   s.placerMetadata,
		HasChanged: s.placer.hasChanged,
		Assigned:   s.placer.setAssigned,
		Report: func(err error) {
			if err != nil && !hasWarned {
				s.o.Logger.Warn("cannot join the group of the SQL servers, so views stay on the servers that run them",
					"event", "sql_placement_failed", "group", group, "error", err)
			}
			hasWarned = err != nil
		},
	}.Run(ctx, cl.Client)
}

func (s *Supervisor) placerMetadata() []byte {
	var running []string
	for _, j := range s.snapshot() {
		if group := j.query.Group(); j.pool != nil && !slices.Contains(running, group) && isActive(j.pool.tasks()) {
			running = append(running, group)
		}
	}

	p := &s.placer
	p.mu.Lock()
	defer p.mu.Unlock()

	p.announced = p.loads
	text, _ := json.Marshal(placerMetadata{Loads: p.loads, Assigned: p.assigned, Running: running}) // plain data
	return text
}

func (p *placer) hasChanged() bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return !maps.Equal(p.loads, p.announced)
}

func (p *placer) setAssigned(assignment []byte) {
	var pools []string
	_ = json.Unmarshal(assignment, &pools) // otherwise it has none

	p.mu.Lock()
	defer p.mu.Unlock()

	p.assigned = pools
}

func (p *placer) isAssigned(group string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return slices.Contains(p.assigned, group)
}

// assignPools implements member.Options.Assign.
func assignPools(_ context.Context, members []member.Peer) (map[string][]byte, error) {
	all := make([]placerMetadata, len(members))
	loads, isAssigned := map[string]int{}, map[string]bool{}
	for i, peer := range members {
		_ = json.Unmarshal(peer.Metadata, &all[i]) // the name of the protocol vouches for the format
		for pool, load := range all[i].Loads {
			loads[pool] = max(loads[pool], load)
		}
		for _, pool := range all[i].Assigned {
			isAssigned[pool] = true
		}
	}

	// A pool that is on its way to a server counts for that one.
	owned := map[string][]string{}
	for i, peer := range members {
		unassigned := slices.DeleteFunc(all[i].Running, func(pool string) bool { return isAssigned[pool] })
		owned[peer.ID] = append(all[i].Assigned, unassigned...)
	}

	poolsOf := map[string][]string{}
	for pool, server := range spread(loads, owned) {
		poolsOf[server] = append(poolsOf[server], pool)
	}

	assignments := map[string][]byte{}
	for _, peer := range members {
		assignments[peer.ID], _ = json.Marshal(poolsOf[peer.ID]) // plain data
	}
	return assignments, nil
}

// placementOf returns the function with which a pool's application asks whether this server should run it.
func (s *Supervisor) placementOf(group string, tasks func() []streams.TaskStatus) func() materialize.Placement {
	var mu sync.Mutex // guards warmSince
	var warmSince time.Time

	return func() materialize.Placement {
		isAssigned, current := s.placer.isAssigned(group), tasks()

		mu.Lock()
		defer mu.Unlock()

		isWarm := slices.ContainsFunc(current, isWarmStandby)
		wasReady := !warmSince.IsZero() && time.Since(warmSince) >= warmTime

		switch {
		case !isAssigned:
			warmSince = time.Time{}
			return materialize.Elsewhere
		case wasReady || isActive(current): // it stays so while the task moves
			return materialize.Ready
		case !isWarm:
			warmSince = time.Time{}
		case warmSince.IsZero():
			warmSince = time.Now()
		}
		return materialize.Preparing
	}
}

func isWarmStandby(t streams.TaskStatus) bool { return t.State == "standby" && t.Restoring == 0 }

func isActive(tasks []streams.TaskStatus) bool {
	return slices.ContainsFunc(tasks, func(t streams.TaskStatus) bool { return t.State != "standby" })
}
