package survivors

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/kafka/incarnation"
	worker "github.com/klamm/klamm/internal/service/connect"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/service/services"
	"github.com/klamm/klamm/internal/testing/testclient"
)

const (
	createSink     = `PUT /connectors/c/config {"connector.class":"test.SinkConnector","topics":"t"}`
	status         = "GET /connectors/c/status"
	pausedWithText = "paused because the cluster was restored"
)

// target is a sink that notes what reaches it.
type target struct {
	mu     sync.Mutex
	events []string
}

func (*target) Definition() connect.Definition {
	return connect.Definition{Class: "test.SinkConnector"}
}

func (t *target) OpenSink(_ context.Context, env connect.SinkEnv) (connect.SinkTask, error) {
	t.note("opened")
	return targetTask{t, env}, nil
}

func (t *target) note(event string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.events = append(t.events, event)
}

func (t *target) seen() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.events)
}

type targetTask struct {
	target *target
	env    connect.SinkEnv
}

func (t targetTask) Put(ctx context.Context, records []connect.Record) error {
	for _, r := range records {
		restore, err := t.env.Restore(ctx, r.Origin.TopicPartition)
		if err != nil {
			return err
		}
		t.target.note(fmt.Sprintf("%s, restored up to %d", r.Value, restore.End))
	}

	return nil
}

func (targetTask) Close() error { return nil }

func (s *site) startWorker(mode herder.Mode, to *target) server {
	o, err := worker.ParseOptions(map[string]string{
		"listeners":                         "http://127.0.0.1:0",
		"key.converter":                     "StringConverter",
		"value.converter":                   "StringConverter",
		"offset.storage.partitions":         "2",
		"task.shutdown.graceful.timeout.ms": "100",
		"heartbeat.interval.ms":             "50",
		"session.timeout.ms":                fmt.Sprint(forever.Milliseconds()),
	}, "", nil, []connect.Connector{to})
	s.must(err)

	o.Mode = mode
	return s.run(services.Worker(o))
}

func (s *site) awaitEvent(of *target, event string) {
	s.t.Helper()
	s.until("the target has "+event, func() bool { return slices.Contains(of.seen(), event) })
}

// copyPastAPoint has a sink copy one record before a point, and one after it.
func (s *site) copyPastAPoint(w server, to *target) {
	s.createTopics("t")
	w.want(createSink, "201 ")
	s.produce("t", "kept")
	s.awaitEvent(to, "kept, restored up to 0")
	s.takePoint()

	s.produce("t", "lost")
	s.awaitEvent(to, "lost, restored up to 0")
}

func TestConnectorsComeBackPausedOnce(t *testing.T) {
	s := newSite(t)
	before := new(target)
	old := s.startWorker(herder.Distributed, before)
	s.copyPastAPoint(old, before)
	old.stop()

	// This worker creates its topics in the unused cluster.
	s.lose()
	s.connect()
	after := new(target)
	w := s.startWorker(herder.Distributed, after)
	s.restore(w.awaitRestoring)

	s.produce("t", "new")
	s.until("the connector and its task are paused", func() bool { return strings.Count(w.do(status), pausedWithText) == 2 })
	if events := after.seen(); len(events) > 0 {
		t.Errorf("a paused connector has reached its target: %q", events)
	}

	w.want("PUT /connectors/c/resume", "202 ")
	s.awaitEvent(after, "new, restored up to 1")

	w.stop()
	s.startWorker(herder.Distributed, after)
	s.produce("t", "later")
	s.awaitEvent(after, "later, restored up to 1")
}

func TestASurvivingWorkerPausesItsConnectors(t *testing.T) {
	for name, mode := range map[string]herder.Mode{"distributed": herder.Distributed, "standalone": herder.Standalone} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			to := new(target)
			w := s.startWorker(mode, to)
			s.copyPastAPoint(w, to)

			s.lose()
			s.restore(w.awaitRestoring)
			w.await(status, pausedWithText)

			s.produce("t", "new")
			w.want("PUT /connectors/c/resume", "202 ")
			s.awaitEvent(to, "new, restored up to 1")
		})
	}
}

// Clients may reach the restored cluster at once, before their worker has noticed the restore.
func TestASurvivingSourceStoresNoOffset(t *testing.T) {
	s := newSite(t)
	link := new(store.Link)
	cl := testclient.Connect(t, s.addr, append(link.Options(), kgo.ProducerLinger(0))...)
	topic := store.Topic{Name: "offsets", Partitions: 1, ReplicationFactor: 1}
	offsets := store.NewOffsets(cl, link, topic, store.NewOffsetsGuard(topic.Name, nil))
	positions, err := offsets.Read(s.ctx, "c")
	s.must(err)

	write := func(position int) error {
		records, err := positions.Records([]store.Offset{{Partition: map[string]any{}, Offset: map[string]any{"at": position}}})
		s.must(err)
		return offsets.Write(s.ctx, records)
	}
	s.must(write(1))
	s.takePoint()
	s.must(write(2))

	s.lose()
	s.restore(nil)
	if err := write(3); !errors.Is(err, incarnation.ErrChanged) {
		t.Errorf("the write returns %v", err)
	}

	s.produce(topic.Name, "end")
	if got := s.read(topic.Name, "end"); got != `{"at":1} end` {
		t.Errorf("the topic has %s", got)
	}
}
