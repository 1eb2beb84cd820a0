package balancer

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/foundation/wall"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// minPause is the least time between two rounds, in which more moves can end.
	minPause = 250 * time.Millisecond
	// pauseFactor is how many times longer than a round the pause after it is at least. So planning takes at most a
	// fifth of a core.
	pauseFactor = 4
	// describeTimeout is how long a client waits for the status.
	describeTimeout = 5 * time.Second
)

// Quorum is the controller of this node, which may be the active one or not.
type Quorum interface {
	Ask(ctx context.Context, by controller.Asker, q wire.Message) (response wire.Message, at int64, err error)
	Decide(ctx context.Context, decide controller.Decision) error
	Leader() (id, epoch int32, ok bool)
	Leading() bool
}

// Options configure an Engine.
type Options struct {
	// Keys are the known keys, and Static is this node's configuration file.
	Keys   *config.Set
	Static map[string]string

	// Clock is the machine's wall clock.
	Clock  wall.Clock
	Logger *slog.Logger
	// Registerer gets the metrics, if it is not nil.
	Registerer prometheus.Registerer
}

// Engine runs a Machine while its node is the active controller. It wraps that controller, and answers the balancer's own
// requests beside it.
type Engine struct {
	Quorum
	opt      Options
	reporter *reporter
	image    atomic.Pointer[metadata.Image] // the latest that this node has applied
	wake     chan struct{}

	mu      sync.Mutex // guards the fields below; held while the machine plans
	machine *Machine   // nil unless this node leads
	epoch   int32      // of the quorum, in which the machine was made
	waiting []chan<- *balancing.Status
}

// New returns an Engine. Set its Quorum before it runs or is asked.
func New(o Options) (*Engine, error) {
	e := &Engine{opt: o, reporter: newReporter(o.Logger), wake: make(chan struct{}, 1)}
	if o.Registerer == nil {
		return e, nil
	}
	return e, o.Registerer.Register(e.reporter)
}

// Observe implements feed.Observer. It has a round planned when moves end, or brokers or settings change.
func (e *Engine) Observe(delta *metadata.Delta, image *metadata.Image) {
	e.image.Store(image)

	ofBrokers := func(c metadata.ConfigResource) bool { return c.Type == metadata.BrokerResource }
	changed := len(delta.Brokers) > 0 || slices.ContainsFunc(delta.Configs, ofBrokers)
	if e.Leading() && (changed || slices.ContainsFunc(delta.Changed, endsMove)) {
		e.planSoon()
	}
}

// endsMove reports whether a change finishes a move, which may only reorder the replicas. Others may have waited for that.
func endsMove(c metadata.TopicChange) bool {
	return slices.ContainsFunc(c.Partitions, func(i int32) bool {
		if int(i) >= len(c.Before.Partitions) {
			return false
		}
		before, after := &c.Before.Partitions[i], &c.After.Partitions[i]
		return !after.Moving() && (before.Moving() || !slices.Equal(before.Replicas, after.Replicas))
	})
}

func (e *Engine) planSoon() { cadence.Wake(e.wake) }

// Ask answers the balancer's requests, and passes all others on to the controller.
func (e *Engine) Ask(ctx context.Context, by controller.Asker, q wire.Message) (response wire.Message, at int64, err error) {
	switch q := q.(type) {
	case *wire.ReportLoadRequest:
		response, err = e.report(q)
	case *wire.DescribeBalancerRequest:
		response, err = e.describe(ctx)
	default:
		return e.Quorum.Ask(ctx, by, q)
	}
	return response, 0, err
}

var errNotLeader = code.Errorf(code.NotController, "This node is not the active controller, so it runs no balancer.")

func (e *Engine) report(q *wire.ReportLoadRequest) (wire.Message, error) {
	e.mu.Lock()
	defer e.mu.Unlock()

	image, before := e.image.Load(), e.machine
	m := e.current(image)
	if m == nil {
		return nil, errNotLeader
	}

	// Goals may have waited for a broker's first report.
	if last := m.loads.brokers[q.BrokerId]; m != before || last == nil || last.epoch != q.BrokerEpoch {
		e.planSoon()
	}
	m.Configure(e.opt.Keys, e.layers(image))
	return m.Report(e.opt.Clock.Now(), image, q), nil
}

