package restorepoint

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/barrier"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/protocol/points"
)

// lease is how long a broker keeps a cut without a word from the checkpointer.
const lease = time.Minute

// holder is a leader's part in taking a point: it holds the high watermarks, and keeps the cut until it is uploaded.
type holder struct {
	engine *Engine
	wake   chan struct{}

	mu    sync.Mutex // guards round and its fields
	round *round
}

// round is one try at a cut.
type round struct {
	point   points.ID
	try     int
	heardAt time.Time

	// led are the included partitions that this broker leads. hold is nil until they are held.
	led  []*replica.Partition
	hold *barrier.Hold

	uploader *uploader
	started  bool // the uploader's goroutine
}

// members returns the partitions that are held, or were.
func (r *round) members() []barrier.Member {
	if r.hold == nil {
		return nil
	}
	return r.hold.Members
}

func newHolder(e *Engine) *holder { return &holder{engine: e, wake: make(chan struct{}, 1)} }

// run starts the uploads, and ends a round whose checkpointer is gone.
func (h *holder) run(ctx context.Context) {
	var uploads sync.WaitGroup
	defer uploads.Wait()
	defer h.replace(nil)

	for {
		var due <-chan time.Time
		if h.tend(ctx, &uploads) {
			due = time.After(time.Second)
		}

		select {
		case <-ctx.Done():
			return
		case <-h.wake:
		case <-due:
		}
	}
}

// tend reports whether a round is left to look after.
func (h *holder) tend(ctx context.Context, uploads *sync.WaitGroup) bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	r := h.round
	if r == nil {
		return false
	}
	if time.Since(r.heardAt) > lease {
		r.close()
		h.round = nil
		return false
	}

	if r.uploader != nil && !r.started {
		r.started = true
		uploads.Go(func() { r.uploader.run(ctx) })
	}
	for _, m := range r.members() {
		if m.Cut != nil && m.Cut.Crowds() {
			m.Cut.Close()
		}
	}
	return true
}

func (h *holder) replace(next *round) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.round != nil {
		h.round.close()
	}
	h.round = next
	cadence.Wake(h.wake)
}

// prepare does all that the hold does not have to wait for.
func (h *holder) prepare(ctx context.Context, s *step) error {
	// The tier then knows that the point has begun, and the cut has no manifest from before.
	e, pause := h.engine, backoff.New(time.Millisecond, 100*time.Millisecond)
	for offset, _ := e.image().Offset(); offset < s.Offset; offset, _ = e.image().Offset() {
		if !pause.Wait(ctx) {
			return fmt.Errorf("the metadata of broker %d is behind", e.cfg.NodeID)
		}
	}

	included := points.SetOf(s.Topics)
	r := &round{point: s.Point, try: s.Try, heardAt: time.Now()}
	for _, p := range e.cfg.Replicas.All() {
		if _, leads := p.Leading(); leads && included[idOf(p).Topic] {
			r.led = append(r.led, p)
		}
	}
	h.replace(r)
	return nil
}

// find returns the round that a step belongs to. mu is held.
func (h *holder) find(s *step) (*round, error) {
	r := h.round
	if r == nil || r.point != s.Point || r.try != s.Try {
		return nil, fmt.Errorf("broker %d has restarted, or has given up the point", h.engine.cfg.NodeID)
	}

	r.heardAt = time.Now()
	return r, nil
}

func (h *holder) hold(s *step) error {
	h.mu.Lock()
	defer h.mu.Unlock()

	r, err := h.find(s)
	if err == nil && r.hold == nil {
		r.hold = barrier.Begin(r.led, millis(s.LimitMs))
	}
	return err
}

func (h *holder) release(s *step) (*result, error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	r, err := h.find(s)
	if err != nil {
		return nil, err
	}
	if r.hold == nil || !r.hold.Release() {
		r.close() // a hold that is still on its way must not begin
		h.round = nil
		return &result{}, nil
	}

	out := &result{Lasted: true, HoldMicros: r.hold.Duration().Microseconds()}
	held := map[*replica.Partition]bool{}
	for _, m := range r.members() {
		held[m.Replica] = true
		out.Parts = append(out.Parts, partOfMember(m))
	}

	// The others come after the hold, so that no group in the cut is past their ends.
	for _, p := range h.engine.cfg.Replicas.All() {
		if epoch, leads := p.Leading(); leads && !held[p] {
			end := p.Log().Bounds().End
			span := points.Span{Start: end, From: end, End: end, Epoch: -1}
			out.Ends = append(out.Ends, part{PartitionID: idOf(p), LeaderEpoch: epoch, Span: span})
		}
	}
	return out, nil
}

func partOfMember(m barrier.Member) part {
	if m.Cut == nil {
		_, epoch := m.Replica.Leader()
		return part{PartitionID: idOf(m.Replica), LeaderEpoch: epoch, Error: reasonOf(m.Err)}
	}
	return partOf(m.Replica, m.Cut.LeaderEpoch, m.Cut.Start, m.Cut.End, m.Cut.Tier, m.Cut.EpochAt)
}

func (h *holder) upload(s *step) (*result, error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	r, err := h.find(s)
	if err != nil {
		return nil, err
	}
	if r.uploader == nil {
		r.uploader = newUploader(h.engine, r.point, r.members(), s.Tasks)
		cadence.Wake(h.wake)
	}
	return r.uploader.report(), nil
}

func (h *holder) end(point points.ID) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.round != nil && h.round.point == point {
		h.round.close()
		h.round = nil
	}
}

func (r *round) close() {
	if r.uploader != nil {
		r.uploader.stop()
	}
	if r.hold != nil {
		r.hold.Close()
	}
}
