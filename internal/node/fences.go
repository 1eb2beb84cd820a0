package node

import (
	"context"
	"sync"

	"github.com/klamm/klamm/internal/protocol/metadata"
)

// fences end requests to brokers that the cluster has given up. Such a broker may hang and never answer, while others lead what it led
// and can be asked instead. It is an observer of the metadata.
type fences struct {
	image func() *metadata.Image

	mu sync.Mutex
	up map[int32]uptime // of unfenced brokers that were asked for something
}

// uptime is the time until a broker is fenced.
type uptime struct {
	context.Context
	end context.CancelFunc
}

// until returns ctx, which also ends when the broker is fenced, or at once if it is. The caller must call the function.
func (f *fences) until(ctx context.Context, broker int32) (context.Context, func()) {
	ctx, cancel := context.WithCancel(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	up, ok := f.up[broker]
	if !ok {
		up.Context, up.end = context.WithCancel(context.Background())
		if b := f.image().Broker(broker); b != nil && !b.Fenced {
			f.up[broker] = up
		} else {
			up.end()
		}
	}
	stop := context.AfterFunc(up, cancel)
	return ctx, func() { stop(); cancel() }
}

// Observe implements feed.Observer.
func (f *fences) Observe(_ *metadata.Delta, image *metadata.Image) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, up := range f.up {
		if b := image.Broker(id); b == nil || b.Fenced {
			up.end()
			delete(f.up, id)
		}
	}
}
