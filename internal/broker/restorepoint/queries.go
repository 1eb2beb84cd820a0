package restorepoint

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/backup"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

const (
	// createWait is how long a query waits for a new point.
	createWait = time.Second
	// statusTimeout is how long a query for the status waits for other brokers.
	statusTimeout = 2 * time.Second
)

// Answer answers a client, whose rights the caller has checked.
func (e *Engine) Answer(ctx context.Context, q *points.Query) (a *points.Answer, err error) {
	a = &points.Answer{Store: objectstore.Name(e.cfg.Store)}
	switch {
	case q.Status:
		a.Status = e.status(ctx)
	case q.List != nil:
		a.Listing, err = e.catalog.list(ctx, q.List.Cluster)
	case q.Create != nil:
		a.Creation, err = e.create(ctx, *q.Create)
	case q.Verify != nil:
		a.Verification, err = e.catalog.verify(ctx, q.Verify)
	case q.Delete != nil:
		err = e.catalog.remove(ctx, q.Delete)
		_, _ = e.askCheckpointer(ctx, &step{Kind: stepDeleted}) // otherwise it notices within an hour
	case q.Release != nil:
		err = e.catalog.release(ctx, q.Release)
		_, _ = e.askCheckpointer(ctx, &step{Kind: stepDeleted})
	case q.Restore != nil:
		a.Plan, err = e.catalog.plan(ctx, q.Restore)
	default:
		err = code.Errorf(code.InvalidRequest, "broker %d does not know this query about restore points", e.cfg.NodeID)
	}
	return a, err
}

func (e *Engine) askCheckpointer(ctx context.Context, s *step) (*result, error) {
	checkpointer := backup.Writer(e.image(), e.cfg.NodeID)
	if checkpointer < 0 {
		return nil, code.Errorf(code.BrokerNotAvailable, "no broker with a store is active")
	}
	return e.ask(ctx, checkpointer, s)
}

// create waits a while for a point. The checkpointer may change meanwhile, and the ticket tells the next one what is wanted.
func (e *Engine) create(ctx context.Context, q points.CreateQuery) (*points.Creation, error) {
	if off := e.options(e.image()).off; off != "" {
		return nil, code.Errorf(code.PolicyViolation, "%s", off)
	}
	if err := checkPinQuery(q.Pin); err != nil {
		return nil, err
	}
	if q.Ticket == nil {
		q.Ticket = new(noTicket)
	}

	pause := backoff.New(2*time.Millisecond, 100*time.Millisecond)
	for until := time.Now().Add(createWait); ; {
		r, err := e.askCheckpointer(ctx, &step{Kind: stepCreate, Create: &q})
		switch {
		case code.Of(err) == code.PolicyViolation:
			return nil, err
		case err != nil:
			r = &result{Creation: &points.Creation{Ticket: *q.Ticket, Failure: reasonOf(err)}}
		}

		q.Ticket = &r.Creation.Ticket
		if r.Creation.Point != nil || time.Now().After(until) || !pause.Wait(ctx) {
			return r.Creation, nil
		}
	}
}

func (e *Engine) status(ctx context.Context) *points.Status {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()

	image := e.image()
	s := e.checkpointer.tracker.status(e, time.Now())
	s.Broker = backup.Writer(image, e.cfg.NodeID)
	if r, err := e.askCheckpointer(ctx, &step{Kind: stepStatus}); err == nil {
		s = r.Status
	} else if s.Off == "" {
		s.Late = reasonOf(err)
	}

	s.Restored = image.Backup().Restored
	if image.Backup().Job != nil {
		s.Restore = e.restoreStatus(ctx, image)
	}
	return s
}

func (e *Engine) restoreStatus(ctx context.Context, image *metadata.Image) *points.RestoreStatus {
	job := image.Backup().Job
	s := &points.RestoreStatus{Source: job.Source, Whole: job.Whole, Merge: job.Merge, Topic: job.Topic, Waiting: []int32{}}
	for id := range job.Topics {
		if t := image.TopicByID(wire.UUID(id)); t != nil {
			describeWait(image, t, s)
		}
	}
	slices.Sort(s.Waiting)
	slices.Sort(s.Problems)
	s.Problems = s.Problems[:min(len(s.Problems), namedProblems)]

	all := e.askAll(ctx, participants(image), &step{Kind: stepLoading})
	if err := all.firstError(); err != nil {
		s.Problems = append(s.Problems, reasonOf(err))
	}
	for _, broker := range all.responders() {
		r := all.results[broker]
		s.Bytes, s.Total = s.Bytes+r.Progress.Bytes, s.Total+r.Progress.Total
		s.Problems = append(s.Problems, r.Problems...)

		for _, d := range r.Damage {
			if !slices.Contains(s.Damage, d) {
				s.Damage = append(s.Damage, d)
			}
		}
	}
	return s
}

// describeWait adds what the metadata says about a topic that is being restored.
func describeWait(image *metadata.Image, t *metadata.Topic, s *points.RestoreStatus) {
	job := image.Backup().Job
	if !job.OfCluster() && job.Topic == "" {
		s.Topic = t.Name
	}

	for i, p := range t.Partitions {
		if p.Leader == metadata.NoLeader {
			problem := fmt.Sprintf("%s:%d has no leader; start one of the brokers %v", t.Name, i, p.Replicas)
			s.Problems = append(s.Problems, problem)
		}

		for _, id := range p.ISR {
			epoch, loaded := job.Loaded[id]
			if b := image.Broker(id); (!loaded || b == nil || b.Epoch != epoch) && !slices.Contains(s.Waiting, id) {
				s.Waiting = append(s.Waiting, id)
			}
		}
	}
}
