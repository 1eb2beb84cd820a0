package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/code"
)

// phase is what a shard can do at the moment.
type phase uint8

const (
	loading phase = iota // its log has to be read first
	active               // it makes decisions
	broken               // its log cannot be read
	ended                // this broker no longer leads it
)

// The shortest and the longest time between two attempts to load a log or to write
// to one that accepts nothing.
const (
	firstRetry = 100 * time.Millisecond
	lastRetry  = 5 * time.Second
)

// shard runs the machine of one partition. Its goroutine exists only while there is
// something to do or to wait for. While it waits, callers make their decisions themselves.
type shard[M hosted] struct {
	c     *Shards[M]
	index int32
	epoch int32
	p     Partition

	mu      sync.Mutex // guards the fields up to wakeAt; taken before c.mu
	phase   phase
	queue   []task[M]
	news    []machine.Decision[M] // what the broker itself has to tell; kept until it is written
	running bool                  // the goroutine exists
	waiter  *replica.Waiter       // wakes the goroutine
	busy    bool                  // somebody has the machine: the goroutine, or a caller
	asked   bool                  // the goroutine wants it as soon as the caller is done
	wakeAt  time.Time             // when the goroutine continues by itself; zero if it doesn't

	// The rest belongs to whoever is busy.
	m       M
	meter   meter[M]
	rand    *rand.Rand
	tickets machine.Ticket
	present caller                    // whose decision is being made
	callers map[machine.Ticket]caller // whose decisions have not replied yet
	replies []reply                   // not replicated yet, ordered by end
	sends   []send                    // not replicated yet, ordered by end
	watched bool                      // the goroutine wakes up when the log is replicated further
	end     int64                     // of the log, as far as this shard knows
	spare   []task[M]
	records []machine.Record // decided since the last append
	batch   batch

	retry    backoff.Backoff // the waits after failures
	retryAt  time.Time       // when to load again
	refusal  error           // why the log accepted no write the last time; nil if it did
	writable time.Time       // when to write again after a refusal

	rolled   atomic.Bool // the log has started a segment
	written  int64       // bytes since the last snapshot
	snapshot snapshot
}

// task is a decision to make, and who asked for it.
type task[M any] struct {
	d machine.Decision[M]
	c caller
}

// unwritten is the end of replies and requests whose records are not in the log yet.
const unwritten = math.MaxInt64

// reply is released when the log is replicated up to end: by then its own records
// are, and all that the decision had seen.
type reply struct {
	end  int64
	at   time.Time
	c    caller
	body any
}

// send is a request that waits like a reply.
type send struct {
	end int64
	machine.Send
}

func newShard[M hosted](c *Shards[M], index, epoch int32, p Partition) *shard[M] {
	return &shard[M]{c: c, index: index, epoch: epoch, p: p, retry: backoff.New(firstRetry, lastRetry)}
}

func (s *shard[M]) logger() *slog.Logger {
	return s.c.log.With("partition", s.index, "epoch", s.epoch)
}

// begin starts loading the log. A shard whose log is empty is active at once.
func (s *shard[M]) begin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if start, end := s.p.Bounds(); start == end && s.phase == loading {
		s.end, s.phase = end, active
		s.p.OnRoll(s.onRoll)
		return
	}
	s.kickLocked()
}

func (s *shard[M]) onRoll() { s.rolled.Store(true) }

// do makes a decision, queues it if somebody else is busy, or tells the caller why not.
func (s *shard[M]) do(d machine.Decision[M], c caller) {
	s.mu.Lock()
	if d.Keep != nil && !s.free() {
		s.mu.Unlock()
		d.Keep()
		s.mu.Lock()
	}
	err := code.None
	switch s.phase {
	case loading:
		err = code.CoordinatorLoadInProgress
	case broken, ended:
		err = code.NotCoordinator
	default:
		s.queue = append(s.queue, task[M]{d, c})
		s.proceed()
		return
	}
	s.mu.Unlock()
	if err != code.None {
		c.answer(err)
	}
}

