package restorepoint

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// namedProblems is how many problems a broker reports.
const namedProblems = 5

// loader is this broker's part in a restore. Every replica fills its own log from the store, so no leader is a
// bottleneck, and all are in sync from the start.
type loader struct {
	engine *Engine
	wake   chan struct{}

	mu       sync.Mutex // guards what follows
	job      points.UUID
	cancel   context.CancelFunc
	contents *contents // nil until the job's point is read
	filler   *filler
	problems []error

	// groups is nil until the job's groups are read. Only the loader's goroutine uses it.
	groups *groupRestore
	// successors has the ids of the job's topics that the store knows of.
	successors sync.Map
}

func newLoader(e *Engine) *loader { return &loader{engine: e, wake: make(chan struct{}, 1)} }

func (l *loader) observe(image *metadata.Image) {
	l.mu.Lock()
	defer l.mu.Unlock()

	job := image.Backup().Job
	if l.cancel != nil && (job == nil || job.ID != l.job) {
		l.cancel()
	}
	if job != nil {
		cadence.Wake(l.wake)
	}
}

func (l *loader) run(ctx context.Context) {
	for ctx.Err() == nil {
		if job, running := l.begin(ctx); job != nil {
			l.work(running, job)
			l.end(ctx, job)
			continue
		}

		select {
		case <-ctx.Done():
		case <-l.wake:
		}
	}
}

// begin returns the job that is under way, or nil, and a context that ends with it.
func (l *loader) begin(ctx context.Context) (*points.Job, context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()

	job := l.engine.image().Backup().Job // under the lock, so that observe cannot miss its end
	if job != nil {
		l.job, l.filler = job.ID, newFiller(l.engine.repository(job.Folder))
		ctx, l.cancel = context.WithCancel(ctx)
	}
	return job, ctx
}

func (l *loader) end(ctx context.Context, job *points.Job) {
	l.mu.Lock()
	l.cancel()
	l.cancel = nil
	l.contents = nil
	l.filler = nil
	l.problems = nil
	l.mu.Unlock()
	l.groups = nil
	l.successors.Clear()

	if ctx.Err() == nil {
		l.engine.log.Info("a restore from a point is over", "event", "backup_restore_ended", "point", job.Point.String())
	}
}

// work fills the replicas, and tells the controller so until the job ends. Replicas may come and go meanwhile.
func (l *loader) work(ctx context.Context, job *points.Job) {
	pause := backoff.New(20*time.Millisecond, time.Second)
	for ctx.Err() == nil {
		problems := l.fill(ctx, job)
		if len(problems) == 0 {
			if _, err := l.engine.alter(ctx, points.Change{Loaded: job.ID}); err != nil {
				problems = []error{fmt.Errorf("tell the controller: %w", err)}
			}
		}

		l.note(ctx, problems)
		pause.Wait(ctx)
	}
}

func (l *loader) note(ctx context.Context, problems []error) {
	problems = slices.DeleteFunc(problems, func(err error) bool {
		return ctx.Err() != nil || errors.Is(err, replica.ErrNotFilling)
	})

	l.mu.Lock()
	defer l.mu.Unlock()
	if len(problems) > 0 && len(l.problems) == 0 {
		l.engine.log.Error("a restore from a point makes no progress; trying again", "event", "backup_restore_failed",
			"error", problems[0])
	}
	l.problems = problems[:min(len(problems), namedProblems)]
}

// fill copies what this broker's replicas lack.
func (l *loader) fill(ctx context.Context, job *points.Job) (problems []error) {
	c, err := l.open(ctx, job)
	if err != nil {
		return []error{err}
	}

	var targets []*target
	e, image := l.engine, l.engine.image()
	erasures := erasuresOf(image).byPartition
	for id, source := range job.Topics {
		topic := image.TopicByID(wire.UUID(id))
		for i := 0; topic != nil && i < len(topic.Partitions); i++ {
			if !slices.Contains(topic.Partitions[i].Replicas, e.cfg.NodeID) {
				continue
			}

			p, err := e.cfg.Replicas.PartitionByID(topic.ID, int32(i))
			switch part := c.parts[points.PartitionID{Topic: source, Index: int32(i)}]; {
			case errors.Is(err, code.KafkaStorageError):
				problems = append(problems, fmt.Errorf("the log of %s:%d cannot be opened", topic.Name, i))
			case err != nil:
				problems = append(problems, replica.ErrNotFilling)
			case part != nil: // or it was added since
				targets = append(targets, l.filler.targetOf(p, part, func() *erasedKeys {
					return erasedKeysOf(erasures[idOf(p)], p.Index(), e.cfg.Codecs, c.point.TakenAt)
				}))
			}
		}
	}
	problems = append(problems, l.filler.fill(ctx, targets)...)
	if err := l.noteSuccessors(ctx, job, c); err != nil {
		problems = append(problems, err)
	}

	if job.Groups && len(targets) > 0 {
		if err := l.restoreGroups(ctx, job, c); err != nil {
			problems = append(problems, err)
		}
	}
	return problems
}

