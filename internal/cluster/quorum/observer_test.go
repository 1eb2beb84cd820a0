package quorum

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/disk"
)

// same waits until some nodes have the same metadata as the leader.
func (c *cluster) same(ids ...int32) {
	c.t.Helper()
	for _, id := range ids {
		c.until(fmt.Sprintf("node %d has everything", id), func() bool {
			want, _ := c.leader().feed.Image().Offset()
			have, _ := c.nodes[id].feed.Image().Offset()
			return have >= want && metadata.Diff(c.leader().feed.Image(), c.nodes[id].feed.Image()).Empty()
		})
	}
}

func (c *cluster) describe() wire.DescribeQuorumResponsePartitionData {
	c.t.Helper()
	return c.ask(&wire.DescribeQuorumRequest{Topics: []wire.DescribeQuorumRequestTopicData{
		{TopicName: controller.ClusterMetadataTopic, Partitions: []wire.DescribeQuorumRequestPartitionData{{}}}}}).(*wire.DescribeQuorumResponse).Topics[0].Partitions[0]
}

// short gives the nodes an election timeout of a second.
func (c *cluster) short() {
	for _, n := range c.nodes {
		tweak := n.tweak
		n.tweak = func(o *Options) { tweak(o); o.ElectionTimeout = time.Second }
	}
}

func TestObserversFollowTheVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(4).watch = true
		c.add(5).watch = true
		c.short()
		for _, n := range c.nodes {
			tweak := n.tweak
			n.tweak = func(o *Options) { tweak(o); o.SnapshotBytes = 3000 }
		}
		c.start(1, 2, 3, 4)
		c.ask(register(1))
		count := 0
		more := func(n int) {
			for range n {
				created(t, c.ask(create(fmt.Sprint("t", count), 2)), nil)
				count++
			}
		}
		more(5)
		c.same(1, 2, 3, 4)
		for range 5 { // a new high watermark arrives at once
			begin := time.Now()
			more(1)
			at, _ := c.leader().feed.Image().Offset()
			if err := c.nodes[4].feed.Reached(t.Context(), at); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(begin); took > 10*time.Millisecond {
				t.Errorf("an observer learned of a change after %s", took)
			}
		}
		if id, epoch, ok := c.nodes[4].q.Leader(); !ok || id != c.leader().id || epoch != c.leader().q.leader.status.Load().epoch {
			t.Errorf("the observer knows leader %d in epoch %d, %v", id, epoch, ok)
		}
		c.stop(4)
		for range 40 { // so that it needs a snapshot
			more(1)
			time.Sleep(200 * time.Millisecond)
		}
		c.start(4, 5) // one from an old directory, and one from an empty one
		c.same(4, 5)
		c.until("DescribeQuorum shows them", func() bool {
			p := c.describe()
			return len(p.CurrentVoters) == 3 && len(p.Observers) == 2 && p.Observers[0].ReplicaId == 4 && p.Observers[1].LogEndOffset == p.HighWatermark && p.Observers[0].LastCaughtUpTimestamp > 0
		})
		for range 3 { // with whom it follows gone, it follows others
			old := c.leader()
			c.kill(old.id)
			more(3)
			c.same(4, 5)
			c.start(old.id)
		}
		c.same(1, 2, 3, 4, 5)
		c.stop(1, 2, 3, 4, 5)
	})
}

func TestAnObserverThatLostItsLogBeginsAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.joining(4)
		c.joining(5)
		c.short()
		c.start(1, 2, 3, 4)
		c.ask(register(1))
		for i := range 20 {
			created(t, c.ask(create(fmt.Sprint("t", i), 2)), nil)
		}
		c.same(4)
		c.stop(4) // so that the journal knows the log
		c.start(4)
		c.same(4)
		c.kill(4)
		n := c.nodes[4]
		files, err := n.fs.List(n.dir + "/__cluster_metadata-0")
		if err != nil || len(files) == 0 {
			t.Fatal(files, err)
		}
		for _, f := range files { // what else is in the directory still tells of the log
			if err := n.fs.Remove(n.dir + "/__cluster_metadata-0/" + f.Name()); err != nil {
				t.Fatal(err)
			}
		}
		c.start(4, 5)
		c.same(4, 5)
		c.until("it votes", func() bool { return len(c.leader().q.Voters()) == 5 })
		if _, epoch, _ := c.leader().q.Leader(); epoch > 10 {
			t.Errorf("epoch %d", epoch)
		}
		c.stop(1, 2, 3, 4, 5)
	})
}

func TestAVoterThatIsCutOffServesNoObservers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.short()
		c.start(1, 2, 3)
		c.ask(register(1))
		alone := c.leader()
		c.isolate(alone.id, true, true)
		c.until("it resigns", func() bool { return !alone.q.Leading() })
		fetch := func() int16 {
			q := wire.NewFetchRequest()
			q.Topics = []wire.FetchRequestFetchTopic{{TopicId: MetadataTopicID, Partitions: []wire.FetchRequestFetchPartition{{CurrentLeaderEpoch: -1}}}}
			return alone.q.Fetch(q, true).Responses[0].Partitions[0].ErrorCode
		}
		if e := fetch(); e != 6 {
			t.Errorf("a voter without a leader answers %d", e)
		}
		c.isolate(alone.id, false, false)
		c.leader()
		if e := fetch(); e != 0 {
			t.Errorf("a voter with a leader answers %d", e)
		}
		c.stop(1, 2, 3)
	})
}

