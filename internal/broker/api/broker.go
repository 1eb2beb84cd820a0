// Package api implements Kafka's APIs. Each domain (Produce, Fetch, topics, groups, ...) is a small struct with only
// what it needs, and table.go has one table of all APIs that are served. A handler decodes, authorizes, asks the
// package that knows, and answers in the caller's version.
package api

import (
	"context"
	"log/slog"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/delivery"
	"github.com/klamm/klamm/internal/broker/grow"
	"github.com/klamm/klamm/internal/broker/lag"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/broker/telemetry"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/saturation"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/team"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/keyindex"
)

// Deps is what the APIs are built on. Every field must be set, except Authorizer, where nil means auth.Open, and those
// that say so.
type Deps struct {
	NodeID     int32
	ClusterID  string
	Authorizer auth.Authorizer
	// Nodes tells other nodes from clients.
	Nodes    auth.Nodes
	Replicas *replica.Set
	Dirs     []*commitlog.Dir
	// Services returns the health of the services in this process, without waiting. It may be nil.
	Services func() []ServiceHealth
	// Saturated returns the directories whose disks limit producers, without waiting. It may be nil.
	Saturated func() []saturation.Dir
	// Store describes the store of tiered storage. It is nil if the broker has none.
	Store Store
	// StoreIgnored says why Store is nil although the configuration asks for one.
	StoreIgnored string
	// Points is nil if Store is.
	Points RestorePoints
	// ErasureProblem returns why this broker has not done its part of an erasure. It may be nil.
	ErasureProblem func(erasing.ID) error
	// Cuts may be nil.
	Cuts Cuts
	// Balancer returns the balancer's status. It may be nil.
	Balancer     func(context.Context) *balancing.Status
	Controller   Controller
	Feed         Feed
	Groups       *coordinator.Groups
	Transactions *coordinator.Transactions
	Shares       *coordinator.Shares
	// Router takes markers and the state of share groups to where they belong.
	Router *coordinator.Router
	// Delivery is the share partitions of this broker.
	Delivery *delivery.Set
	// Lag finds out how far groups are behind. It may be nil.
	Lag *lag.Surveyor
	// Growths keeps the order of keys while topics get more partitions. It may be nil, and needs Lag otherwise.
	Growths *grow.Engine
	// KeyIndexes find records by their keys. It may be nil.
	KeyIndexes *keyindex.Set
	// Send makes a request to another broker.
	Send      func(ctx context.Context, node int32, q wire.Message) (wire.Message, error)
	Codecs    *record.Codecs
	Telemetry *telemetry.Manager
	// Schemas validates the records of topics that ask for it; nil means that none does.
	Schemas *SchemaChecks
	// Delays checks the records of delay topics; nil means that there are none.
	Delays *DelayTopics
	// Teams enforce the limits of teams, and TeamListeners are where teams can log in, the best first. Either may be nil.
	Teams         *team.Meters
	TeamListeners []team.Listener
	// Keys are all configuration keys, and Static the values from the configuration file.
	Keys   *config.Set
	Static map[string]string
	// ControllerListeners are the names of the listeners on which controllers are reached. Nodes call each other there,
	// or at InterBroker if there are none.
	ControllerListeners []string
	// InterBroker is the name of the listener between brokers.
	InterBroker string
	// Quorum is the controller of this node, whether it is the active one or not. Other nodes ask it. Nil means none.
	Quorum Controller
	// MetadataLog serves nodes without a vote; nil means that it is not served.
	MetadataLog MetadataLog
	// Meet answers who this node is. It must not wait. Raft takes messages from another voter, whose memory is only
	// valid during the call. Either may be nil, which means that the request is not served.
	Meet func(q *wire.MeetRequest) *wire.MeetResponse
	Raft func(q *wire.RaftRequest) *wire.RaftResponse
	// Endpoint returns the address of a broker that a client on conn is told. It depends on the
	// connection, as some listeners advertise the address that the client used.
	Endpoint func(b *metadata.Broker, conn *rpc.Conn) (host string, port int32, ok bool)
	// Loggers are all loggers of this broker, and Logger is the one of this package. Audit says who changed what, and who was
	// refused; nil means that nobody wants to know.
	Loggers    Loggers
	Logger     *slog.Logger
	Audit      *slog.Logger
	Registerer prometheus.Registerer
}

