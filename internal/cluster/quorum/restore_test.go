package quorum

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/seeds"
)

// metadataFiles returns the paths in the metadata directory that end with a suffix.
func (f files) metadataFiles(suffix string) (names []string) {
	entries, _ := f.fs.List(metadataDir) // it may have been removed
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), suffix) {
			names = append(names, path.Join(metadataDir, e.Name()))
		}
	}
	return names
}

func (f files) removeMetadata() {
	for _, name := range f.metadataFiles("") {
		f.remove(name)
	}
	f.remove(metadataDir)
}

// flipEntry changes a bit in the entry that creates a topic.
func (f files) flipEntry(topic string) {
	f.t.Helper()
	at := bytes.Index(f.read(firstSegment), []byte(topic))
	if at < 0 {
		f.t.Fatalf("the log has no topic %s", topic)
	}
	f.change(firstSegment, at, 4)
}

// damageAtRandom damages the metadata in some way, and says how.
func (f files) damageAtRandom(rng *rand.Rand) string {
	names := f.metadataFiles([]string{".log", ".log", checkpointSuffix, stateFile, ""}[rng.IntN(5)])
	if len(names) == 0 || rng.IntN(10) == 0 {
		f.removeMetadata()
		return "the directory is removed"
	}

	name := names[rng.IntN(len(names))]
	b := f.read(name)
	used := len(bytes.TrimRight(b, "\x00"))
	if used == 0 || rng.IntN(6) == 0 {
		f.remove(name)
		return name + " is removed"
	}

	at, from := rng.IntN(used), rng.IntN(used)
	size := min(1+rng.IntN(1024), used-max(at, from))
	var how string
	switch rng.IntN(5) {
	case 0:
		b[at] ^= 1 << rng.IntN(8)
		how = "a changed bit"
	case 1:
		at = min(batchStart(b, at)+rng.IntN(17), used-1)
		b[at] ^= 1 << rng.IntN(3)
		how = "a changed bit outside the checksum"
	case 2:
		clear(b[at : at+size])
		how = fmt.Sprintf("%d zeros", size)
	case 3:
		copy(b[at:at+size], slices.Clone(b[from:]))
		how = fmt.Sprintf("%d bytes from byte %d", size, from)
	case 4:
		at = []int{at, batchStart(b, at)}[rng.IntN(2)]
		b = b[:at]
		how = "its end"
	}
	f.write(name, b)
	return fmt.Sprintf("%s has %s at byte %d of %d", name, how, at, used)
}

// batchStart returns where the batch with a byte begins.
func batchStart(b []byte, at int) (start int) {
	for {
		batch, _, err := record.Next(b[start:])
		if err != nil || start+len(batch) > at {
			return start
		}
		start += len(batch)
	}
}

// restoreCluster returns running voters that fail the test if one of them votes twice in a term. Like real nodes with partitions,
// they do not know the voters in advance at later starts.
func restoreCluster(t *testing.T, voters int32, configure func(*Options)) *cluster {
	c := newCluster(t, voters)
	c.add(voters + 1).watch = true
	c.short()
	c.configure(configure)

	votes := map[[2]uint64]int32{} // by voter and term
	c.lose = func(from, to int32, m *raftpb.Message) bool {
		if m.GetType() == raftpb.MsgVote {
			to = from
		} else if m.GetType() != raftpb.MsgVoteResp || m.GetReject() {
			return false
		}
		key := [2]uint64{uint64(from), m.GetTerm()}
		if before, ok := votes[key]; ok && before != to {
			t.Errorf("node %d has voted for %d and for %d in term %d", from, before, to, m.GetTerm())
		}
		votes[key] = to
		return false
	}

	c.start(c.ids()...)
	c.ask(register(1))
	c.same(c.ids()...)
	for _, n := range c.nodes {
		n.voters, n.watch = nil, false
	}
	c.configure(func(o *Options) {
		o.Partition = func() string { return "partition t-0" }
		o.Servers = nil
		for id := range voters {
			if id+1 != o.NodeID {
				o.Servers = append(o.Servers, fmt.Sprintf("n%d:9093", id+1))
			}
		}
	})
	return c
}

func (c *cluster) ids() []int32 { return slices.Sorted(maps.Keys(c.nodes)) }

// expectTopics waits until all nodes have the same metadata, with so many topics, and stops them.
func (c *cluster) expectTopics(want int) {
	c.t.Helper()
	c.ask(register(1))
	c.same(c.ids()...)
	if got := c.leader().feed.Image().NumTopics(); got != want {
		c.t.Errorf("%d topics are left of %d", got, want)
	}
	c.stop(c.ids()...)
}

