// Package membership makes a node a member of its cluster. It covers the node's identity, the discovery of other nodes,
// registration, heartbeats, probes of log directories, and the connections to the controllers.
package membership

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/broker/api"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/detector"
	"github.com/klamm/klamm/internal/cluster/feed"
	"github.com/klamm/klamm/internal/cluster/peer"
	"github.com/klamm/klamm/internal/cluster/quorum"
	"github.com/klamm/klamm/internal/cluster/starvation"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Cluster is a node's view of its cluster: the metadata, the voters and the way to the active controller. The quorum opens
// after the components that observe the metadata, so they hold a Cluster and use it once Attach has been called.
type Cluster struct {
	cfg       *nodeconfig.Config
	feed      *feed.Feed
	quorum    *quorum.Quorum
	link      api.Controller
	multiNode chan struct{}                     // closed once the cluster has other nodes
	detector  atomic.Pointer[detector.Detector] // nil until it runs

	starvation starvation.Meter
}

// NewCluster returns a Cluster that is not attached yet.
func NewCluster(cfg *nodeconfig.Config) *Cluster {
	return &Cluster{cfg: cfg, multiNode: make(chan struct{})}
}

// Attach supplies the quorum once it is open. Call it before the feed runs.
func (c *Cluster) Attach(f *feed.Feed, q *quorum.Quorum, link api.Controller) {
	c.feed, c.quorum, c.link = f, q, link
	c.Observe(nil, f.Image())
}

// Image returns the current metadata.
func (c *Cluster) Image() *metadata.Image { return c.feed.Image() }

// Starvation returns the meter that all parts of this node share.
func (c *Cluster) Starvation() *starvation.Meter { return &c.starvation }

// Observe implements feed.Observer. It notices when the cluster first has other nodes, and tells the detector of changes.
func (c *Cluster) Observe(_ *metadata.Delta, image *metadata.Image) {
	if d := c.detector.Load(); d != nil {
		d.Wake()
	}

	select {
	case <-c.multiNode:
	default:
		if c.hasOtherNodes(image) {
			close(c.multiNode)
		}
	}
}

// DetectFailures runs the failure detector from the time when there are other nodes to watch until ctx ends.
func (c *Cluster) DetectFailures(ctx context.Context, probes *peer.Client, self func() *wire.MeetRequest, log *slog.Logger) error {
	select {
	case <-c.multiNode:
	case <-ctx.Done():
		return nil
	}
	d := detector.New(detector.Options{
		NodeID: c.cfg.NodeID, Peers: probes, Quorum: c.quorum, Image: c.feed.Image,
		Voters: c.voterIDs, Address: c.nodeAddress, Self: self, Starvation: &c.starvation, Logger: log,
	})

	c.detector.Store(d)
	c.quorum.Watch(d)
	defer c.quorum.Unwatch(d)
	return d.Run(ctx)
}

// InTouch reports whether this node has heard of what the controller decided until a moment ago.
func (c *Cluster) InTouch(now time.Time) bool { return c.quorum.InTouch(now) }

// Ask sends a request of this broker to the controller, and waits until the broker has applied the result.
func (c *Cluster) Ask(ctx context.Context, q wire.Message) (wire.Message, error) {
	_, version := q.Versions()
	response, at, err := c.link.Ask(ctx, controller.Asker{Version: version, Broker: c.cfg.NodeID}, q)
	if err == nil {
		err = c.feed.Reached(ctx, at)
	}
	return response, err
}

// hasOtherNodes reports whether the cluster has other nodes.
func (c *Cluster) hasOtherNodes(image *metadata.Image) bool {
	return slices.ContainsFunc(image.Brokers(), func(b *metadata.Broker) bool { return b.ID != c.cfg.NodeID }) ||
		slices.ContainsFunc(c.quorum.Voters(), func(v quorum.Voter) bool { return v.ID != c.cfg.NodeID })
}

// controllerIsRemote reports whether another node is the controller, as far as this one knows.
func (c *Cluster) controllerIsRemote() bool {
	id, _, ok := c.link.Leader()
	return ok && id != c.cfg.NodeID
}

// voterIDs returns the node ids of the voters.
func (c *Cluster) voterIDs() (ids []int32) {
	for _, v := range c.quorum.Voters() {
		ids = append(ids, v.ID)
	}
	return ids
}

// nodeAddress returns where a node answers Meet: at its controller's endpoint, or at the one for other brokers if it has none.
func (c *Cluster) nodeAddress(id int32) (addr string, ok bool) {
	for _, v := range c.quorum.Voters() {
		if v.ID == id {
			return endpointOf(v.Endpoints, []string{c.cfg.NodeListener()})
		}
	}
	image := c.feed.Image()
	if r := image.Controller(id); r != nil && len(r.EndPoints) > 0 {
		return net.JoinHostPort(r.EndPoints[0].Host, strconv.Itoa(int(r.EndPoints[0].Port))), true
	}
	if b := image.Broker(id); b != nil && c.cfg.CanProbe(b) {
		return c.cfg.BrokerAddress(b)
	}
	return "", false
}
