// Package cut tells a standby where all partitions of the cluster ended at one instant. The broker that is asked coordinates a
// barrier of all brokers. Unlike a restore point, a cut needs no store, and keeps nothing.
package cut

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/barrier"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/cuts"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// restFactor is how many limits of a hold pass after a failure before the next hold. One frozen broker holds the others'
// acknowledgements for the whole limit, so this bounds the share of the time that producers lose, whoever asks and how often.
const restFactor = 40

// Config is what an Engine needs. All fields must be set.
type Config struct {
	NodeID int32
	// Epoch returns the epoch of the broker's registration.
	Epoch    func() int64
	Replicas *replica.Set
	Image    func() *metadata.Image
	// Ask asks the controller, and returns once this broker has applied the result. Send asks another broker.
	Ask  func(ctx context.Context, q wire.Message) (wire.Message, error)
	Send func(ctx context.Context, broker int32, q wire.Message) (wire.Message, error)
}

// Engine runs on each broker. It has no goroutine, and is safe for concurrent use.
type Engine struct {
	cfg    Config
	holder holder

	turn      chan struct{} // holds a value while Take runs, and so guards what follows
	barrier   barrier.Barrier
	latest    *cuts.Cut
	failure   error
	restUntil time.Time
}

// New returns an engine.
func New(cfg Config) *Engine {
	return &Engine{cfg: cfg, holder: holder{replicas: cfg.Replicas}, turn: make(chan struct{}, 1)}
}

// Take returns a new cut. If base is the ID of this broker's previous one, it returns only the difference.
func (e *Engine) Take(ctx context.Context, base uint64) (*cuts.Cut, error) {
	select {
	case e.turn <- struct{}{}:
		defer func() { <-e.turn }()
	case <-ctx.Done():
		return nil, code.Errorf(code.RequestTimedOut, "Another cut is being taken.")
	}

	if time.Now().Before(e.restUntil) {
		return nil, e.failure
	}

	cut, err := e.take(ctx)
	if err != nil {
		e.failure = code.Errorf(code.RequestTimedOut, "%v", err)
		e.restUntil = time.Now().Add(restFactor * e.barrier.Limit())
		return nil, e.failure
	}

	previous := e.latest
	e.latest = cut
	if previous != nil && previous.ID == base {
		return cut.Since(previous), nil
	}
	return cut, nil
}

func (e *Engine) take(ctx context.Context) (*cuts.Cut, error) {
	id := rand.Uint64() | 1

	var brokers []int32
	for _, b := range e.cfg.Image().Brokers() {
		if !b.Fenced {
			brokers = append(brokers, b.ID)
		}
	}

	// A broker that does not answer is found before anybody has to wait for it.
	if _, err := e.askAll(ctx, brokers, step{Kind: stepPrepare, Cut: id}); err != nil {
		return nil, err
	}

	var held map[int32][]byte
	hold := func(ctx context.Context) error {
		_, err := e.askAll(ctx, brokers, step{Kind: stepHold, Cut: id, LimitMs: e.barrier.Limit().Milliseconds()})
		return err
	}
	release := func(ctx context.Context) (err error) {
		held, err = e.askAll(ctx, brokers, step{Kind: stepRelease, Cut: id})
		return err
	}
	if err := e.barrier.Cross(ctx, hold, release); err != nil {
		return nil, err
	}

	// A leader may have been replaced without knowing it. After this record, the image has every election before the instant,
	// so a leader whose epoch is still the image's was the only one then.
	change, _ := json.Marshal(points.Change{Sync: true}) // it has only a boolean
	request := &wire.AlterBackupRequest{BrokerId: e.cfg.NodeID, BrokerEpoch: e.cfg.Epoch(), Change: change}
	if _, err := e.cfg.Ask(ctx, request); err != nil {
		return nil, fmt.Errorf("the controller has not confirmed the leaders: %w", err)
	}
	return merge(id, e.cfg.Image(), held)
}

// merge returns the cut with all partitions of an image. held has each broker's own.
func merge(id uint64, image *metadata.Image, held map[int32][]byte) (*cuts.Cut, error) {
	byBroker := map[int32]map[cuts.Partition]cuts.Bounds{}
	for broker, encoded := range held {
		part, err := cuts.Decode(encoded)
		if err != nil {
			return nil, fmt.Errorf("broker %d: %w", broker, err)
		}
		byBroker[broker] = part.Partitions
	}

	cut := &cuts.Cut{ID: id, Partitions: map[cuts.Partition]cuts.Bounds{}}
	for topic := range image.Topics() {
		for index, placement := range topic.Partitions {
			p := cuts.Partition{Topic: topic.ID, Index: int32(index)}
			bounds, reported := byBroker[placement.Leader][p]
			if !reported || bounds.LeaderEpoch != placement.LeaderEpoch {
				bounds = cuts.Bounds{End: cuts.Unknown}
			}
			cut.Partitions[p] = bounds
		}
	}
	return cut, nil
}

// askAll has brokers take a step at the same time, and returns their results.
func (e *Engine) askAll(ctx context.Context, brokers []int32, s step) (map[int32][]byte, error) {
	results, errs := make([][]byte, len(brokers)), make([]error, len(brokers))

	var calls sync.WaitGroup
	for i, broker := range brokers {
		calls.Go(func() { results[i], errs[i] = e.ask(ctx, broker, s) })
	}
	calls.Wait()

	byBroker := map[int32][]byte{}
	for i, broker := range brokers {
		if errs[i] != nil {
			return nil, fmt.Errorf("broker %d: %w", broker, errs[i])
		}
		byBroker[broker] = results[i]
	}
	return byBroker, nil
}
