package intake

import (
	"math/bits"
	"sync/atomic"
)

// Counter is like a connect.Tally with one key, but is safe for concurrent use. The zero value is ready to use.
type Counter struct{ count atomic.Uint64 }

// Add adds n. A warning is due the first time, and whenever the count has reached another power of two.
func (c *Counter) Add(n int) (count uint64, warn bool) {
	count = c.count.Add(uint64(n))
	return count, bits.Len64(count) > bits.Len64(count-uint64(n))
}
