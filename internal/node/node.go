package node

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/cluster/quorum"
	"github.com/klamm/klamm/internal/node/admin"
	"github.com/klamm/klamm/internal/node/membership"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/process/logging"
	"github.com/klamm/klamm/internal/process/stages"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// stopTimeout is how long a stopping node waits until the controller has moved its leaderships away.
const stopTimeout = 5 * time.Second

// environment is what the parts of a node are built from.
type environment struct {
	cfg      *nodeconfig.Config
	host     Host
	loggers  *logging.Loggers
	log      *slog.Logger // for this package and those below it; the others have their own
	reg      prometheus.Registerer
	identity *membership.Identity
	cluster  *membership.Cluster
	store    objectstore.Store // nil without tiered storage
}

// Node is a broker and a controller.
//
// It is an interface to hide the node's parts from the compiler: a package compiles every generic type that its own
// types reach through fields and methods, and the coordinators' types would cost each user a second.
type Node interface {
	// Run runs the node until ctx ends, and then stops it cleanly. It returns the error that stopped it, or nil.
	Run(ctx context.Context) error

	// Ready returns a channel that is closed when clients can produce and consume.
	Ready() <-chan struct{}

	// Info describes the node. Call it after Ready.
	Info() Info

	// AdminAddr returns the address (host:port) of the admin listener, or "" if there is none. Call it after Ready.
	AdminAddr() string

	// CreateTopics creates topics on a node that is ready, and returns when they accept records. It does not change
	// topics that already exist. The error names the first topic that could not be created.
	CreateTopics(ctx context.Context, topics []Topic) error

	// AwaitTopic returns nil once a node that is ready knows a topic. It returns an error if ctx ends or the node
	// stops first.
	AwaitTopic(ctx context.Context, name string) error

	// AwaitRestore calls done with the cluster's incarnation, which is nil without a restore, until it returns true. It
	// does so at once, and after each change of the metadata. It fails like AwaitTopic.
	AwaitRestore(ctx context.Context, done func(*points.Incarnation) bool) error

	// AwaitDelayTopics returns the delay topics, sorted by name, once they differ from known. It fails only if ctx
	// ends. The node must be ready.
	AwaitDelayTopics(ctx context.Context, known []delay.Topic) ([]delay.Topic, error)

	// Metadata returns the metadata as the node knows it. The node must be ready.
	Metadata() *metadata.Image

	// HasTopic reports whether a topic exists, or was deleted and can be restored. The node must be ready.
	HasTopic(name string) bool
}

// instance implements Node.
type instance struct {
	environment
	stages *stages.Group

	// These exist before the node has a cluster.
	network *network
	admin   *admin.Admin

	// These are set by build.
	dirs     logDirs
	data     *dataPlane
	control  *controlPlane
	broker   *membership.Broker
	quotas   *quotas
	handlers rpc.Table

	started time.Time
	ready   chan struct{}
	info    Info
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
	// ClientAddr is like Addr, but skips the listener between brokers if there is another one for clients.
	ClientAddr string
	// Admin is the URL of the admin listener, or "" if there is none.
	Admin string
	// Free is the free space on the disk of the first log directory, in bytes.
	Free int64
	// ReadyIn is how long the node took to start.
	ReadyIn time.Duration
}

// New returns a node that is not running yet. It checks that the directories belong to the node, and creates
// those that do not exist.
func New(cfg nodeconfig.Config, h Host, log *slog.Logger, reg prometheus.Registerer) (Node, error) {
	started := time.Now()
	if err := CheckDirs(cfg, h); err != nil {
		return nil, err
	}

	identity, err := membership.Identify(&cfg, h.Disk)
	if err != nil {
		return nil, err
	}
	store, err := openStore(&cfg, h)
	if err != nil {
		return nil, err
	}
	loggers := newLoggers(log.Handler())
	e := environment{
		cfg: &cfg, host: h, loggers: loggers, log: loggers.Logger("node"), reg: reg,
		identity: identity, cluster: membership.NewCluster(&cfg), store: store,
	}
	return &instance{environment: e, started: started, ready: make(chan struct{})}, nil
}

// Run implements Node.
func (n *instance) Run(ctx context.Context) error {
	n.stages = stages.NewGroup(ctx)
	if err := n.start(ctx); errors.Is(err, errInterrupted) {
		return n.stopStages()
	} else if err != nil {
		return errors.Join(err, n.stopStages())
	}
	select {
	case <-ctx.Done():
	case <-n.stages.Failed():
	}
	return n.stop()
}

// Ready implements Node.
func (n *instance) Ready() <-chan struct{} { return n.ready }

// Info implements Node.
func (n *instance) Info() Info { return n.info }

// AdminAddr implements Node.
func (n *instance) AdminAddr() string { return n.admin.Addr() }

// stop lets the controller move the node's leaderships away, and then stops all stages. The logs come last.
func (n *instance) stop() error {
	n.admin.SetPhase(admin.Stopping)
	if n.stages.Err() == nil && n.cfg.Broker {
		n.data.delivery.Drain(n.stages.Failed()) // while this broker leads, and its workers are connected

		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		n.broker.ControlledShutdown(ctx)
		cancel()
	}
	if err := n.stopStages(); err != nil {
		return err
	}
	return membership.LeaveCleanStop(n.host.Disk, n.dirs.metadata.Path(), n.broker.Epoch.Load())
}

// The names of stages that do not end in the reverse order of their start.
const serverStage, quorumStage = "server", "quorum"

// stopStages stops all stages. A voter that leads first hands over to another one, for which it needs the server. The server
// is next, so that no request finds a component that has ended.
func (n *instance) stopStages() error {
	if errors.Is(n.stages.Err(), quorum.ErrHung) {
		return n.stages.Abandon() // the others wait for the disk too, and the process has to end so that clients turn to other nodes
	}
	if n.control != nil && len(n.control.quorum.Voters()) > 1 {
		n.stages.Stop(quorumStage)
	}
	n.stages.Stop(serverStage)
	return n.stages.StopAll()
}
