// Package reconciler does for a mirror everything but copy records: it finds topics, copies settings and the offsets of groups,
// carries out the steps that package handover decides, and reports the status.
//
// One instance has a mirror's reconciler, but two may overlap. So a reconciler changes a topic's record only if that is still the
// one that it has acted on, and each step can be repeated.
//
// Start reading at reconciler.go, view.go and steps.go.
package reconciler

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/service/mirror/handover"
	"github.com/klamm/klamm/internal/service/mirror/offsets"
	"github.com/klamm/klamm/internal/service/mirror/setup"
)

const (
	// tick is how often a reconciler looks whether anything is due.
	tick = 250 * time.Millisecond
	// pollInterval is the pause between two looks at both clusters, and stepInterval the one during a step.
	pollInterval = 5 * time.Second
	stepInterval = time.Second
	// settingsInterval is the pause between two copies of the settings.
	settingsInterval = 30 * time.Second
	// pollTimeout limits a poll with all that follows from it. The status is then stored before it counts as old. Thousands of
	// groups add time for a reading, and for a copy in each direction or a promotion's.
	pollTimeout = 30 * time.Second
	// gracePeriod is how long something may fail or be missing before it is reported. An election takes less.
	gracePeriod = 10 * time.Second
)

// Options configure a Reconciler.
type Options struct {
	Handle     mirrors.Handle
	Definition *mirrors.Definition
	// SourceCluster is the id that the source must have.
	SourceCluster string
	Home          *client.Client
	// Source connects to the source, unless it has already.
	Source func(context.Context) (*client.Client, error)
	// Registries returns the schema registries.
	Registries func() (setup.Registries, error)
	// Instances is how many instances there are.
	Instances int
	// Scrub removes secrets from a message.
	Scrub  func(string) string
	Codecs *record.Codecs
	Logger *slog.Logger
}

// Reconciler looks after one mirror.
type Reconciler struct {
	Options

	// settingsNotes are those of the latest copy of the settings.
	settingsNotes atomic.Pointer[[]mirrors.Note]
	// wayBackNotes come from the latest comparison with the source of reversed topics.
	wayBackNotes atomic.Pointer[[]mirrors.Note]
	// cutReport is nil until a standby's reconciler has tried to take a cut.
	cutReport atomic.Pointer[cutReport]
	// hasNewUsers asks for a copy of the settings before it is due, and hasCopiedUsers for a poll.
	hasNewUsers, hasCopiedUsers atomic.Bool
	// notStandby says why a mirror of a Klamm cluster has not become a standby, or is nil.
	notStandby atomic.Pointer[failure.Error]
	// failoverWaiting is what each topic has waited for in the latest attempt at a failover.
	failoverWaiting atomic.Pointer[map[string]string]
	erasures        []*erasureFollower // of the source, and of the home
	copyingCluster  chan struct{}      // full during syncCluster, which reads and writes the lists of copied ACLs and users
	knownKeys       setup.KnownKeys    // belongs to syncCluster

	// The rest belongs to the goroutine that polls.
	mover         *offsets.Mover
	pending       map[bool][]*groupCheckpoint // by whether the originals are in the source; the newest first
	jobs          map[bool]*knownJobs         // of the cluster with the originals, by the same key
	missing       missing
	groupsReadAt  time.Time
	latest        *clusterView
	failure       error // of the latest poll
	groupsFailure error
	groupsTopics  map[string]*mirrors.Topic // as of the latest reading of the groups; nil after a pause
	failing       failingSince
	refused       map[string]refusal // the source's topics that cannot be mirrored
	listed        bool
	startNotes    []mirrors.Note
	steps         *handover.Machine
	waiting       map[string]string // what the step of each topic waits for
	marks         map[mirrors.PartitionID]*progress
	late          map[string]int64 // the offsets that the old original of each promoted topic has beyond its cut
	reported      *mirrors.Status
	counterpart   counterpart
}