// grownCluster starts node 1 alone, and others that offer to vote.
func grownCluster(t *testing.T, others int32) *cluster {
	c := newCluster(t, 1)
	for id := int32(2); id <= 1+others; id++ {
		c.joining(id)
	}
	c.short()
	c.start(1)
	c.ask(register(1))
	created(t, c.ask(create("before", 1)), nil)
	return c
}

func (c *cluster) joining(id int32) {
	n := c.add(id)
	n.watch = true
	tweak := n.tweak
	n.tweak = func(o *Options) { tweak(o); o.AutoJoin = true }
}

func TestVotesAreGivenInPairs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grownCluster(t, 5)
		want := map[int32]int{2: 1, 3: 3, 4: 3, 5: 5, 6: 5}
		for id := int32(2); id <= 6; id++ {
			c.start(id)
			c.same(id)
			c.until(fmt.Sprintf("%d voters after node %d came", want[id], id), func() bool { return len(c.leader().q.Voters()) == want[id] })
			time.Sleep(10 * time.Second)
			if n := len(c.leader().q.Voters()); n != want[id] {
				t.Errorf("%d voters after node %d came, want %d", n, id, want[id])
			}
		}
		created(t, c.ask(create("after", 1)), nil)
		c.same(1, 2, 3, 4, 5, 6)
		c.kill(1)
		c.kill(2)
		created(t, c.ask(create("later", 1)), nil)
		c.start(1, 2)
		c.same(1, 2)
		c.stop(1, 2, 3, 4, 5, 6)
		c.start(6, 5, 4, 3, 2, 1)
		c.same(1, 2, 3, 4, 5, 6)
		c.stop(1, 2, 3, 4, 5, 6)
	})
}

func TestANodeThatTheLeaderCannotReachGetsNoVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grownCluster(t, 2)
		n, tweak := c.nodes[3], c.nodes[3].tweak
		n.tweak = func(o *Options) { tweak(o); o.Endpoints = endpoints(9) } // where nobody is
		c.start(2, 3)
		c.same(2, 3)
		time.Sleep(10 * time.Second)
		if n := len(c.leader().q.Voters()); n != 1 {
			t.Errorf("%d voters, want only the first", n)
		}
		c.stop(3)
		n.tweak = tweak
		c.start(3)
		c.until("three voters", func() bool { return len(c.leader().q.Voters()) == 3 })
		c.stop(1, 2, 3)
	})
}

func TestAVoterThatLostItsDiskVotesAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grownCluster(t, 2)
		c.start(2, 3)
		c.until("three voters", func() bool { return len(c.leader().q.Voters()) == 3 })
		c.same(1, 2, 3)
		lost := c.nodes[3]
		c.kill(3)
		lost.fs = disk.NewMem(9)
		lost.directory = wire.UUID{3: 3, 9: 1}
		lost.format()
		c.start(3)
		c.until("it votes with the new directory", func() bool { return c.leader().q.Voters()[2].Directory == lost.directory })
		c.kill(1)
		created(t, c.ask(create("after", 1)), nil)
		c.same(2, 3)
		c.start(1)
		c.same(1)
		c.stop(1, 2, 3)
	})
}

func TestVotersAreRemovedAndAdded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(4).watch = true
		c.short()
		c.start(1, 2, 3, 4)
		c.ask(register(1))
		c.same(4)
		add := func(id int32) int16 {
			e := endpoints(id)[0]
			return c.ask(&wire.AddRaftVoterRequest{TimeoutMs: 10_000, VoterId: id, VoterDirectoryId: directory(id), AckWhenCommitted: true,
				Listeners: []wire.AddRaftVoterRequestListener{{Name: e.Listener, Host: e.Host, Port: e.Port}}}).(*wire.AddRaftVoterResponse).ErrorCode
		}
		remove := func(id int32) int16 {
			return c.ask(&wire.RemoveRaftVoterRequest{VoterId: id, VoterDirectoryId: directory(id)}).(*wire.RemoveRaftVoterResponse).ErrorCode
		}
		if e := add(4); e != 0 {
			t.Fatalf("add: %d", e)
		}
		if e := add(4); e != 126 {
			t.Errorf("add twice: %d", e)
		}
		if e := remove(9); e != 127 {
			t.Errorf("remove an unknown one: %d", e)
		}
		for _, id := range []int32{1, 2, 3} { // the leader among them
			begin := time.Now()
			if e := remove(id); e != 0 {
				t.Fatalf("remove %d: %d", id, e)
			}
			created(t, c.ask(create(fmt.Sprint("without", id), 1)), nil)
			if took := time.Since(begin); took > 500*time.Millisecond {
				t.Errorf("removing %d took %s", id, took)
			}
			c.same(1, 2, 3, 4) // who was removed goes on as an observer
		}
		if e := remove(4); e != 42 {
			t.Errorf("remove the last one: %d", e)
		}
		c.stop(1, 2, 3)
		c.stop(4)
		c.start(4) // alone, and with what the log says
		created(t, c.ask(create("alone", 1)), nil)
		c.start(1)
		c.same(1)
		c.stop(1, 4)
	})
}

