package copier

import (
	"context"
	"fmt"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/service/mirror/layout"
	"github.com/klamm/klamm/internal/service/mirror/shift"
)

// partition is a partition that this instance copies. Only the goroutine that has it uses the fields that are not atomic.
type partition struct {
	id    mirrors.PartitionID
	topic *mirrors.Topic
	// originalID and copyID are the topic's ids in the two clusters.
	originalID, copyID mirrors.TopicID

	dropped atomic.Bool
	trouble atomic.Pointer[trouble] // nil once it has made progress

	// err is why it has to be located again, at retryAt.
	err     error
	pause   time.Duration
	retryAt time.Time

	from, to layout.Leader
	record   mirrors.Partition
	// start and end are the copy's bounds once the appends that are on their way have succeeded, and position is the offset in
	// the original that end stands for.
	start, end, position int64
	// next is the offset to fetch. It is position, unless the original begins later.
	next int64
	// appended is the copy's end after this instance's latest append, or -1.
	appended int64
	// endConfirmed is when the copy last had end, if it is rewritten.
	endConfirmed time.Time
	// cutOff are the open transactions of the copy if it skips offsets.
	cutOff []mirrors.Transaction
	// resets says that their markers do not fit into the skipped offsets, so that the copy is emptied instead.
	resets bool
	// skipsFinished says that the original has deleted the skipped records because they were finished.
	skipsFinished bool
	// idle says that the latest answer had no records, and the original no more.
	idle bool
	// outOfRange says that the latest fetch was refused for its offset.
	outOfRange bool
	// shortSince is since when the original has ended before next after such a refusal, or zero.
	shortSince time.Time

	// Everything that the original had at complete is fetched. That will hold for mark.at once next reaches mark.end.
	complete time.Time
	// confirmed is what complete was when the appends had last succeeded.
	confirmed time.Time
	// reached says that it has fetched up to an end of the original, and whole that those records are appended.
	reached, whole bool
	mark           struct {
		at  time.Time
		end int64
	}
}

// trouble is a series of failures.
type trouble struct {
	since time.Time
	cause error
}

// stopError says how the original has lost or changed what was copied, or how the copy was changed. No retry can mend that.
type stopError struct {
	cause string
	// behind says that it holds only if the copy ends where this instance believes. Another one may have continued it meanwhile.
	behind bool
}

func (e stopError) Error() string { return e.cause }

func stop(format string, args ...any) error { return stopError{cause: fmt.Sprintf(format, args...)} }

func stopBehind(format string, args ...any) error {
	return stopError{cause: fmt.Sprintf(format, args...), behind: true}
}

func newPartition(id mirrors.PartitionID, t *mirrors.Topic, reversed bool) *partition {
	p := &partition{id: id, topic: t, originalID: t.SourceID, copyID: t.HomeID, appended: -1}
	if reversed {
		p.originalID, p.copyID = t.HomeID, t.SourceID
	}
	return p
}

// isFirstCopy reports whether the copy has never had all records of the original.
func (p *partition) isFirstCopy() bool { return !p.record.Whole && p.topic.Since.IsZero() }

// rewrites reports whether the copy cannot keep offsets, and gets only the committed records.
func (p *partition) rewrites() bool { return p.topic.Producer != nil }

// lacksID reports whether the original has no topic id, so that only its records show whether it was created again.
func (p *partition) lacksID() bool { return p.originalID == mirrors.TopicID{} }

// outdated reports whether a step has ended the copying, although Assign may not have said so yet.
func (p *partition) outdated(m *mirrors.Stored) bool {
	t := m.Topics[p.id.Topic]
	return t == nil || t.Round != p.topic.Round || !t.Flows()
}

// fail keeps the first error.
func (p *partition) fail(err error) {
	if p.err == nil {
		p.err = err
	}
}

// progress notes that the partition works.
func (p *partition) progress() {
	p.pause, p.confirmed, p.whole = 0, p.complete, p.whole || p.reached
	p.trouble.Store(nil)
}

func failAll(partitions []*partition, err error) {
	for _, p := range partitions {
		p.fail(err)
	}
}

// change is what has to be stored about a partition. edit and shifts may be nil.
type change struct {
	partition *partition
	edit      func(*mirrors.Partition)
	shifts    *shift.Run
}

// store stores changes with one write. It edits the stored records, because another instance may have changed them.
func (c *Copier) store(ctx context.Context, changes []change) error {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()

	stored := make([]mirrors.Partition, len(changes))
	refused := map[*partition]error{}
	err := c.Handle.Update(ctx, func(m *mirrors.Stored) (records []statelog.Record) {
		clear(refused)
		for i, ch := range changes {
			id := ch.partition.id
			if ch.partition.outdated(m) {
				refused[ch.partition] = errOutdated
				continue
			}

			stored[i] = m.Partition(id)
			if ch.shifts != nil && time.Since(ch.partition.endConfirmed) > confirmedTime {
				refused[ch.partition] = errLate
				continue
			}
			if ch.edit != nil {
				ch.edit(&stored[i])
			}
			if dropsNewerEpoch(m.Partition(id).Epochs, stored[i].Epochs, ch.partition.from.Epoch) {
				stored[i] = m.Partition(id)
				refused[ch.partition] = errDeposed
				continue
			}
			if !reflect.DeepEqual(stored[i], m.Partition(id)) {
				records = append(records, m.PutPartition(id, &stored[i]))
			}
			if ch.shifts != nil {
				records = append(records, ch.shifts.Records(m, id)...)
			}
		}
		return records
	})
	if err != nil {
		return fmt.Errorf("store its progress: %w", err)
	}

	for i, ch := range changes {
		ch.partition.record = stored[i]
	}
	for p, reason := range refused {
		p.fail(reason)
	}
	return nil
}
