package materialize

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxRounds limits the attempts at a cut that all partitions have had at one moment.
	maxRounds = 3
	// idleInterval is how often a pool without input checks its results.
	idleInterval = 5 * time.Second
	// unreadyInterval is how often it asks whether a view may have its first cut.
	unreadyInterval = 250 * time.Millisecond
	// caughtUpTime is how long a view may take for its backlog, and still count as caught up. It is about how long the view
	// then delays its pool.
	caughtUpTime = 500 * time.Millisecond
)

// ErrBelowLeft is the Failure of a view that reads one which has left their pool. It can start again once that is back.
var ErrBelowLeft = errors.New("a view that it reads has left their pool")

// PoolHost is what the views of a pool share. Any error from it ends the run of them all.
type PoolHost interface {
	// Now and Wait work as in a Host.
	Now() time.Time
	Wait(longest time.Duration, stall error) error
	// HasChanges reports whether a view wants to join or leave.
	HasChanges() bool

	// Ends returns the last stable offset of each partition of some topics, and Starts the first offset.
	Ends(topics []string) (map[Partition]int64, error)
	Starts(topics []string) (map[Partition]int64, error)

	// Commit commits the records that some views have sent, the changes of their stores and some offsets, all or none.
	Commit(views []Host, offsets []Offset) error
	// Snapshot returns what the stores have committed.
	Snapshot() Snapshot
}

// Pool steps views to the same cuts. It reads each input once, passes the changes of a view to those that read it, and
// commits the results of all in one transaction. One goroutine may use it.
//
// Each view has its own Host, and commits its checkpoints by itself. Those hosts must allow that from several goroutines at once.
type Pool struct {
	host PoolHost
	// isApart says that the pool only lets one view catch up with another pool, which gives it its cuts.
	isApart bool

	// views has each view after those that it reads.
	views []*View
	// topics has the feeds of all inputs, and is nil after a view has come or gone.
	topics []*feedTopic
	feeds  map[Partition]*feed
	// published is the snapshot of the last cut, or nil.
	published *snapshot

	began, lastCheck time.Time
}

// role is what a pool knows about a view.
//
// Each cut begins with the views' steps, which set their outcomes, and ends with one commit. isDue and isFed are reasons for a
// step to cut. Either can be set while the outcome is still that of the previous cut. After the commit:
//
//	outcome             isDue   isFed
//	unchanged           false   false    either would have caused a cut; in a pool apart, they wait for the real pool
//	held                true    false    the cut is made up for later
//	heldAtCheckpoint    true    false
//	stored, published   false   false
type role struct {
	// below has the views of the pool that it reads. depth is the length of the longest chain of those.
	below []*View
	depth int

	// isDue says that it needs a cut even without new input: its topic has records to correct, or it has been held.
	isDue bool
	// isFed says that it has taken changes which a view below it has not committed yet. Until the pool's commit, it must not
	// write a checkpoint of its own, because those changes may never reach their topic.
	isFed bool

	outcome outcome
}

// outcome is what a view's last step has decided about its part in the pool's transaction.
type outcome int

const (
	// unchanged: it needs no cut, and is not part of the transaction.
	unchanged outcome = iota
	// held: it may not have the cut, because an input is not ready or a view below it has no result. It has read nothing
	// since its last checkpoint, and is not part of the transaction.
	held
	// heldAtCheckpoint is held for a view that has read something. The transaction has its state, with its previous cut.
	heldAtCheckpoint
	// stored: the transaction has its state with the new cut, but not its result, which has errors or is withheld.
	stored
	// published: the transaction has its state with the new cut, and the changes of its result.
	published
)

func (o outcome) isHeld() bool  { return o == held || o == heldAtCheckpoint }
func (o outcome) commits() bool { return o != unchanged && o != held }

// NewPool returns a pool without views. The caller must close it.
func NewPool(h PoolHost) *Pool { return &Pool{host: h, feeds: map[Partition]*feed{}} }

