package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/node/admin"
)

// errInterrupted ends a start because the caller has stopped the node, or because a stage has failed and reports its own error.
var errInterrupted = errors.New("the start was interrupted")

// start brings the node into its cluster and makes it ready. Each stage that a step starts depends on the earlier ones.
func (n *instance) start(ctx context.Context) error {
	ctx, cancel := n.stages.CancelOnFailure(ctx)
	defer cancel()
	for _, step := range []func(context.Context) error{
		n.logConfigWarnings,
		n.openNetwork,
		n.joinCluster,
		n.build,
		n.startMetadata,
		n.awaitOtherLeaders,
		n.startCoordinators,
		n.listenForClients,
		n.registerBroker,
		n.registerController,
		n.startBackup,
		n.serveClients,
	} {
		if err := step(ctx); err != nil {
			if n.network != nil && n.identity.Alone {
				n.network.server.Close() // no stage runs it yet
			}
			return err
		}
	}
	return nil
}

func (n *instance) logConfigWarnings(context.Context) error {
	for _, w := range n.cfg.Warnings {
		n.log.Warn("the configuration may not do what you want", "event", "config_warning", "warning", w)
	}
	if n.cfg.DirsByDefault {
		n.log.Warn("the configuration may not do what you want", "event", "config_warning", "warning",
			"the system may delete the data in "+n.cfg.LogDirs[0]+"; stop the node, move that directory, and name it in log.dirs")
	}
	logNoEffect(n.log, n.cfg.NoEffect)
	return nil
}

// openNetwork starts the connections to other nodes and the admin listener, and answers other nodes if there are any.
func (n *instance) openNetwork(context.Context) (err error) {
	if n.network, err = newNetwork(n.environment); err != nil {
		return err
	}
	n.admin, err = admin.Open(admin.Options{
		Config: n.cfg, Listen: n.host.Listen, Loggers: n.loggers, Registerer: n.reg, Started: n.started,
		Logins: n.network.logins, Credentials: n.network.credentials, Joining: n.network.discovery.Waiting, Warnings: n.serviceProblems,
	})
	if err != nil {
		return err
	}
	n.stages.Start("connections to other nodes", n.network.peers.Run)
	if n.network.brokers != n.network.peers {
		n.stages.Start("connections to other brokers", n.network.brokers.Run)
	}
	n.stages.Start("connections for probes", n.network.probes.Run)
	n.stages.Start("logins", n.network.runLogins)
	n.stages.Start("admin listener", n.admin.Run)
	if n.identity.Alone {
		return nil
	}
	return n.serveNodes()
}

// joinCluster lets a node without metadata find the other nodes.
func (n *instance) joinCluster(ctx context.Context) error {
	if !n.identity.Newcomer {
		return nil
	}
	return orInterrupted(ctx, n.network.discovery.Join(ctx))
}

// startMetadata starts the logs and the quorum, and waits until the node has the cluster's metadata.
func (n *instance) startMetadata(ctx context.Context) error {
	net, control := n.network, n.control
	n.stages.Start("log directories", func(ctx context.Context) error { return n.dirs.run(ctx, n.data.replicas.Run) })
	n.stages.Start("metadata feed", control.feed.Run)
	n.stages.Start("addresses with quotas", n.quotas.run)
	if n.identity.Alone && len(control.quorum.Voters()) > 1 { // others have joined since the file was written
		n.identity.Alone = false
		if err := n.serveNodes(); err != nil {
			return err
		}
	}
	n.stages.Start("connections between voters", control.transport.Run)
	n.stages.Start(quorumStage, control.quorum.Run)
	n.stages.Start("balancer", control.balancer.Run)
	n.stages.Start("failure detector", func(ctx context.Context) error {
		return n.cluster.DetectFailures(ctx, net.probes, net.discovery.MeetRequest, n.loggers.Logger("detector"))
	})
	net.server.Serve(early{n.handlers}, false)
	if !n.identity.Alone {
		n.stages.Start("meeting the other nodes", net.discovery.Introduce)
	}
	return await(ctx, control.feed.Ready())
}

// awaitOtherLeaders holds back a broker that has lost a write-ahead log. The node votes meanwhile: the metadata log is never in
// a write-ahead log.
func (n *instance) awaitOtherLeaders(ctx context.Context) error {
	return orInterrupted(ctx, n.broker.AwaitOtherLeaders(ctx))
}

