package node

import (
	"context"
	"path"

	"github.com/klamm/klamm/internal/cluster/balancer"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/feed"
	"github.com/klamm/klamm/internal/cluster/quorum"
	"github.com/klamm/klamm/internal/node/membership"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// controlPlane holds the metadata log and the ways to the other controllers.
type controlPlane struct {
	feed      *feed.Feed
	transport *membership.Transport // between the voters
	quorum    *quorum.Quorum
	balancer  *balancer.Engine // the quorum, with the balancer beside it
	link      *membership.Link // to the active controller, wherever it runs
}

// openControlPlane opens the metadata log, and makes the node known as a member of its cluster. The observers see each
// change of the metadata in their order.
func openControlPlane(
	ctx context.Context, e environment, net *network, addresses *membership.Addresses, dirs *logDirs, observers []feed.Observer,
) (*controlPlane, error) {
	cfg, clusterID, dir := e.cfg, e.identity.ClusterID, dirs.metadata
	log, err := quorum.OpenLog(dir, cfg.Int("metadata.log.segment.bytes"))
	if err != nil {
		return nil, err
	}
	users, err := readFirstUsers(e.host.Disk, dir.Path())
	if err != nil {
		return nil, err
	}
	self, listeners := quorum.Voter{ID: cfg.NodeID, Directory: dir.Meta().DirectoryID}, []string{cfg.NodeListener()}
	engine, err := balancer.New(balancer.Options{
		Keys: cfg.Keys, Static: cfg.Static, Clock: e.host.Now, Logger: e.loggers.Logger("balancer"), Registerer: e.reg,
	})
	if err != nil {
		return nil, err
	}
	p := &controlPlane{
		balancer:  engine,
		feed:      feed.New(clusterID, append(observers, engine)...),
		transport: membership.NewTransport(net.peers, clusterID, self, listeners, e.loggers.Logger("quorum")),
	}
	p.transport.Find = net.discovery.FindVoter
	p.transport.Starvation = e.cluster.Starvation()
	o := quorum.Options{
		NodeID: self.ID, Directory: self.Directory, ClusterID: clusterID,
		FS: e.host.Disk, Path: path.Join(dir.Path(), controller.ClusterMetadataTopic+"-0"), Log: log,
		Voters: e.identity.InitialVoters, AutoJoin: cfg.AutoJoin && cfg.Controller, Partition: dirs.anyPartition,
		Transport: p.transport, Call: net.peers.Call, Clash: net.discovery.CheckDuplicate,
		Keys: cfg.Keys, Static: cfg.Static, Defaults: controller.DefaultsFrom(cfg.Value), FirstUsers: append(users, cfg.FirstUsers...),
		Starvation: e.cluster.Starvation(), Clock: e.host.Now, Feed: p.feed, Logger: e.loggers.Logger("quorum"), Registerer: e.reg,
	}
	o.FirstACLs = cfg.FirstACLs
	o.Descriptors = e.host.Descriptors
	o.Endpoints, o.Servers = addresses.Quorum(ctx)
	o.Configure(cfg.Value)
	open := quorum.New
	if e.identity.Observer {
		open = quorum.NewObserver
	}
	if p.quorum, err = open(o); err != nil {
		return nil, err
	}
	p.balancer.Quorum = p.quorum
	p.link = membership.NewLink(membership.LinkOptions{
		ClusterID: clusterID, NodeID: cfg.NodeID, Local: p.balancer, Leader: p.quorum.Leader, Voters: p.quorum.Voters,
		Servers: o.Servers, Listeners: listeners, Peers: net.peers, Meet: net.discovery.MeetRequest, Feed: p.feed,
	})
	p.quorum.Watch(p.link)
	e.cluster.Attach(p.feed, p.quorum, p.link)
	if len(users) > 0 && len(p.feed.Image().Brokers()) > 0 { // they exist, or somebody has deleted them
		if err := forgetFirstUsers(e.host.Disk, dir.Path()); err != nil {
			return nil, err
		}
	}
	net.discovery.MarkJoined()
	return p, nil
}

// receive passes raft's messages from another voter to the quorum.
func (p *controlPlane) receive(q *wire.RaftRequest) *wire.RaftResponse {
	return p.transport.Receive(q, p.quorum.Step)
}

// topicName returns the name of the topic with that id, or "" if it does not exist.
func (p *controlPlane) topicName(id wire.UUID) string {
	if t := p.feed.Image().TopicByID(id); t != nil {
		return t.Name
	}
	return ""
}

// observer makes a function a feed.Observer.
type observer func(delta *metadata.Delta, image *metadata.Image)

// Observe implements feed.Observer.
func (o observer) Observe(delta *metadata.Delta, image *metadata.Image) { o(delta, image) }
