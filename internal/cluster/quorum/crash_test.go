package quorum

import (
	"fmt"
	"math/rand/v2"
	"path"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/storage/disk"
)

const metadataDir = "data/__cluster_metadata-0"

// configure adds a change to the options of all nodes.
func (c *cluster) configure(change func(*Options)) {
	for _, n := range c.nodes {
		tweak := n.tweak
		n.tweak = func(o *Options) { tweak(o); change(o) }
	}
}

// roles returns the leader of three voters, and the two others.
func (c *cluster) roles() (leader, a, b *node) {
	leader = c.leader()
	return leader, c.nodes[leader.id%3+1], c.nodes[(leader.id+1)%3+1]
}

// topics creates topics, a tick apart so that snapshots are taken between them.
func (c *cluster) topics(prefix string, n int) {
	c.t.Helper()
	for i := range n {
		created(c.t, c.ask(create(fmt.Sprint(prefix, i), 1)), nil)
		time.Sleep(100 * time.Millisecond)
	}
}

func (n *node) running() bool {
	select {
	case <-n.ended:
		return false
	default:
		return true
	}
}

// A deposed leader with entries that nobody else has returns, and gets a new term, entries or a snapshot, and a commit index at
// once. Its disk is copied after each of its writes, and it must start and catch up from every copy.
func TestAVoterRecoversFromACrashBetweenAnyTwoWrites(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { crashBetweenWrites(t, seed) })
		})
	}
}

func crashBetweenWrites(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 5))
	c := newCluster(t, 3)
	c.short()
	if seed%2 == 1 {
		c.configure(func(o *Options) { o.SnapshotBytes = 500 })
	}
	c.start(1, 2, 3)
	c.ask(register(1))
	c.same(1, 2, 3)
	victim, a, b := c.roles()
	shared, _ := victim.feed.Image().Offset()
	c.mu.Lock()
	c.lose = func(from, to int32, _ *raftpb.Message) bool { return from == victim.id || to == victim.id }
	c.mu.Unlock()
	_, _ = victim.ask(create("uncommitted", []int32{1, 100}[seed/2%2]))
	c.kill(victim.id)
	c.topics("t", 6+rng.IntN(4))

	var mu sync.Mutex // guards copies
	var copies []*disk.Mem
	mem := victim.fs.(*disk.Mem)
	mem.OnChange(func(clone func(uint64) *disk.Mem) {
		mu.Lock()
		defer mu.Unlock()
		copies = append(copies, clone(rng.Uint64()))
	})
	first := c.appendAfter(shared, victim)
	c.start(victim.id)
	if first != nil {
		victim.q.Step(first)
	}
	c.mu.Lock()
	c.lose = nil
	c.mu.Unlock()
	c.same(victim.id)
	mem.OnChange(nil)
	c.kill(victim.id)

	for i, copied := range copies {
		for _, powerCut := range []bool{false, true} {
			disk := copied.Clone(uint64(i))
			if powerCut {
				disk.Crash()
			}
			victim.fs = disk
			if victim.open() == nil {
				if damage := victim.q.voter.damage; damage != nil {
					t.Fatalf("write %d: %v", i, damage)
				}
				s := victim.q.voter.store.snaps.newest()
				if term, _ := victim.q.voter.store.raft.Term(s.index); term != s.term {
					t.Errorf("write %d: the log has term %d where snapshot %s ends", i, term, s.name())
				}
				_ = victim.d.Close()
			}
			// A leader remembers what a voter has confirmed since the copy was taken, and a new one does not.
			leader := c.leader()
			c.stop(leader.id)
			c.start(leader.id)
			c.leader()
			c.start(victim.id)
			c.topics(fmt.Sprintf("after-%d-%t", i, powerCut), 1)
			c.same(victim.id)
			c.stop(victim.id)
		}
	}
	c.stop(a.id, b.id)
}

