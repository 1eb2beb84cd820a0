// Package engine runs a topology on a Kafka cluster.
//
// An instance has threads, and each thread is a member of the application's group with its own transactional producer. A thread
// works in sessions. After any failure that leaves a commit in doubt, it drops its tasks and their uncommitted state, and starts a
// new session from what the cluster has committed.
package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cancellation"
	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/kafka/incarnation"
	"github.com/klamm/klamm/internal/kafka/loss"
	shared "github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/streams/internal/group"
	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

const (
	requestTimeout = 5 * time.Second
	retryDelay     = 100 * time.Millisecond
	// sharedIdleTimeout closes the unused connections of an instance that shares its process with many others.
	// It is longer than the default interval of heartbeats.
	sharedIdleTimeout = 7 * time.Second
	// checkpointInterval limits how much has to be restored after a crash.
	checkpointInterval = 30 * time.Second
	// cleanupInterval is about how long the state of a task that has moved away is kept.
	cleanupInterval = 10 * time.Minute
)

// Options configure an Instance. All are set, unless they say otherwise.
type Options struct {
	Topology *task.Topology
	// Client has the options that every client needs to reach the cluster.
	Client []kgo.Opt
	// Admin is from NewClient, and shared with other instances. If it is nil, the instance has its own.
	Admin *kgo.Client
	// Dir holds the local state. If it is empty, the state is in memory.
	Dir         string
	MemoryBytes int64
	Threads     int
	// AtLeastOnce commits without transactions.
	AtLeastOnce    bool
	CommitInterval time.Duration
	// BacklogCommitInterval replaces CommitInterval while the input has a backlog. It is not shorter.
	BacklogCommitInterval time.Duration
	// Bounded ends the run when the input has been processed.
	Bounded bool
	// ReplicationFactor is for internal topics; -1 is the brokers' default.
	ReplicationFactor int16
	BadRecords        task.BadRecordPolicy
	// SkipDeletedRecords lets a task pass over input that was deleted before it was read.
	SkipDeletedRecords bool
	// RequireOutputs keeps the brokers from creating a missing output topic.
	RequireOutputs bool
	// MaxRecordBytes and TransactionTimeout are 0 to derive them. Rack may be empty.
	MaxRecordBytes     int
	TransactionTimeout time.Duration
	Compression        kgo.CompressionCodec
	Rack               string
	// MaxTimeAhead and OnLate are as in task.Env. Upstream returns other applications that may write the sources, and may be nil.
	MaxTimeAhead time.Duration
	OnLate       func(task.LateRecord)
	Upstream     func() []*task.Topology
	// Group has the options for members that do not depend on a session.
	Group      group.Options
	Logger     *slog.Logger
	Registerer prometheus.Registerer // may be nil
}

// Instance is one process of an application.
type Instance struct {
	o Options
	// declared is o.Topology without the topics that match its patterns. It never changes, so any goroutine may use it.
	declared *task.Topology
	budget   budget
	metrics  *metrics
	board    *board
	// diverged has the changelogs, as topicPartition, that have lost records which the local copy has.
	diverged sync.Map
	warnings warnings
	waits    waits

	// Set by Run.
	job         *loss.Job
	identity    identity
	db          *state.DB
	admin       *kgo.Client
	restorer    *restorer
	incarnation string             // the cluster's incarnation.Info.History; db belongs to it
	orphans     kadm.ListedOffsets // see findOrphans
	ended       atomic.Bool        // the bounded input is processed
}

// New returns an instance that is not running yet.
func New(o Options) *Instance {
	in := &Instance{o: o, budget: divideBudget(o), board: newBoard()}
	in.declared = o.Topology
	in.identity.dir = o.Dir
	in.metrics = newMetrics(o.Topology.ApplicationID, in.board)
	return in
}

// Run processes records until ctx ends, the bounded input ends, or an error stops it. It may be called once. Damaged local state
// does not stop it.
func (in *Instance) Run(ctx context.Context) error {
	if in.o.Registerer != nil {
		if err := in.o.Registerer.Register(in.metrics); err != nil {
			return err
		}
		defer in.o.Registerer.Unregister(in.metrics)
	}
	processBallast.acquire(in.budget.ballast, in.budget.heapFloor)
	defer processBallast.release()

	in.job = in.jobOf(ctx)
	for _, warning := range in.declared.Warnings {
		in.warnings.warn(in.o.Logger, "streams_topology_warning", warning)
	}

	delays := backoff.New(retryDelay, maxRestartDelay)
	for {
		err := in.runOnState(ctx)
		_, restart := errors.AsType[restartError](err)
		switch {
		case errors.Is(err, state.ErrDamaged):
			if err := in.setStateAside(err); err != nil {
				return err
			}
		case restart, errors.Is(err, incarnation.ErrChanged): // this affects all threads
			if errors.Is(err, errSameID) {
				if err := in.identity.renew(); err != nil {
					return err
				}
			}
			in.metrics.restarts.Inc()
			in.o.Logger.Warn("going back to the last commit", "event", "streams_session_restarted", "error", err)
		default:
			return err
		}

		if in.ended.Load() {
			return nil
		}
		delays.Wait(ctx)
		if ctx.Err() != nil {
			return in.stopped(ctx)
		}
	}
}

