package connect_test

import (
	"fmt"
	"strings"
	"testing"

	sdk "github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/process/budget"
)

func numbered(n int, format string) []string {
	items := make([]string, n)
	for i := range items {
		items[i] = fmt.Sprintf(format, i)
	}

	return items
}

func validation(settings ...string) string {
	request := configRequest("v", "Numbers", append(settings, "name=v")...)
	return strings.Replace(request, "/connectors/v/config", "/connector-plugins/Numbers/config/validate", 1)
}

func TestAConfigurationBeyondALimitIsRefusedWithThatLimit(t *testing.T) {
	w := newCluster(t, numbers{events: &syncBuffer{}}).start()
	aliases := strings.Join(numbered(101, "a%d"), ",")

	for _, c := range []struct {
		want     string
		settings []string
	}{
		{"limit of 100 for one connector", []string{"tasks.max=101"}},
		{"101 aliases, and the limit is 100", []string{"transforms=" + aliases}},
		{"101 aliases, and the limit is 100", []string{"predicates=" + aliases}},
		{"101 aliases, and the limit is 100", []string{"topic.creation.groups=" + aliases}},
		{"keys, and the limit is 2000", numbered(2000, "k%d=")},
		{"regular expression is too large", []string{
			"transforms=r", "transforms.r.type=RegexRouter", "transforms.r.replacement=b",
			"transforms.r.regex=" + strings.Repeat("a{999}", 9),
		}},
	} {
		w.want(configRequest("n", "Numbers", c.settings...), "400", c.want)
		w.want(validation(c.settings...), "200", `"error_count":1,`, c.want)
	}

	w.want("GET /connectors", "200 []")
}

func TestTasksBeyondTheWorkersLimitFailUntilThereIsRoom(t *testing.T) {
	events := &syncBuffer{}
	w := newCluster(t, numbers{events: events}).start("max.tasks=2")
	w.put("first", "Numbers", "tasks.max=2")
	events.await(t, "open 0", "open 1")

	w.put("second", "Numbers")
	w.await("GET /connectors/second/tasks/0/status", "FAILED", "limit of 2 tasks", "klamm.connect.max.tasks")
	w.want("GET /health", "200")

	w.want("DELETE /connectors/first", "204")
	w.await("GET /connectors/second/tasks/0/status", "RUNNING")
}

func TestAStoredConnectorBeyondTheLimitFailsAndKeepsItsTasks(t *testing.T) {
	events := &syncBuffer{}
	c := newCluster(t, numbers{events: events})
	w := c.start()
	w.put("n", "Numbers", "tasks.max=3")
	events.await(t, "open 0", "open 1", "open 2")
	w.stop()

	w = c.start("max.tasks.per.connector=2")
	until(t, func() (string, bool) {
		status := w.do("GET /connectors/n/status")
		return status, strings.Count(status, "3 tasks exceed the limit of 2") == 4
	})

	w.put("n", "Numbers", "tasks.max=2")
	w.await("GET /connectors/n/tasks/1/status", "RUNNING")
}

func TestTheCopiesOfAConfigurationCountAgainstTheClustersLimit(t *testing.T) {
	w := newCluster(t, sink{put: func(sdk.SinkEnv, []sdk.Record) error { return nil }}).start()
	request := configRequest("s", "Sink", "topics=in", "tasks.max=100", "url="+strings.Repeat("a", 400_000))
	w.want(request, "400", "limit of 32 MiB")
}

func TestARequestBeyondTheMemoryBudgetIsRefusedWithTheLimit(t *testing.T) {
	c := newCluster(t, numbers{events: &syncBuffer{}})
	c.memory = budget.New(16 << 20)
	w := c.start()

	w.want(validation("a="+strings.Repeat("a", 400_000)), "413", "memory limit of 16 MiB")
	w.want(validation("a.regex="+strings.Repeat("a,", 10_000)), "413", "memory limit of 16 MiB")

	other := c.memory.Open()
	if err := other.Charge("another request", 13<<20); err != nil {
		t.Fatal(err)
	}
	w.want(validation("a="+strings.Repeat("a", 40_000)), "429", "try again later")
	w.want(validation(), "200")

	other.Close()
	w.want(validation("a="+strings.Repeat("a", 40_000)), "200")
}
