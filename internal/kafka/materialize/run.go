package materialize

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/taskmeta"
)

const (
	// maxRounds limits the attempts at a cut that all partitions have had at one moment.
	maxRounds = 3
	// idleInterval is how often a run without input checks its result.
	idleInterval = 5 * time.Second
	// heartbeatInterval is how often it commits all the same, so that the next run knows how long none was reading.
	heartbeatInterval = 5 * time.Minute
	// The time between the checkpoints in a backlog doubles between these. Rare ones save writes, and early ones let a view
	// get on although its runs keep failing.
	firstCheckpointInterval   = 5 * time.Second
	longestCheckpointInterval = 40 * time.Second
)

// run is the time for which one host has a result.
type run struct {
	*ledger
	o       Options
	topics  []*inputTopic
	inputs  []*input
	result  *result
	state   *State
	program Program
	// cutBound belongs to the last cut of this run.
	cutBound Bound

	checkpointInterval time.Duration
	// These are zero until this run has done such a thing.
	lastCut, lastCheckpoint, lastCheck time.Time
}

// Run keeps a result up to date until something fails. The status gets an error that is not the host's.
func Run(h Host, o Options) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case hostFailure:
			err = p.err
		default:
			panic(p)
		}
	}()

	r := &run{ledger: &ledger{Host: h}, o: o, checkpointInterval: firstCheckpointInterval}
	r.describe = r.saveInputs
	r.result = newResult(r.ledger, o.Result, o.Respell)
	r.state = &State{ledger: r.ledger, result: r.result}
	defer r.close()

	err = r.start()
	for err == nil {
		began := r.Now()
		if err = r.advance(); err == nil {
			err = r.awaitNews(began)
		}
	}

	r.report(err)
	return err
}

func (r *run) start() error {
	exists, err := r.load()
	if err = cmp.Or(err, r.loadInputs()); err != nil {
		return err
	}
	r.offsets = r.saveInputs()

	if !exists {
		r.head = head{Version: version, Rules: r.o.Rules, CaughtUp: r.Now().UnixMilli()}
	}
	if r.Rules != r.o.Rules {
		return lost("the state was computed with other functions or time zones than this server has: "+
			"it was computed with %s, and this server has %s", r.Rules, r.o.Rules)
	}

	readers := []*reader{r.result.topic}
	for _, in := range r.inputs {
		readers = append(readers, &in.reader)
	}

	replaced := findReplaced(r, readers)
	for _, in := range replaced {
		if in != r.result.topic {
			return lost("partition %d of topic %s no longer has the records that were read from it", in.Number, in.Topic)
		}
	}

	rolledBack := r.rollBack()
	if r.IsRestored() {
		if err := r.checkSize(); err != nil {
			return err
		}
	}

	// Without a reason to commit, the status keeps the last run's failure until this one has got further.
	if !exists || rolledBack {
		r.checkpoint()
	}

	r.result.finish()
	if replaced != nil {
		r.result.reset()
	}
	r.Result.Markers = 0 // the topic may have lost just that, so it is read

	r.o.Lookups.use(r.Host)
	r.lastCheckpoint = r.Now()
	r.program, err = r.o.Open(r.state)
	return err
}

func (r *run) loadInputs() error {
	for _, name := range r.o.Inputs {
		t, err := loadTopic(r, name)
		if err != nil {
			return err
		}

		t.isTable = slices.Contains(r.o.Tables, name)
		r.topics = append(r.topics, t)
		r.inputs = append(r.inputs, t.partitions...)
	}

	return nil
}

// saveInputs stores the positions, and returns the offsets that go with them.
func (r *run) saveInputs() (offsets []Offset) {
	for _, in := range r.inputs {
		in.save(r)
		offsets = append(offsets, Offset{in.Partition, in.Next, []taskmeta.Entry{{Name: cutEntry, Value: in.current.Cut}}})
	}
	if offsets == nil {
		offsets = []Offset{{Partition: r.result.topic.Partition, Next: r.Result.Next + r.Result.Markers}}
	}

	offsets[0].Entries = append(offsets[0].Entries, r.Status.entry())
	return offsets
}

