// Package bootstrap decides how nodes meet before they have a quorum: whether a new node waits for others, creates a
// cluster with them, or joins the one that exists. Decide is pure, and Meet asks the addresses. A second cluster never
// comes into being, whatever order the nodes start, crash and restart in.
package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// mostVoters is how many of the addresses in controller.quorum.bootstrap.servers vote at first. More voters would not make a
// cluster safer, but each change slower.
const mostVoters = 5

// Node is what a node says about itself.
type Node struct {
	// ID is the node's id.
	ID int32
	// Directory is the id of the directory that has the metadata log. It identifies a voter.
	Directory wire.UUID
	// Incarnation is the id of the process.
	Incarnation wire.UUID
	// ClusterID is the id of the node's cluster, or "" if it has none.
	ClusterID string
	// HasData says that the node has the cluster's metadata, or is about to write the first of it.
	HasData bool
	// Voters are the voters that a node with data knows, and Epoch is the quorum's epoch.
	Voters []Voter
	Epoch  int32
}

// Voter is a member of the quorum.
type Voter struct {
	ID        int32
	Directory wire.UUID
	Endpoints []metadata.Endpoint
}

// Address is where an expected voter is reached.
type Address struct {
	// ID is the node id in controller.quorum.voters, or -1 if only the address is known.
	ID int32
	// Host and Port are the address.
	Host string
	Port int
}

// HostPort returns host:port.
func (a Address) HostPort() string { return net.JoinHostPort(a.Host, strconv.Itoa(a.Port)) }

// String returns host:port, after the node id if it is known.
func (a Address) String() string {
	if a.ID >= 0 {
		return fmt.Sprintf("%d@%s", a.ID, a.HostPort())
	}
	return a.HostPort()
}

// Answer is what an address has answered.
type Answer struct {
	Address Address
	// Node is the node at the address, or nil if it has not answered yet.
	Node *Node
	// Err says why there is no answer.
	Err error
}

// Action is what a new node does next.
type Action int

const (
	// Wait means to ask again later.
	Wait Action = iota
	// Create means to write the first metadata of a new cluster with the plan's voters.
	Create
	// Join means to become part of the plan's cluster. If the plan's voters include the node, it votes.
	Join
)

// Plan is a decision.
type Plan struct {
	Action Action
	// ClusterID is the cluster to join or to create; "" means to create one with a random id.
	ClusterID string
	// Voters are the cluster's voters, ordered by id.
	Voters []Voter
	// Missing are the addresses that have to answer before there can be a cluster, each with the reason why it has not.
	Missing []string
	// For is the node that creates the cluster, if this one waits for that; otherwise -1.
	For int32
}

// Votes reports whether the plan gives a vote to the directory.
func (p *Plan) Votes(directory wire.UUID) bool {
	return slices.ContainsFunc(p.Voters, func(v Voter) bool { return v.Directory == directory })
}

// Decide decides what a node without data does, from one answer of each expected voter. listener is the name of the
// controllers' listener, for the endpoints of new voters. The error names nodes that cannot be in one cluster.
func Decide(self Node, listener string, answers []Answer) (Plan, error) {
	if err := conflict(self, answers); err != nil {
		return Plan{}, err
	}
	if with := newest(answers); with != nil {
		if self.ClusterID != "" && self.ClusterID != with.ClusterID {
			return Plan{}, fmt.Errorf("this node was formatted for cluster %s, but node %d belongs to cluster %s; to join that cluster, start with empty log directories", self.ClusterID, with.ID, with.ClusterID)
		}
		return Plan{Action: Join, ClusterID: with.ClusterID, Voters: with.Voters, For: -1}, nil
	}
	plan := Plan{Action: Wait, ClusterID: self.ClusterID, For: -1}
	voters := map[wire.UUID]Voter{}
	explicit := false
	for _, a := range answers {
		explicit = explicit || a.Address.ID >= 0
		if a.Node == nil {
			plan.Missing = append(plan.Missing, missing(a))
			continue
		}
		if _, twice := voters[a.Node.Directory]; !twice { // one node may have two addresses
			voters[a.Node.Directory] = Voter{a.Node.ID, a.Node.Directory, []metadata.Endpoint{{Listener: listener, Host: a.Address.Host, Port: uint16(a.Address.Port)}}}
		}
		plan.ClusterID = cmp.Or(plan.ClusterID, a.Node.ClusterID)
	}
	if len(plan.Missing) > 0 {
		return plan, nil
	}
	for _, v := range voters {
		plan.Voters = append(plan.Voters, v)
	}
	slices.SortStableFunc(plan.Voters, func(a, b Voter) int { return cmp.Compare(a.ID, b.ID) })
	if !explicit {
		// An even number of voters survives no more failures than one less.
		n := min(len(plan.Voters), mostVoters)
		plan.Voters = plan.Voters[:n-(n+1)%2]
	}
	if first := plan.Voters[0]; first.Directory != self.Directory {
		plan.For, plan.Voters = first.ID, nil
		return plan, nil
	}
	plan.Action = Create
	return plan, nil
}

