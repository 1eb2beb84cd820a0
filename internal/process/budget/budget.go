// Package budget bounds the memory that requests take in all services of a process together. Work charges an Account before it
// allocates, and waits or is refused if the Pool has no room, so that no request can end the process.
package budget

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"
)

const (
	// processShare divides Go's memory limit. The rest is for garbage, caches and the broker.
	processShare = 3
	// defaultBytes is the budget of a process that does not know its memory limit.
	defaultBytes = 2 << 30

	// smallRequestBytes is the most that a request may hold and still use the reserve.
	smallRequestBytes = 1 << 20
	// reserveShare divides the budget. The reserve keeps small requests working while large ones have taken all the rest.
	reserveShare = 8
	// idleShare divides a limit, and gives what other work may hold on a server that counts as idle.
	idleShare = 8
)

// Pool is the memory that the accounts of a process share. A nil Pool has no limit. It is safe for concurrent use.
type Pool struct {
	limit int64
	used  atomic.Int64

	refusals atomic.Int64
	admitted *semaphore.Weighted
	// starting has the callers of AwaitStart, and continuing the callers of Await.
	starting, continuing *line
	leases               [purposes]leases
}

// New returns a Pool of limit bytes.
func New(limit int64) *Pool {
	return &Pool{limit: limit, admitted: semaphore.NewWeighted(limit / admittedShare), starting: newLine(), continuing: newLine()}
}

// ForProcess returns a Pool with a third of Go's memory limit, or with 2 GiB if no limit is set.
func ForProcess() *Pool {
	limit := debug.SetMemoryLimit(-1) // -1 only asks
	if limit == math.MaxInt64 {
		return New(defaultBytes)
	}

	return New(limit / processShare)
}

// Limit returns the size of the pool in bytes.
func (p *Pool) Limit() int64 { return p.limit }

// Used returns the bytes that all accounts hold.
func (p *Pool) Used() int64 { return p.used.Load() }

// Refusals returns how many charges the pool has refused.
func (p *Pool) Refusals() int64 { return p.refusals.Load() }

// Open returns an empty Account. The caller must close it.
func (p *Pool) Open() *Account {
	if p == nil {
		return nil
	}

	return &Account{pool: p, family: new(atomic.Int64)}
}

// limitFor returns how far a request of total bytes may fill the pool.
func (p *Pool) limitFor(total int64) int64 {
	if total > smallRequestBytes {
		return p.limit - p.limit/reserveShare
	}

	return p.limit
}

// take reserves n bytes for a request that then holds total bytes, if spare bytes stay free.
func (p *Pool) take(what string, n, total, spare int64) error {
	limit := p.limitFor(total)
	for {
		used := p.used.Load()
		if n > limit-used-spare {
			others := used - (total - n)
			return &ExceededError{What: what, Needed: total, Limit: p.limit, Temporary: total <= limit && IsContended(others, p.limit)}
		}

		if p.used.CompareAndSwap(used, used+n) {
			return nil
		}
	}
}

// IsContended reports whether other work holds enough of a limit that a refusal is its fault, and a retry may succeed.
//
// Most requests are charged bit by bit, so one that can never fit is refused just before it has the whole limit to itself: idle
// sessions, caches and small requests always hold a little. Its client would otherwise retry for ever.
func IsContended(heldByOthers, limit int64) bool { return heldByOthers > limit/idleShare }

// Account is the memory of one request, session or query. A nil Account has no limit. It is safe for concurrent use.
type Account struct {
	pool *Pool
	// family is the bytes in the account that Open has returned, and in all that descend from it by Child.
	family *atomic.Int64

	mu     sync.Mutex // guards what follows
	held   int64
	closed bool
}

// Charge adds n bytes to the account. If the pool has no room, it adds nothing and returns an *ExceededError. what names the
// memory in that error, as in "the schema".
func (a *Account) Charge(what string, n int64) error {
	err := a.charge(what, n, 0)
	if err != nil {
		a.pool.refusals.Add(1)
	}

	return err
}

func (a *Account) charge(what string, n, spare int64) error {
	if a == nil || n <= 0 {
		return nil
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	// Work that is ending after its request must not leave memory charged forever.
	if a.closed {
		return nil
	}

	family := a.family.Load()
	if err := a.pool.take(what, n, family+min(n, math.MaxInt64-family), spare); err != nil {
		return err
	}

	a.held += n
	a.family.Add(n)
	return nil
}

// Release returns n bytes to the pool, or all that the account holds if that is less.
func (a *Account) Release(n int64) {
	if a == nil || n <= 0 {
		return
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	a.release(min(n, a.held))
}

func (a *Account) release(n int64) {
	a.held -= n
	a.family.Add(-n)
	a.pool.used.Add(-n)
}

// Child returns an empty account for a part of the same request that ends before or after it. The caller must close it.
func (a *Account) Child() *Account {
	if a == nil {
		return nil
	}

	return &Account{pool: a.pool, family: a.family}
}

// Pool returns the pool of the account, from which work with another lifetime opens its own.
func (a *Account) Pool() *Pool {
	if a == nil {
		return nil
	}

	return a.pool
}

// Close returns all that the account holds to the pool. Later charges do nothing.
func (a *Account) Close() {
	if a == nil {
		return
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	a.release(a.held)
	a.closed = true
}

type accountKey struct{}

// NewContext returns a context that carries an account.
func NewContext(ctx context.Context, a *Account) context.Context {
	return context.WithValue(ctx, accountKey{}, a)
}

// FromContext returns the account of a context, or nil if it has none. Each HTTP request to a service has one.
func FromContext(ctx context.Context) *Account {
	a, _ := ctx.Value(accountKey{}).(*Account)
	return a
}

// Scope returns a context with a Child of ctx's account. The caller must close that.
func Scope(ctx context.Context) (context.Context, *Account) {
	a := FromContext(ctx).Child()
	return NewContext(ctx, a), a
}

// ExceededError says that a Pool has no room for a charge.
type ExceededError struct {
	// What names the memory that was refused.
	What string
	// Needed is the bytes that the request would have held.
	Needed int64
	// Limit is the size of the pool in bytes.
	Limit int64
	// Temporary reports that the charge would fit if other requests ended.
	Temporary bool
}

// IsTemporary reports whether err is a refusal of a charge that would fit if other requests ended.
func IsTemporary(err error) bool {
	refusal, ok := errors.AsType[*ExceededError](err)
	return ok && refusal.Temporary
}

// HTTPStatus returns 429 if a retry may succeed, and otherwise 413.
func (e *ExceededError) HTTPStatus() int {
	if e.Temporary {
		return http.StatusTooManyRequests
	}
	return http.StatusRequestEntityTooLarge
}

// Error names the limit and a remedy.
func (e *ExceededError) Error() string {
	if e.Temporary {
		return fmt.Sprintf("no memory for %s: other requests are using the server's memory limit of %d MiB for requests; "+
			"try again later",
			e.What, e.Limit>>20)
	}

	return fmt.Sprintf("no memory for %s: the request needs %d MiB, which is too much of the server's memory limit "+
		"of %d MiB for requests; "+
		"make the request smaller, or give the server more memory", e.What, e.Needed>>20, e.Limit>>20)
}
