package mirror

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"maps"
	"math"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/service/mirror/copier"
	"github.com/klamm/klamm/internal/service/mirror/offsets"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// hold keeps the service's requests from a cluster if they have a key, and contain some bytes.
type hold struct {
	to                *cluster
	key               kmsg.Key
	part              []byte
	reached, released chan struct{}
	once              sync.Once
}

func (c *cluster) hold(key kmsg.Key, part []byte) (reached <-chan struct{}, release func()) {
	h := &hold{to: c, key: key, part: part, reached: make(chan struct{}), released: make(chan struct{})}
	c.f.held.Store(h)

	release = sync.OnceFunc(func() { close(h.released) })
	context.AfterFunc(c.f.ctx, release)
	return h.reached, release
}

type heldConn struct {
	net.Conn
	to *cluster
}

func (c heldConn) Read(response []byte) (int, error) {
	n, err := c.Conn.Read(response)
	c.to.sent.Add(int64(n))
	return n, err
}

func (c heldConn) Write(request []byte) (int, error) {
	h := c.to.f.held.Load()
	if h != nil && h.to == c.to && kmsg.Key(binary.BigEndian.Uint16(request[4:])) == h.key && bytes.Contains(request, h.part) {
		h.once.Do(func() { close(h.reached) })
		<-h.released
	}
	return c.Conn.Write(request)
}

// handle returns the mirror's stored state as an instance has it, and the records of its topics.
func (f *fixture) handle(s *instance) (l mirrors.Handle, topics map[string]*mirrors.Topic) {
	f.check(s.log.Sync(f.ctx))
	s.log.View(func() {
		m := s.state.Mirror(name)
		l, topics = mirrors.Handle{Log: s.log, State: s.state, Name: name, ID: m.Mirror.ID}, maps.Clone(m.Topics)
	})
	return l, topics
}

// billed returns once the group billing is ready at offset 2 of the topic orders.
func (f *fixture) billed() *instance {
	f.old.CreateTopic(f.t, "orders", 1, 1)
	f.old.mustWrite("orders", 0, numbered("a", 9)...)
	f.old.commit("billing", "orders", 2)

	s := f.start()
	f.create()
	f.awaitGroup("billing", mirrors.GroupReady)
	return s
}

func TestAGroupIsNotReadyBeforeItIsReadAgainAfterAPause(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		s := f.billed()
		f.check(f.store.Pause(f.ctx, name))
		f.old.commit("billing", "orders", 7)
		f.awaitGroup("billing", mirrors.GroupWaiting)

		s.kill()
		f.check(f.store.Resume(f.ctx, name))
		if g := f.describe().Groups[0]; g.State != mirrors.GroupWaiting {
			t.Errorf("%+v, although it is at offset %d", g, f.new.offset("billing", "orders"))
		}
	})
}

func TestAGroupIsNotReadyWhileItsTopicIsCopiedAgain(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.billed()
		reached, release := f.new.hold(kmsg.CreateTopics, nil)
		_, err := f.store.Begin(f.ctx, name, mirrors.Resync, []string{"orders"})
		f.check(err)

		<-reached
		if g := f.describe().Groups[0]; g.State != mirrors.GroupWaiting {
			t.Errorf("%+v, although its topic is deleted", g)
		}

		release()
		f.caughtUp()
		if f.awaitGroup("billing", mirrors.GroupReady); f.new.offset("billing", "orders") != 2 {
			t.Error("the group lacks its offset")
		}
	})
}

func TestAnOldReadingDoesNotTakeBackWhatAnotherInstanceHasCopied(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		handle, topics := f.handle(f.billed())
		zombie := &offsets.Mover{Handle: handle, Definition: f.definition(), Source: f.old.cl, Home: f.new.cl}
		old, err := zombie.Read(f.ctx, topics)
		f.check(err)

		f.old.commit("billing", "orders", 7)
		f.take(mirrors.Promote)

		unchanged := func(_ mirrors.PartitionID, offset int64, _ bool) (int64, error) { return offset, nil }
		for range 2 {
			if err := zombie.Apply(f.ctx, old, true, unchanged); err == nil || f.new.offset("billing", "orders") != 7 {
				t.Fatalf("the group is at %d: %v", f.new.offset("billing", "orders"), err)
			}

			_, err = zombie.Read(f.ctx, topics) // a newer reading does not make the old one valid
			f.check(err)
		}
	})
}

