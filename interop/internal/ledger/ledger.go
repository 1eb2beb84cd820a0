//go:build unix

// Package ledger checks that an application adds each number exactly once to the sum for its last digit.
package ledger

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

	"github.com/klamm/klamm/internal/testing/launcher"
)

// Digits is the number of groups.
const Digits = 10

// Partitions is the number of partitions of each topic.
const Partitions = 3

// Ledger writes the numbers from 1 on to the topic ID-numbers, and reads the committed sums from ID-results. The key of a sum is
// its digit, which a window may follow. The difference between two sums of a key is the number that was added, so the ledger knows
// of each number whether it was added, and how often.
type Ledger struct {
	ID string

	cl      *kgo.Client
	stop    context.CancelFunc
	stopped context.Context
	running sync.WaitGroup
	written atomic.Int64 // the highest number that was acknowledged
	added   atomic.Int64 // all numbers up to this one were added
	failure atomic.Pointer[error]
}

// New creates the topics of a ledger, which the caller must close.
func New(ctx context.Context, bootstrap, id string) (*Ledger, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.DefaultProduceTopic(id+"-numbers"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(200*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RequestTimeoutOverhead(2*time.Second), kgo.ProduceRequestTimeout(2*time.Second), kgo.UnknownTopicRetries(-1))
	if err != nil {
		return nil, err
	}
	if err := CreateTopics(ctx, cl, id+"-numbers", id+"-results"); err != nil {
		cl.Close()
		return nil, err
	}
	l := &Ledger{ID: id, cl: cl}
	l.stopped, l.stop = context.WithCancel(ctx)
	cl.AddConsumeTopics(id + "-results")
	l.running.Go(l.read)
	return l, nil
}

// CreateTopics creates topics with the default replication factor.
func CreateTopics(ctx context.Context, cl *kgo.Client, topics ...string) error {
	created, err := kadm.NewClient(cl).CreateTopics(ctx, Partitions, -1, nil, topics...)
	if err != nil {
		return err
	}
	return created.Error()
}

// Added returns the number up to which all were added.
func (l *Ledger) Added() int64 { return l.added.Load() }

// Close stops writing and reading.
func (l *Ledger) Close() {
	l.stop()
	l.cl.Close()
	l.running.Wait()
}

// Write writes the next n numbers.
func (l *Ledger) Write(ctx context.Context, n int64) error {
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

// KeepWriting writes about so many numbers a second until the ledger is closed.
func (l *Ledger) KeepWriting(ctx context.Context, perSecond int) {
	const batch = 50
	interval := batch * time.Second / time.Duration(perSecond)

	l.running.Go(func() {
		for tick := time.Tick(interval); l.stopped.Err() == nil; <-tick {
			if err := l.Write(ctx, batch); err != nil {
				l.failure.CompareAndSwap(nil, &err)
				return
			}
		}
	})
}

func (l *Ledger) read() {
	sums, ahead := map[string]int64{}, map[int64]bool{}
	for l.stopped.Err() == nil {
		for r := range l.cl.PollFetches(l.stopped).RecordsAll() {
			key, sum := string(r.Key), int64(binary.BigEndian.Uint64(r.Value))
			number := sum - sums[key]
			if number <= l.added.Load() || ahead[number] || !strings.HasPrefix(key, fmt.Sprint(number%Digits)) {
				err := fmt.Errorf("%s: the sum of key %q went from %d to %d, which adds no new number", l.ID, key, sums[key], sum)
				l.failure.CompareAndSwap(nil, &err)
			}
			for sums[key], ahead[number] = sum, true; ahead[l.added.Load()+1]; {
				delete(ahead, l.added.Add(1))
			}
		}
	}
}

// Await waits until everything that was written so far has been added, and some more numbers.
func (l *Ledger) Await(ctx context.Context, more int64) error {
	goal := l.written.Load() + more
	err := launcher.Retry(ctx, func() error {
		if added := l.added.Load(); added < goal && l.failure.Load() == nil {
			return fmt.Errorf("%s: number %d of %d was not added", l.ID, added+1, l.written.Load())
		}
		return nil
	})
	if failure := l.failure.Load(); failure != nil {
		return *failure
	}
	return err
}
