package quota

import (
	"strings"
	"time"
)

// Usage is what clients have used lately of one kind of quota. Times may be from any clock that does not jump. The zero value
// has no quotas. Its methods must not run concurrently.
type Usage struct {
	limits   Limits
	window   Window
	started  time.Time // times are relative to it
	accounts map[sharer]*Account
	room     int           // how many accounts there may be until idle ones are removed
	swept    time.Duration // when that was done last
}

// Account is what the clients that share a quota have used.
type Account struct {
	of     sharer
	limit  float64
	rate   rate
	tokens float64 // for Spend
	filled bool    // tokens has a value
	last   time.Duration
}

const (
	// fewAccounts is how many accounts are kept without a look at whether they are in use.
	fewAccounts = 1000
	// mostAccounts limits the memory that clients can take by sending ever new ids. Those that come late share an account.
	mostAccounts = 50_000
)

// Set replaces the quotas. What clients have used stays.
func (u *Usage) Set(l Limits, w Window) {
	if w != u.window {
		u.accounts = nil // their samples have another length
	}
	u.limits, u.window = l, w
	if l.Empty() {
		u.accounts = nil
	}
}

// Limited reports whether anybody has a quota.
func (u *Usage) Limited() bool { return !u.limits.Empty() }

// Of returns the account that a client uses, or nil if it has no quota. It copies the names if it keeps them.
func (u *Usage) Of(c Client, now time.Time) *Account {
	limit, by, ok := u.limits.of(c)
	if !ok {
		return nil
	}
	a := u.accounts[by]
	if a == nil {
		a = u.open(by, now)
	}
	a.limit = limit
	return a
}

// open returns a new account, or the common one if there are too many.
func (u *Usage) open(by sharer, now time.Time) *Account {
	if u.accounts == nil {
		u.accounts, u.room = map[sharer]*Account{}, fewAccounts
	}
	if u.started.IsZero() {
		u.started = now
	}
	at := now.Sub(u.started)
	if len(u.accounts) >= u.room && at-u.swept >= u.window.Size {
		for key, a := range u.accounts {
			if a.idle(u.window, at) {
				delete(u.accounts, key)
			}
		}
		u.room, u.swept = min(max(fewAccounts, 2*len(u.accounts)), mostAccounts), at
	}
	if len(u.accounts) >= mostAccounts {
		by.Client = Client{}
		if a := u.accounts[by]; a != nil {
			return a
		}
	}
	by.User, by.ID = strings.Clone(by.User), strings.Clone(by.ID)
	a := &Account{of: by, last: at}
	u.accounts[by] = a
	return a
}

// idle reports whether a new account would be the same.
func (a *Account) idle(w Window, at time.Duration) bool {
	since := at - a.last
	return since >= w.span() && (!a.filled || a.tokens+a.limit*since.Seconds() >= a.limit*w.span().Seconds())
}

// Charge adds n to what an account has used, and returns how long the client has to wait until its rate is back within the quota.
func (u *Usage) Charge(a *Account, n float64, now time.Time) time.Duration {
	at := now.Sub(u.started)
	a.last = at
	s := a.rate.current(u.window, at)
	s.sum += n
	wait := a.rate.excess(u.window, a.limit, at)
	if wait > 0 {
		s.waits += wait
		s.waited++
	}
	return wait
}

// Owes returns how long a client has to wait before it may use any more.
func (u *Usage) Owes(a *Account, now time.Time) time.Duration {
	return a.rate.excess(u.window, a.limit, now.Sub(u.started))
}

// Most returns how much a client can use at once, if it has used nothing lately, without having to wait.
func (u *Usage) Most(a *Account) float64 {
	return a.limit * (u.window.span() - u.window.Size).Seconds()
}

// Spend takes n tokens of a bucket that the quota fills, and that holds what comes in during the window. As long as there are any,
// a client may take more than there are (KIP-599). If there are none, a strict client gets ok=false, and nothing is taken. Others
// are served, and have to wait afterwards.
func (u *Usage) Spend(a *Account, n float64, strict bool, now time.Time) (wait time.Duration, ok bool) {
	at := now.Sub(u.started)
	full := a.limit * u.window.span().Seconds()
	if !a.filled {
		a.tokens, a.filled = full, true
	}
	a.tokens = min(full, a.tokens+a.limit*(at-a.last).Seconds())
	a.last = at
	if strict && a.tokens < 0 {
		return rounded(-a.tokens / a.limit), false
	}
	if a.tokens -= n; strict || a.tokens >= 0 {
		return 0, true
	}
	return rounded(-a.tokens / a.limit), true
}

// Used describes an account for metrics.
type Used struct {
	Client
	// Rate is what was used per second.
	Rate float64
	// Throttled is how long clients had to wait, on average over the requests after which they had to.
	Throttled time.Duration
}

// Used returns the accounts that were used lately.
func (u *Usage) Used(now time.Time) (list []Used) {
	at := now.Sub(u.started)
	for _, a := range u.accounts {
		sum, over := a.rate.total(u.window, at)
		if at-a.last >= u.window.span() {
			continue
		}
		one := Used{Client: a.of.Client, Rate: sum.sum / over.Seconds()}
		if sum.waited > 0 {
			one.Throttled = sum.waits / time.Duration(sum.waited)
		}
		list = append(list, one)
	}
	return list
}
