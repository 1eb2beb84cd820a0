package klamm_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/testing/interrupt"
)

// onWrite is a writer that only calls a function.
type onWrite func()

func (f onWrite) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

func TestStartReportsItsCancellationAtEveryLineOfTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for last := int64(1); !t.Failed(); last++ {
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)

			var lines atomic.Int64
			log := slog.New(slog.NewTextHandler(onWrite(func() {
				if lines.Add(1) == last {
					cancel(interrupt.ErrCause)
				}
			}), nil))

			b, err := klamm.Start(ctx, klamm.Options{DialerOnly: true, Logger: log, Topics: []klamm.Topic{{Name: "t"}}})
			if err == nil {
				b.Close()
				return
			}
			if !interrupt.Is(err) {
				t.Errorf("at line %d: %v", last, err)
			}
		}
	})
}
