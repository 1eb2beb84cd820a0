package sim

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/produce"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/scheduler"
	"github.com/klamm/klamm/internal/testing/skew"
)

// Transactions write delayed records to one topic, and schedulers that are killed and paused move them to another.
const (
	delayedTopic = "later"
	dueTopic     = "due"
	dueParts     = 2
	schedulers   = 2
	longestDelay = 30 * time.Second // some records are read twice
)

// delayed checks that a committed record arrives once, never early, and within a second while all is well, and that an aborted
// one never arrives.
type delayed struct {
	load   *load
	said   *journal // the log of all schedulers
	clocks [schedulers]skew.Clock

	mu       sync.Mutex // guards what follows
	records  []*delayedRecord
	problems []string
	probeErr error // of the last probe that could not be sent
}

type delayedRecord struct {
	sent               time.Time
	due                time.Time // at the earliest, if the leader's clock is right
	committed, aborted bool      // neither while the outcome is unknown
	arrived            time.Time
}

// schedule runs one scheduler after another. It kills and pauses them until faults ends, and stops the last one when ctx ends.
func (d *delayed) schedule(faults, ctx context.Context, process int) {
	r := rand.New(rand.NewPCG(d.load.seed, uint64(process)))
	network := d.load.c.Net
	name := fmt.Sprint("scheduler", process)

	for ctx.Err() == nil {
		life, kill := context.WithCancel(ctx)
		s := d.newScheduler(name, &d.clocks[process%schedulers])
		var running sync.WaitGroup
		running.Go(func() { s.Run(life) })

		if backoff.Sleep(faults, time.Duration(r.IntN(20_000))*time.Millisecond) && r.IntN(2) == 0 {
			network.Pause(name, true) // for so long that another one may take over, and this one returns as a zombie
			backoff.Sleep(faults, time.Duration(r.IntN(12_000))*time.Millisecond)
			network.Pause(name, false)
		}
		if !backoff.Sleep(faults, time.Duration(r.IntN(20_000))*time.Millisecond) {
			<-ctx.Done()
		}

		network.boot(name)
		kill()
		running.Wait()
	}
}

// turnClocksBack makes the schedulers' clocks jump until faults ends, in a run with wrong clocks. They are never ahead, so
// that the checks can tell what is early.
func (d *delayed) turnClocksBack(faults context.Context) {
	const farthest = 10 * time.Second

	r := rand.New(rand.NewPCG(d.load.seed, 231))
	for d.load.c.now != nil && backoff.Sleep(faults, time.Duration(r.Int64N(int64(farthest)))) {
		d.clocks[r.IntN(schedulers)].Set(-time.Duration(r.Int64N(int64(farthest))))
	}

	for i := range d.clocks {
		d.clocks[i].Set(0)
	}
}

func (d *delayed) newScheduler(name string, clock *skew.Clock) *scheduler.Service {
	connect := d.load.c.Net.dialer(name, d.load.c.Net.boot(name))
	options, _ := scheduler.ParseOptions(nil, "")
	options.Now = clock.Now
	s, err := scheduler.New(options, service.Env{
		Client:  map[string]string{"bootstrap.servers": strings.Join(d.load.c.Servers(), ",")},
		Logger:  slog.New(d.said),
		Metrics: prometheus.NewRegistry(),
		Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // a machine without power never answers
			defer cancel()
			return connect(ctx, network, addr)
		},
	})
	if err != nil {
		panic(err) // the options are wrong
	}

	return s
}

// write writes transactions until ctx ends, and aborts some.
func (d *delayed) write(ctx, patience context.Context, process int) {
	r := rand.New(rand.NewPCG(d.load.seed, uint64(process)))
	for ctx.Err() == nil {
		producer, err := d.newProducer(patience)
		if err != nil {
			backoff.Sleep(ctx, 100*time.Millisecond)
			continue
		}

		for ctx.Err() == nil {
			waits := make([]time.Duration, 1+r.IntN(8))
			for i := range waits {
				waits[i] = time.Duration(r.Int64N(longestDelay.Milliseconds())) * time.Millisecond
			}

			if _, err := d.transact(patience, producer, waits, r.IntN(4) > 0); err != nil {
				break
			}
			backoff.Sleep(ctx, time.Duration(r.IntN(1000))*time.Millisecond)
		}
		producer.Close()
	}
}

func (d *delayed) newProducer(ctx context.Context, more ...kgo.Opt) (*produce.Writer, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()

	connect := func(opts ...kgo.Opt) (*kgo.Client, error) {
		return d.load.client("delayer", append(opts, more...)...), nil
	}
	return produce.Open(ctx, produce.Options{Connect: connect, TransactionalID: "delayer", Timeout: txnTimeout})
}

