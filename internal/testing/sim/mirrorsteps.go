package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/foundation/backoff"
)

// step is something that an operator does to a topic. Before and after it, the topic is copied, and its writer and reader run.
type step func(*application)

func allSteps() []step {
	return []step{
		(*application).compare, (*application).compare, (*application).moveGroupFirst, (*application).moveGroupFirst,
		(*application).promote, (*application).promote, (*application).promote, (*application).hesitate,
		(*application).failOver, (*application).failOver, (*application).resync,
	}
}

// groupsAge is how much older than a status the groups in it can be.
const groupsAge = 11 * time.Second

var errStopped = errors.New("the topic has stopped")

// operate takes random steps until the faults end. Then the copy has to catch up, and the topic is promoted for good.
func (a *application) operate() {
	defer a.reader.stop()
	defer a.writer.stop()

	a.withTurn(func(*application) {
		a.startWriter()
		a.startReader()
		a.await("the first status", func(t mirrors.TopicDescription, _ *mirrors.Description) bool {
			return len(t.Partitions) > 0
		})
	})

	for pause := time.Second; backoff.Sleep(a.m.faults, pause); {
		a.withTurn(func(*application) {
			if t, _, err := a.describe(); err == nil && t.State == mirrors.StateStopped {
				a.mend()
			} else {
				a.steps[a.dice.IntN(len(a.steps))](a)
			}
			pause = time.Duration(a.dice.IntN(10_000)) * time.Millisecond
		})
	}

	a.withTurn((*application).finish)
}

func (a *application) withTurn(s step) {
	a.turn <- struct{}{}
	defer func() { <-a.turn }()
	s(a)
}

func (a *application) finish() {
	a.writer.stop()
	for a.m.late.Err() == nil && !a.converge() {
		a.mend()
		a.writer.stop()
	}

	a.moveGroupFirst()
	for a.m.late.Err() == nil && !a.cutOver(nil) {
	}
	a.writeSome(2)
	a.checkAcked()
	a.waiting.Store(nil)
}

// converge waits until the copy has everything. It reports false if the topic stops instead.
func (a *application) converge() (complete bool) {
	a.retry("the copy to catch up", func() error {
		if t, _, err := a.describe(); err == nil && t.State == mirrors.StateStopped {
			return nil
		}

		err := a.difference(whole)
		complete = err == nil
		return err
	})
	return complete
}

// copy returns the cluster that is not written to.
func (a *application) copy() *run { return a.m.other(a.original) }

func (m *mirrorRun) other(side *run) *run {
	if side == m.old {
		return m.home
	}
	return m.old
}

// rewritten reports whether the copy has other offsets, and only committed records.
func (a *application) rewritten() bool { return a.m.likeKafka && a.copy() == a.m.old }

// retry calls try until it succeeds, or the run ends.
func (a *application) retry(what string, try func() error) {
	a.waiting.Store(&what)
	for err := try(); err != nil && backoff.Sleep(a.m.late, time.Second); err = try() {
		a.waiting.Store(new(fmt.Sprintf("%s: %v", what, err)))
	}
}

func (a *application) describe() (mirrors.TopicDescription, *mirrors.Description, error) {
	ctx, cancel := context.WithTimeout(a.m.late, 10*time.Second)
	defer cancel()

	d, err := a.m.store.Describe(ctx, mirrorName)
	if err != nil {
		return mirrors.TopicDescription{}, nil, err
	}

	i := slices.IndexFunc(d.Topics, func(t mirrors.TopicDescription) bool { return t.Name == a.topic })
	if i < 0 {
		return mirrors.TopicDescription{}, nil, errors.New("the mirror does not have the topic")
	}
	return d.Topics[i], d, nil
}

func (a *application) await(what string, holds func(mirrors.TopicDescription, *mirrors.Description) bool) {
	a.retry(what, func() error {
		t, d, err := a.describe()
		if err == nil && !holds(t, d) {
			err = fmt.Errorf("it is %s: %s", t.State, t.Reason)
		}
		return err
	})
}

func (a *application) begin(s mirrors.Step) {
	a.m.say("%s: %s", a.topic, s.Verb)
	a.retry("the command "+s.Verb, func() error {
		_, err := a.m.store.Begin(a.m.late, mirrorName, s, []string{a.topic})
		return err
	})
}

// outcome waits for a step as its command does. It returns nil, errStopped, or why the step was refused.
func (a *application) outcome(s mirrors.Step) (outcome error) {
	a.retry("the end of "+s.Verb, func() error {
		_, outcome = a.m.store.Await(a.m.late, mirrorName, s, []string{a.topic}, nil)
		switch f, _ := errors.AsType[*failure.Error](outcome); {
		case f == nil || f.Code != failure.CodeUnhealthy:
			return outcome
		case strings.HasPrefix(f.Why, "it is "+mirrors.StateStopped) && s.Verb == mirrors.Promote.Verb:
			outcome = errStopped
		case strings.HasPrefix(f.Why, "it is "): // the mirror is paused
			return outcome
		}
		return nil
	})

	a.m.say("%s: the end of %s: %v", a.topic, s.Verb, outcome)
	if outcome == nil {
		a.m.count(s.Verb)
	}
	return outcome
}

func (a *application) take(s mirrors.Step) error {
	a.begin(s)
	return a.outcome(s)
}

func (a *application) compare() { a.check(func() error { return a.difference(prefix) }) }

// mend checks that a topic had a reason to stop, and copies it again.
func (a *application) mend() {
	a.checkStop()
	a.m.count("stop")
	a.resync()
}

