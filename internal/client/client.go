// Package client connects to Klamm or Apache Kafka. The packages below it inspect and change a cluster through a [Client], for the
// command line and for servers alike:
//
//   - health checks a cluster, and explain says why a partition, a group or a transaction does not move.
//   - records searches, reads, writes and formats records.
//   - topics, groups, shares, txns and settings describe what they are named after. groups also moves offsets.
//   - placement plans where replicas go, and reassign moves them.
//
// They never print, prompt or read the environment, and report progress through callbacks. Their results are what the commands
// print with -o json. Errors become a code, a reason and a remedy with failure.From.
package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
)

// Client is connected to a cluster. Several goroutines may use it.
type Client struct {
	*kgo.Client
	// Admin makes administrative requests through the same connections.
	Admin *kadm.Client
	// Timeout limits single steps of long operations, and how long they wait for a broker.
	Timeout time.Duration
	// Now is the clock for ages and relative times.
	Now func() time.Time
}

// Connect returns a client, and fails within seconds if no broker answers. opts win over the properties. The caller must close
// the client.
func (c *Config) Connect(ctx context.Context, opts ...kgo.Opt) (*Client, error) {
	cl, err := kgo.NewClient(slices.Concat([]kgo.Opt{
		kgo.SeedBrokers(c.Brokers...),
		kgo.ClientID(c.Name),
		kgo.DialTimeout(max(min(5*time.Second, c.Timeout), time.Millisecond)),
		// When the library asks for metadata, it ignores the context and obeys only this limit.
		kgo.RequestTimeoutOverhead(max(min(10*time.Second, c.Timeout), 100*time.Millisecond)),
		kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.UnknownTopicRetries(5),
		kgo.DisableClientMetrics(),
	}, c.opts, opts)...)
	if err != nil {
		return nil, failure.Invalid("%s", err)
	}
	if err := c.ping(ctx); err != nil {
		cl.Close()
		return nil, failure.Wrap(err, "no broker answers at %s", strings.Join(c.Brokers, ","))
	}
	admin := kadm.NewClient(cl)
	admin.SetTimeoutMillis(int32(min(c.Timeout, 15*time.Second).Milliseconds()))
	return &Client{cl, admin, c.Timeout, c.Now}, nil
}

// TopicNames returns the names of topics.
func TopicNames(topics []kadm.TopicDetail) []string {
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = t.Topic
	}
	return names
}

// Deref returns the value that p points to, or the zero value if p is nil.
func Deref[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// Sort sorts items like slices.SortFunc, which would add about 20 kB to the binary for every type. Commands sort many
// types, and few items of each.
func Sort[T any](items []T, compare func(a, b T) int) {
	sort.SliceStable(items, func(i, j int) bool { return compare(items[i], items[j]) < 0 })
}

// AllTopics returns the names of all topics, or none if the cluster does not answer.
func AllTopics(ctx context.Context, cl *Client) []string {
	topics, err := cl.Admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return nil
	}
	return topics.Names()
}

// MissingTopic returns the failure for an unknown topic, which suggests the most similar name.
func MissingTopic(ctx context.Context, cl *Client, name string) *failure.Error {
	return failure.Missing("topic", name, "klamm topic list", AllTopics(ctx, cl))
}

// CheckAddr refuses an address that cannot be valid.
func CheckAddr(addr string) error {
	if scheme, _, ok := strings.Cut(addr, "://"); ok {
		return fmt.Errorf("a broker address has no %s:// at its beginning", scheme)
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return errors.New("expected HOST:PORT, with brackets around an IPv6 address")
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("the port must be a number from 1 to 65535, not %q", port)
	}
	if strings.ContainsFunc(host, unicode.IsSpace) || strings.ContainsAny(host, "/@") {
		return fmt.Errorf("%q is not a host name", host)
	}
	return nil
}

// SplitBrokers parses host:port[,host:port]. The default port is 9092.
func SplitBrokers(s string) (addrs []string) {
	for _, s := range strings.Split(s, ",") {
		if s = strings.TrimSpace(s); s == "" {
			continue
		}
		if _, err := netip.ParseAddr(strings.Trim(s, "[]")); err == nil || !strings.Contains(s, ":") {
			s = net.JoinHostPort(strings.Trim(s, "[]"), "9092")
		}
		addrs = append(addrs, s)
	}
	return addrs
}

// ping checks that a broker accepts connections. The client library would retry for a long time.
func (c *Config) ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, min(5*time.Second, c.Timeout))
	defer cancel()
	var err error
	for _, addr := range c.Brokers {
		var conn net.Conn
		var d net.Dialer
		if conn, err = d.DialContext(ctx, "tcp", addr); err == nil {
			return conn.Close()
		}
	}
	return err
}
