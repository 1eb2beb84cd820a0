package scheduler

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/kafka/fetch"
)

const (
	// roundInterval is the least time between two transactions, unless records are overdue.
	roundInterval = 50 * time.Millisecond
	// roundRecords limits a transaction. Each partition may have minRoundRecords in any case.
	roundRecords    = 10_000
	minRoundRecords = 100
	// scanRecords is how many records of a partition are read between two looks at the clock.
	scanRecords = 2000

	// readyBytes limits the contents of a topic's records that are in memory. Each partition may have minReadyBytes in any case.
	readyBytes    = 16 << 20
	minReadyBytes = 128 << 10
	// scanBytes limits the responses that are fetched ahead.
	scanBytes = 4 << 20
	// scanWait is how long a broker holds a fetch while nothing arrives.
	scanWait = 2 * time.Second

	// maxSleep makes a session notice that the clock was set, or that the machine was suspended.
	maxSleep = 5 * time.Second
	// trimInterval is how long delivered records stay in the delay topic.
	trimInterval = 30 * time.Second
	// renewPause is how long no records are appended again after that has failed. Deliveries must not suffer from it.
	renewPause = time.Hour
)

// session delivers the records of one delay topic until something fails. It hosts a queue for each partition. The next session
// starts from the checkpoints.
type session struct {
	*worker
	store   *store
	fetcher *fetch.Fetcher
	loader  *loader

	partitions []*partition
	news       chan struct{} // signals that a cursor has something
	loads      chan loadResult
	background sync.WaitGroup

	nextRound time.Time
	trimAt    time.Time // zero if there is nothing to trim
}

type partition struct {
	*queue
	index  int32
	cursor *fetch.Cursor
	// stall and loadFailure say why it cannot be read, or are nil.
	stall, loadFailure error
	retry              backoff.Backoff
}

type loadResult struct {
	partition *partition
	messages  []message
	err       error
}

// deliver runs one session. It returns an error, also when ctx ends.
func (w *worker) deliver(ctx context.Context) error {
	store, err := openStore(ctx, w.config, w.topic)
	if err != nil {
		return err
	}
	defer store.close(ctx)

	checkpoints, err := store.checkpoints(ctx)
	if err != nil {
		return err
	}

	s := &session{
		worker: w,
		store:  store,
		fetcher: fetch.New(store.cl.Client,
			fetch.Options{PartitionBytes: scanBytes / 4, MemoryBytes: scanBytes, MaxWait: scanWait}),
		news:  make(chan struct{}, 1),
		loads: make(chan loadResult, len(checkpoints)),
	}
	s.loader = newLoader(w.cl.Client, s.source())
	for i, checkpoint := range checkpoints {
		p := &partition{
			queue: newQueue(checkpoint, max(readyBytes/len(checkpoints), minReadyBytes)),
			index: int32(i),
			retry: backoff.New(firstRetry, time.Second),
		}
		p.renewAfter = w.renewAfter
		p.cursor = s.fetcher.Open(s.source(), p.index, p.next, s.news)
		s.partitions = append(s.partitions, p)
	}

	ctx, cancel := context.WithCancel(ctx)
	defer w.report(status{})
	defer s.background.Wait()
	defer cancel()

	s.background.Go(func() { s.fetcher.Run(ctx) })
	s.trimAt = time.Now().Add(trimInterval) // the last session may have ended before it could
	return s.run(ctx)
}

func (s *session) source() fetch.Topic { return fetch.Topic{Name: s.topic.Name, ID: s.topic.ID} }

func (s *session) run(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()

	for {
		var err error
		select {
		case <-s.news:
		case <-timer.C:
		case result := <-s.loads:
			err = s.finishLoad(ctx, result)
		case <-ctx.Done():
			err = ctx.Err()
		}

		if err == nil {
			err = s.scan()
		}
		if err == nil {
			err = s.round(ctx)
		}
		if err != nil {
			return err
		}

		s.startLoads(ctx)
		s.trim(ctx)
		s.report(s.status())
		timer.Reset(s.sleepTime())
	}
}

// scan adds new records to the queues.
func (s *session) scan() error {
	now := time.Now().UnixMilli()
	for _, p := range s.partitions {
		if p.behind || s.full() {
			continue
		}

		batch := p.cursor.Take(scanRecords)
		if batch.Err != nil {
			if err := s.reopen(p, batch.Err); err != nil {
				return err
			}
			continue
		}

		for _, r := range batch.Records {
			if err := p.add(r, now); err != nil {
				return fmt.Errorf("offset %d of partition %d: %w; klamm topic trim removes the record", r.Offset, p.index, err)
			}
		}
		p.skipTo(batch.Next)
		p.stall = batch.Stall

		if len(batch.Records) > 0 {
			cadence.Wake(s.news) // there may be more
		}
	}

	return nil
}

