//go:build linux

package main

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// diskSpeed returns how many MB a second some writers can append to a file each, with an fdatasync after every megabyte.
func diskSpeed(writers int) float64 {
	const batchSize, maxBatches = 1_000_000, 500
	batch := make([]byte, batchSize)
	for i := range batch {
		batch[i] = byte(i*7 + i>>8) // a virtual disk may skip zeros
	}
	var written atomic.Int64
	var all sync.WaitGroup
	began := time.Now()
	for range writers {
		f := scratchFile()
		defer f.Close() // after the measurement, because that frees its blocks
		all.Go(func() {
			for time.Since(began) < *duration/2 && written.Load() < maxBatches {
				must(f.Write(batch))
				must(0, unix.Fdatasync(int(f.Fd())))
				written.Add(1)
			}
		})
	}
	all.Wait()
	return float64(written.Load()) * batchSize / 1e6 / time.Since(began).Seconds()
}
