package rpc

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// MostTopics is how many topics a connection remembers, for producing and for fetching each.
	MostTopics = 32
	// MostGroups is how many groups a connection remembers.
	MostGroups = 8
	// rateWindow is the minimum time between two marks. Rates cover one to two windows.
	rateWindow = 30 * time.Second
	// throttleWindow is how long a client counts as throttled after a delay. One at its limit is delayed only now and then.
	throttleWindow = 10 * time.Second
	// longestGroup limits what is kept of a group's name, in bytes.
	longestGroup = 256
)

// Activity counts what a connection does, for the list of clients. The zero value is ready to use, and allocates
// nothing until the connection produces, fetches, joins a group or is throttled. All methods are safe for concurrent use, except
// Called, Fetches, Produced and Member, which only the connection's handlers may call.
type Activity struct {
	requests, in, out atomic.Int64
	last              atomic.Uint64 // time in milliseconds, key and version of the last call
	traffic           atomic.Pointer[traffic]
	marks             atomic.Pointer[marks]
}

// traffic is the part of Activity for connections that transfer records, belong to a group, or exceed a quota.
type traffic struct {
	producedRecords, producedBytes, fetchedRecords, fetchedBytes atomic.Int64
	// throttledUntil is when the latest delay by a quota ends, in milliseconds since 1970.
	throttledUntil atomic.Int64

	// Used by handlers only, so that repeated names need no lock.
	lastProduced, lastFetched recent

	mu                        sync.Mutex // guards the fields below
	produced, fetched, groups []string
}

// recent holds the names that were added last.
type recent struct {
	names [4]string
	next  uint8
}

// has reports whether a name is present, and adds it if not. Comparing strings that share memory is cheap.
func (r *recent) has(name string) bool {
	for i := range r.names {
		if r.names[i] == name {
			return true
		}
	}
	r.names[r.next] = name
	r.next = (r.next + 1) % uint8(len(r.names))
	return false
}

// Totals are a connection's counts since it was accepted.
type Totals struct {
	// Requests is the number of requests that reached a handler.
	Requests int64
	// BytesIn and BytesOut include everything that was received and sent.
	BytesIn, BytesOut int64
	// ProducedRecords and ProducedBytes count batches that were appended, FetchedRecords and FetchedBytes those in
	// responses. Fetched records are counted by offset, which includes records that compaction has removed.
	ProducedRecords, ProducedBytes, FetchedRecords, FetchedBytes int64
}

// Rates are Totals per second, over the last 30 to 60 seconds.
type Rates struct {
	Requests, BytesIn, BytesOut, ProducedRecords, ProducedBytes, FetchedRecords, FetchedBytes float64
}

// marks are the totals at two earlier times.
type marks struct {
	at     [2]time.Time
	totals [2]Totals
}

// Received counts received bytes.
func (a *Activity) Received(n int) { a.in.Add(int64(n)) }

// Sent counts sent bytes.
func (a *Activity) Sent(n int64) { a.out.Add(n) }

// Called counts n calls of an API that arrived together. version belongs to the last one.
func (a *Activity) Called(key, version int16, n int, now time.Time) {
	a.requests.Add(int64(n))
	a.last.Store(uint64(now.UnixMilli())<<20 | uint64(key&0xfff)<<8 | uint64(uint8(version)))
}

// Produced counts appended records. The memory of topic must not be reused.
func (a *Activity) Produced(topic string, records, bytes int64) {
	t := a.carry()
	t.producedRecords.Add(records)
	t.producedBytes.Add(bytes)
	if !t.lastProduced.has(topic) {
		t.add(&t.produced, topic, MostTopics)
	}
}

// MayHaveProduced reports whether the client has produced to a topic, or to more topics than are remembered.
func (a *Activity) MayHaveProduced(topic string) bool {
	t := a.traffic.Load()
	if t == nil {
		return false
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.produced) >= MostTopics || slices.Contains(t.produced, topic)
}

// Fetches records a topic that the client fetches from. The memory of topic must not be reused.
func (a *Activity) Fetches(topic string) {
	if t := a.carry(); !t.lastFetched.has(topic) {
		t.add(&t.fetched, topic, MostTopics)
	}
}

// Fetched counts records in a response. It may run concurrently with handlers.
func (a *Activity) Fetched(records, bytes int64) {
	t := a.carry()
	t.fetchedRecords.Add(records)
	t.fetchedBytes.Add(bytes)
}