func (l *loader) restoreGroups(ctx context.Context, job *points.Job, c *contents) (err error) {
	if l.groups == nil {
		l.groups, err = l.engine.newGroupRestore(ctx, l.engine.newPositionReader(job, c, l.filler.outcomes))
		if err != nil {
			return err
		}
	}

	// A coordinator's topic may be new, or its broker may not know the job yet. That passes, and is no reason for an alarm.
	pause := backoff.New(20*time.Millisecond, time.Second)
	for until := time.Now().Add(stepTimeout); ; {
		err := l.groups.run(ctx)
		if err == nil || time.Now().After(until) || !pause.Wait(ctx) {
			return err
		}
	}
}

// open returns the job's point.
func (l *loader) open(ctx context.Context, job *points.Job) (*contents, error) {
	if l.contents != nil { // only this goroutine sets it
		return l.contents, nil
	}

	s := l.engine.repository(job.Folder)
	heads, err := s.heads(ctx)
	if err != nil {
		return nil, err
	}

	i := slices.IndexFunc(heads, func(h points.Head) bool { return h.ID == job.Point })
	if i < 0 {
		return nil, readError(fmt.Sprintf("%s%015d-*.point", s.folder.Heads(), job.Point), objectstore.ErrNotFound)
	}
	c, err := s.open(ctx, heads[i])
	if err != nil {
		return nil, err
	}
	if !job.Whole {
		if l.filler.outcomes, err = l.engine.readOutcomes(ctx, s, c); err != nil {
			return nil, err
		}
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.contents = c
	return c, nil
}

// Point returns a partition of the restore that is under way, and its manifest in the point, which may be nil.
func (e *Engine) Point(ctx context.Context, id points.PartitionID) (points.Span, *tiering.Manifest, error) {
	pause := backoff.New(5*time.Millisecond, time.Second)
	for {
		job := e.image().Backup().Job
		if c := e.loader.contentsOf(job); c != nil {
			p := c.parts[points.PartitionID{Topic: job.Topics[id.Topic], Index: id.Index}]
			if p == nil {
				return points.Span{}, nil, nil
			}

			m, err := e.repository(job.Folder).manifest(ctx, p)
			return p.Span, m, err
		}

		if !pause.Wait(ctx) {
			return points.Span{}, nil, ctx.Err()
		}
	}
}

// contentsOf returns the point of a job, or nil if it is not read yet. job may be nil.
func (l *loader) contentsOf(job *points.Job) *contents {
	l.mu.Lock()
	defer l.mu.Unlock()

	if job == nil || job.ID != l.job {
		return nil
	}
	return l.contents
}

func (l *loader) report() *result {
	r := new(result)
	l.mu.Lock()
	problems := slices.Clone(l.problems)
	if l.filler != nil {
		r.Progress = points.Progress{Bytes: l.filler.bytes.Load(), Total: l.filler.total.Load()}
	}
	l.mu.Unlock()

	for _, err := range append(problems, l.engine.cfg.Tiers.RestoreFailures(namedProblems)...) {
		r.Problems = append(r.Problems, fmt.Sprintf("broker %d: %v", l.engine.cfg.NodeID, err))
		if failed, ok := errors.AsType[*objectstore.Error](err); ok {
			err = readError(failed.Key, failed)
		}
		if damage, lost := damageOf(err); lost {
			r.Damage = append(r.Damage, damage)
		}
	}
	return r
}
