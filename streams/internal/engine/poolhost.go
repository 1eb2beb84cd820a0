package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/kafka/incarnation"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/kafka/produce"
	"github.com/klamm/klamm/streams/internal/state"
)

// rosterTimeout is how long a pool that starts waits for views that are expected, but not listed yet.
const rosterTimeout = 30 * time.Second

var errMoved = restartError{errors.New("the pool has moved to another instance")}

// errTopicChanged ends a run of a pool, so that each view checks its topics again.
var errTopicChanged = errors.New("a topic of the pool was deleted, replaced or enlarged")

// poolHost lends a session to a pool of materialized views. It implements materialize.PoolHost.
//
// The session's goroutine steps the views that have joined. Each other view has a goroutine that restores it and lets it catch
// up, and then hands it over. All share the session's producer, so the group fences them all at once.
type poolHost struct {
	*viewReader
	s      *session
	slot   *slot
	roster *materialize.Roster
	// fail ends the run.
	fail    context.CancelCauseFunc
	running sync.WaitGroup

	writer             poolWriter
	memory             poolMemory
	starters, builders *spareReaders
	// known has the topics that views have used in this run. It is replaced, never changed, while the writer is locked.
	known atomic.Pointer[topics]
	// inUse has the names of those that they use now.
	inUse atomic.Pointer[[]string]

	// Only the session's goroutine uses what follows.
	pool   *materialize.Pool
	views  map[*materialize.Entry]*pooledView
	chores *time.Ticker
	// seen is the version of the roster that views reflects.
	seen int
	// arrivals counts the views whose goroutines have ended since then.
	arrivals atomic.Int32
}

// runPool runs the task of a pool until the session ends. After trouble with one topic it starts over within the session, so
// that the other views need not wait for the group.
func (s *session) runPool(application context.Context, sl *slot) error {
	s.active = append(s.active, sl)
	s.in.board.setRunning(sl.id)

	for {
		isAboutTopic, err := s.runPoolOnce(application, sl)
		if !isAboutTopic || application.Err() != nil || s.ctx.Err() != nil {
			return err
		}
		s.log.Info("a pool of views goes back to its last commit", "event", "streams_pool_restarted", "error", err)

		next, err := s.replaceProducer(application)
		if err != nil {
			return err
		}
		s.producer = next
		s.reportPoolFailures(sl)
	}
}

// replaceProducer returns a producer that has aborted the transaction of the present one.
func (s *session) replaceProducer(ctx context.Context) (*producer, error) {
	s.producer.close()
	return newProducer(ctx, s)
}

// reportPoolFailures tells the other servers why views have stopped.
func (s *session) reportPoolFailures(sl *slot) {
	ctx, cancel := context.WithTimeout(s.ctx, requestTimeout)
	defer cancel()

	for _, failure := range s.poolFailures {
		sl.viewOffsets = []materialize.Offset{failure}
		_ = s.producer.commitOffsets(ctx, []*slot{sl}) // the next attempt of the view fails and reports again
	}
	s.poolFailures = nil
}

func (s *session) runPoolOnce(application context.Context, sl *slot) (isAboutTopic bool, err error) {
	ctx, fail := context.WithCancelCause(s.ctx)
	defer fail(nil)
	defer context.AfterFunc(application, func() { fail(application.Err()) })()

	h := &poolHost{s: s, slot: sl, roster: s.subtopology(sl.id).Pool, fail: fail, views: map[*materialize.Entry]*pooledView{}}
	h.writer.host, h.writer.application = h, application
	h.memory.budget = s.in.budget.transaction
	h.known.Store(&topics{sizes: map[string]int32{}, ids: map[string][16]byte{}})
	h.inUse.Store(new([]string))
	h.starters, h.builders = newSpareReaders(h), newSpareReaders(h)

	if h.viewReader, err = h.newReader(ctx, 0); err != nil {
		return false, err
	}
	h.wake = s.wake
	h.setStall = func(stall error) { s.in.board.setStall(sl.id, stall) }
	h.roster.Notify(s.wake)

	h.pool, h.chores = materialize.NewPool(h), time.NewTicker(choreInterval)
	defer h.chores.Stop()

	fail(h.run())
	err = classifyFetch(context.Cause(ctx))
	return h.close(err), err
}