func TestAnInstanceThatIsLateDoesNotStopAPromotedTopic(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		handle, topics := f.handle(f.billed())
		f.take(mirrors.Failover)
		f.new.mustWrite("orders", 0, "new=1")
		f.old.mustWrite("orders", 0, "old=1")

		o := copier.Options{Handle: handle, From: f.old.cl, To: f.new.cl, SourceCluster: f.describe().SourceCluster}
		o.Codecs, o.Logger = record.NewCodecs(0), slog.New(&f.log)
		copier.Verify(f.ctx, o, map[mirrors.PartitionID]*mirrors.Topic{{Topic: "orders"}: topics["orders"]})

		handle.View(func(m *mirrors.Stored) {
			if m.Stopped()["orders"] || strings.Contains(f.log.String(), "mirror_stopped") {
				t.Error("the topic has stopped")
			}
		})
	})
}

func TestRetentionThatPassesOnlyAFrozenInstanceStopsNothing(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		s := f.billed()
		f.caughtUp() // from now on, it may skip nothing
		s.stop()
		f.old.mustWrite("orders", 0, numbered("b", 2)...)

		// The instance has read the copy's end, and asks for the original's start. Meanwhile another one continues.
		earliest := binary.BigEndian.AppendUint64(nil, math.MaxUint64-1)
		reached, release := f.old.hold(kmsg.ListOffsets, earliest)
		f.start()
		<-reached

		batch := testcluster.Batch(-1, 9, 10)
		f.check(f.new.AppendMirrored(t, f.new.producer, "orders", mirroring.Append{Mirror: name, End: 9}, batch))
		f.old.trim("orders", 11)
		release()

		f.old.mustWrite("orders", 0, "c=1")
		if f.caughtUp(); f.same("orders", 1) != 1 {
			t.Error("the last record is missing")
		}
	})
}

func TestALockAndAnUnlockThatArriveLateAreUndone(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.moved()
		for c, change := range map[*cluster]kadm.AlterConfig{
			f.old: {Op: kadm.DeleteConfig, Name: mirroring.KeyName},
			f.new: {Op: kadm.SetConfig, Name: mirroring.KeyName, Value: new(name)},
		} {
			results, err := c.cl.Admin.AlterTopicConfigs(f.ctx, []kadm.AlterConfig{change}, "orders")
			f.check(err)
			f.check(results[0].Err)
		}

		f.await("two corrections", func(*mirrors.Description) bool {
			return strings.Count(f.log.String(), "mirror_key_corrected") == 2
		})
		f.new.mustWrite("orders", 0, "after=1")
		if err := f.old.write("orders", 1, "x=1"); !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("a producer of the old cluster got %v", err)
		}
		if f.caughtUp(); f.same("orders", 2) != 8 {
			t.Error("a record is missing")
		}
	})
}

func TestAGroupWithoutMembersFollowsEachFailover(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		handle, _ := f.handle(f.billed())

		// The mirror gets no chance to look at the group in between.
		f.check(f.store.Pause(f.ctx, name))
		for _, toHome := range []bool{true, false, true} {
			f.check(handle.Update(f.ctx, func(m *mirrors.Stored) []statelog.Record {
				return offsets.Disown(m, "orders", toHome)
			}))
			handle.View(func(m *mirrors.Stored) {
				if m.Groups["billing"].Home != toHome {
					t.Errorf("the group stays behind: %+v", m.Groups["billing"])
				}
			})
		}
	})
}

func TestAGroupGetsItsOffsetsBackInASourceThatHasForgottenThem(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.billed()
		f.take(mirrors.Promote)
		f.take(mirrors.Reverse)
		f.take(mirrors.Resync, "orders")

		f.caughtUp()
		if f.awaitGroup("billing", mirrors.GroupReady); f.old.offset("billing", "orders") != 2 {
			t.Errorf("the group is ready at offset %d", f.old.offset("billing", "orders"))
		}
	})
}

