package api

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// evictAfter is how long a session is protected from eviction: after its last use from any
// new session, and after its creation from a larger one (KIP-227).
const evictAfter = 2 * time.Minute

// sessions are the fetch sessions of this broker (KIP-227).
type sessions struct {
	slots   int64
	evicted prometheus.Counter

	mu      sync.Mutex // guards what follows, and the times and sizes in it; never held together with a fetch's lock
	byID    map[int32]*sessionEntry
	clients int64 // sessions that are not followers'
}

type sessionEntry struct {
	fetch      *fetch
	made, used time.Time
	size       int   // number of partitions when it was created
	replica    int32 // the follower's broker id, or -1
	epoch      int64 // its broker epoch
}

func newSessions(slots int64, r prometheus.Registerer) *sessions {
	s := &sessions{slots: slots, byID: make(map[int32]*sessionEntry)}
	s.evicted = prometheus.NewCounter(prometheus.CounterOpts{Name: "kafka_server_fetchsessioncache_incrementalfetchsessionevictionspersec_total", Help: "Fetch sessions evicted to make room for others."})
	r.MustRegister(s.evicted, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "kafka_server_fetchsessioncache_numincrementalfetchsessions", Help: "Open fetch sessions."}, func() float64 {
		s.mu.Lock()
		defer s.mu.Unlock()
		return float64(len(s.byID))
	}))
	return s
}

// open creates a session with that many partitions, or returns nil if there are too many sessions already.
func (s *sessions) open(api *fetchAPI, now time.Time, size int) *fetch {
	s.mu.Lock()
	if s.clients >= s.slots {
		victim, id := s.victim(now, size)
		if victim == nil {
			s.mu.Unlock()
			return nil
		}
		delete(s.byID, id)
		s.clients--
		s.evicted.Inc()
		defer victim.close()
	}
	defer s.mu.Unlock()
	s.clients++
	return s.add(api, sessionEntry{made: now, used: now, size: size, replica: -1})
}

// openReplica creates a session for a follower. It always gets one, which clients cannot evict. Those of an earlier
// start of the same broker are closed.
func (s *sessions) openReplica(api *fetchAPI, now time.Time, id int32, epoch int64) *fetch {
	s.mu.Lock()
	var old []*fetch
	for k, e := range s.byID {
		if e.replica == id && e.epoch != epoch {
			old = append(old, e.fetch)
			delete(s.byID, k)
		}
	}
	f := s.add(api, sessionEntry{made: now, used: now, replica: id, epoch: epoch})
	s.mu.Unlock()
	for _, o := range old {
		o.close()
	}
	return f
}

// add creates a session. The caller holds mu.
func (s *sessions) add(api *fetchAPI, e sessionEntry) *fetch {
	f := makeFetch(api)
	for f.id == 0 || s.byID[f.id] != nil {
		f.id = rand.Int32()
	}
	f.session, f.awake, f.epoch = true, true, 1
	e.fetch = f
	s.byID[f.id] = &e
	return f
}

// victim returns the least recently used session that may be evicted. The caller holds mu.
func (s *sessions) victim(now time.Time, size int) (victim *fetch, id int32) {
	var oldest time.Time
	for k, e := range s.byID {
		if e.replica >= 0 || now.Sub(e.used) < evictAfter && (now.Sub(e.made) < evictAfter || e.size >= size) {
			continue
		}
		if victim == nil || e.used.Before(oldest) {
			victim, id, oldest = e.fetch, k, e.used
		}
	}
	return victim, id
}

// use returns the session with that id and updates its last use, or returns nil.
func (s *sessions) use(id int32, now time.Time) *fetch {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.byID[id]
	if e == nil {
		return nil
	}
	e.used = now
	return e.fetch
}

// close ends the session with that id, if there is one.
func (s *sessions) close(id int32) {
	s.mu.Lock()
	e := s.byID[id]
	delete(s.byID, id)
	if e != nil && e.replica < 0 {
		s.clients--
	}
	s.mu.Unlock()
	if e != nil {
		e.fetch.close()
	}
}

// close ends a session. If a reply is parked, it is sent with the records that there are.
func (f *fetch) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	if f.busy {
		f.waiter.Wake()
		return
	}
	f.clear()
}