// Member records a group that the client belongs to. It copies the name, and ignores an empty one.
func (a *Activity) Member(group string) {
	if group == "" {
		return
	}
	t := a.carry()
	group = group[:min(len(group), longestGroup)]
	t.mu.Lock()
	known := slices.Contains(t.groups, group) || len(t.groups) >= MostGroups
	t.mu.Unlock()
	if !known {
		t.add(&t.groups, strings.Clone(group), MostGroups)
	}
}

// Delayed records that a quota holds the client back until some time.
func (a *Activity) Delayed(until time.Time) { a.carry().throttledUntil.Store(until.UnixMilli()) }

// IsThrottled reports whether a quota holds the client back, or has done so a moment ago.
func (a *Activity) IsThrottled(now time.Time) bool {
	t := a.traffic.Load()
	return t != nil && t.throttledUntil.Load() > now.Add(-throttleWindow).UnixMilli()
}

// carry returns the connection's traffic, and creates it on first use.
func (a *Activity) carry() *traffic {
	if t := a.traffic.Load(); t != nil {
		return t
	}
	a.traffic.CompareAndSwap(nil, new(traffic))
	return a.traffic.Load()
}

// add appends a name to a list, unless the list has it already or is full.
func (t *traffic) add(list *[]string, name string, most int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(*list) < most && !slices.Contains(*list, name) {
		*list = append(*list, name)
	}
}

// Totals returns the current counts.
func (a *Activity) Totals() Totals {
	all := Totals{Requests: a.requests.Load(), BytesIn: a.in.Load(), BytesOut: a.out.Load()}
	if t := a.traffic.Load(); t != nil {
		all.ProducedRecords, all.ProducedBytes = t.producedRecords.Load(), t.producedBytes.Load()
		all.FetchedRecords, all.FetchedBytes = t.fetchedRecords.Load(), t.fetchedBytes.Load()
	}
	return all
}

// Last returns the API key, version and time of the last call; ok is false before the first.
func (a *Activity) Last() (key, version int16, at time.Time, ok bool) {
	last := a.last.Load()
	return int16(last >> 8 & 0xfff), int16(uint8(last)), time.UnixMilli(int64(last >> 20)), last != 0
}

// Names returns the topics that the client has produced to and fetched from, and its groups, each in order of first use
// and up to MostTopics and MostGroups. The caller owns the slices.
func (a *Activity) Names() (produced, fetched, groups []string) {
	t := a.traffic.Load()
	if t == nil {
		return nil, nil, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.produced), slices.Clone(t.fetched), slices.Clone(t.groups)
}

// Mark saves the totals from time to time, which Rates needs. A single goroutine calls it every few seconds; since is
// when the connection was accepted. Idle connections keep no marks.
func (a *Activity) Mark(now, since time.Time) {
	m := a.marks.Load()
	if m == nil {
		if _, _, at, ok := a.Last(); !ok || now.Sub(at) > rateWindow {
			return
		}
		if now.Sub(since) < 2*rateWindow {
			a.marks.Store(&marks{at: [2]time.Time{since, since}})
			return
		}
		t := a.Totals()
		a.marks.Store(&marks{[2]time.Time{now, now}, [2]Totals{t, t}})
		return
	}
	if now.Sub(m.at[1]) < rateWindow {
		return
	}
	t := a.Totals()
	if t == m.totals[0] && t == m.totals[1] {
		a.marks.Store(nil)
		return
	}
	a.marks.Store(&marks{[2]time.Time{m.at[1], now}, [2]Totals{m.totals[1], t}})
}

// Rates returns the current rates; since is as in Mark.
func (a *Activity) Rates(now, since time.Time) Rates {
	var from Totals
	begin := since
	if m := a.marks.Load(); m != nil {
		begin, from = m.at[0], m.totals[0]
	} else if now.Sub(since) > 2*rateWindow {
		return Rates{}
	}
	t := a.Totals()
	s := max(now.Sub(begin), time.Second).Seconds()
	rate := func(now, before int64) float64 { return float64(now-before) / s }
	return Rates{
		rate(t.Requests, from.Requests), rate(t.BytesIn, from.BytesIn), rate(t.BytesOut, from.BytesOut),
		rate(t.ProducedRecords, from.ProducedRecords), rate(t.ProducedBytes, from.ProducedBytes),
		rate(t.FetchedRecords, from.FetchedRecords), rate(t.FetchedBytes, from.FetchedBytes),
	}
}
