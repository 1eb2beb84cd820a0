// Package herder keeps the jobs on one worker in line with the config topic and the group's assignment, and carries out what users
// ask of the cluster. Every worker writes to the config topic itself, so no request is forwarded.
package herder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/connect/group"
	"github.com/klamm/klamm/internal/service/connect/java"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
)

const (
	// tick is how often progress is published.
	tick = time.Second
	// repairInterval is how often a worker checks that the status topic still has its jobs' statuses.
	repairInterval = 10 * time.Second
	// probeInterval is how often an unused worker looks whether another one has created the config topic.
	probeInterval  = 5 * time.Second
	retryDelay     = time.Second
	requestTimeout = 15 * time.Second
	flushTimeout   = 2 * time.Second
	maxRecordBytes = 1_000_000
)

// Mode says how a worker runs.
type Mode int

// The modes.
const (
	// Distributed joins its group at once.
	Distributed Mode = iota
	// OnDemand creates no topics and joins no group until some worker of its cluster gets a connector.
	OnDemand
	// OnDemandAlone is OnDemand for the only worker of a cluster, which need not watch for others.
	OnDemandAlone
	// Standalone keeps connectors and statuses in memory, and runs all jobs.
	Standalone
)

// Options configure a Herder.
type Options struct {
	// Worker is the worker's configuration.
	Worker *spec.Worker
	// Mode says how the worker runs.
	Mode Mode
	// Predecessor is the standalone worker that a restore of the cluster has stopped, or nil. This one inherits its
	// connectors.
	Predecessor *Herder
	// AwaitTopic returns nil once a topic exists. With it, an OnDemandAlone worker notices a config topic that a mirror has
	// created. It may be nil.
	AwaitTopic func(ctx context.Context, name string) error
	// OnChange is called when a job has come, gone or changed its status. It must not wait, and may be nil.
	OnChange func()
	// Logger is the parent of all loggers.
	Logger *slog.Logger
	// Metrics receives the worker's metrics.
	Metrics prometheus.Registerer
	// Memory is the budget from which the default limit of tasks is derived. It may be nil.
	Memory *budget.Pool
}

// Herder runs a worker's jobs. Its methods are safe for concurrent use, and need Run.
type Herder struct {
	// Loggers holds the levels of the worker's loggers.
	Loggers *Loggers

	o        Options
	log      *slog.Logger
	client   *client.Config
	configs  *store.Configs
	metrics  *metrics
	wake     chan struct{}
	activate func()
	wanted   chan struct{} // closed once an on-demand worker is needed

	capacity    *capacity
	offsetGuard *statelog.Guard
	statusGuard *statelog.Guard
	link        store.Link                  // of cl
	java        atomic.Pointer[java.Worker] // set before the herder first becomes available
	rivalry     atomic.Pointer[error]

	// These are set before the herder first becomes available.
	id       string
	cl       *client.Client
	statuses *store.Statuses
	offsets  *store.Offsets
	member   *group.Member // nil in standalone mode

	mu         sync.Mutex    // guards what follows
	problem    error         // why the herder is not available, or nil
	changed    chan struct{} // closed and replaced when problem changes
	generation int32
	assigned   []store.Job
	jobs       []store.Job // of the whole cluster, as of the last reconcile
	runners    map[store.Job]*runner
}

// ErrStarting is the health of a worker that has met no problem yet, and cannot run jobs yet.
var ErrStarting = errors.New("the worker is starting")

// New returns a herder. It does not connect.
func New(o Options) (*Herder, error) {
	config, err := client.NewConfig(o.Worker.Client, o.Worker.Secret)
	if err != nil {
		return nil, err
	}
	config.Name = "klamm-connect"
	h := &Herder{
		Loggers: newLoggers(o.Logger.Handler()),
		o:       o,
		client:  config,
		wake:    make(chan struct{}, 1),
		wanted:  make(chan struct{}),
		problem: ErrStarting,
		changed: make(chan struct{}),
		runners: map[store.Job]*runner{},
	}
	h.log = h.Loggers.logger(workerLogger)
	h.capacity = newCapacity(o.Worker, o.Memory)
	h.offsetGuard = store.NewOffsetsGuard(o.Worker.Topic("offset").Name, h.log)
	h.statusGuard = &statelog.Guard{
		Topic:  o.Worker.Topic("status").Name,
		Stakes: "the workers write their statuses again",
		Logger: h.log,
	}
	h.activate = sync.OnceFunc(func() { close(h.wanted) })
	h.metrics = newMetrics(h, o.Metrics)
	var log *statelog.Options
	if o.Mode != Standalone {
		topic := o.Worker.Topic("config")
		log = &statelog.Options{
			Client:            config,
			Topic:             topic.Name,
			Stakes:            "all connectors have to be created again",
			TransactionalID:   h.writerID(),
			ReplicationFactor: topic.ReplicationFactor,
			MaxRecordBytes:    maxRecordBytes,
			Logger:            h.log,
		}
	}
	h.configs = store.NewConfigs(log, h.notify)
	if o.Predecessor != nil {
		h.o.Predecessor = nil // so that it can be freed
		if err := h.configs.InheritAll(o.Predecessor.configs.Snapshot()); err != nil {
			return nil, err
		}
	}
	if o.Mode == Distributed || o.Mode == Standalone {
		h.activate()
	}
	return h, nil
}

