package restproxy

import (
	"testing"

	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// withQueue returns a cluster whose queue jobs has a short lock and one job, and the path of a worker's socket.
func withQueue(t *testing.T, maxRunMillis string) (*cluster, string) {
	t.Parallel()
	c := newCluster(t, "group.share.min.record.lock.duration.ms=1000")

	group := map[string]string{queues.KeyLock: "3000", queues.KeyRetryDelay: "0", queue.KeyMaxRun: maxRunMillis}
	if _, err := queues.Create(t.Context(), c.client, "jobs", queues.Spec{Group: group}); err != nil {
		t.Fatal(err)
	}

	c.write("jobs", 0, "first")
	return c, "/topics/jobs/socket?group=jobs&format=text&max_records=1"
}

// A client of this library answers pings only while it reads.
func TestASocketKeepsItsJobWhileItAnswersPingsAndAFrozenOneDoesNot(t *testing.T) {
	c, path := withQueue(t, "600000")
	p := c.startProxy()

	living := p.socket(path)
	living.next("ready")
	living.next("record")
	replied := make(chan message, 1)
	go func() {
		defer close(replied)
		replied <- living.next("acked", "record", "error")
	}()

	// Two workers in turn lose the second job, so the first one outlasts two locks.
	c.write("jobs", 0, "second")
	for attempt := 1; attempt <= 3; attempt++ {
		frozen := p.socket(path)
		frozen.next("ready")
		if job := frozen.next("record"); job.Value != "second" || job.Deliveries != attempt {
			t.Errorf("attempt %d got %+v", attempt, job)
		}
	}

	living.send(`{"type":"ack","acks":[{"partition":0,"offset":0,"type":"reject","reason":"no <luck>"}]}`)
	if reply := <-replied; reply.Type != "acked" {
		t.Fatalf("got %+v", reply)
	}
	until(t, "the dead job has its reason", func() bool {
		dead, _, _ := queues.ListDead(t.Context(), c.client, "jobs", 0)
		return len(dead) == 1 && dead[0].Reason == "no <luck>" && dead[0].Attempts == 1
	})
}

func TestASocketLosesItsJobAfterTheMaxRun(t *testing.T) {
	for _, maxRun := range []string{"0", "2000"} {
		t.Run(maxRun, func(t *testing.T) {
			c, path := withQueue(t, maxRun)

			hanging := c.startProxy().socket(path)
			hanging.next("ready")
			hanging.next("record")
			if again := hanging.next("record"); again.Deliveries != 2 {
				t.Errorf("got %+v", again)
			}
		})
	}
}