// free reports whether a caller can have the machine. mu is held.
func (s *shard[M]) free() bool { return s.running && !s.busy && !s.asked && s.phase == active }

// proceed has queued decisions made: here if the machine is free, or else by whoever is busy. It unlocks mu.
func (s *shard[M]) proceed() {
	if s.free() {
		s.busy = true
		s.mu.Unlock()
		s.help()
		return
	}
	if !s.busy { // whoever is busy looks at the queue before it rests
		s.kickLocked()
	}
	s.mu.Unlock()
}

// tell queues a decision that has no caller. It is made even if the shard has to be
// loaded first, and again until its records are written.
func (s *shard[M]) tell(d machine.Decision[M]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queueNews(d) {
		s.kickLocked()
	}
}

// queueNews adds to news, unless the decision would mean nothing. mu is held.
func (s *shard[M]) queueNews(d machine.Decision[M]) bool {
	if s.phase == broken || s.phase == ended || s.emptyLocked() {
		return false
	}
	s.news = append(s.news, d)
	return true
}

// empty reports whether the shard is idle and has no machine.
func (s *shard[M]) empty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.emptyLocked()
}

func (s *shard[M]) emptyLocked() bool { return s.phase == active && !s.running && !s.hasMachine() }

func (s *shard[M]) hasMachine() bool {
	var none M
	return s.m != none
}

// resign ends the shard because this broker no longer leads it.
func (s *shard[M]) resign() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.phase = ended
	s.kickLocked()
}

func (s *shard[M]) kick() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kickLocked()
}

// kickLocked wakes the goroutine, or starts it if there is something to do.
func (s *shard[M]) kickLocked() {
	if s.running {
		s.waiter.Wake()
		return
	}
	if s.phase == active && len(s.queue)+len(s.news) == 0 || s.phase == broken {
		return
	}
	s.waiter = replica.NewWaiter()
	s.running = s.c.spawn(s.run)
}

// help makes the decisions that are queued in the goroutine of a caller. Most of them take less time than waking the
// shard's goroutine, and then the caller's.
func (s *shard[M]) help() {
	s.turn(s.c.cfg.Now())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy = false
	next, idle := s.plan()
	if s.asked || idle || !next.IsZero() && (s.wakeAt.IsZero() || next.Before(s.wakeAt)) {
		s.waiter.Wake()
	}
}

// claim reports whether the goroutine may use the machine. If a caller does, that wakes it afterwards.
func (s *shard[M]) claim() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked = s.busy
	s.busy = true
	return !s.asked
}

// run is the goroutine. It returns when ctx ends or there is nothing left to do.
func (s *shard[M]) run(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	var tick <-chan time.Time
	for {
		if s.claim() {
			next, done := s.step(ctx)
			if done {
				return
			}
			if tick = nil; !next.IsZero() {
				timer.Reset(next.Sub(s.c.cfg.Now()))
				tick = timer.C
			}
		}
		select {
		case <-ctx.Done():
			for !s.claim() {
				<-s.waiter.Ready()
			}
			s.stop(ended)
			return
		case <-s.waiter.Ready():
		case <-tick:
		}
	}
}

// stop answers everybody, and lets the goroutine quit in a phase that it never leaves.
func (s *shard[M]) stop(in phase) {
	s.mu.Lock()
	s.phase = in
	queue := s.queue
	s.queue, s.news = nil, nil
	s.mu.Unlock()
	for _, t := range queue {
		t.c.answer(code.NotCoordinator)
	}
	s.drop(code.NotCoordinator)
	s.refusal = nil
	s.mu.Lock()
	s.quitLocked()
	s.mu.Unlock()
}

// quitLocked is the last thing that the goroutine does: another may start as soon as
// mu is free.
func (s *shard[M]) quitLocked() {
	s.p.Watch(nil)
	s.running, s.busy, s.watched = false, false, false
}

