package node

import (
	"context"
	"fmt"
	"net"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/cluster/bootstrap"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/detector"
	"github.com/klamm/klamm/internal/cluster/quorum"
	"github.com/klamm/klamm/internal/protocol/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// hasMetadata reports whether the directory of the metadata log has any of the cluster's metadata.
func (n *Node) hasMetadata() bool {
	files, err := n.host.Disk.List(n.metadataPath())
	if err != nil {
		return false // quorum.New reports it if it is not just missing
	}
	for _, f := range files {
		if ext := path.Ext(f.Name()); ext == ".checkpoint" || ext == ".log" {
			return true
		}
	}
	return false
}

// metadataPath is the directory that has the metadata log and its snapshots.
func (n *Node) metadataPath() string {
	return path.Join(n.cfg.MetadataDir, controller.ClusterMetadataTopic+"-0")
}

// join lets a node without data find the other nodes. It returns once the node belongs to a cluster, or has to create one.
func (n *Node) join(ctx context.Context) error {
	self := *n.self.Load()
	plan, err := bootstrap.Meet(ctx, bootstrap.Options{Self: self, Listener: n.cfg.nodeListener(), Expected: n.cfg.Voters, Ask: n.askWho, Heard: n.heard, Logger: n.log,
		Waiting: func(p bootstrap.Plan) { text := p.Waiting(); n.waiting.Store(&text) }})
	if err != nil {
		return err
	}
	n.waiting.Store(nil)
	if n.clusterID = plan.ClusterID; n.clusterID == "" {
		n.clusterID = idText(commitlog.NewDirectoryID())
	}
	n.fresh = plan.Action == bootstrap.Create
	n.observes = !plan.Votes(self.Directory)
	for _, v := range plan.Voters {
		n.voters = append(n.voters, quorum.Voter(v))
	}
	return n.joinDirs()
}

// askWho asks the node at an address who it is.
func (n *Node) askWho(ctx context.Context, addr string) (bootstrap.Node, error) {
	response, err := n.peers.Call(ctx, addr, n.meetRequest())
	if err != nil {
		return bootstrap.Node{}, err
	}
	r, ok := response.(*wire.MeetResponse)
	if !ok {
		return bootstrap.Node{}, fmt.Errorf("%s answered with a %T", addr, response)
	}
	if r.ErrorCode != 0 {
		if r.ErrorMessage != nil {
			return bootstrap.Node{}, code.Errorf(code.Error(r.ErrorCode), "%s", *r.ErrorMessage)
		}
		return bootstrap.Node{}, code.Error(r.ErrorCode)
	}
	who := bootstrap.Node{ID: r.NodeId, Directory: r.DirectoryId, Incarnation: r.IncarnationId, ClusterID: strings.Clone(r.ClusterId), HasData: r.HasData, Epoch: r.LeaderEpoch}
	for _, v := range r.Voters {
		voter := bootstrap.Voter{ID: v.VoterId, Directory: v.VoterDirectoryId}
		for _, e := range v.Endpoints {
			voter.Endpoints = append(voter.Endpoints, metadata.Endpoint{Listener: strings.Clone(e.Name), Host: strings.Clone(e.Host), Port: e.Port})
		}
		who.Voters = append(who.Voters, voter)
	}
	return who, nil
}

// meetRequest returns what this node says about itself when it asks another one.
func (n *Node) meetRequest() *wire.MeetRequest {
	a := n.whoami()
	q := &wire.MeetRequest{ClusterId: a.ClusterId, NodeId: a.NodeId, DirectoryId: a.DirectoryId, IncarnationId: a.IncarnationId, HasData: a.HasData, LeaderId: a.LeaderId, LeaderEpoch: a.LeaderEpoch}
	for _, v := range a.Voters {
		voter := wire.MeetRequestVoter{VoterId: v.VoterId, VoterDirectoryId: v.VoterDirectoryId}
		for _, e := range v.Endpoints {
			voter.Endpoints = append(voter.Endpoints, wire.MeetRequestEndpoint{Name: e.Name, Host: e.Host, Port: e.Port})
		}
		q.Voters = append(q.Voters, voter)
	}
	return q
}

// meet answers another node that asks who this one is.
func (n *Node) meet(q *wire.MeetRequest) *wire.MeetResponse {
	if n.visitors.changed(q) {
		select {
		case n.heard <- struct{}{}:
		default:
		}
	}
	return n.whoami()
}

// visitors remember which nodes have asked who this one is, so that it only asks back if something is new.
type visitors struct {
	mu   sync.Mutex         // guards data
	data map[wire.UUID]bool // by incarnation: whether it had data
}

// mostVisitors limits how many nodes are remembered.
const mostVisitors = 1000

// changed reports whether a node asks for the first time, or for the first time since it has data.
func (v *visitors) changed(q *wire.MeetRequest) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	had, known := v.data[q.IncarnationId]
	if known && had == q.HasData {
		return false
	}
	if v.data == nil || len(v.data) >= mostVisitors {
		v.data = map[wire.UUID]bool{}
	}
	v.data[q.IncarnationId] = q.HasData
	return true
}

// whoami describes this node from memory.
func (n *Node) whoami() *wire.MeetResponse {
	self := n.self.Load()
	a := wire.NewMeetResponse()
	a.ClusterId, a.NodeId, a.DirectoryId, a.IncarnationId, a.HasData = self.ClusterID, self.ID, self.Directory, self.Incarnation, self.HasData
	if !self.HasData {
		return a
	}
	if id, epoch, ok := n.quorum.Leader(); ok {
		a.LeaderId, a.LeaderEpoch = id, epoch
	}
	for _, v := range n.quorum.Voters() {
		voter := wire.MeetResponseVoter{VoterId: v.ID, VoterDirectoryId: v.Directory}
		for _, e := range v.Endpoints {
			voter.Endpoints = append(voter.Endpoints, wire.MeetResponseEndpoint{Name: e.Listener, Host: e.Host, Port: e.Port})
		}
		a.Voters = append(a.Voters, voter)
	}
	return a
}

