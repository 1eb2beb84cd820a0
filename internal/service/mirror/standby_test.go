package mirror

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/mirrors"
)

const standby = mirrors.KeyStandby + "=true"

// runJob writes numbers to the topic input, and copies each exactly once to the topics left and right. It aborts some
// transactions.
func (c *cluster) runJob(seed uint64, first int) (stop func()) {
	ctx, cancel := context.WithCancel(c.f.ctx)
	session, err := kgo.NewGroupTransactSession(append(c.Options(),
		kgo.ConsumerGroup("job"), kgo.ConsumeTopics("input"), kgo.TransactionalID("job"), kgo.FetchMaxWait(50*time.Millisecond),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.SessionTimeout(6*time.Second), kgo.WithContext(ctx))...)
	c.f.check(err)

	input := c.Client(c.f.t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.WithContext(ctx))

	var running sync.WaitGroup
	running.Go(func() {
		for n := first; first >= 0 && ctx.Err() == nil; n++ {
			input.ProduceSync(ctx, &kgo.Record{Topic: "input", Partition: int32(n % 2), Key: []byte(strconv.Itoa(n))})
			time.Sleep(70 * time.Millisecond)
		}
	})
	running.Go(func() {
		for random := rand.New(rand.NewPCG(seed, 1)); ctx.Err() == nil; {
			records := session.PollRecords(ctx, 3).Records()
			if len(records) == 0 || session.Begin() != nil {
				time.Sleep(10 * time.Millisecond)
				continue
			}

			commit := random.IntN(5) > 0
			for _, topic := range []string{"left", "right"} {
				for _, r := range records {
					result := session.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: r.Partition, Key: r.Key})
					commit = commit && result.FirstErr() == nil
				}
				time.Sleep(time.Duration(random.IntN(60)) * time.Millisecond)
			}
			_, _ = session.End(ctx, kgo.TransactionEndTry(commit))
		}
	})

	stop = sync.OnceFunc(func() {
		cancel()
		input.Close()
		running.Wait()
		session.Close()
	})
	c.f.t.Cleanup(stop)
	return stop
}

func (c *cluster) createJobTopics() {
	for _, topic := range []string{"input", "left", "right"} {
		c.CreateTopic(c.f.t, topic, 2, int16(len(c.Nodes)))
	}
}

func (c *cluster) keys(topic string, partition int32) (keys []string) {
	for _, e := range c.read(topic, partition, true) {
		key, _, _ := strings.Cut(e.text, "=")
		keys = append(keys, key)
	}
	return keys
}

// expectExact lets the job finish, and checks that both results have each input once.
func (c *cluster) expectExact() {
	c.f.t.Helper()
	stop := c.runJob(1, -1)
	time.Sleep(time.Minute)
	stop()

	for partition := range int32(2) {
		want := c.keys("input", partition)
		for _, topic := range []string{"left", "right"} {
			if got := c.keys(topic, partition); len(want) == 0 || !slices.Equal(got, want) {
				c.f.t.Fatalf("%s/%d has\n%v\nand the input\n%v", topic, partition, got, want)
			}
		}
	}
}

// everything returns all records of the job's topics, committed or not, by partition and offset.
func (c *cluster) everything(names map[string]string) map[string]string {
	all := map[string]string{}
	for topic, stored := range names {
		for partition := range int32(2) {
			for _, e := range c.read(stored, partition, false) {
				all[fmt.Sprint(topic, "/", partition, "@", e.offset)] = e.text
			}
		}
	}
	return all
}

var jobTopics = map[string]string{"input": "input", "left": "left", "right": "right"}

// expectKept checks that each of some earlier records is in its topic or in a side topic.
func (c *cluster) expectKept(before map[string]string) (setAside int) {
	c.f.t.Helper()
	listed, err := c.cl.Admin.ListTopics(c.f.ctx)
	c.f.check(err)

	sides := map[string]string{}
	for _, side := range listed.Names() {
		if strings.HasPrefix(side, mirrors.SidePrefix) {
			sides[side[strings.LastIndex(side, ".")+1:]] = side
		}
	}

	now, aside := c.everything(jobTopics), c.everything(sides)
	for place, text := range before {
		if now[place] != text && aside[place] != text {
			c.f.t.Fatalf("%s is lost: %s", place, text)
		}
	}
	return len(aside)
}

func (f *fixture) awaitCut() {
	f.t.Helper()
	since := time.Now()
	f.await("a new cut", func(d *mirrors.Description) bool {
		age := d.Failover.CutSeconds
		return age != nil && time.Duration(*age)*time.Second < time.Since(since)
	})
}

