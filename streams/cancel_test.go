package streams_test

import (
	"context"
	"crypto/rand"
	"testing"

	"github.com/klamm/klamm/internal/testing/interrupt"
	"github.com/klamm/klamm/streams"
)

func countingInput() *streams.Builder {
	builder := streams.NewBuilder()
	streams.From[string, string](builder, "in").GroupByKey().Count(streams.As("counts"))
	return builder
}

func TestARunReportsItsCancellationAtEveryRequest(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.write("in", 0, "a")
		b.config.Bounded = true
		b.config.InMemory = true
		b.config.StateDir = ""

		for ctx, dial := range interrupt.EachWrite(b.Context(), b.dial) {
			b.config.ApplicationID = rand.Text()
			b.config.Dial = dial
			app, err := streams.New(countingInput(), b.config)
			b.must(err)

			if err := app.Run(ctx); err != nil && !interrupt.Is(err) {
				b.Error(err)
			}
		}
	})
}

// Package net/http returns the cause, for example.
func TestAProcessorMayReturnTheCauseOfACancellation(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.write("in", 0, "a")
		ctx, cancel := context.WithCancelCause(b.Context())
		defer cancel(nil)

		builder := streams.NewBuilder()
		in := streams.From[string, string](builder, "in")
		streams.Process(in, func(c *streams.Context[string, string]) streams.Processor[string, string] {
			return func(streams.Record[string, string]) error {
				cancel(interrupt.ErrCause)
				return context.Cause(c.Context())
			}
		}).To("out")

		app, err := streams.New(builder, b.config)
		b.must(err)
		b.must(app.Run(ctx))
	})
}

func TestAViewReportsACancellation(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.start(countingInput())
		view, err := streams.NewView[string, int64](b.app, "counts")
		b.must(err)

		if _, _, err := view.Get(interrupt.Ended(), "a"); !interrupt.Is(err) {
			b.Errorf("Get: %v", err)
		}
		if err := view.Wait(interrupt.Ended()); !interrupt.Is(err) {
			b.Errorf("Wait: %v", err)
		}
	})
}