// Broker is the table of the APIs that this broker serves. It implements rpc.Table.
type Broker struct {
	apis                []*rpc.API // Kafka's by key; nil where not served
	nodes               []*rpc.API // those that only nodes call
	private             []*rpc.API // Klamm's own, by key minus wire.FirstPrivate
	controllerListeners []string
	interBroker         string
	throttles           *throttles
}

// New returns the APIs on top of d. It starts nothing.
func New(d Deps) *Broker {
	if d.Authorizer == nil {
		d.Authorizer = auth.Open{}
	}
	b := &Broker{apis: make([]*rpc.API, maxKey+1), controllerListeners: d.ControllerListeners, interBroker: d.InterBroker}
	errors := newErrorCounts(d.Registerer)
	domains := newDomains(&d, b, errors)
	b.throttles = domains.throttles
	for _, r := range domains.rows(errors) {
		b.apis[r.Key] = &r.API
		errors.names[r.Key] = r.Name
	}
	b.nodes, b.private = nodeTable(&d, errors), privateTable(&d)
	return b
}

// domains are the APIs by subject.
type domains struct {
	versions     *versionAPI
	produce      *produceAPI
	fetch        *fetchAPI
	partitions   *partitionAPIs
	metadata     *metadataAPI
	topics       *topicAPIs
	configs      *configAPIs
	groups       *groupAPIs
	producers    *producerAPIs
	transactions *transactionAPIs
	shares       *shareAPIs
	shareGroups  *shareGroupAPIs
	cluster      *clusterAPIs
	operations   *operationAPIs
	acls         *aclAPIs
	quotas       *quotaAPIs
	throttles    *throttles
	users        *userAPIs
	tokens       *tokenAPIs
	telemetry    *telemetryAPIs
	auditor      *auditor
}

