package feed

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// observer remembers the topics that it was told about, and can be held up.
type observer struct {
	hold   chan struct{} // nil when it never waits
	mu     sync.Mutex
	topics []string
}

func (o *observer) Observe(delta *metadata.Delta, _ *metadata.Image) {
	if o.hold != nil {
		<-o.hold
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, t := range delta.Created {
		o.topics = append(o.topics, t.Name)
	}
}

func (o *observer) seen() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.topics)
}

// publisher publishes one topic after another, at offsets 1, 2, 3 ...
type publisher struct {
	t     *testing.T
	feed  *Feed
	image *metadata.Image
}

func (p *publisher) topic(name string) int64 {
	p.t.Helper()
	offset := int64(p.image.NumTopics() + 1)
	image, delta, err := p.image.Apply([]metadata.Record{&wire.TopicRecord{Name: name, TopicId: wire.UUID{15: byte(offset)}}}, offset, 1)
	if err != nil {
		p.t.Fatal(err)
	}
	p.image = image
	p.feed.Publish(delta, image)
	return offset
}

func bubble(t *testing.T, f func(t *testing.T, run func(...Observer) *publisher)) {
	synctest.Test(t, func(t *testing.T) {
		var wg sync.WaitGroup
		ctx, cancel := context.WithCancel(t.Context())
		defer wg.Wait()
		defer cancel()
		f(t, func(observers ...Observer) *publisher {
			p := &publisher{t, New("cluster", observers...), metadata.New("cluster")}
			wg.Go(func() { _ = p.feed.Run(ctx) })
			return p
		})
	})
}

func TestTheFirstChangeBringsEverythingAndMakesTheFeedReady(t *testing.T) {
	bubble(t, func(t *testing.T, run func(...Observer) *publisher) {
		o := &observer{}
		p := run(o)
		p.image, _, _ = p.image.Apply([]metadata.Record{&wire.TopicRecord{Name: "old", TopicId: wire.UUID{1}}}, 1, 1) // before the start
		select {
		case <-p.feed.Ready():
			t.Fatal("ready before anything was published")
		default:
		}
		p.topic("new")
		<-p.feed.Ready()
		if o.seen() != 2 || p.feed.Image() != p.image {
			t.Errorf("the observer was told about %v", o.topics)
		}
	})
}

func TestReachedWaitsForTheLastObserver(t *testing.T) {
	bubble(t, func(t *testing.T, run func(...Observer) *publisher) {
		first, last := &observer{}, &observer{hold: make(chan struct{})}
		p := run(first, last)
		one, two := p.topic("a"), p.topic("b")
		var wg sync.WaitGroup
		reached := make([]int, 2)
		for i, offset := range []int64{one, two} {
			wg.Go(func() {
				if err := p.feed.Reached(t.Context(), offset); err != nil {
					t.Error(err)
				}
				reached[i] = last.seen()
			})
		}
		synctest.Wait()
		if first.seen() != 1 || reached[0] != 0 {
			t.Errorf("the first observer saw %d changes, and %v were reached", first.seen(), reached)
		}
		last.hold <- struct{}{}
		synctest.Wait()
		if reached[0] != 1 || reached[1] != 0 {
			t.Errorf("after one change %v were reached", reached)
		}
		last.hold <- struct{}{}
		wg.Wait()
		if reached[1] != 2 {
			t.Errorf("the second offset was reached after %d changes", reached[1])
		}
	})
}

func TestReachedGivesUpWithItsContextAndWithTheFeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := New("cluster")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := f.Reached(ctx, 5); !errors.Is(err, context.DeadlineExceeded) || len(f.waits) != 0 {
			t.Errorf("%v, and %d still wait", err, len(f.waits))
		}
		running, stop := context.WithCancel(t.Context())
		stop()
		o := &observer{}
		f = New("cluster", o)
		(&publisher{t, f, metadata.New("cluster")}).topic("last")
		if err := f.Run(running); err != nil || o.seen() != 1 {
			t.Errorf("%v, and the observer saw %d of what was published before the end", err, o.seen())
		}
		if err := f.Reached(t.Context(), 1); err != nil {
			t.Error(err)
		}
		if err := f.Reached(t.Context(), 2); !errors.Is(err, code.NotController) {
			t.Errorf("a feed that has ended: %v", err)
		}
	})
}
