package restorepoint

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/klamm/klamm/internal/broker/barrier"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
)

// tries is how often an attempt holds before it fails.
const tries = 5

// cut is the cluster at one instant.
type cut struct {
	point    points.ID
	try      int
	metadata *points.Metadata
	// held has the included partitions, and ends the others.
	held, ends *census
	takenAt    time.Time
	holdMicros int64
	// erasures are those from before the hold, so the manifests of the cut have all that their leaders have reported.
	erasures pointErasures
}

// cutter takes the cuts of points.
type cutter struct {
	engine  *Engine
	barrier barrier.Barrier
}

var errMetadataChanges = errors.New("topics, settings or rights have changed during every try")

// take holds the brokers until a cut counts. describe returns the metadata for an image.
func (b *cutter) take(
	ctx context.Context, point points.ID, brokers []int32, describe func(*metadata.Image) *points.Metadata,
) (c *cut, err error) {
	for try := 1; try <= tries; try++ {
		var again bool
		if c, again, err = b.try(ctx, point, try, brokers, describe); !again {
			break
		}

		// Writes get at least as much time as the hold has taken from them.
		if !backoff.Sleep(ctx, b.barrier.Limit()) {
			return nil, ctx.Err()
		}
	}
	return c, err
}

func (b *cutter) try(
	ctx context.Context, point points.ID, try int, brokers []int32, describe func(*metadata.Image) *points.Metadata,
) (c *cut, again bool, err error) {
	e, image := b.engine, b.engine.image()
	before := describe(image)

	prepare := &step{Kind: stepPrepare, Point: point, Try: try}
	prepare.Offset, _ = image.Offset()
	for _, t := range before.Topics {
		if !t.LeftOut {
			prepare.Topics = append(prepare.Topics, t.KafkaID)
		}
	}
	ready := e.askAll(ctx, brokers, prepare)

	released, err := b.hold(ctx, point, try, ready.responders())
	if err != nil {
		return nil, true, err
	}
	c = &cut{point: point, try: try, takenAt: e.cfg.Clock.Now().UTC().Truncate(time.Millisecond).Add(time.Millisecond)}

	c.erasures = erasuresOf(image)

	// This image has every election before the instant. A leader whose epoch is still the same was the only one then.
	if _, err := e.alter(ctx, points.Change{Confirm: point}); err != nil {
		return nil, false, fmt.Errorf("confirm the point with the controller: %w", err)
	}
	image = e.image()
	if c.metadata = describe(image); !bytes.Equal(points.Encode(before), points.Encode(c.metadata)) {
		return nil, true, errMetadataChanges
	}

	maps.Copy(released.errors, ready.errors)
	c.held = newCensus(image, released, func(r *result) []part { return r.Parts })
	c.ends = newCensus(image, released, func(r *result) []part { return r.Ends })
	for _, r := range released.results {
		c.holdMicros = max(c.holdMicros, r.HoldMicros)
	}
	return c, false, nil
}

// hold returns what the brokers have said at their release, or an error unless all holds have overlapped.
func (b *cutter) hold(ctx context.Context, point points.ID, try int, brokers []int32) (answers, error) {
	e, limit := b.engine, b.barrier.Limit()
	hold := func(ctx context.Context) error {
		return e.askAll(ctx, brokers, &step{Kind: stepHold, Point: point, Try: try, LimitMs: limit.Milliseconds()}).firstError()
	}

	var released answers
	release := func(ctx context.Context) error {
		released = e.askAll(ctx, brokers, &step{Kind: stepRelease, Point: point, Try: try})
		for _, broker := range released.responders() {
			if !released.results[broker].Lasted {
				return fmt.Errorf("broker %d has ended its hold after %s, because the brokers answer too slowly", broker, limit)
			}
		}
		return released.firstError()
	}

	err := b.barrier.Cross(ctx, hold, release)
	return released, err
}
