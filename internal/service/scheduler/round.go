package scheduler

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/protocol/delay"
)

const (
	// searchTime limits how long a round looks for refused records. The next one continues.
	searchTime = time.Second
	// A refused record is tried again after a quarter of the time that it is late, within these bounds.
	minRefusedWait = 10 * time.Second
	maxRefusedWait = 5 * time.Minute
)

// shipment is what one partition delivers in a round.
type shipment struct {
	*partition
	before delay.Checkpoint
	rest   []message // not yet written, in order
	size   int       // how many of them the next attempt writes
}

// round delivers the records that are due, in one transaction. A refusal does not abort it, because readers of
// uncommitted records would get the others again and again.
func (s *session) round(ctx context.Context) error {
	began := s.now()
	if began.Before(s.nextRound) {
		return nil
	}

	shipments := s.takeDue(began)
	if len(shipments) == 0 {
		return nil
	}

	var changed []*partition
	firstDue := began.UnixMilli()
	for _, sh := range shipments {
		changed = append(changed, sh.partition)
		firstDue = min(firstDue, sh.rest[0].due())
	}

	var delivered int
	err := s.commit(ctx, changed, func(ctx context.Context) (err error) {
		delivered, err = s.ship(ctx, shipments)
		return err
	})
	if err != nil {
		return err
	}

	if delivered > 0 {
		s.metrics.delivered(delivered, s.now().Sub(time.UnixMilli(firstDue)))
	}
	cadence.Wake(s.news) // the scheduler may have room again

	s.nextRound = began.Add(roundInterval)
	if slices.ContainsFunc(changed, func(p *partition) bool { return p.behind }) {
		s.nextRound = began
	}

	return nil
}

func (s *session) takeDue(now time.Time) (shipments []*shipment) {
	for _, p := range s.partitions {
		if now.UnixMilli() < p.pausedUntil {
			continue
		}

		wasBehind := p.behind
		before := p.checkpoint
		due := p.take(now.UnixMilli(), max(roundRecords/len(s.partitions), minRoundRecords))
		if wasBehind && !p.behind {
			cadence.Wake(s.news) // its cursor was left alone
		}

		if len(due) > 0 {
			shipments = append(shipments, &shipment{partition: p, before: before, rest: due, size: len(due)})
		}
	}

	return shipments
}

// ship writes shipments, and gives the queues back what it cannot write. It returns how many records the target took.
func (s *session) ship(ctx context.Context, shipments []*shipment) (delivered int, err error) {
	for _, sh := range shipments {
		sh.refusal = nil
		if err := s.store.checkPartition(ctx, sh.index); err != nil {
			s.pause(sh, err)
		}
	}

	isDone := func(sh *shipment) bool { return len(sh.rest) == 0 }
	deadline := time.Now().Add(searchTime)

	// Two attempts deliver a record or set it aside, however slow the brokers are.
	for attempt := 0; attempt < 2 || time.Now().Before(deadline); attempt++ {
		shipments = slices.DeleteFunc(shipments, isDone)
		if len(shipments) == 0 {
			break
		}

		written, err := s.attempt(ctx, shipments)
		if err != nil {
			return 0, err
		}
		delivered += written
	}

	for _, sh := range shipments {
		sh.giveBack(sh.before, sh.rest)
	}

	return delivered, nil
}

// attempt writes the next records of each shipment. Brokers refuse whole batches, so after a refusal a shipment
// continues with one record, and doubles that with each success.
func (s *session) attempt(ctx context.Context, shipments []*shipment) (delivered int, err error) {
	for _, sh := range shipments {
		sh.size = min(sh.size, len(sh.rest))
		for _, m := range sh.rest[:sh.size] {
			s.store.append(ctx, m.delivery(s.topic, sh.index))
		}
	}
	if err := s.store.producer.Flush(ctx); err != nil {
		return 0, err
	}

	for _, sh := range shipments {
		refusal := s.store.takeRefusal(s.topic.Target, sh.index)
		written := sh.size - refusal.Records
		delivered += written
		sh.rest = sh.rest[written:]

		switch {
		case refusal.Err == nil:
			sh.size *= 2
		case !refusal.BlamesRecord():
			s.pause(sh, refusal.Err)
		case refusal.Records > 1:
			sh.size = 1
		default:
			if err := s.setAside(ctx, sh, refusal.Err); err != nil {
				return 0, err
			}
		}
	}

	return delivered, nil
}

// setAside appends the first record of a shipment to the delay topic again, where it waits alone for another attempt.
func (s *session) setAside(ctx context.Context, sh *shipment, cause error) error {
	m := sh.rest[0]
	cause = fmt.Errorf("offset %d of partition %d: %w", m.offset, sh.index, cause)

	late := s.now().Sub(time.UnixMilli(m.firstDue(s.topic)))
	retryAt := s.now().Add(min(max(late/4, minRefusedWait), maxRefusedWait))
	s.store.append(ctx, m.retry(s.topic, sh.index, retryAt))
	if err := s.store.producer.Flush(ctx); err != nil {
		return err
	}
	if s.store.takeRefusal(s.topic.Name, sh.index).Err != nil {
		s.pause(sh, cause)
		return nil
	}

	if m.refusedDue == 0 {
		s.logger.Warn("the target has refused a delayed record, which stays pending and is tried again",
			"event", "delay_record_refused", "partition", sh.index, "offset", m.offset, "error", cause)
	}

	sh.rest = sh.rest[1:]
	s.noteAside(fmt.Errorf("%w; the record waits until the target takes it", cause), retryAt)
	return nil
}

// noteAside reports why a record or a schedule waits, until its next attempt has had its time.
func (s *session) noteAside(cause error, retryAt time.Time) {
	s.aside = cause
	s.asideUntil = max(s.asideUntil, retryAt.Add(lastRetry).UnixMilli())
}

// pause ends a shipment whose partition takes no records at the moment. It holds no memory while it waits.
func (s *session) pause(sh *shipment, cause error) {
	sh.giveBack(sh.before, sh.rest)
	sh.evict()
	sh.rest = nil

	sh.refusal = cause
	sh.pausedUntil = s.now().Add(lastRetry).UnixMilli()
}
