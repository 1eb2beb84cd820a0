package node

import (
	"context"
	"sync/atomic"

	"github.com/klamm/klamm/internal/broker/api"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/cluster/feed"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/node/admin"
	"github.com/klamm/klamm/internal/node/membership"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// build opens the directories and creates the components of a node that has a cluster. It starts none of them.
func (n *instance) build(ctx context.Context) (err error) {
	defer func() {
		if err != nil {
			n.dirs.close(n.log)
		}
	}()
	e, net := n.environment, n.network
	if err := n.dirs.open(e); err != nil {
		return err
	}
	previousEpoch, err := membership.TakeCleanStop(e.host.Disk, n.dirs.metadata.Path())
	if err != nil {
		return err
	}
	epoch := new(atomic.Int64)
	epoch.Store(-1)
	if n.data, err = newDataPlane(e, n.dirs.data, net.brokers, epoch.Load); err != nil {
		return err
	}
	data := n.data

	addresses := &membership.Addresses{Config: e.cfg, Identity: e.identity, Cluster: e.cluster, Dial: e.host.Dial, Listening: net.server.Addr}
	n.broker = membership.NewBroker(
		membership.Member{
			Config: e.cfg, Identity: e.identity, Cluster: e.cluster, Discovery: net.discovery, Addresses: addresses,
			Logger: e.log, Memory: e.host.Memory,
		},
		membership.BrokerOptions{
			Disk: e.host.Disk, Descriptors: e.host.Descriptors,
			Dirs: n.dirs.data, MetadataDir: n.dirs.metadata, Replicas: data.replicas,
			Epoch: epoch, PreviousEpoch: previousEpoch, HasStore: e.store != nil,
		})
	data.growths = newGrowths(e, data, net.server)
	limiter := newClientLimiter(e.cfg, net.server)
	n.quotas = newQuotas(e.log, limiter.apply)

	authorizer, observers := newAuthorizer(e.cfg)
	observers = append(observers,
		&net.credentials.deletions,
		data.schemas, data.delays, data.replicas, data.groups, data.transactions, data.shares, data.delivery,
		data.tiers, observer(data.observePoints), data.eraser, data.telemetry, data.teams, data.growths,
		&reconfigurer{keys: e.cfg.Keys, dynamic: data.dynamic, server: net.server, cleaner: data.cleaner, broker: n.broker, log: e.log},
		n.quotas, e.cluster, observer(data.noticeRestoredTopics), n.broker, data.brokers.fences, n.admin)
	if n.control, err = openControlPlane(ctx, e, net, addresses, &n.dirs, observers); err != nil {
		return err
	}
	control := n.control
	control.quorum.StartingUntil(n.ready)

	handlers := newHandlers(e, n.dirs.data, data, control, net.discovery, authorizer)
	n.handlers, limiter.handlers = handlers, handlers
	if e.host.Interceptor != nil {
		n.handlers = e.host.Interceptor.Over(handlers, control.topicName, e.log)
	}

	net.credentials.attach(control.feed, control.quorum)
	n.admin.Attach(admin.Components{
		ClusterID: e.identity.ClusterID, Feed: control.feed, Quorum: control.quorum, Authorizer: authorizer,
		Replicas: data.replicas, Groups: data.groups, Telemetry: data.telemetry, LogDirs: n.dirs.data, AllDirs: n.dirs.all(),
		Server: net.server, Certificates: net.certificates, Registering: n.broker.Waiting, Lag: data.lag, Delivery: data.delivery,
	})
	return nil
}

// newAuthorizer returns the configured authorizer, and the observers that keep it up to date.
func newAuthorizer(cfg *nodeconfig.Config) (auth.Authorizer, []feed.Observer) {
	if cfg.Value("authorizer.class.name") == "" {
		return auth.Open{}, nil
	}
	open := cfg.Keys.Bool(config.Broker, acl.KeyOpen, config.Layers{Static: cfg.Static})
	lists := acl.New(acl.Options{Super: cfg.SuperUsers, Open: open})
	return lists, []feed.Observer{lists}
}

// newHandlers returns the handlers of all APIs.
func newHandlers(
	e environment, dirs []*commitlog.Dir, data *dataPlane, control *controlPlane, discovery *membership.Discovery, authorizer auth.Authorizer,
) *api.Broker {
	cfg := e.cfg
	return api.New(api.Deps{
		NodeID: cfg.NodeID, ClusterID: e.identity.ClusterID, Authorizer: authorizer, Nodes: cfg.TrustedNodes(),
		Keys: cfg.Keys, Static: data.dynamic.Static(), ControllerListeners: cfg.ControllerListeners(), InterBroker: cfg.InterBroker,
		Endpoint: func(b *metadata.Broker, conn *rpc.Conn) (string, int32, bool) { return clientEndpoint(cfg, b, conn) },

		Dirs: dirs, Replicas: data.replicas, Codecs: data.codecs, Delivery: data.delivery, Telemetry: data.telemetry, Schemas: data.schemas,
		Store: data.storeAPI(), StoreIgnored: cfg.StoreIgnored, Points: data.pointsAPI(),
		Delays: data.delays, Saturated: data.saturation.saturated,
		Services: e.host.Services, Teams: &data.teams.meters, TeamListeners: teamListeners(cfg),
		Groups: data.groups, Transactions: data.transactions, Shares: data.shares, Router: data.router, Send: data.brokers.send,
		Lag: data.lag, Cuts: data.cuts, Growths: data.growths, ErasureProblem: data.eraser.Problem,
		KeyIndexes: data.keyIndexes,

		Controller: control.link, Quorum: control.balancer, MetadataLog: control.quorum, Feed: control.feed,
		Meet: discovery.Meet, Raft: control.receive,
		Balancer: func(ctx context.Context) *balancing.Status { return control.balancer.Describe(ctx, e.cluster.Ask) },

		Loggers: apiLoggers{e.loggers}, Logger: e.loggers.Logger("api"), Audit: e.loggers.Logger("audit"), Registerer: e.reg,
	})
}
