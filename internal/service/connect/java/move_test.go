package java

import (
	"fmt"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
)

func TestATaskRunsUntilItSaysOtherwise(t *testing.T) {
	config, err := spec.ParseWorker(map[string]string{"task.shutdown.graceful.timeout.ms": "3600000"}, "", nil)
	if err != nil {
		t.Fatal(err)
	}

	statuses := store.NewStatuses(nil, &statelog.Guard{})
	w := &Worker{o: Options{Spec: config}, view: view{topics: &topics{statuses: statuses}, members: map[string]bool{"a": true}}}
	task := store.Job{Connector: "c"}

	statuses.Put(task, store.Status{State: store.StateRunning, Worker: "a"})
	statuses.Delete(task)
	statuses.Delete(task)
	if !w.runsTasksOf("c") {
		t.Error("the leader's tombstone counts as the task's end")
	}

	statuses.Put(task, store.Status{State: store.StateUnassigned, Worker: "a"})
	if w.runsTasksOf("c") {
		t.Error("the task's own report does not count")
	}
}

func TestAMoveNamesTheChoicesThatItWouldChange(t *testing.T) {
	var v Validation
	var builtIn []connect.Key
	for name, theirs := range map[string]string{"open": "b", "set": "b", "same": "A"} {
		v.Configs = append(v.Configs, keyResult{Definition: map[string]any{"name": name, "default_value": theirs}})
		builtIn = append(builtIn, connect.Key{Name: name, Default: "a", Values: []string{"a"}})
	}

	const want = "open: the connector moves to Java, where the default is b; to keep what it has now, set open=a"
	if got := fmt.Sprint(v.CompareDefaults(builtIn, map[string]string{"set": "a"})); got != want {
		t.Errorf("got %s", got)
	}
}
