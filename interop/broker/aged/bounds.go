//go:build linux

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/klamm/klamm/interop/internal/rig"
)

const (
	kibibyte = 1 << 10
	mebibyte = 1 << 20

	// memoryCap is what a node may have resident at the full size, and baseMemory what it may have at any size.
	memoryCap  = 2048 * mebibyte
	baseMemory = 400 * mebibyte

	// growthFactor is how much larger the second cluster of a comparison is. Every job grows in proportion.
	growthFactor = 10
	// minCompared is the least size, in percent, whose tenth has enough topics for all offsets of a group. Below it, the
	// number of offsets would grow by more than growthFactor.
	minCompared = 50
	// growthTolerance is for what differs between two runs of one size, such as how many changes share a request. A cost that
	// grows with the square of the size exceeds it five times over.
	growthTolerance = 2
)

// fixedCost is what any step may take beside its job: logins, commands, the suite's own scrapes, and a checkpoint that is due.
var fixedCost = counts{read: 12 * mebibyte, written: 12 * mebibyte, requests: 1000}

// periodicCost returns what nodes may do by the clock in some time: heartbeats, fetches that time out, and the balancer's
// reports of each replica's load. So a slow machine raises a bound, and never fails one.
func periodicCost(s size, elapsed time.Duration) counts {
	bytes := 64*kibibyte + 50*s.replicas()
	return counts{read: bytes, written: bytes, requests: 100}.times(int64(elapsed/time.Second) + 1)
}

// checkBounds reports each count of a step that exceeds what its job allows.
func checkBounds(name string, used usage, job counts, s size) {
	checkAtMost(name, used, usage{
		counts: job.plus(fixedCost).plus(periodicCost(s, used.elapsed)),
		memory: baseMemory + s.of(memoryCap-baseMemory),
	})
}

// compareSizes runs the suite at a tenth of a size and at that size, and checks that no count grows faster than its job.
func compareSizes(ctx context.Context, o options, s size) error {
	small, err := operate(ctx, o, s/growthFactor)
	if err != nil {
		return err
	}

	large, err := operate(ctx, o, s)
	if err != nil {
		return err
	}

	for _, step := range steps {
		before, inSmall := small[step.name]
		after, inLarge := large[step.name]
		if !inSmall || !inLarge {
			continue
		}

		fmt.Printf("ok growth/%s read ×%.1f, wrote ×%.1f, requests ×%.1f, peak ×%.1f\n", step.name,
			ratio(after.read, before.read), ratio(after.written, before.written),
			ratio(after.requests, before.requests), ratio(after.memory, before.memory))

		checkAtMost("growth/"+step.name, after, usage{
			counts: before.times(growthFactor * growthTolerance).plus(periodicCost(s, after.elapsed)),
			memory: before.memory * growthFactor,
		})
	}

	return nil
}

// checkAtMost reports each count that exceeds its bound as a check of its own, so that a known failure hides no other.
func checkAtMost(name string, used, bound usage) {
	for _, c := range []struct {
		name        string
		used, bound int64
	}{
		{"read", used.read, bound.read},
		{"written", used.written, bound.written},
		{"requests", used.requests, bound.requests},
		{"memory", used.memory, bound.memory},
	} {
		if c.used > c.bound {
			rig.Report(name+"/"+c.name, fmt.Errorf("%d is %.1f times the bound of %d", c.used, ratio(c.used, c.bound), c.bound))
		}
	}
}

func ratio(a, b int64) float64 { return float64(a) / float64(b) }