// appendAfter returns the leader's append of everything behind an offset, or nil if its log has been compacted.
func (c *cluster) appendAfter(offset int64, to *node) *raftpb.Message {
	q := c.leader().q
	s := q.server.served.Load()
	if offset < s.start {
		return nil
	}
	b, err := q.opt.Log.Read(nil, offset+1, s.high, maxFetch)
	if err != nil {
		c.t.Fatal(err)
	}
	entries, err := entriesOf(b, offset+1)
	if err != nil {
		c.t.Fatal(err)
	}
	return &raftpb.Message{
		Type: raftpb.MsgApp.Enum(), From: new(q.membership.self), To: new(to.q.membership.self), Term: new(uint64(s.epoch)),
		Index: new(uint64(offset)), LogTerm: new(uint64(q.opt.Log.EpochAt(offset))), Entries: entries, Commit: new(uint64(s.high - 1)),
	}
}

func TestAVoterWithADamagedFirstSnapshotDoesNotTakeItselfForTheOnlyOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.start(1, 2, 3)
		c.ask(register(1))
		c.same(3)
		c.stop(1, 2, 3)
		n, name := c.nodes[3], path.Join(metadataDir, snapshot{1, 1}.name())
		n.voters = nil // a node knows them only when it creates the cluster
		whole := n.fs.(*disk.Mem)
		for at := range (files{t, whole}).read(name) {
			n.fs = whole.Clone(1)
			files{t, n.fs}.change(name, at, byte(1+at%255))
			if err := n.open(); err != nil {
				t.Fatalf("byte %d: %v", at, err)
			}
			if voters := n.q.Voters(); len(voters) != 3 {
				t.Errorf("byte %d: the voters are %v", at, votersString(voters))
			}
			_ = n.d.Close()
		}
		n.fs = whole
		files{t, whole}.change(name, 70, 1, 2, 3, 4, 5)
		c.start(3)
		c.expectWaiting(n, "have not answered")
		c.start(1, 2)
		c.expectTopics(0)
	})
}

func TestAVoterStartsWithACommitIndexBeyondItsLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.short()
		c.start(1, 2, 3)
		c.ask(register(1))
		leader, a, b := c.roles()
		c.same(a.id, b.id)
		c.stop(a.id)
		c.topics("t", 3)
		c.same(b.id)
		state, err := readState(a.fs, metadataDir)
		if err != nil {
			t.Fatal(err)
		}
		committed, _ := leader.feed.Image().Offset()
		state.Commit = new(uint64(committed))
		if err := writeState(a.fs, metadataDir, state); err != nil {
			t.Fatal(err)
		}

		// The log has lost its end, so the leader may be the only other node with some committed entry.
		c.kill(leader.id)
		c.start(a.id)
		c.expectWaiting(a, "have not answered")
		c.start(leader.id)
		c.expectTopics(3)
	})
}

func TestDamageOnTheLeadersDiskIsReplacedFromMemory(t *testing.T) {
	for _, kind := range []string{"snapshot", "log"} {
		for _, at := range []int{7, 15, 40, 300, 900} {
			for _, behind := range []string{"voter", "observer"} {
				t.Run(fmt.Sprintf("%s byte %d for %s", kind, at, behind), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { damageOnLeader(t, kind == "snapshot", at, behind == "observer") })
				})
			}
		}
	}
}

func TestDamageThatAScrubFindsIsReplacedFromMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.short()
		c.start(1, 2, 3)
		c.ask(register(1))
		c.topics("t", 10)
		c.same(1, 2, 3)

		n := c.nodes[2]
		files{t, n.fs}.change(firstSegment, 900, 0x10)
		log := n.q.opt.Log.(*commitLog)
		if err := log.dir.Scrubber().Check(t.Context(), log.log.Load()); err != nil || len(log.Damage()) == 0 {
			t.Fatalf("the scrub finds nothing: %v", err)
		}

		time.Sleep(time.Minute)
		if damage := log.Damage(); len(damage) > 0 {
			t.Errorf("the log is still damaged: %v", damage)
		}
		c.stop(1, 2, 3)
	})
}