// Run runs jobs until ctx ends, and then stops them. id is the host and port that statuses name the worker by.
func (h *Herder) Run(ctx context.Context, id string) {
	h.id = id
	ctx = budget.WithPool(ctx, h.o.Memory)

	// The config topic and the group outlast the jobs, which use them until they have stopped.
	background, stopBackground := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	defer func() {
		stopBackground()
		wg.Wait()
		if h.cl != nil {
			h.cl.Close()
		}
	}()
	wg.Go(func() { h.configs.Run(background) })
	if h.o.AwaitTopic != nil {
		wg.Go(func() {
			if h.o.AwaitTopic(background, h.o.Worker.Topic("config").Name) == nil {
				h.activate()
			}
		})
	}
	if !h.awaitUse(ctx) || !h.start(ctx) {
		return
	}
	wg.Go(func() { h.watchTopics(background) })

	h.java.Store(h.newJava())
	var jvm sync.WaitGroup
	defer jvm.Wait() // the worker stays in its group until then, so that it can still read the topics
	jvm.Go(func() { h.java.Load().Run(ctx) })

	if h.member == nil {
		h.setProblem(nil)
	} else {
		wg.Go(func() { h.member.Run(background) })
		wg.Go(func() { h.repairStatuses(background) })
	}
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for ctx.Err() == nil {
		h.reconcile(ctx)
		select {
		case <-ctx.Done():
		case <-h.wake:
		case <-ticker.C:
		}
	}
	for h.reconcile(ctx); len(h.running()) > 0; h.reconcile(ctx) {
		select {
		case <-h.wake:
		case <-ticker.C:
		}
	}
	flush, cancel := context.WithTimeout(background, flushTimeout)
	defer cancel()
	_ = h.statuses.Flush(flush) // the next owners of the jobs write their own
}

// Ready makes the worker start if it has not yet, and waits until it can run jobs. If ctx ends first, it returns why it cannot.
func (h *Herder) Ready(ctx context.Context) error {
	h.activate()
	for {
		if err := cmp.Or(h.topicProblem(), h.currentMirror(ctx)); err != nil {
			return err
		}

		h.mu.Lock()
		problem, changed := h.problem, h.changed
		h.mu.Unlock()
		if problem == nil || errors.Is(problem, group.ErrMixed) || errors.Is(problem, group.ErrRival) {
			return problem
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return problem
		}
	}
}

// Health returns why the worker cannot run jobs, or nil. An unused worker is healthy, and so is one that waits for a promotion.
func (h *Herder) Health() error {
	if err := h.topicProblem(); err != nil || h.mirror() != nil {
		return err
	}

	select {
	case <-h.wanted:
	default:
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if mirrored.IsError(h.problem) { // it has just been promoted
		return ErrStarting
	}
	return h.problem
}

// awaitUse waits until a request needs the worker, or the config topic exists or has existed. A worker whose topic
// was deleted then starts, and reports that.
func (h *Herder) awaitUse(ctx context.Context) bool {
	unwritten := false
	var next <-chan time.Time
	for probe := h.o.Mode == OnDemand || h.o.Mode == OnDemandAlone; ; probe = true {
		if next = nil; probe {
			var exists bool
			err := h.withClient(ctx, func(ctx context.Context, cl *client.Client) (err error) {
				exists, err = h.o.Worker.Topic("config").Exists(ctx, cl)
				if err == nil && !exists && !unwritten {
					exists, err = statelog.WasWritten(ctx, cl, h.writerID())
					unwritten = err == nil
				}
				return err
			})
			if exists {
				h.activate()
			} else if err != nil || h.o.Mode == OnDemand {
				next = time.After(probeInterval)
			}
		}
		select {
		case <-h.wanted:
			return true
		case <-ctx.Done():
			return false
		case <-next:
		}
	}
}

// writerID returns the transactional id with which workers write the config topic.
func (h *Herder) writerID() string { return "connect-cluster-" + h.o.Worker.Config.String("group.id") }

func (h *Herder) withClient(ctx context.Context, f func(context.Context, *client.Client) error) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	cl, err := h.client.Connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	return f(ctx, cl)
}

