package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/foundation/backoff"
)

// A standby's run is a mirrored run in which one exactly-once job moves between the clusters with all of its topics. This file
// has the operator, standbyload.go the job, and standbycheck.go the oracle.

// standbyRun is a primary and its standby, which change their roles.
type standbyRun struct {
	*mirrorRun
	// failover is the step that the operator takes after a disaster.
	failover mirrors.Step

	numbers atomic.Int64
	waiting atomic.Pointer[string] // what the operator waits for

	// The rest belongs to the operator, who changes primary only while no load runs.
	dice    *rand.Rand
	primary *run
	stores  map[*run]*mirrors.Store
	clients map[*run]*kgo.Client
	load    routine
	changer routine
	// dropped are the topics that were deleted, because they were too new to take part in a failover.
	dropped []string
	// created are the topics that the primary was asked to create. They belong to the changer while that runs.
	created []string

	factsMu sync.Mutex // guards what follows
	// inputs and results have when the primary has acknowledged each number in the input, and the commit of its results.
	inputs, results map[int64]time.Time
	// trims has the numbers that were deleted from journalTopic on purpose.
	trims map[int64]bool
}

func newStandbyRun(seed uint64) *standbyRun {
	m := newPair(seed)
	m.standby = true
	for _, side := range []*run{m.old, m.home} {
		side.faults = append(side.faults, m.slowLink, m.slowLink)
		side.load.topic, side.load.partitions = resultTopic, workers
	}

	return &standbyRun{
		mirrorRun: m,
		failover:  mirrors.Failover,
		dice:      rand.New(rand.NewPCG(seed, 400)),
		primary:   m.old,
		inputs:    map[int64]time.Time{},
		results:   map[int64]time.Time{},
		trims:     map[int64]bool{},
	}
}

// slowLink delays all that the instances exchange with a cluster.
func (m *mirrorRun) slowLink(r *run) (string, func()) {
	delay := r.upTo(200 * time.Millisecond)
	for i := range m.instances {
		for _, machine := range r.c.Machines {
			r.c.Net.Slow(instanceHost(i), machine.Name, delay)
			r.c.Net.Slow(machine.Name, instanceHost(i), delay)
		}
	}
	return fmt.Sprintf("slow links of the instances: %s", delay), nothing
}

// run returns what went wrong.
func (s *standbyRun) run(length time.Duration) []string {
	return s.withClusters(func() {
		s.clients = map[*run]*kgo.Client{s.old: s.old.load.client("oracle"), s.home: s.home.load.client("oracle")}
		s.old.recover()
		s.home.recover()

		ctx, cancel := context.WithTimeout(s.late, patience)
		defer cancel()
		counterpart, closeStore, err := s.openStore(ctx, s.old)
		if err != nil {
			s.problem("no store: %v", err)
			return
		}
		defer closeStore()

		if err := s.createTopics(); err != nil {
			s.problem("no topics: %v", err)
			return
		}

		s.operate(length, s.reportStuck, func() {
			s.stores = map[*run]*mirrors.Store{s.old: counterpart, s.home: s.store}
			s.changeRoles()
		})
	})
}

// changeRoles moves the job to the standby and reverses the mirror, until the faults end. Then the job has to finish.
func (s *standbyRun) changeRoles() {
	defer s.load.stop()
	defer s.changer.stop()

	s.startLoad(true)
	for first := true; s.late.Err() == nil && (first || s.faults.Err() == nil); first = false {
		s.changer.start(s.late, s.changeTopics(s.primary, s.newDice()))
		s.awaitCut()
		time.Sleep(s.upTo(25 * time.Second))

		if s.dice.IntN(6) == 0 && !s.steady {
			s.promote()
		} else {
			s.failOver()
		}
	}

	s.startLoad(false)
	s.retry("the job to finish", func() error { return s.withState(s.primary, (*jobState).finished) })
	s.load.stop()
	s.check(func() error { return s.checkJob(time.Now(), false) })
	s.check(s.checkCopy)
}

func (s *standbyRun) upTo(most time.Duration) time.Duration {
	return time.Duration(s.dice.Int64N(most.Milliseconds())) * time.Millisecond
}

func (s *standbyRun) newDice() *rand.Rand { return rand.New(rand.NewPCG(s.dice.Uint64(), 0)) }

// retry calls try until it succeeds, or the run ends.
func (s *standbyRun) retry(what string, try func() error) {
	s.waiting.Store(&what)
	for err := try(); err != nil && backoff.Sleep(s.late, time.Second); err = try() {
		s.waiting.Store(new(fmt.Sprintf("%s: %v", what, err)))
	}
}