// missing describes an address that has not answered.
func missing(a Answer) string {
	var refused syscall.Errno
	switch {
	case a.Err == nil:
		return a.Address.String()
	case errors.As(a.Err, &refused):
		return fmt.Sprintf("%s (%v)", a.Address, refused)
	case errors.Is(a.Err, context.DeadlineExceeded):
		return fmt.Sprintf("%s (no answer)", a.Address)
	case errors.Is(a.Err, io.EOF): // as a TLS listener does to plain text, and the other way round
		return fmt.Sprintf("%s (it closes the connection; check that its controllers listen there, with the same security protocol)", a.Address)
	}
	return fmt.Sprintf("%s (%v)", a.Address, a.Err)
}

// newest returns the node with data that knows the latest epoch, or nil if no node has data.
func newest(answers []Answer) (best *Node) {
	for _, a := range answers {
		if n := a.Node; n != nil && n.HasData && (best == nil || n.Epoch > best.Epoch) {
			best = n
		}
	}
	return best
}

// conflict returns an error that names nodes which cannot be in one cluster.
func conflict(self Node, answers []Answer) error {
	met := []Answer{{Node: &self}}
	for _, a := range answers {
		if a.Node == nil {
			continue
		}
		if a.Address.ID >= 0 && a.Address.ID != a.Node.ID {
			return fmt.Errorf("controller.quorum.voters says that node %d is at %s, but node %d is there; correct the key, or node.id of that node", a.Address.ID, a.Address.HostPort(), a.Node.ID)
		}
		for _, b := range met {
			if err := clash(b, a); err != nil {
				return err
			}
		}
		met = append(met, a)
	}
	return nil
}

// Clash returns an error if this node and the one at an address cannot be in one cluster.
func Clash(self Node, at Address, other Node) error {
	return clash(Answer{Node: &self}, Answer{Address: at, Node: &other})
}

// clash returns an error if two nodes cannot be in one cluster.
func clash(a, b Answer) error {
	x, y := a.Node, b.Node
	switch {
	case x.Incarnation == y.Incarnation: // one process at two addresses
		return nil
	case x.Directory == y.Directory:
		return fmt.Errorf("%s and %s have the same directory id %s, so one disk is a copy of the other; start one of them with empty log directories", whose(a), whose(b), x.Directory)
	case x.ID == y.ID:
		return fmt.Errorf("%s and %s have the same node.id=%d; give one of them another id and empty log directories", whose(a), whose(b), x.ID)
	case x.ClusterID != "" && y.ClusterID != "" && x.ClusterID != y.ClusterID:
		return fmt.Errorf("%s belongs to cluster %s, and %s to cluster %s; start the nodes of one of the two with empty log directories, or correct controller.quorum.bootstrap.servers", whose(a), x.ClusterID, whose(b), y.ClusterID)
	}
	return nil
}

// whose names a node and its address.
func whose(a Answer) string {
	if a.Address.Host == "" {
		return fmt.Sprintf("this node (%d)", a.Node.ID)
	}
	return fmt.Sprintf("node %d at %s", a.Node.ID, a.Address.HostPort())
}

// Waiting says in one sentence what a waiting node waits for.
func (p *Plan) Waiting() string {
	if p.For >= 0 {
		return fmt.Sprintf("waiting for node %d to create the cluster", p.For)
	}
	text := "waiting for " + strings.Join(p.Missing, ", ")
	if len(p.Missing) == 1 {
		return text + "; start it, or correct its address"
	}
	return text + "; start them, or correct their addresses"
}
