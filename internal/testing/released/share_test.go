package released

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/testcluster"
)

// quickShares are the properties that give a new member of a share group its partitions without a wait.
const quickShares = `group.share.assignment.interval.ms=0
group.share.min.heartbeat.interval.ms=50
group.share.heartbeat.interval.ms=50
`

// shareWait is the longest wait of a member's fetch, which its acknowledgements have to wait for.
const shareWait = 50 * time.Millisecond

// TestTheShareGroupsOfEachReleaseResume opens a group with a redelivery delay and a strict order of keys. The job a1
// was released and waits, a2 waits behind it, and the group is done with all others.
func TestTheShareGroupsOfEachReleaseResume(t *testing.T) {
	t.Parallel()
	recording{name: "shares", since: "0.5", write: (*program).writeShares}.each(t, func(p *program) {
		// The wait begins again with each start, so it does not depend on when the data was recorded.
		stop := p.start(quickShares)
		p.produce(job("b3"))
		p.expect("jobs during the delay", p.work("workers", "b3"), []string{"b3, delivery 1"})

		p.kafkaTool("kafka-configs --alter --group workers --delete-config klamm.share.redelivery.delay.ms")
		stop(os.Kill)

		p.start(quickShares)
		p.expect("jobs after the delay", p.work("workers", "a2"), []string{"a1, delivery 2", "a2, delivery 1"})
	})
}

func (p *program) writeShares(ending os.Signal) {
	stop := p.start(quickShares)
	defer stop(ending)

	p.do("topic create jobs -p 1")
	p.kafkaTool("kafka-configs --alter --group workers --add-config share.auto.offset.reset=earliest," +
		"klamm.share.ordering=key_strict,klamm.share.redelivery.delay.ms=3600000")
	p.produce(job("a1"), job("b1"), job("a2"), job("c1"), job("b2"))

	want := []string{"a1, delivery 1", "b1, delivery 1", "c1, delivery 1", "b2, delivery 1"}
	p.expect("jobs", p.work("workers", "b2"), want)
}

// job returns a record whose key is the first letter of its name.
func job(name string) *kgo.Record {
	return &kgo.Record{Topic: "jobs", Key: []byte(name[:1]), Value: []byte(name)}
}

// work returns the jobs that a member gets, up to the last one. It releases a1 once, rejects c1, and accepts the rest.
func (p *program) work(group, last string) (jobs []string) {
	ctx, cancel := context.WithTimeout(p.t.Context(), testcluster.Patience)
	defer cancel()

	cl := p.client(kgo.ShareGroup(group), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(shareWait))
	defer cl.Close()

	for done := false; !done; {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			p.t.Fatalf("%s does not come after %q: %v", last, jobs, err)
		}

		for r := range fetches.RecordsAll() {
			name := string(r.Value)
			jobs = append(jobs, fmt.Sprintf("%s, delivery %d", name, r.DeliveryCount()))
			done = done || name == last

			switch {
			case name == "a1" && r.DeliveryCount() == 1:
				r.Ack(kgo.AckRelease)
			case name == "c1":
				r.Ack(kgo.AckReject)
			default:
				r.Ack(kgo.AckAccept)
			}
		}
		must(p.t, cl.FlushAcks(ctx))
	}

	return jobs
}
