package scheduler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/recurring"
)

const (
	// roundInterval is the least time between two transactions, unless records are overdue.
	roundInterval = 50 * time.Millisecond
	// roundRecords limits a transaction. Each partition may have minRoundRecords in any case.
	roundRecords    = 10_000
	minRoundRecords = 100
	// scanStep is how many records are decoded together, each of which may keep a decompressed batch in memory. A scan
	// ends with a step that is not full, which an odd size makes likely, or after scanSteps.
	scanStep  = 7
	scanSteps = 20_000

	// readyBytes limits the contents of a topic's records that are in memory. Each partition may have minReadyBytes in any case.
	readyBytes    = 16 << 20
	minReadyBytes = 128 << 10
	// scanBytes limits the responses that are fetched ahead.
	scanBytes = 4 << 20
	// scanWait is how long a broker holds a fetch while nothing arrives.
	scanWait = 2 * time.Second

	// copies is how often a record's contents are in memory: in its queue, and in the producer.
	copies = 2
	// loaderBytes covers the responses that the loads of a topic hold, and their decompressed batches.
	loaderBytes = 2 * concurrentLoads * maxLoadBytes
	// memoryPause is how long a session waits after it has been refused memory.
	memoryPause = 50 * time.Millisecond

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
	claim   *claim

	scheduling scheduling
	partitions []*partition
	news       chan struct{} // signals that a cursor has something
	loads      chan loadResult
	background sync.WaitGroup

	nextRound time.Time
	trimAt    time.Time // zero if there is nothing to trim
	nextLoads int64
	// isKept says that the brokers have kept delivered records, because their ids are within klamm.dedup.window.ms.
	isKept atomic.Bool

	// aside says why a record was last set aside. That is a problem until its next attempt has had its time.
	aside      error
	asideUntil int64
}

type partition struct {
	*queue
	index  int32
	cursor *fetch.Cursor
	again  *fetch.Cursor // of the rescan, or nil
	// stall and loadFailure say why it cannot be read, or are nil.
	stall, loadFailure error
	retry              backoff.Backoff
	// refusal says why the target takes none of its records, or is nil.
	refusal     error
	pausedUntil int64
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

	if _, err := w.lookForErasures(ctx); err != nil { // those so far do not concern this session
		return err
	}

	fetchBytes := min(scanBytes, max(w.memory.perTopic(w.memory.limit/4), minReadyBytes))
	queueBytes := min(readyBytes, int(w.memory.limit/8))
	s := &session{
		claim:  w.memory.open(),
		worker: w,
		store:  store,
		fetcher: fetch.New(store.cl.Client, fetch.Options{
			PartitionBytes: int32(fetchBytes / 4),
			MemoryBytes:    int(fetchBytes),
			Memory:         w.memory.pool.Lease(budget.ReadAhead),
			MaxWait:        scanWait,
		}),
		scheduling: newScheduling(),
		news:       make(chan struct{}, 1),
		loads:      make(chan loadResult, len(checkpoints)),
	}
	s.loader = newLoader(w.cl.Client, s.source())
	for i, checkpoint := range checkpoints {
		p := &partition{
			queue: newQueue(checkpoint, max(queueBytes/len(checkpoints), minReadyBytes)),
			index: int32(i),
			retry: backoff.New(firstRetry, time.Second),
		}
		p.renewAfter = w.renewAfter
		p.cursor = s.fetcher.Open(s.source(), p.index, p.next, s.news)
		s.partitions = append(s.partitions, p)
	}

	ctx, cancel := context.WithCancel(ctx)
	defer w.report(status{})
	defer s.claim.close()
	defer s.background.Wait()
	defer cancel()

	s.background.Go(func() { s.fetcher.Run(ctx) })
	if err := s.readSchedules(ctx, checkpoints[recurring.Partition]); err != nil {
		return err
	}

	s.trimSoon() // the last session may have ended before it could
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
		if err == nil {
			err = s.runSchedules(ctx)
		}
		if err == nil {
			err = s.checkErasuresIfDue(ctx)
		}
		if err != nil {
			return err
		}

		s.claimOrEvict()
		s.startLoads(ctx)
		s.trim(ctx)
		s.report(s.status())
		timer.Reset(s.sleepTime())
	}
}

// commit stores what write appends and the checkpoints of some partitions, all or none.
func (s *session) commit(ctx context.Context, changed []*partition, write func(context.Context) error) error {
	if err := s.checkErasures(ctx); err != nil {
		return err
	}

	checkpoints := func() map[int32]delay.Checkpoint { return s.checkpointsOf(changed) }
	if err := s.store.commit(ctx, write, checkpoints); err != nil {
		return err
	}

	s.succeeded()
	s.trimSoon()
	return nil
}

