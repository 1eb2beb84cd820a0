package survivors

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/klamm/klamm/connect"
	worker "github.com/klamm/klamm/internal/service/connect"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/services"
)

// counter is a source that writes the next number for each value on its channel.
type counter chan struct{}

func (counter) Definition() connect.Definition {
	return connect.Definition{Class: "test.SourceConnector"}
}

func (c counter) OpenSource(_ context.Context, env connect.SourceEnv) (connect.SourceTask, error) {
	last, _ := env.Offset(map[string]any{})["last"].(int64)
	return &counterTask{steps: c, last: last, restored: env.Restored}, nil
}

type counterTask struct {
	steps    counter
	last     int64
	restored bool
}

func (t *counterTask) Poll(ctx context.Context) ([]connect.Record, error) {
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-t.steps:
	}

	t.last++
	return []connect.Record{{
		Topic:           "t",
		Value:           fmt.Sprintf("%d:%t", t.last, t.restored),
		SourcePartition: map[string]any{},
		SourceOffset:    map[string]any{"last": t.last},
	}}, nil
}

func (*counterTask) Close() error { return nil }

// startCounter starts a standalone worker that keeps the offsets of a counter in a file.
func (s *site) startCounter(file string, source counter) server {
	o, err := worker.ParseOptions(map[string]string{
		"listeners":                    "http://127.0.0.1:0",
		"key.converter":                "StringConverter",
		"value.converter":              "StringConverter",
		"offset.storage.file.filename": file,
	}, "", nil, []connect.Connector{source})
	s.must(err)

	o.Mode = herder.Standalone
	w := s.run(services.Worker(o))
	w.want(`PUT /connectors/c/config {"connector.class":"test.SourceConnector"}`, "201 ")
	return w
}

func TestOffsetsInAFileNeedAUserAfterARestore(t *testing.T) {
	s := newSite(t)
	s.createTopics("t")
	file := filepath.Join(t.TempDir(), "offsets")
	source := make(counter, 1)
	count := func(w server, want int) {
		source <- struct{}{}
		w.await("GET /connectors/c/offsets", fmt.Sprintf(`{"last":%d}`, want))
	}

	w := s.startCounter(file, source)
	count(w, 1)
	s.takePoint()
	count(w, 2)
	w.stop()

	s.lose()
	s.restore(nil)
	w = s.startCounter(file, source)
	w.await(status, "the cluster was restored, and the offsets in "+file)

	w.want("PUT /connectors/c/stop", "20")
	w.want(`PATCH /connectors/c/offsets {"offsets":[{"partition":{},"offset":{"last":1}}]}`, "200 ")
	w.want("PUT /connectors/c/resume", "202 ")
	count(w, 2)
	w.stop()

	// The file remembers the user's choice.
	count(s.startCounter(file, source), 3)
	if got := s.read("t", "3:true"); got != "1:false 2:true 3:true" {
		t.Errorf("the topic has %s", got)
	}
}
