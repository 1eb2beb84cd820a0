package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/identity"
	"github.com/klamm/klamm/internal/protocol/queue"
)

const (
	expiringQueue   = "perishable"
	expiringLetters = "dlq.perishable"
	// queueTTL is the time to live of the jobs that have none of their own.
	queueTTL = 4 * time.Second
)

// expiring checks that no worker gets an expired job, that no live one is lost, and that no two jobs have one id.
type expiring struct {
	load *load

	mu       sync.Mutex // guards what follows
	sent     int
	ended    map[int]bool      // a worker has tried to accept them, or they are dead
	deaths   []death           // of the jobs that have expired
	numbers  map[string]int    // by the jobs' ids
	ids      map[string]string // by the jobs' places
	problems []string
}

// death says when a job's dead letter was read.
type death struct {
	number         int
	deadline, seen time.Time
}

func newExpiring(l *load) *expiring {
	return &expiring{load: l, ended: map[int]bool{}, numbers: map[string]int{}, ids: map[string]string{}}
}

// ownTTL returns the value of a job's header, or 0 if it has none.
func ownTTL(number int) time.Duration {
	return []time.Duration{0, time.Second, 24 * time.Hour}[number%3]
}

func deadlineOf(number int, job identity.Job) time.Time {
	ttl := ownTTL(number)
	if ttl == 0 {
		ttl = queueTTL
	}

	return time.UnixMilli(job.Origin.Time).Add(ttl)
}

// prepare creates the queue, which is ordered with every second seed.
func (e *expiring) prepare(r *run) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()

	group := []string{
		"errors.deadletterqueue.topic.name=" + expiringLetters,
		"share.record.lock.duration.ms=15000",
		"klamm.share.redelivery.delay.ms=300",
		"klamm.share.ordering=" + []string{"none", "key_strict"}[e.load.seed%2],
	}

	return errors.Join(
		r.create(expiringLetters, 1, "errors.deadletterqueue.group.enable=true"),
		r.create(expiringQueue, 2, queue.KeyEnable+"=true", "message.timestamp.type=LogAppendTime",
			fmt.Sprint(queue.KeyTTL, "=", queueTTL.Milliseconds())),
		e.load.configureGroup(ctx, expiringQueue, group...),
	)
}

// start starts the writer in sending, which ends with the faults, and the other clients in others, which end with late.
func (e *expiring) start(faults, late context.Context, sending, others *sync.WaitGroup) {
	sending.Go(func() { e.write(faults, late) })
	others.Go(func() { e.readLetters(late) })
	others.Go(func() {
		// Jobs expire in the pauses between two workers.
		r := rand.New(rand.NewPCG(e.load.seed, 220))
		for backoff.Sleep(late, time.Duration(r.Int64N(int64(2*queueTTL)))) {
			e.work(late, r)
		}
	})
}

// write sends batches in which expiring and lasting jobs alternate.
func (e *expiring) write(ctx, patience context.Context) {
	cl := e.load.client("expiring-sender", kgo.ProduceRequestTimeout(5*time.Second), kgo.UnknownTopicRetries(-1))
	defer cl.Close()

	const atOnce = 5
	for first := 0; ctx.Err() == nil; first += atOnce {
		for cl.ProduceSync(patience, expiringJobs(first, atOnce)...).FirstErr() != nil {
			if !backoff.Sleep(patience, time.Second) {
				return
			}
		}

		e.mu.Lock()
		e.sent += atOnce
		e.mu.Unlock()
		backoff.Sleep(ctx, 500*time.Millisecond)
	}
}

func expiringJobs(first, count int) (jobs []*kgo.Record) {
	for number := first; number < first+count; number++ {
		value := binary.AppendUvarint(nil, uint64(number))
		job := &kgo.Record{Topic: expiringQueue, Key: []byte{byte(number % jobKeys)}, Value: value}
		if ttl := ownTTL(number); ttl > 0 {
			job.Headers = []kgo.RecordHeader{{Key: queue.HeaderTTL, Value: fmt.Append(nil, ttl.Milliseconds())}}
		}
		jobs = append(jobs, job)
	}

	return jobs
}