func TestAVoterThatWasRemovedWhileItWasDownFindsOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.short()
		c.start(1, 2, 3)
		c.ask(register(1))
		c.stop(3)
		if e := c.ask(&wire.RemoveRaftVoterRequest{VoterId: 3, VoterDirectoryId: directory(3)}).(*wire.RemoveRaftVoterResponse).ErrorCode; e != 0 {
			t.Fatal(e)
		}
		c.start(3)
		c.same(3)
		if n := len(c.nodes[3].q.Voters()); n != 2 {
			t.Errorf("it knows %d voters", n)
		}
		c.stop(1, 2, 3)
	})
}

// The voters have changed while one of them was down, and it does not know the present leader. It hears that one, but cannot answer.
func TestAVoterThatDoesNotKnowItsLeaderCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(4).watch = true
		c.short()
		c.start(1, 2, 3, 4)
		c.ask(register(1))
		c.same(4)
		c.stop(3)
		e := endpoints(4)[0]
		if a := c.ask(&wire.AddRaftVoterRequest{TimeoutMs: 10_000, VoterId: 4, VoterDirectoryId: directory(4), AckWhenCommitted: true,
			Listeners: []wire.AddRaftVoterRequestListener{{Name: e.Listener, Host: e.Host, Port: e.Port}}}).(*wire.AddRaftVoterResponse); a.ErrorCode != 0 {
			t.Fatal(a.ErrorCode)
		}
		if a := c.ask(&wire.RemoveRaftVoterRequest{VoterId: 1, VoterDirectoryId: directory(1)}).(*wire.RemoveRaftVoterResponse); a.ErrorCode != 0 {
			t.Fatal(a.ErrorCode)
		}
		for c.leader().id != 4 {
			c.stop(2)
			c.start(2)
		}
		c.start(3)
		c.same(3)
		c.stop(1, 2, 3, 4)
	})
}

// A node that would like to vote loses its disk, and offers the new one at once.
func TestANodeIsNotAPair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.joining(4)
		c.short()
		c.start(1, 2, 3, 4)
		c.ask(register(1))
		c.same(4)
		time.Sleep(2 * time.Second)
		c.kill(4)
		n := c.nodes[4]
		n.fs, n.directory = disk.NewMem(14), wire.UUID{3: 4, 9: 1}
		n.format()
		c.start(4)
		c.same(4)
		time.Sleep(10 * time.Second)
		if v := c.leader().q.Voters(); len(v) != 3 {
			t.Errorf("%d voters: %s", len(v), votersString(v))
		}
		c.stop(1, 2, 3, 4)
	})
}

func TestTheListOfVotersFollowsTheirAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.short()
		c.start(1, 2, 3)
		c.leader()
		c.stop(1, 2, 3)
		for id, n := range c.nodes {
			tweak := n.tweak
			n.tweak = func(o *Options) {
				tweak(o)
				o.Endpoints = append(endpoints(id), metadata.Endpoint{Listener: "SECOND", Host: "h", Port: uint16(id)})
			}
		}
		c.start(1, 2, 3)
		c.until("all new addresses", func() bool {
			for _, v := range c.leader().q.Voters() {
				if len(v.Endpoints) != 2 || v.Endpoints[1].Port != uint16(v.ID) {
					return false
				}
			}
			return true
		})
		c.stop(1, 2, 3)
	})
}

func TestGrow(t *testing.T) {
	list := func(ids ...int32) (voters []Voter) {
		for _, id := range ids {
			voters = append(voters, Voter{ID: id % 100, Directory: wire.UUID{0: byte(id), 1: byte(id / 100)}})
		}
		return voters
	}
	for _, c := range []struct{ voters, offers, want []Voter }{
		{list(1), nil, nil},
		{list(1), list(2), nil},
		{list(1), list(2, 3), list(1, 2, 3)},
		{list(2), list(1, 3, 4), list(1, 2, 3)},
		{list(1), list(2, 3, 4, 5, 6), list(1, 2, 3, 4, 5)},
		{list(1, 2), list(3), list(1, 2, 3)},
		{list(1, 2, 3), list(4), nil},
		{list(1, 2, 3, 4), list(5, 6), list(1, 2, 3, 4, 5)},
		{list(1, 2, 3, 4, 5), list(6, 7), nil},
		{list(1, 2, 3), list(103), list(1, 2, 103)},
		{list(1, 2, 3), list(103, 4), list(1, 2, 103)},
	} {
		if got := grow(c.voters, c.offers); fmt.Sprint(got) != fmt.Sprint(c.want) {
			t.Errorf("%v with offers of %v: %v, want %v", c.voters, c.offers, got, c.want)
		}
	}
}
