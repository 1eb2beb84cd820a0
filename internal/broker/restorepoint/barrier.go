package restorepoint

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
)

const (
	// shortestHold is the limit of the first hold. It doubles whenever it was too short, up to longestHold.
	shortestHold = 50 * time.Millisecond
	// tries is how often an attempt holds before it fails.
	tries = 5
)

// cut is the cluster at one instant.
type cut struct {
	point    points.ID
	try      int
	metadata *points.Metadata
	// held has the included partitions, and ends the others.
	held, ends *census
	takenAt    time.Time
	holdMicros int64
}

// barrier takes cuts. Clocks cannot order the events on different brokers. But if each has answered the hold before any
// was released, and none has released itself, then all high watermarks have stood still at one instant.
type barrier struct {
	engine *Engine
	limit  time.Duration
}

var errMetadataChanges = errors.New("topics, settings or rights have changed during every try")

// take holds the brokers until a cut counts. describe returns the metadata for an image.
func (b *barrier) take(
	ctx context.Context, point points.ID, brokers []int32, describe func(*metadata.Image) *points.Metadata,
) (c *cut, err error) {
	for try := 1; try <= tries; try++ {
		var again bool
		if c, again, err = b.try(ctx, point, try, brokers, describe); !again {
			break
		}

		// Writes get at least as much time as the hold has taken from them.
		if !backoff.Sleep(ctx, b.limit) {
			return nil, ctx.Err()
		}
	}
	return c, err
}

func (b *barrier) try(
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
func (b *barrier) hold(ctx context.Context, point points.ID, try int, brokers []int32) (answers, error) {
	b.limit = max(b.limit, shortestHold)
	e, began := b.engine, time.Now()

	// Finding and freezing many partitions comes before a broker's own limit begins.
	limited, cancel := context.WithTimeout(ctx, 2*b.limit)
	defer cancel()
	held := e.askAll(limited, brokers, &step{Kind: stepHold, Point: point, Try: try, LimitMs: b.limit.Milliseconds()})
	took := time.Since(began)
	released := e.askAll(ctx, brokers, &step{Kind: stepRelease, Point: point, Try: try})

	err := errors.Join(held.firstError(), released.firstError())
	for _, broker := range released.responders() {
		if err == nil && !released.results[broker].Lasted {
			err = fmt.Errorf("broker %d has ended its hold after %s, because the brokers answer too slowly", broker, b.limit)
		}
	}

	switch {
	case err != nil:
		b.limit = min(2*b.limit, longestHold)
	case took < b.limit/8:
		b.limit /= 2
	}
	return released, err
}
