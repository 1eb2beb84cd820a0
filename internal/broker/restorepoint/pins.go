package restorepoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// outcomeLifetime is how long the outcome of a request for a pin waits for its client.
const outcomeLifetime = 10 * time.Minute

// pins returns the pins by their keys. Some may belong to points that were deleted.
func (s repository) pins(ctx context.Context) (map[string]points.Pin, error) {
	all := map[string]points.Pin{}
	err := s.store.List(ctx, s.folder.Pins(), func(o objectstore.Object) error {
		if pin, ok := s.folder.ParsePin(o.Key); ok {
			all[o.Key] = pin
		}
		return nil
	})
	return all, err
}

// deletePins deletes the pins that doomed accepts.
func (s repository) deletePins(ctx context.Context, all map[string]points.Pin, doomed func(points.Pin) bool) error {
	keys := slices.DeleteFunc(slices.Collect(maps.Keys(all)), func(key string) bool { return !doomed(all[key]) })
	return inParallel(ctx, keys, func(ctx context.Context, key string) error { return s.store.Delete(ctx, key) })
}

// findHead returns the head of a point among some that are sorted.
func findHead(heads []points.Head, id points.ID) (points.Head, bool) {
	i, found := slices.BinarySearchFunc(heads, id, func(h points.Head, id points.ID) int { return cmp.Compare(h.ID, id) })
	if !found {
		return points.Head{}, false
	}
	return heads[i], true
}

// checkPinQuery fails if a cluster cannot keep a point as a client asks.
func checkPinQuery(q *points.PinQuery) error {
	if q == nil {
		return nil
	}

	if err := points.CheckName(q.Name); q.Name != "" && err != nil {
		return code.Errorf(code.PolicyViolation, "%v", err)
	}
	if q.KeepMs < 0 {
		return code.Errorf(code.PolicyViolation, "a point cannot be kept for %d ms", q.KeepMs)
	}
	return nil
}

// pinRequest asks for a pin on a point that was begun after ticket.
type pinRequest struct {
	points.PinQuery
	ticket points.ID
	full   bool
}

// pinOutcome is what has become of a pinRequest. The zero value is a request that waits.
type pinOutcome struct {
	// doneAt is zero until point or refusal is set. pin is nil if the point is incomplete.
	doneAt  time.Time
	point   *points.Summary
	pin     *points.Pin
	refusal error
	// failure says why the last try has failed.
	failure error
}

// pinRequests is the queue of clients' requests. The checkpointer's goroutine works it off, between taking a point and
// deleting expired ones. If the client pinned the point in a second step, a short retention could delete it in between.
type pinRequests struct {
	mu       sync.Mutex
	outcomes map[pinRequest]pinOutcome
}

// add queues a request unless it is known, and returns its outcome so far.
func (p *pinRequests) add(r pinRequest) pinOutcome {
	p.mu.Lock()
	defer p.mu.Unlock()

	maps.DeleteFunc(p.outcomes, func(_ pinRequest, o pinOutcome) bool {
		return !o.doneAt.IsZero() && time.Since(o.doneAt) > outcomeLifetime
	})
	if p.outcomes == nil {
		p.outcomes = map[pinRequest]pinOutcome{}
	}

	outcome := p.outcomes[r]
	p.outcomes[r] = outcome
	return outcome
}

func (p *pinRequests) waiting() (all []pinRequest) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for r, o := range p.outcomes {
		if o.doneAt.IsZero() {
			all = append(all, r)
		}
	}
	return all
}

func (p *pinRequests) set(r pinRequest, o pinOutcome) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.outcomes[r] = o
}

// clear forgets all requests. Their clients repeat them to the next checkpointer.
func (p *pinRequests) clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.outcomes)
}

// awaitPin adapts the answer to a query with a pin, which is done only once that is stored. Any goroutine may call it.
func (k *checkpointer) awaitPin(q *points.CreateQuery, c *points.Creation) error {
	o := k.pinRequests.add(pinRequest{PinQuery: *q.Pin, ticket: c.Ticket, full: q.Full})
	if o.failure != nil {
		c.Failure = reasonOf(o.failure)
	}

	// The point may have been stored before the request was queued, and then nothing else wakes the checkpointer.
	if c.Point != nil && o.doneAt.IsZero() {
		cadence.Wake(k.wake)
	}

	c.Point = o.point
	c.Pin = o.pin
	return o.refusal
}

// pinRequested pins the last point for the requests that it satisfies.
func (k *checkpointer) pinRequested(ctx context.Context) {
	for _, r := range k.pinRequests.waiting() {
		point := k.tracker.pointFor(pointRequest{point: true, full: r.full, ticket: r.ticket})
		if point == nil {
			continue
		}

		o, err := k.pin(ctx, r, point)
		switch {
		case err == nil:
			o.doneAt = time.Now()
		case errors.Is(err, code.PolicyViolation):
			o = pinOutcome{doneAt: time.Now(), refusal: err}
		default:
			o = pinOutcome{failure: err}
		}
		k.pinRequests.set(r, o)
	}
}

func (k *checkpointer) pin(ctx context.Context, r pinRequest, point *points.Summary) (pinOutcome, error) {
	if !point.Complete() { // nobody should rely on it
		return pinOutcome{point: point}, nil
	}

	e := k.engine
	s := e.repository(e.image().PointsFolder())
	heads, err := s.heads(ctx)
	if err != nil {
		return pinOutcome{}, err
	}
	existing, err := s.pins(ctx)
	if err != nil {
		return pinOutcome{}, err
	}

	for _, other := range existing {
		head, exists := findHead(heads, other.Point)
		switch {
		case !exists || r.Name == "" || other.Name != r.Name:
		case other.Point > r.ticket: // an earlier checkpointer has served this request, and could not say so
			summary, err := e.catalog.summary(ctx, s, head)
			return pinOutcome{point: summary, pin: &other}, err
		default:
			return pinOutcome{}, code.Errorf(code.PolicyViolation, "point %s has the name %s already", other.Point, r.Name)
		}
	}
	if _, exists := findHead(heads, point.ID); !exists {
		return pinOutcome{}, code.Errorf(code.PolicyViolation, "somebody has deleted the new point %s", point.ID)
	}

	// A checkpointer that has been replaced must not pin the point, because the next one may be deleting it.
	if _, err := e.alter(ctx, points.Change{Confirm: k.latest}); err != nil {
		return pinOutcome{}, fmt.Errorf("confirm with the controller: %w", err)
	}

	pin := points.Pin{Point: point.ID, Name: r.Name}
	if r.KeepMs > 0 {
		pin.UntilMs = point.TakenAt.Add(millis(r.KeepMs)).UnixMilli()
	}
	return pinOutcome{point: point, pin: &pin}, s.put(ctx, s.folder.PinKey(pin), nil)
}
