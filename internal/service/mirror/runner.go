package mirror

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/service/mirror/copier"
	"github.com/klamm/klamm/internal/service/mirror/layout"
	"github.com/klamm/klamm/internal/service/mirror/reconciler"
)

const (
	// secretsInterval is how often a runner looks whether a secret has changed.
	secretsInterval = 10 * time.Second
	// waitsInterval is how often it stores what holds up its partitions, if that has changed.
	waitsInterval = 2 * time.Second
)

// runner does this instance's share of one mirror.
type runner struct {
	service *Service
	handle  mirrors.Handle
	mirror  *mirrors.Mirror
	share   share
	logger  *slog.Logger

	cancel  context.CancelFunc
	running sync.WaitGroup
}

func (s *Service) start(ctx context.Context, name string, m *mirrors.Mirror, own share) *runner {
	r := &runner{
		service: s,
		handle:  mirrors.Handle{Log: s.log, State: s.state, Name: name, ID: m.ID},
		mirror:  m,
		share:   own,
		logger:  s.env.Logger.With("mirror", name),
	}

	ctx, r.cancel = context.WithCancel(ctx)
	r.running.Go(func() {
		if m.Counterpart {
			r.awaitFailovers(ctx)
			return
		}

		definition, err := mirrors.Parse(name, m.Properties)
		if err != nil {
			return // its description says so
		}

		for r.session(ctx, definition); backoff.Sleep(ctx, retryInterval); {
			r.session(ctx, definition)
		}
	})
	return r
}

func (r *runner) stop() {
	r.cancel()
	r.running.Wait()
	r.service.metrics.forget(r.handle.Name)
}

// awaitFailovers carries out the failovers of a counterpart until ctx ends. Everything else is done by the other cluster.
func (r *runner) awaitFailovers(ctx context.Context) {
	for r.share.reconciles(r.handle.Name) && ctx.Err() == nil {
		if home, err := r.service.config.Connect(ctx); err == nil { // otherwise Health says what is wrong
			reconciler.New(reconciler.Options{Handle: r.handle, Home: home, Logger: r.logger}).RunFailovers(ctx)
			home.Close()
		}

		backoff.Sleep(ctx, retryInterval)
	}
}

// session works until ctx ends or a secret changes.
func (r *runner) session(ctx context.Context, definition *mirrors.Definition) {
	home, err := r.service.config.Connect(ctx)
	if err != nil {
		return // Health says what is wrong
	}
	defer home.Close()

	s := &session{runner: r, definition: definition, home: home, source: &source{service: r.service, definition: definition}}
	defer s.source.close()

	ctx, cancel := context.WithCancel(ctx)
	defer s.working.Wait()
	defer cancel()

	if r.share.reconciles(r.handle.Name) {
		s.working.Go(func() { s.newReconciler().Run(ctx) })
	}
	s.working.Go(func() { s.storeWaits(ctx) })
	s.working.Go(func() { s.copyRecords(ctx) })

	for backoff.Sleep(ctx, secretsInterval) && !s.source.outdated() {
	}
}

// session is a runner's work with one pair of connections.
type session struct {
	*runner
	definition *mirrors.Definition
	home       *client.Client
	source     *source
	pace       copier.Pace
	working    sync.WaitGroup

	mu sync.Mutex // guards what follows
	// copiers are by whether their topics are reversed.
	copiers map[bool]*copier.Copier
	// unconnected says why there are none, and own which partitions they should have.
	unconnected error
	own         []mirrors.PartitionID
}

func (s *session) newReconciler() *reconciler.Reconciler {
	return reconciler.New(reconciler.Options{
		Handle:        s.handle,
		Definition:    s.definition,
		SourceCluster: s.mirror.SourceCluster,
		Home:          s.home,
		Source:        s.source.connect,
		Registries:    s.source.registries,
		Instances:     s.share.count,
		Scrub:         s.source.scrub,
		Codecs:        s.service.codecs,
		Logger:        s.logger,
	})
}

// copyRecords keeps the copiers' partitions up to date until ctx ends.
func (s *session) copyRecords(ctx context.Context) {
	var counts partitionCounts
	for ctx.Err() == nil {
		wanted := s.wanted(&counts)
		copiers := s.connect(ctx, wanted)
		for reversed, c := range copiers {
			c.Assign(wanted[reversed])
		}

		if copiers == nil {
			backoff.Sleep(ctx, retryInterval)
		}
		backoff.Sleep(ctx, tick)
	}
}

// partitionCounts are the partitions that the latest status has of each topic. Decoding a status takes long, so they are kept.
type partitionCounts struct {
	version int
	byTopic map[string]mirrors.TopicStatus
}

