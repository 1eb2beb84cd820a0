package connect_test

import "testing"

func TestASecondGroupDoesNotRunTheSameConnectors(t *testing.T) {
	events := &syncBuffer{}
	c := newCluster(t, numbers{events: events, replays: true})
	first := c.start("group.id=first")
	first.put("n", "Numbers", "count=3")
	events.await(t, "acknowledge 3")

	second := c.start("group.id=second")
	second.await("GET /health", "503", "group first runs the connectors of connect-configs, connect-offsets and connect-status")
	second.want(configRequest("other", "Numbers"), "503", "group first")

	separate := c.start("group.id=third", "config.storage.topic=third-configs", "status.storage.topic=third-status")
	separate.await("GET /health", "200")
	first.want("GET /health", "200")

	// A cluster may change its group.id.
	first.stop()
	if got, want := events.await(t, "open 0 at 3"), "open 0 at 0\nacknowledge 3\nclose 0\nopen 0 at 3\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
