package scheduler

import (
	"sync"
	"sync/atomic"

	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// maxMemory limits the contents of records in all topics together, and budgetShare divides a smaller budget.
	maxMemory   = 256 << 20
	budgetShare = 3
	// entryBytes is the size of an entry.
	entryBytes = 16
	// concurrentScans limits the topics that decompress records at the same time.
	concurrentScans = 2
)

// memory is what all sessions of a scheduler share of the services' budget. A session that gets none drops the contents
// of its records, and reads them again later. It is safe for concurrent use.
type memory struct {
	pool   *budget.Pool // may be nil
	limit  int64
	topics atomic.Int64
	scans  chan struct{} // holds a value for each scan
	// replays holds a value for each session that reads the schedules before its checkpoint.
	replays chan struct{}

	mu   sync.Mutex // guards used
	used int64
}

func newMemory(pool *budget.Pool) *memory {
	m := &memory{pool: pool, limit: maxMemory, scans: make(chan struct{}, concurrentScans)}
	m.replays = make(chan struct{}, concurrentScans)
	if pool != nil {
		m.limit = min(m.limit, pool.Limit()/budgetShare)
	}

	return m
}

// maxEntries lowers a limit on entries to what the budget allows.
func (m *memory) maxEntries(configured int64) int64 {
	if m.pool == nil {
		return configured
	}

	return min(configured, m.pool.Limit()/budgetShare/entryBytes)
}

// perTopic returns one topic's equal part of an amount.
func (m *memory) perTopic(amount int64) int64 { return amount / max(m.topics.Load(), 1) }

// claim is the memory of one session.
type claim struct {
	memory  *memory
	account *budget.Account
	held    int64
}

func (m *memory) open() *claim { return &claim{memory: m, account: m.pool.Open()} }

// resize makes the claim cover some bytes, unless all claims together would grow beyond a limit. The only claim may
// pass it, so that no record is too large.
func (c *claim) resize(bytes, limit int64) bool {
	m := c.memory
	m.mu.Lock()
	defer m.mu.Unlock()

	growth := bytes - c.held
	if growth > 0 && m.used+growth > limit && m.used > c.held {
		return false
	}
	if c.account.Charge("delayed records", growth) != nil {
		return false
	}

	c.account.Release(-growth)
	m.used += growth
	c.held = bytes
	return true
}

func (c *claim) close() {
	c.resize(0, 0)
	c.account.Close()
}

// claimMemory makes the claim cover the ready records and the loads, and reports whether there was room.
func (s *session) claimMemory() bool {
	now := s.now().UnixMilli()
	limit := s.memory.limit / 2 // the rest is for topics with records that are due

	var contents, responses int
	if s.scheduling.bytes > 0 {
		contents = 2 * s.scheduling.bytes // a copy and a job
		responses = loaderBytes
		limit = s.memory.limit
	}

	for _, p := range s.partitions {
		contents += p.readyBytes
		if p.load != nil {
			contents += p.load.bytes
			responses = loaderBytes
		}
		if first, pending := p.first(); pending && first.due() <= now {
			limit = s.memory.limit
		}
	}

	return s.claim.resize(int64(copies*contents+responses), limit)
}

// claimOrEvict drops the contents of the ready records if there is no room for them.
func (s *session) claimOrEvict() {
	if s.claimMemory() {
		return
	}

	for _, p := range s.partitions {
		p.evict()
	}
	s.claimMemory() // only the loads are left, which it has covered before
}

// awaitMemory delays the next loads. Records that cannot leave before one of those give up their memory, or sessions
// could wait for each other forever.
func (s *session) awaitMemory() {
	for _, p := range s.partitions {
		if p.deliverAt() == never {
			p.evict()
		}
	}

	s.claimOrEvict()
	s.nextLoads = s.now().Add(memoryPause).UnixMilli()
}