func TestAJobIsExactAfterAFailoverAndAfterTheWayBack(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inBubble(t, 3, func(t *testing.T, f *fixture) {
				random := rand.New(rand.NewPCG(seed, 2))
				f.old.createJobTopics()
				service := f.start()
				f.create(standby)
				stop := f.old.runJob(seed, 0)

				// The standby is ahead of its cut, and the primary ahead of the standby.
				f.awaitCut()
				f.awaitCut()
				time.Sleep(time.Duration(1000+random.IntN(2000)) * time.Millisecond)
				service.kill()
				time.Sleep(time.Second)
				stop()

				inPrimary := f.old.everything(jobTopics)
				f.old.KillAll()
				inStandby := f.new.everything(jobTopics)

				// The service crashes at random moments of the failover.
				topics, err := f.store.Begin(f.ctx, name, mirrors.Failover, nil)
				f.check(err)
				for range seed {
					service = f.start()
					time.Sleep(time.Duration(10_000+random.IntN(6000)) * time.Millisecond)
					service.kill()
				}
				f.start()
				_, err = f.store.Await(f.ctx, name, mirrors.Failover, topics, nil)
				f.check(err)

				if f.new.expectKept(inStandby) == 0 {
					t.Error("nothing was set aside")
				}
				f.new.mustWrite("input", 0, "standby=")
				f.new.expectExact()

				f.old.Start()
				f.awaitProblem("beyond what was copied before the failover")
				f.old.Until(t, "the old primary is read-only", func(context.Context) bool {
					return f.old.write("left", 0, "late=") != nil
				})

				f.take(mirrors.Reverse)
				f.caughtUp()
				for topic := range maps.Keys(jobTopics) {
					f.same(topic, 2)
				}
				f.old.expectKept(inPrimary)

				f.new.mustWrite("input", 1, "back=")
				f.take(mirrors.Promote)
				f.old.expectExact()
			})
		})
	}
}

func TestTheOldPrimaryFailsOverToItsOwnCut(t *testing.T) {
	inBubble(t, 3, func(t *testing.T, f *fixture) {
		f.old.createJobTopics()
		home := f.start()
		f.startIn(f.old)
		f.create(standby)
		f.caughtUp()
		f.take(mirrors.Promote)
		f.take(mirrors.Reverse)

		f.new.CreateTopic(t, "refunds", 1, 1)
		f.new.mustWrite("refunds", 0, "r=1")
		stop := f.new.runJob(1, 0)

		old := f.inOld()
		old.awaitCut()
		old.awaitCut()
		time.Sleep(2 * time.Second)
		home.kill()
		stop()

		before := f.old.everything(jobTopics)
		old.take(mirrors.Failover)
		if f.old.expectKept(before) == 0 || len(f.old.read("refunds", 0, true)) != 1 {
			t.Error("nothing was set aside, or the new topic is missing")
		}
		f.old.expectExact()

		f.start()
		f.new.Until(t, "the home is read-only", func(context.Context) bool { return f.new.write("refunds", 0, "late=") != nil })
		f.take(mirrors.Reverse)
		f.caughtUp()
		for topic := range maps.Keys(jobTopics) {
			f.same(topic, 2)
		}
	})
}

func TestAPlainFailoverOfAStandbyKeepsEverything(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.createJobTopics()
		service := f.start()
		f.create(standby)
		stop := f.old.runJob(1, 0)
		f.awaitCut()
		time.Sleep(2 * time.Second)
		service.kill()
		stop()

		before := f.new.everything(jobTopics)
		f.start()
		f.take(mirrors.PlainFailover)
		if f.new.expectKept(before) > 0 {
			t.Error("records were set aside")
		}
		f.new.mustWrite("left", 0, "new=")
	})
}

func TestAStandbyKeepsWhatItsCutNeedsUntilItIsTurnedOff(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1)
		f.old.CreateTopic(t, "doomed", 1, 1)
		f.old.mustWrite("orders", 0, numbered("a", 6)...)
		f.old.mustWrite("doomed", 0, "d=1")
		f.start()
		f.create(standby)
		f.awaitCut()

		awaitRecords := func(n int) {
			f.await(fmt.Sprint("the copy has ", n), func(*mirrors.Description) bool {
				return len(f.new.read("orders", 0, true)) == n
			})
		}
		f.old.trim("orders", 2)
		awaitRecords(4)

		// A topic with transactions that has stopped keeps the cut where it is.
		f.new.keepReading("doomed")
		f.check(f.store.Pause(f.ctx, name))
		f.old.begin("payer", "doomed", "d2", "d3")(true)
		f.old.trim("doomed", 3)
		f.old.trim("orders", 5)
		f.check(f.store.Resume(f.ctx, name))

		time.Sleep(mirrors.MaxLag)
		if d := f.awaitProblem("no recent cut"); !d.Failover.AtRisk || len(f.new.read("orders", 0, true)) != 4 {
			t.Errorf("the verdict is %+v, or the copy has lost records of the cut", d.Failover)
		}

		_, err := f.store.Alter(f.ctx, f.definition())
		f.check(err)
		f.old.mustWrite("orders", 0, "b=1")
		awaitRecords(2)
	})
}

func TestAStandbyNeedsAKlammSource(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.likeKafka()
		f.start()
		if _, err := f.store.Create(f.ctx, f.definition(standby)); err == nil || !strings.Contains(err.Error(), "feature level") {
			t.Errorf("got %v", err)
		}
	})
}

func TestTheWayBackFetchesNothingFromPartitionsThatAgree(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		const partitions, batchBytes = 20, 100 << 10
		f.old.CreateTopic(t, "wide", partitions, 1)
		for partition := range int32(partitions) {
			f.old.mustWrite("wide", partition, "k="+noise(batchBytes))
		}
		f.billedStandby()
		f.take(mirrors.Failover)
		f.new.mustWrite("wide", 0, "new=1")

		before := f.old.sent.Load()
		f.take(mirrors.Reverse)
		f.caughtUp()
		if sent := f.old.sent.Load() - before; sent > partitions*batchBytes/2 {
			t.Errorf("the old primary has sent %d bytes", sent)
		}
		f.same("wide", partitions)
	})
}
