package client

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// probeTimeout is how long a broker may take to answer on a new connection before it counts as silent.
	probeTimeout = 2 * time.Second
	// quorumTimeout is how long a broker may take to say whether there is a controller.
	quorumTimeout = 5 * time.Second
	// maxAttempts limits Persist.
	maxAttempts = 6
)

// Probe sorts brokers by whether they answer, and returns none if ctx ends. It opens new connections, because a slow request may
// hold up the client's own. Call it only after a sign of trouble.
func (c *Client) Probe(ctx context.Context, brokers kadm.BrokerDetails) (answering, silent []int32) {
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	dial := c.OptValue(kgo.Dialer).(dialFunc)
	states := make([]seedState, len(brokers))
	var probes sync.WaitGroup
	for i, b := range brokers {
		addr := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		probes.Go(func() { states[i], _ = probeSeed(limited, addr, dial, dial) })
	}
	probes.Wait()
	if expired(ctx) {
		return nil, nil
	}

	for i, b := range brokers {
		if states[i] == seedAnswers {
			answering = append(answering, b.NodeID)
		} else {
			silent = append(silent, b.NodeID)
		}
	}
	return answering, silent
}

// Stranded returns the brokers that do not answer while there is no controller. Nobody can fence them or elect other leaders,
// so the metadata keeps naming them as leaders. It returns none if the client may not describe the quorum.
func (c *Client) Stranded(ctx context.Context) []int32 {
	meta, _ := Persist(ctx, c, func() (kadm.Metadata, error) { return c.Admin.BrokerMetadata(ctx) })
	answering, silent := c.Probe(ctx, meta.Brokers)
	if len(answering) == 0 || len(silent) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	if !withoutController(ctx, c.Broker(int(answering[0]))) {
		return nil
	}
	return silent
}

// DropLeaders marks the partitions that some brokers lead as having no leader.
func DropLeaders(brokers []int32, topics ...kadm.TopicDetail) {
	for _, t := range topics {
		for index, p := range t.Partitions {
			if slices.Contains(brokers, p.Leader) {
				p.Leader = -1
				t.Partitions[index] = p
			}
		}
	}
}

// Persist repeats a read that fails because it went to a dead broker, as long as another broker answers. The library sends
// a request that any broker can answer to each in turn, and gives up when it draws the same one twice.
func Persist[T any](ctx context.Context, cl *Client, read func() (T, error)) (T, error) {
	result, err := read()
	if !isUnreachable(err) {
		return result, err
	}

	answers := func(b *kgo.Broker) bool {
		_, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, b)
		return err == nil
	}
	if !slices.ContainsFunc(cl.DiscoveredBrokers(), answers) {
		return result, err
	}

	for attempt := 1; attempt < maxAttempts && isUnreachable(err); attempt++ {
		result, err = read()
	}
	return result, err
}

// isUnreachable reports whether the library could not connect to a broker. A failure keeps only the text of its cause.
func isUnreachable(err error) bool {
	return err != nil && strings.Contains(err.Error(), "unable to dial")
}