func damageOnLeader(t *testing.T, inSnapshot bool, at int, observer bool) {
	c := newCluster(t, 3)
	c.add(4).watch = true
	c.short()
	if inSnapshot {
		c.configure(func(o *Options) { o.SnapshotBytes = 500 })
	}
	c.start(1, 2)
	c.ask(register(1))
	c.topics("t", 10)
	c.stop(1, 2) // so that the entries are no longer in memory
	c.start(1, 2)
	c.same(1, 2)
	time.Sleep(time.Second)
	for _, id := range []int32{1, 2} {
		n, name := c.nodes[id], firstSegment
		if inSnapshot {
			name = path.Join(metadataDir, n.q.server.served.Load().snap.name())
		}
		files{t, n.fs}.change(name, at, 0x10)
	}
	late := int32(3)
	if observer {
		late = 4
	}
	c.start(late)
	c.same(late)
	c.stop(1, 2, late)
}

func TestAVoterDropsADamagedSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.short()
		c.configure(func(o *Options) { o.SnapshotBytes = 500 })
		c.start(1, 2)
		c.ask(register(1))
		c.topics("t", 10)
		damaged := false
		c.mu.Lock()
		c.lose = func(_, _ int32, m *raftpb.Message) bool {
			if m.GetType() == raftpb.MsgSnap && !damaged {
				m.Snapshot.Data[300] ^= 1
				damaged = true
			}
			return false
		}
		c.mu.Unlock()
		c.start(3)
		c.same(3)
		c.stop(1, 2, 3)
	})
}

// restoredCluster returns three stopped voters. Only intact has the topic "late", because restored has forgotten it.
func restoredCluster(t *testing.T, clean bool) (c *cluster, intact, restored, behind *node) {
	c = newCluster(t, 3)
	c.short()
	c.start(1, 2, 3)
	c.ask(register(1))
	c.same(1, 2, 3)
	restored, behind, intact = c.roles()
	c.stop(behind.id)
	old := restored.fs.(*disk.Mem).Clone(1)
	created(t, c.ask(create("late", 1)), nil)
	c.same(intact.id)
	if clean {
		c.stop(intact.id)
	} else {
		c.kill(intact.id)
	}
	c.kill(restored.id)
	restored.fs = old
	return c, intact, restored, behind
}

func TestAnOldCopyDoesNotOutvoteAVoterThatStartsWithIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, intact, restored, behind := restoredCluster(t, false)
		c.start(restored.id, behind.id)
		time.Sleep(700 * time.Millisecond)
		c.start(intact.id)
		c.topics("t", 1)
		c.same(1, 2, 3)
		if c.leader().feed.Image().Topic("late") == nil {
			t.Error("a committed topic was lost")
		}
		c.stop(1, 2, 3)
	})
}

func TestAVoterKeepsCommittedMetadataThatTheOthersHaveLost(t *testing.T) {
	for _, topics := range []int{0, 5} {
		synctest.Test(t, func(t *testing.T) {
			c, intact, restored, behind := restoredCluster(t, true)
			c.start(restored.id, behind.id)
			c.leader()
			c.topics("t", topics)
			c.start(intact.id)
			c.until("the intact voter stops", func() bool { return !intact.running() })
			if intact.err == nil || !strings.Contains(intact.err.Error(), "klamm cluster recover") {
				t.Errorf("it ended with %v", intact.err)
			}
			c.kill(intact.id)
			c.topics("u", 1)
			c.stop(restored.id, behind.id)
		})
	}
}

func TestAVoterThatReturnsWithItsFormerDiskGetsItsVoteBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.short()
		c.configure(func(o *Options) { o.AutoJoin = true })
		c.start(1, 2, 3)
		c.ask(register(1))
		c.same(3)
		c.stop(3)
		n, former := c.nodes[3], *c.nodes[3]
		votes := func() bool { return !n.q.AwaitsVote() && c.leader().q.Voters()[2].Directory == n.directory }
		n.fs, n.watch = disk.NewMem(9), true
		n.directory[1] = 9
		n.format()
		c.start(3)
		c.until("the new disk votes", votes)
		c.stop(3)
		n.fs, n.directory, n.watch = former.fs, former.directory, false
		c.start(3)
		c.until("the former disk votes", votes)
		c.stop(1, 2, 3)
	})
}
