package quorum

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// ErrHung is the reason why a voter gives up: a write to the metadata log does not come to an end, and another voter
// leads.
var ErrHung = errors.New("the disk of the metadata log hangs")

// storing notes that a write begins. The function that it returns notes the end.
func (q *Quorum) storing() (done func()) {
	q.storingAt.Store(max(1, int64(time.Since(q.born))))
	return func() { q.storingAt.Store(0) }
}

// watchdog looks after the loop, which cannot look at the clock while it waits for the disk. It sends an error when
// the process has to end.
func (q *Quorum) watchdog(ctx context.Context, hung chan<- error) {
	t := time.NewTicker(q.opt.WriteTimeout / 10)
	defer t.Stop()
	reported := int64(0)
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		now, begin := time.Since(q.born), q.storingAt.Load()
		took := now - time.Duration(begin)
		if begin == 0 || took < q.opt.WriteTimeout {
			continue
		}
		led := q.ledAt.Load()
		if led > 0 && now-time.Duration(led) < 2*q.opt.ElectionTimeout {
			hung <- fmt.Errorf("quorum: %w: a write to %s has taken %s, and another voter leads", ErrHung, q.opt.Path, took.Round(time.Millisecond))
			return
		}
		if reported != begin {
			reported = begin
			q.log.Error("a write to the metadata log does not come to an end; waiting for the disk, because no other voter leads", "event", "metadata_write_hangs",
				"path", q.opt.Path, "took_ms", took.Milliseconds())
		}
	}
}