// start connects and creates the topics, and repeats that until it works.
func (h *Herder) start(ctx context.Context) bool {
	for err := h.connect(ctx); err != nil; err = h.connect(ctx) {
		if ctx.Err() != nil {
			return false
		}
		h.setProblem(err)
		client.Sleep(ctx, retryDelay)
	}
	w := h.o.Worker
	h.offsets = store.NewOffsets(h.cl, &h.link, w.Topic("offset"), h.offsetGuard)
	if h.o.Mode == Standalone {
		if file := w.Config.String("offset.storage.file.filename"); file != "" {
			h.offsets = store.NewFileOffsets(file)
		}
		h.statuses = store.NewStatuses(nil, h.statusGuard)
		return true
	}
	h.member = group.NewMember(group.Options{
		Group:             w.Config.String("group.id"),
		Topics:            group.Topics{Config: w.Topic("config").Name, Status: w.Topic("status").Name},
		SessionTimeout:    w.Config.Millis("session.timeout.ms"),
		HeartbeatInterval: w.Config.Millis("heartbeat.interval.ms"),
		RebalanceTimeout:  w.Config.Millis("rebalance.timeout.ms"),
		MaxDelay:          w.Config.Millis("scheduled.rebalance.max.delay.ms"),
		Logger:            h.log,
	}, h.cl, membership{h})
	return true
}

func (h *Herder) connect(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if h.cl == nil {
		byKey := kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil))
		opts := append(h.link.Options(), kgo.ProducerLinger(0), kgo.UnknownTopicRetries(-1), byKey)
		if h.cl, err = h.client.Connect(ctx, opts...); err != nil {
			return err
		}
	}
	if err := h.cl.Ping(ctx); err != nil || h.o.Mode == Standalone {
		return err
	}
	if err := h.createTopics(ctx); err != nil {
		return err
	}

	if h.statuses == nil {
		h.statuses = store.NewStatuses(h.cl, h.statusGuard)
	}
	return h.findRival(ctx)
}

func (h *Herder) setProblem(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if fmt.Sprint(err) == fmt.Sprint(h.problem) {
		return
	}
	if err != nil && !mirrored.IsError(err) {
		h.log.Warn("the Connect worker cannot run connectors, and keeps trying", "event", "connect_unavailable", "error", err)
	}
	h.problem = err
	close(h.changed)
	h.changed = make(chan struct{})
}

func (h *Herder) notify() {
	select {
	case h.wake <- struct{}{}:
	default:
	}
}

func (h *Herder) running() []store.Job {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Keys(h.runners))
}

// repairStatuses has statuses written again that were lost, or overwritten by a job's previous worker or by a rival.
func (h *Herder) repairStatuses(ctx context.Context) {
	var javaReports int
	for client.Sleep(ctx, repairInterval) {
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		err := errors.Join(h.statuses.Flush(limited), h.statuses.Sync(limited))
		cancel()
		if err != nil {
			continue
		}

		suspicious := h.rival() != nil || h.statuses.JavaReports() != javaReports
		javaReports = h.statuses.JavaReports()

		h.mu.Lock()
		for job, r := range h.runners {
			if !h.statuses.Stored(job, r.published) {
				r.published = store.Status{}
				suspicious = true
			}
		}
		h.mu.Unlock()

		// Listing all groups is too costly to do without a sign.
		if suspicious {
			h.watchRival(ctx)
		}
	}
}

// membership is the herder as its group sees it.
type membership struct{ h *Herder }

// Jobs implements group.Worker.
func (m membership) Jobs(ctx context.Context) ([]store.Job, error) {
	snapshot, err := m.h.configs.Sync(ctx)
	return snapshot.Jobs(), err
}

// Assign implements group.Worker.
func (m membership) Assign(generation int32, jobs []store.Job) {
	m.h.mu.Lock()
	m.h.generation, m.h.assigned = generation, jobs
	m.h.mu.Unlock()
	m.h.setProblem(nil)
	m.h.notify()
}

// Running implements group.Worker.
func (m membership) Running() []store.Job { return m.h.running() }

// Unavailable implements group.Worker.
func (m membership) Unavailable(err error) {
	m.h.mu.Lock()
	m.h.assigned = nil
	m.h.mu.Unlock()
	m.h.setProblem(err)
	m.h.notify()
}