func (s *standbyRun) reportStuck() {
	d, err := s.describe(s.home)
	s.problem("stuck: %s after the last fault, the operator waits for %s; the mirror is %+v (%v)",
		3*patience, *s.waiting.Load(), d, err)
}

func (s *standbyRun) describe(side *run) (*mirrors.Description, error) {
	ctx, cancel := context.WithTimeout(s.late, 10*time.Second)
	defer cancel()

	return s.stores[side].Describe(ctx, mirrorName)
}

// verdict returns the time before which a cluster says that a failover loses nothing. It fails if that would be a plain one.
func (s *standbyRun) verdict(side *run) (safe time.Time, err error) {
	asked := time.Now()
	d, err := s.describe(side)
	switch {
	case err != nil:
		return safe, err
	case d.Failover == nil || d.Failover.CutSeconds == nil:
		return safe, fmt.Errorf("the verdict is %+v", d.Failover)
	}
	return asked.Add(-time.Duration(d.Failover.Loses.Seconds) * time.Second), nil
}

// awaitCut waits until the standby says that it can take over.
func (s *standbyRun) awaitCut() {
	s.retry("a cut", func() error {
		_, err := s.verdict(s.other(s.primary))
		return err
	})
}

// failOver lets a disaster happen while the job runs, moves that to the standby, and brings the old primary back as its standby.
func (s *standbyRun) failOver() {
	lost, standby := s.primary, s.other(s.primary)

	// After a reversal, the home can give the command too, unless it is lost.
	commander, restore := standby, nothing
	switch s.dice.IntN(4) {
	case 0:
		commander = s.home
	case 1: // the primary's own clients notice nothing
	default:
		restore = s.loseSite(lost)
		time.Sleep(s.upTo(5 * time.Second))
	}

	var safe time.Time
	s.retry("a verdict", func() (err error) {
		safe, err = s.verdict(commander)
		return err
	})

	var had holdings
	var reading sync.WaitGroup
	reading.Go(func() { had, _ = s.holdingsOf(standby) }) // a disaster does not wait for all partitions to have leaders
	_ = s.take(commander, s.failover)                     // nothing refuses a failover
	reading.Wait()

	s.changer.stop()
	s.load.stop()
	s.primary = standby
	s.check(func() error { return s.checkJob(safe, true) })
	s.check(func() error { return s.checkKept(standby, had) })

	listed := s.mirroredTopics(commander)
	s.dropUnlisted(standby, listed)
	s.startLoad(true)
	time.Sleep(s.upTo(10 * time.Second))

	restore()
	s.reverse(s.dropUnlisted(lost, listed))
}

// loseSite ends all nodes of a cluster, until restore is called.
func (s *standbyRun) loseSite(side *run) (restore func()) {
	s.turns[side] <- struct{}{}
	if side.careful {
		side.recover()
	}

	s.say("the cluster of %s is lost", side.c.Machines[0].Name)
	s.count("lost site")
	machines := side.c.Running()
	for _, machine := range machines {
		if side.durable {
			machine.PowerOff()
		} else { // it would rightly lose acknowledged records
			machine.Stop()
		}
	}

	return func() {
		s.say("the cluster of %s returns", side.c.Machines[0].Name)
		for _, machine := range machines {
			machine.revive()
		}
		side.degraded = true
		<-s.turns[side]
	}
}

// promote is the planned move, which loses nothing.
func (s *standbyRun) promote() {
	s.changer.stop()
	s.load.stop()
	s.finishCreations()
	s.retry("all topics to have copies", s.checkPartitions)

	if err := s.take(s.home, mirrors.Promote); err != nil {
		s.problem("false-refusal: %v", err)
	}

	s.primary = s.other(s.primary)
	s.check(func() error { return s.checkJob(time.Now(), true) })
	s.startLoad(true)
	s.reverse(nil)
}

// finishCreations repeats the changer's requests for topics. One that got no answer could otherwise take effect during a
// promotion, which requires that nobody changes the primary any more.
func (s *standbyRun) finishCreations() {
	for _, name := range s.created {
		s.retry("the creation of "+name, func() error {
			_, err := kadm.NewClient(s.clients[s.primary]).CreateTopic(s.late, 1, 3, nil, name)
			if errors.Is(err, kerr.TopicAlreadyExists) {
				return nil
			}
			return err
		})
	}
}