// work is one worker for a while. Its client fetches ahead, so a delivery is only known to be later than its start.
func (e *expiring) work(ctx context.Context, r *rand.Rand) {
	began := time.Now()
	cl := e.load.client("expiring-worker", kgo.ShareGroup(expiringQueue), kgo.ConsumeTopics(expiringQueue))
	defer cl.Close()

	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()

	for ctx.Err() == nil {
		for record := range cl.PollFetches(ctx).RecordsAll() {
			accepts := record.DeliveryCount() > 1 || r.IntN(4) > 0
			e.noteDelivery(record, began.Add(e.load.c.leastAhead(began)), accepts)

			if accepts {
				record.Ack(kgo.AckAccept)
			} else {
				record.Ack(kgo.AckRelease)
			}
		}
	}
}

// noteDelivery checks a job that was delivered when every clock showed a time or a later one.
func (e *expiring) noteDelivery(record *kgo.Record, earliest time.Time, accepts bool) {
	e.mu.Lock()
	defer e.mu.Unlock()

	number, job := jobNumber(record), identity.Of(record)
	if late := earliest.Sub(deadlineOf(number, job)); late >= 0 {
		e.problem("expired-delivered: a worker got job %d at least %s after its time", number, late)
	}

	e.noteID(number, fmt.Sprint(record.Partition, ":", record.Offset), job.ID)
	if accepts {
		e.ended[number] = true
	}
}

func (e *expiring) readLetters(ctx context.Context) {
	cl := e.load.client("expiring-letters", kgo.ConsumeTopics(expiringLetters))
	defer cl.Close()

	for ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(e.noteLetter)
	}
}

func (e *expiring) noteLetter(letter *kgo.Record) {
	e.mu.Lock()
	defer e.mu.Unlock()

	number, job := jobNumber(letter), shares.JobOf(letter)
	e.noteID(number, shares.LetterHeader(letter, "partition")+":"+shares.LetterHeader(letter, "offset"), job.ID)
	e.ended[number] = true

	if shares.LetterHeader(letter, "message") == "Offset expired." {
		e.deaths = append(e.deaths, death{number: number, deadline: deadlineOf(number, job), seen: time.Now()})
	}
}

// noteID checks that an id belongs to one job, and that a job keeps it. mu is held.
func (e *expiring) noteID(number int, place, id string) {
	if other, ok := e.numbers[id]; ok && other != number {
		e.problem("id-shared: the jobs %d and %d have the id %s", other, number, id)
	}
	if other, ok := e.ids[place]; ok && other != id {
		e.problem("id-changed: job %d had the id %s, and has %s", number, other, id)
	}

	e.numbers[id] = number
	e.ids[place] = id
}

func (e *expiring) problem(format string, args ...any) {
	e.problems = append(e.problems, fmt.Sprintf(format, args...))
}

// finish returns what went wrong. The faults and write must have ended.
func (e *expiring) finish() []string {
	for began := time.Now(); e.unfinished() > 0 && time.Since(began) < patience; {
		time.Sleep(time.Second)
	}
	lost := e.unfinished()

	e.mu.Lock()
	defer e.mu.Unlock()

	if lost > 0 {
		e.problem("job-lost: %d of %d jobs are neither done nor dead", lost, e.sent)
	}
	for _, d := range e.deaths {
		if early := d.deadline.Sub(d.seen.Add(e.load.c.farthest)); early > 0 {
			e.problem("expired-early: job %d was dead at least %s before its time", d.number, early)
		}
	}

	return e.problems[:min(len(e.problems), 10)]
}

func (e *expiring) unfinished() (count int) {
	e.mu.Lock()
	defer e.mu.Unlock()

	for number := range e.sent {
		if !e.ended[number] {
			count++
		}
	}
	return count
}
