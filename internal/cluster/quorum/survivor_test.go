package quorum

import (
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/disk"
)

// recover makes a node that is down the sole voter.
func (n *node) recover(t *testing.T) *Survivor {
	t.Helper()
	d, err := commitlog.OpenDir(n.fs, n.dir, commitlog.DirOptions{Logger: slog.New(slog.DiscardHandler), MinFree: -1, BallastBytes: -1, ReserveBytes: -1})
	if err != nil {
		t.Fatal(err)
	}
	l, err := OpenLog(d, 0)
	if err != nil {
		t.Fatal(err)
	}
	s, err := OpenSurvivor(Options{NodeID: n.id, Directory: n.directory, ClusterID: "cluster", FS: n.fs,
		Path: path.Join(n.dir, "__cluster_metadata-0"), Log: l, Keys: n.q.opt.Keys})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.Recover(time.Now()), d.Close()); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestOneSurvivorCanGoOnAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(4).watch = true
		c.short()
		c.start(1, 2, 3, 4)
		c.ask(register(1))
		for i := range 10 {
			created(t, c.ask(create(fmt.Sprint("old", i), 1)), nil)
		}
		c.same(1, 4)
		c.stop(1)
		for i := range 10 { // the survivor never hears of these, but the observer does
			created(t, c.ask(create(fmt.Sprint("lost", i), 1)), nil)
		}
		c.same(4)
		c.kill(2)
		c.kill(3)
		s := c.nodes[1].recover(t)
		if len(s.Voters) != 3 || s.Topics != 10 || s.Brokers != 1 || s.Written.IsZero() {
			t.Errorf("%+v", s)
		}
		c.start(1)
		created(t, c.ask(create("new", 1)), nil)
		c.same(4)
		if n := c.nodes[4].feed.Image().NumTopics(); n != 11 {
			t.Errorf("the observer has %d topics", n)
		}
		for id := int32(2); id <= 3; id++ { // with new disks
			n := c.nodes[id]
			n.fs, n.directory = disk.NewMem(uint64(10+id)), wire.UUID{3: byte(id), 9: 1}
			n.format()
			n.watch = true
			tweak := n.tweak
			n.tweak = func(o *Options) { tweak(o); o.AutoJoin = true }
			c.start(id)
		}
		c.until("three voters again", func() bool { return len(c.leader().q.Voters()) == 3 })
		c.same(1, 2, 3, 4)
		c.stop(1, 2, 3, 4)
	})
}

// The brokers on the lost nodes cannot lead any more, so the survivor does.
func TestTheSurvivorLeadsWhatItHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(4).watch = true
		c.short()
		c.start(1, 2, 3, 4)
		for id := range int32(3) {
			c.ask(register(id + 1))
		}
		topic := create("t", 3)
		topic.Topics[0].ReplicationFactor = 3
		created(t, c.ask(topic), nil)
		c.same(1, 2, 3, 4)
		for id := range int32(3) {
			c.kill(id + 1)
		}
		c.nodes[1].recover(t)
		c.start(1)
		c.same(1, 4) // the observer learns that the others are gone
		for i, p := range c.nodes[4].feed.Image().Topic("t").Partitions {
			if len(p.Replicas) != 3 || p.Leader != 1 || !slices.Equal(p.ISR, []int32{1}) {
				t.Errorf("partition %d: %+v", i, p)
			}
		}
		c.stop(1, 4)
	})
}
