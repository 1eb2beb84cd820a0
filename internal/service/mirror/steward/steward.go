// Package steward does for a mirror everything but copy records: it finds topics, copies settings and the offsets of groups,
// carries out the steps that commands ask for, and reports the status.
//
// One instance has a mirror's steward, but two may overlap. So a steward changes a topic's record only if that is still the one
// that it has acted on, and each step can be repeated.
//
// Start reading at steward.go, survey.go and promote.go.
package steward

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
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/service/mirror/offsets"
	"github.com/klamm/klamm/internal/service/mirror/setup"
)

const (
	// tick is how often a steward looks whether anything is due.
	tick = 250 * time.Millisecond
	// surveyInterval is the pause between two looks at both clusters, and hurriedInterval the one during a step.
	surveyInterval  = 5 * time.Second
	hurriedInterval = time.Second
	// settingsInterval is the pause between two copies of the settings.
	settingsInterval = 30 * time.Second
	// roundTimeout limits a survey with all that follows from it. The status is then stored before it counts as old. Thousands of
	// groups add time for a reading, and for a copy in each direction or a promotion's.
	roundTimeout = 30 * time.Second
	// patience is how long something may fail or be missing before it is reported. An election takes less.
	patience = 10 * time.Second
)

// Options configure a Steward.
type Options struct {
	Ledger     mirrors.Ledger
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

// Steward looks after one mirror.
type Steward struct {
	Options

	// settingsNotes are those of the latest copy of the settings.
	settingsNotes atomic.Pointer[[]mirrors.Note]
	// wayBack is the result of the latest comparison with the source of reversed topics.
	wayBack atomic.Pointer[setup.WayBack]
	// cutReport is nil until a standby's steward has tried to take a cut.
	cutReport atomic.Pointer[cutReport]
	// failoverWaiting is what the latest failover has waited for.
	failoverWaiting atomic.Pointer[string]
	copyingCluster  chan struct{} // full during syncCluster, which reads and writes the list of created ACLs

	// The rest belongs to the goroutine that surveys.
	mover         *offsets.Mover
	pending       map[bool][]*cutOfGroups // by whether the offsets go to the home, the newest first
	jobs          map[bool]*knownJobs     // by whether they run in the source
	missing       missing
	groupsReadAt  time.Time
	latest        *survey
	failure       error // of the latest survey
	groupsFailure error
	groupsTopics  map[string]*mirrors.Topic // as of the latest reading of the groups; nil after a pause
	doubts        doubts
	refused       map[string]refusal // the source's topics that cannot be mirrored
	listed        bool
	startNotes    []mirrors.Note
	still         map[string]standstill
	waiting       map[string]string    // what the step of each topic waits for
	locked        map[string]time.Time // when a reversal has made each old original read-only
	marks         map[mirrors.PartitionID]*progress
	late          map[string]int64 // the offsets that the old original of each promoted topic has beyond its cut
	reported      *mirrors.Status
	counterpart   counterpart
}

// New returns a steward, which needs Run.
func New(o Options) *Steward {
	return &Steward{
		Options:        o,
		copyingCluster: make(chan struct{}, 1),
		pending:        map[bool][]*cutOfGroups{},
		jobs:           map[bool]*knownJobs{true: {}, false: {}},
		doubts:         doubts{},
		refused:        map[string]refusal{},
		still:          map[string]standstill{},
		waiting:        map[string]string{},
		locked:         map[string]time.Time{},
		late:           map[string]int64{},
		marks:          map[mirrors.PartitionID]*progress{},
	}
}

// Run looks after the mirror until ctx ends.
func (s *Steward) Run(ctx context.Context) {
	s.recall()
	defer s.counterpart.close()

	// A failover must not wait for a survey of a source that does not answer.
	var running sync.WaitGroup
	running.Go(func() { s.RunFailovers(ctx) })
	running.Go(func() { s.runSettings(ctx) })
	if s.Definition.Standby {
		running.Go(func() { s.runCuts(ctx) })
	} else {
		running.Go(func() { s.leaveStandby(ctx) })
	}

	s.runSurveys(ctx)
	running.Wait()
}

func (s *Steward) runSurveys(ctx context.Context) {
	var surveyed, looked time.Time
	var known map[string]*mirrors.Topic
	for backoff.Sleep(ctx, tick) {
		topics, paused := s.topics()
		interval := surveyInterval
		if len(where(topics, onItsWay)) > 0 || s.failure != nil || s.hasNews() {
			interval = hurriedInterval
		}

		round, cancel := context.WithTimeout(ctx, roundTimeout+3*s.mover.ExtraTime())
		switch {
		case time.Since(surveyed) >= interval, !maps.Equal(topics, known):
			known, surveyed = topics, time.Now()
			s.failure = s.round(round)
			s.report(ctx)
			s.updateCounterpart(round)
			looked = time.Now()
		case len(s.pending) > 0 && !paused && !s.hasNews() && time.Since(looked) >= hurriedInterval:
			if s.retryPending(round) {
				s.report(ctx)
			}
			looked = time.Now()
		}
		cancel()
	}
}

// round looks at both clusters, and does what follows from it.
func (s *Steward) round(ctx context.Context) error {
	v, err := s.look(ctx)
	if err != nil {
		s.latest = nil
		return err
	}

	knowsTakeovers := s.adoptTakeovers(ctx, v)

	var groups *offsets.Reading
	if !v.paused {
		s.discover(ctx, v)
		groups = s.readGroups(ctx, v)
	}

	// The ends come after the groups, so that they are behind everything that those offsets stand for.
	v.readEnds(ctx)
	v.readCopies(ctx)
	s.latest = v
	s.findMissing(ctx, v)
	if v.paused {
		clear(s.pending)
		s.groupsTopics = nil
		return nil
	}

	s.watchTopics(ctx, v)
	s.startNotes = s.compareStarts(ctx, v)
	if knowsTakeovers {
		s.moveGroups(ctx, v, groups)
	} else {
		clear(s.pending)
	}

	clear(s.waiting)
	s.promote(ctx, v)
	s.updateCounterpart(ctx) // before a reversal locks the source's topics
	s.reverse(ctx, v)
	s.resync(ctx, v)
	s.mendKeys(ctx, v)
	return nil
}

// topics returns the records of the topics, and whether the mirror is paused.
func (s *Steward) topics() (topics map[string]*mirrors.Topic, paused bool) {
	s.Ledger.View(func(m *mirrors.Stored) { topics, paused = maps.Clone(m.Topics), m.Mirror.Paused })
	return topics, paused
}

// replace stores the records of some topics, where nil deletes one, unless any of them is no longer as in old. It then also puts
// them into old, and reports true.
func (s *Steward) replace(ctx context.Context, old, next map[string]*mirrors.Topic) bool {
	if len(next) == 0 {
		return true
	}

	var raced bool
	err := s.Ledger.Update(ctx, func(m *mirrors.Stored) (records []statelog.Record) {
		for name, t := range next {
			raced = m.Topics[name] != old[name] || old[name] == nil && t != nil && !s.mayJoin(m, t)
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

	// The ledger has decoded its own copies. A command may have changed one since, so only an equal one counts.
	s.Ledger.View(func(m *mirrors.Stored) {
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
func (s *Steward) mayJoin(m *mirrors.Stored, t *mirrors.Topic) bool {
	if s.Definition == nil || !s.Definition.Standby {
		return true
	}

	// Until the way back begins, a late topic is still failed over with the others.
	reversed, flows := direction(m.Topics)
	if !flows {
		hasTurned := func(other *mirrors.Topic) bool { return other.Reversed || other.Phase == mirrors.Reversing }
		return t.Reversed || len(where(m.Topics, hasTurned)) == 0
	}
	return t.Reversed == reversed
}

// confirm fails unless the mirror exists, and the records of some topics are still those in old. Nothing makes a change of a
// topic depend on its record, so this comes just before each.
func (s *Steward) confirm(ctx context.Context, old map[string]*mirrors.Topic, names ...string) error {
	var changed bool
	err := s.Ledger.Read(ctx, func(m *mirrors.Stored) {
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

// edit is replace for the same change of several topics.
func (s *Steward) edit(ctx context.Context, old map[string]*mirrors.Topic, names []string,
	change func(string, *mirrors.Topic)) bool {
	next := map[string]*mirrors.Topic{}
	for _, name := range names {
		next[name] = new(*old[name])
		change(name, next[name])
	}
	return s.replace(ctx, old, next)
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

func onItsWay(t *mirrors.Topic) bool {
	return t.Phase != mirrors.Copying && t.Phase != mirrors.Promoted
}

// doubts remember since when something has been wrong.
type doubts map[string]time.Time

// lasts notes whether something is wrong now, and reports whether it has been so for a while.
func (d doubts) lasts(what string, wrong bool) bool {
	if !wrong {
		delete(d, what)
		return false
	}

	if d[what].IsZero() {
		d[what] = time.Now()
	}
	return time.Since(d[what]) >= patience
}
