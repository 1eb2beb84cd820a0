package rabbitmq

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
)

// worker runs one task after another, and cannot copy the message "bad".
type worker struct {
	*testing.T
	server   *server
	offset   map[string]any
	warnings string
}

func (w *worker) open() *sourceTask {
	env := connecttest.SourceEnv(w, Source{}, w.server.config("batch.size=1"))
	env.Offset = func(map[string]any) map[string]any { return w.offset }
	env.ShowWarning = func(text string) { w.warnings += text }

	task, err := Source{}.OpenSource(w.Context(), env)
	if err != nil {
		w.Fatal(err)
	}
	return task.(*sourceTask)
}

func (w *worker) poll(task *sourceTask) connect.Record {
	records, err := task.Poll(w.Context())
	if err != nil {
		w.Fatal(err)
	}
	return records[0]
}

func (w *worker) acknowledge(task *sourceTask) {
	if err := task.Acknowledge(w.Context()); err != nil {
		w.Fatal(err)
	}
}

// fail runs a task up to the bad message, and closes it.
func (w *worker) fail(task *sourceTask) {
	defer task.Close()

	for string(w.poll(task).Value.([]byte)) != "bad" {
		w.acknowledge(task)
	}
	for _, r := range task.Hold() {
		w.offset = r.SourceOffset
	}
}

func TestRestartsTakeNothingBehindABadMessageAgain(t *testing.T) {
	w := &worker{T: t, server: newServer(t, "a", "bad", "b", "c")}
	for range 5 {
		w.fail(w.open())
	}

	if got := w.server.deliveryCounts(); got != "map[a:1 b:1 bad:5 c:1]" {
		t.Error(got)
	}
}

func TestMessagesBehindARedeliveredBadOneAreGivenBackFirst(t *testing.T) {
	w := &worker{T: t, server: newServer(t, "a", "bad", "b")}
	w.server.mu.Lock()
	w.server.deliveries["bad"] = 1 // by another task
	w.server.mu.Unlock()

	w.fail(w.open())
	if got := fmt.Sprint(w.server.messages()); got != "[b bad]" {
		t.Error(got)
	}
}

func TestAHeldMessageThatDoesNotComeAgainIsReported(t *testing.T) {
	w := &worker{T: t, server: newServer(t, "bad")}
	w.fail(w.open())
	w.fail(w.open())

	w.server = newServer(t)
	task := w.open()
	defer task.Close()

	task.watchlist.deadline = time.Now()
	if r := w.poll(task); r.SourceOffset[heldField] != "" || !strings.Contains(w.warnings, "3 bytes") {
		t.Errorf("got the offset %v and the warnings %q", r.SourceOffset, w.warnings)
	}
}

func TestAHeldMessageThatIsCopiedLaterIsForgotten(t *testing.T) {
	w := &worker{T: t, server: newServer(t, "bad")}
	w.fail(w.open())
	w.fail(w.open())

	task := w.open()
	defer task.Close()

	w.poll(task)
	w.acknowledge(task)
	if r := w.poll(task); r.SourceOffset[heldField] != "" || w.warnings != "" {
		t.Errorf("got the offset %v and the warnings %q", r.SourceOffset, w.warnings)
	}
}
