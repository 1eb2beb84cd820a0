package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/backups"
)

// storeProperties returns the lines by which all nodes share a directory as their store, if points are measured.
func (c *cluster) storeProperties() ([]string, error) {
	if *pointCount == 0 {
		return nil, nil
	}

	root := filepath.Join(c.dir, "store")
	lines := []string{"remote.log.storage.system.enable=true", "rsm.config.storage.root=" + root, "klamm.backup.scope=all"}
	return lines, os.MkdirAll(root, 0o755)
}

// takePoints takes restore points, and prints for how long the brokers have held their high watermarks.
func (c *cluster) takePoints(ctx context.Context, _ *kgo.Client) error {
	config, err := client.NewConfig(map[string]string{"bootstrap.servers": c.clientAddress(1)}, nil)
	if err != nil {
		return err
	}
	cl, err := config.Connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()

	var holds []time.Duration
	for range *pointCount {
		point, err := backups.Create(ctx, cl, backups.CreateOptions{})
		if err != nil {
			return err
		}
		if !point.Complete {
			return point.Incompleteness()
		}
		holds = append(holds, time.Duration(point.HoldSeconds*float64(time.Second)))
	}

	slices.Sort(holds)
	fmt.Printf("%s: the longest hold of a point: median %s, at most %s\n", c, holds[len(holds)/2], holds[len(holds)-1])
	return nil
}
