//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/foundation/backoff"
)

const (
	// namePrefix begins the names of all topics, groups and transactional ids.
	namePrefix = "everyday-"

	// These timeouts only guard against hangs.
	setUpTimeout = 5 * time.Minute
	stepTimeout  = 2 * time.Minute
)

// load is the topic and the clients of one cell on one cluster.
type load struct {
	cell
	cluster  *cluster
	programs *programs
	topic    string
	records  *records

	steps   []step // one for each worker
	setUp   time.Duration
	written atomic.Int64 // acknowledged records and markers

	mu      sync.Mutex // guards closers
	closers []func()
}

// step does some work, and returns how many units that was.
type step func(context.Context) (int, error)

// result is what a turn has done and cost.
type result struct {
	units     int
	took      time.Duration
	cpu       time.Duration
	setUp     time.Duration   // the CPU time before the first turn
	stepTimes []time.Duration // sorted
}

func (r result) rate() float64         { return float64(r.units) / r.took.Seconds() }
func (r result) cpuPerUnit() float64   { return r.cpu.Seconds() * 1e6 / float64(r.units) }
func (r result) p99() float64          { return percentile(r.stepTimes, 0.99) }
func (r result) setUpSeconds() float64 { return r.setUp.Seconds() }

// percentile returns a quantile of sorted times, in milliseconds.
func percentile(sorted []time.Duration, quantile float64) float64 {
	i := min(int(float64(len(sorted))*quantile), len(sorted)-1)
	return sorted[i].Seconds() * 1e3
}

func (b *bench) newLoad(on *cluster, c cell) *load {
	return &load{
		cell:     c,
		cluster:  on,
		programs: b.programs,
		topic:    fmt.Sprint(namePrefix, time.Now().UnixNano()),
		records:  newRecords(c),
	}
}

// prepare creates what the cell needs, and its clients. The caller must call close, also after an error.
func (l *load) prepare(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, setUpTimeout)
	defer cancel()

	before := l.cluster.cpuTime()
	if !l.cluster.isLimit() {
		if err := l.createResources(ctx); err != nil {
			return err
		}
	}

	l.steps, err = workloads[l.workload].prepare(ctx, l)
	l.setUp = l.cluster.cpuTime() - before
	return err
}

// createResources creates the cell's ACLs, quotas and topic.
func (l *load) createResources(ctx context.Context) error {
	if l.acls {
		if err := addACLs(ctx, l.cluster.admin); err != nil {
			return err
		}
	}
	if l.quotas {
		if err := alterQuotas(ctx, l.cluster.admin, quotas()); err != nil {
			return err
		}
	}

	if err := l.createTopic(ctx); err != nil {
		return fmt.Errorf("create the topic: %w", err)
	}
	return nil
}

// createTopic creates the topic, and writes a record to each partition, so that its files exist.
func (l *load) createTopic(ctx context.Context) error {
	configs := map[string]*string{}
	for key, value := range l.topicConfigs {
		configs[key] = &value
	}

	if _, err := l.cluster.admin.CreateTopic(ctx, int32(l.partitions), int16(min(*nodes, 3)), configs, l.topic); err != nil {
		return err
	}
	if err := await(ctx, l.checkLeaders); err != nil {
		return err
	}

	producer, err := l.newProducer()
	if err != nil {
		return err
	}

	var first []*kgo.Record
	for partition := range l.partitions {
		first = append(first, &kgo.Record{Partition: int32(partition), Key: []byte("first"), Value: []byte("{}")})
	}
	_, err = l.send(ctx, producer, first)
	return err
}

func (l *load) checkLeaders(ctx context.Context) error {
	_, err := l.storedRecords(ctx)
	return err
}

// storedRecords returns the sum of the topic's end offsets.
func (l *load) storedRecords(ctx context.Context) (sum int64, err error) {
	ends, err := l.cluster.admin.ListEndOffsets(ctx, l.topic)
	if err == nil {
		err = ends.Error()
	}

	for _, end := range ends[l.topic] {
		sum += end.Offset
	}
	return sum, err
}