func TestALateLockIsUndoneAfterAResyncButAnotherMirrorsLockStays(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		lock := func(original mirrors.TopicID) {
			results, err := f.new.cl.Admin.AlterTopicConfigs(f.ctx, []kadm.AlterConfig{
				{Op: kadm.SetConfig, Name: mirroring.KeyName, Value: new(name)},
				{Op: kadm.AppendConfig, Name: mirroring.KeySourceIDs, Value: new(original.String())},
			}, "orders")
			f.check(err)
			f.check(results[0].Err)

			f.caughtUp()
			f.caughtUp()
		}

		_, topics := f.handle(f.moved())
		f.take(mirrors.Resync, "orders")
		lock(topics["orders"].SourceID)
		f.new.mustWrite("orders", 0, "after=1")

		// A third cluster has a mirror of the same name, which copies the topic back.
		lock(mirrors.TopicID{1})
		if err := f.new.write("orders", 0, "x=1"); !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("a producer got %v", err)
		}
	})
}

func TestAnInstanceThatHasMissedATopicForgetsNoGroup(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		handle, _ := f.handle(f.billed())
		frozen := &offsets.Mover{Handle: handle, Definition: f.definition(), Source: f.old.cl, Home: f.new.cl}
		_, err := frozen.Read(f.ctx, map[string]*mirrors.Topic{})
		f.check(err)

		f.old.commit("billing", "orders", 7)
		if f.awaitGroup("billing", mirrors.GroupReady); f.new.offset("billing", "orders") != 7 {
			t.Error("the group is no longer copied")
		}
	})
}

func TestACommitThatArrivesLateIsNotTakenForTheGroupsOwn(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		s := f.billed()
		s.kill()
		f.start()
		for _, offset := range []int64{4, 7} {
			f.old.commit("billing", "orders", offset)
			f.awaitGroup("billing", mirrors.GroupReady)
		}

		f.new.commit("billing", "orders", 2) // as the first instance has sent it
		if f.awaitGroup("billing", mirrors.GroupReady); f.new.offset("billing", "orders") != 7 {
			t.Error("the group stays at the old offset")
		}
	})
}

func TestAnAppendToKafkaThatArrivesAfterAFailoverIsRefused(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.likeKafka()
		s := f.moved()
		f.caughtUp()
		_, topics := f.handle(s)
		f.take(mirrors.Failover)

		if err := f.appendAsMirror(topics["orders"], "late"); !errors.Is(err, kerr.InvalidProducerEpoch) {
			t.Errorf("the append got %v", err)
		}
	})
}

// appendAsMirror writes the second batch of the way back to Kafka, as another instance would.
func (f *fixture) appendAsMirror(topic *mirrors.Topic, values ...string) error {
	next := &record.Producer{ID: topic.Producer.ID, Sequence: 1}
	builder := record.NewBuilder(nil, record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch, Producer: next})
	for _, value := range values {
		builder.Append(1, nil, []byte(value))
	}
	batch, err := builder.Finish()
	f.check(err)

	request := kmsg.NewPtrProduceRequest()
	partitions := []kmsg.ProduceRequestTopicPartition{{Records: batch}}
	request.Topics = []kmsg.ProduceRequestTopic{{Topic: "orders", TopicID: topic.SourceID, Partitions: partitions}}
	response, err := request.RequestWith(f.ctx, f.old.cl.Broker(11))
	f.check(err)
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

func TestAnInstanceThatIsBehindStoresNoShifts(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.likeKafka()
		s := f.moved()
		f.caughtUp()
		handle, topics := f.handle(s)

		// Another instance has copied three records, of which this one finds only the last, as after a compaction.
		reached, release := f.new.hold(kmsg.Fetch, topics["orders"].HomeID[:])
		<-reached
		f.new.begin("t", "orders", "gone")(false)
		f.new.mustWrite("orders", 0, "kept=1")
		f.check(f.appendAsMirror(topics["orders"], "first", "second", "kept"))
		release()

		f.new.mustWrite("orders", 0, "next=1")
		f.caughtUp()
		handle.View(func(m *mirrors.Stored) {
			if shifts := m.Shifts(mirrors.PartitionID{Topic: "orders"}); len(shifts) > 0 {
				t.Errorf("the shifts are %v", shifts[0].Pairs)
			}
		})
		if got := f.old.read("orders", 0, true); !strings.HasPrefix(got[len(got)-1].text, "next=1") {
			t.Errorf("the old cluster has %v", got)
		}
	})
}