// trim deletes the original's oldest records. Only in a hasty run may the copy lack them.
func (a *application) trim() {
	if a.rewritten() && !a.m.hasty {
		return
	}

	side, partition := a.copy(), a.dice.Int32N(a.partitions)
	if a.m.hasty {
		side = a.original
	}
	v, err := a.read(side, partition, 0, uncommittedLevel)
	if err != nil {
		return
	}

	offset := max(v.high-a.dice.Int64N(5), 0)
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: a.topic, Partition: partition, At: offset})
	a.retry("the deletion of records", func() error {
		results, err := kadm.NewClient(a.clients[a.original]).DeleteRecords(a.m.late, offsets)
		return errors.Join(err, results.Error())
	})
	a.m.say("%s: trimmed to offset %d", keyOf(a.topic, partition), offset)
}

// moveGroupFirst moves the group to the copy once the mirror says that it can move.
func (a *application) moveGroupFirst() {
	if a.groupIn != a.original {
		return
	}

	a.reader.stop()
	defer a.startReader()
	stopped := time.Now()
	if len(a.processed) == 0 {
		return
	}

	var state string
	a.await("the group to be ready", func(t mirrors.TopicDescription, d *mirrors.Description) bool {
		i := slices.IndexFunc(d.Groups, func(g mirrors.GroupDescription) bool { return g.Name == a.group() })
		switch {
		case t.State == mirrors.StateStopped:
			return true
		case i < 0: // its offsets may have gone with a topic that was copied again
			offsets, err := a.offsets(a.groupIn)
			return err == nil && len(offsets) == 0
		case d.Checked.After(stopped.Add(groupsAge)):
			state = d.Groups[i].State
		}
		return state == mirrors.GroupReady || state == mirrors.GroupMoved
	})

	if state == mirrors.GroupReady || state == mirrors.GroupMoved {
		a.m.say("%s: the group is %s", a.topic, state)
		a.moveGroup(a.copy(), exactly)
		a.m.count("ready group")
	}
}

// moveGroup checks the offsets that the stopped group has in a cluster, and lets it continue there.
func (a *application) moveGroup(to *run, promise promise) {
	if a.groupIn == nil {
		return
	}
	if a.groupIn == to {
		promise = atLeastOnce
	}

	a.check(a.checkGroup(to, promise))
	a.groupIn = to
	a.m.say("%s: the group runs in the cluster of %s", a.topic, to.c.Machines[0].Name)
}

func (a *application) promote() {
	if a.cutOver(nil) {
		a.turnAround(true)
	}
}

// hesitate tries to cancel a promotion.
func (a *application) hesitate() {
	if a.cutOver(a.cancel) {
		a.turnAround(true)
	}
}

// cancel reports whether it was in time.
func (a *application) cancel() (cancelled bool) {
	time.Sleep(time.Duration(a.dice.IntN(9000)) * time.Millisecond)
	a.retry("the cancellation", func() error {
		_, err := a.m.store.Begin(a.m.late, mirrorName, mirrors.CancelPromotion, []string{a.topic})
		cancelled = err == nil
		if t, _, _ := a.describe(); t.State == mirrors.StatePromoted {
			return nil
		}
		return err
	})

	a.m.say("%s: cancelled: %t", a.topic, cancelled)
	return cancelled
}

// cutOver promotes the copy and moves the application there. It reports false if that has not happened. cancel may be nil.
func (a *application) cutOver(cancel func() bool) bool {
	a.writer.stop()
	if a.groupIn == a.original {
		a.reader.stop()
	}
	producer := a.writeAsStranger(0)

	a.begin(mirrors.Promote)
	if cancel != nil && cancel() {
		a.m.count("cancel")
		a.startWriter()
		a.startReader()
		return false
	}
	if a.outcome(mirrors.Promote) != nil {
		a.mend()
		return false
	}

	a.reader.stop()
	a.check(func() error { return a.difference(whole) })
	a.moveGroup(a.copy(), exactly)
	a.switchSides()
	a.writeAsStranger(producer)
	return true
}

// failOver makes the copy writable while the original's writer still runs.
func (a *application) failOver() {
	if a.take(mirrors.Failover) != nil {
		return
	}

	a.writer.stop()
	a.reader.stop()
	a.check(func() error { return a.difference(failedOver) })
	a.moveGroup(a.copy(), atLeastOnce)
	a.switchSides()
	a.turnAround(false)
}

func (a *application) switchSides() {
	a.original = a.copy()
	a.adoptHistory()
}

// turnAround makes the old original the copy. clean says that it has nothing that the new one lacks.
func (a *application) turnAround(clean bool) {
	a.startWriter()
	a.startReader()
	time.Sleep(time.Duration(a.dice.IntN(5000)) * time.Millisecond)
	a.checkAcked()

	refusal := a.take(mirrors.Reverse)
	if refusal == nil {
		a.inherited = true
		return
	}

	// Offsets that were shifted on the way back cannot be kept on the next way there.
	if clean && !(a.m.likeKafka && a.original == a.m.old) && a.m.late.Err() == nil {
		a.m.problem("false-refusal: %s was promoted, and nobody has written to the old topic: %v", a.topic, refusal)
	}
	a.resync()
}

// resync copies the topic again.
func (a *application) resync() {
	a.reader.stop()
	if a.rewritten() { // the mirror deletes nothing there
		a.retry("the deletion of the copy", func() error {
			_, err := kadm.NewClient(a.clients[a.m.old]).DeleteTopic(a.m.late, a.topic)
			if errors.Is(err, kerr.UnknownTopicOrPartition) {
				return nil
			}
			return err
		})
	}

	a.retry("a resync that is not refused", func() error { return a.take(mirrors.Resync) })
	a.inherited, a.elections = false, nil
	a.clients[a.copy()].PurgeTopicsFromClient(a.topic)

	a.checkAcked()
	a.startWriter()
	a.startReader()
}