// receive takes raft's messages from another voter.
func (n *Node) receive(q *wire.RaftRequest) *wire.RaftResponse {
	return n.raft.receive(q, n.quorum.Step)
}

// detect runs the failure detector, as soon as there are other nodes to watch.
func (n *Node) detect(ctx context.Context) error {
	select {
	case <-n.company:
	case <-ctx.Done():
		return nil
	}
	return detector.New(detector.Options{
		NodeID: n.cfg.NodeID, Peers: n.probes, Quorum: n.quorum, Image: n.feed.Image, Voters: n.voterIDs, Address: n.nodeAddress, Self: n.meetRequest, Logger: n.loggers.of("detector"),
	}).Run(ctx)
}

// voterIDs returns the node ids of the voters.
func (n *Node) voterIDs() (ids []int32) {
	for _, v := range n.quorum.Voters() {
		ids = append(ids, v.ID)
	}
	return ids
}

// nodeAddress returns where a node answers Meet: at its controller's endpoint, or at the one for other brokers if it has none.
func (n *Node) nodeAddress(id int32) (addr string, ok bool) {
	for _, v := range n.quorum.Voters() {
		if v.ID == id {
			return endpointOf(v.Endpoints, []string{n.cfg.nodeListener()})
		}
	}
	image := n.feed.Image()
	for _, c := range image.Controllers() {
		if c.ControllerId == id && len(c.EndPoints) > 0 {
			return net.JoinHostPort(c.EndPoints[0].Host, strconv.Itoa(int(c.EndPoints[0].Port))), true
		}
	}
	if b := image.Broker(id); b != nil {
		return n.brokerAddress(b)
	}
	return "", false
}

// clash returns an error if another process at an address where this node was before has the same id, or a copy of its disk.
func (n *Node) clash(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, clashTimeout)
	defer cancel()
	who, err := n.askWho(ctx, addr)
	if err != nil || who.ClusterID != n.clusterID {
		return nil
	}
	at := bootstrap.Address{ID: -1}
	host, port, _ := net.SplitHostPort(addr) // it was dialed
	at.Host = host
	at.Port, _ = strconv.Atoi(port)
	return bootstrap.Clash(*n.self.Load(), at, who)
}

// clashTimeout is how long a process at an old address may take to answer. Usually there is none.
const clashTimeout = time.Second

// findVoter looks for a voter at the addresses in the configuration. That is only needed if the addresses of most voters have
// changed at once: otherwise there is a leader, to which the others tell their new ones.
func (n *Node) findVoter(ctx context.Context, directory wire.UUID) (addr string, ok bool) {
	if _, _, led := n.quorum.Leader(); led {
		return "", false
	}
	ctx, cancel := context.WithTimeout(ctx, clashTimeout)
	defer cancel()
	found := make(chan string, len(n.cfg.Voters))
	var wg sync.WaitGroup
	for _, a := range n.cfg.Voters {
		wg.Go(func() {
			if who, err := n.askWho(ctx, a.HostPort()); err == nil && who.Directory == directory && who.ClusterID == n.clusterID {
				found <- a.HostPort()
				cancel()
			}
		})
	}
	wg.Wait()
	select {
	case addr = <-found:
		return addr, true
	default:
		return "", false
	}
}

// introduce tells the other expected voters that this node has a cluster now, so that they do not wait before they ask again. It
// returns an error if one of them has this node's id or a copy of its disk, or if this node is alone in its cluster, while another
// one belongs to a different cluster: probably, both should be in the same one.
func (n *Node) introduce(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, introductionTimeout)
	defer cancel()
	strangers := make(chan error, len(n.cfg.Voters))
	var wg sync.WaitGroup
	for _, a := range n.cfg.Voters {
		wg.Go(func() {
			who, err := n.askWho(ctx, a.HostPort())
			if err != nil || !who.HasData {
				return // those that do not answer ask by themselves
			}
			if who.ClusterID == n.clusterID {
				if err := bootstrap.Clash(*n.self.Load(), a, who); err != nil {
					strangers <- err
				}
				return
			}
			err = fmt.Errorf("this node has data of cluster %s, but node %d at %s belongs to cluster %s; correct the addresses of the controllers, or start this node with empty log directories to join the other cluster", n.clusterID, who.ID, a.HostPort(), who.ClusterID)
			if voters := n.quorum.Voters(); len(voters) == 1 && (len(who.Voters) > 1 || who.ID < n.cfg.NodeID) {
				strangers <- err
				return
			}
			n.log.Error("another node belongs to another cluster", "event", "cluster_conflict", "error", err)
		})
	}
	wg.Wait()
	select {
	case err := <-strangers:
		return err
	default:
		return nil
	}
}

// introductionTimeout is how long other nodes may take to hear of a new cluster.
const introductionTimeout = 2 * time.Second

// early is the table of a node that is starting: it has what other nodes need. Requests of clients wait until the node is ready.
type early struct{ rpc.Table }

// Lookup implements rpc.Table.
func (e early) Lookup(listener string, key int16) *rpc.API {
	if a, _ := wire.APIOf(key); a.Listeners&wire.ListenerController == 0 {
		return nil
	}
	return e.Table.Lookup(listener, key)
}
