package scheduler

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/recurring"
)

// scan adds new records to the queues.
func (s *session) scan() error {
	s.memory.scans <- struct{}{} // a scan waits for nothing
	defer func() { <-s.memory.scans }()
	defer s.claimOrEvict()

	now := s.now().UnixMilli()
	entries := s.entries()
	var added int64
	for _, p := range s.partitions {
		before := p.len()
		if err := s.scanPartition(p, now, entries, added); err != nil {
			return err
		}
		added += int64(p.len() - before)
	}

	return nil
}

// scanPartition reads a response of each of a partition's cursors. entries is as for full, and added as for horizon.
func (s *session) scanPartition(p *partition, now, entries, added int64) error {
	before := p.len()
	horizon := func() int64 { return s.horizon(added + int64(p.len()-before)) }

	hasSchedules := p.index == recurring.Partition
	if hasSchedules {
		s.scheduling.caughtUp = false
	}

	if p.rescanAt() <= now {
		p.again = s.fetcher.Open(s.source(), p.index, p.beginRescan(), s.news)
		return nil
	}
	if s.full(entries) {
		if p.again != nil && p.load == nil { // its records could not leave before it ends
			s.restart(p, p.checkpoint)
		}
		return nil
	}

	if p.again != nil {
		last := s.readResponse(p.again, func(r *kgo.Record) error {
			if delays.IsSchedule(r) {
				return nil
			}

			p.horizon = horizon()
			return p.addAgain(r, now)
		})
		if last.Err != nil {
			return last.Err
		}

		p.rescannedTo(last.Next)
		if p.rescan == nil {
			p.closeRescan()
		}
	}

	// A partition that waits for long is read anyway, or its responses would fill the fetcher.
	if p.behind && p.refusal == nil && p.again == nil {
		return nil
	}

	last := s.readResponse(p.cursor, func(r *kgo.Record) error {
		if delays.IsSchedule(r) {
			return s.addSchedule(r)
		}

		p.horizon = horizon()
		return p.add(r, now)
	})
	if last.Err != nil {
		return s.reopen(p, last.Err)
	}

	p.skipTo(last.Next)
	p.stall = last.Stall
	if hasSchedules {
		s.scheduling.scannedTo(last)
	}
	return nil
}

func (s *session) addSchedule(r *kgo.Record) error {
	if r.Partition != recurring.Partition { // brokers refuse that
		return fmt.Errorf("it is a schedule, and those belong in partition %d", recurring.Partition)
	}

	s.trimSoon() // it may have replaced the oldest record
	return s.scheduling.add(r)
}

// readResponse reads to the end of a response, so that no decompressed batch stays in memory. It returns the last step.
func (s *session) readResponse(cursor *fetch.Cursor, add func(*kgo.Record) error) (last fetch.Batch) {
	for range scanSteps {
		last = cursor.Take(scanStep)
		if last.Err != nil || len(last.Records) == 0 {
			break
		}

		for _, r := range last.Records {
			if err := add(r); err != nil {
				last.Err = fmt.Errorf("offset %d of partition %d: %w; klamm topic trim removes the record",
					r.Offset, r.Partition, err)
				return last
			}

			// The cursor keeps the record for its next call.
			r.Key, r.Value = nil, nil
			r.Headers = nil
		}

		cadence.Wake(s.news) // there may be more
		if len(last.Records) < scanStep {
			break
		}
	}

	return last
}

func (p *partition) closeRescan() {
	if p.again != nil {
		p.again.Close()
		p.again = nil
	}
}

func (s *session) entries() (n int64) {
	for _, p := range s.partitions {
		n += int64(p.len())
	}

	return n + scheduleEntries*int64(len(s.scheduling.schedules))
}

// reopen continues at the start of a partition that no longer has the checkpoint's offset. It returns other errors.
func (s *session) reopen(p *partition, err error) error {
	trimmed, isTrimmed := errors.AsType[*fetch.TrimmedError](err)
	_, isTruncated := errors.AsType[*fetch.TruncatedError](err)
	if !isTrimmed && !isTruncated || p.len() > 0 || p.untrackedLen() > 0 || p.load != nil {
		return err
	}

	s.logger.Warn("records of a delay topic were removed or lost, and are not delivered if they were pending",
		"event", "delay_records_missing", "partition", p.index, "error", err)

	checkpoint := p.checkpoint
	checkpoint.Start = 0
	if isTrimmed {
		checkpoint.Start = trimmed.Start
	}

	s.restart(p, checkpoint)
	if p.index == recurring.Partition {
		s.scheduling = newScheduling()
	}
	return nil
}

// restart reads a partition again from a checkpoint. It must have no load.
func (s *session) restart(p *partition, checkpoint delay.Checkpoint) {
	p.closeRescan()
	p.cursor.Close()
	p.queue = newQueue(checkpoint, p.maxBytes)
	p.renewAfter = s.renewAfter
	p.cursor = s.fetcher.Open(s.source(), p.index, p.next, s.news)
}