func (h *poolHost) run() (err error) {
	defer h.writer.unlockAfter(&err)
	defer recoverPanic(&err)

	if err := h.resume(); err != nil {
		return err
	}

	for {
		h.update()
		if err := h.pool.Advance(); err != nil {
			return err
		}

		h.collectFailed()
		if err := h.pool.Await(); err != nil {
			return err
		}
	}
}

// resume adds all views that had the pool's last cut, before any of them moves on.
func (h *poolHost) resume() error {
	// The coordinator holds the offsets back while the transaction of an earlier owner may still commit.
	offsets, err := h.fetchOffsets(kadm.RequireStable(h.ctx))
	if err != nil {
		return err
	}

	hasRun := func(changelog string) bool {
		return slices.ContainsFunc(offsets, func(o materialize.Offset) bool { return o.Topic == changelog })
	}
	for began := time.Now(); ; {
		listed, expected := h.roster.Entries()
		for _, e := range listed {
			if h.views[e] == nil && !e.Member().Progress(offsets).IsBehind && !h.hasOtherWriter(e) {
				h.open(e, offsets)
			}
		}

		isComplete := !slices.ContainsFunc(expected, hasRun) || time.Since(began) > rosterTimeout
		for _, v := range h.views {
			isComplete = isComplete && v.hasArrived.Load()
		}
		if isComplete {
			return nil
		}

		if err := h.Wait(time.Second, nil); err != nil {
			return err
		}
	}
}

func (h *poolHost) fetchOffsets(ctx context.Context) (offsets []materialize.Offset, err error) {
	err = h.in.retry(ctx, "read the offsets of the pool", func(ctx context.Context) (err error) {
		offsets, err = materialize.FetchOffsets(ctx, kadm.NewClient(h.in.admin), h.in.declared.ApplicationID)
		return err
	})

	return offsets, err
}

// update gives the pool the roster's views, as far as they are ready.
func (h *poolHost) update() {
	h.collectFailed()
	if !h.HasChanges() {
		return
	}
	h.seen = h.roster.Version()
	h.arrivals.Store(0)

	for e, v := range h.views {
		if v.hasJoined && e.Context().Err() != nil {
			h.pool.Remove(v.running)
		}
	}
	h.collectFailed()
	h.admit()

	listed, _ := h.roster.Entries()
	for _, e := range listed {
		switch {
		case h.views[e] != nil:
		case !h.pool.Accepts(&e.Options):
			e.SetActivity(materialize.Activity{Wait: "it waits until the views that it reads are in their pool"})
		case !h.hasOtherWriter(e):
			h.open(e, nil)
		}
	}
	h.shareMemory()
}

// admit adds the views that have caught up to the pool, each after those that it reads.
func (h *poolHost) admit() {
	var arrived []*pooledView
	for _, v := range h.views {
		if !v.hasJoined && v.hasArrived.Load() {
			arrived = append(arrived, v)
		}
	}

	for count := -1; count != len(arrived); {
		count = len(arrived)
		arrived = slices.DeleteFunc(arrived, h.join)
	}

	for _, v := range arrived {
		h.release(v, v.ownFailure())
	}
}

func (h *poolHost) join(v *pooledView) (hasJoined bool) {
	if v.failure != nil || v.entry.Context().Err() != nil || !h.pool.Accepts(v.view) {
		return false
	}

	v.viewReader, v.hasJoined = h.viewReader, true
	v.entry.SetActivity(materialize.Activity{})
	h.pool.Add(v.running)
	return true
}

// collectFailed releases the views that have left the pool, and shows why others have no cut.
func (h *poolHost) collectFailed() {
	for e, v := range h.views {
		switch {
		case !v.hasJoined:
		case v.running.Failure() != nil:
			h.release(v, v.running.Failure())
		default:
			e.SetActivity(materialize.Activity{Stall: v.running.Stall()})
		}
	}
}

