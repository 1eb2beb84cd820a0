package sim

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// Jobs are numbered in the order of one partition, and a few keys take turns.
const (
	jobsTopic  = "jobs"
	jobKeys    = 8
	jobWorkers = 2
	// lockLimit is the least that share.partition.max.record.locks may be.
	lockLimit = 100
)

// jobs checks that each key of a share group stays in order across retries and failovers, and that other records flow while one
// waits for its retry.
type jobs struct {
	load *load

	mu       sync.Mutex // guards what follows
	sent     int
	accepted map[int]bool // a worker has tried to accept them
	problems []string
}

// isQueue reports whether the ordered group forms a queue with leases. It does with every second seed.
func (j *jobs) isQueue() bool { return j.load.seed%2 == 1 }

// topicConfigs returns the configs of the topic. A queue keeps its finished jobs for the other group.
func (j *jobs) topicConfigs() []string {
	if j.isQueue() {
		return []string{queue.KeyEnable + "=true", queue.KeyKeepFinished + "=31536000000"}
	}
	return nil
}

// ordered returns the name of the ordered group.
func (j *jobs) ordered() string {
	if j.isQueue() {
		return jobsTopic
	}
	return "ordered"
}

// configure sets up both groups.
func (j *jobs) configure(ctx context.Context) error {
	const fromStart = "share.auto.offset.reset=earliest"
	configs := []string{
		fromStart, "klamm.share.ordering=key_strict", "share.record.lock.duration.ms=15000",
		"klamm.share.redelivery.delay.ms=100", "klamm.share.redelivery.delay.max.ms=1000",
	}
	if j.isQueue() {
		configs = append(configs, queue.KeyMaxRun+"=1800000")
	}
	if err := j.load.configureGroup(ctx, j.ordered(), configs...); err != nil {
		return err
	}

	return j.load.configureGroup(ctx, "patient", fromStart, "klamm.share.redelivery.delay.ms=600000",
		fmt.Sprint("share.partition.max.record.locks=", lockLimit))
}

// write sends jobs until ctx ends and there are enough of them. One idempotent producer keeps them in order.
func (j *jobs) write(ctx, patience context.Context) {
	cl := j.load.client("employer", kgo.ProducerLinger(0), kgo.ProduceRequestTimeout(5*time.Second), kgo.UnknownTopicRetries(-1))
	defer cl.Close()

	for number := 0; patience.Err() == nil && (ctx.Err() == nil || number < 3*lockLimit); number++ {
		r := &kgo.Record{Topic: jobsTopic, Key: []byte{byte(number % jobKeys)}, Value: binary.AppendUvarint(nil, uint64(number))}
		for cl.ProduceSync(patience, r).FirstErr() != nil && backoff.Sleep(patience, time.Second) {
			r = &kgo.Record{Topic: r.Topic, Key: r.Key, Value: r.Value}
		}

		j.mu.Lock()
		j.sent++
		j.mu.Unlock()
		backoff.Sleep(ctx, 100*time.Millisecond)
	}
}

// work takes jobs in the ordered group until ctx ends. It gives some back at their first delivery.
func (j *jobs) work(ctx context.Context, process int) {
	r := rand.New(rand.NewPCG(j.load.seed, uint64(process)))
	cl := j.load.client(fmt.Sprint("worker", process), kgo.ShareGroup(j.ordered()), kgo.ConsumeTopics(jobsTopic))
	defer cl.Close()

	for ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(record *kgo.Record) {
			j.mu.Lock()
			defer j.mu.Unlock()

			number := jobNumber(record)
			if number >= jobKeys && !j.accepted[number-jobKeys] {
				j.problems = append(j.problems,
					fmt.Sprintf("key-order: job %d was delivered before job %d was accepted", number, number-jobKeys))
			}

			if record.DeliveryCount() == 1 && r.IntN(8) == 0 {
				record.Ack(kgo.AckRelease)
				return
			}
			j.accepted[number] = true
			record.Ack(kgo.AckAccept)
		})
	}
}

// finish returns what went wrong. The faults and write must have ended.
func (j *jobs) finish(ctx context.Context) []string {
	flowed := j.passWaitingJob(ctx)

	j.mu.Lock()
	defer j.mu.Unlock()
	for began := time.Now(); len(j.accepted) < j.sent && time.Since(began) < patience; {
		j.mu.Unlock()
		time.Sleep(time.Second)
		j.mu.Lock()
	}

	if len(j.accepted) < j.sent {
		j.problems = append(j.problems,
			fmt.Sprintf("jobs-stuck: the ordered group has accepted only %d of %d jobs", len(j.accepted), j.sent))
	}
	if flowed <= lockLimit {
		j.problems = append(j.problems,
			fmt.Sprintf("jobs-blocked: only %d jobs have passed one that waits for its retry", flowed))
	}

	return j.problems[:min(len(j.problems), 10)]
}

// passWaitingJob gives back the first job in the patient group, and returns how many others it gets while that one waits.
func (j *jobs) passWaitingJob(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	cl := j.load.client("patient", kgo.ShareGroup("patient"), kgo.ConsumeTopics(jobsTopic), kgo.ShareMaxRecords(10))
	defer cl.Close()

	passed := map[int]bool{}
	for ctx.Err() == nil && len(passed) < 2*lockLimit {
		cl.PollFetches(ctx).EachRecord(func(record *kgo.Record) {
			if jobNumber(record) == 0 {
				record.Ack(kgo.AckRelease)
				return
			}
			passed[jobNumber(record)] = true
			record.Ack(kgo.AckAccept)
		})
	}

	return len(passed)
}

func jobNumber(r *kgo.Record) int {
	number, _ := binary.Uvarint(r.Value)
	return int(number)
}
