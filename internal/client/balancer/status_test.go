package balancer

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/balancing"
)

func TestTheMeanCountsOnlyNodesThatTakeReplicasAndLoadsThatAreKnown(t *testing.T) {
	status := NewStatus(balancing.Status{Nodes: []balancing.Node{
		{ID: 1, Replicas: 30, Bytes: 300},
		{ID: 2, Replicas: 30, Bytes: 100},
		{ID: 3, Stale: true},
		{ID: 4, Replicas: 99, Bytes: 999, Draining: true},
		{ID: 5, Replicas: 99, Bytes: 999, Down: true},
	}})

	for i, want := range []string{"[0.5,0.5,null]", "[0.5,-0.5,null]", "[-1,null,null]", "[null,null,null]", "[null,null,null]"} {
		d := status.Nodes[i].FromMean
		got, err := json.Marshal([]*float64{d.Replicas, d.Bytes, d.BytesIn})
		if err != nil || string(got) != want {
			t.Errorf("node %d: replicas, bytes and traffic are %s from the mean, want %s (%v)", i+1, got, want, err)
		}
	}
}

func TestTheSummaryNamesDrainsAndRebuilds(t *testing.T) {
	now := time.Unix(1e9, 0)
	moves := []balancing.Move{{Goal: "drain", Bytes: 3000, Copied: 1000}, {Bytes: 1000}}
	for want, status := range map[string]balancing.Status{
		"ready: nothing has to move": {State: balancing.Ready, Nodes: []balancing.Node{{ID: 1, Draining: true}}},
		"ready: t/0 is hot":          {State: balancing.Ready, Unmet: []balancing.Unmet{{Reason: "t/0 is hot"}}},
		"stalled: no room":           {State: balancing.Stalled, Reason: "no room", Moves: moves},

		"paused: it starts no moves, and lets 2 moves finish": {State: balancing.Off, Paused: true, Moves: moves},
		"moving: 2 partitions (drain) with 1.0 kB of 4.0 kB copied, draining node 1 (7 replicas left)": {
			State: balancing.Moving, Moves: moves, Nodes: []balancing.Node{{ID: 1, Draining: true, Replicas: 7}},
		},
		"ready: the replicas of node 2 will be rebuilt in 5 s": {
			State: balancing.Ready, Nodes: []balancing.Node{{ID: 2, Down: true, Replicas: 7,
				RebuildAt: now.Add(5 * time.Second)}},
		},
		"ready: 6 of 7 replicas of node 2 cannot be rebuilt, because there is no room; the rest will be rebuilt in 5 s": {
			State: balancing.Ready, Nodes: []balancing.Node{{
				ID: 2, Down: true, Replicas: 7, RebuildAt: now.Add(5 * time.Second), Stranded: 6, StrandedReason: "there is no room",
			}},
		},
		"moving: rebuilding the replicas of node 2 (7 left)": {
			State: balancing.Moving, Nodes: []balancing.Node{{ID: 2, Down: true, Replicas: 7, RebuildAt: now}},
		},
	} {
		if got := NewStatus(status).Summary(now); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