func (s *session) checkpointsOf(partitions []*partition) map[int32]delay.Checkpoint {
	checkpoints := map[int32]delay.Checkpoint{}
	for _, p := range partitions {
		checkpoint := p.checkpoint
		checkpoint.HasSchedules = p.index == recurring.Partition && len(s.scheduling.schedules) > 0
		checkpoints[p.index] = checkpoint
	}

	return checkpoints
}

func (s *session) startLoads(ctx context.Context) {
	// Memory goes to the partitions that have waited longest.
	byUrgency := func(a, b *partition) int { return cmp.Compare(a.loadAt(), b.loadAt()) }
	for _, p := range slices.SortedFunc(slices.Values(s.partitions), byUrgency) {
		now := s.now().UnixMilli()
		if now < max(s.nextLoads, p.pausedUntil) {
			continue
		}

		l := p.nextLoad(now)
		if l == nil {
			continue
		}
		if !s.claimMemory() {
			p.failed()
			s.awaitMemory()
			return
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
			return cmp.Or(s.checkErasures(ctx), err)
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

	err := s.commit(ctx, []*partition{p}, func(ctx context.Context) error {
		for _, m := range old {
			s.store.append(ctx, m.renewal(s.topic, p.index))
		}
		if err := s.store.producer.Flush(ctx); err != nil {
			return err
		}

		return s.store.takeRefusal(s.topic.Name, p.index).Err
	})
	if errors.Is(err, errErased) {
		return err
	}
	if err != nil {
		s.renewAfter = s.now().Add(renewPause).UnixMilli()
		return fmt.Errorf("append old records again: %w", err)
	}

	return nil
}

func (s *session) trimSoon() {
	if s.trimAt.IsZero() {
		s.trimAt = time.Now().Add(trimInterval)
	}
}

// trim removes the records that neither a checkpoint nor a schedule needs, in the background.
func (s *session) trim(ctx context.Context) {
	if s.trimAt.IsZero() && s.isKept.Swap(false) {
		s.trimAt = time.Now().Add(trimInterval)
	}
	if s.trimAt.IsZero() || time.Now().Before(s.trimAt) {
		return
	}

	s.trimAt = time.Time{}
	starts := map[int32]int64{}
	for _, p := range s.partitions {
		starts[p.index] = p.checkpoint.Start
	}
	starts[recurring.Partition] = min(starts[recurring.Partition], s.scheduling.neededFrom())

	s.background.Go(func() {
		switch err := s.store.trim(ctx, starts); {
		case errors.Is(err, kerr.PolicyViolation):
			s.isKept.Store(true)
		case err != nil && ctx.Err() == nil:
			s.logger.Warn("delivered records could not be removed from a delay topic", "event", "delay_trim_failed", "error", err)
		}
	})
}

// sleepTime returns how long nothing needs to be done, unless something arrives.
func (s *session) sleepTime() time.Duration {
	now := s.now()
	wake := min(now.Add(maxSleep).UnixMilli(), s.turnAt())
	nextRound := now.Add(s.nextRound.Sub(now)).UnixMilli() + 1
	for _, p := range s.partitions {
		work := min(max(p.loadAt(), s.nextLoads), max(p.deliverAt(), nextRound))
		wake = min(wake, p.rescanAt(), max(work, p.pausedUntil))
	}

	return time.UnixMilli(wake).Sub(now)
}

func (s *session) status() status {
	st := status{active: true, entries: s.entries()}
	if s.now().UnixMilli() < s.asideUntil {
		st.stall = s.aside
	}

	for _, p := range s.partitions {
		st.pending += int64(p.len()) + p.untrackedLen()
		if first, pending := p.first(); pending && (st.nextDue == 0 || first.due() < st.nextDue) {
			st.nextDue = first.due()
		}
		if st.stall == nil {
			st.stall = errors.Join(p.stall, p.loadFailure, p.refusal)
		}
	}

	// Until the partition has been read, the schedules may be old copies, whose runs have been sent.
	if all := s.scheduling.summarize(); s.scheduling.started {
		st.stall = cmp.Or(st.stall, all.err)
		if all.nextRun != never && (st.nextDue == 0 || all.nextRun < st.nextDue) {
			st.nextDue = all.nextRun
		}
	}

	return st
}
