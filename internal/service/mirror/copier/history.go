package copier

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/service/mirror/layout"
	"github.com/klamm/klamm/internal/service/mirror/shift"
)

// keptEpochs is how many epochs before the copy's end are stored. The older ones only matter if the copy loses its own tail.
const keptEpochs = 4

// errLoading says that a leader has answered without the record that it has.
var errLoading = errors.New("the leader has not sent its last record yet")

// epochAt returns the stored epoch of an offset, or -1.
func epochAt(epochs []mirrors.Epoch, offset int64) int32 {
	for _, e := range slices.Backward(epochs) {
		if e.Offset <= offset {
			return e.Epoch
		}
	}
	return record.NoLeaderEpoch
}

// withEpochs returns the stored epochs with new ones, which begin at the copy's position or later. A stored epoch from there on
// was never appended, or is the work of an instance that is ahead, which has the greater epochs.
func withEpochs(stored, fresh []mirrors.Epoch) []mirrors.Epoch {
	first, last := fresh[0], fresh[len(fresh)-1]
	before := slices.DeleteFunc(slices.Clone(stored), func(e mirrors.Epoch) bool { return e.Offset >= first.Offset })
	after := slices.DeleteFunc(slices.Clone(stored), func(e mirrors.Epoch) bool {
		return e.Offset <= last.Offset || e.Epoch <= last.Epoch
	})
	return slices.Concat(before[max(len(before)-keptEpochs, 0):], fresh, after)
}

// dropsNewerEpoch reports whether records from a leader would replace the stored epoch of a later leader. That one's records may
// be in the copy by now.
func dropsNewerEpoch(before, after []mirrors.Epoch, leaderEpoch int32) bool {
	if len(before) == 0 || leaderEpoch < 0 {
		return false
	}

	last := before[len(before)-1]
	return last.Epoch > leaderEpoch && !slices.Contains(after, last)
}

// checkEpochs stops the partitions whose originals no longer have all that was copied of the last epoch.
func (l *locator) checkEpochs(ctx context.Context, starts layout.Answers[int64]) {
	epochs := map[mirrors.PartitionID]int32{}
	for _, p := range l.pending() {
		if epoch := epochAt(p.record.Epochs, p.next-1); epoch >= 0 && p.from.Epoch >= 0 && p.next > starts[p.id].Value {
			epochs[p.id] = epoch
		}
	}
	ends := l.originals.EpochEnds(ctx, epochs)

	for _, p := range l.pending() {
		switch end, asked := ends[p.id]; {
		case !asked:
		case end.Err != nil:
			p.fail(reading(end.Err))
		case end.Value >= 0 && end.Value < p.next:
			p.fail(stop("the original has lost offsets %d to %d after they were copied, as in an unclean election", end.Value,
				p.next-1))
		case end.Value < 0 && p.from.Epoch < epochs[p.id]:
			// The metadata may be as old as the leader that has answered, so the last record decides.
			p.appended = -1
		}
	}
}

// matchDigests spares the partitions checkTail whose last batch is the same on both sides. That fetches a whole batch of each,
// which for thousands of partitions is far more than a standby has to copy after a restart, or on the way back.
func (l *locator) matchDigests(ctx context.Context) {
	if !l.Standby { // other brokers have no digests
		return
	}

	unchecked := slices.DeleteFunc(l.pending(), func(p *partition) bool { return p.end == p.appended || p.end <= p.start })
	for some := range slices.Chunk(unchecked, digestsPerStep) {
		last := map[mirrors.PartitionID]int64{}
		for _, p := range some {
			last[p.id] = p.end - 1
		}

		copies, originals := l.copies.Digests(ctx, last), l.originals.Digests(ctx, last)
		matched := 0
		for _, p := range some {
			if copies[p.id].Err == nil && originals[p.id].Err == nil && copies[p.id].Value == originals[p.id].Value {
				p.appended = p.end
				matched++
			}
		}

		if matched == 0 { // a cluster is too old, or does not answer
			return
		}
	}
}