// warmUp runs the workload until its CPU time for a unit has not fallen in two passes, in which a JVM has hardly compiled.
func (l *load) warmUp(ctx context.Context) error {
	const pass, gain = 2 * time.Second, 0.97
	const mostBytes = 25e9 // so that a fast machine does not fill its disk

	if l.cluster.launcher != "kafka" && l.client != "java" {
		_, err := l.takeTurn(ctx, pass/2)
		return err
	}

	best := math.Inf(1)
	end := time.Now().Add(*maxWarmUp)
	for flat := 0; flat < 2 && time.Now().Before(end); flat++ {
		compiled := l.cluster.compilerTime()
		r, err := l.takeTurn(ctx, pass)
		if err != nil {
			return err
		}

		compiling := l.cluster.compilerTime() - compiled
		if r.cpuPerUnit() < gain*best || compiling > r.cpu/10 {
			flat = -1
		}
		best = min(best, r.cpuPerUnit())

		if l.codec == "none" && l.written.Load()*int64(l.recordBytes) > mostBytes {
			break
		}
	}
	return nil
}

// takeTurn runs the workload, and leaves a quiet machine to the next turn.
func (l *load) takeTurn(ctx context.Context, d time.Duration) (result, error) {
	before := l.cluster.cpuTime()
	r, err := l.repeatSteps(ctx, d)
	if err == nil && l.keys {
		err = l.cluster.awaitQuiet(ctx, time.Minute) // compaction counts also if it falls behind
	}
	if err != nil {
		return r, err
	}

	r.cpu = l.cluster.cpuTime() - before
	r.setUp = l.setUp

	// Otherwise one broker's fsyncs would wait for the other's dirty pages, and the page cache would grow with each turn.
	syscall.Sync()
	if workloads[l.workload].writes {
		err = l.cluster.evict(l.topic)
	}

	// A broker with hundreds of waiting consumers never becomes quiet.
	return r, errors.Join(err, l.cluster.awaitQuiet(ctx, time.Second))
}

// repeatSteps runs all workers side by side.
func (l *load) repeatSteps(ctx context.Context, d time.Duration) (r result, err error) {
	ctx, cancel := context.WithTimeout(ctx, d+stepTimeout)
	defer cancel()

	var mu sync.Mutex // guards r
	workers, ctx := errgroup.WithContext(ctx)
	began := time.Now()

	for _, next := range l.steps {
		workers.Go(func() error {
			for start := time.Now(); start.Sub(began) < d; start = time.Now() {
				units, err := next(ctx)
				if err != nil {
					return err
				}

				mu.Lock()
				r.units += units
				r.stepTimes = append(r.stepTimes, time.Since(start))
				mu.Unlock()
			}
			return nil
		})
	}

	err = workers.Wait()
	r.took = time.Since(began)
	slices.Sort(r.stepTimes)
	return r, err
}

// close checks that the topic has every acknowledged record once, and removes what prepare has created, except for ACLs.
func (l *load) close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, setUpTimeout)
	defer cancel()

	var closing sync.WaitGroup
	for _, closeClient := range l.closers {
		closing.Go(closeClient)
	}
	closing.Wait()

	if l.cluster.isLimit() {
		return nil
	}

	stored, err := l.storedRecords(ctx)
	if written := l.written.Load(); err == nil && stored != written {
		err = fmt.Errorf("%s acknowledged %d records and markers, and has %d", l.cluster.launcher, written, stored)
	}

	if l.quotas {
		err = errors.Join(err, alterQuotas(ctx, l.cluster.admin, removalOf(quotas())))
	}

	_, deleteErr := l.cluster.admin.DeleteTopic(ctx, l.topic)

	// The files go half a second later, which must not happen in the next cell.
	backoff.Sleep(ctx, 700*time.Millisecond)
	return errors.Join(err, deleteErr, l.cluster.awaitQuiet(ctx, time.Minute))
}

// onClose registers a function that ends a client.
func (l *load) onClose(closeClient func()) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.closers = append(l.closers, closeClient)
}
