package api

import (
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/delivery"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// configKeysOfShareSessions returns the configuration keys of share sessions.
func configKeysOfShareSessions() []config.Key {
	return []config.Key{{Name: "group.share.max.share.sessions", Scope: config.Broker, Kind: config.Int, Default: "2000", Check: config.NotNegative(),
		Doc: "The maximum number of share sessions on a broker. Each member of a share group has one with every broker that it gets records from."}}
}

// shareSessions are the share sessions of this broker: which partitions each member of a share group fetches from. A
// session ends with its connection.
type shareSessions struct {
	shares *delivery.Set
	most   int // group.share.max.share.sessions

	mu       sync.Mutex // guards the rest
	byMember map[shareMember]*shareSession
	groups   map[string]int // sessions of each group
}

type shareMember struct{ group, member string }

type shareSession struct {
	connection uint64
	epoch      int32 // of the next request
	fetches    int   // how many there were
	parts      []delivery.Key
}

func newShareSessions(shares *delivery.Set, most int64, r prometheus.Registerer) *shareSessions {
	s := &shareSessions{shares: shares, most: int(most), byMember: make(map[shareMember]*shareSession), groups: make(map[string]int)}
	r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "kafka_server_sharesessioncache_sharesessionscount", Help: "Open share sessions."}, func() float64 {
		s.mu.Lock()
		defer s.mu.Unlock()
		return float64(len(s.byMember))
	}))
	return s
}

// fetch applies a ShareFetch to its session, and sets what f fetches. acks says that the request has acknowledgements.
func (s *shareSessions) fetch(c *rpc.Call, f *shareCall, q *wire.ShareFetchRequest, acks bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := shareMember{f.group, f.member}
	session := s.byMember[id]
	switch epoch := q.ShareSessionEpoch; {
	case epoch == finalFetchEpoch && session == nil:
		return code.ShareSessionNotFound
	case epoch == finalFetchEpoch:
		f.last = true
		return nil
	case epoch == initialFetchEpoch && acks:
		return code.Errorf(code.InvalidRequest, "the first request of a share session cannot acknowledge records")
	case epoch == initialFetchEpoch:
		if session == nil {
			if len(s.byMember) >= s.most {
				return code.ShareSessionLimitReached
			}
			s.groups[f.group]++
		}
		connection := c.Conn.ID
		session = &shareSession{connection: connection}
		s.byMember[id] = session
		whenClosed(c.Conn, id, func() { s.end(id.group, id.member, connection) })
	case session == nil:
		return code.ShareSessionNotFound
	case session.epoch != epoch:
		return code.InvalidShareSessionEpoch
	}
	session.advance()
	for i := range q.Topics {
		for _, p := range q.Topics[i].Partitions {
			if k := (delivery.Key{Group: f.group, Topic: q.Topics[i].TopicId, Index: p.PartitionIndex}); !slices.Contains(session.parts, k) {
				session.parts = append(session.parts, k)
			}
		}
	}
	for _, t := range q.ForgottenTopicsData {
		session.parts = slices.DeleteFunc(session.parts, func(k delivery.Key) bool { return k.Topic == t.TopicId && slices.Contains(t.Partitions, k.Index) })
	}
	f.parts = make([]sharePart, len(session.parts))
	session.fetches++
	for i, k := range session.parts { // another partition comes first each time
		f.parts[(i+session.fetches)%len(f.parts)].key = k
	}
	return nil
}

// acknowledge applies a ShareAcknowledge to its session.
func (s *shareSessions) acknowledge(f *shareCall, epoch int32) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	session := s.byMember[shareMember{f.group, f.member}]
	switch {
	case epoch == initialFetchEpoch:
		return code.InvalidShareSessionEpoch
	case session == nil:
		return code.ShareSessionNotFound
	case epoch == finalFetchEpoch:
		f.last = true
		return nil
	case session.epoch != epoch:
		return code.InvalidShareSessionEpoch
	}
	session.advance()
	return nil
}

// advance moves the session to its next request. After the greatest epoch comes 1.
func (s *shareSession) advance() {
	if s.epoch++; s.epoch <= 0 {
		s.epoch = 1
	}
}

// end ends the session of a member, and releases what it holds. If connection is not 0, the session must belong to it.
func (s *shareSessions) end(group, member string, connection uint64) {
	id := shareMember{group, member}
	s.mu.Lock()
	session := s.byMember[id]
	if session == nil || connection != 0 && session.connection != connection {
		s.mu.Unlock()
		return
	}
	delete(s.byMember, id)
	s.groups[group]--
	empty := s.groups[group] == 0
	if empty {
		delete(s.groups, group)
	}
	s.mu.Unlock()
	s.shares.Release(time.Now(), group, member)
	if empty {
		s.shares.Leave(group)
	}
}
