package scheduler

import (
	"testing"
	"time"

	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestASchedulerStaysOutOfItsGroupWhileATopicIsAMirror(t *testing.T) {
	for _, topic := range []string{later, target} {
		t.Run(topic, func(t *testing.T) {
			inBubble(t, 1, func(t *testing.T, f *fixture) {
				f.createLater()
				s := f.start(Options{})
				f.send(f.record(0), f.record(time.Minute))
				f.await(1)

				testclient.MakeMirror(t, f.cl.Admin, topic)
				time.Sleep(10 * time.Second)
				s.stop()
				s = f.start(Options{})
				time.Sleep(5 * time.Minute)

				if p := f.pending(); p.Records != 1 || p.Scheduler || p.Mirror != "old" {
					t.Errorf("pending: %+v", p)
				}
				if problem, check := s.Health(t.Context()), f.health(); problem != nil || check.Check != "" {
					t.Errorf("the scheduler's problem is %v, and the check is %+v", problem, check)
				}

				testclient.Promote(t, f.cl.Admin, topic)
				f.await(2)

				testclient.MakeMirror(t, f.cl.Admin, topic)
				time.Sleep(10 * time.Second)
				if f.pending().Scheduler {
					t.Error("the scheduler has stayed in its group after a reversal")
				}
			})
		})
	}
}
