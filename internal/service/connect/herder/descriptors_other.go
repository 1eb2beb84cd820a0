//go:build !unix

package herder

import "math"

// descriptorLimit returns how many file descriptors the process may have. Only Unix has a low limit.
func descriptorLimit() int64 { return math.MaxInt32 }