// CatchUp reads the backlog of a view that is in no pool, so that it can join one without delaying the others.
func (v *View) CatchUp() error {
	p := NewPool(apartHost{v})
	p.isApart = true
	defer p.Close()

	p.Add(v)
	for before := time.Duration(0); ; {
		if err := cmp.Or(p.Advance(), v.failure); err != nil {
			return err
		}

		// A view whose rounds no longer get shorter is as close as it can get.
		took := v.Now().Sub(p.began).Abs()
		if took < caughtUpTime || before > 0 && took >= before && took < idleInterval {
			return nil
		}
		before = took
	}
}

// Accepts reports whether the pool has all the views below one.
func (p *Pool) Accepts(o *Options) bool {
	return !slices.ContainsFunc(o.Below, func(topic string) bool { return p.writerOf(topic) == nil })
}

// Add lets a view take part from the next cut on. The pool must accept it, and have no other writer of its topic.
func (p *Pool) Add(v *View) {
	v.role = role{isDue: v.isDue}
	for _, topic := range v.o.Below {
		if writer := p.writerOf(topic); writer != nil {
			v.below = append(v.below, writer)
			v.depth = max(v.depth, writer.depth+1)
		}
	}

	p.views = append(p.views, v)
	slices.SortStableFunc(p.views, func(a, b *View) int { return a.depth - b.depth })
	p.topics = nil
}

// Remove takes a view out. The views above it leave too, with ErrBelowLeft.
func (p *Pool) Remove(v *View) {
	v.failure = cmp.Or(v.failure, ErrBelowLeft)
	p.dropFailed()
}

// Close stops reading. It does not close the views.
func (p *Pool) Close() {
	for _, f := range p.feeds {
		f.close()
	}

	p.published.retire(nil)
}

// Advance moves the views to a new cut. Those that fail leave the pool. The error is a host's.
func (p *Pool) Advance() (err error) {
	defer recoverHostFailure(&err)

	p.began = p.host.Now()
	if len(p.views) == 0 {
		return nil
	}
	p.checkStarts()

	for round := 1; len(p.views) > 0; round++ {
		asked := p.host.Now()
		ends := p.chooseEnds(round)

		hadGap := p.read(ends)
		for _, v := range p.views {
			v.CaughtUp = asked.UnixMilli()
		}

		// What has replaced a compacted record may lie beyond these ends.
		if !hadGap || round == maxRounds {
			break
		}
	}

	p.cut()
	return nil
}

// Await returns when it is time for the next cut, or a view wants to join or leave, or has failed.
func (p *Pool) Await() (err error) {
	defer recoverHostFailure(&err)

	for count := len(p.views); ; {
		pause, stall := p.nextPause()
		left := pause - p.host.Now().Sub(p.began).Abs()
		if len(p.views) < count || p.host.HasChanges() {
			left = 0
		}

		must(p.host.Wait(max(left, 0), stall))
		if left > 0 {
			continue
		}

		for _, v := range p.views {
			v.lastCheckpoint = p.host.Now()
		}
		return nil
	}
}

// nextPause returns how long after the last cut the next one is due, as far as is known.
func (p *Pool) nextPause() (pause time.Duration, stall error) {
	hasNews, stall := p.fetchAhead()

	pause = idleInterval
	if len(p.views) == 1 {
		pause = cmp.Or(p.views[0].o.Tick, pause)
	}

	for _, v := range p.views {
		pause = min(pause, cmp.Or(v.o.Tick, pause))
		if hasNews {
			pause = min(pause, v.o.Interval)
		}

		if v.Stall() != "" {
			pause = min(pause, unreadyInterval)
		}
	}

	return pause, stall
}

// writerOf returns the view that publishes a topic, or nil.
func (p *Pool) writerOf(topic string) *View {
	for _, v := range p.views {
		if v.o.Result == topic && !v.o.Withholds {
			return v
		}
	}

	return nil
}

func (p *Pool) results() (topics []string) {
	for _, v := range p.views {
		topics = append(topics, v.o.Result)
	}

	slices.Sort(topics)
	return slices.Compact(topics)
}

