package store

import (
	"context"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Link notices when a client loses a connection. Only after that can it reach another incarnation of its cluster.
// The zero value is ready to use. It is safe for concurrent use.
type Link struct {
	mu     sync.Mutex // guards what follows
	intact context.Context
	end    context.CancelFunc
}

// Options returns the options of the client, which cannot be transactional.
func (l *Link) Options() []kgo.Opt {
	return []kgo.Opt{kgo.WithHooks(l), kgo.AllowIdempotentProduceCancellation()}
}

// OnBrokerDisconnect implements kgo.HookBrokerDisconnect.
func (l *Link) OnBrokerDisconnect(kgo.BrokerMetadata, net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.intact != nil {
		l.end()
		l.intact = nil
	}
}

// untilLoss returns a context that ends with the next connection that does. Until then, it returns the same one.
func (l *Link) untilLoss() context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.intact == nil {
		l.intact, l.end = context.WithCancel(context.Background())
	}
	return l.intact
}