// hasOtherWriter reports whether a view has to wait for the one that it replaces.
func (h *poolHost) hasOtherWriter(e *materialize.Entry) bool {
	for other := range h.views {
		if other.Result == e.Result && !other.Withholds && !e.Withholds {
			return true
		}
	}

	return false
}

// open starts to prepare a view. offsets is nil unless the view has the pool's last cut, and so need not catch up.
func (h *poolHost) open(e *materialize.Entry, offsets []materialize.Offset) {
	if !e.Acquire() {
		return
	}

	v := newPooledView(h, e)
	h.views[e] = v
	h.noteTopicsInUse()

	h.running.Go(func() {
		v.failure = v.prepare(offsets)
		v.hasArrived.Store(true)
		h.arrivals.Add(1)
		cadence.Wake(h.wake)
	})
}

// release closes a view whose goroutine has ended, and that is not in the pool.
func (h *poolHost) release(v *pooledView, failure error) {
	v.close()
	delete(h.views, v.entry)
	h.noteTopicsInUse()
	v.entry.Release(failure)
}

func (h *poolHost) shareMemory() {
	for _, v := range h.views {
		if v.hasJoined {
			v.Txn.LimitCaches(h.memory.share(len(h.views)))
		}
	}

	h.memory.views.Store(int64(len(h.views)))
	h.in.db.UseSpareCache(int64(max(len(h.views)-1, 0) * h.in.budget.database))
}

// close releases all views, and fails those that are to blame for the end of the run. It reports whether the others can go on.
func (h *poolHost) close(cause error) (isAboutTopic bool) {
	h.running.Wait()
	h.pool.Close()

	// These errors would come again, so their views have to pause.
	var blamed string
	if _, passes := errors.AsType[restartError](cause); !passes {
		if failed, ok := errors.AsType[*produce.WriteError](cause); ok {
			blamed = failed.Topic
		} else if failed, ok := errors.AsType[*materialize.TopicError](cause); ok {
			blamed = failed.Topic
		}
	}

	for _, v := range h.views {
		failure := v.ownFailure()
		if slices.Contains(v.topicNames(), blamed) {
			failure = cause
			h.s.poolFailures = append(h.s.poolFailures, v.last.WithFailure(cause))
		}
		h.release(v, failure)
	}

	return blamed != "" || errors.Is(cause, errTopicChanged)
}

// Now implements materialize.PoolHost.
func (h *poolHost) Now() time.Time { return time.Now() }

// Wait implements materialize.PoolHost.
func (h *poolHost) Wait(longest time.Duration, stall error) error {
	h.setStall(stall)
	h.sleep(longest)

	select {
	case <-h.chores.C:
		h.checkTopicsInUse()
		h.forgetUnusedTopics()
	default:
	}

	if !slices.Contains(h.s.member.Assignment().Active, h.slot.id) {
		return errMoved
	}
	return h.ctx.Err()
}

// HasChanges implements materialize.PoolHost.
func (h *poolHost) HasChanges() bool { return h.arrivals.Load() > 0 || h.roster.Version() != h.seen }

// Ends implements materialize.PoolHost.
func (h *poolHost) Ends(names []string) (map[materialize.Partition]int64, error) {
	return h.listOffsets(latest, h.known.Load(), names...)
}

// Starts implements materialize.PoolHost.
func (h *poolHost) Starts(names []string) (map[materialize.Partition]int64, error) {
	return h.listOffsets(earliest, h.known.Load(), names...)
}

// Commit implements materialize.PoolHost.
func (h *poolHost) Commit(hosts []materialize.Host, offsets []materialize.Offset) error {
	views := make([]*pooledView, len(hosts))
	for i, host := range hosts {
		views[i] = host.(*pooledView)
	}

	return h.writer.commit(h.viewReader, views, offsets)
}

