package budget

import "sync"

// Purpose is what a Lease is for. Each has its own part of the pool, so that none can starve another.
type Purpose int

const (
	// ReadAhead is decompressed batches that a reader keeps only so that it need not decompress them again.
	ReadAhead Purpose = iota
	// SinkBatches is decompressed batches that are too large for the share of their sink.
	SinkBatches
	// TableRows is the rows that the sinks of Iceberg tables have not written yet, and the indexes of their keys.
	TableRows
	// TableMerges is the buffers with which those sinks merge files.
	TableMerges

	purposes
)

// leaseShare divides the budget, and gives the part of each Purpose.
const leaseShare = 6

// leases is what the leases of one Purpose hold together.
type leases struct {
	mu   sync.Mutex // guards used, and the leases
	used int64
}

// Lease is an account for work that may keep its memory for long, such as while its destination is down. Leases get only a part
// of the pool, because requests would wait for them. A nil Lease has no limit. It is safe for concurrent use.
type Lease struct {
	all     *leases
	account *Account
	held    int64
	closed  bool
}

// Lease returns an empty Lease. The caller must close it.
func (p *Pool) Lease(purpose Purpose) *Lease {
	if p == nil {
		return nil
	}

	return &Lease{all: &p.leases[purpose], account: p.Open()}
}

// TryTake charges n bytes if there is room. The only charge of a Purpose may exceed its part, so that no batch is too large.
func (l *Lease) TryTake(n int64) bool {
	if l == nil {
		return true
	}

	l.all.mu.Lock()
	defer l.all.mu.Unlock()

	isFull := l.all.used > 0 && l.all.used+n > l.account.pool.limit/leaseShare
	if l.closed || isFull || !l.account.TryCharge(n) {
		return false
	}

	l.held += n
	l.all.used += n
	return true
}

// Release returns n bytes, or all that the lease holds if that is less.
func (l *Lease) Release(n int64) {
	if l == nil || n == 0 {
		return
	}

	l.all.mu.Lock()
	defer l.all.mu.Unlock()

	l.release(min(n, l.held))
}

// Close returns all that the lease holds. Later charges fail.
func (l *Lease) Close() {
	if l == nil {
		return
	}

	l.all.mu.Lock()
	defer l.all.mu.Unlock()

	l.release(l.held)
	l.closed = true
}

func (l *Lease) release(n int64) {
	l.held -= n
	l.all.used -= n
	l.account.Release(n)
}
