package contest

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"
)

// AgainstHeader begins the table whose rows Against prints.
const AgainstHeader = "| workload | speed of this tree / the other's, median | least | most |\n|---|--:|--:|--:|"

// Against runs a row with the Go worker of this tree and of another checkout, and prints the ratio of their speeds. The two run at
// the same time, so that whatever else the machine does slows both alike.
func (c *Contest) Against(ctx context.Context, checkout string, row Row, passes int) error {
	other := filepath.Join(c.Dir, "other-worker")
	if err := buildWorker(checkout, c.workerPackage, other); err != nil {
		return err
	}

	var workers []*Worker
	for _, path := range []string{c.GoWorker, other} {
		w, err := c.StartWorker(ctx, path, c.Broker, c.Dir)
		if err != nil {
			return err
		}
		defer w.Close()
		workers = append(workers, w)
	}

	var ratios []float64
	for pass := range passes {
		costs := make([]Cost, len(workers))
		var running errgroup.Group
		for i, w := range workers {
			running.Go(func() (err error) {
				costs[i], err = w.pass(ctx, row, fmt.Sprintf("tree%d-%s-%d", i, row.Name, pass), nil)
				return err
			})
		}
		if err := running.Wait(); err != nil {
			return err
		}

		ratios = append(ratios, float64(row.Took(costs[1]))/float64(row.Took(costs[0])))
	}

	slices.Sort(ratios)
	fmt.Printf("| %s | %.2f | %.2f | %.2f |\n", row.Name, ratios[passes/2], ratios[0], ratios[passes-1])
	return nil
}