// step does what can be done now. It returns when to continue, or zero to wait until
// woken. done means that the goroutine has quit.
func (s *shard[M]) step(ctx context.Context) (next time.Time, done bool) {
	now := s.c.cfg.Now()
	s.mu.Lock()
	at := s.phase
	s.mu.Unlock()
	if at == loading && !now.Before(s.retryAt) {
		s.load(ctx)
		now = s.c.cfg.Now()
	}
	s.mu.Lock()
	at = s.phase
	s.mu.Unlock()
	switch at {
	case active:
		s.turn(now)
	case broken, ended:
		s.stop(at)
		return next, true
	}
	return s.rest()
}

// turn makes the decisions that are queued.
func (s *shard[M]) turn(now time.Time) {
	s.mu.Lock()
	tasks, news := s.queue, s.news
	s.queue, s.spare = s.spare[:0], nil
	s.mu.Unlock()
	var err error
	if s.release(now); len(s.replies) > 0 { // what waits for a log that has failed waits in vain
		err = s.p.Failed()
	}
	if err == nil {
		err = s.decide(tasks, news, now)
	}
	if err != nil {
		s.fail(err, tasks)
	}
	clear(tasks)
	s.spare = tasks[:0]
	s.watch(now)
}

// watch has the goroutine woken when the log is replicated further, as long as something waits for that.
func (s *shard[M]) watch(now time.Time) {
	waits := len(s.replies)+len(s.sends)+len(s.callers) > 0 || s.snapshot.end != 0
	if waits == s.watched {
		return
	}
	s.watched = waits
	if !waits {
		s.p.Watch(nil)
		return
	}
	s.p.Watch(s.waiter)
	s.release(now) // nobody was told of what was replicated before
	if s.snapshot.end != 0 {
		s.waiter.Wake()
	}
}

// rest lets others have the machine, decides when to continue, and quits if there is nothing to wait for.
func (s *shard[M]) rest() (next time.Time, done bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next, idle := s.plan()
	s.busy, s.wakeAt = false, next
	if !idle {
		return next, false
	}
	s.callers, s.replies, s.sends, s.spare, s.records, s.batch = nil, nil, nil, nil, nil, batch{}
	if s.hasMachine() && s.m.Idle() {
		s.forget()
	}
	s.quitLocked()
	return next, true
}

// plan returns when to continue, or zero to wait until woken. idle means that there is nothing to wait for.
func (s *shard[M]) plan() (next time.Time, idle bool) {
	if s.phase == loading && s.c.cfg.Now().Before(s.retryAt) {
		return s.retryAt, false
	}
	waiting := len(s.news)+len(s.records) > 0
	if s.phase != active || len(s.queue) > 0 || waiting && !s.c.cfg.Now().Before(s.writable) {
		return s.c.cfg.Now(), false
	}
	if s.hasMachine() {
		next = s.m.NextExpiry()
	}
	if waiting || !next.IsZero() && next.Before(s.writable) {
		next = s.writable
	}
	if len(s.replies) > 0 {
		if late := s.replies[0].at.Add(s.c.cfg.CommitTimeout); next.IsZero() || late.Before(next) {
			next = late
		}
	}
	return next, next.IsZero() && len(s.callers)+len(s.sends) == 0 && !s.snapshot.pending()
}

// forget drops the machine.
func (s *shard[M]) forget() {
	var none M
	s.m, s.rand = none, nil
	if s.meter != nil {
		s.meter.clear()
		s.meter = nil
	}
}