// newDomains gives each domain what it needs of d.
func newDomains(d *Deps, table rpc.Table, errors *errorCounts) *domains {
	p, f, e := d.permissions(), failures{d.Logger}, endpoints{d.Feed, d.Endpoint, d.NodeID, d.Replicas.CutOff}
	s := settings{d.NodeID, d.Keys, d.Static}
	auditor := newAuditor(d, s)
	cc := &controllerClient{d.Controller, d.Feed, d.NodeID, d.ControllerListeners, d.Quorum, auditor}
	t := newThrottles(d.Nodes, d.Teams)
	d.Registerer.MustRegister(newThrottleMetrics(t))
	all := &domains{
		versions: &versionAPI{feed: d.Feed, nodeID: d.NodeID, clusterID: d.ClusterID, table: table, telemetry: d.Telemetry, controllerListeners: d.ControllerListeners, lists: map[listing][]wire.ApiVersionsResponseApiVersion{}},
		produce: &produceAPI{permissions: p, failures: f, endpoints: e, replicas: d.Replicas, errors: errors,
			metrics: newMetrics(d.Registerer), throttles: t, teams: d.Teams, schemas: d.Schemas, delays: d.Delays},
		fetch: &fetchAPI{throttles: t, permissions: p, failures: f, endpoints: e, replicas: d.Replicas, clusterID: d.ClusterID, metadata: d.MetadataLog, codecs: d.Codecs, errors: errors,
			sessions: newSessions(s.int("max.incremental.fetch.session.cache.slots"), d.Registerer), maxBytes: int(s.int("fetch.max.bytes")), nearest: s.string("replica.selector.class") == replica.RackAware},
		partitions: &partitionAPIs{permissions: p, failures: f, replicas: d.Replicas},
		metadata:   &metadataAPI{permissions: p, failures: f, endpoints: e, settings: s, controller: cc, clusterID: d.ClusterID},
		topics: &topicAPIs{permissions: p, failures: f, endpoints: e, settings: s, feed: d.Feed, controller: cc,
			balancer: d.Balancer},
		configs: &configAPIs{permissions: p, failures: f, endpoints: e, settings: s, controller: cc, loggers: d.Loggers},
		groups: &groupAPIs{permissions: p, failures: f, endpoints: e, settings: s, controller: cc, groups: d.Groups, transactions: d.Transactions, shares: d.Shares, router: d.Router, delivery: d.Delivery, errors: errors,
			protocols: strings.FieldsFunc(s.string(keyGroupProtocols), func(c rune) bool { return c == ',' || c == ' ' })},
		shares: &shareAPIs{throttles: t, permissions: p, failures: f, endpoints: e, shares: d.Delivery, errors: errors, maxBytes: int(s.int("fetch.max.bytes")),
			sessions: newShareSessions(d.Delivery, s.int("group.share.max.share.sessions"), d.Registerer)},
		producers: &producerAPIs{permissions: p, failures: f, feed: d.Feed, controller: cc, nodeID: d.NodeID,
			churn: newProducerChurn(f.log, d.Registerer)},
		cluster: &clusterAPIs{permissions: p, failures: f, endpoints: e, controller: cc, replicas: d.Replicas, dirs: d.Dirs,
			nodeID: d.NodeID, clusterID: d.ClusterID, controllerListeners: d.ControllerListeners, services: d.Services,
			saturated: d.Saturated},
		operations: &operationAPIs{permissions: p, failures: f, controller: cc, replicas: d.Replicas, cuts: d.Cuts},
		acls:       &aclAPIs{permissions: p, failures: f, controller: cc},
		quotas:     &quotaAPIs{permissions: p, failures: f, controller: cc},
		throttles:  t,
		tokens:     &tokenAPIs{permissions: p, failures: f, feed: d.Feed, controller: cc, secret: s.string("delegation.token.secret.key")},
		users:      &userAPIs{permissions: p, failures: f, feed: d.Feed, controller: cc},
		telemetry:  &telemetryAPIs{log: d.Logger, clients: d.Telemetry, codecs: d.Codecs},
	}
	all.quotas.teams = &teamAPI{permissions: p, failures: f, endpoints: e, settings: s, controller: cc,
		listeners: d.TeamListeners}
	store := &storeAPI{permissions: p, failures: f, store: d.Store, ignored: d.StoreIgnored, points: d.Points, nodeID: d.NodeID}
	all.partitions.lag = &lagAPI{permissions: p, surveyor: d.Lag}
	all.partitions.erasures = &erasureAPI{permissions: p, failures: f, controller: cc, problem: d.ErasureProblem}
	all.partitions.lookup = &lookupAPI{partitionAPIs: all.partitions, indexes: d.KeyIndexes, throttles: t}
	all.groups.lag = all.partitions.lag
	growths := growthAPI{permissions: p, engine: d.Growths, surveyor: d.Lag, delivery: d.Delivery}
	all.produce.growths, all.partitions.growths = growths, growths
	all.metadata.growths, all.topics.growths = growths, growths
	all.auditor, all.produce.auditor = auditor, auditor
	all.topics.store, all.operations.store = store, store
	all.transactions = &transactionAPIs{groupAPIs: all.groups, producers: all.producers}
	all.shareGroups = &shareGroupAPIs{groupAPIs: all.groups, replicas: d.Replicas, send: d.Send}
	all.producers.transactions, all.produce.transactions = all.transactions, all.transactions
	return all
}

// maxKey is the greatest key of Kafka 4.4.
const maxKey = 94