// checkTail checks a copy whose end this instance has not written. Epochs cannot show that an instance has appended what it had
// fetched before an election, nor that somebody else has written to the copy, nor that a topic without an id was created again.
func (c *Copier) checkTail(ctx context.Context, p *partition, originalStart int64) error {
	if p.end <= p.start || p.rewrites() && p.end == shift.Base(p.topic.Producer, p.id.Index)[0] {
		return nil
	}

	copied, err := c.lastBatch(ctx, p, c.To.Broker(int(p.to.Broker)), p.copyID)
	switch {
	case err != nil:
		return writing(err)
	case p.rewrites():
		return p.checkSequence(copied)
	case p.end <= originalStart:
		return nil
	}

	original, err := c.lastBatch(ctx, p, c.From.Broker(int(p.from.Broker)), p.originalID)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		p.outOfRange = true
	}
	if err != nil {
		return reading(err)
	}
	return c.compare(original, copied)
}

// checkWoken checks the tails of the partitions without a topic id that get records after they were idle. If such a topic is
// deleted, created and filled between two fetches, no request fails, and its records would continue the old ones. The check
// follows the fetch, so the records are of the old topic if the tail still is.
//
// Each check costs two round trips, so a response gets only a few. They go to the shortest logs, because a new topic has to grow
// beyond the old one's end between two fetches, or the second one fails.
func (l *lane) checkWoken(ctx context.Context, answers []answer) {
	woken := slices.DeleteFunc(slices.Clone(answers), func(a answer) bool {
		p := a.partition
		return !p.lacksID() || !p.idle || p.leaves() || len(a.RecordBatches) == 0
	})
	slices.SortFunc(woken, func(a, b answer) int { return cmp.Compare(a.partition.end, b.partition.end) })

	var checking sync.WaitGroup
	for _, a := range woken[:min(len(woken), tailChecks)] {
		checking.Go(func() { a.partition.fail(l.checkTail(ctx, a.partition, a.LogStartOffset)) })
	}
	checking.Wait()
}

// lastBatch returns a leader's batch with the last offset of the copy, or the first one after it.
func (c *Copier) lastBatch(ctx context.Context, p *partition, leader *kgo.Broker, id mirrors.TopicID) (record.Batch, error) {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()

	offset := p.end - 1
	probe := fetch.Probe{Topic: fetch.Topic{Name: p.id.Topic, ID: id}, Partition: p.id.Index, Offset: offset, MaxBytes: 1}
	response, err := probe.Send(ctx, leader)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return nil, err
	}

	data, err := wholeBatches(response.RecordBatches, offset, c.Codecs)
	if err != nil {
		return nil, err
	}
	for batch := range batches(data) {
		return batch, nil
	}
	if response.HighWatermark <= offset {
		return nil, kerr.OffsetOutOfRange
	}
	return nil, errLoading
}

// compare stops a partition if the original has another record in place of the last one copied. Compaction may have removed
// either.
func (c *Copier) compare(original, copied record.Batch) error {
	last := record.Record{Offset: -1}
	err := copied.Each(c.Codecs, maxDecompressed, func(r record.Record) error {
		last = record.Record{
			Offset:    r.Offset,
			Timestamp: r.Timestamp,
			Key:       append(last.Key[:0], r.Key...),
			Value:     append(last.Value[:0], r.Value...),
			Headers:   append(last.Headers[:0], r.Headers...),
		}
		return nil
	})
	if err != nil {
		return writing(err)
	}

	var differs error
	err = original.Each(c.Codecs, maxDecompressed, func(r record.Record) error {
		if r.Offset == last.Offset && !sameRecord(r, last) {
			differs = stop("the original and the copy have different records at offset %d", r.Offset)
		}
		return nil
	})
	if err != nil {
		return reading(err)
	}
	return differs
}

func sameRecord(a, b record.Record) bool {
	sameHeaders := a.Headers.Len() == 0 && b.Headers.Len() == 0 || bytes.Equal(a.Headers, b.Headers)
	return a.Timestamp == b.Timestamp && bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) && sameHeaders
}

// checkGap stops a compacted partition at a gap if the copy is so far behind that tombstones may have been there. The copy would
// keep the keys that they have deleted.
func (c *Copier) checkGap(ctx context.Context, p *partition, offset int64) error {
	if p.end == p.start || p.complete.IsZero() {
		return nil // there is no key to keep
	}

	config, err := c.configs.of(ctx, c.From, p.id.Topic)
	if err != nil {
		return reading(err)
	}

	if behind := time.Since(p.complete); config.compacted && behind > config.tombstones {
		return stopBehind("the original was compacted at offset %d while the copy was %s behind, which is more than "+
			"delete.retention.ms, so it may lack deletions; raise that key before a resync",
			offset, humanize.Duration(behind.Round(time.Millisecond)))
	}
	return nil
}
