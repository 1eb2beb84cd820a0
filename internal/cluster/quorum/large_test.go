package quorum

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/disk"
)

// propose has the controller decide on the given records.
func (n *node) propose(recs ...metadata.Record) error {
	return n.decide(func(*metadata.Image, *controller.Env) ([]metadata.Record, wire.Message, error) { return recs, nil, nil })
}

func (n *node) decide(d controller.Decision) error {
	q := &question{ctx: n.t.Context(), decide: d, done: make(chan answer, 1)}
	n.q.inbox.put(func(i *inbox) { i.questions = append(i.questions, q) })
	return (<-q.done).err
}

func setting(name string, size int) metadata.Record {
	return &wire.ConfigRecord{ResourceType: metadata.BrokerResource, Name: name, Value: new(strings.Repeat("x", size))}
}

func TestTheControllerProposesOnlyWhatItHasDecoded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.start(1, 2, 3)
		defer c.stop(1, 2, 3)

		err := c.leader().propose(setting("beside", 1), setting("long", wire.MaxString+1))
		if code.Of(err) != code.PolicyViolation {
			t.Errorf("a value that is too long: %v", err)
		}
		if err := c.leader().propose(setting("longest", wire.MaxString), setting("not UTF-8: \xff", 1)); err != nil {
			t.Fatal(err)
		}

		c.same(1, 2, 3)
		if n := len(c.leader().feed.Image().Config(metadata.BrokerResource, "")); n != 2 {
			t.Errorf("%d keys are set, want 2", n)
		}
	})
}

func TestALeaderThatResignsWithinALargeChangeAppliesAllOrNothing(t *testing.T) {
	var recs []metadata.Record
	for i := range 100 { // raft sends them in several messages
		recs = append(recs, setting(fmt.Sprint(i), 30_000))
	}

	for _, replicated := range []uint64{80, 200} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			c.short()
			c.start(1, 2, 3)
			defer c.stop(1, 2, 3)
			c.ask(register(1))
			c.same(1, 2, 3)

			// The leader learns only that the first message has arrived.
			old := c.leader()
			c.mu.Lock()
			c.lose = func(from, to int32, m *raftpb.Message) bool {
				end := m.GetIndex() + uint64(len(m.GetEntries()))
				return to == old.id && m.GetType() == raftpb.MsgAppResp && end > 50 ||
					from == old.id && m.GetType() == raftpb.MsgApp && end > replicated
			}
			c.mu.Unlock()

			var proposing sync.WaitGroup
			proposing.Go(func() { _ = old.propose(recs...) })
			c.until("a part is committed", func() bool { return old.q.server.served.Load().high > 20 })

			c.isolate(old.id, true, true)
			proposing.Wait()
			c.until("another voter leads", func() bool {
				return c.nodes[old.id%3+1].q.Leading() || c.nodes[(old.id+1)%3+1].q.Leading()
			})
			c.mu.Lock()
			c.lose = nil
			c.mu.Unlock()
			c.isolate(old.id, false, false)

			created(t, c.ask(create("t", 1)), nil)
			c.same(1, 2, 3)
			if n := len(old.feed.Image().Config(metadata.BrokerResource, "")); n != 0 && n != len(recs) {
				t.Errorf("the old leader has %d of %d records", n, len(recs))
			}
		})
	}
}

func TestATopicThatComesBackWithItsIDIsReplayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, disk.NewMem(1), "data", 1)
		topic := &wire.TopicRecord{Name: "t", TopicId: wire.UUID{7}}
		run := func(snapshotBytes int64, decisions ...[]metadata.Record) {
			n.tweak = func(o *Options) { o.StopSnapshotBytes = snapshotBytes }
			n.mustStart()
			defer n.stop()

			for _, recs := range decisions {
				if err := n.propose(recs...); err != nil {
					t.Fatal(err)
				}
			}
		}

		creation := []metadata.Record{setting("a", 1), topic}
		removal := []metadata.Record{&wire.RemoveTopicRecord{TopicId: topic.TopicId}, setting("b", 1)}
		run(1, creation)
		run(1<<30, removal, creation, removal, creation[1:])
		run(1 << 30)
		if n.feed.Image().Topic("t") == nil {
			t.Error("the topic is gone")
		}
	})
}

func TestVotersMustFitIntoTheRecordOfTheirNextChange(t *testing.T) {
	for size, fits := range map[int]bool{32_700: true, 32_767: false} {
		endpoint := metadata.Endpoint{Listener: "C", Host: strings.Repeat("h", size)}
		m := members{voters: []Voter{{ID: 1, Directory: directory(1), Endpoints: []metadata.Endpoint{endpoint, endpoint}}}}
		next := votersRecord(members{voters: m.voters, old: m.voters})

		_, _, unreadable := parseVoters(next.Append(nil, 0))
		if refused := m.checkPortable(); (refused == nil) != fits || (unreadable == nil) != fits {
			t.Errorf("hosts of %d bytes: the writer says %v, and the reader %v", size, refused, unreadable)
		}
	}
}

func TestALongDecisionIsCommittedWithoutAnElection(t *testing.T) {
	starvable(t, 3, func(t *testing.T, c *cluster, _ func(...int32)) {
		leader, before := c.leader(), c.epoch()
		err := leader.decide(func(*metadata.Image, *controller.Env) ([]metadata.Record, wire.Message, error) {
			probes := time.Tick(500 * time.Millisecond)
			for range 10 {
				now := <-probes
				for _, n := range c.nodes {
					n.q.opt.Starvation.Adopt(leader.q.opt.Starvation.Tags(now), now)
				}
			}
			return []metadata.Record{setting("a", 1)}, nil, nil
		})

		if after := c.epoch(); err != nil || after != before {
			t.Errorf("epoch %d after %d: %v", after, before, err)
		}
	})
}
