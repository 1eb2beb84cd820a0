package cut

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/barrier"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/cuts"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// The kinds of steps. Brokers of different releases exchange them, so their names and fields stay.
const (
	stepPrepare = "prepare" // find the partitions that you lead
	stepHold    = "hold"    // hold their high watermarks
	stepRelease = "release" // let them go, and answer with a cut of them
)

// stepTimeout limits a step. A broker forgets a cut that has got no further after as long.
const stepTimeout = 5 * time.Second

// step is what the coordinator of a cut asks of a broker.
type step struct {
	Kind string `json:"kind"`
	Cut  uint64 `json:"cut"`
	// LimitMs is when the broker ends a hold by itself.
	LimitMs int64 `json:"limit_ms,omitempty"`
}

// Serve answers a step from another broker. Such a request has the field tagged.Cut.
func (e *Engine) Serve(q *wire.BackupStepRequest) *wire.BackupStepResponse {
	a := new(wire.BackupStepResponse)

	var s step
	err := json.Unmarshal(q.Step, &s)
	if err == nil {
		a.Result, err = e.holder.serve(s)
	}

	if err != nil {
		a.ErrorCode = int16(code.InvalidRequest)
		a.ErrorMessage = new(err.Error())
	}
	return a
}

// ask has a broker, which may be this one, take a step.
func (e *Engine) ask(ctx context.Context, broker int32, s step) ([]byte, error) {
	if broker == e.cfg.NodeID {
		return e.holder.serve(s)
	}

	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()

	text, _ := json.Marshal(s) // it has only texts and numbers
	response, err := e.cfg.Send(ctx, broker, &wire.BackupStepRequest{Step: text, Tags: wire.OneTag(tagged.Cut, nil)})
	if err != nil {
		return nil, fmt.Errorf("it does not answer: %w", err)
	}

	switch a := response.(*wire.BackupStepResponse); {
	case a.ErrorMessage != nil:
		return nil, errors.New(*a.ErrorMessage)
	case a.ErrorCode != 0:
		return nil, code.Error(a.ErrorCode)
	default:
		return a.Result, nil
	}
}

// holder is a broker's part in cuts. Several coordinators may each have one under way.
type holder struct {
	replicas *replica.Set

	mu     sync.Mutex // guards rounds and their fields
	rounds map[uint64]*round
}

// round is one cut from its preparation to its release.
type round struct {
	led    []*replica.Partition
	hold   *barrier.Hold // nil until it begins
	expiry *time.Timer
}

var (
	errForgotten = errors.New("it has restarted, or has given up the cut")
	errMoved     = errors.New("it has ended its hold too early, because the brokers answer too slowly")
)

func (h *holder) serve(s step) ([]byte, error) {
	switch s.Kind {
	case stepPrepare:
		h.prepare(s.Cut)
		return nil, nil
	case stepHold:
		return nil, h.hold(s.Cut, time.Duration(s.LimitMs)*time.Millisecond)
	case stepRelease:
		return h.release(s.Cut)
	}
	return nil, fmt.Errorf("it does not know the step %q", s.Kind)
}

// prepare does all that the hold does not have to wait for.
func (h *holder) prepare(id uint64) {
	r := &round{}
	for _, p := range h.replicas.All() {
		if _, leads := p.Leading(); leads {
			r.led = append(r.led, p)
		}
	}

	h.mu.Lock()
	defer h.mu.Unlock()

	if h.rounds == nil {
		h.rounds = map[uint64]*round{}
	}
	if h.rounds[id] == nil {
		h.rounds[id] = r
		r.expiry = time.AfterFunc(2*stepTimeout, func() { _, _ = h.release(id) })
	}
}

func (h *holder) hold(id uint64, limit time.Duration) error {
	h.mu.Lock()
	defer h.mu.Unlock()

	r := h.rounds[id]
	if r == nil {
		return errForgotten
	}

	if r.hold == nil {
		r.hold = barrier.Begin(r.led, limit)
	}
	return nil
}

// release also forgets the round, so that a hold that is still on its way does not begin.
func (h *holder) release(id uint64) ([]byte, error) {
	h.mu.Lock()
	r := h.rounds[id]
	delete(h.rounds, id)
	h.mu.Unlock()

	if r == nil {
		return nil, errForgotten
	}

	r.expiry.Stop()
	if r.hold == nil {
		return nil, errForgotten
	}
	defer r.hold.Close()

	if !r.hold.Release() {
		return nil, errMoved
	}

	own := cuts.Cut{ID: id, Partitions: make(map[cuts.Partition]cuts.Bounds, len(r.led))}
	for _, m := range r.hold.Members {
		if m.Cut != nil {
			p := cuts.Partition{Topic: m.Replica.TopicID(), Index: m.Replica.Index()}
			own.Partitions[p] = cuts.Bounds{
				Start:       startOf(m.Cut),
				End:         m.Cut.End,
				LeaderEpoch: m.Cut.LeaderEpoch,
				Unstable:    max(m.Cut.End-m.Stable, 0),
			}
		}
	}
	return own.Encode(), nil
}

// startOf returns the first offset that consumers could read, which may be in the tier.
func startOf(c *replica.Cut) int64 {
	if c.Tier != nil {
		return c.Tier.Start
	}
	return c.Start
}
