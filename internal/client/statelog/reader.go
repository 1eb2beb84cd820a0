package statelog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/kafka/incarnation"
)

// fetchWait is how long a fetch waits for a record that is expected.
const fetchWait = 200 * time.Millisecond

// reader fetches the topic for Log.Run.
type reader struct {
	log     *Log
	cl      *client.Client
	topic   *fetch.Reader
	located bool // topic knows the leader
	// firstEpoch is the leader epoch below which records come from a restore point.
	firstEpoch int32

	searched bool      // it has looked for signs of a deleted topic
	checked  bool      // the guard knows whether the topic is a mirror
	watched  time.Time // when it last checked the compaction
}

// sync carries out a request. A topic that can be read but not written is not a failure; the guard has its problem.
func (r *reader) sync(ctx context.Context, q syncRequest) error {
	if q.verify {
		r.located = false // before Kafka 3.1, a fetch does not name the topic's id
	}

	err := r.catchUp(ctx, q.position)
	if errors.Is(err, ErrNoTopic) {
		if r.searched && !q.verify {
			return nil
		}

		return r.searchDeleted(ctx, q)
	}
	if err != nil || r.checked && !q.verify {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	r.watched = time.Now()
	if err := r.log.guard.CheckCompaction(ctx, r.cl); err != nil && !IsTopicError(err) {
		return fmt.Errorf("check topic %s: %w", r.log.o.Topic, err)
	}

	r.checked = true
	return nil
}

// watch checks the compaction of the topic, unless it has just done so.
func (r *reader) watch(ctx context.Context) {
	if time.Since(r.watched) < refreshInterval || !r.log.guard.Seen() {
		return
	}

	// Readers wait meanwhile.
	ctx, cancel := context.WithTimeout(ctx, refreshInterval)
	defer cancel()

	_ = r.log.guard.CheckCompaction(ctx, r.cl) // the guard keeps a problem, and every write checks again
	r.watched = time.Now()
}

// searchDeleted tells a topic that was deleted before this instance started from one that never existed.
func (r *reader) searchDeleted(ctx context.Context, q syncRequest) error {
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	// Brokers before Kafka 3.0 cannot list, and others may be down. The service has to start anyway.
	if written, _ := WasWritten(limited, r.cl, r.log.o.TransactionalID); !written {
		r.searched = true
		return nil
	}

	if _, err := r.log.guard.Expect(limited, r.cl); err != nil {
		return err
	}

	return r.sync(ctx, q) // another instance has just created it
}

// catchUp applies all committed records. If the log is before position, it waits a moment for more.
func (r *reader) catchUp(ctx context.Context, position int64) error {
	if r.cl == nil {
		cl, err := r.log.o.Client.Connect(ctx, kgo.RequestTimeoutOverhead(requestTimeout))
		if err != nil {
			return err
		}
		r.cl = cl
	}
	for retried := false; ; {
		caughtUp, err := r.fetch(ctx, position)
		switch {
		case errors.Is(err, ErrNoTopic), errors.Is(err, incarnation.ErrRestoring), IsTopicError(err):
			r.located = false
			return err
		case err != nil && (retried || !r.located):
			r.located = false
			return fmt.Errorf("read topic %s: %w", r.log.o.Topic, err)
		case err != nil:
			r.located = false
			retried = true
		case caughtUp:
			return nil
		}
	}
}

// fetch applies the records of one response, and reports whether those were the last.
func (r *reader) fetch(ctx context.Context, awaited int64) (caughtUp bool, err error) {
	if !r.located {
		if err := r.findLeader(ctx); err != nil {
			return false, err
		}
	}

	var wait time.Duration
	position := r.log.position // only this goroutine changes it
	if position < awaited {
		wait = fetchWait
	}

	var batch fetch.Batch
	err = r.topic.Fetch(ctx, r.cl.Client, []int32{0}, wait, func(_ int32, fetched fetch.Batch) { batch = fetched })
	if trimmed, ok := errors.AsType[*fetch.TrimmedError](err); ok {
		return false, r.rewind(ctx, trimmed.Start)
	}
	if truncated, ok := errors.AsType[*fetch.TruncatedError](err); ok {
		return false, r.lose(truncated)
	}
	if err != nil {
		return false, err
	}

	r.apply(batch.Records, batch.Next)
	if batch.Next == position && batch.Next < batch.End {
		return false, fmt.Errorf("the broker returned nothing at offset %d", position)
	}

	return batch.Next >= batch.End, nil
}

// findLeader looks up the topic and its leader. It refuses a topic that would lose or reorder records.
func (r *reader) findLeader(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	topic, err := r.log.guard.Describe(ctx, r.cl)
	switch {
	case err != nil:
		return err
	case len(topic.Partitions) != 1:
		return &permanentError{fmt.Errorf("it has %d partitions and must have one; choose another topic", len(topic.Partitions))}
	case topic.Partitions[0].Leader < 0:
		return kerr.LeaderNotAvailable
	}

	if err := r.topic.Update(&topic); err != nil {
		return err
	}

	r.firstEpoch = r.log.guard.Incarnation().InheritedBelow(topic.Partitions[0].LeaderEpoch)
	r.located = true
	return nil
}

// lose stops all writes, because the state has records that the topic has lost.
func (r *reader) lose(truncated *fetch.TruncatedError) error {
	if truncated.Lost < 0 {
		return r.log.guard.Lose("ends before the records that were read from it")
	}

	return r.log.guard.Lose(fmt.Sprintf("has lost the records that were read from it, from offset %d on", truncated.Lost))
}

// rewind starts over at the first offset of the topic, which compaction has moved past the position.
func (r *reader) rewind(ctx context.Context, start int64) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	// The state is worth more than what is left of a topic whose records expire.
	if err := r.log.guard.Check(ctx, r.cl); err != nil && r.log.position > 0 {
		return err
	}

	r.reset(start, "records were removed from the topic")
	r.topic.Seek(0, start)
	r.located = false
	return nil
}

func (r *reader) reset(position int64, reason string) {
	l := r.log
	if l.loaded.Swap(false) {
		l.o.Logger.Warn("reading the service's state again", "event", "state_reset", "topic", l.o.Topic, "reason", reason)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state.Reset()
	l.position, l.pending, l.applied = position, -1, false
	l.revision++
}

func (r *reader) apply(records []*kgo.Record, next int64) {
	l := r.log
	if next == l.position {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, record := range records {
		if err := r.applyRecord(record); err != nil {
			l.o.Logger.Warn("skipped a record of the service's state", "event", "state_record_skipped",
				"topic", l.o.Topic, "offset", record.Offset, "error", err)
		}
		l.applied = l.applied || record.Offset == l.pending
		l.revision++
	}
	l.position = next
}

func (r *reader) applyRecord(record *kgo.Record) error {
	heir, isHeir := r.log.state.(Heir)
	if isHeir && r.firstEpoch > 0 && record.LeaderEpoch < r.firstEpoch {
		return heir.Inherit(record.Key, record.Value)
	}

	if state, needsOffset := r.log.state.(OffsetReader); needsOffset {
		return state.ApplyAt(record.Offset, record.Key, record.Value)
	}
	return r.log.state.Apply(record.Key, record.Value)
}

func (r *reader) close() {
	if r.cl != nil {
		r.cl.Close()
	}
}
