package cutsource

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// The coordinators' topics.
const (
	OffsetsTopic      = "__consumer_offsets"
	TransactionsTopic = "__transaction_state"
)

const (
	// parallelReads is how many of their partitions are read at a time.
	parallelReads = 16
	// longestPause is how long a log may go unread before it is read from its start again. The cleaner may have removed a
	// tombstone or a marker meanwhile.
	longestPause = 10 * time.Minute
	// maxDecompressed limits one batch. Coordinators write small ones.
	maxDecompressed = 64 << 20
)

// errCompacted says that the state at a cut cannot be told any more.
var errCompacted = errors.New("it was compacted beyond the cut before it was read")

// coordinatorLogs has the state of each partition of the coordinators' topics.
type coordinatorLogs map[mirrors.PartitionID]*coordinatorLog

// coordinatorLog is the state that one partition had at position.
type coordinatorLog struct {
	topic    mirrors.TopicID
	position int64
	readAt   time.Time
	// wholeAt is the position from which the state is right. A record that compaction has removed is missing until the one that
	// has replaced it is read, which is below the high watermark of the response that has shown the gap.
	wholeAt int64

	offsets offsetsState
	// committing has the producer of each transactional id whose commit is decided and not complete.
	committing map[string]int64
}

// readCoordinators brings the state of the coordinators to the latest cut.
func (s *Source) readCoordinators(ctx context.Context, cl *client.Client) error {
	topics, err := layout.Of(ctx, cl, []string{OffsetsTopic, TransactionsTopic})
	if err != nil {
		return err
	}

	ends := map[mirrors.PartitionID]int64{}
	for name, t := range topics.Topics {
		if t.Missing() { // nobody has used such a coordinator yet
			continue
		}

		bounds, err := s.boundsOf(name, t)
		if err != nil {
			return err
		}
		for index, end := range bounds.Ends {
			ends[mirrors.PartitionID{Topic: name, Index: int32(index)}] = end
		}
	}

	var reading errgroup.Group
	reading.SetLimit(parallelReads)

	logs := coordinatorLogs{}
	for id, end := range ends {
		l, topic := s.logs[id], topics.Topics[id.Topic].ID
		if l == nil || l.topic != topic || l.position > end || time.Since(l.readAt) > longestPause {
			l = &coordinatorLog{topic: topic, readAt: time.Now(), committing: map[string]int64{}}
		}

		logs[id] = l
		reading.Go(func() error {
			if err := l.read(ctx, topics, id, end, s.Codecs); err != nil {
				return fmt.Errorf("read %s: %w", id, err)
			}
			return nil
		})
	}

	s.logs = logs
	return reading.Wait()
}

// read applies the batches below end. After an error, the next call continues.
func (l *coordinatorLog) read(
	ctx context.Context, in *layout.Layout, id mirrors.PartitionID, end int64, codecs *record.Codecs,
) error {
	for l.position < end {
		fetched, err := in.Fetch(ctx, id, l.position)
		if err != nil {
			return err
		}

		l.position = max(l.position, fetched.Start)
		for _, batch := range fetched.Batches {
			if batch.BaseOffset() > l.position || batch.Count() <= batch.LastOffsetDelta() {
				l.wholeAt = fetched.End
			}
			if batch.BaseOffset() >= end {
				l.position = end
				break
			}

			if err := l.apply(id.Topic, batch, codecs); err != nil {
				return fmt.Errorf("offset %d: %w", batch.BaseOffset(), err)
			}
			l.position = batch.NextOffset()
			if l.position >= end {
				break
			}
		}
		l.readAt = time.Now()
	}

	l.readAt = time.Now()
	if l.position < l.wholeAt {
		return errCompacted
	}
	return nil
}

func (l *coordinatorLog) apply(topic string, batch record.Batch, codecs *record.Codecs) error {
	if err := batch.Check(); err != nil {
		return err
	}

	return batch.Each(codecs, maxDecompressed, func(r record.Record) error {
		if topic == OffsetsTopic {
			return l.offsets.apply(batch, r)
		}
		return l.applyTransaction(batch, r)
	})
}
