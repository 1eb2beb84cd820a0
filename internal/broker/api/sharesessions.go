package api

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/delivery"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// configKeysOfShareSessions returns the configuration keys of share sessions.
func configKeysOfShareSessions() []config.Key {
	return []config.Key{{Name: "group.share.max.share.sessions", Scope: config.Broker, Kind: config.Int, Default: "2000", Check: config.NotNegative(),
		Doc: "The maximum number of share sessions on a broker. Each member of a share group has one with every broker that it gets records from."}}
}

// shareSessions are the share sessions of this broker: which partitions each member of a share group fetches from. A
// session ends with its connection, unless its member holds jobs that it keeps for as long as it lives.
type shareSessions struct {
	shares *delivery.Set
	most   int // group.share.max.share.sessions

	// unknown counts the partitions in all sessions that did not exist when they were added.
	unknown atomic.Int64

	mu       sync.Mutex // guards the rest
	byMember map[shareMember]*shareSession
	groups   map[string]int // sessions of each group
}

// orphanCheck is how often a session without a connection is looked at.
const orphanCheck = 5 * time.Second

// mostUnknownParts limits shareSessions.unknown. A session has to keep such partitions, because this broker may not have
// learned of them yet, but clients must not fill the memory with them. Existing partitions have no limit, as in Apache Kafka.
const mostUnknownParts = 250_000

type shareMember struct{ group, member string }

type shareSession struct {
	connection uint64
	worker     *delivery.Worker
	epoch      int32 // of the next request
	parts      *shareParts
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
	image := f.api.feed.Image()
	exists := func(id sharePartID) bool {
		t := image.TopicByID(id.topic)
		return t != nil && id.index >= 0 && int(id.index) < len(t.Partitions)
	}

	if unknown := countUnknown(q, exists); unknown > 0 && s.unknown.Load()+unknown > mostUnknownParts {
		return code.Errorf(code.ShareSessionLimitReached,
			"the request names %d partitions that do not exist, and all share sessions of a broker may have %d such "+
				"partitions; refresh the client's metadata", unknown, mostUnknownParts)
	}

	replaced, err := s.admit(c, f, q, acks)
	if replaced != nil {
		replaced.parts.close()
	}
	if f.parts != nil {
		f.parts.update(q, exists)
	}
	return err
}

func countUnknown(q *wire.ShareFetchRequest, exists func(sharePartID) bool) (count int64) {
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			if !exists(sharePartID{t.TopicId, p.PartitionIndex}) {
				count++
			}
		}
	}

	return count
}

// admit finds or begins the session of a ShareFetch. It returns the member's earlier session if a new one has replaced that.
func (s *shareSessions) admit(
	c *rpc.Call, f *shareCall, q *wire.ShareFetchRequest, acks bool,
) (replaced *shareSession, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := shareMember{f.group, f.member}
	session := s.byMember[id]
	switch epoch := q.ShareSessionEpoch; {
	case epoch == finalFetchEpoch && session == nil:
		return nil, code.ShareSessionNotFound
	case epoch == finalFetchEpoch:
		f.last, f.worker = true, session.worker
		return nil, nil
	case epoch == initialFetchEpoch && acks:
		return nil, code.Errorf(code.InvalidRequest, "the first request of a share session cannot acknowledge records")
	case epoch == initialFetchEpoch:
		if session == nil {
			if len(s.byMember) >= s.most {
				return nil, code.ShareSessionLimitReached
			}
			s.groups[f.group]++
		}
		_, ownLocks := q.Tags.Field(tagged.OwnLocks)
		replaced = session
		session = &shareSession{worker: s.shares.Join(f.group, f.member, ownLocks), parts: newShareParts(&s.unknown)}
		s.byMember[id] = session
		s.bind(c.Conn, id, session)
	case session == nil:
		return nil, code.ShareSessionNotFound
	case session.epoch != epoch:
		return nil, code.InvalidShareSessionEpoch
	}
	s.advance(c, f, session)
	f.parts = session.parts
	return replaced, nil
}

// acknowledge applies a ShareAcknowledge to its session.
func (s *shareSessions) acknowledge(c *rpc.Call, f *shareCall, epoch int32) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	session := s.byMember[shareMember{f.group, f.member}]
	switch {
	case epoch == initialFetchEpoch:
		return code.InvalidShareSessionEpoch
	case session == nil:
		return code.ShareSessionNotFound
	case epoch == finalFetchEpoch:
		f.last, f.worker = true, session.worker
		return nil
	case session.epoch != epoch:
		return code.InvalidShareSessionEpoch
	}
	s.advance(c, f, session)
	return nil
}

// advance makes f the session's present request, and moves on to the next. After the greatest epoch comes 1. mu is held.
func (s *shareSessions) advance(c *rpc.Call, f *shareCall, session *shareSession) {
	f.worker = session.worker
	session.epoch = max(session.epoch+1, 1)

	if session.connection != c.Conn.ID && f.worker.Leases(&f.settings) {
		s.bind(c.Conn, shareMember{f.group, f.member}, session)
	}
}

// bind makes a connection the one that a session ends with. mu is held.
func (s *shareSessions) bind(conn *rpc.Conn, id shareMember, session *shareSession) {
	connection := conn.ID
	session.connection = connection
	whenClosed(conn, id, func() { s.disconnected(id, connection) })
	conn.Needed.Store(new(func() bool { return s.hasLeases(id, connection) }))
}

// hasLeases reports whether a connection has a member's session, and the member keeps some jobs while it lives.
func (s *shareSessions) hasLeases(id shareMember, connection uint64) bool {
	s.mu.Lock()
	session := s.byMember[id]
	isBound := session != nil && session.connection == connection
	s.mu.Unlock()

	return isBound && s.shares.HasLeases(session.worker)
}

// disconnected ends the session of a connection that has closed. A worker with leases keeps it until it has connected again,
// or has lost its jobs because its heartbeats have ended too.
func (s *shareSessions) disconnected(id shareMember, connection uint64) {
	if s.hasLeases(id, connection) {
		time.AfterFunc(orphanCheck, func() { s.disconnected(id, connection) })
		return
	}

	s.end(id.group, id.member, connection)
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

	session.parts.close()
	s.shares.Release(time.Now(), session.worker)
	if empty {
		s.shares.Leave(group)
	}
}
