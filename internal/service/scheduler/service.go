// Package scheduler delivers the records of delay topics when they are due.
//
// For each delay topic, the schedulers elect one of themselves in a group. The winner reads the topic, keeps 16 bytes for each
// pending record, and reads the records again shortly before their time. It copies them to the same partition of the target, in a
// transaction that also commits a delay.Checkpoint. So readers of committed records get each record once, and a restart only has
// to read the topic from its oldest pending record.
//
// The winner also runs the schedules that package protocol/recurring keeps in the topic. schedules.go describes how.
//
// Until a delay topic exists, a scheduler beside a node holds no connection and sets no timer.
package scheduler

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/service"
)

// listInterval is how often a scheduler that runs alone looks for delay topics.
const listInterval = 5 * time.Second

// Service is a scheduler.
type Service struct {
	options       Options
	env           service.Env
	config        *client.Config
	http          *service.HTTP // nil without listeners
	requiresLogin bool
	metrics       *metrics
	pending       atomic.Int64
	memory        *memory

	mu          sync.Mutex // guards what follows
	workers     []*runningWorker
	listFailure error
}

type runningWorker struct {
	*worker
	stop    context.CancelFunc
	running sync.WaitGroup
}

// New opens the scheduler's listeners, if it has any. The caller must call Run.
func New(o Options, env service.Env) (*Service, error) {
	config, err := client.NewConfig(env.Client, env.Secret)
	if err != nil {
		return nil, err
	}

	config.Name = "klamm-scheduler"
	if o.Name != "" {
		config.Name = o.Name
	}
	if env.Dial != nil {
		config.UseDialer(env.Dial)
	}

	s := &Service{options: o, env: env, config: config, metrics: newMetrics(env.Metrics), memory: newMemory(env.Memory)}
	s.options.MaxPending = s.memory.maxEntries(o.MaxPending)
	if o.Now == nil {
		s.options.Now = time.Now
	}
	if len(o.HTTP.Listeners) == 0 {
		return s, nil
	}

	logins, err := o.HTTP.Logins(env)
	if err != nil {
		return nil, err
	}

	s.requiresLogin = logins != nil
	s.http, err = service.Listen("the scheduler", o.HTTP, env, logins, http.NotFoundHandler())
	return s, err
}

// URL returns the URL of /healthz and /metrics, or "".
func (s *Service) URL() string {
	if s.http == nil {
		return ""
	}

	return s.http.URL()
}

// RequiresLogin reports whether /metrics needs a login.
func (s *Service) RequiresLogin() bool { return s.requiresLogin }

// Run serves all delay topics until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var background sync.WaitGroup
	defer background.Wait()
	if s.http != nil {
		background.Go(func() { s.http.Run(ctx) })
	}

	await := s.options.AwaitTopics
	if await == nil {
		await = s.pollTopics
	}

	var topics []delay.Topic
	for ctx.Err() == nil {
		topics, _ = await(ctx, topics) // none once ctx has ended
		s.serve(ctx, topics)
	}
	s.serve(ctx, nil)
}

// Load returns an error if the scheduler cannot look for delay topics.
func (s *Service) Load(ctx context.Context) error {
	_, err := s.listTopics(ctx)
	return err
}

// Health returns why the records of a delay topic are not delivered on time, or nil.
func (s *Service) Health(ctx context.Context) *service.Problem {
	if s.options.AwaitTopics == nil {
		if _, problem := s.env.Probe(ctx, s.config, ""); problem != nil {
			return problem
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if s.listFailure != nil {
		return &service.Problem{Reason: service.Unreachable, Cause: s.listFailure}
	}
	for _, w := range s.workers {
		if problem := w.problem(); problem != nil {
			return problem
		}
	}

	return nil
}

// serve stops and starts workers until there is one for each topic. A topic that has grown or was created again gets a new one.
func (s *Service) serve(ctx context.Context, topics []delay.Topic) {
	s.memory.topics.Store(int64(len(topics)))

	var kept, stopped []*runningWorker
	for _, w := range s.workers { // only this goroutine changes it
		if slices.Contains(topics, w.topic) {
			kept = append(kept, w)
		} else {
			w.stop()
			stopped = append(stopped, w)
		}
	}

	for _, w := range stopped {
		w.running.Wait()
		s.metrics.forget(w.topic.Name)
	}

	for _, topic := range topics {
		if !slices.ContainsFunc(kept, func(w *runningWorker) bool { return w.topic == topic }) {
			kept = append(kept, s.start(ctx, topic))
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.workers = kept
	s.env.Health.JobsChanged()
}

func (s *Service) start(ctx context.Context, topic delay.Topic) *runningWorker {
	ctx, cancel := context.WithCancel(ctx)
	w := &runningWorker{stop: cancel, worker: &worker{
		topic:   topic,
		config:  s.config,
		options: s.options,
		logger:  s.env.Logger.With("topic", topic.Name),
		metrics: s.metrics.of(topic.Name),
		total:   &s.pending,
		memory:  s.memory,
		now:     s.options.Now,
	}}

	w.running.Go(func() { w.run(ctx) })
	return w
}

// pollTopics is Options.AwaitTopics for a scheduler that runs alone. Kafka's protocol has no way to wait for a new topic.
func (s *Service) pollTopics(ctx context.Context, known []delay.Topic) ([]delay.Topic, error) {
	for {
		topics, err := s.listTopics(ctx)

		s.mu.Lock()
		s.listFailure = err
		s.mu.Unlock()

		if err == nil && !slices.Equal(topics, known) {
			return topics, nil
		}
		if !backoff.Sleep(ctx, listInterval) {
			return nil, ctx.Err()
		}
	}
}

func (s *Service) listTopics(ctx context.Context) ([]delay.Topic, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()

	cl, err := s.config.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer cl.Close()

	return delays.Topics(ctx, cl)
}