// stopAll stops all nodes on failure too, because a bubble cannot end while they run.
func (c *cluster) stopAll() {
	for _, n := range c.nodes {
		n.stop()
	}
}

func TestADamagedNodeGetsTheMetadataFromTheOthers(t *testing.T) {
	first, count := seeds.For(t)*10_000, uint64(150)
	if testing.Short() {
		count = 25
	}
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { damageOneNodeAtATime(t, seed) })
		})
	}
}

func damageOneNodeAtATime(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 103))
	snapshotBytes := []int64{0, 1500}[rng.IntN(2)]
	c := restoreCluster(t, []int32{3, 3, 5}[rng.IntN(3)], func(o *Options) { o.SnapshotBytes = snapshotBytes })
	defer c.stopAll()

	topics := 0
	for round := range 3 {
		n := 1 + rng.IntN(5)
		c.topics(fmt.Sprintf("t%d-", round), n)
		topics += n

		victim := c.nodes[1+rng.Int32N(int32(len(c.nodes)))]
		down := []int32{victim.id}
		if rng.IntN(3) == 0 {
			down = c.ids()
		}
		clean := rng.IntN(2) == 0
		for _, id := range down {
			if clean {
				c.stop(id)
			} else {
				c.kill(id)
			}
		}

		t.Logf("node %d (down: %v, clean: %t): %s", victim.id, down, clean, files{t, victim.fs}.damageAtRandom(rng))
		rng.Shuffle(len(down), func(i, j int) { down[i], down[j] = down[j], down[i] })
		for _, id := range down {
			c.start(id)
			time.Sleep(time.Duration(rng.IntN(300)) * time.Millisecond)
		}
		c.ask(register(1))
		c.same(c.ids()...)
	}
	c.expectTopics(topics)
}

// bareMajority returns three stopped voters. Only a and b have the topics first-only, second-only and third-only.
func bareMajority(t *testing.T, clean bool) (c *cluster, a, b, behind *node) {
	c = restoreCluster(t, 3, func(*Options) {})
	c.stop(4)
	delete(c.nodes, 4)
	a, b, behind = c.roles()
	c.stop(behind.id)
	for _, name := range []string{"first-only", "second-only", "third-only"} {
		created(t, c.ask(create(name, 1)), nil)
	}

	c.same(b.id)
	for _, n := range []*node{b, a} {
		if clean {
			c.stop(n.id)
		} else {
			c.kill(n.id)
		}
	}
	return c, a, b, behind
}

// expectWaiting checks that a node keeps waiting, and that nobody is elected meanwhile.
func (c *cluster) expectWaiting(n *node, words string) {
	c.t.Helper()
	time.Sleep(20 * time.Second)
	if text := n.q.Restoring(); text == nil || !strings.Contains(*text, words) {
		c.t.Errorf("node %d does not wait because of %q: %v", n.id, words, text)
	}
	for id, up := range c.up {
		if up && c.nodes[id].q.Leading() {
			c.t.Errorf("node %d leads", id)
		}
	}
}

func TestADamagedVoterDoesNotHelpToForgetACommittedEntry(t *testing.T) {
	for name, damage := range map[string]func(files){
		"a changed bit": func(f files) { f.flipEntry("second-only") },
		"no directory":  files.removeMetadata,
		"no log":        func(f files) { f.remove(firstSegment) },
		"half of the log": func(f files) {
			b := f.read(firstSegment)
			f.write(firstSegment, b[:bytes.Index(b, []byte("first-only"))])
		},
		"no quorum-state": func(f files) { f.remove(path.Join(metadataDir, stateFile)) },
		"an end with zeros": func(f files) {
			b := f.read(firstSegment)
			clear(b[bytes.Index(b, []byte("third-only")):])
			f.write(firstSegment, b)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, intact, damaged, behind := bareMajority(t, true)
				defer c.stopAll()
				damage(files{t, damaged.fs})

				c.start(damaged.id, behind.id)
				c.expectWaiting(damaged, fmt.Sprintf("[%d] have not answered", intact.id))
				c.start(intact.id)
				c.expectTopics(3)
			})
		})
	}
}