func (e *Engine) layers(image *metadata.Image) config.Layers {
	return config.Layers{ClusterDefault: image.Config(metadata.BrokerResource, ""), Static: e.opt.Static}
}

// current returns the machine of this node's term as the active controller, or nil. mu is held.
func (e *Engine) current(image *metadata.Image) *Machine {
	_, epoch, _ := e.Leader()
	switch {
	case !e.Leading() || image == nil:
		e.machine = nil
	case e.machine == nil || e.epoch != epoch:
		random := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
		e.machine, e.epoch = NewMachine(e.opt.Clock.Now(), e.opt.Keys, e.layers(image), random), epoch
	}
	return e.machine
}

// describe waits for a round that begins after the call, so that a client sees the effect of what it has changed.
func (e *Engine) describe(ctx context.Context) (wire.Message, error) {
	done := make(chan *balancing.Status, 1)
	e.mu.Lock()
	e.waiting = append(e.waiting, done)
	e.mu.Unlock()
	e.planSoon()

	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case status := <-done:
		if status == nil {
			return nil, errNotLeader
		}
		text, err := json.Marshal(status)
		return &wire.DescribeBalancerResponse{Status: text}, err
	}
}

// Describe returns the balancer's status, wherever it runs. ask sends a request to the active controller.
func (e *Engine) Describe(ctx context.Context, ask func(context.Context, wire.Message) (wire.Message, error)) *balancing.Status {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()

	status := new(balancing.Status)
	response, err := ask(ctx, &wire.DescribeBalancerRequest{})
	if err == nil {
		err = json.Unmarshal(response.(*wire.DescribeBalancerResponse).Status, status)
	}
	if err != nil {
		return newStatus(balancing.Unknown, fmt.Sprintf("the active controller has not answered: %v", err))
	}
	return status
}

// Run plans rounds while this node is the active controller, until ctx ends. Otherwise it sleeps: the brokers' reports wake it.
func (e *Engine) Run(ctx context.Context) error {
	var due <-chan time.Time
	var notBefore time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-e.wake:
		case <-due:
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Until(notBefore)):
		}

		e.mu.Lock()
		waiting := e.waiting
		e.waiting = nil
		e.mu.Unlock()

		status, interval, took := e.round(ctx)
		e.reporter.publish(status, took)
		for _, done := range waiting {
			done <- status
		}

		notBefore = time.Now().Add(max(min(minPause, interval), pauseFactor*took))
		due = nil
		if interval > 0 {
			due = time.After(cadence.Until(interval))
		}
	}
}

// round plans and carries out one round. It returns the status, or nil if this node does not lead; when the next round is due,
// or 0 for never; and how long the planning took.
func (e *Engine) round(ctx context.Context) (status *balancing.Status, interval, took time.Duration) {
	situation := new(controller.Situation)
	if !e.Leading() || e.Decide(ctx, situation.Take) != nil {
		situation = new(controller.Situation) // the loop may still write to the other one
	}

	e.mu.Lock()
	m := e.current(situation.Image)
	if m == nil {
		e.mu.Unlock()
		return nil, 0, 0
	}
	began := time.Now()
	r := m.Plan(e.opt.Clock.At(began), situation)
	took = time.Since(began)
	e.mu.Unlock()

	if len(r.Orders) > 0 {
		// The loop may still write to the orders after an error.
		orders := slices.Clone(r.Orders)
		if err := e.Decide(ctx, controller.Balance(orders)); err == nil {
			r.Orders = orders
		} else {
			r.refuse(err)
		}
	}

	e.mu.Lock()
	status, interval = m.Finish(r), m.Interval()
	e.mu.Unlock()

	status.Controller, _, _ = e.Leader()
	e.reporter.noteRound(r)
	return status, interval, took
}
