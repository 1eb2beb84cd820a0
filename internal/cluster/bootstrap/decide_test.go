package bootstrap

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// id returns an id that is easy to recognize.
func id(n byte) (u wire.UUID) { u[15] = n; return u }

// at returns the address of node n; known says that the configuration names the node's id.
func at(n int32, known bool) Address {
	a := Address{ID: -1, Host: fmt.Sprintf("host%d", n), Port: 9093}
	if known {
		a.ID = n
	}
	return a
}

// blank returns a node that has neither a cluster nor data.
func blank(n int32) Node {
	return Node{ID: n, Directory: id(byte(n)), Incarnation: id(100 + byte(n)), Epoch: -1}
}

// member returns a node with the data of a cluster.
func member(n int32, cluster string, voters ...int32) Node {
	node := blank(n)
	node.ClusterID, node.HasData = cluster, true
	node.Voters = votersOf(voters...)
	return node
}

func votersOf(ids ...int32) (list []Voter) {
	for _, v := range ids {
		list = append(list, Voter{v, id(byte(v)), []metadata.Endpoint{{Listener: "CONTROLLER", Host: fmt.Sprintf("host%d", v), Port: 9093}}})
	}
	return list
}

func TestNewNodeDecides(t *testing.T) {
	refused := errors.New("connection refused")
	met := func(nodes ...Node) (list []Answer) {
		for _, n := range nodes {
			list = append(list, Answer{Address: at(n.ID, false), Node: &n})
		}
		return list
	}
	silent := func(n int32) Answer { return Answer{Address: at(n, false), Err: refused} }
	formatted := func(n int32, cluster string) Node { b := blank(n); b.ClusterID = cluster; return b }
	copied := blank(3)
	copied.Directory = id(2)
	sameID := blank(3)
	sameID.ID = 2
	later := member(3, "X", 1, 2, 3, 4, 5)
	later.Epoch = 7
	moved := Answer{Address: at(1, true), Node: func() *Node { n := blank(2); return &n }()}
	for _, c := range []struct {
		name    string
		self    Node
		answers []Answer
		want    Plan
		err     string
	}{
		{name: "the lowest id creates the cluster once all have answered", self: blank(1), answers: met(blank(2), blank(3), blank(1)),
			want: Plan{Action: Create, Voters: votersOf(1, 2, 3), For: -1}},
		{name: "the others wait for it", self: blank(2), answers: met(blank(1), blank(2), blank(3)), want: Plan{For: 1}},
		{name: "missing nodes are named", self: blank(1), answers: append(met(blank(1), blank(2)), silent(3)),
			want: Plan{For: -1, Missing: []string{"host3:9093 (connection refused)"}}},
		{name: "so are those that speak TLS to plain text", self: blank(1), answers: append(met(blank(1), blank(2)), Answer{Address: at(3, false), Err: fmt.Errorf("closed: %w", io.EOF)}),
			want: Plan{For: -1, Missing: []string{"host3:9093 (it closes the connection; check that its controllers listen there, with the same security protocol)"}}},
		{name: "data anywhere is the cluster, whoever is missing", self: blank(1), answers: append(met(blank(1), member(2, "X", 1, 2, 3)), silent(3)),
			want: Plan{Action: Join, ClusterID: "X", Voters: votersOf(1, 2, 3), For: -1}},
		{name: "the latest voters count", self: blank(1), answers: met(blank(1), member(2, "X", 1, 2, 3), later),
			want: Plan{Action: Join, ClusterID: "X", Voters: votersOf(1, 2, 3, 4, 5), For: -1}},
		{name: "a node with data alone is joined", self: blank(2), answers: append(met(member(1, "X", 1), blank(2)), silent(3)),
			want: Plan{Action: Join, ClusterID: "X", Voters: votersOf(1), For: -1}},
		{name: "a given cluster id is kept", self: formatted(1, "X"), answers: met(formatted(1, "X"), formatted(2, "X"), blank(3)),
			want: Plan{Action: Create, ClusterID: "X", Voters: votersOf(1, 2, 3), For: -1}},
		{name: "a cluster id that only another node has is taken over", self: blank(1), answers: met(blank(1), formatted(2, "X"), blank(3)),
			want: Plan{Action: Create, ClusterID: "X", Voters: votersOf(1, 2, 3), For: -1}},
		{name: "a node that is not expected creates nothing", self: blank(0), answers: met(blank(1), blank(2), blank(3)), want: Plan{For: 1}},
		{name: "two addresses begin with one voter", self: blank(1), answers: met(blank(1), blank(2)), want: Plan{Action: Create, Voters: votersOf(1), For: -1}},
		{name: "four addresses begin with three voters", self: blank(1), answers: met(blank(4), blank(3), blank(2), blank(1)),
			want: Plan{Action: Create, Voters: votersOf(1, 2, 3), For: -1}},
		{name: "two clusters", self: blank(1), answers: met(blank(1), member(2, "X", 2), member(3, "Y", 3)),
			err: "node 2 at host2:9093 belongs to cluster X, and node 3 at host3:9093 to cluster Y; start the nodes"},
		{name: "formatted for another cluster", self: formatted(1, "Z"), answers: met(member(2, "X", 2)),
			err: "this node (1) belongs to cluster Z, and node 2 at host2:9093 to cluster X"},
		{name: "a node id used twice", self: blank(1), answers: []Answer{{Address: at(2, false), Node: new(blank(2))}, {Address: at(3, false), Node: &sameID}},
			err: "node 2 at host2:9093 and node 2 at host3:9093 have the same node.id=2"},
		{name: "a copied disk", self: blank(1), answers: met(blank(2), copied), err: "node 2 at host2:9093 and node 3 at host3:9093 have the same directory id"},
		{name: "another node than controller.quorum.voters says", self: blank(1), answers: []Answer{moved},
			err: "controller.quorum.voters says that node 1 is at host1:9093, but node 2 is there"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := Decide(c.self, "CONTROLLER", c.answers)
			if c.err != "" {
				if err == nil || !strings.Contains(err.Error(), c.err) {
					t.Fatalf("error %v, want %q", err, c.err)
				}
				return
			}
			if err != nil || !reflect.DeepEqual(got, c.want) {
				t.Errorf("%+v, %v; want %+v", got, err, c.want)
			}
		})
	}
}