// decide makes the decisions that callers asked for, those of the broker itself and
// those that are due, and writes their records with one write.
func (s *shard[M]) decide(tasks []task[M], news []machine.Decision[M], now time.Time) (err error) {
	defer caught(&err)
	if !s.hasMachine() { // the log is empty
		s.m = s.c.create()
	}
	if s.rand == nil {
		s.rand = newRand()
	}
	if s.callers == nil {
		s.callers = make(map[machine.Ticket]caller)
	}
	env := machine.Env{Now: now, Rand: s.rand, Image: s.c.image.Load(), Epoch: s.epoch}
	writable := !now.Before(s.writable)
	for _, t := range tasks {
		if !writable && !t.d.ReadOnly {
			t.c.answer(clientError(s.refusal))
			continue
		}
		s.tickets++
		env.Ticket, s.present = s.tickets, t.c
		out := t.d.Decide(s.m, env)
		if t.d.ReadOnly && len(out.Records) > 0 {
			panic("coordinator: a read-only decision returned records")
		}
		s.apply(out, now)
		if s.present != (caller{}) {
			s.callers[env.Ticket], s.present = s.present, caller{}
		}
	}
	env.Ticket = 0
	if writable {
		err = s.write(news, env)
	} else {
		err = s.checkLeading()
	}
	if err != nil {
		return err
	}
	if len(s.records) == 0 { // they are written
		for i := len(s.replies) - 1; i >= 0 && s.replies[i].end == unwritten; i-- {
			s.replies[i].end = s.end
		}
		for i := len(s.sends) - 1; i >= 0 && s.sends[i].end == unwritten; i-- {
			s.sends[i].end = s.end
		}
	}
	if s.meter == nil {
		s.meter = s.c.meter()
	}
	s.meter.update(s.m)
	s.release(now)
	return nil
}

// write adds the decisions that have no caller and appends the records of all. The
// log is shortened if it is time to.
func (s *shard[M]) write(news []machine.Decision[M], env machine.Env) error {
	for _, d := range news {
		s.apply(d.Decide(s.m, env), env.Now)
	}
	if due := s.m.NextExpiry(); !due.IsZero() && !due.After(env.Now) {
		s.apply(s.m.Expire(env), env.Now)
	}
	if err := s.append(env.Now); err != nil {
		return err
	}
	if len(news) > 0 {
		s.mu.Lock()
		if s.news = s.news[len(news):]; len(s.news) == 0 {
			s.news = nil
		}
		s.mu.Unlock()
	}
	if s.rolled.Swap(false) && s.c.shortens {
		s.snapshotDue()
	}
	return s.shorten(env.Now)
}

// apply changes the machine before the records are written, so that the next
// decision sees them. Nobody else does until they are replicated: if the append
// fails, the machine is dropped.
func (s *shard[M]) apply(out machine.Output, now time.Time) {
	if !out.Applied {
		for _, r := range out.Records {
			if err := s.m.Apply(r); err != nil {
				panic(fmt.Sprintf("coordinator: the machine refuses its own record: %v", err))
			}
		}
	}
	s.records = append(s.records, out.Records...)
	for _, r := range out.Replies {
		c := s.present
		if r.To == s.tickets && c != (caller{}) {
			s.present = caller{}
		} else {
			c = s.callers[r.To]
			delete(s.callers, r.To)
		}
		if r.Immediate {
			c.answer(r.Body)
			continue
		}
		s.replies = append(s.replies, reply{end: unwritten, at: now, c: c, body: r.Body})
	}
	for _, r := range out.Sends {
		s.sends = append(s.sends, send{unwritten, r})
	}
}

// checkLeading fails if another broker leads the partition, or this one in another
// epoch: what the machine knows may be out of date.
func (s *shard[M]) checkLeading() error {
	if epoch, ok := s.p.Leading(); !ok || epoch != s.epoch {
		return code.NotLeaderOrFollower
	}
	return nil
}

// release answers callers whose records are replicated, gives up on those that have
// waited too long, and makes the requests that waited for the same.
func (s *shard[M]) release(now time.Time) {
	if len(s.replies)+len(s.sends) == 0 {
		return
	}
	hw := s.p.HighWatermark()
	n := 0
	for ; n < len(s.replies); n++ {
		r := &s.replies[n]
		if r.end > hw {
			if now.Sub(r.at) < s.c.cfg.CommitTimeout {
				break
			}
			r.body = code.Errorf(code.CoordinatorNotAvailable, "partition %d of %s has not been replicated within %v", s.index, s.c.topic, s.c.cfg.CommitTimeout)
		}
		r.c.answer(r.body)
	}
	s.replies = dequeue(s.replies, n)
	for n = 0; n < len(s.sends) && s.sends[n].end <= hw; n++ {
		s.request(s.sends[n].Send)
	}
	s.sends = dequeue(s.sends, n)
}