// New returns a reconciler, which needs Run.
func New(o Options) *Reconciler {
	r := &Reconciler{
		Options:        o,
		copyingCluster: make(chan struct{}, 1),
		pending:        map[bool][]*groupCheckpoint{},
		jobs:           map[bool]*knownJobs{true: {}, false: {}},
		failing:        failingSince{},
		refused:        map[string]refusal{},
		steps:          handover.New(o.Handle.Name, o.Definition != nil && o.Definition.Standby),
		waiting:        map[string]string{},
		late:           map[string]int64{},
		marks:          map[mirrors.PartitionID]*progress{},
	}

	for _, reversed := range []bool{false, true} {
		r.erasures = append(r.erasures, &erasureFollower{
			r:        r,
			reversed: reversed,
			turn:     make(chan struct{}, 1),
			left:     map[erasing.ID][]erasure.Part{},
		})
	}
	return r
}

// Run looks after the mirror until ctx ends.
func (r *Reconciler) Run(ctx context.Context) {
	r.loadStatus()
	defer r.counterpart.close()

	// A failover must not wait for a poll of a source that does not answer.
	var running sync.WaitGroup
	running.Go(func() { r.RunFailovers(ctx) })
	running.Go(func() { r.runSettings(ctx) })
	running.Go(func() { r.runErasures(ctx) })
	if r.Definition.Standby {
		running.Go(func() { r.runCuts(ctx) })
	} else {
		running.Go(func() { r.leaveStandby(ctx) })
	}
	if !r.Definition.ChoosesStandby() {
		running.Go(func() { r.becomeStandby(ctx) })
	}

	r.runPolls(ctx)
	running.Wait()
}

func (r *Reconciler) runPolls(ctx context.Context) {
	var polled, looked time.Time
	var known map[string]*mirrors.Topic
	for backoff.Sleep(ctx, tick) {
		topics, paused := r.topics()
		interval := pollInterval
		if len(where(topics, isInStep)) > 0 || r.failure != nil || r.hasTakeovers() {
			interval = stepInterval
		}

		round, cancel := context.WithTimeout(ctx, pollTimeout+3*r.mover.ExtraTime())
		switch {
		case r.hasCopiedUsers.Swap(false), time.Since(polled) >= interval, !maps.Equal(topics, known):
			known, polled = topics, time.Now()
			r.failure = r.poll(round)
			r.forgetPresentUsers(ctx)
			r.report(ctx)
			r.updateCounterpart(round)
			looked = time.Now()
		case len(r.pending) > 0 && !paused && !r.hasTakeovers() && time.Since(looked) >= stepInterval:
			if r.retryPending(round) {
				r.report(ctx)
			}
			looked = time.Now()
		}
		cancel()
	}
}

// poll describes both clusters, and does what follows from that.
func (r *Reconciler) poll(ctx context.Context) error {
	v, err := r.describe(ctx)
	if err != nil {
		r.latest = nil
		return err
	}

	knowsTakeovers := r.adoptTakeovers(ctx, v)

	var groups *offsets.Reading
	if !v.paused {
		r.discover(ctx, v)
		groups = r.readGroups(ctx, v)
	}

	// The ends come after the groups, so that they are behind everything that those offsets stand for.
	v.readEnds(ctx)
	v.readCopies(ctx)
	r.latest = v
	r.findMissing(ctx, v)
	if v.paused {
		clear(r.pending)
		r.groupsTopics = nil
		return nil
	}

	r.watchTopics(ctx, v)
	r.startNotes = r.compareStarts(ctx, v)
	if knowsTakeovers {
		r.moveGroups(ctx, v, groups)
	} else {
		clear(r.pending)
	}

	clear(r.waiting)
	r.advanceSteps(ctx, v, isPromotingOrCancelled)
	r.updateCounterpart(ctx)                             // before a reversal locks the source's topics
	if len(where(v.topics, in(mirrors.Reversing))) > 0 { // the old originals' erasures count for the last time
		r.followErasures(ctx)
	}
	r.advanceSteps(ctx, v, in(mirrors.Reversing))
	r.resync(ctx, v)
	r.correctKeys(ctx, v)
	return nil
}

// topics returns the records of the topics, and whether the mirror is paused.
func (r *Reconciler) topics() (topics map[string]*mirrors.Topic, paused bool) {
	r.Handle.View(func(m *mirrors.Stored) { topics, paused = maps.Clone(m.Topics), m.Mirror.Paused })
	return topics, paused
}

