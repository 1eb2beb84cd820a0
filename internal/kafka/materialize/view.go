package materialize

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// HeartbeatInterval is how often a view without input commits all the same, so that the next run knows how long none was
	// reading.
	HeartbeatInterval = 5 * time.Minute
	// The time between the checkpoints in a backlog doubles between these. Rare ones save writes, and early ones let a view
	// get on although its runs keep failing.
	firstCheckpointInterval   = 5 * time.Second
	longestCheckpointInterval = 40 * time.Second
	// notableSourceLag is how far a cut may be behind its source before a later SourceTime alone is worth a commit.
	notableSourceLag = 10 * time.Second
)

// View is a result while one host has it. One goroutine at a time may use it.
type View struct {
	*committer
	o       Options
	topics  []*inputTopic
	inputs  []*input
	result  *result
	state   *State
	program Program
	// failure is why the view cannot go on, or nil.
	failure error

	checkpointInterval time.Duration
	// These are zero until this run has done such a thing.
	lastCut, lastCheckpoint, lastStateNote time.Time
	// notedWritten is the Status.Written at lastStateNote.
	notedWritten int64
	// cutBound belongs to the last cut of this run.
	cutBound Bound

	role
}

// Start checks the state of a view, and takes it back to its last checkpoint. The caller must close the view.
func Start(h Host, o Options) (_ *View, err error) {
	v := &View{committer: &committer{Host: h}, o: o, checkpointInterval: firstCheckpointInterval}
	v.describe = v.saveInputs
	v.result = newResult(v.committer, o.Result, o.Respell)
	v.state = &State{committer: v.committer, result: v.result, peers: 1}

	defer func() {
		if err != nil {
			v.Close()
		}
	}()
	defer recoverHostFailure(&err)

	if err := v.start(); err != nil {
		v.report(err)
		return nil, err
	}
	return v, nil
}

// Failure returns why the view has left its pool by itself, or nil. Such a view can only be closed.
func (v *View) Failure() error { return v.failure }

// Stall says why the view reads its inputs without getting a cut, or is empty.
func (v *View) Stall() string {
	if v.Time != 0 {
		return ""
	}

	return v.state.bound.unready(v.o.Inputs)
}

// Backlog returns how many offsets the view has yet to read at most.
func (v *View) Backlog() (offsets int64, err error) {
	ends, err := v.Ends()
	for _, in := range v.inputs {
		offsets += max(ends[in.Partition]-in.current.Next, 0)
	}

	return offsets, err
}

// Close frees the view, which must not be in a pool. The host has to drop what is not committed.
func (v *View) Close() {
	v.result.topic.close()
	if v.program != nil {
		v.program.Close()
	}
}

func (v *View) start() error {
	exists, err := v.load()
	if err = cmp.Or(err, v.loadInputs()); err != nil {
		return err
	}
	v.offsets = v.saveInputs()
	v.lastStateNote = time.Time{} // those offsets may never be committed

	if !exists {
		v.head = head{Version: version, Rules: v.o.Rules, CaughtUp: v.Now().UnixMilli()}
	}
	if v.Rules != v.o.Rules {
		return lost("the state was computed with other functions or time zones than this server has: "+
			"it was computed with %s, and this server has %s", v.Rules, v.o.Rules)
	}

	readers := []*reader{v.result.topic}
	for _, in := range v.inputs {
		readers = append(readers, &reader{Partition: in.Partition, position: &in.current.position})
	}

	replaced := findReplaced(v, readers)
	for _, in := range replaced {
		if in != v.result.topic {
			return lost("partition %d of topic %s no longer has the records that were read from it", in.Number, in.Topic)
		}
	}

	rolledBack := v.rollBack()
	if v.IsRestored() {
		if err := v.checkSize(); err != nil {
			return err
		}
	}

	// Without a reason to commit, the status keeps the last run's failure until this one has got further.
	if !exists || rolledBack {
		v.checkpoint()
	}

	v.result.finish()
	if replaced != nil {
		v.result.reset()
	}
	v.Result.Markers = 0 // the topic may have lost just that, so it is read

	// A cursor that is added waits for the fetch under way, so this would take long for all views of a pool in turn.
	ends, err := v.Ends()
	must(err)
	v.isDue = v.result.reconcile(ends[v.result.topic.Partition])

	v.lastCheckpoint = v.Now()
	program, err := v.o.Open(v.state)
	if err == nil {
		v.program = program
	}
	return err
}