// transact writes a record for each delay in one transaction.
func (d *delayed) transact(ctx context.Context, p *produce.Writer, waits []time.Duration, commit bool) ([]*delayedRecord,
	error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	defer context.AfterFunc(ctx, p.Close)()

	var sent []*delayedRecord
	for _, wait := range waits {
		record := &delayedRecord{sent: time.Now(), due: time.Now().Add(wait), aborted: !commit}
		sent = append(sent, record)

		d.mu.Lock()
		number := len(d.records)
		d.records = append(d.records, record)
		d.mu.Unlock()

		p.Append(ctx, p.Topic(delayedTopic, produce.MaxBatchBytes, nil), &kgo.Record{
			Partition: int32(number % dueParts),
			Value:     binary.AppendUvarint(nil, uint64(number)),
			Headers:   []kgo.RecordHeader{{Key: delay.HeaderDelay, Value: strconv.AppendInt(nil, wait.Milliseconds(), 10)}},
		})
	}

	if err := p.Flush(ctx); err != nil {
		return nil, err
	}
	if !commit {
		return sent, p.Abort(ctx)
	}
	if err := p.Commit(ctx); err != nil {
		return nil, err
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	for _, record := range sent {
		record.committed = true
	}

	return sent, nil
}

// read reads the target until ctx ends.
func (d *delayed) read(ctx context.Context) {
	cl := d.load.client("receiver", kgo.ConsumeTopics(dueTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer cl.Close()

	for ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(d.receive)
	}
}

func (d *delayed) receive(r *kgo.Record) {
	d.mu.Lock()
	defer d.mu.Unlock()

	number, _ := binary.Uvarint(r.Value)
	record := d.records[number]
	due := record.due.Add(d.load.c.leastAhead(record.sent)) // the delay counts from the time that the leader has given it
	switch {
	case record.aborted:
		d.problems = append(d.problems, fmt.Sprintf("delayed-aborted: record %d was aborted, and has arrived", number))
	case !record.arrived.IsZero():
		d.problems = append(d.problems, fmt.Sprintf("delayed-twice: record %d has arrived again, at offset %d", number, r.Offset))
	case r.Timestamp.Before(due):
		d.problems = append(d.problems,
			fmt.Sprintf("delayed-early: record %d was sent %s early", number, due.Sub(r.Timestamp)))
	}

	record.arrived = time.Now()
}

// finish returns what went wrong. The faults and write must have ended.
func (d *delayed) finish(ctx context.Context) []string {
	if missing := d.await(); missing > 0 {
		return []string{fmt.Sprintf("delayed-lost: %d committed records have not arrived %s after the last fault",
			missing, patience)}
	}

	// A record can only be on time if its leader and the scheduler agree on the time.
	d.load.c.setClocks(0)

	// Leaders still move now and then, so one of a few records has to be on time.
	best := patience
	for range 3 {
		if best > time.Second {
			best = min(best, d.probe(ctx))
		}
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if best > time.Second {
		const late = "delayed-late: in a healthy cluster, records are %s late; the producer's error is %v"
		d.problems = append(d.problems, fmt.Sprintf(late, best, d.probeErr))
	}

	return d.problems[:min(len(d.problems), 10)]
}

// probe returns how late a new record arrives.
func (d *delayed) probe(ctx context.Context) time.Duration {
	// A new client gives up its first request if it meets a spare machine among the seeds.
	var seeds []string
	for _, m := range d.load.c.Running() {
		seeds = append(seeds, m.Name+":9092")
	}

	var sent []*delayedRecord
	producer, err := d.newProducer(ctx, kgo.SeedBrokers(seeds...))
	if err == nil {
		defer producer.Close()
		sent, err = d.transact(ctx, producer, []time.Duration{3 * time.Second}, true)
	}
	if err != nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.probeErr = err
		return patience
	}
	if d.await() > 0 {
		return patience
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	return sent[0].arrived.Sub(sent[0].due)
}

// await waits for all committed records, and returns how many are missing when its patience ends.
func (d *delayed) await() (missing int) {
	for began := time.Now(); ; time.Sleep(time.Second) {
		missing = 0
		d.mu.Lock()
		for _, record := range d.records {
			if record.committed && record.arrived.IsZero() {
				missing++
			}
		}
		d.mu.Unlock()

		if missing == 0 || time.Since(began) > patience {
			return missing
		}
	}
}