// replace stores the records of some topics, where nil deletes one, unless any of them is no longer as in old. It then also puts
// them into old, and reports true.
func (r *Reconciler) replace(ctx context.Context, old, next map[string]*mirrors.Topic) bool {
	if len(next) == 0 {
		return true
	}

	var raced bool
	err := r.Handle.Update(ctx, func(m *mirrors.Stored) (records []statelog.Record) {
		for name, t := range next {
			raced = m.Topics[name] != old[name] || old[name] == nil && t != nil && !r.mayJoin(m, t)
			if raced {
				return nil
			}

			records = append(records, m.PutTopic(name, t))
			if t == nil && m.CutTopics[name] != nil { // a new topic with this name begins in the same round
				records = append(records, m.PutCutTopic(name, nil))
			}
			if before := old[name]; before != nil && (t == nil || t.Round != before.Round) {
				records = append(records, endOfRound(m, name, before)...)
			}
		}
		return records
	})
	if err != nil || raced {
		return false
	}

	// The stored state has decoded its own copies. A command may have changed one since, so only an equal one counts.
	r.Handle.View(func(m *mirrors.Stored) {
		for name, t := range next {
			switch stored := m.Topics[name]; {
			case t == nil:
				delete(old, name)
			case stored != nil && stored.Phase == t.Phase && stored.Command == t.Command && stored.Round == t.Round:
				old[name] = stored
			default:
				old[name] = t
			}
		}
	})
	return true
}

// mayJoin reports whether a mirror takes the record of a new topic. An instance that was frozen may have found the topic before a
// standby failed over. A single topic that flows the old way would keep that direction, and so leave all others without cuts.
func (r *Reconciler) mayJoin(m *mirrors.Stored, t *mirrors.Topic) bool {
	if r.Definition == nil || !r.Definition.Standby {
		return true
	}

	// Until the way back begins, a late topic is still failed over with the others.
	reversed, flows := direction(m.Topics)
	if !flows {
		hasTurned := func(other *mirrors.Topic) bool {
			return other.Reversed != t.Reversed || other.Phase == mirrors.Reversing
		}
		return len(where(m.Topics, hasTurned)) == 0
	}
	return t.Reversed == reversed
}

// confirm fails unless the mirror exists, and the records of some topics are still those in old. Nothing makes a change of a
// topic depend on its record, so this comes just before each.
func (r *Reconciler) confirm(ctx context.Context, old map[string]*mirrors.Topic, names ...string) error {
	var changed bool
	err := r.Handle.Read(ctx, func(m *mirrors.Stored) {
		changed = slices.ContainsFunc(names, func(name string) bool { return m.Topics[name] != old[name] })
	})
	if changed {
		return errors.New("a command or another instance has just changed the topic")
	}
	return err
}

// endOfRound returns the records that go with the end of a topic's round.
func endOfRound(m *mirrors.Stored, name string, t *mirrors.Topic) []statelog.Record {
	records := m.DropPartitions(name)
	if t.Cut != nil && t.Cut.Failover {
		records = append(records, offsets.Disown(m, name, !t.Reversed)...)
	}
	return records
}

// where returns the sorted names of the topics that meet a condition.
func where(topics map[string]*mirrors.Topic, wanted func(*mirrors.Topic) bool) (names []string) {
	for name, t := range topics {
		if wanted(t) {
			names = append(names, name)
		}
	}

	slices.Sort(names)
	return names
}

func in(phase mirrors.Phase) func(*mirrors.Topic) bool {
	return func(t *mirrors.Topic) bool { return t.Phase == phase }
}

func isReversed(t *mirrors.Topic) bool { return t.Reversed }

func isInStep(t *mirrors.Topic) bool {
	return t.Phase != mirrors.Copying && t.Phase != mirrors.Promoted
}

// failingSince is when each check first failed.
type failingSince map[string]time.Time

// persists records whether a check fails now, and reports whether it has failed for the grace period.
func (d failingSince) persists(what string, wrong bool) bool {
	if !wrong {
		delete(d, what)
		return false
	}

	if d[what].IsZero() {
		d[what] = time.Now()
	}
	return time.Since(d[what]) >= gracePeriod
}
