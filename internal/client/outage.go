package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Outage asks the first broker that answers about the cluster. down are the brokers that it lists although they accept no
// connections, and leaderless says that it knows of no active controller.
func (c *Config) Outage(ctx context.Context) (down []string, leaderless bool) {
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(c.Brokers...), kgo.ClientID(c.Name), kgo.DisableClientMetrics()}, c.opts...)...)
	if err != nil {
		return nil, false
	}
	defer cl.Close()
	for _, seed := range cl.SeedBrokers() {
		q := kmsg.NewPtrMetadataRequest()
		q.Topics = []kmsg.MetadataRequestTopic{}
		meta, err := q.RequestWith(ctx, seed)
		if err != nil {
			continue
		}
		down = make([]string, len(meta.Brokers))
		var probes sync.WaitGroup
		for i, b := range meta.Brokers {
			probes.Go(func() {
				addr := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
				if conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr); err == nil {
					_ = conn.Close()
				} else {
					down[i] = fmt.Sprintf("%d at %s", b.NodeID, addr)
				}
			})
		}
		leaderless = withoutController(ctx, seed)
		probes.Wait()
		return slices.DeleteFunc(down, func(s string) bool { return s == "" }), leaderless
	}
	return nil, false
}

// withoutController reports whether a broker says that the metadata quorum has no leader.
func withoutController(ctx context.Context, broker *kgo.Broker) bool {
	a, err := describeQuorum(ctx, broker)
	if err != nil {
		return false
	}
	for _, t := range a.Topics {
		for _, p := range t.Partitions {
			if p.LeaderID < 0 {
				return true
			}
		}
	}
	return errors.Is(kerr.ErrorForCode(a.ErrorCode), kerr.RequestTimedOut)
}
