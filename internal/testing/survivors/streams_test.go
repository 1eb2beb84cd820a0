package survivors

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/klamm/klamm/streams"
)

// count runs an application that writes key=count for each record of the topic in.
func (s *site) count(dir string) (stop func()) {
	b := streams.NewBuilder()
	counts := streams.From[string, string](b, "in").GroupByKey().Count(streams.As("counts")).ToStream()
	streams.Map(counts, func(key string, n int64) (string, string) { return key, fmt.Sprint(key, "=", n) }).To("out")

	app, err := streams.New(b, streams.Config{
		ApplicationID:  "app",
		Brokers:        []string{s.addr},
		StateDir:       dir,
		CommitInterval: 10 * time.Millisecond,
		Logger:         slog.New(slog.NewTextHandler(s.t.Output(), nil)),
	})
	s.must(err)

	ctx, cancel := context.WithCancel(s.ctx)
	var running sync.WaitGroup
	running.Go(func() {
		if err := app.Run(ctx); err != nil {
			s.t.Error(err)
		}
	})

	stop = func() {
		cancel()
		running.Wait()
	}
	s.t.Cleanup(stop)
	return stop
}

// countPastAPoint leaves local state that has counted a once more than the point has.
func (s *site) countPastAPoint(dir string) (stop func()) {
	s.createTopics("in", "out")
	stop = s.count(dir)
	s.produce("in", "a")
	s.read("out", "a=1")
	s.takePoint()

	s.produce("in", "a")
	s.read("out", "a=2")
	return stop
}

func TestARunningApplicationDropsItsState(t *testing.T) {
	s := newSite(t)
	s.countPastAPoint(t.TempDir())

	s.lose()
	s.restore(nil)
	s.produce("in", "a", "end")
	if got := s.read("out", "end=1"); got != "a=1 a=2 end=1" {
		t.Errorf("the results are %s", got)
	}
}

func TestStateIsDroppedAlthoughItsChangelogHasGrownAgain(t *testing.T) {
	s := newSite(t)
	dir := t.TempDir()
	s.countPastAPoint(dir)()

	s.lose()
	s.restore(nil)
	stopOther := s.count(t.TempDir())
	for _, key := range []string{"b", "c"} {
		s.produce("in", key)
		s.read("out", key+"=1")
	}
	stopOther()

	s.count(dir)
	s.produce("in", "a", "end")
	if got := s.read("out", "end=1"); got != "a=1 b=1 c=1 a=2 end=1" {
		t.Errorf("the results are %s", got)
	}
}
