// Package node runs a node, which is a broker and a controller in one. It also reads its configuration from files
// in Kafka's format.
package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"path"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/broker/api"
	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/delivery"
	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/broker/server"
	"github.com/klamm/klamm/internal/broker/sharestate"
	"github.com/klamm/klamm/internal/broker/telemetry"
	"github.com/klamm/klamm/internal/broker/txn"
	"github.com/klamm/klamm/internal/cluster/bootstrap"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/feed"
	"github.com/klamm/klamm/internal/cluster/peer"
	"github.com/klamm/klamm/internal/cluster/quorum"
	"github.com/klamm/klamm/internal/protocol/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/sasl"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/disk"
)

const (
	// stopTimeout is how long a stopping node waits until the controller has moved its leaderships away.
	stopTimeout = 5 * time.Second
	// resignPatience is how long it waits for an answer before it looks whether there still is a controller.
	resignPatience = time.Second
)

// ErrAdminListener is wrapped by errors of nodes that cannot start because of their admin listener.
var ErrAdminListener = errors.New("the admin listener could not start")

// Version is the version of Klamm.
const Version = "0.3.0"

// Node is a broker and a controller.
type Node struct {
	cfg         Config
	host        Host
	log         *slog.Logger // for this package; the others have their own
	loggers     *loggers
	reg         prometheus.Registerer
	detail      *prometheus.Registry // for /metrics/detail
	many        []table              // series that are only on /metrics/detail if there are many of them
	clusterID   string
	fresh       bool // the cluster is new
	alone       bool // there are no addresses of other nodes in the configuration
	newcomer    bool // it has no metadata, and looks for others to join
	incarnation wire.UUID
	epoch       atomic.Int64 // of the broker's registration; -1 before it
	previous    int64        // the epoch that a clean stop left, or -1

	self     atomic.Pointer[bootstrap.Node] // what Meet says of this node, besides what the quorum knows
	company  chan struct{}                  // closed once the cluster has other nodes
	unfenced chan struct{}                  // closed once the controller sends clients to this broker
	news     chan struct{}                  // has a token when the next heartbeat must not wait
	visitors visitors                       // nodes that have asked who this one is
	heard    chan struct{}                  // has a token when visitors changed
	waiting  atomic.Pointer[string]         // what a starting node waits for
	observes bool                           // a newcomer without a vote
	voters   []quorum.Voter                 // the first ones of a new cluster; nil if there is metadata, or if this node is alone

	file         map[string]string        // the configuration file, without what only the metadata says
	closed       atomic.Pointer[[]string] // the value of cordoned.log.dirs
	assigned     *metadata.Image          // the last image in which the directories of all replicas are right; belongs to heartbeat
	dirs         []*commitlog.Dir
	metadata     *commitlog.Dir // the directory of the metadata log, which may be one of dirs
	feed         *feed.Feed     // the cluster's metadata as this broker knows it
	authorizer   auth.Authorizer
	peers        *peer.Client
	fences       fences
	probes       *peer.Client // of the failure detector, so that they do not wait behind larger requests
	raft         *transport   // between the voters
	quorum       *quorum.Quorum
	link         api.Controller // the active controller, wherever it runs
	replicas     *replica.Set
	cleaner      *commitlog.Cleaner
	groups       *coordinator.Groups
	transactions *coordinator.Transactions
	shares       *coordinator.Shares
	delivery     *delivery.Set
	watchdog     *coordinator.Watchdog
	clients      *telemetry.Manager
	quotas       *quotas
	server       *server.Server
	table        rpc.Table   // all APIs
	broker       *api.Broker // the same, without faults for tests
	admin        *admin

	certificates map[string]*auth.TLS // by the name of the listener
	logins       []*sasl.Listener

	started  time.Time
	ready    chan struct{}
	built    atomic.Bool // all components exist
	serving  atomic.Bool
	caughtUp atomic.Bool // all its replicas have been in sync since the start
	info     Info
}

// Info describes a node that is ready.
type Info struct {
	// ClusterID is the cluster's id.
	ClusterID string
	// New is set if this start has created the cluster.
	New bool
	// Topics is the number of topics.
	Topics int
	// Bytes is the size of all logs.
	Bytes int64
	// Addr is the address (host:port) of the first listener for clients, or of the first one if the node is only a controller.
	Addr string
	// Admin is the URL of the admin listener, or "" if there is none.
	Admin string
	// Free is the free space on the disk of the first log directory, in bytes.
	Free int64
	// ReadyIn is how long the node took to start.
	ReadyIn time.Duration
}

