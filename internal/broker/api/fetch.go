package api

import (
	"cmp"
	"context"
	"math"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// Special epochs of Fetch requests (KIP-227).
const (
	initialFetchEpoch = 0  // start a session
	finalFetchEpoch   = -1 // no session; close the one that the request names
)

// oldestBatchFetch is the first version of Fetch that carries batches as they are stored. That includes zstd, as in
// Kafka 4, because some clients that use Fetch 4 to 9 can read it (aio-libs/aiokafka 1112).
const oldestBatchFetch = 4

// fetchAPI answers Fetch.
type fetchAPI struct {
	permissions
	failures
	endpoints
	replicas  *replica.Set
	clusterID string
	metadata  MetadataLog // nil if other nodes cannot fetch it here
	codecs    *record.Codecs
	errors    *errorCounts
	sessions  *sessions
	fetches   sync.Pool // *fetch
	results   sync.Pool // *readResult
	maxBytes  int       // fetch.max.bytes
	nearest   bool      // consumers read from the nearest replica (KIP-392)
	throttles *throttles
}

// fetch returns records, or parks the reply until there are enough of them.
func (api *fetchAPI) fetch(_ context.Context, c *rpc.Call, r *rpc.Reply) {
	var q wire.FetchReader
	if err := q.Open(c.Body, c.Header.Version); err != nil {
		refuse(r, err)
		return
	}
	if q.ReplicaID >= 0 && !api.isNode(c) {
		api.log.Warn("a client's Fetch was refused because it has a replica id, which only brokers may have", "event", "replica_fetch_refused", "replica", q.ReplicaID, "remote", c.Conn.Remote)
		e := code.NotLeaderOrFollower // Kafka's answer to a replica that the partition does not have
		if !api.allowed(c, auth.ClusterAction, auth.Cluster, auth.ClusterName) {
			e = code.TopicAuthorizationFailed
		}
		api.errors.count(keyFetch, int16(e))
		failPartitions(c, r, &q, e)
		return
	}
	r.Follower = q.ReplicaID >= 0
	if q.ClusterID != "" && q.ClusterID != api.clusterID {
		api.log.Warn("a node of another cluster was refused", "event", "foreign_node_refused", "node", q.ReplicaID, "its_cluster", q.ClusterID, "remote", c.Conn.Remote)
		api.errors.count(keyFetch, int16(code.InconsistentClusterId))
		failFetch(c, r, &q, code.InconsistentClusterId)
		return
	}
	if q.ReplicaID >= 0 && api.metadata != nil && isMetadataLog(q) {
		api.fetchMetadata(c, r)
		return
	}
	if err := api.checkReplica(q.ReplicaID, q.ReplicaEpoch); err != nil && c.Header.Version < 15 { // these have no epoch, and no error for it
		api.errors.count(keyFetch, int16(code.NotLeaderOrFollower))
		failPartitions(c, r, &q, code.NotLeaderOrFollower)
		return
	} else if err != nil {
		api.errors.count(keyFetch, int16(code.Of(err)))
		failFetch(c, r, &q, err)
		return
	}
	began := api.throttles.now()
	bytes, owes := api.throttles.fetched.open(c)
	if owes > 0 && q.SessionEpoch == initialFetchEpoch {
		q.SessionEpoch = finalFetchEpoch // clients drop a session that begins without an answer
	}
	f, err := api.openFetch(c, &q)
	if err != nil {
		api.errors.count(keyFetch, int16(code.Of(err)))
		failFetch(c, r, &q, err)
		return
	}
	defer f.mu.Unlock()
	f.ask(c, &q, cmp.Or(r.Room, math.MaxInt))
	if owes > 0 {
		f.postpone(r, owes)
		return
	}
	f.began, f.bytes = began, bytes
	if bytes != (account{}) {
		f.maxBytes = min(f.maxBytes, api.throttles.fetched.most(bytes))
		f.minBytes = min(f.minBytes, f.maxBytes)
	}
	if !began.IsZero() {
		f.time, _ = api.throttles.spent.open(c)
	}
	f.deadline = c.Arrived.Add(time.Duration(max(q.MaxWaitMs, 0)) * time.Millisecond)
	f.hold(c.Arrived)
	if f.due(c.Arrived) {
		f.answer(r)
		return
	}
	if !f.session { // a session is registered with its partitions already
		f.watchAll()
		if f.due(c.Arrived) {
			f.answer(r)
			return
		}
	}
	f.busy = true
	r.Park(f)
}

// checkReplica returns STALE_BROKER_EPOCH if a replica's request does not come from the broker as it is registered. On a
// listener without TLS, this is what tells a broker from a client with a replica id. A newer epoch than the registered one
// is valid, because this broker may not have heard of the registration yet.
func (api *fetchAPI) checkReplica(id int32, epoch int64) error {
	if id < 0 {
		return nil
	}
	if b := api.feed.Image().Broker(id); b == nil || epoch < b.Epoch {
		return code.StaleBrokerEpoch
	}
	return nil
}

// openFetch returns the fetch that the request belongs to, locked: that of its session, or a new one.
func (api *fetchAPI) openFetch(c *rpc.Call, q *wire.FetchReader) (*fetch, error) {
	byID := c.Header.Version >= 13
	switch {
	case q.SessionEpoch == finalFetchEpoch || q.SessionEpoch == initialFetchEpoch:
		if q.SessionID != 0 {
			if old := api.session(c, q.SessionID); old != nil {
				old.mu.Unlock()
				api.sessions.close(q.SessionID)
			}
		}
		var f *fetch
		if q.SessionEpoch == initialFetchEpoch {
			if q.ReplicaID >= 0 {
				f = api.sessions.openReplica(api, c.Arrived, q.ReplicaID, q.ReplicaEpoch)
			} else {
				f = api.sessions.open(api, c.Arrived, q.Partitions())
			}
		}
		if f == nil {
			f = api.newFetch()
		}
		f.mu.Lock()
		f.byID, f.full, f.owner, f.connection = byID, true, c.Conn.Principal, c.Conn.ID
		return f, nil
	}
	f := api.session(c, q.SessionID)
	if f == nil {
		return nil, code.FetchSessionIdNotFound
	}
	switch {
	case f.epoch != q.SessionEpoch || f.busy:
		if q.ReplicaID >= 0 { // a follower whose partitions have changed, see replica.fetcher
			f.hurried = true
			f.waiter.Wake()
		}
		f.mu.Unlock()
		return nil, code.InvalidFetchSessionEpoch
	case f.byID != byID:
		f.mu.Unlock()
		return nil, code.FetchSessionTopicIdError
	}
	if f.connection != c.Conn.ID { // permissions may depend on the address
		f.connection, f.judged = c.Conn.ID, -1
	}
	f.full = false
	if f.epoch++; f.epoch <= 0 { // after the greatest epoch comes 1
		f.epoch = 1
	}
	return f, nil
}

// session returns the session with that id, locked, or nil. Nobody may use the session of another user: its partitions were allowed to that one.
func (api *fetchAPI) session(c *rpc.Call, id int32) *fetch {
	f := api.sessions.use(id, c.Arrived)
	if f == nil {
		return nil
	}
	f.mu.Lock()
	if f.closed || f.owner != c.Conn.Principal {
		f.mu.Unlock()
		return nil
	}
	return f
}

// failFetch responds to a request that fails as a whole. Before version 7 the response has no error code of its own,
// so every partition gets the error.
func failFetch(c *rpc.Call, r *rpc.Reply, q *wire.FetchReader, err error) {
	e := code.Of(err)
	if c.Header.Version < 7 {
		failPartitions(c, r, q, e)
		return
	}
	var w wire.FetchResponseWriter
	w.Begin(r.Buf, c.Header.Version, 0, int16(e), 0, 0)
	r.Buf = w.End(nil)
}

// failPartitions responds with an error for every partition of the request.
func failPartitions(c *rpc.Call, r *rpc.Reply, q *wire.FetchReader, e code.Error) {
	var w wire.FetchResponseWriter
	w.Begin(r.Buf, c.Header.Version, 0, 0, 0, q.Partitions())
	for {
		p, ok := q.Next()
		if !ok {
			break
		}
		w.Topic(p.Topic, p.TopicID, 1)
		var d wire.FetchResponsePartitionData
		d.Default()
		d.PartitionIndex, d.ErrorCode, d.HighWatermark, d.Records, d.AbortedTransactions = p.Partition, int16(e), -1, noRecords, nil
		w.Partition(&d)
	}
	r.Buf = w.End(nil)
}

// noRecords is an empty set of records, as opposed to null.
var noRecords = []byte{}

// readable returns an error if the client on conn may not read the topic.
func (api *fetchAPI) readable(conn *rpc.Conn, topic string) error {
	if !api.authorizer.Allowed(conn.Subject(), conn.Remote, auth.Read, auth.Topic, topic) {
		api.refused(conn, keyFetch, auth.Read, auth.Topic, topic)
		return code.TopicAuthorizationFailed
	}
	return nil
}

// older converts data to the message sets that Fetch versions before oldestBatchFetch carry. It returns the bytes to send.
func (f *fetch) older(p *fetchPart, data []byte) ([]byte, error) {
	magic := int8(1)
	if f.version < 2 {
		magic = 0
	}
	out, _, err := record.ConvertDown(nil, data, magic, p.offset, int(p.maxBytes), record.OutputLimit(p.partition.Log().Options().MaxMessageBytes), f.api.codecs)
	return out, err
}

// configKeysOfFetch returns the configuration keys of Fetch.
func configKeysOfFetch() []config.Key {
	return []config.Key{
		{Name: "fetch.max.bytes", Scope: config.Broker, Kind: config.Int, Default: "57671680", Check: config.Range(1024, 1<<31-1),
			Doc: "The maximum size of the records in a Fetch response, in bytes. A larger first batch is still returned whole."},
		{Name: "max.incremental.fetch.session.cache.slots", Scope: config.Broker, Kind: config.Int, Default: "1000", Check: config.Range(0, 1<<31-1),
			Doc: "The number of fetch sessions that the broker keeps. Clients without a session list all their partitions in every request."},
	}
}
