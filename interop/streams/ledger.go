//go:build unix

package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/interop/internal/procs"
)

const (
	digits     = 10
	partitions = 3
)

// ledger writes the numbers from 1 on, and reads the committed sums. The difference between two sums of a digit is the number
// that was added, so it knows of each number whether it was added, and how often.
type ledger struct {
	id      string
	cl      *kgo.Client
	stop    context.CancelFunc
	stopped context.Context
	running sync.WaitGroup
	written atomic.Int64 // the highest number that was acknowledged
	added   atomic.Int64 // all numbers up to this one were added
	failure atomic.Pointer[error]
}

func newLedger(ctx context.Context, bootstrap, id string) (*ledger, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.DefaultProduceTopic(id+"-numbers"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(200*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RequestTimeoutOverhead(2*time.Second), kgo.ProduceRequestTimeout(2*time.Second), kgo.UnknownTopicRetries(-1))
	if err != nil {
		return nil, err
	}
	if err := createTopics(ctx, cl, id+"-numbers", id+"-results"); err != nil {
		cl.Close()
		return nil, err
	}
	l := &ledger{id: id, cl: cl}
	l.stopped, l.stop = context.WithCancel(ctx)
	cl.AddConsumeTopics(id + "-results")
	l.running.Go(l.read)
	return l, nil
}

func createTopics(ctx context.Context, cl *kgo.Client, topics ...string) error {
	created, err := kadm.NewClient(cl).CreateTopics(ctx, partitions, -1, nil, topics...)
	if err != nil {
		return err
	}
	return created.Error()
}

func (l *ledger) close() {
	l.stop()
	l.cl.Close()
	l.running.Wait()
}

// write writes the next n numbers.
func (l *ledger) write(ctx context.Context, n int64) error {
	var records []*kgo.Record
	for i := range n {
		number := l.written.Load() + i + 1
		records = append(records, &kgo.Record{Key: strconv.AppendInt(nil, number, 10), Value: binary.BigEndian.AppendUint64(nil, uint64(number))})
	}
	if err := l.cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	l.written.Add(n)
	return nil
}

// keepWriting writes about 2,000 numbers a second until the ledger is closed.
func (l *ledger) keepWriting(ctx context.Context) {
	l.running.Go(func() {
		for tick := time.Tick(25 * time.Millisecond); l.stopped.Err() == nil; <-tick {
			if err := l.write(ctx, 50); err != nil {
				l.failure.CompareAndSwap(nil, &err)
				return
			}
		}
	})
}

func (l *ledger) read() {
	sums, ahead := map[string]int64{}, map[int64]bool{}
	for l.stopped.Err() == nil {
		for r := range l.cl.PollFetches(l.stopped).RecordsAll() {
			digit, sum := string(r.Key), int64(binary.BigEndian.Uint64(r.Value))
			number := sum - sums[digit]
			if number <= l.added.Load() || ahead[number] || fmt.Sprint(number%digits) != digit {
				err := fmt.Errorf("%s: the sum of digit %s went from %d to %d, which adds no new number", l.id, digit, sums[digit], sum)
				l.failure.CompareAndSwap(nil, &err)
			}
			for sums[digit], ahead[number] = sum, true; ahead[l.added.Load()+1]; {
				delete(ahead, l.added.Add(1))
			}
		}
	}
}

// await waits until everything that was written so far has been added, and some more numbers.
func (l *ledger) await(ctx context.Context, more int64) error {
	goal := l.written.Load() + more
	err := procs.Retry(ctx, func() error {
		if added := l.added.Load(); added < goal && l.failure.Load() == nil {
			return fmt.Errorf("%s: number %d of %d was not added", l.id, added+1, l.written.Load())
		}
		return nil
	})
	if failure := l.failure.Load(); failure != nil {
		return *failure
	}
	return err
}