// New returns a node that is not running yet. It checks that the directories belong to the node, and creates
// those that do not exist.
func New(cfg Config, h Host, log *slog.Logger, reg prometheus.Registerer) (*Node, error) {
	logs := newLoggers(log.Handler())
	n := &Node{cfg: cfg, host: h, log: logs.of("node"), loggers: logs, reg: reg, detail: prometheus.NewRegistry(), started: time.Now(), ready: make(chan struct{}),
		incarnation: commitlog.NewDirectoryID(), heard: make(chan struct{}, 1), company: make(chan struct{}), unfenced: make(chan struct{}), news: make(chan struct{}, 1)}
	n.epoch.Store(-1)
	if err := n.identify(); err != nil {
		return nil, err
	}
	return n, nil
}

// identify finds out which cluster the node belongs to. It gives an id to each directory that has none. A node that has
// neither data nor addresses of others creates a new cluster. After a crash at any point, the next start can continue.
func (n *Node) identify() error {
	all := n.cfg.dirs()
	joined := map[string]bool{}
	for _, dir := range all {
		m, err := commitlog.ReadMeta(n.host.Disk, dir)
		switch {
		case errors.Is(err, fs.ErrNotExist), err == nil && m.ClusterID == "":
			continue
		case err != nil:
			return err
		case n.clusterID != "" && m.ClusterID != n.clusterID:
			return fmt.Errorf("%w: %s belongs to cluster %s, but %s belongs to cluster %s; remove one of them from log.dirs", commitlog.ErrForeign, all[0], n.clusterID, dir, m.ClusterID)
		}
		n.clusterID, joined[dir] = m.ClusterID, true
	}
	switch {
	case n.clusterID == "":
	case n.cfg.ClusterID != "" && n.cfg.ClusterID != n.clusterID:
		return fmt.Errorf("%w: %s belongs to cluster %s, not to cluster %s", commitlog.ErrForeign, all[0], n.clusterID, n.cfg.ClusterID)
	case !joined[n.cfg.MetadataDir]:
		return fmt.Errorf("%s is empty, but it must hold the metadata log of cluster %s, whose data is in the other directories; restore it, or mount its disk", n.cfg.MetadataDir, n.clusterID)
	}
	for _, dir := range all {
		if _, err := commitlog.ReadMeta(n.host.Disk, dir); errors.Is(err, fs.ErrNotExist) {
			if err := commitlog.InitDir(n.host.Disk, dir, commitlog.Meta{NodeID: n.cfg.NodeID}); err != nil {
				return err
			}
		}
	}
	meta, err := commitlog.ReadMeta(n.host.Disk, n.cfg.MetadataDir)
	if err != nil {
		return err
	}
	if n.clusterID == "" {
		n.clusterID = n.cfg.ClusterID
	}
	n.self.Store(&bootstrap.Node{ID: n.cfg.NodeID, Directory: meta.DirectoryID, Incarnation: n.incarnation, ClusterID: n.clusterID})
	if n.alone = len(n.cfg.Voters) == 0; !n.alone && !n.hasMetadata() {
		n.newcomer = true
		return nil
	}
	if n.fresh = meta.ClusterID == ""; n.clusterID == "" {
		n.clusterID = idText(commitlog.NewDirectoryID())
	}
	return n.joinDirs()
}