func TestOneNodeAtTwoAddressesIsOneVoter(t *testing.T) {
	one := blank(1)
	plan, err := Decide(one, "CONTROLLER", []Answer{{Address: at(1, false), Node: &one}, {Address: at(7, false), Node: &one}})
	if err != nil || plan.Action != Create || !reflect.DeepEqual(plan.Voters, votersOf(1)) {
		t.Errorf("%+v, %v", plan, err)
	}
}

// simulated is a node of the random driver: what its disk has, and what its process does.
type simulated struct {
	disk    Node // ClusterID, HasData and Voters are durable
	up      bool
	lives   byte
	answers []Answer // of the round in progress
	plan    *Plan    // decided but not yet completely written
}

// said returns what a running node answers.
func (s *simulated) said() *Node {
	if !s.up {
		return nil
	}
	n := s.disk
	n.Incarnation = wire.UUID{0: s.lives, 15: byte(n.ID)}
	return &n
}

// step lets a running node do the next thing: ask one more address, or write one more file.
func (s *simulated) step(all []*simulated, expected []Address, fresh func() string) error {
	switch {
	case s.disk.HasData:
	case s.plan != nil && s.disk.ClusterID == "":
		s.disk.ClusterID = s.plan.ClusterID
		if s.disk.ClusterID == "" {
			s.disk.ClusterID = fresh()
		}
	case s.plan != nil:
		s.disk.Voters, s.disk.HasData = s.plan.Voters, true
	case len(s.answers) < len(expected):
		a := Answer{Address: expected[len(s.answers)]}
		a.Node = all[len(s.answers)].said()
		s.answers = append(s.answers, a)
	default:
		plan, err := Decide(*s.said(), "CONTROLLER", s.answers)
		if err != nil {
			return err
		}
		if s.answers = nil; plan.Action != Wait {
			s.plan = &plan
		}
	}
	return nil
}

// Nodes start, crash and restart at random, also between any two writes and in the middle of a round. There is never a second
// cluster, all begin with the same voters, and in the end every node is in the cluster.
func TestThereIsNeverASecondCluster(t *testing.T) {
	for seed := range uint64(1000) {
		r := rand.New(rand.NewPCG(seed, 0))
		var all []*simulated
		var expected []Address
		for i := range 1 + r.IntN(5) {
			all = append(all, &simulated{disk: blank(int32(i + 1))})
			expected = append(expected, at(int32(i+1), false))
		}
		if r.IntN(4) == 0 { // one has been alone before
			old := all[r.IntN(len(all))]
			old.disk = member(old.disk.ID, "old", old.disk.ID)
		}
		r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i]; expected[i], expected[j] = expected[j], expected[i] })
		made := 0
		fresh := func() string { made++; return fmt.Sprintf("cluster %d", made) }
		check := func() {
			t.Helper()
			var first *Node
			for _, s := range all {
				switch {
				case !s.disk.HasData:
				case first == nil:
					first = &s.disk
				case s.disk.ClusterID != first.ClusterID || !reflect.DeepEqual(s.disk.Voters, first.Voters):
					t.Fatalf("seed=%d: two clusters: %+v and %+v", seed, first, s.disk)
				}
			}
		}
		for range r.IntN(300) {
			s := all[r.IntN(len(all))]
			switch {
			case !s.up:
				s.up, s.lives = true, s.lives+1
			case r.IntN(12) == 0:
				s.up, s.answers, s.plan = false, nil, nil
			default:
				if err := s.step(all, expected, fresh); err != nil {
					t.Fatalf("seed=%d: %v", seed, err)
				}
			}
			check()
		}
		for _, s := range all {
			if !s.up {
				s.up, s.lives = true, s.lives+1
			}
		}
		for range 10 * (len(all) + 4) {
			for _, s := range all {
				if err := s.step(all, expected, fresh); err != nil {
					t.Fatalf("seed=%d: %v", seed, err)
				}
			}
			check()
		}
		if slices.ContainsFunc(all, func(s *simulated) bool { return !s.disk.HasData }) {
			t.Fatalf("seed=%d: a node has found no cluster: %+v", seed, all)
		}
	}
}
