package released

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

var queueRecording = recording{name: "queues", since: "0.6", until: "0.7", write: (*program).writeQueue}

// TestTheQueuesOfEachReleaseKeepTheirJobs opens an ordered queue. The job a1 waits for its second attempt, a2 waits behind it,
// c1 is dead, and c2 is done.
func TestTheQueuesOfEachReleaseKeepTheirJobs(t *testing.T) {
	t.Parallel()
	queueRecording.each(t, func(p *program) {
		stop := p.start(quickShares)
		p.expect("queues", strings.Fields(p.output("queue", "list", "-o", "name")), []string{"jobs"})
		p.expect("dead jobs", p.values("dlq.jobs"), []string{"c1"})

		p.produce(job("b1"))
		p.expect("jobs during the delay", p.work("jobs", "b1"), []string{"b1, delivery 1"})

		p.do("queue alter jobs --retry-delay 1ms")
		stop(os.Kill)

		p.start(quickShares)
		p.expect("jobs after the delay", p.work("jobs", "a2"), []string{"a1, delivery 2", "a2, delivery 1"})

		p.do("queue retry jobs")
		p.expect("retried jobs", p.work("jobs", "c1"), []string{"c1, delivery 1"})
	})
}

// TestTheQueuesOfEachReleaseCanGetLeases opens the same queue. Its delay was not stored, and is from the first load on.
func TestTheQueuesOfEachReleaseCanGetLeases(t *testing.T) {
	t.Parallel()
	if *record != "" {
		return // the other test writes the archive
	}

	queueRecording.each(t, func(p *program) {
		stop := p.start(quickShares)
		p.expectScheduleRefused()
		p.do("cluster upgrade")
		p.do("queue schedule add jobs yearly --cron @yearly --value x")
		p.do("queue alter jobs --max-run 30m --attempts 25")

		p.produce(job("b1"))
		p.expect("jobs during the delay", p.work("jobs", "b1"), []string{"b1, delivery 1"})

		p.do("queue alter jobs --retry-delay 1ms")
		stop(os.Kill)

		p.start(quickShares)
		p.expect("jobs after the delay", p.work("jobs", "a2"), []string{"a1, delivery 2", "a2, delivery 1"})
		p.expect("dead jobs", p.values("dlq.jobs"), []string{"c1"})
	})
}

// expectScheduleRefused sends a schedule while a node could still go back to 0.7.
func (p *program) expectScheduleRefused() {
	headers := []kgo.RecordHeader{{Key: "x-schedule", Value: []byte("early")}, {Key: "x-deliver-at", Value: []byte("@daily")}}
	err := p.client().ProduceSync(p.t.Context(), &kgo.Record{Topic: "jobs.later", Headers: headers}).FirstErr()
	if !errors.Is(err, kerr.InvalidRecord) {
		p.t.Errorf("before the upgrade, a schedule gets the error %v", err)
	}
}

func (p *program) writeQueue(ending os.Signal) {
	stop := p.start(quickShares)
	defer stop(ending)

	// At the next level, the end of the delay would be stored, and would pass an hour after the recording.
	p.kafkaTool("kafka-features downgrade --feature klamm.queue.version=1")

	p.do("queue create jobs -p 1 --ordered --retry-delay 1h")
	p.produce(job("a1"), job("a2"), job("c1"), job("c2"))

	// c2 comes only once c1 is in the dead letter topic, so the ending cannot interrupt that move.
	p.expect("jobs", p.work("jobs", "c2"), []string{"a1, delivery 1", "c1, delivery 1", "c2, delivery 1"})
}

// TestTheLeasesAndPausesOfEachReleaseStay opens a paused queue. The job a1 has failed while the retry delay was short, so it
// only comes at once if the stored end of that delay is read.
func TestTheLeasesAndPausesOfEachReleaseStay(t *testing.T) {
	t.Parallel()
	recording{name: "leases", since: "0.7", write: (*program).writeLeases}.each(t, func(p *program) {
		p.start(quickShares)
		settings := p.output("queue", "describe", "jobs", "-o", "template={{.paused}} {{.max_run_ms}} {{.attempts}}")
		p.expect("the pause, the max run and the attempts", strings.Fields(settings), []string{"true", "7200000", "100"})

		p.do("queue resume jobs")
		p.expect("jobs", p.work("jobs", "a2"), []string{"a1, delivery 2", "a2, delivery 1"})
	})
}

func (p *program) writeLeases(ending os.Signal) {
	stop := p.start(quickShares)
	defer stop(ending)

	p.do("queue create jobs -p 1 --ordered --max-run 2h --attempts 100 --retry-delay 1ms")
	p.produce(job("a1"), job("a2"))

	worker := p.client(kgo.ShareGroup("jobs"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(shareWait))
	held := worker.PollFetches(p.t.Context())
	must(p.t, held.Err())

	// The pause comes first, or the worker would get the job again.
	p.do("queue pause jobs")
	held.EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckRelease) })
	must(p.t, worker.FlushAcks(p.t.Context()))
	worker.Close()

	p.do("queue alter jobs --retry-delay 1h")
}