// reopen continues at the start of a partition that no longer has the checkpoint's offset. It returns other errors.
func (s *session) reopen(p *partition, err error) error {
	trimmed, isTrimmed := errors.AsType[*fetch.TrimmedError](err)
	_, isTruncated := errors.AsType[*fetch.TruncatedError](err)
	if !isTrimmed && !isTruncated || p.len() > 0 || p.load != nil {
		return err
	}

	s.logger.Warn("records of a delay topic were removed or lost, and are not delivered if they were pending",
		"event", "delay_records_missing", "partition", p.index, "error", err)

	checkpoint := p.checkpoint
	checkpoint.Start = 0
	if isTrimmed {
		checkpoint.Start = trimmed.Start
	}

	p.cursor.Close()
	p.queue = newQueue(checkpoint, p.maxBytes)
	p.renewAfter = s.renewAfter
	p.cursor = s.fetcher.Open(s.source(), p.index, p.next, s.news)
	return nil
}

// round delivers the records that are due, in one transaction.
func (s *session) round(ctx context.Context) error {
	began := time.Now()
	if began.Before(s.nextRound) {
		return nil
	}

	var records []*kgo.Record
	var changed []*partition
	firstDue := began.UnixMilli()
	for _, p := range s.partitions {
		wasBehind := p.behind
		due := p.take(began.UnixMilli(), max(roundRecords/len(s.partitions), minRoundRecords))
		if wasBehind && !p.behind {
			cadence.Wake(s.news) // its cursor was left alone
		}
		if len(due) == 0 {
			continue
		}

		changed = append(changed, p)
		firstDue = min(firstDue, due[0].due())
		for _, m := range due {
			records = append(records, m.delivery(s.topic.Target, p.index))
		}
	}
	if len(records) == 0 {
		return nil
	}

	if err := s.commit(ctx, records, changed...); err != nil {
		return err
	}
	s.metrics.delivered(len(records), time.Since(time.UnixMilli(firstDue)))
	cadence.Wake(s.news) // the scheduler may have room again

	s.nextRound = began.Add(roundInterval)
	for _, p := range changed {
		if p.behind {
			s.nextRound = began
		}
	}

	return nil
}

// commit writes records and the checkpoints of some partitions, all or none.
func (s *session) commit(ctx context.Context, records []*kgo.Record, changed ...*partition) error {
	if err := s.store.commit(ctx, records, checkpointsOf(changed)); err != nil {
		return err
	}

	s.succeeded()
	if s.trimAt.IsZero() {
		s.trimAt = time.Now().Add(trimInterval)
	}

	return nil
}

func (s *session) startLoads(ctx context.Context) {
	for _, p := range s.partitions {
		l := p.nextLoad(time.Now().UnixMilli())
		if l == nil {
			continue
		}

		pause := p.retry.Last()
		s.background.Go(func() {
			backoff.Sleep(ctx, pause)
			messages, err := s.loader.read(ctx, p.index, l.entries)
			s.loads <- loadResult{partition: p, messages: messages, err: err}
		})
	}
}

func (s *session) finishLoad(ctx context.Context, result loadResult) error {
	p := result.partition
	if result.err != nil {
		err := fmt.Errorf("read partition %d: %w", p.index, result.err)
		if errors.Is(err, errGone) {
			return err
		}

		p.failed()
		if p.retry.Next() >= time.Second { // longer than an election takes
			p.loadFailure = err
		}
		return nil
	}

	p.retry.Reset()
	p.loadFailure = nil
	return s.renew(ctx, p, p.loaded(result.messages))
}

// renew appends old records again, so that the log before them can be removed.
func (s *session) renew(ctx context.Context, p *partition, old []message) error {
	if len(old) == 0 {
		return nil
	}

	var records []*kgo.Record
	for _, m := range old {
		records = append(records, m.renewal(s.topic.Name, p.index))
	}

	if err := s.commit(ctx, records, p); err != nil {
		s.renewAfter = time.Now().Add(renewPause).UnixMilli()
		return fmt.Errorf("append old records again: %w", err)
	}

	return nil
}

// trim removes the records before the checkpoints, in the background.
func (s *session) trim(ctx context.Context) {
	if s.trimAt.IsZero() || time.Now().Before(s.trimAt) {
		return
	}

	s.trimAt = time.Time{}
	checkpoints := checkpointsOf(s.partitions)
	s.background.Go(func() {
		if err := s.store.trim(ctx, checkpoints); err != nil && ctx.Err() == nil {
			s.logger.Warn("delivered records could not be removed from a delay topic", "event", "delay_trim_failed", "error", err)
		}
	})
}

// sleepTime returns how long nothing needs to be done, unless something arrives.
func (s *session) sleepTime() time.Duration {
	now := time.Now()
	wake := now.Add(maxSleep).UnixMilli()
	nextRound := now.Add(s.nextRound.Sub(now)).UnixMilli() + 1
	for _, p := range s.partitions {
		wake = min(wake, p.loadAt(), max(p.deliverAt(), nextRound))
	}

	return time.UnixMilli(wake).Sub(now)
}

func (s *session) status() status {
	st := status{active: true}
	for _, p := range s.partitions {
		st.pending += int64(p.len())
		if first, pending := p.first(); pending && (st.nextDue == 0 || first.due() < st.nextDue) {
			st.nextDue = first.due()
		}
		if st.stall == nil {
			st.stall = errors.Join(p.stall, p.loadFailure)
		}
	}

	return st
}