// dequeue removes the first n elements and keeps the memory.
func dequeue[T any](list []T, n int) []T {
	if n == 0 {
		return list
	}
	left := copy(list, list[n:])
	clear(list[left:])
	return list[:left]
}

// request makes a request to a broker. The machine learns the result unless it has
// been dropped by then.
func (s *shard[M]) request(r machine.Send) {
	from := s.m
	s.c.spawn(func(ctx context.Context) {
		response, err := s.c.cfg.Send(ctx, r.To, r.Request)
		s.mu.Lock()
		s.queueNews(machine.Decision[M]{Decide: func(m M, env machine.Env) machine.Output {
			if m != from {
				return machine.Output{}
			}
			return r.Then(env, response, err)
		}})
		s.proceed()
	})
}

// panicked is a panic of a decision.
type panicked struct {
	value any
	stack []byte
}

func (p *panicked) Error() string { return fmt.Sprintf("panic: %v\n%s", p.value, p.stack) }

// caught makes an error of a panic: a bug in a machine must not end the broker.
func caught(err *error) {
	if p := recover(); p != nil {
		*err = &panicked{p, debug.Stack()}
	}
}

// fail drops the machine, which may know more than the log, and has it loaded again.
// After a failed write the shard answers reads and refuses changes for a while.
func (s *shard[M]) fail(err error, tasks []task[M]) {
	s.mu.Lock()
	if s.phase == active {
		s.phase = loading
	}
	queue := s.queue
	s.queue = nil
	s.mu.Unlock()
	now := s.c.cfg.Now()
	var bug *panicked
	switch {
	case errors.Is(err, code.NotLeaderOrFollower), errors.Is(err, code.FencedLeaderEpoch):
		s.logger().Debug("leadership has moved; the metadata log is about to say so", "event", "coordinator_reloaded", "error", err)
		s.retryAt = s.backOff(now)
	case errors.As(err, &bug):
		s.logger().Error("a decision panicked; the shard is loaded again. This is a bug in Klamm, please report it", "event", "coordinator_panicked", "error", err)
		s.retryAt = s.backOff(now)
	default:
		if s.c.refused(now) {
			s.logger().Warn("the coordinator's log accepts no writes: changes are refused until it does, and reads are still answered", "event", "coordinator_read_only", "error", err)
		}
		s.refusal, s.writable = err, s.backOff(now)
	}
	answer := clientError(err)
	for _, t := range tasks {
		t.c.answer(answer)
	}
	for _, t := range queue {
		t.c.answer(answer)
	}
	s.drop(answer)
}

// backOff returns when to try again, twice as far away each time.
func (s *shard[M]) backOff(now time.Time) time.Time {
	return now.Add(s.retry.Next())
}

// accepted is called after a successful write.
func (s *shard[M]) accepted() {
	s.retry.Reset()
	if s.refusal == nil {
		return
	}
	if s.refusal = nil; s.c.recovered() {
		s.logger().Info("the coordinator's log accepts writes again", "event", "coordinator_writable")
	}
}

// drop forgets the machine and everything that depends on it. All who wait get err.
func (s *shard[M]) drop(err code.Error) {
	for i := range s.replies {
		s.replies[i].c.answer(err)
	}
	for _, c := range s.callers {
		c.answer(err)
	}
	s.replies, s.sends, s.callers, s.records, s.batch = nil, nil, nil, nil, batch{}
	s.present, s.snapshot = caller{}, snapshot{}
	s.forget()
}

// clientError translates an error of the log as Kafka's coordinator does: clients
// retry here, or look for another coordinator.
func clientError(err error) code.Error {
	switch c := code.Of(err); c {
	case code.UnknownTopicOrPartition, code.NotEnoughReplicas, code.NotEnoughReplicasAfterAppend, code.RequestTimedOut:
		return code.CoordinatorNotAvailable
	case code.NotLeaderOrFollower, code.FencedLeaderEpoch, code.KafkaStorageError, code.UnknownServerError:
		return code.NotCoordinator
	case code.MessageTooLarge, code.RecordListTooLarge, code.InvalidFetchSize:
		return code.UnknownServerError
	default:
		return c
	}
}