func (n *instance) startCoordinators(context.Context) error {
	n.stages.Start("coordinator", n.data.groups.Run)
	n.stages.Start("transactions", n.data.transactions.Run)
	n.stages.Start("state of share groups", n.data.shares.Run)
	n.stages.Start("share groups", n.data.delivery.Run)
	return nil
}

// listenForClients opens the remaining listeners, so that the broker knows the addresses to register.
func (n *instance) listenForClients(context.Context) error { return n.network.server.Listen() }

// registerBroker registers the broker, starts replication and heartbeats, and waits until the controller unfences it.
func (n *instance) registerBroker(ctx context.Context) error {
	if !n.cfg.Broker {
		return n.broker.ForgetLostWALs() // it has no replicas
	}
	n.data.syncDurableLogs()
	if err := n.broker.RecordStart(); err != nil {
		return err
	}
	n.data.tiers.CompareStores(ctx, n.broker.NoteStore)
	if err := n.broker.Register(ctx); err != nil {
		return orInterrupted(ctx, err)
	}
	if err := n.broker.ForgetLostWALs(); err != nil {
		return err
	}
	n.stages.Start("replication", n.data.replicas.Replicate)
	n.stages.Start("tiered storage", n.data.tiers.Run)
	n.stages.Start("erasures", n.data.eraser.Run)
	n.stages.Start("log cleaner", n.data.cleaner.Run)
	n.stages.Start("key indexes", n.data.keyIndexes.Run)
	n.stages.Start("heartbeat", n.broker.SendHeartbeats)
	n.stages.Start("teams", func(ctx context.Context) error { return n.data.teams.run(ctx, n.control.link) })
	n.stages.Start("saturation of disks", n.data.saturation.run)
	n.stages.Start("watchdog of transactions", n.data.watchdog.Run)
	n.stages.Start("space of deleted topics", spaceReclaimer{dirs: n.dirs.data, cluster: n.cluster, log: n.log}.run)
	if err := await(ctx, n.broker.Unfenced()); err != nil {
		return err
	}
	n.stages.Start("growing topics", n.data.growths.Run)
	n.stages.Start("load reports", n.data.replicas.ReportLoad)
	logDifferences(n.log, n.cfg, n.cluster.Image())
	return nil
}

func (n *instance) registerController(context.Context) error {
	if n.cfg.Controller {
		n.stages.Start("controller registration", n.broker.Member.RegisterController)
	}
	return nil
}

// serveClients enables all APIs and marks the node as ready.
func (n *instance) serveClients(context.Context) error {
	n.network.server.Serve(n.handlers, true)
	if n.identity.Alone {
		n.stages.Start(serverStage, n.network.server.Run)
	}
	n.info = n.describe()
	n.admin.SetPhase(admin.Serving)
	close(n.ready)
	return nil
}

// serveNodes starts the server on the listener that other nodes use. The others open when the node is ready for clients.
func (n *instance) serveNodes() error {
	if err := n.network.server.Listen(n.cfg.NodeListener()); err != nil {
		return err
	}
	n.stages.Start(serverStage, n.network.server.Run)
	return nil
}

func (n *instance) describe() Info {
	info := Info{
		ClusterID: n.identity.ClusterID, New: n.identity.NewCluster, Topics: n.cluster.Image().NumTopics(),
		Admin: n.admin.URL(), ReadyIn: time.Since(n.started),
	}
	for _, p := range n.data.replicas.All() {
		info.Bytes += p.Log().Size()
	}
	_, info.Free = n.dirs.data[0].Usage()
	for _, l := range n.cfg.Listeners {
		if !l.Controller || !n.cfg.Broker {
			info.Addr = n.network.server.Addr(l.Name).String()
			break
		}
	}

	info.ClientAddr = info.Addr
	if i := slices.IndexFunc(n.cfg.Listeners, n.cfg.ForClients); i >= 0 {
		info.ClientAddr = n.network.server.Addr(n.cfg.Listeners[i].Name).String()
	}
	return info
}

// await waits until done is closed, or returns errInterrupted.
func await(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return errInterrupted
	}
}

// orInterrupted replaces the error of a step whose context has ended.
func orInterrupted(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return errInterrupted
	}
	return err
}
