package frontier

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/kafka/fetch"
)

const (
	// fetchTimeout limits one request, and fetchWait is how long one waits for an open transaction to end.
	fetchTimeout = 10 * time.Second
	fetchWait    = 50 * time.Millisecond
	// retryTimeout is how long a request is repeated, as while a partition gets a new leader.
	retryTimeout = time.Minute
	// maxPause is how long a reader may pause and still continue. After that, compaction may have removed tombstones.
	maxPause = time.Hour
)

// log reads the topic of the frontiers on demand. One goroutine may use it.
type log struct {
	Set
	reader    *fetch.Reader // nil before the first read
	isLocated bool          // no fetch has failed since the leaders were looked up
	lastRead  time.Time
	// high has the high watermark of each partition at the start of the last catchUp.
	high map[int32]int64
}

// Load returns the frontier of a task. It waits for the transactions that are open in its partition, because the task's
// last commit may follow theirs.
func Load(ctx context.Context, cl *kgo.Client, id ID) (*Frontier, error) {
	var l log
	err := retry(ctx, func() error {
		if err := l.locate(ctx, cl); err != nil {
			return err
		}

		partition := id.Partition(l.reader.Partitions())
		if err := l.catchUp(ctx, cl, []int32{partition}); err != nil {
			return err
		}
		return l.readTo(ctx, cl, partition, l.high[partition], time.Now().Add(retryTimeout))
	})
	if err != nil {
		return nil, fmt.Errorf("read topic %s: %w", TopicName, err)
	}

	return l.Frontier(id), nil
}

// errOpenTransaction says that a transaction has not ended in time.
var errOpenTransaction = errors.New("a transaction stays open")

// locate finds the leaders if they are unknown, and starts over if that is due.
func (l *log) locate(ctx context.Context, cl *kgo.Client) error {
	if l.reader != nil && time.Since(l.lastRead) > maxPause {
		*l = log{}
	}
	if l.isLocated {
		return nil
	}

	topic, err := fetch.Describe(ctx, cl, TopicName)
	if err != nil {
		return err
	}

	if l.reader == nil || errors.Is(l.reader.Update(topic), fetch.ErrRecreated) {
		*l = log{reader: fetch.NewReader(fetchTimeout)}
		_ = l.reader.Update(topic) // the first one reports no change
	}

	l.isLocated = true
	l.lastRead = time.Now()
	return nil
}

// catchUp reads some partitions, or all for nil, up to their last stable offsets.
func (l *log) catchUp(ctx context.Context, cl *kgo.Client, partitions []int32) error {
	if partitions == nil {
		for partition := range l.reader.Partitions() {
			partitions = append(partitions, partition)
		}
	}

	l.high = map[int32]int64{}
	stable := map[int32]int64{}
	for len(partitions) > 0 {
		var unread []int32
		err := l.fetch(ctx, cl, partitions, 0, func(partition int32, batch fetch.Batch) {
			if _, isKnown := stable[partition]; !isKnown {
				stable[partition] = batch.End
				l.high[partition] = batch.HighWatermark
			}
			if batch.Next < stable[partition] {
				unread = append(unread, partition)
			}
		})
		if err != nil {
			return err
		}
		partitions = unread
	}

	return nil
}

// readTo reads a partition up to an offset, and waits for open transactions until a deadline.
func (l *log) readTo(ctx context.Context, cl *kgo.Client, partition int32, end int64, deadline time.Time) error {
	for l.reader.Offset(partition) < end {
		if time.Now().After(deadline) {
			return errOpenTransaction
		}
		if err := l.fetch(ctx, cl, []int32{partition}, fetchWait, func(int32, fetch.Batch) {}); err != nil {
			return err
		}
	}

	return nil
}

// fetch fetches once. After an error, the log needs locate.
func (l *log) fetch(
	ctx context.Context, cl *kgo.Client, partitions []int32, wait time.Duration, fetched func(int32, fetch.Batch),
) error {
	err := l.reader.Fetch(ctx, cl, partitions, wait, func(partition int32, batch fetch.Batch) {
		for _, record := range batch.Records {
			l.Apply(record)
		}
		fetched(partition, batch)
	})
	if err == nil {
		l.lastRead = time.Now()
		return nil
	}

	l.isLocated = false
	if _, ok := errors.AsType[*fetch.TruncatedError](err); ok {
		*l = log{}
	}
	if _, ok := errors.AsType[*fetch.TrimmedError](err); ok {
		return errors.Join(err, l.rewind(ctx, cl))
	}
	return err
}

// rewind forgets what was read, and continues at the first records.
func (l *log) rewind(ctx context.Context, cl *kgo.Client) error {
	starts, err := kadm.NewClient(cl).ListStartOffsets(ctx, TopicName)
	if err != nil || starts.Error() != nil {
		return errors.Join(err, starts.Error())
	}

	l.Set = Set{}
	for partition := range l.reader.Partitions() {
		l.reader.Seek(partition, starts[TopicName][partition].Offset)
	}
	return nil
}

// retry calls f until it succeeds, fails for good, or has failed for retryTimeout.
func retry(ctx context.Context, f func() error) error {
	pauses := backoff.New(5*time.Millisecond, 500*time.Millisecond)

	for began := time.Now(); ; {
		err := f()
		isFinal := errclass.IsPermanent(err) || errors.Is(err, kgo.ErrClientClosed) || time.Since(began) > retryTimeout
		if err == nil || isFinal || !pauses.Wait(ctx) {
			return err
		}
	}
}