// joinDirs makes all directories part of the node's cluster.
func (n *Node) joinDirs() error {
	// The directory of the metadata log comes first. If only others had joined, the next start would miss it.
	for _, dir := range append([]string{n.cfg.MetadataDir}, n.cfg.dirs()...) {
		m, err := commitlog.ReadMeta(n.host.Disk, dir)
		if err == nil && m.ClusterID != n.clusterID {
			err = commitlog.JoinCluster(n.host.Disk, dir, n.clusterID)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Run runs the node until ctx ends, and then stops it cleanly. It returns the error that stopped it, or nil.
func (n *Node) Run(ctx context.Context) error {
	for _, w := range n.cfg.Warnings {
		n.log.Warn("the configuration may not do what you want", "event", "config_warning", "warning", w)
	}
	n.tellNoEffect(n.cfg.NoEffect)
	return n.run(ctx)
}

// tailCacheBytes is how much memory the newest records may take that several consumers read. With ten consumers, this
// saves a third of the processor time.
const tailCacheBytes = 16 << 20

// open creates what a node needs before it has a cluster: the server, which answers other nodes, the connections to them, and
// the admin listener.
func (n *Node) open() error {
	if err := n.certify(); err != nil {
		return err
	}
	serve, err := n.serverConfig()
	if err != nil {
		return err
	}
	calls := peer.Options{Dial: n.host.Dial, ClientID: fmt.Sprintf("klamm-node-%d", n.cfg.NodeID), TLS: n.dialTLS(), Login: n.login(), Logger: n.loggers.of("node")}
	n.peers, n.probes = peer.New(calls), peer.New(calls)
	n.server = server.New(serve, api.NewGreeter(n.cfg.trusted(), n.loggers.of("api"), n.meet), n.loggers.of("server"), n.reg)
	return n.buildAdmin()
}

// build opens the directories and creates the components of a node that has a cluster.
func (n *Node) build(ctx context.Context) error {
	cache := commitlog.NewTailCache(tailCacheBytes)
	for _, dir := range n.cfg.dirs() {
		d, err := commitlog.OpenDir(n.host.Disk, dir, commitlog.DirOptions{
			Logger: n.loggers.of("commitlog"), Registerer: n.reg, ClusterID: n.clusterID, NodeID: n.cfg.NodeID, TailCache: cache,
			RetentionCheckInterval: n.duration("log.retention.check.interval.ms"), Now: n.host.Now,
		})
		if err != nil {
			return err
		}
		if dir == n.cfg.MetadataDir {
			n.metadata = d
		}
		if slices.Contains(n.cfg.LogDirs, dir) {
			n.dirs = append(n.dirs, d)
		}
	}
	var err error
	if n.previous, err = takeCleanStop(n.host.Disk, n.metadata.Path()); err != nil {
		return err
	}
	codecs := record.NewCodecs(bigOutputs())
	n.cordon(config.Layers{Static: n.cfg.Static})
	n.file = controller.WithoutShared(n.cfg.Static)
	n.replicas = replica.New(replica.Config{
		NodeID: n.cfg.NodeID, Incarnation: n.incarnation, Dirs: n.dirs, Codecs: codecs, MaxLag: n.duration("replica.lag.time.max.ms"),
		SessionTimeout: n.duration("broker.session.timeout.ms"), Limits: n.replicationLimits,
		TopicOptions: n.topicOptions, Fetch: replica.FetchOptionsFrom(n.value), Peers: n.peers, Address: n.brokerAddress, Ask: n.ask, Epoch: n.epoch.Load, Logger: n.loggers.of("replica"), Registerer: n.reg,
	})
	if n.cleaner, err = commitlog.NewCleaner(n.dirs, commitlog.CleanerOptionsFrom(n.value), n.reg); err != nil {
		return err
	}
	options, err := group.OptionsFrom(n.value)
	if err != nil {
		return err
	}
	options.Value = n.groupValue
	router := coordinator.NewRouter(coordinator.RouterConfig{
		NodeID: n.cfg.NodeID, Replicas: n.replicas, Image: func() *metadata.Image { return n.feed.Image() }, Call: n.send, Ask: n.ask,
		Keys: n.cfg.Keys, Static: n.file, Logger: n.loggers.of("api"),
	})
	n.groups = coordinator.NewGroups(options, coordinator.Config{
		NodeID: n.cfg.NodeID, Partitions: int32(n.int("offsets.topic.num.partitions")),
		Send:          router.Send,
		CommitTimeout: n.duration("offsets.commit.timeout.ms"), LoadBytes: int(n.int("offsets.load.buffer.size")), BatchBytes: int(n.int("message.max.bytes")),
		Source: coordinator.Replicas(n.replicas, coordinator.OffsetsTopic), Codecs: codecs, Now: n.host.Now, Logger: n.loggers.of("coordinator"), Registerer: n.reg,
	})
	n.transactions = coordinator.NewTransactions(txn.OptionsFrom(n.value), coordinator.Config{
		NodeID: n.cfg.NodeID, Partitions: int32(n.int("transaction.state.log.num.partitions")), Send: router.Send,
		Source: coordinator.Replicas(n.replicas, coordinator.TransactionsTopic), Codecs: codecs, Now: n.host.Now, Logger: n.loggers.of("coordinator"), Registerer: n.reg,
	})
	n.shares = coordinator.NewShares(sharestate.OptionsFrom(n.value), coordinator.Config{
		NodeID: n.cfg.NodeID, Partitions: int32(n.int("share.coordinator.state.topic.num.partitions")),
		CommitTimeout: n.duration("share.coordinator.write.timeout.ms"), LoadBytes: int(n.int("share.coordinator.load.buffer.size")),
		Source: coordinator.Replicas(n.replicas, coordinator.SharesTopic), Codecs: codecs, Now: n.host.Now, Logger: n.loggers.of("coordinator"), Registerer: n.reg,
	})
	router.Connect(n.groups, n.transactions, n.shares)
	n.delivery = delivery.New(delivery.Config{
		NodeID: n.cfg.NodeID, Replicas: n.replicas, Send: n.send, Ask: n.ask, Keys: n.cfg.Keys, Static: n.file, Codecs: codecs, Logger: n.loggers.of("delivery"), Registerer: n.reg,
		Persist: router.ShareState,
	})
	n.clients = telemetry.NewManager(telemetry.Options{MaxBytes: int(n.int("telemetry.max.bytes")), Always: n.value(telemetry.KeyOffer) == telemetry.OfferAlways, Logger: n.loggers.of("telemetry"), Registerer: n.reg})
	n.detail.MustRegister(n.clients.Pushed())
	if err := n.buildQuorum(ctx); err != nil {
		return err
	}
	broker := api.New(api.Deps{
		NodeID: n.cfg.NodeID, ClusterID: n.clusterID, Authorizer: n.authorizer, Nodes: n.cfg.trusted(),
		Replicas: n.replicas, Dirs: n.dirs, Controller: n.link, Quorum: n.quorum, Feed: n.feed, Groups: n.groups, Transactions: n.transactions, Shares: n.shares, Router: router, Delivery: n.delivery, Send: n.send,
		Codecs: codecs, Telemetry: n.clients, Keys: n.cfg.Keys, Static: n.file,
		Endpoint: n.endpoint, ControllerListeners: n.controllerListeners(), InterBroker: n.cfg.InterBroker,
		MetadataLog: n.quorum, Meet: n.meet, Raft: n.receive,
		Loggers: n.loggers, Logger: n.loggers.of("api"), Audit: n.loggers.of("audit"), Registerer: n.reg,
	})
	n.table, n.broker = broker, broker
	n.watchdog = coordinator.NewWatchdog(coordinator.WatchdogConfig{
		Open: n.replicas.OpenTransactions, Image: n.feed.Image, Send: router.Send, Abort: router.AbortHanging,
		After: n.duration(txn.KeyAbortHanging), MaxTimeout: n.duration("transaction.max.timeout.ms"), Logger: n.loggers.of("coordinator"), Registerer: n.reg,
	})
	if n.host.Interceptor != nil {
		n.table = n.host.Interceptor.Over(n.table, n.topicName, n.log)
	}
	n.expose()
	n.reg.MustRegister(&clientsCollector{n})
	n.built.Store(true)
	return nil
}

// bigOutputs returns how many large batches may be decompressed at a time: one for each processor, but at least
// four, and no more than fit into an eighth of the memory that this process may use.
func bigOutputs() int {
	total, _, err := disk.Memory()
	if err != nil {
		return 1
	}
	return max(1, min(max(4, runtime.GOMAXPROCS(0)), int(total/8/record.MinOutputLimit)))
}

// buildAdmin opens the admin listener. It does so early, so that it can report on a node that is still starting.
func (n *Node) buildAdmin() error {
	if n.cfg.AdminListener == "" {
		return nil
	}
	gatherer, ok := n.reg.(prometheus.Gatherer)
	if !ok {
		return errors.New("admin.listener needs a metrics registry that is also a prometheus.Gatherer")
	}
	secured, door, err := n.secureAdmin()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrAdminListener, err)
	}
	listen := n.host.Listen
	if secured != nil {
		listen = func(network, addr string) (net.Listener, error) {
			l, err := n.host.Listen(network, addr)
			if err != nil {
				return nil, err
			}
			return tls.NewListener(l, secured), nil
		}
	}
	a, err := newAdmin(listen, n.cfg.AdminListener, gatherer, n.whenBuilt(n.detailPage()))
	switch {
	case err == nil:
		n.admin, a.door = a, door
		a.server.ErrorLog = slog.NewLogLogger(n.loggers.of("node").Handler(), slog.LevelDebug)
		a.mux.HandleFunc("GET /readyz", n.serveReady)
		a.mux.Handle("GET /debug/logs", n.loggers.ring)
		a.mux.Handle("GET /clients", n.whenBuilt(http.HandlerFunc(n.serveClients)))
	case n.cfg.AdminOptional:
		n.log.Warn("starting without the admin listener; choose another address in admin.listener", "event", "admin_listener_missing", "address", n.cfg.AdminListener, "error", err)
	default:
		return fmt.Errorf("%w on %s: %w; choose another address in admin.listener, or leave it empty for none", ErrAdminListener, n.cfg.AdminListener, err)
	}
	return nil
}

func (n *Node) buildQuorum(ctx context.Context) error {
	log, err := n.metadata.Open(quorum.LogID(), quorum.LogOptions(n.int("metadata.log.segment.bytes")), nil)
	if err != nil {
		return err
	}
	users, err := readFirstUsers(n.host.Disk, n.metadata.Path())
	if err != nil {
		return err
	}
	n.authorizer = auth.Open{}
	n.quotas = newQuotas(n.log, n.limitClients)
	observers := []feed.Observer{n.replicas, n.groups, n.transactions, n.shares, n.delivery, n.clients, observer(n.reconfigure), n.quotas, observer(n.notice), &n.fences}
	if n.value("authorizer.class.name") != "" {
		lists := acl.New(acl.Options{Super: n.cfg.SuperUsers, Open: n.cfg.Keys.Bool(config.Broker, acl.KeyOpen, config.Layers{Static: n.cfg.Static})})
		n.authorizer, observers = lists, append([]feed.Observer{lists}, observers...)
	}
	n.feed = feed.New(n.clusterID, observers...)
	n.fences = fences{image: n.feed.Image, up: map[int32]uptime{}}
	directory := n.metadata.Meta().DirectoryID
	n.raft = newTransport(n.peers, n.clusterID, quorum.Voter{ID: n.cfg.NodeID, Directory: directory}, []string{n.cfg.nodeListener()}, n.loggers.of("quorum"))
	o := quorum.Options{
		NodeID: n.cfg.NodeID, Directory: directory, ClusterID: n.clusterID,
		FS: n.host.Disk, Path: path.Join(n.metadata.Path(), controller.ClusterMetadataTopic+"-0"), Log: quorum.OverCommitLog(log),
		Voters: n.voters, Transport: n.raft, Call: n.peers.Call, Clash: n.clash, AutoJoin: n.cfg.AutoJoin && n.cfg.Controller, Partition: n.partition, Keys: n.cfg.Keys, Static: n.cfg.Static, Defaults: controller.DefaultsFrom(n.value), FirstUsers: append(users, n.cfg.FirstUsers...),
		Feed: n.feed, Logger: n.loggers.of("quorum"), Registerer: n.reg,
	}
	own := ""
	if n.cfg.Controller {
		if e := n.controllerEndpoint(ctx); e.Port > 0 { // else the system chooses a port, and nobody can know it
			o.Endpoints, own = []metadata.Endpoint{e}, hostPort(e)
		}
	}
	for _, v := range n.cfg.Voters {
		if addr := v.HostPort(); addr != own {
			o.Servers = append(o.Servers, addr)
		}
	}
	for _, v := range n.voters { // the node that was asked may be no controller, or not listen for them there
		if addr, ok := endpointOf(v.Endpoints, []string{n.cfg.nodeListener()}); ok && addr != own && !slices.Contains(o.Servers, addr) {
			o.Servers = append(o.Servers, addr)
		}
	}
	o.Configure(n.value)
	n.raft.find = n.findVoter
	open := quorum.New
	if n.observes {
		open = quorum.NewObserver
	}
	if n.quorum, err = open(o); err != nil {
		return err
	}
	n.quorum.StartingUntil(n.ready)
	n.link = newLink(linkOptions{
		ClusterID: n.clusterID, NodeID: n.cfg.NodeID, Local: n.quorum, Leader: n.quorum.Leader, Voters: n.quorum.Voters, Servers: o.Servers,
		Listeners: []string{n.cfg.nodeListener()}, Peers: n.peers, Meet: n.meetRequest, Feed: n.feed,
	})
	if n.hasCompany(n.feed.Image()) {
		close(n.company)
	}
	if len(users) > 0 && len(n.feed.Image().Brokers()) > 0 { // they exist, or somebody has deleted them
		if err := forgetFirstUsers(n.host.Disk, n.metadata.Path()); err != nil {
			return err
		}
	}
	self := *n.self.Load()
	self.ClusterID, self.HasData = n.clusterID, true
	n.self.Store(&self)
	return nil
}

// partition returns the name of a partition in the log directories, or "" if they have none.
func (n *Node) partition() string {
	for _, d := range n.dirs {
		for _, id := range d.Found() {
			if id.Topic != controller.ClusterMetadataTopic {
				return fmt.Sprintf("partition %s-%d in %s", id.Topic, id.Partition, d.Path())
			}
		}
	}
	return ""
}

// observer makes a function a feed.Observer.
type observer func(delta *metadata.Delta, image *metadata.Image)

// Observe implements feed.Observer.
func (o observer) Observe(delta *metadata.Delta, image *metadata.Image) { o(delta, image) }

// run runs the components. They depend on those that were started before them.
func (n *Node) run(ctx context.Context) error {
	if err := n.open(); err != nil {
		return err
	}
	g := newStages(ctx)
	g.start("connections to other nodes", n.peers.Run)
	g.start("connections for probes", n.probes.Run)
	g.start("logins", n.runLogins)
	if n.admin != nil {
		g.start("admin listener", n.admin.run)
	}
	if err := n.start(ctx, g); err != nil {
		return errors.Join(err, n.halt(g))
	}
	select {
	case <-n.ready:
	default:
		return n.halt(g) // ctx has ended, or a component that reports it
	}
	select {
	case <-ctx.Done():
	case <-g.failed():
	}
	n.serving.Store(false)
	return n.stop(g)
}

// start brings the node into its cluster and starts to serve. It returns nil without that if ctx ends or a component fails.
func (n *Node) start(ctx context.Context, g *stages) error {
	ctx, cancel := g.within(ctx)
	defer cancel()
	if !n.alone {
		if err := n.serveNodes(g); err != nil {
			return err
		}
	}
	if n.newcomer {
		if err := n.join(ctx); err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
	}
	if err := n.build(ctx); err != nil {
		n.closeDirs()
		return err
	}
	g.start("log directories", n.runDirs)
	g.start("metadata feed", n.feed.Run)
	g.start("addresses with quotas", n.quotas.run)
	if n.alone && len(n.quorum.Voters()) > 1 { // others have joined since the file was written
		n.alone = false
		if err := n.serveNodes(g); err != nil {
			return err
		}
	}
	g.start("connections between voters", n.raft.Run)
	g.start(quorumStage, n.quorum.Run)
	g.start("failure detector", n.detect)
	n.server.Serve(early{n.table}, false)
	if !n.alone {
		g.start("meeting the other nodes", n.introduce)
	}
	select {
	case <-n.feed.Ready():
	case <-ctx.Done():
		return nil
	}
	g.start("coordinator", n.groups.Run)
	g.start("transactions", n.transactions.Run)
	g.start("state of share groups", n.shares.Run)
	g.start("share groups", n.delivery.Run)
	if err := n.server.Listen(); err != nil {
		return err
	}
	if n.alone {
		defer func() {
			if !n.serving.Load() {
				n.server.Close()
			}
		}()
	}
	if n.cfg.Broker {
		n.settle()
		n.noteStart()
		if err := n.register(ctx); err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
		g.start("replication", n.replicas.Replicate)
		g.start("log cleaner", n.cleaner.Run)
		g.start("heartbeat", n.heartbeat)
		g.start("watchdog of transactions", n.watchdog.Run)
		g.start("space of deleted topics", n.makeRoom)
		select {
		case <-n.unfenced:
		case <-ctx.Done():
			return nil
		}
		n.tellDifferences()
	}
	if n.cfg.Controller {
		g.start("controller registration", n.registerController)
	}
	n.server.Serve(n.table, true)
	if n.alone {
		g.start(serverStage, n.server.Run)
	}
	n.describe()
	n.serving.Store(true)
	close(n.ready)
	return nil
}

// serveNodes starts the server on the listener that other nodes use. The others open when the node is ready for clients.
func (n *Node) serveNodes(g *stages) error {
	if err := n.server.Listen(n.cfg.nodeListener()); err != nil {
		return err
	}
	g.start(serverStage, n.server.Run)
	return nil
}

// The names of stages that do not end in the reverse order of their start.
const serverStage, quorumStage = "server", "quorum"

// halt ends all components. A voter that leads first hands over to another one, for which it needs the server. The server is next,
// so that no request finds a component that has ended.
func (n *Node) halt(g *stages) error {
	if errors.Is(g.err(), quorum.ErrHung) {
		return g.abandon() // the others wait for the disk too, and the process has to end so that clients turn to other nodes
	}
	if n.quorum != nil && len(n.quorum.Voters()) > 1 {
		g.end(quorumStage)
	}
	g.end(serverStage)
	return g.stop()
}

// syncsAtStart is how many logs are flushed at a time during the start.
const syncsAtStart = 8

// settle flushes logs of the durable class after an unclean stop. Until then, their high watermarks may be too low,
// and consumers would not see all acknowledged records.
func (n *Node) settle() {
	var g errgroup.Group
	g.SetLimit(syncsAtStart)
	for _, p := range n.replicas.All() {
		l := p.Log()
		if b := l.Bounds(); l.Options().FlushBeforeAck && b.Flushed < b.End {
			g.Go(l.Sync)
		}
	}
	_ = g.Wait() // a directory that fails logs the reason, and the others continue
}

// stop stops the node. It lets the controller move the node's leaderships away, and then ends all components. The
// logs come last.
func (n *Node) stop(g *stages) error {
	if g.err() == nil && n.cfg.Broker {
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		n.resign(ctx)
		cancel()
	}
	err := n.halt(g)
	if err == nil {
		err = leaveCleanStop(n.host.Disk, n.metadata.Path(), n.epoch.Load())
	}
	return err
}

// runDirs runs all directories.
func (n *Node) runDirs(ctx context.Context) error {
	if slices.Contains(n.dirs, n.metadata) {
		return n.replicas.Run(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg sync.WaitGroup
	var err error
	wg.Go(func() {
		defer cancel()
		err = n.metadata.Run(ctx)
	})
	other := n.replicas.Run(ctx)
	cancel()
	wg.Wait()
	return errors.Join(err, other)
}

// closeDirs closes the directories of a node that could not be built.
func (n *Node) closeDirs() {
	all := n.dirs
	if n.metadata != nil && !slices.Contains(all, n.metadata) {
		all = append(all, n.metadata)
	}
	for _, d := range all {
		if err := d.Close(); err != nil {
			n.log.Warn("could not close a log directory", "event", "log_dir_close_failed", "directory", d.Path(), "error", err)
		}
	}
}

// Ready returns a channel that is closed when clients can produce and consume.
func (n *Node) Ready() <-chan struct{} { return n.ready }

// Info describes the node. Call it after Ready.
func (n *Node) Info() Info { return n.info }

func (n *Node) describe() {
	image := n.feed.Image()
	n.info = Info{ClusterID: n.clusterID, New: n.fresh, Topics: image.NumTopics(), ReadyIn: time.Since(n.started)}
	for _, p := range n.replicas.All() {
		n.info.Bytes += p.Log().Size()
	}
	_, n.info.Free = n.dirs[0].Usage()
	if n.admin != nil {
		scheme := "http://"
		if (Listener{Protocol: n.cfg.AdminProtocol}).tls() {
			scheme = "https://"
		}
		n.info.Admin = scheme + n.admin.listener.Addr().String()
	}
	for _, l := range n.cfg.Listeners {
		if !l.Controller || !n.cfg.Broker {
			n.info.Addr = n.server.Addr(l.Name).String()
			break
		}
	}
}

// value returns the normalized value of a broker key at the start, without changes that were made while the broker ran.
func (n *Node) value(key string) string {
	return n.cfg.Keys.String(config.Broker, key, config.Layers{Static: n.cfg.Static})
}

func (n *Node) int(key string) int64 {
	return n.cfg.Keys.Int64(config.Broker, key, config.Layers{Static: n.cfg.Static})
}

// duration returns the value of a key that is in milliseconds.
func (n *Node) duration(key string) time.Duration {
	return time.Duration(n.int(key)) * time.Millisecond
}

// topicOptions returns the options of a topic's logs, from its own configuration and that of the broker.
func (n *Node) topicOptions(image *metadata.Image, topic string) (commitlog.Options, error) {
	layers := n.layers(image)
	layers.Resource = image.Config(metadata.TopicResource, topic)
	opts, err := commitlog.OptionsFrom(func(name string) string {
		if _, ok := n.cfg.Keys.Lookup(config.Topic, name); ok {
			return n.cfg.Keys.String(config.Topic, name, layers)
		}
		return n.cfg.Keys.String(config.Broker, name, layers) // logs obey it, but it cannot be set on a topic
	})
	if t := image.Topic(topic); t != nil {
		opts.DeletedAt, opts.AwayMs = t.Origin.DeletedAt, t.Origin.Away
	}
	opts.Reserved = topic == coordinator.OffsetsTopic || topic == coordinator.TransactionsTopic || topic == coordinator.SharesTopic
	return opts, err
}

// groupValue implements group.Options.Value.
func (n *Node) groupValue(image *metadata.Image, group, key string) string {
	layers := n.layers(image)
	if _, ok := n.cfg.Keys.Lookup(config.Group, key); !ok {
		return n.cfg.Keys.String(config.Broker, key, layers)
	}
	layers.Resource = image.Config(metadata.GroupResource, group)
	return n.cfg.Keys.String(config.Group, key, layers)
}

// layers returns the broker's current configuration.
func (n *Node) layers(image *metadata.Image) config.Layers {
	return config.Layers{
		Broker:         image.Config(metadata.BrokerResource, strconv.Itoa(int(n.cfg.NodeID))),
		ClusterDefault: image.Config(metadata.BrokerResource, ""),
		Static:         n.file,
	}
}

// reconfigure applies changes of the broker's configuration to the server. Logs learn of them from the replicas.
func (n *Node) reconfigure(delta *metadata.Delta, image *metadata.Image) {
	changed := slices.ContainsFunc(delta.Configs, func(r metadata.ConfigResource) bool { return r.Type == metadata.BrokerResource })
	if !changed || n.server == nil {
		return
	}
	layers := n.layers(image)
	n.server.SetLimits(n.limits(layers))
	n.cordon(layers)
	n.cleaner.SetOptions(commitlog.CleanerOptionsFrom(func(key string) string { return n.cfg.Keys.String(config.Broker, key, layers) }))
	var idle []string
	for _, set := range []map[string]string{layers.Broker, layers.ClusterDefault} {
		for name := range set {
			if k, ok := n.cfg.Keys.LookupListener(name); ok && k.NoEffect != "" {
				idle = append(idle, name)
			}
		}
	}
	n.tellNoEffect(idle)
}

// tellNoEffect logs which keys are set but have no effect.
func (n *Node) tellNoEffect(keys []string) {
	if len(keys) > 0 {
		slices.Sort(keys)
		n.log.Info("some configuration keys that are set have no effect", "event", "config_no_effect", "keys", slices.Compact(keys))
	}
}

// replicationLimits returns what the broker's current configuration says about copying partitions.
func (n *Node) replicationLimits(image *metadata.Image) replica.Limits {
	layers := n.layers(image)
	return replica.LimitsFrom(func(key string) string { return n.cfg.Keys.String(config.Broker, key, layers) })
}

// limits returns the limits of the server. It leaves out overrides by address if a host name in them cannot be resolved.
func (n *Node) limits(l config.Layers) server.Limits {
	get := func(key string) string { return n.cfg.Keys.String(config.Broker, key, l) }
	limits, err := server.LimitsFrom(get)
	if err != nil {
		n.log.Error("max.connections.per.ip.overrides is ignored", "event", "limits_unusable", "error", err)
		limits, _ = server.LimitsFrom(func(key string) string {
			if key == "max.connections.per.ip.overrides" {
				return ""
			}
			return get(key)
		})
	}
	return limits
}

func (n *Node) serverConfig() (server.Config, error) {
	c, err := server.ConfigFrom(n.value)
	if err != nil {
		return c, err
	}
	c.Growing = true
	c.Listen, c.Descriptors, c.DrainTimeout, c.Now = n.host.Listen, n.host.Descriptors, n.cfg.DrainTimeout, n.host.Now
	seen := new(sasl.Seen)
	for _, l := range n.cfg.Listeners {
		s := server.Listener{Name: l.Name, Internal: !n.cfg.forClients(l)}
		if tls := n.certificates[l.Name]; tls != nil {
			s.Security = tls
		}
		if o, ok := n.cfg.Logins[l.Name]; ok {
			o.Credential, o.Token, o.Known, o.Secret, o.Kerberos.Seen = n.credential, n.token, n.knowsUsers, n.secret, seen
			if s.Login, err = sasl.New(o, n.loggers.of("server")); err != nil {
				return c, fmt.Errorf("listener %s: %w", l.Name, err)
			}
			n.logins = append(n.logins, s.Login)
		}
		for _, host := range l.Hosts {
			s.Addrs = append(s.Addrs, net.JoinHostPort(host, strconv.Itoa(l.Port)))
		}
		c.Listeners = append(c.Listeners, s)
	}
	return c, nil
}

// controllerListeners returns the names of the listeners for controllers.
func (n *Node) controllerListeners() (names []string) {
	for _, l := range n.cfg.Listeners {
		if l.Controller {
			names = append(names, l.Name)
		}
	}
	return names
}

// brokerAddress returns where other brokers reach a broker.
func (n *Node) brokerAddress(b *metadata.Broker) (addr string, ok bool) {
	e, ok := b.Endpoint(n.cfg.InterBroker)
	return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))), ok
}

