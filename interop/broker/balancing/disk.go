//go:build unix

package main

import (
	"context"
	"os"
	"path/filepath"
	"time"
)

// probeDisk notes in probe how long the nodes' common disk takes to store one record, until ctx ends. No broker can be faster,
// so this is the machine's part of the producers' latency.
func probeDisk(ctx context.Context, dir string, probe *load) error {
	f, err := os.Create(filepath.Join(dir, "probe"))
	if err != nil {
		return err
	}
	defer f.Close()

	record := make([]byte, recordBytes)
	for due := time.Now(); pause(ctx, time.Until(due)) == nil; due = due.Add(time.Second / recordsPerSecond) {
		if _, err := f.WriteAt(record, 0); err != nil {
			return err
		}
		if err := f.Sync(); err != nil {
			return err
		}

		probe.mu.Lock()
		probe.latencies = append(probe.latencies, time.Since(due))
		probe.mu.Unlock()
	}
	return nil
}