// report adds a failure to the status of the last checkpoint.
func (r *run) report(failure error) {
	if errors.Is(failure, context.Canceled) {
		return
	}

	last := ProgressOf(r.offsets)
	last.Failure = failure.Error()
	_, last.Lost = errors.AsType[*LostError](failure)

	first := Partition{Topic: r.o.Topics()[0]}
	entries := []taskmeta.Entry{{Name: cutEntry, Value: last.Cut[first]}, last.entry()}
	_ = r.Report([]Offset{{first, last.Read[first], entries}}) // the next run fails and reports again
}

func (r *run) close() {
	r.o.Lookups.use(nil)
	r.result.topic.close()
	for _, in := range r.inputs {
		in.close()
	}

	if r.program != nil {
		r.program.Close()
	}
}

// advance moves the result to a new cut.
func (r *run) advance() error {
	if r.Now().Sub(r.lastCheck).Abs() >= idleInterval {
		r.lastCheck = r.Now()
		r.result.checkStart()
	}

	isDue := r.o.Tick > 0 || r.Now().Sub(r.lastCut).Abs() >= heartbeatInterval || !r.Ready && r.Errors == 0 && !r.o.Withholds
	for round := 1; ; round++ {
		asked := r.Now()
		ends := r.stableEnds()
		r.bind(ends)
		r.Clock = max(r.Clock, r.Now().UnixMilli()) // another server's clock may have been ahead

		if round == 1 && r.result.reconcile(ends[r.result.topic.Partition]) {
			isDue = true
		}

		hadGap, err := r.read(ends)
		if err != nil {
			return err
		}
		r.CaughtUp = asked.UnixMilli()

		// What has replaced a compacted record may lie beyond these ends.
		if hadGap && round < maxRounds {
			continue
		}

		if reason := r.state.bound.unready(r.o.Inputs); reason != "" && r.Time == 0 {
			return r.Wait(stallCheck, errors.New(reason))
		}

		isDue = isDue || !r.state.bound.isSame(r.cutBound, r.o.Inputs)
		if isDue || slices.ContainsFunc(r.inputs, func(in *input) bool { return in.Next != in.current.Cut }) {
			return r.cut()
		}
		return nil
	}
}

// bind moves some ends to where a cut may be.
func (r *run) bind(ends map[Partition]int64) {
	if r.o.Bound == nil {
		return
	}

	var err error
	r.state.bound, err = r.o.Bound(ends)
	must(err)
}

// stableEnds asks until two answers agree, because brokers answer at different moments.
func (r *run) stableEnds() map[Partition]int64 {
	var before map[Partition]int64
	for round := 1; ; round++ {
		ends, err := r.Ends()
		must(err)

		if len(r.inputs) <= 1 || round == maxRounds || maps.Equal(ends, before) {
			return ends
		}
		before = ends
	}
}

func (r *run) checkpointIfDue() error {
	if !r.isUnfinished && r.Now().Sub(r.lastCheckpoint).Abs() < r.checkpointInterval {
		return nil
	}
	if err := r.program.Flush(); err != nil {
		return err
	}

	r.result.store()
	r.checkpoint()
	r.lastCheckpoint = r.Now()
	r.checkpointInterval = min(2*r.checkpointInterval, longestCheckpointInterval)
	return nil
}

func (r *run) cut() error {
	faults, err := r.program.Cut()
	if err != nil {
		return err
	}

	// The transaction of a large result may time out, and the next attempt should not have to compute that again.
	if r.isUnfinished {
		r.result.store()
		r.checkpoint()
	}

	r.Time, r.Faults = r.Clock, faults
	r.SourceTime, r.cutBound = r.state.bound.sourceTime(r.o.Inputs), r.state.bound
	if r.Errors == 0 && !r.o.Withholds {
		r.result.publish()
	} else {
		r.result.store()
	}

	for _, in := range r.inputs {
		in.current.Cut = in.Next
	}
	r.checkpoint()
	r.result.finish()

	r.lastCut = r.Now()
	return nil
}

// awaitNews returns when it is time for the cut after one that began at some time.
func (r *run) awaitNews(began time.Time) error {
	for {
		var stall error
		pause := cmp.Or(r.o.Tick, idleInterval)

		for _, in := range r.inputs {
			if err := in.fetch(r); err != nil {
				return err
			}

			stall = cmp.Or(stall, in.batch.Stall)
			if in.batch.Next > in.Next {
				pause = min(pause, r.o.Interval)
			}
		}

		left := pause - r.Now().Sub(began).Abs()
		must(r.Wait(max(left, 0), stall))
		if left <= 0 {
			r.lastCheckpoint = r.Now()
			return nil
		}
	}
}
