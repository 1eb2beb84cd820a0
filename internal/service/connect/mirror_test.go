package connect_test

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestAWorkerRunsNothingWhileATopicIsAMirror(t *testing.T) {
	for _, topic := range []string{"connect-configs", "connect-offsets", "connect-status"} {
		t.Run(topic, func(t *testing.T) {
			events := &syncBuffer{}
			c := newCluster(t, numbers{events: events, replays: true})
			w := c.start()
			w.put("n", "Numbers", "count=3")
			events.await(t, "acknowledge 3")

			testclient.MakeMirror(t, c.cl.Admin, topic)
			events.await(t, "close 0")
			w.stop()

			w = c.start()
			w.await("GET /connectors/n/status", "200", "UNASSIGNED", topic+" is a read-only copy")
			w.want(configRequest("other", "Numbers"), "400", "klamm mirror promote old")
			w.want("GET /health", "200")
			if strings.Count(events.String(), "open") != 1 || strings.Contains(w.log.String(), "WARN") {
				t.Errorf("the task has started again, or the worker has warned:\n%s\n%s", events, w.log)
			}

			testclient.Promote(t, c.cl.Admin, topic)
			w.want("PUT /connectors/n/resume", "202") // at once, as a script would
			events.await(t, "open 0 at 3")
			w.await("GET /connectors/n/status", "200", "RUNNING")
		})
	}
}

func TestAWorkerLeavesTheNamesOfItsOtherTopicsToAMirror(t *testing.T) {
	c := newCluster(t)
	c.createCompacted("connect-offsets")
	testclient.MakeMirror(t, c.cl.Admin, "connect-offsets")

	c.start().log.await(t, "state_mirrored")
	if topics := c.topics(); strings.Contains(topics, "connect-status") || strings.Contains(topics, "connect-configs") {
		t.Errorf("the topics are %s", topics)
	}
}