func TestTwoDamagedVotersFetchFromEachOther(t *testing.T) {
	state := path.Join(metadataDir, stateFile)
	flip := func(topic string) func(files) { return func(f files) { f.flipEntry(topic) } }
	for name, damage := range map[string][2]func(files){
		"different entries":         {flip("first-only"), flip("second-only")},
		"an entry and quorum-state": {flip("first-only"), func(f files) { f.remove(state) }},
		"both quorum-state":         {func(f files) { f.remove(state) }, func(f files) { f.flip(state, 9) }},
		"the snapshot and the log": {
			func(f files) { f.remove(f.metadataFiles(checkpointSuffix)[0]) },
			func(f files) { f.remove(firstSegment) },
		},
	} {
		for _, clean := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, clean: %t", name, clean), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c, a, b, _ := bareMajority(t, clean)
					defer c.stopAll()
					damage[0](files{t, a.fs})
					damage[1](files{t, b.fs})
					c.start(1, 2, 3)
					c.expectTopics(3)
				})
			})
		}
	}
}

func TestTwoVotersThatHaveLostTheirLogsAfterACleanStopGetThemFromTheThird(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := restoreCluster(t, 3, func(*Options) {})
		defer c.stopAll()
		c.topics("t", 3)
		c.same(1, 2, 3)
		leader, a, b := c.roles()
		c.stop(4, a.id, b.id, leader.id)

		files{t, a.fs}.remove(firstSegment)
		files{t, b.fs}.write(firstSegment, files{t, b.fs}.read(firstSegment)[:200])
		c.start(c.ids()...)
		c.expectTopics(3)
	})
}

func TestVotersKeepTheirFilesIfNoIntactCopyOfAnEntryIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, b, _ := bareMajority(t, true)
		defer c.stopAll()
		files{t, a.fs}.flipEntry("second-only")
		files{t, b.fs}.flipEntry("second-only")
		before := files{t, a.fs}.read(firstSegment)

		c.start(1, 2, 3)
		c.expectWaiting(a, "klamm cluster recover")
		c.stop(1, 2, 3)
		if !bytes.Equal(files{t, a.fs}.read(firstSegment), before) {
			t.Error("the damaged log was changed")
		}
	})
}

func TestAVoterThatHasLostItsVoteGivesNoOtherInThatTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := restoreCluster(t, 3, func(*Options) {})
		defer c.stopAll()
		leader, a, b := c.roles()
		term := uint64(leader.q.leader.status.Load().epoch)
		c.kill(a.id)
		files{t, a.fs}.removeMetadata()
		c.start(a.id)
		c.same(a.id)

		state, err := readState(a.fs, metadataDir)
		if err != nil || state.GetTerm() != term || state.GetVote() == 0 || state.GetVote() == b.q.membership.self {
			t.Errorf("in term %d, the state is %v (%v)", term, state, err)
		}
		c.expectTopics(0)
	})
}

func TestOneOfFiveVotersIsRestoredWhileAnotherIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := restoreCluster(t, 5, func(*Options) {})
		defer c.stopAll()
		c.topics("t", 2)
		c.kill(4)
		c.kill(5)
		files{t, c.nodes[5].fs}.removeMetadata()
		c.start(5)
		c.same(5)

		c.kill(1) // the rest is a majority only with the restored voter
		c.topics("u", 1)
		c.start(1, 4)
		c.expectTopics(3)
	})
}

func TestAnEmptiedLogIsNotTakenForANewOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, intact, damaged, behind := bareMajority(t, false)
		defer c.stopAll()
		files{t, damaged.fs}.remove(firstSegment)

		c.start(damaged.id, behind.id)
		c.expectWaiting(damaged, "have not answered")
		c.start(intact.id)
		c.expectTopics(3)
	})
}

// Only the two damaged voters have the entries, so a restore that could lose the intact ones would lose topics.
func TestARestoreSurvivesACrashBetweenAnyTwoWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, b, behind := bareMajority(t, true)
		defer c.stopAll()
		files{t, a.fs}.flipEntry("first-only")
		files{t, b.fs}.flipEntry("second-only")
		diskB, diskBehind := b.fs.(*disk.Mem).Clone(1), behind.fs.(*disk.Mem).Clone(1)

		var mu sync.Mutex // guards copies
		var copies []*disk.Mem
		mem := a.fs.(*disk.Mem)
		mem.OnChange(func(clone func(uint64) *disk.Mem) {
			mu.Lock()
			defer mu.Unlock()
			copies = append(copies, clone(uint64(len(copies))))
		})
		c.lose = func(int32, int32, *raftpb.Message) bool { return true }
		c.start(1, 2, 3)
		c.until("the restore ends", func() bool { return a.q.server.damaged.Load() == nil })
		mem.OnChange(nil)
		c.stop(1, 2, 3)

		for _, copied := range copies {
			c.mu.Lock()
			c.lose = nil
			c.mu.Unlock()
			copied.Crash()
			a.fs, b.fs, behind.fs = copied, diskB.Clone(1), diskBehind.Clone(1)
			c.start(1, 2, 3)
			c.expectTopics(3)
		}
	})
}