// Snapshot implements materialize.PoolHost.
func (h *poolHost) Snapshot() materialize.Snapshot {
	return viewSnapshot{Snapshot: h.in.db.Snapshot(), specOf: h.in.specOfChangelog}
}

// learnTopics adds a view's topics to the session. Views that share a cursor must agree on their topic, so the
// run ends if one has changed.
func (h *poolHost) learnTopics(found *topics) error {
	h.writer.mu.Lock()
	defer h.writer.mu.Unlock()

	before := h.known.Load()
	now := &topics{sizes: maps.Clone(before.sizes), ids: maps.Clone(before.ids)}
	for name, id := range found.ids {
		if _, isKnown := before.ids[name]; isKnown && !before.agreesOn(name, found) {
			h.fail(fmt.Errorf("topic %s: %w", name, errTopicChanged))
			return h.ctx.Err()
		}
		now.ids[name], now.sizes[name] = id, found.sizes[name]
	}

	h.known.Store(now)
	h.s.topics = now // only the producer reads it from now on
	return nil
}

func (h *poolHost) noteTopicsInUse() {
	var names []string
	for _, v := range h.views {
		names = append(names, v.topicNames()...)
	}

	h.inUse.Store(&names)
}

// checkTopicsInUse ends the run, a little later, if a topic is not what it was.
func (h *poolHost) checkTopicsInUse() {
	known, names := h.known.Load(), *h.inUse.Load()
	if len(names) == 0 {
		return
	}

	h.running.Go(func() {
		ctx, cancel := context.WithTimeout(h.ctx, choreInterval)
		defer cancel()

		now, err := h.in.listTopics(ctx, names...)
		if errors.Is(err, incarnation.ErrChanged) {
			h.fail(err)
		}

		for _, name := range names {
			if _, isKnown := known.ids[name]; err == nil && isKnown && !known.agreesOn(name, now) {
				h.fail(fmt.Errorf("topic %s: %w", name, errTopicChanged))
			}
		}
	})
}

// forgetUnusedTopics deletes the offsets of the inputs of dropped views, a little later. Tools would show a growing lag for them.
func (h *poolHost) forgetUnusedTopics() {
	h.running.Go(func() {
		ctx, cancel := context.WithTimeout(h.ctx, choreInterval)
		defer cancel()

		// The offsets are read first, so that a new view's offsets are not taken for leftovers.
		committed, err := h.fetchOffsets(ctx)
		if err != nil {
			return
		}

		var unused kadm.TopicsSet
		for _, o := range committed {
			unused.Add(o.Topic, o.Number)
		}
		for _, m := range h.roster.AllMembers() {
			for _, topic := range append(slices.Clip(m.Inputs), m.Result, m.Changelog) {
				delete(unused, topic)
			}
		}

		if len(unused) > 0 {
			_, _ = kadm.NewClient(h.in.admin).DeleteOffsets(ctx, h.in.declared.ApplicationID, unused) // or the next time
		}
	})
}

// newReader returns a reader whose fetcher runs until ctx ends. maxWait is that of fetch.Options.
func (h *poolHost) newReader(ctx context.Context, maxWait time.Duration) (*viewReader, error) {
	in := h.s.in
	cl, err := in.connect("reader")
	if err != nil {
		return nil, err
	}

	o := in.inputOptions(h.writer.application)
	o.MaxWait = maxWait

	r := &viewReader{in: in, ctx: ctx, fetcher: fetch.New(cl, o), wake: make(chan struct{}, 1), checkTopics: h.checkTopicsInUse}
	h.running.Go(func() {
		defer cl.Close()
		r.fetcher.Run(ctx)
	})
	return r, nil
}

// agreesOn reports whether a topic is the same in another list.
func (t *topics) agreesOn(name string, other *topics) bool {
	return t.ids[name] == other.ids[name] && t.sizes[name] == other.sizes[name]
}

// recoverPanic is catchFailure that also turns any other panic into an error. It must be deferred.
func recoverPanic(err *error) {
	switch p := recover().(type) {
	case nil:
	case *state.Failure:
		*err = p
	default:
		*err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
	}
}
