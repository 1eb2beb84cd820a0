package membership

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/cluster/bootstrap"
	"github.com/klamm/klamm/internal/cluster/peer"
	"github.com/klamm/klamm/internal/cluster/quorum"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Discovery exchanges Meet requests with other nodes. It finds the cluster for a newcomer, says who this node is, and
// detects nodes that duplicate it.
type Discovery struct {
	cfg     *nodeconfig.Config
	id      *Identity
	cluster *Cluster
	peers   *peer.Client
	log     *slog.Logger

	self     atomic.Pointer[bootstrap.Node] // what Meet says of this node, besides what the quorum knows
	visitors visitors
	heard    chan struct{}          // has a token when visitors changed
	waiting  atomic.Pointer[string] // what Join waits for
}

// NewDiscovery returns the Discovery of a node.
func NewDiscovery(cfg *nodeconfig.Config, id *Identity, cluster *Cluster, peers *peer.Client, log *slog.Logger) *Discovery {
	d := &Discovery{cfg: cfg, id: id, cluster: cluster, peers: peers, log: log, heard: make(chan struct{}, 1)}
	d.self.Store(&bootstrap.Node{ID: cfg.NodeID, Directory: id.directory, Incarnation: id.Incarnation, ClusterID: id.ClusterID})
	return d
}

// Waiting returns what Join is waiting for, or nil.
func (d *Discovery) Waiting() *string { return d.waiting.Load() }

// MarkJoined makes the node tell others that it has a cluster. Call it after Cluster.Attach.
func (d *Discovery) MarkJoined() {
	self := *d.self.Load()
	self.ClusterID, self.HasData = d.id.ClusterID, true
	d.self.Store(&self)
}

// Join lets a node without data find the other nodes. It returns once the node belongs to a cluster, or has to create one.
func (d *Discovery) Join(ctx context.Context) error {
	self := *d.self.Load()
	plan, err := bootstrap.Meet(ctx, bootstrap.Options{Self: self, Listener: d.cfg.NodeListener(), Expected: d.cfg.Voters, Ask: d.askWho, Heard: d.heard, Logger: d.log,
		Waiting: func(p bootstrap.Plan) { text := p.Waiting(); d.waiting.Store(&text) }})
	if err != nil {
		return err
	}
	d.waiting.Store(nil)
	if d.id.ClusterID = plan.ClusterID; d.id.ClusterID == "" {
		d.id.ClusterID = d.id.newClusterID()
	}
	d.id.NewCluster = plan.Action == bootstrap.Create
	d.id.Observer = !plan.Votes(self.Directory)
	for _, v := range plan.Voters {
		d.id.InitialVoters = append(d.id.InitialVoters, quorum.Voter(v))
	}
	return d.id.joinDirs()
}

// askWho asks the node at an address who it is.
func (d *Discovery) askWho(ctx context.Context, addr string) (bootstrap.Node, error) {
	response, err := d.peers.Call(ctx, addr, d.MeetRequest())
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

// MeetRequest returns what this node says about itself when it asks another one.
func (d *Discovery) MeetRequest() *wire.MeetRequest {
	a := d.whoami()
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

// Meet answers another node that asks who this one is.
func (d *Discovery) Meet(q *wire.MeetRequest) *wire.MeetResponse {
	if d.visitors.changed(q) {
		select {
		case d.heard <- struct{}{}:
		default:
		}
	}

	a := d.whoami()
	a.Tags = d.cluster.starvation.Tags(time.Now())
	return a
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
func (d *Discovery) whoami() *wire.MeetResponse {
	self := d.self.Load()
	a := wire.NewMeetResponse()
	a.ClusterId, a.NodeId, a.DirectoryId, a.IncarnationId, a.HasData = self.ClusterID, self.ID, self.Directory, self.Incarnation, self.HasData
	if !self.HasData {
		return a
	}
	if id, epoch, ok := d.cluster.quorum.Leader(); ok {
		a.LeaderId, a.LeaderEpoch = id, epoch
	}
	for _, v := range d.cluster.quorum.Voters() {
		voter := wire.MeetResponseVoter{VoterId: v.ID, VoterDirectoryId: v.Directory}
		for _, e := range v.Endpoints {
			voter.Endpoints = append(voter.Endpoints, wire.MeetResponseEndpoint{Name: e.Listener, Host: e.Host, Port: e.Port})
		}
		a.Voters = append(a.Voters, voter)
	}
	return a
}

// CheckDuplicate returns an error if another process at an address where this node was before has the same id, or a copy of its disk.
func (d *Discovery) CheckDuplicate(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, clashTimeout)
	defer cancel()
	who, err := d.askWho(ctx, addr)
	if err != nil || who.ClusterID != d.id.ClusterID {
		return nil
	}
	at := bootstrap.Address{ID: -1}
	host, port, _ := net.SplitHostPort(addr) // it was dialed
	at.Host = host
	at.Port, _ = strconv.Atoi(port)
	return bootstrap.Clash(*d.self.Load(), at, who)
}

// clashTimeout is how long a process at an old address may take to answer. Usually there is none.
const clashTimeout = time.Second

// FindVoter looks for a voter at the addresses in the configuration. That is only needed if the addresses of most voters have
// changed at once: otherwise there is a leader, to which the others tell their new ones.
func (d *Discovery) FindVoter(ctx context.Context, directory wire.UUID) (addr string, ok bool) {
	if _, _, led := d.cluster.quorum.Leader(); led {
		return "", false
	}
	ctx, cancel := context.WithTimeout(ctx, clashTimeout)
	defer cancel()
	found := make(chan string, len(d.cfg.Voters))
	var wg sync.WaitGroup
	for _, a := range d.cfg.Voters {
		wg.Go(func() {
			if who, err := d.askWho(ctx, a.HostPort()); err == nil && who.Directory == directory && who.ClusterID == d.id.ClusterID {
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

// Introduce tells the other expected voters that this node has a cluster now, so that they do not wait before they ask again. It
// returns an error if one of them has this node's id or a copy of its disk, or if this node is alone in its cluster, while another
// one belongs to a different cluster: probably, both should be in the same one.
func (d *Discovery) Introduce(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, introductionTimeout)
	defer cancel()
	strangers := make(chan error, len(d.cfg.Voters))
	var wg sync.WaitGroup
	for _, a := range d.cfg.Voters {
		wg.Go(func() {
			who, err := d.askWho(ctx, a.HostPort())
			if err != nil || !who.HasData {
				return // those that do not answer ask by themselves
			}
			if who.ClusterID == d.id.ClusterID {
				if err := bootstrap.Clash(*d.self.Load(), a, who); err != nil {
					strangers <- err
				}
				return
			}
			err = fmt.Errorf("this node has data of cluster %s, but node %d at %s belongs to cluster %s; correct the addresses of the controllers, or start this node with empty log directories to join the other cluster", d.id.ClusterID, who.ID, a.HostPort(), who.ClusterID)
			if voters := d.cluster.quorum.Voters(); len(voters) == 1 && (len(who.Voters) > 1 || who.ID < d.cfg.NodeID) {
				strangers <- err
				return
			}
			d.log.Error("another node belongs to another cluster", "event", "cluster_conflict", "error", err)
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
