//go:build !linux

package admin

import "time"

// diskBytes is only known on Linux.
func diskBytes() (read, written int64, ok bool) { return 0, 0, false }

// processorTime is only known on Linux.
func processorTime() (used time.Duration, ok bool) { return 0, false }