// Lookup returns the API of a key, or nil when it is not served on that listener: controllers serve fewer
// APIs than brokers. It implements rpc.Table.
func (b *Broker) Lookup(listener string, key int16) *rpc.API {
	if key < 0 || int(key) >= len(b.apis) || b.apis[key] == nil {
		return b.lookupForNodes(listener, key)
	}
	if a, _ := wire.APIOf(key); a.Listeners&wire.ListenerController == 0 && slices.Contains(b.controllerListeners, listener) {
		return nil
	}
	return b.apis[key]
}

// request is a pointer to one of wire's requests.
type request[T any] interface {
	*T
	wire.Message
}

// handler answers calls of one API.
type handler struct {
	// call returns the response, or nil when it has parked the reply, or refused the request and closed the connection.
	call func(ctx context.Context, c *rpc.Call, r *rpc.Reply) wire.Message
	// waits says that call may wait, for the controller, a group or the disk.
	waits bool
}

// answer makes a handler from a function that never waits. The function has no context, and so nothing that it could
// wait with: internal/testing/tidy refuses functions of this package that wait without one.
func answer[T any, Q request[T]](f func(c *rpc.Call, q Q, r *rpc.Reply) wire.Message) handler {
	return handler{call: func(_ context.Context, c *rpc.Call, r *rpc.Reply) wire.Message {
		if q := decode[T, Q](c, r); q != nil {
			return f(c, q, r)
		}
		return nil
	}}
}

// await makes a handler from a function that may wait. Earlier responses of the connection are sent before it is called.
func await[T any, Q request[T]](f func(ctx context.Context, c *rpc.Call, q Q, r *rpc.Reply) wire.Message) handler {
	return handler{waits: true, call: func(ctx context.Context, c *rpc.Call, r *rpc.Reply) wire.Message {
		if q := decode[T, Q](c, r); q != nil {
			return f(ctx, c, q, r)
		}
		return nil
	}}
}

// decode reads a request. When it cannot be read, decode closes the connection, as nothing that follows can be
// trusted, and returns nil.
func decode[T any, Q request[T]](c *rpc.Call, r *rpc.Reply) Q {
	q := Q(new(T))
	d := wire.NewRequestDecoder(c.Body)
	if q.Decode(&d, c.Header.Version); d.Err() != nil {
		refuse(r, d.Err())
		return nil
	}
	return q
}

// counting returns the handler as the server calls it, which writes the response and counts the errors in it, unless
// errors is nil. It also counts the time against the caller's quota.
func (h handler) counting(errors *errorCounts, quotas *throttles) rpc.Handler {
	return func(ctx context.Context, c *rpc.Call, r *rpc.Reply) {
		began := quotas.now()
		response := h.call(ctx, c, r)
		throttled(r, response, quotas.time(c, began, h.waits))
		if response != nil {
			if errors != nil {
				errors.answered(c.Header.Key, response)
			}
			r.Buf = response.Append(r.Buf, c.Header.Version)
		}
	}
}

// mostNamed is how many groups, coordinators or topics one request may name. A response is many times
// longer than the names in its request, so without a limit a small request could take all memory.
const mostNamed = 100_000

// tooMany closes the connection of a request that names more than mostNamed.
func tooMany(r *rpc.Reply, n int) bool {
	if n <= mostNamed {
		return false
	}
	refuse(r, code.Errorf(code.InvalidRequest, "the request names %d resources, and one request may name at most %d; split it", n, mostNamed))
	return true
}

// refuse closes the connection of a request that cannot be read.
func refuse(r *rpc.Reply, err error) {
	r.Close, r.Silent, r.Reason = true, true, err.Error()
}

// failures turns errors into what responses carry.
type failures struct{ log *slog.Logger }

// failure returns an error's code and message for a response. An unexpected error is logged, as its details are
// not for clients.
func (f failures) failure(err error) (int16, *string) {
	c := code.Of(err)
	if c == code.UnknownServerError {
		f.log.Error("a request failed for an unexpected reason", "event", "request_failed", "error", err)
	}
	return int16(c), code.Message(err)
}
