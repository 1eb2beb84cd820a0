package mirror

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/erasing"
)

// erase erases all records of a key, and returns what the command would wait for.
func (c *cluster) erase(topic, key string) (await func() error) {
	c.f.t.Helper()
	found, err := topics.FindOne(c.f.ctx, c.cl, topic)
	c.f.check(err)
	plan, err := erasures.Find(c.f.ctx, c.cl, found, erasures.Selection{Keys: []string{key}})
	c.f.check(err)

	request := erasures.NewRequest()
	id, err := plan.Apply(c.f.ctx, c.cl, request)
	c.f.check(err)
	return func() error { return erasures.AwaitHidden(c.f.ctx, c.cl, request, id) }
}

// expectValues checks the keys and values of a topic's first partition.
func (c *cluster) expectValues(topic string, want ...string) {
	c.f.t.Helper()
	var got []string
	for _, e := range c.read(topic, 0, false) {
		got = append(got, strings.Fields(e.text)[0])
	}
	if !slices.Equal(got, want) {
		c.f.t.Errorf("topic %s has %v, want %v", topic, got, want)
	}
}

func TestAFailoverRightAfterAnErasureBringsNothingBack(t *testing.T) {
	inBubble(t, 3, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "plain", 1, 3)
		f.old.CreateTopic(t, "state", 1, 3, "cleanup.policy=compact")
		for _, topic := range []string{"plain", "state"} {
			f.old.mustWrite(topic, 0, "a=1", "ada=1", "b=1")
			f.old.mustWrite(topic, 0, "ada=2")
		}
		f.start()
		f.create(standby)
		f.awaitCut()

		f.check(f.old.erase("state", "ada")())
		f.awaitCut()
		f.check(f.old.erase("plain", "ada")())
		f.old.KillAll()

		f.take(mirrors.Failover)
		f.new.expectValues("plain", "a=1", "b=1")
		f.new.expectValues("state", "a=1", "b=1", "ada=")
		f.check(erasures.Await(f.ctx, f.new.cl, erasing.Filter{}, func([]erasures.Erasure) {}))
	})
}

func TestAPausedStandbyErasesToo(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "plain", 1, 1)
		f.old.mustWrite("plain", 0, "a=1", "ada=1", "b=1")
		f.start()
		f.create(standby)
		f.awaitCut()

		f.check(f.store.Pause(f.ctx, name))
		time.Sleep(time.Minute)
		f.check(f.old.erase("plain", "ada")())
		f.new.expectValues("plain", "a=1", "b=1")
	})
}

func TestAMirrorThatWasDownErasesWhenItContinues(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "plain", 1, 1)
		f.old.mustWrite("plain", 0, "a=1", "ada=1")
		service := f.start()
		f.create()
		f.caughtUp()
		time.Sleep(2 * time.Second)

		service.kill()
		for _, value := range []string{"ada=2", "ada=3", "b=1", "ada=4"} {
			f.old.mustWrite("plain", 0, value)
		}
		f.check(f.old.erase("plain", "ada")())

		listed, err := erasures.Progress(f.ctx, f.old.cl, erasing.Filter{})
		f.check(err)
		if !slices.ContainsFunc(listed[0].Copies, func(c erasures.Copy) bool { return c.Kind == erasures.InMirror && c.Name == name }) {
			t.Errorf("the copies are %+v", listed[0].Copies)
		}

		f.start()
		f.await("the erasure", func(*mirrors.Description) bool { return len(f.new.read("plain", 0, false)) == 2 })
		f.caughtUp()
		f.new.expectValues("plain", "a=1", "b=1")

		// The log ends with an erased record on both sides.
		f.take(mirrors.Promote)
		f.take(mirrors.Reverse)
		f.new.mustWrite("plain", 0, "c=1")
		f.caughtUp()
		f.new.erase("plain", "a")
		f.await("the erasure on the way back", func(*mirrors.Description) bool { return len(f.old.read("plain", 0, false)) == 2 })
		f.same("plain", 1)
	})
}

func TestAnErasureThatALostPrimaryHasKeptToItselfSparesLaterRecords(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "plain", 1, 1)
		f.old.mustWrite("plain", 0, "a=1", "ada=1")
		service := f.start()
		f.create(standby)
		f.awaitCut()

		service.kill()
		f.old.mustWrite("plain", 0, "ada=2")
		f.old.erase("plain", "ada")
		f.old.KillAll()

		// The standby gives the offset of ada=2 to another record.
		f.start()
		f.take(mirrors.Failover)
		f.new.mustWrite("plain", 0, "b=1")
		f.new.expectValues("plain", "a=1", "ada=1", "b=1")

		f.old.Start()
		f.awaitProblem("beyond what was copied before the failover")
		f.take(mirrors.Reverse)
		f.caughtUp()
		f.new.expectValues("plain", "a=1", "b=1")
		f.old.expectValues("plain", "a=1", "b=1")
	})
}

func TestAMirrorKnowsWhenItHasMissedAnErasure(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "plain", 1, 1, "retention.ms=-1")
		f.old.mustWrite("plain", 0, "a=1", "ada=1", "b=1")
		service := f.start()
		f.create()
		f.caughtUp()

		service.kill()
		f.old.erase("plain", "ada")
		f.check(erasures.Await(f.ctx, f.old.cl, erasing.Filter{}, func([]erasures.Erasure) {}))
		f.old.Stop(11)
		f.old.Nodes[11].SetClock(erasing.KeepDone + time.Hour)
		f.old.Start()

		f.start()
		f.awaitProblem("too long ago to say which")
		f.take(mirrors.Resync, "plain")
		f.await("a copy without problems", func(d *mirrors.Description) bool {
			return !slices.ContainsFunc(d.Notes, func(n mirrors.Note) bool { return n.Problem })
		})
		f.caughtUp()
		f.new.expectValues("plain", "a=1", "b=1")
	})
}

func TestAReversalOutlastsASlowListOfErasures(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.billedStandby()
		f.take(mirrors.Failover)

		reached, release := f.old.hold(kmsg.DeleteRecords, nil)
		<-reached
		_, err := f.store.Begin(f.ctx, name, mirrors.Reverse, nil)
		f.check(err)

		// Virtual time would stand still if the poll waited for a mutex.
		time.Sleep(time.Minute)
		release()
		f.caughtUp()
	})
}