// wanted returns the partitions that this instance has to copy, by whether they are reversed. It also sets the pace for them.
func (s *session) wanted(counts *partitionCounts) map[bool]map[mirrors.PartitionID]*mirrors.Topic {
	wanted := map[bool]map[mirrors.PartitionID]*mirrors.Topic{false: {}, true: {}}
	var all int64
	s.handle.View(func(m *mirrors.Stored) {
		if counts.version != m.StatusVersion() {
			counts.version, counts.byTopic = m.StatusVersion(), cmp.Or(m.Status(), &mirrors.Status{}).Topics
		}

		for name, t := range m.Topics {
			if m.Mirror.Paused || !t.Flows() || t.Stop != "" || counts.byTopic[name].Round != t.Round {
				continue
			}

			for i := range counts.byTopic[name].Ends {
				id := mirrors.PartitionID{Topic: name, Index: int32(i)}
				if all++; s.share.has(m.Name, id) && m.Partition(id).Stop == "" {
					wanted[t.Reversed][id] = t
				}
			}
		}
	})

	if rate := s.definition.BytesPerSecond; rate > 0 && all > 0 {
		s.pace.Set(max(int64(float64(rate)*float64(len(wanted[false])+len(wanted[true]))/float64(all)), 1))
	}
	return wanted
}

// connect returns the copiers, and starts them once the source answers.
func (s *session) connect(ctx context.Context, wanted map[bool]map[mirrors.PartitionID]*mirrors.Topic) map[bool]*copier.Copier {
	if s.copiers != nil { // only this goroutine sets it
		return s.copiers
	}

	from, err := s.source.connect(ctx)

	s.mu.Lock()
	defer s.mu.Unlock()

	s.unconnected = err
	s.own = slices.AppendSeq(slices.Collect(maps.Keys(wanted[false])), maps.Keys(wanted[true]))
	if err == nil {
		s.copiers = map[bool]*copier.Copier{
			false: s.startCopier(ctx, from, s.home, false),
			true:  s.startCopier(ctx, s.home, from, true),
		}
	}
	return s.copiers
}

func (s *session) startCopier(ctx context.Context, from, to *client.Client, reversed bool) *copier.Copier {
	counters := s.service.metrics.of(s.handle.Name)
	c := copier.New(copier.Options{
		Handle:        s.handle,
		From:          from,
		To:            to,
		Reversed:      reversed,
		SourceCluster: s.mirror.SourceCluster,
		Standby:       s.definition.Standby,
		Codecs:        s.service.codecs,
		Memory:        s.service.env.Memory,
		Pace:          &s.pace,
		Copied:        counters.copied,
		Skipped:       counters.skip,
		Logger:        s.logger,
	})

	s.working.Go(func() { c.Run(ctx) })
	return c
}

// storeWaits keeps the record of what holds up this instance's partitions up to date until ctx ends.
func (s *session) storeWaits(ctx context.Context) {
	instance := strconv.Itoa(s.share.index)
	for backoff.Sleep(ctx, waitsInterval) {
		waits := s.waits()
		same := true
		s.handle.View(func(m *mirrors.Stored) { same = reflect.DeepEqual(m.Waits[instance], waits) })
		if same {
			continue
		}

		limited, cancel := context.WithTimeout(ctx, layout.Timeout)
		_ = s.handle.Update(limited, func(m *mirrors.Stored) []statelog.Record { // the next round tries again
			return []statelog.Record{m.PutWaits(instance, waits)}
		})
		cancel()
	}
}

// waits returns nil if nothing holds up a partition.
func (s *session) waits() *mirrors.Waits {
	s.mu.Lock()
	defer s.mu.Unlock()

	causes := map[mirrors.PartitionID]error{}
	for _, c := range s.copiers {
		maps.Copy(causes, c.Waiting())
	}
	if s.unconnected != nil {
		for _, id := range s.own {
			causes[id] = s.unconnected
		}
	}
	if len(causes) == 0 {
		return nil
	}

	var waits []mirrors.Wait
	for _, id := range slices.SortedFunc(maps.Keys(causes), mirrors.PartitionID.Compare) {
		reason := s.source.scrub(failure.Text(causes[id]))
		if n := len(waits); n == 0 || waits[n-1].Topic != id.Topic || waits[n-1].Reason != reason {
			waits = append(waits, mirrors.Wait{Topic: id.Topic, Reason: reason})
		}

		last := &waits[len(waits)-1]
		last.Partitions = append(last.Partitions, id.Index)
	}
	return &mirrors.Waits{Waits: waits}
}
