package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/klamm/klamm/bench/internal/usage"
	"github.com/klamm/klamm/internal/foundation/backoff"
)

// The roles of nodes. The last one includes the others.
const (
	controller = "controller"
	voter      = "other voter"
	nonVoter   = "non-voter"
	anyNode    = "any"
)

// row is the mean cost of the idle nodes that have one role in a cluster.
type row struct {
	binary string
	size   int
	role   string
	cost
}

// cost is what an idle node takes.
type cost struct {
	cpu, wakeUps        float64 // microseconds and times, each second
	resident, anonymous float64 // MiB
}

// sample is what a node has used since its start.
type sample struct {
	at      time.Time
	ran     time.Duration
	wakeUps int64
}

// measureIdle leaves the clusters alone, and returns what their nodes cost meanwhile.
func measureIdle(ctx context.Context, clusters []*cluster) (rows []row, err error) {
	if !backoff.Sleep(ctx, *settle) {
		return nil, ctx.Err()
	}

	before := map[int]sample{}
	for _, c := range clusters {
		for _, node := range c.nodes {
			if before[node.Pid()], err = takeSample(node.Pid()); err != nil {
				return nil, err
			}
		}
	}
	if !backoff.Sleep(ctx, *idle) {
		return nil, ctx.Err()
	}

	for _, c := range clusters {
		costs := map[string][]cost{}
		for id, node := range c.nodes {
			used, err := costSince(node.Pid(), before[node.Pid()])
			if err != nil {
				return nil, fmt.Errorf("%s: node %d: %w", c, id, err)
			}

			role := c.formed.role(id)
			costs[role] = append(costs[role], used)
			if c.size > 1 {
				costs[anyNode] = append(costs[anyNode], used)
			}
		}

		for _, role := range []string{controller, voter, nonVoter, anyNode} {
			if len(costs[role]) > 0 {
				rows = append(rows, row{binary: c.binary, size: c.size, role: role, cost: mean(costs[role])})
			}
		}
	}
	return rows, nil
}

func takeSample(pid int) (sample, error) {
	ran, wakeUps, err := usage.Scheduling(pid)
	return sample{at: time.Now(), ran: ran, wakeUps: wakeUps}, err
}

func costSince(pid int, before sample) (cost, error) {
	now, err := takeSample(pid)
	if err != nil {
		return cost{}, err
	}

	resident, anonymous, err := usage.Memory(pid)
	seconds := now.at.Sub(before.at).Seconds()
	return cost{
		cpu:       float64((now.ran - before.ran).Microseconds()) / seconds,
		wakeUps:   float64(now.wakeUps-before.wakeUps) / seconds,
		resident:  float64(resident) / (1 << 20),
		anonymous: float64(anonymous) / (1 << 20),
	}, err
}

func (q quorum) role(id int32) string {
	switch {
	case id == q.leader:
		return controller
	case slices.Contains(q.voters, id):
		return voter
	}
	return nonVoter
}

func mean(costs []cost) (m cost) {
	n := float64(len(costs))
	for _, c := range costs {
		m.cpu += c.cpu / n
		m.wakeUps += c.wakeUps / n
		m.resident += c.resident / n
		m.anonymous += c.anonymous / n
	}
	return m
}

// printRows prints a table. It compares each row with the other binary if there is one, and otherwise with the first cluster.
func printRows(rows []row) {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight)
	defer table.Flush()

	fmt.Fprintln(table, "binary\tnodes\trole\tCPU-µs/s\twake-ups/s\tresident MiB\tanonymous MiB\tCPU ratio\tresident ratio\t")
	for i, r := range rows {
		fmt.Fprintf(table, "%s\t%d\t%s\t%.0f\t%.1f\t%.1f\t%.1f\t", r.binary, r.size, r.role, r.cpu, r.wakeUps, r.resident,
			r.anonymous)

		base := slices.IndexFunc(rows, func(o row) bool {
			return o.role == r.role && (*against == "" || o.binary == *against && o.size == r.size)
		})
		if base < 0 || base == i {
			fmt.Fprintln(table, "\t\t")
			continue
		}
		fmt.Fprintf(table, "%.2f\t%.2f\t\n", r.cpu/rows[base].cpu, r.resident/rows[base].resident)
	}
}