// reverse makes the old primary the standby. It copies the topics again that cannot go back. deleted are the topics
// that the operator has just deleted there.
func (s *standbyRun) reverse(deleted []string) {
	old := s.other(s.primary)
	s.retry("the home to know of the failover", func() error {
		d, err := s.describe(s.home)
		if err != nil {
			return err
		}

		// The mirror forgets a dropped topic only if both clusters lack it. A copy that was created after the operator had
		// looked is failed over late, and then needs a resync.
		inPrimary, err := listTopics(s.late, s.clients[s.primary])
		if err != nil {
			return err
		}

		for _, t := range d.Topics {
			_, exists := inPrimary[t.Name]
			if t.State != mirrors.StatePromoted || slices.Contains(s.dropped, t.Name) && !exists {
				return fmt.Errorf("topic %s is %s", t.Name, t.State)
			}
		}
		return nil
	})

	var had holdings
	s.retry("the old primary's records", func() (err error) {
		had, err = s.holdingsOf(old)
		return err
	})

	// A broker with a slow link serves a deleted topic until it learns of the deletion.
	maps.DeleteFunc(had, func(p place, _ *kgo.Record) bool { return slices.Contains(deleted, p.topic) })

	_ = s.take(s.home, mirrors.Reverse) // the topics that it has refused stay promoted
	s.retry("all topics to be reversed", func() error {
		d, err := s.describe(s.home)
		if err != nil {
			return err
		}

		for _, t := range d.Topics {
			switch t.State {
			case string(mirrors.Reversing), mirrors.StatePaused:
				err = fmt.Errorf("topic %s is %s", t.Name, t.State)
			case mirrors.StatePromoted:
				s.resync(t.Name, d.Notes)
				maps.DeleteFunc(had, func(p place, _ *kgo.Record) bool { return p.topic == t.Name })
			}
		}
		return err
	})
	s.check(func() error { return s.checkKept(old, had) })
}

// resync copies a topic again. That must not be necessary for one that has no reason.
func (s *standbyRun) resync(topic string, notes any) {
	if topic == auditTopic && s.other(s.primary).tiers == nil {
		s.problem("false-refusal: %s was neither compacted, trimmed nor extended, but cannot go back: %v", topic, notes)
	}

	s.retry("a resync that is not refused", func() error { return s.take(s.home, mirrors.Resync, topic) })
	s.clients[s.other(s.primary)].PurgeTopicsFromClient(topic)
}

// take gives a command in a cluster, and waits as that does. It returns why the step was refused.
func (s *standbyRun) take(side *run, step mirrors.Step, names ...string) (outcome error) {
	s.say("%s %v in the cluster of %s", step.Verb, names, side.c.Machines[0].Name)

	var topics []string
	s.retry("the command "+step.Verb, func() (err error) {
		// A command that has failed may have been stored all the same, so it is repeated for the same topics.
		if len(names) == 0 {
			names, err = s.stores[side].Select(s.late, mirrorName, step, nil)
		}
		if err == nil {
			topics, err = s.stores[side].Begin(s.late, mirrorName, step, names)
		}
		return err
	})

	s.retry("the end of "+step.Verb, func() error {
		_, outcome = s.stores[side].Await(s.late, mirrorName, step, topics, nil)
		f, _ := errors.AsType[*failure.Error](outcome)
		if f != nil && f.Code == failure.CodeUnhealthy && !strings.HasPrefix(f.Why, "it is ") { // as while the mirror is paused
			return nil
		}
		return outcome
	})

	s.say("the end of %s %v: %v", step.Verb, topics, outcome)
	if side == s.old {
		s.count("counterpart")
	}
	s.count(step.Verb)
	return outcome
}

func (s *standbyRun) mirroredTopics(side *run) (names []string) {
	s.retry("the mirror's topics", func() error {
		d, err := s.describe(side)
		if err == nil {
			for _, t := range d.Topics {
				names = append(names, t.Name)
			}
		}
		return err
	})
	return names
}

// dropUnlisted deletes the topics that were too new to take part in a failover, and returns their names.
func (s *standbyRun) dropUnlisted(side *run, listed []string) (deleted []string) {
	s.retry("the deletion of topics", func() error {
		all, err := listTopics(s.late, s.clients[side])
		for name := range all {
			if err != nil || !strings.HasPrefix(name, branchPrefix) || slices.Contains(listed, name) {
				continue
			}

			deleted = append(deleted, name)
			s.say("%s is deleted in the cluster of %s", name, side.c.Machines[0].Name)
			if _, err = kadm.NewClient(s.clients[side]).DeleteTopic(s.late, name); errors.Is(err, kerr.UnknownTopicOrPartition) {
				err = nil
			}
		}
		return err
	})

	s.dropped = append(s.dropped, deleted...)
	return deleted
}
