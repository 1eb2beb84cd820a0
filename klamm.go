// Package klamm runs a Kafka-compatible broker inside a Go process. Use it in tests that need a real
// broker, or in programs that ship with one.
//
//	b, err := klamm.Start(ctx, klamm.Options{Topics: []klamm.Topic{{Name: "orders"}}})
//	...
//	defer b.Close()
//	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.Dialer(b.Dialer()))
//
// This is the same broker that the klamm command runs, including consumer groups, idempotent producers and
// retention. It stores its data in memory or in a directory. You can run any number of brokers side by
// side; they share nothing.
//
// Kafka clients in any language connect to Addr. A client in the same process can use Dialer to connect
// without a socket. A broker in memory with Options.DialerOnly can run with its clients in a
// testing/synctest bubble, where hours pass instantly.
package klamm

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/klamm/klamm/internal/foundation/cancellation"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/faults"
	"github.com/klamm/klamm/internal/node/memnet"
)

// Broker is a running broker. It forms a cluster by itself. Its methods are safe for concurrent use.
type Broker struct {
	// The node is deliberately not a field, so that its memory can be freed when it has ended.
	info   node.Info
	memory *memnet.Listener
	faults *faults.Faults
	cancel context.CancelFunc
	done   chan struct{} // closed when the broker has ended
	err    error         // why it ended; read only after done is closed
}

// Start starts a broker. It returns when the broker accepts clients and the topics in o exist. The broker
// runs until Close or Stop is called or ctx ends.
//
// If an option is invalid, the error names it and says what to write instead.
func Start(ctx context.Context, o Options) (*Broker, error) {
	cfg, err := o.config()
	if err != nil {
		return nil, err
	}
	b := &Broker{memory: memnet.Listen(memoryAddr), faults: &faults.Faults{}, done: make(chan struct{})}
	for i, f := range o.Faults {
		if _, err := b.faults.Add(faults.Fault(f)); err != nil {
			return nil, fmt.Errorf("klamm: Options.Faults[%d]: %w", i, err)
		}
	}
	host := node.OSHost()
	if o.Dir == "" {
		host = node.MemHost()
	}
	host.Interceptor = b.faults
	host.Listen = b.listen
	metrics := &metrics{to: o.registerer()}
	n, err := node.New(cfg, host, o.logger(), metrics)
	if err != nil {
		return nil, o.explain(err)
	}
	running, cancel := context.WithCancel(ctx)
	b.cancel = cancel
	go func() {
		defer close(b.done)
		defer cancel()
		defer metrics.forget()
		b.err = n.Run(running)
	}()
	err = b.begin(ctx, n, o)
	if clash := metrics.failure(); clash != nil {
		err = clash // other errors follow from this one
	}
	if err != nil {
		return nil, errors.Join(cancellation.Wrap(ctx, err), b.Close())
	}
	return b, nil
}

// begin waits until the broker is ready, then creates its topics.
func (b *Broker) begin(ctx context.Context, n node.Node, o Options) error {
	select {
	case <-n.Ready():
		b.info = n.Info()
	case <-b.done:
		if b.err == nil {
			return fmt.Errorf("klamm: the broker was stopped before it was ready: %w", context.Cause(ctx))
		}
		err := o.explain(b.err)
		b.err = nil // already reported here
		return err
	}
	topics := make([]node.Topic, len(o.Topics))
	for i, t := range o.Topics {
		topics[i] = node.Topic(t)
	}
	if err := n.CreateTopics(ctx, topics); err != nil {
		return fmt.Errorf("klamm: Options.Topics: %w", err)
	}
	return nil
}

// listen opens the listener's sockets, including the one in memory.
func (b *Broker) listen(network, addr string) (net.Listener, error) {
	if host, _, err := net.SplitHostPort(addr); err == nil && host == memoryHost {
		return b.memory, nil
	}
	return net.Listen(network, addr)
}

// Addr returns the address of the broker as host:port, with the actual port. With Options.DialerOnly, only
// Dialer can reach this address.
func (b *Broker) Addr() string { return b.info.Addr }

// ClusterID returns the broker's cluster id. A broker with a directory keeps its id across restarts.
func (b *Broker) ClusterID() string { return b.info.ClusterID }

// Dialer returns a function that connects to this broker without a socket. Pass it to kgo.Dialer. It
// ignores the address that it is given, so a client that uses it cannot reach any other broker.
func (b *Broker) Dialer() func(ctx context.Context, network, host string) (net.Conn, error) {
	return func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, err := b.memory.Dial(ctx)
		return conn, cancellation.Wrap(ctx, err)
	}
}

// Inject activates a fault and returns a function that removes it. The function may be called more than
// once. If several faults match a request, the oldest applies. If f is invalid, the error names the field.
func (b *Broker) Inject(f Fault) (remove func(), err error) {
	if remove, err = b.faults.Add(faults.Fault(f)); err != nil {
		return nil, fmt.Errorf("klamm: Inject: %w", err)
	}
	return remove, nil
}

// Close stops the broker and waits until it has stopped, which takes a few seconds at most. See Stop.
func (b *Broker) Close() error { return b.Stop(context.Background()) }

// Stop shuts the broker down cleanly: it stops accepting connections, answers pending requests, and leaves
// its data ready for the next Start. It returns the error that ended the broker, or nil after a clean
// shutdown. It may be called more than once. If ctx ends first, Stop returns the reason, and the shutdown
// continues.
func (b *Broker) Stop(ctx context.Context) error {
	b.cancel()
	select {
	case <-b.done:
		return b.err
	default:
	}
	select {
	case <-b.done:
		return b.err
	case <-ctx.Done():
		return cancellation.Wrap(ctx, fmt.Errorf("klamm: the broker is still stopping: %w", context.Cause(ctx)))
	}
}

// Done returns a channel that is closed when the broker has ended, for whatever reason.
func (b *Broker) Done() <-chan struct{} { return b.done }

// Err returns the error that ended the broker. It returns nil while the broker runs and after a clean
// shutdown.
func (b *Broker) Err() error {
	select {
	case <-b.done:
		return b.err
	default:
		return nil
	}
}
