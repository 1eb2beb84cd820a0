package server

import (
	"fmt"
	"math"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/security/quota"
	"github.com/klamm/klamm/internal/storage/disk"
)

// IPOverrides are limits on the number of connections by address.
type IPOverrides map[netip.Addr]int

// ParseIPOverrides reads max.connections.per.ip.overrides: host:count pairs separated by commas. A
// host is an IP address; an IPv6 address may be in brackets. Names are looked up with resolve, and refused
// if it is nil.
func ParseIPOverrides(value string, resolve func(host string) ([]string, error)) (IPOverrides, error) {
	o := IPOverrides{}
	for pair := range strings.SplitSeq(value, ",") {
		if pair = strings.TrimSpace(pair); pair == "" {
			continue
		}
		i := strings.LastIndexByte(pair, ':')
		if i < 1 {
			return nil, fmt.Errorf("%q is not host:count", pair)
		}
		n, err := strconv.ParseInt(strings.TrimSpace(pair[i+1:]), 10, 32)
		if err != nil || n < 0 {
			return nil, fmt.Errorf("%q: the count after the last colon is not a number from 0 to %d", pair, math.MaxInt32)
		}
		host := strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(pair[:i]), "["), "]")
		hosts := []string{host}
		if _, err := netip.ParseAddr(host); err != nil {
			if resolve == nil {
				return nil, fmt.Errorf("%q: %s is not an IP address", pair, host)
			}
			if hosts, err = resolve(host); err != nil {
				return nil, fmt.Errorf("%q: %w", pair, err)
			}
		}
		for _, h := range hosts {
			ip, err := netip.ParseAddr(h)
			if err != nil {
				return nil, fmt.Errorf("%q: %w", pair, err)
			}
			o[ip.Unmap().WithZone("")] = int(n)
		}
	}
	return o, nil
}

// candidate is what admission looks at in a connection.
type candidate struct {
	ip       netip.Addr // invalid when the peer has none
	internal bool       // it came in by a listener for brokers
	socket   bool       // it has a file descriptor
}

// verdict is what admission decides about a connection.
type verdict int8

const (
	admitted     verdict = iota
	refusedIP            // its address has too many
	crowded              // max.connections is reached: it waits until another one leaves
	noDescriptor         // the process has no file descriptor for it: the same
	tooFast              // max.connection.creation.rate is reached: it waits for some time
	tooOften             // its address has opened more than its quota allows: it is closed after some time
)

// admission counts connections and enforces their limits.
type admission struct {
	left        chan struct{}     // receives a value when a connection has left
	descriptors *disk.Descriptors // nil for as many as the system gives

	mu     sync.Mutex // guards what follows
	limits Limits
	total  int
	perIP  map[netip.Addr]int
	rate   bucket
	quotas quota.Usage // of connections, by address
}

func newAdmission(l Limits, d *disk.Descriptors) *admission {
	a := &admission{left: make(chan struct{}, 1), descriptors: d, perIP: map[netip.Addr]int{}}
	a.set(l)
	return a
}

func (a *admission) set(l Limits) {
	a.mu.Lock()
	a.limits = l
	a.rate.setRate(l.ConnectionCreationRate)
	a.mu.Unlock()
	a.tell()
}

func (a *admission) tell() {
	select {
	case a.left <- struct{}{}:
	default:
	}
}

// enter decides about a connection and counts it if it is admitted. For tooFast it returns how long to wait.
func (a *admission) enter(c candidate, now time.Time) (time.Duration, verdict) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if c.ip.IsValid() && !c.internal {
		limit, ok := a.limits.MaxConnectionsPerIPOverrides[c.ip]
		if !ok {
			if limit = a.limits.MaxConnectionsPerIP; limit == 0 {
				limit = math.MaxInt
			}
		}
		if a.perIP[c.ip] >= limit {
			return 0, refusedIP
		}
	}
	if a.limits.MaxConnections != 0 && a.total >= a.limits.MaxConnections {
		return 0, crowded
	}
	// Brokers are not held up (KIP-612). An address that opens too many connections takes nothing from the others.
	var account *quota.Account
	if c.ip.IsValid() && !c.internal && a.quotas.Limited() {
		account = a.quotas.Of(quota.Client{User: quota.Address(c.ip)}, now)
	}
	charge := func(n float64) time.Duration {
		if account == nil {
			return 0
		}
		return a.quotas.Charge(account, n, now)
	}
	if wait := charge(1); wait > 0 {
		charge(-1)
		return min(wait, longestHold), tooOften
	}
	if !c.internal && a.limits.ConnectionCreationRate > 0 {
		if wait := a.rate.take(now); wait > 0 {
			charge(-1)
			return wait, tooFast
		}
	}
	if c.socket && a.descriptors != nil && !a.descriptors.Connect(c.internal) {
		charge(-1)
		return 0, noDescriptor
	}
	a.total++
	if c.ip.IsValid() && !c.internal {
		a.perIP[c.ip]++
	}
	return 0, admitted
}

// limitRates replaces the quotas of connections by address.
func (a *admission) limitRates(l quota.Limits, w quota.Window) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.quotas.Set(l, w)
}

// leave takes a connection off the counts.
func (a *admission) leave(c candidate) {
	if c.socket && a.descriptors != nil {
		a.descriptors.Disconnect()
	}
	a.mu.Lock()
	a.total--
	if c.ip.IsValid() && !c.internal {
		if a.perIP[c.ip]--; a.perIP[c.ip] == 0 {
			delete(a.perIP, c.ip)
		}
	}
	a.mu.Unlock()
	a.tell()
}

// bucket is a token bucket that holds the tokens of one second.
type bucket struct {
	mu     sync.Mutex // guards what follows
	rate   int        // tokens a second
	tokens float64
	last   time.Time
}

func (b *bucket) setRate(rate int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rate = rate
	b.tokens = min(b.tokens, float64(rate))
}

// take takes a token, or returns how long it takes until there is one.
func (b *bucket) take(now time.Time) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.last.IsZero() {
		b.tokens = float64(b.rate)
	} else if d := now.Sub(b.last); d > 0 {
		b.tokens = min(b.tokens+d.Seconds()*float64(b.rate), float64(b.rate))
	}
	b.last = now
	if b.tokens >= 1 {
		b.tokens--
		return 0
	}
	return time.Duration((1-b.tokens)/float64(b.rate)*float64(time.Second)) + time.Microsecond
}

// allow takes a token and reports whether there was one.
func (b *bucket) allow(now time.Time) bool { return b.take(now) == 0 }
