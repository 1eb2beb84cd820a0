package connect_test

import (
	"context"
	"strings"
	"testing"

	sdk "github.com/klamm/klamm/connect"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/testing/testclient"
)

func (c *cluster) deleteTopic(name string) {
	c.t.Helper()
	if _, err := c.cl.Admin.DeleteTopic(c.t.Context(), name); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) createCompacted(name string) {
	c.t.Helper()
	configs := map[string]*string{"cleanup.policy": new("compact")}
	if _, err := c.cl.Admin.CreateTopic(c.t.Context(), 1, 1, configs, name); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) setPolicy(topic, policy string) {
	c.t.Helper()
	changes := []kadm.AlterConfig{{Name: "cleanup.policy", Value: &policy}}
	if _, err := c.cl.Admin.AlterTopicConfigs(c.t.Context(), changes, topic); err != nil {
		c.t.Fatal(err)
	}
}

func TestAWorkerWhoseTopicIsUnsafeStopsAndSaysSo(t *testing.T) {
	damages := map[string]func(*cluster, string){
		"was deleted": (*cluster).deleteTopic,
		"was deleted and created again": func(c *cluster, topic string) {
			c.deleteTopic(topic)
			c.createCompacted(topic)
		},
		"has cleanup.policy=delete": func(c *cluster, topic string) { c.setPolicy(topic, "delete") },
	}

	for _, topic := range []string{"connect-configs", "connect-offsets", "connect-status"} {
		for reason, damage := range damages {
			t.Run(topic+" "+reason, func(t *testing.T) {
				events := &syncBuffer{}
				c := newCluster(t, numbers{events: events, replays: true})
				w := c.start()
				w.put("n", "Numbers", "count=3")
				events.await(t, "acknowledge 3")

				damage(c, topic)

				// No request is needed for that.
				events.await(t, "close 0")
				w.log.await(t, "state_unsafe")

				w.await("GET /health", "503", "unhealthy", topic+" "+reason)
				w.want("GET /connectors/n/status", "503", topic)
				w.want(configRequest("other", "Numbers"), "503", topic)
				if strings.Count(events.String(), "open") != 1 {
					t.Errorf("the task has started again:\n%s", events)
				}
			})
		}
	}
}

func TestAWorkerGoesOnOnceItsTopicIsCompactedAgain(t *testing.T) {
	events := &syncBuffer{}
	c := newCluster(t, numbers{events: events, replays: true})
	w := c.start()
	w.put("n", "Numbers", "count=3")
	events.await(t, "acknowledge 3")

	c.setPolicy("connect-offsets", "delete")
	events.await(t, "close 0")

	c.setPolicy("connect-offsets", "compact")
	events.await(t, "open 0 at 3")
	w.want("GET /health", "200")
}

func TestAWorkerThatStartsAfterTheDeletionWaitsForAnOperator(t *testing.T) {
	for _, topic := range []string{"connect-configs", "connect-offsets"} {
		t.Run(topic, func(t *testing.T) {
			events := &syncBuffer{}
			c := newCluster(t, numbers{events: events, replays: true})
			w := c.start()
			w.put("n", "Numbers", "count=3")
			events.await(t, "acknowledge 3")
			w.stop()
			c.deleteTopic(topic)

			w = c.start()
			w.await("GET /health", "503", topic+" was deleted")

			c.createCompacted(topic)
			w.await("GET /health", "200")
		})
	}
}

func TestASourceDoesNotStartOverWhenItsOwnOffsetsAreDeleted(t *testing.T) {
	events := &syncBuffer{}
	c := newCluster(t, numbers{events: events})
	w := c.start()
	w.put("n", "Numbers", "count=1000000000", "offsets.storage.topic=own")
	events.await(t, "acknowledge 3")

	c.deleteTopic("own")
	w.await("GET /connectors/n/status", "FAILED", "topic own was deleted")
	w.log.await(t, "restart_in=2s")
	if strings.Count(events.String(), "open") != 1 {
		t.Error("the task has started again")
	}
}

func TestASinkReadsATopicThatIsCreatedAgain(t *testing.T) {
	target := &syncBuffer{}
	c := newCluster(t, sink{put: recordTo(target)})
	c.produce("in", "=old1", "=old2")
	w := c.start()
	w.put("s", "Sink", "topics=in")
	target.await(t, "in:old2")

	c.recreateInput("=new1", "=new2", "=new3")
	target.await(t, "in:old1 in:old2 in:new1 in:new2 in:new3")
	w.log.await(t, "connect_retrying", "topic in was deleted")
}

// keepsOffsets is a sink's task that could have offsets in its target.
type keepsOffsets struct{ sdk.SinkTask }

func (keepsOffsets) Assign(context.Context, []sdk.TopicPartition) (map[sdk.TopicPartition]int64, error) {
	return nil, nil
}

func (keepsOffsets) Revoke([]sdk.TopicPartition) {}

func TestASinkWithItsOwnOffsetsWaitsForAnOperatorWhenItsTopicIsCreatedAgain(t *testing.T) {
	target := &syncBuffer{}
	c := newCluster(t, sink{put: recordTo(target), wrap: func(task sdk.SinkTask) sdk.SinkTask { return keepsOffsets{task} }})
	c.produce("in", "=old")
	w := c.start()
	w.put("s", "Sink", "topics=in")
	target.await(t, "in:old")

	c.recreateInput("=new")
	w.await("GET /connectors/s/status", "FAILED", "topic in was deleted and created again")
	w.log.await(t, "waits for a restart")

	w.want("POST /connectors/s/tasks/0/restart", "204")
	target.await(t, "in:old in:new")
}

// checksTopics is a sink's task that would notice offsets of another topic.
type checksTopics struct{ keepsOffsets }

func (checksTopics) ChecksTopicIDs() {}

func TestASinkThatChecksItsTopicStartsAgainWhenThatIsCreatedAgain(t *testing.T) {
	target := &syncBuffer{}
	wrap := func(task sdk.SinkTask) sdk.SinkTask { return checksTopics{keepsOffsets{task}} }
	c := newCluster(t, sink{put: recordTo(target), wrap: wrap})
	c.produce("in", "=old")
	w := c.start()
	w.put("s", "Sink", "topics=in")
	target.await(t, "in:old")

	c.recreateInput("=new")
	target.await(t, "in:old in:new")
}

func (c *cluster) recreateInput(keysAndValues ...string) {
	c.t.Helper()
	c.deleteTopic("in")
	if _, err := c.cl.Admin.CreateTopic(c.t.Context(), 1, 1, nil, "in"); err != nil {
		c.t.Fatal(err)
	}

	c.cl = testclient.Connect(c.t, c.broker.Addr()) // no client accepts the new topic
	c.produce("in", keysAndValues...)
}
