package restproxy

import (
	"net/http"
	"sync"
)

// quota limits how many of something a server has, and how many each user has. It is safe for concurrent use.
type quota struct {
	what           string
	limit, perUser int

	mu      sync.Mutex // guards what follows
	total   int
	byOwner map[string]int
}

func newQuota(what string, limit, perUser int) *quota {
	return &quota{what: what, limit: limit, perUser: perUser, byOwner: map[string]int{}}
}

// take counts one more for an owner, who is "" without logins. After success, the caller must call release.
func (q *quota) take(owner string) error {
	q.mu.Lock()
	defer q.mu.Unlock()

	if owner != "" && q.byOwner[owner] >= q.perUser {
		return refuse(http.StatusTooManyRequests, "a user may have %d %s on a server; close one first", q.perUser, q.what)
	}
	if q.total >= q.limit {
		return refuse(http.StatusTooManyRequests, "a server may have %d %s; close one, or use another server", q.limit, q.what)
	}

	q.total++
	q.byOwner[owner]++
	return nil
}

func (q *quota) release(owner string) {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.total--
	q.byOwner[owner]--
	if q.byOwner[owner] == 0 {
		delete(q.byOwner, owner)
	}
}

func (q *quota) used() float64 {
	q.mu.Lock()
	defer q.mu.Unlock()

	return float64(q.total)
}
