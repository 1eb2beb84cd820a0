package placement

import "testing"

// BenchmarkRebalance plans 300 brokers with 100,000 skewed partitions to the end, as the command line does. 30 of the brokers are
// new. Package balancer measures a round of the same cluster.
func BenchmarkRebalance(b *testing.B) {
	m := newModel(b, 1, 300, 3)
	m.addSkewed(100_000, 270)
	capacity := int64(2 * m.means()[diskBytes])
	for i := range m.brokers {
		m.brokers[i].Dirs[0].Capacity = capacity
	}

	for b.Loop() {
		New(m.brokers, m.parts).Rebalance(0.1)
	}
}
