package quorum

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// inBurst runs a test with three voters and the observers 4 to 13, right after 50 topics were created.
func inBurst(t *testing.T, test func(t *testing.T, c *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		ids := []int32{1, 2, 3}
		for id := int32(4); id <= 13; id++ {
			c.add(id).watch = true
			ids = append(ids, id)
		}
		c.short()
		c.start(ids...)
		c.ask(register(1))
		c.same(ids...)
		time.Sleep(time.Second)

		for i := range 50 {
			created(t, c.ask(create(fmt.Sprint("t", i), 1)), nil)
		}
		time.Sleep(5 * time.Millisecond)
		if c.nodes[4].feed.Image().NumTopics() == 50 {
			t.Fatal("no topic was deferred")
		}

		test(t, c)
		c.stop(ids...)
	})
}

func TestObserversGetDeferredTopicsWhenTheBurstPauses(t *testing.T) {
	inBurst(t, func(t *testing.T, c *cluster) {
		time.Sleep(50 * time.Millisecond)
		for id, n := range c.nodes {
			if got := n.feed.Image().NumTopics(); got != 50 {
				t.Errorf("node %d has %d topics, want 50", id, got)
			}
		}
	})
}

func TestOtherChangesAreNotDeferred(t *testing.T) {
	inBurst(t, func(t *testing.T, c *cluster) {
		c.ask(register(2))
		time.Sleep(5 * time.Millisecond)
		if c.nodes[4].feed.Image().Broker(2) == nil {
			t.Error("an observer does not know a new broker")
		}
	})
}

func TestTheBrokerThatAsksGetsItsTopicAtOnce(t *testing.T) {
	inBurst(t, func(t *testing.T, c *cluster) {
		if _, _, err := c.leader().q.Ask(t.Context(), controller.Asker{Version: 7, Broker: 5}, create("mine", 1)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Millisecond)

		if c.nodes[5].feed.Image().Topic("mine") == nil {
			t.Error("the broker that asked does not have the topic")
		}
		if c.nodes[4].feed.Image().Topic("mine") != nil {
			t.Error("another broker has it too")
		}
	})
}

func TestAnEndlessBurstIsReleasedEveryTwoSeconds(t *testing.T) {
	var p pacer
	now := time.Unix(1000, 0)
	releases, last := 0, now

	for high := int64(1); high <= 1000; high++ {
		before := p.released
		p.advance(high, 0, 1000, now)
		if p.released != before {
			releases++
			last = now
		}
		if waited := now.Sub(last); waited > 2*time.Second {
			t.Fatalf("nothing was released for %s", waited)
		}
		now = now.Add(10 * time.Millisecond)
	}
	if releases > 8 {
		t.Errorf("%d releases in ten seconds", releases)
	}
}

func TestOnlyNewTopicsAndTheirConfigsMayBeDeferred(t *testing.T) {
	topics := []*metadata.Topic{{Name: "a"}, {Name: "b"}}
	configs := func(kind int8, name string) []metadata.ConfigResource {
		return []metadata.ConfigResource{{Type: kind, Name: name}}
	}

	for name, c := range map[string]struct {
		delta metadata.Delta
		want  bool
	}{
		"topics":                 {metadata.Delta{Created: topics}, true},
		"with a config":          {metadata.Delta{Created: topics, Configs: configs(metadata.TopicResource, "b")}, true},
		"another topic's config": {metadata.Delta{Created: topics, Configs: configs(metadata.TopicResource, "c")}, false},
		"a broker's config":      {metadata.Delta{Created: topics, Configs: configs(metadata.BrokerResource, "a")}, false},
		"a restored topic":       {metadata.Delta{Created: topics, Kept: true}, false},
		"an election":            {metadata.Delta{Created: topics, Changed: []metadata.TopicChange{{}}}, false},
		"nothing":                {metadata.Delta{}, false},
	} {
		if got := onlyCreatesTopics(&c.delta); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
