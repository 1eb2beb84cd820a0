//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

func (c *cluster) partitionDir(id int, t *topic) string {
	return filepath.Join(c.DataDir(id), t.name+"-0")
}

// partitionFiles returns the sorted paths of a replica's files with an extension. It returns none if the node lacks
// the replica.
func (c *cluster) partitionFiles(id int, t *topic, extension string) (paths []string) {
	dir := c.partitionDir(id, t)
	entries, _ := os.ReadDir(dir) // callers notice what is missing

	for _, entry := range entries {
		if strings.HasSuffix(entry.Name(), extension) {
			paths = append(paths, filepath.Join(dir, entry.Name()))
		}
	}

	return paths
}

// removeCacheFiles removes the indexes, summaries and files of idle producers of the model's topics from a node.
func (c *cluster) removeCacheFiles(id int, m *model) error {
	for _, t := range m.all {
		for _, path := range c.partitionFiles(id, t, "") {
			if extension := filepath.Ext(path); extension == ".log" || extension == ".start" {
				continue
			}
			if err := os.Remove(path); err != nil {
				return err
			}
		}
	}

	return nil
}

// countSegments returns how many segments of the model's topics all nodes have. That can be more than were planted, because a
// node may seal a segment to get a summary.
func (c *cluster) countSegments(m *model) (count int64) {
	for _, id := range c.IDs() {
		for _, t := range m.all {
			count += int64(len(c.partitionFiles(id, t, ".log")))
		}
	}

	return count
}

// checkSummarized returns an error unless each sealed segment of the model's topics has its summary.
func (c *cluster) checkSummarized(m *model) error {
	for _, id := range c.IDs() {
		for _, t := range m.all {
			sealed := len(c.partitionFiles(id, t, ".log")) - 1
			if summaries := len(c.partitionFiles(id, t, ".summary")); summaries < sealed {
				return fmt.Errorf("node %d has %d summaries for the %d sealed segments of %s", id, summaries, sealed, t.name)
			}
		}
	}

	return nil
}