// setStateAside makes room for an empty database, which the next run restores from the changelogs.
func (in *Instance) setStateAside(damage error) error {
	if in.o.Dir == "" {
		return damage // memory is not damaged, so this is a bug
	}
	aside, err := state.SetAside(in.o.Dir, processIDFile, committedFile)
	if err != nil {
		return fmt.Errorf("%w; they cannot be set aside: %w; delete %s, and the state is restored from the changelogs",
			damage, err, in.o.Dir)
	}

	in.metrics.damaged.Inc()
	in.o.Logger.Error("the local state is damaged; it was set aside, and is restored from the changelogs",
		"event", "streams_state_damaged",
		"directory", in.o.Dir, "moved_to", aside, "error", damage)
	return nil
}

// runOnState opens the local state, and processes records until ctx ends or something fails.
func (in *Instance) runOnState(ctx context.Context) (err error) {
	in.db, err = state.Open(state.Options{
		Dir:             in.o.Dir,
		MemoryBytes:     int64(in.budget.database),
		SpareCacheBytes: int64(in.budget.spareCache),
		Logger:          in.o.Logger,
		NoStores:        !in.declared.HasState(),
	})
	switch {
	case errors.Is(err, state.ErrDamaged):
		return err
	case errors.Is(err, state.ErrLocked):
		return fmt.Errorf("%w; give each instance its own StateDir", err)
	case err != nil:
		return fmt.Errorf("%w; choose another StateDir, and the state is restored from the changelogs", err)
	}
	defer func() {
		in.board.close()
		err = errors.Join(err, in.db.Close())
		if failure := in.db.Err(); failure != nil {
			err = failure // other errors may only follow from it
		}
	}()

	if err := in.identity.load(); err != nil {
		return err
	}
	in.admin = in.o.Admin
	if in.admin == nil {
		if in.admin, err = in.connect("admin"); err != nil {
			return err
		}
		defer in.admin.Close()
	}
	if loss.JobOf(ctx) == nil && !in.declared.IsPool() { // otherwise its host knows when an attempt begins
		defer in.job.Begin(ctx, in.admin)()
	}

	// Pebble repeats a read of a damaged file without a pause, so a failure also ends the waits for the brokers.
	runCtx, stop := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer stop()
	watcher.Go(func() {
		select {
		case <-in.db.Failed():
			stop()
		case <-runCtx.Done():
		}
	})

	err = in.runInIncarnation(runCtx)
	interrupted := ctx.Err() != nil &&
		(errors.Is(err, context.Canceled) || errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx)))
	if err != nil && !interrupted {
		return err
	}
	return in.stopped(ctx)
}

// stopped returns the result of a run that has met no error.
func (in *Instance) stopped(ctx context.Context) error {
	if in.o.Bounded && !in.ended.Load() {
		return fmt.Errorf("stopped before the end of the bounded input: %w; the next run continues from the last commit",
			cancellation.Wrap(ctx, ctx.Err()))
	}
	return nil
}

