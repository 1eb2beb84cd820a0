package replica

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Limits are what can change about replication while a broker runs.
type Limits struct {
	// Fetchers is num.replica.fetchers, and counts for each leader, log directory and durability class.
	Fetchers int
	// LeaderRate and FollowerRate are leader.replication.throttled.rate and follower.replication.throttled.rate, in
	// bytes per second. They apply to the replicas that a topic names for it, as long as these are not in sync.
	LeaderRate, FollowerRate int64
	// MoveRate is replica.alter.log.dirs.io.max.bytes.per.second.
	MoveRate int64
}

// LimitsFrom reads the limits from the broker's current configuration.
func LimitsFrom(get func(key string) string) Limits {
	number := func(key string, or int64) int64 {
		if n, err := strconv.ParseInt(get(key), 10, 64); err == nil {
			return n
		}
		return or
	}
	return Limits{
		Fetchers:     int(number("num.replica.fetchers", 1)),
		LeaderRate:   number("leader.replication.throttled.rate", math.MaxInt64),
		FollowerRate: number("follower.replication.throttled.rate", math.MaxInt64),
		MoveRate:     number("replica.alter.log.dirs.io.max.bytes.per.second", math.MaxInt64),
	}
}

// Limits returns the limits in force.
func (s *Set) Limits() Limits {
	r := s.replicator
	return Limits{int(r.fetchersEach.Load()), s.leading.rate.Load(), s.following.rate.Load(), s.moving.rate.Load()}
}

// limit applies new limits.
func (s *Set) limit(l Limits) {
	s.leading.rate.Store(l.LeaderRate)
	s.following.rate.Store(l.FollowerRate)
	s.moving.rate.Store(l.MoveRate)
	if n := int32(max(l.Fetchers, 1)); s.replicator.fetchersEach.Swap(n) != n {
		s.replicator.assign(s.unsorted()...)
	}
}

// How far a throttled transfer may be ahead of its rate.
const (
	// writeBurst is short, because what is written at once delays the fsyncs that producers wait for.
	writeBurst = 20 * time.Millisecond
	// sendBurst outlasts a fetch's wait, because a leader looks at a throttled partition again only after that.
	sendBurst = time.Second
)

// throttle keeps a transfer at a rate on average.
type throttle struct {
	rate atomic.Int64 // bytes per second

	mu   sync.Mutex // guards the fields below
	debt float64    // bytes that were transferred too early
	at   time.Time  // as of then
}

// add notes that n bytes were transferred.
func (t *throttle) add(n int, now time.Time) {
	if t.rate.Load() == math.MaxInt64 {
		return
	}
	t.mu.Lock()
	t.pay(now)
	t.debt += float64(n)
	t.mu.Unlock()
}

// wait returns how long to wait before the next transfer, 0 for not at all.
func (t *throttle) wait(now time.Time, burst time.Duration) time.Duration {
	rate := t.rate.Load()
	if rate == math.MaxInt64 {
		return 0
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pay(now)
	early := t.debt/float64(max(rate, 1)) - burst.Seconds()
	if early <= 0 {
		return 0
	}
	return time.Duration(min(early, 1)*float64(time.Second)) + time.Millisecond
}

// portion returns how many bytes to ask for at once.
func (t *throttle) portion() int {
	const least, most = 64 << 10, math.MaxInt32
	return int(min(max(float64(t.rate.Load())*writeBurst.Seconds(), least), most))
}

// pay reduces the debt by what the rate has allowed since the last call. mu is held.
func (t *throttle) pay(now time.Time) {
	if passed := now.Sub(t.at); passed > 0 {
		t.debt = max(0, t.debt-passed.Seconds()*float64(t.rate.Load()))
		t.at = now
	}
}

// throttled are the directions in which a replica is throttled.
type throttled struct {
	leader, follower atomic.Bool
	balanced         atomic.Pointer[metadata.Placement] // set while the balancer adds replicas
}

// place notes whether the balancer is adding replicas to the partition.
func (t *throttled) place(p *metadata.Partition) {
	if p.PlacedBy == metadata.PlacedByBalancer && len(p.Adding) > 0 {
		t.balanced.Store(p.Placement)
	} else {
		t.balanced.Store(nil)
	}
}

// byBalancer reports whether the balancer is adding a broker's replica.
func (t *throttled) byBalancer(broker int32) bool {
	p := t.balanced.Load()
	return p != nil && slices.Contains(p.Adding, broker)
}

// set reads the lists of a topic's configuration.
func (t *throttled) set(o *commitlog.Options, partition, broker int32) {
	t.leader.Store(listed(o.ThrottledLeaders, partition, broker))
	t.follower.Store(listed(o.ThrottledFollowers, partition, broker))
}

// listed reports whether a list of partition:broker has a replica. * is the list of all replicas.
func listed(list string, partition, broker int32) bool {
	if list == "" || list == "none" {
		return false
	}
	if list == "*" {
		return true
	}
	replica := strconv.Itoa(int(partition)) + ":" + strconv.Itoa(int(broker))
	for e := range strings.SplitSeq(list, ",") {
		if strings.TrimSpace(e) == replica {
			return true
		}
	}
	return false
}

// throttleOf returns the throttle for a follower of a partition, or nil. One that the topic names ranks above the balancer's.
// Followers that are in sync are never throttled.
func throttleOf(p *Partition, follower int32, named *atomic.Bool, ofNamed, ofBalancer *throttle) (t *throttle) {
	switch {
	case named.Load() && ofNamed.rate.Load() != math.MaxInt64:
		t = ofNamed
	case p.throttled.byBalancer(follower):
		t = ofBalancer
	}
	if t == nil || p.inSync(follower) {
		return nil
	}
	return t
}

// sending returns the throttle of what a follower gets of a partition from this broker, or nil.
func (s *Set) sending(p *Partition, follower int32) *throttle {
	return throttleOf(p, follower, &p.throttled.leader, &s.leading, &s.balancedOut)
}

// receiving returns the throttle of what this broker fetches of a partition, or nil.
func (s *Set) receiving(p *Partition) *throttle {
	return throttleOf(p, s.cfg.NodeID, &p.throttled.follower, &s.following, &s.balancedIn)
}

// Throttled reports whether this broker has sent throttled replicas too much to serve a follower now.
func (s *Set) Throttled(p *Partition, follower int32) bool {
	t := s.sending(p, follower)
	return t != nil && t.wait(time.Now(), sendBurst) > 0
}

// Sent notes that a follower gets n bytes of a partition.
func (s *Set) Sent(p *Partition, follower int32, n int) {
	if t := s.sending(p, follower); t != nil {
		t.add(n, time.Now())
	}
}