// checkStarts notices now and then that the beginning of a result was deleted.
func (p *Pool) checkStarts() {
	hasNewView := p.topics == nil
	if !hasNewView && p.began.Sub(p.lastCheck).Abs() < idleInterval {
		return
	}
	p.lastCheck = p.began

	starts, err := p.host.Starts(p.results())
	must(err)

	for _, v := range p.views {
		v.result.checkStart(starts[v.result.topic.Partition])
	}
}

// chooseEnds returns the offsets of the next cut, and gives the views its time and its bound.
func (p *Pool) chooseEnds(round int) map[Partition]int64 {
	p.connect()
	ends := p.stableEnds()

	var bound Bound
	if i := slices.IndexFunc(p.views, func(v *View) bool { return v.o.Bound != nil }); i >= 0 {
		var err error
		bound, err = p.views[i].o.Bound(ends)
		must(err)
	}

	clock := p.host.Now().UnixMilli()
	for _, v := range p.views {
		clock = max(clock, v.Clock) // another server's clock may have been ahead
	}

	for _, v := range p.views {
		v.Clock, v.state.bound = clock, bound
		if round == 1 && v.result.reconcile(ends[v.result.topic.Partition]) {
			v.isDue = true
		}
	}

	for partition, f := range p.feeds {
		ends[partition] = f.endFor(ends[partition])
	}
	return ends
}

// stableEnds asks until two answers agree, because brokers answer at different moments.
func (p *Pool) stableEnds() map[Partition]int64 {
	var inputs []string
	partitions := 0
	for _, t := range p.topics {
		if t.feeds[0].writer == nil || len(t.feeds) > 1 {
			inputs = append(inputs, t.name)
			partitions += len(t.feeds)
		}
	}

	all := slices.Concat(inputs, p.results())
	slices.Sort(all)
	ends, err := p.host.Ends(slices.Compact(all))
	must(err)

	for round := 2; partitions > 1 && round <= maxRounds; round++ {
		again, err := p.host.Ends(inputs)
		must(err)

		agree := true
		for partition, end := range again {
			agree = agree && ends[partition] == end
		}
		maps.Copy(ends, again)

		if agree {
			break
		}
	}

	return ends
}

// each calls f for each given view that has not failed, on several threads. An error becomes the view's failure.
func (p *Pool) each(views []*View, f func(*View) error) {
	threads := min(len(views), runtime.GOMAXPROCS(0))
	if threads <= 1 {
		for _, v := range views {
			p.try(v, f)
		}
		return
	}

	var next atomic.Int64
	var workers sync.WaitGroup
	failures := make([]error, threads)
	work := func(thread int) {
		defer recoverHostFailure(&failures[thread])

		for i := next.Add(1) - 1; int(i) < len(views); i = next.Add(1) - 1 {
			p.try(views[i], f)
		}
	}

	for thread := 1; thread < threads; thread++ {
		workers.Go(func() { work(thread) })
	}
	work(0)
	workers.Wait()

	must(cmp.Or(failures...))
}

// try keeps a bug in one view from ending the others.
func (p *Pool) try(v *View, f func(*View) error) {
	if v.failure != nil {
		return
	}

	if !p.isApart {
		defer func() {
			switch cause := recover().(type) {
			case nil:
			case hostFailure:
				panic(cause)
			default:
				v.failure = fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
			}
		}()
	}

	v.failure = f(v)
}

// dropFailed removes the views that have failed, and those above them. It must not be called within a transaction, because
// it reports the failures.
func (p *Pool) dropFailed() {
	hasFailed := func(v *View) bool { return v.failure != nil }
	if !slices.ContainsFunc(p.views, hasFailed) {
		return
	}

	for _, v := range p.views {
		if v.failure == nil && slices.ContainsFunc(v.below, hasFailed) {
			v.failure = ErrBelowLeft
		}
		if v.failure != nil {
			v.o.Index.set(nil)
			v.report(v.failure)
		}
	}

	p.views = slices.DeleteFunc(slices.Clone(p.views), hasFailed)
	p.topics = nil
	p.connect()
}