func (in *Instance) run(ctx context.Context) error {
	first, err := in.prepareTopics(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(in.checkOutputs(ctx, first), in.checkFormats(ctx), in.checkOffsetsExist(ctx)); err != nil {
		return err
	}
	in.findOrphans(ctx)

	if !in.o.Topology.HasState() {
		in.board.open(in.db)
		return in.runThreads(ctx)
	}
	return in.runWithStores(ctx, first)
}

// runWithStores runs the threads beside the goroutines that restore and maintain their state.
func (in *Instance) runWithStores(ctx context.Context, first *topics) error {
	cl, err := in.connect("restore")
	if err != nil {
		return err
	}
	defer cl.Close()
	in.restorer = newRestorer(ctx, in, cl)

	// The threads commit once more when they are stopped, and need the rest until then.
	threadsCtx, stopThreads := context.WithCancelCause(ctx)
	defer stopThreads(nil)
	supportCtx, stopSupport := context.WithCancel(context.WithoutCancel(ctx))
	var support errgroup.Group
	start := func(run func(context.Context) error) {
		support.Go(func() (err error) {
			defer func() {
				if supportCtx.Err() == nil {
					stopThreads(err)
				} else {
					err = nil
				}
			}()
			defer catchFailure(&err)
			return run(supportCtx)
		})
	}
	start(func(ctx context.Context) error { in.restorer.fetcher.Run(ctx); return nil })
	start(in.maintain)
	if in.o.Topology.IsPool() {
		start(in.compactViews)
	}
	err = in.restorer.startGlobals(threadsCtx, first, start)
	if err == nil {
		err = in.runThreads(threadsCtx)
	}
	stopSupport()
	if failed := support.Wait(); failed != nil {
		return failed
	}
	return err
}

func (in *Instance) runThreads(ctx context.Context) error {
	if len(in.o.Topology.Subtopologies) == 0 && !in.o.Bounded {
		<-ctx.Done() // only global tables
		return nil
	}
	threads, ctx := errgroup.WithContext(ctx)
	for i := range in.o.Threads {
		t := &thread{in: in, name: fmt.Sprintf("%s-%s-%d", in.o.Topology.ApplicationID, in.identity.id, i+1)}
		t.log = in.o.Logger.With("thread", i+1)
		threads.Go(func() error { return t.run(ctx) })
	}
	return threads.Wait()
}

// maintain writes the state to disk, and deletes the state of tasks that have been elsewhere for a while.
func (in *Instance) maintain(ctx context.Context) error {
	checkpoint, cleanup := time.Tick(checkpointInterval), time.Tick(cleanupInterval)
	var away []task.ID
	for {
		select {
		case <-checkpoint:
			if in.o.Topology.IsPool() {
				if err := in.clearDroppedViews(in.o.Topology.Subtopologies[0].Pool); err != nil {
					return err
				}
			}
			if err := in.db.Checkpoint(); err != nil {
				return err
			}
		case <-cleanup:
			before := away
			away = in.board.tasksElsewhere(in.o.Topology)
			for _, id := range away {
				if slices.Contains(before, id) {
					if err := in.clearTask(ctx, id); err != nil {
						return err
					}
				}
			}
		case <-ctx.Done():
			return nil
		}
	}
}

func (in *Instance) clearTask(ctx context.Context, id task.ID) error {
	ctx, cancel := context.WithTimeout(ctx, retryDelay)
	defer cancel()
	if in.board.claim(ctx, id, Standby) != nil {
		return nil // it has just come back
	}
	defer in.board.release(id)
	for _, store := range in.o.Topology.Subtopologies[id.Subtopology].Stores {
		if err := in.db.Clear(&store.Spec, id.Partition); err != nil {
			return err
		}
	}
	return nil
}

// connect returns a client, which connects on its first request.
func (in *Instance) connect(clientID string, opts ...kgo.Opt) (*kgo.Client, error) {
	if in.o.Admin != nil {
		opts = append(opts, kgo.ConnIdleTimeout(sharedIdleTimeout))
	}

	return NewClient(in.o.Topology.ApplicationID+"-"+clientID, slices.Concat(in.o.Client, opts))
}

// NewClient returns a client with the timeouts that instances expect.
func NewClient(id string, opts []kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{
		kgo.ClientID(id),
		kgo.RequestTimeoutOverhead(requestTimeout),
		kgo.DialTimeout(requestTimeout),
		kgo.MetadataMinAge(retryDelay),
		kgo.DisableClientMetrics(),
	}, opts...)...)
}

// newFetcher returns a fetcher that reports its stalls, and charges the memory budget of ctx if there is one.
func (in *Instance) newFetcher(ctx context.Context, cl *kgo.Client, partitionBytes int32, memoryBytes int) *fetch.Fetcher {
	return fetch.New(cl, in.fetcherOptions(ctx, partitionBytes, memoryBytes))
}

// inputOptions returns the options of a fetcher for the group's own partitions.
func (in *Instance) inputOptions(ctx context.Context) fetch.Options {
	o := in.fetcherOptions(ctx, inputBytes, in.budget.fetched)
	o.InOrder = true
	return o
}

func (in *Instance) fetcherOptions(ctx context.Context, partitionBytes int32, memoryBytes int) fetch.Options {
	return fetch.Options{
		PartitionBytes: partitionBytes,
		MemoryBytes:    memoryBytes,
		Memory:         shared.PoolOf(ctx).Lease(shared.ReadAhead),
		MayRest:        !in.o.Topology.WatchesIdleInputs(),
		Observer:       in.admin,
		Rack:           in.o.Rack,
		OnStall: func(err error) {
			in.metrics.stalls.Inc()
			in.o.Logger.Warn("cannot fetch records, and keeps trying", "event", "streams_fetch_stalled", "error", err)
		},
	}
}

// retry calls f until it succeeds, fails for good, or ctx ends. It logs once if that takes a while.
func (in *Instance) retry(ctx context.Context, what string, f func(context.Context) error) error {
	w := in.waits.begin(what)
	defer in.waits.end(w)

	for logged := false; ; {
		attemptCtx, cancel := context.WithTimeout(ctx, requestTimeout)
		err := f(attemptCtx)
		if cancel(); ctx.Err() != nil {
			return ctx.Err()
		}
		if !errclass.IsTransient(err) || errors.Is(err, incarnation.ErrChanged) {
			return wrap(what, err)
		}

		in.waits.update(w, what, err)
		if !logged && time.Since(w.since) > requestTimeout {
			in.o.Logger.Warn("waiting for the cluster", "event", "streams_waiting", "to", what, "error", err)
			logged = true
		}
		backoff.Sleep(ctx, retryDelay)
	}
}

func wrap(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", what, err)
}

// catchFailure turns a panic of the database into an error. It must be deferred.
func catchFailure(err *error) {
	switch p := recover().(type) {
	case nil:
	case *state.Failure:
		*err = p
	default:
		panic(p)
	}
}
