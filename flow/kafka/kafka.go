// Package kafka has a source and a sink of package flow for topics. It works with Klamm and with Apache Kafka.
//
// Delivery is at least once: a consumer group commits an offset only when the sink has finished all records before it. For exactly
// once and for state, use package streams.
package kafka

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/klamm/klamm/serde"
)

// Cluster says how to reach the brokers. Each run of a source or a sink has its own connections.
type Cluster struct {
	// Brokers are the addresses (host:port) of some brokers.
	Brokers []string
	// TLS secures the connections, and SASL logs in, with a mechanism from github.com/twmb/franz-go/pkg/sasl. Both may be nil.
	TLS  *tls.Config
	SASL sasl.Mechanism
	// Dial replaces the network, and TLS with it. It may be nil.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
}

// Header is a header of a record.
type Header = kgo.RecordHeader

// Record is a record of a topic.
type Record[K, V any] struct {
	Key   K
	Value V
	// NullKey and NullValue say that the key or the value is null. Records with a null key are spread over the partitions.
	NullKey, NullValue bool
	// Time is the record's timestamp. For a sink, zero means now.
	Time    time.Time
	Headers []Header
	// Topic, Partition and Offset say where a source has read the record. A sink ignores them.
	Topic     string
	Partition int32
	Offset    int64
}

// client is a client whose requests can be aborted. Some ignore their context, such as one that waits behind a slow dial.
type client struct {
	*kgo.Client
	abort context.CancelFunc
}

// Close ends all requests at once, and closes the connections.
func (c client) Close() {
	c.abort()
	c.Client.Close()
}

// connect returns a client that has reached a broker.
func (c Cluster) connect(ctx context.Context, opts ...kgo.Opt) (client, error) {
	if len(c.Brokers) == 0 {
		return client{}, errors.New("Cluster.Brokers is empty; give a broker's address, such as localhost:9092")
	}
	opts = append(opts, kgo.SeedBrokers(c.Brokers...))
	if c.Dial != nil {
		opts = append(opts, kgo.Dialer(c.Dial))
	} else if c.TLS != nil {
		opts = append(opts, kgo.DialTLSConfig(c.TLS))
	}
	if c.SASL != nil {
		opts = append(opts, kgo.SASL(c.SASL))
	}

	clientCtx, abort := context.WithCancel(context.Background())
	connected, err := kgo.NewClient(append(opts, kgo.WithContext(clientCtx))...)
	if err != nil {
		abort()
		return client{}, err
	}

	defer context.AfterFunc(ctx, abort)()
	cl := client{connected, abort}
	if err := cl.Ping(ctx); err != nil {
		cl.Close()
		if ctx.Err() != nil { // the ping may have noticed the abort first
			return client{}, context.Cause(ctx)
		}
		return client{}, fmt.Errorf("cannot reach the brokers %v: %w; check their addresses, TLS and SASL", c.Brokers, err)
	}
	return cl, nil
}

func orDefault[T any](s serde.Serde[T]) serde.Serde[T] {
	if s == nil {
		return serde.For[T]()
	}
	return s
}