func (v *View) loadInputs() error {
	for _, name := range v.o.Inputs {
		t, err := loadTopic(v, name)
		if err != nil {
			return err
		}

		t.isTable = slices.Contains(v.o.Tables, name)
		v.topics = append(v.topics, t)
		v.inputs = append(v.inputs, t.partitions...)
	}

	return nil
}

// saveInputs stores the positions, and returns the offsets that go with them.
func (v *View) saveInputs() []Offset {
	for _, in := range v.inputs {
		in.save(v)
	}

	status := v.Status
	status.Server = v.o.Server
	status.Ready = v.Ready && !v.Hidden
	if v.o.OwnGroup {
		return v.ownGroupOffsets(status)
	}
	return v.pooledOffsets(status)
}

// report adds a failure to the status of the last checkpoint.
func (v *View) report(failure error) {
	if errors.Is(failure, context.Canceled) || errors.Is(failure, ErrBelowLeft) {
		return
	}

	last := Offset{Partition: v.o.Member().StatusPartition()}
	if len(v.offsets) > 0 {
		last = v.offsets[0]
	}

	_ = v.Report([]Offset{last.WithFailure(failure)}) // the next run fails and reports again
}

// add passes records to the program. shared is nil unless other views get the same ones.
func (v *View) add(records []*kgo.Record, shared *batch) error {
	v.state.batch = shared
	defer func() { v.state.batch = nil }()

	return v.program.Add(records)
}

func (v *View) checkpointIfDue() error {
	if !v.isUnfinished && v.Now().Sub(v.lastCheckpoint).Abs() < v.checkpointInterval {
		return nil
	}
	if err := v.program.Flush(); err != nil {
		return err
	}

	v.result.store()
	v.checkpoint()
	v.lastCheckpoint = v.Now()
	v.checkpointInterval = min(2*v.checkpointInterval, longestCheckpointInterval)
	return nil
}

// needsCut reports whether a cut would change the result or what the status says.
func (v *View) needsCut() bool {
	wasBehindSource := v.SourceTime != 0 && v.Time-v.SourceTime > notableSourceLag.Milliseconds()

	switch {
	case v.isDue, v.isFed, v.o.Tick > 0, v.Hidden:
	case v.Now().Sub(v.lastCut).Abs() >= HeartbeatInterval:
	case !v.Ready && v.Errors == 0 && !v.o.Withholds:
	case !v.state.bound.isSame(v.cutBound, v.o.Inputs):
	case wasBehindSource && v.sourceTime() > v.SourceTime:
	default:
		return slices.ContainsFunc(v.inputs, func(in *input) bool { return in.reached() != in.current.Cut })
	}

	return true
}

// sourceTime returns the Status.SourceTime for the next cut.
func (v *View) sourceTime() int64 { return v.state.bound.sourceTime(v.o.Inputs) }

// hasUnsavedInput reports whether the view has read something since its last checkpoint.
func (v *View) hasUnsavedInput() bool {
	return v.isFed || slices.ContainsFunc(v.inputs, func(in *input) bool { return in.current != in.stored })
}

// apartHost is the PoolHost of a view that catches up. Queries do not read it yet, so it needs no snapshot.
type apartHost struct{ view *View }

func (h apartHost) Now() time.Time                                { return h.view.Now() }
func (h apartHost) Wait(longest time.Duration, stall error) error { return h.view.Wait(longest, stall) }
func (h apartHost) HasChanges() bool                              { return false }
func (h apartHost) Ends([]string) (map[Partition]int64, error)    { return h.view.Ends() }
func (h apartHost) Commit(_ []Host, offsets []Offset) error       { return h.view.Commit(offsets) }
func (h apartHost) Snapshot() Snapshot                            { return nil }

func (h apartHost) Starts([]string) (map[Partition]int64, error) {
	result := h.view.result.topic.Partition
	start, err := h.view.LogStart(result)
	return map[Partition]int64{result: start}, err
}