// send makes a request to a broker. It fails when the broker is fenced.
func (n *Node) send(ctx context.Context, node int32, q wire.Message) (wire.Message, error) {
	b := n.feed.Image().Broker(node)
	if b == nil {
		return nil, fmt.Errorf("broker %d is not registered", node)
	}
	addr, ok := n.brokerAddress(b)
	if !ok {
		return nil, fmt.Errorf("broker %d has registered no address for other brokers", node)
	}
	ctx, cancel := context.WithTimeout(ctx, n.duration("request.timeout.ms"))
	defer cancel()
	ctx, done := n.fences.until(ctx, node)
	defer done()
	return n.peers.Call(ctx, addr, q)
}

// endpoint returns the address that a client on conn is told for a broker: the one that the broker advertises for
// the client's listener. If this broker has none configured, it is the address that the client already uses.
func (n *Node) endpoint(b *metadata.Broker, conn *rpc.Conn) (host string, port int32, ok bool) {
	if b.ID == n.cfg.NodeID {
		if _, fixed := n.cfg.Advertised[conn.Listener]; !fixed {
			if a, isTCP := conn.Local.(*net.TCPAddr); isTCP {
				return a.IP.String(), int32(a.Port), true
			}
		}
	}
	e, ok := b.Endpoint(conn.Listener)
	return e.Host, int32(e.Port), ok
}
