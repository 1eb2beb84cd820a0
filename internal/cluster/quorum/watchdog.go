package quorum

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
)

// ErrHung is the reason why a voter gives up: a write to the metadata log does not come to an end, and another voter
// leads.
var ErrHung = errors.New("the disk of the metadata log hangs")

// Hung returns the reason why a write does not come to an end. It matches ErrHung. If the process has no file descriptor
// left, it says that instead of blaming the disk. descriptors may be nil.
func Hung(descriptors *disk.Descriptors) error {
	if descriptors.Exhausted() {
		return descriptorWait{}
	}
	return ErrHung
}

// descriptorWait is ErrHung in a process without descriptors.
type descriptorWait struct{}

func (descriptorWait) Error() string   { return disk.ErrNoDescriptor.Error() }
func (descriptorWait) Unwrap() []error { return []error{ErrHung, disk.ErrNoDescriptor} }

// activity says when the loop and the leader last did something, for goroutines that cannot ask the loop because it may be
// waiting for the disk. Times are in nanoseconds since born.
type activity struct {
	born       time.Time
	heardAt    atomic.Int64 // when the loop last heard the leader
	ledAt      atomic.Int64 // when another voter last acted as the leader; also while the loop waits
	storingAt  atomic.Int64 // when the current write began; 0 without one
	followedAt atomic.Int64 // on a leader, when it last had heard a majority
	// unconfirmed says that this node still leads only because starvation has slowed raft's clock. Another one may lead by
	// now, so it must not tell observers and brokers that they are in touch with the controller.
	unconfirmed atomic.Bool

	stored chan struct{} // holds a token when a write has begun
}

func newActivity() *activity { return &activity{born: time.Now(), stored: make(chan struct{}, 1)} }

func (a *activity) now() int64 { return int64(time.Since(a.born)) }

// storing notes that a write begins. The function that it returns notes the end.
func (a *activity) storing() (done func()) {
	a.storingAt.Store(max(1, a.now()))
	select {
	case a.stored <- struct{}{}:
	default:
	}
	return func() { a.storingAt.Store(0) }
}

// watchdog looks after the loop, which cannot look at the clock while it waits for the disk. It sends an error when
// the process has to end.
func (a *activity) watchdog(ctx context.Context, o *Options, hung chan<- error) {
	reported := int64(0)
	for {
		if a.storingAt.Load() == 0 {
			select {
			case <-ctx.Done():
				return
			case <-a.stored:
			}
		}

		select {
		case <-ctx.Done():
			return
		case <-time.After(o.WriteTimeout / 10):
		}
		now, begin := time.Since(a.born), a.storingAt.Load()
		took := now - time.Duration(begin)
		if begin == 0 || took < o.Starvation.Stretch(o.WriteTimeout, time.Now()) {
			continue
		}
		led := a.ledAt.Load()
		if led > 0 && now-time.Duration(led) < 2*o.ElectionTimeout {
			hung <- fmt.Errorf("quorum: %w: a write to %s has taken %s, and another voter leads",
				Hung(o.Descriptors), o.Path, took.Round(time.Millisecond))
			return
		}
		if reported != begin {
			reported = begin
			o.Logger.Error("a write to the metadata log does not come to an end; waiting, because no other voter leads",
				"event", "metadata_write_hangs", "path", o.Path, "took_ms", took.Milliseconds(), "error", Hung(o.Descriptors))
		}
	}
}
