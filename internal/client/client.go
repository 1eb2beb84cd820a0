package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/backoff"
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
	// Config is what the client was connected with.
	Config *Config
}

// Connect returns a client, and fails within seconds if no broker answers. opts win over the properties. The caller must close
// the client.
func (c *Config) Connect(ctx context.Context, opts ...kgo.Opt) (*Client, error) {
	seeds, unreachable := c.seeds(ctx)
	common := slices.Concat([]kgo.Opt{
		kgo.SeedBrokers(seeds...),
		kgo.ClientID(c.Name),
		kgo.DialTimeout(c.dialTimeout()),
		// When the library asks for metadata, it ignores the context and obeys only this limit.
		kgo.RequestTimeoutOverhead(max(min(10*time.Second, c.Timeout), 100*time.Millisecond)),
		kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.UnknownTopicRetries(5),
		kgo.DisableClientMetrics(),
	}, c.Options())
	cl, err := kgo.NewClient(slices.Concat(common, opts, wrappingDialer(common, opts))...)
	if err != nil {
		return nil, failure.Invalid("%s", err)
	}
	if unreachable != nil { // invalid options are reported first
		cl.Close()
		return nil, failure.Wrap(unreachable, "no broker answers at %s", strings.Join(c.Brokers, ","))
	}
	admin := kadm.NewClient(cl)
	admin.SetTimeoutMillis(int32(min(c.Timeout, 15*time.Second).Milliseconds()))
	return &Client{cl, admin, c.Timeout, c.Now, c}, nil
}

// ConnectPlain is Connect for a caller that only needs the library's client.
func (c *Config) ConnectPlain(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	cl, err := c.Connect(ctx, opts...)
	if err != nil {
		return nil, err
	}
	return cl.Client, nil
}

// Opts returns the options for one more client like this one. They have their own list of codecs, because the library
// writes to it.
func (c *Client) Opts() []kgo.Opt {
	codecs, _ := c.OptValue(kgo.ProducerBatchCompression).([]kgo.CompressionCodec)
	return append(slices.Clip(c.Client.Opts()), kgo.ProducerBatchCompression(slices.Clone(codecs)...))
}

// WrapConns returns an option for Connect that passes every connection through wrap, above TLS.
func WrapConns(wrap func(net.Conn) net.Conn) kgo.Opt { return connWrapper{kgo.WithHooks(), wrap} }

type connWrapper struct {
	kgo.Opt // has no effect
	wrap    func(net.Conn) net.Conn
}

// wrappingDialer returns the options that implement WrapConns, if opts has it. common says how to dial.
func wrappingDialer(common, opts []kgo.Opt) []kgo.Opt {
	for _, opt := range opts {
		wrapper, ok := opt.(connWrapper)
		if !ok {
			continue
		}
		// The library reveals its dialer only through a client. This one never connects.
		model, err := kgo.NewClient(common...)
		if err != nil {
			return nil
		}
		dial := model.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
		model.Close()
		return []kgo.Opt{kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := dial(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return wrapper.wrap(conn), nil
		})}
	}
	return nil
}

// Map returns the result of f for each item, or nil if there are none.
func Map[T, U any](items []T, f func(T) U) (results []U) {
	for _, item := range items {
		results = append(results, f(item))
	}
	return results
}

// TopicNames returns the names of topics.
func TopicNames(topics []kadm.TopicDetail) []string {
	return Map(topics, func(t kadm.TopicDetail) string { return t.Topic })
}

// Deref returns the value that p points to, or the zero value if p is nil.
func Deref[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool { return backoff.Sleep(ctx, d) }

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

// SplitBrokers parses host:port[,host:port]. The default port is 9092. As in Java, an address may start with the name of a
// listener, as in SASL_SSL://host:port, which is ignored.
func SplitBrokers(s string) (addrs []string) {
	for _, s := range strings.Split(s, ",") {
		if s = strings.TrimSpace(s); s == "" {
			continue
		}
		// CheckAddr refuses the URL of a web server.
		if name, addr, ok := strings.Cut(s, "://"); ok && !strings.EqualFold(name, "http") && !strings.EqualFold(name, "https") {
			s = addr
		}
		if _, err := netip.ParseAddr(strings.Trim(s, "[]")); err == nil || !strings.Contains(s, ":") {
			s = net.JoinHostPort(strings.Trim(s, "[]"), "9092")
		}
		addrs = append(addrs, s)
	}
	return addrs
}

// Checked takes the results of a request, and also fails if the response as a whole has an error code. failure.Message returns the
// broker's message for it.
func Checked[T kmsg.Response](resp T, err error) (T, error) {
	if err != nil {
		return resp, err
	}
	// Responses have no methods for these fields.
	v, message := reflect.ValueOf(resp).Elem(), (*string)(nil)
	if f := v.FieldByName("ErrorMessage"); f.IsValid() {
		message, _ = f.Interface().(*string)
	}
	if f := v.FieldByName("ErrorCode"); f.IsValid() {
		err = failure.OfCode(int16(f.Int()), message)
	}
	return resp, err
}

// Outage asks the first broker that answers about the cluster. down are the addresses of the brokers that it lists although they accept no
// connections, and leaderless says that it knows of no active controller. It takes at most two seconds.
func (c *Config) Outage(ctx context.Context) (down map[int32]string, leaderless bool) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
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
		down = map[int32]string{}
		var mu sync.Mutex
		var probes sync.WaitGroup
		for _, b := range meta.Brokers {
			probes.Go(func() {
				addr := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
				if !c.listens(ctx, addr) {
					mu.Lock()
					defer mu.Unlock()
					down[b.NodeID] = addr
				}
			})
		}
		leaderless = withoutController(ctx, seed)
		probes.Wait()
		return down, leaderless
	}
	return nil, false
}

// withoutController reports whether a broker says that the metadata quorum has no leader.
func withoutController(ctx context.Context, broker *kgo.Broker) bool {
	if forbiddenRequest(ctx, QuorumRequest()) != nil {
		return false
	}

	a, err := QuorumRequest().RequestWith(ctx, broker)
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

// QuorumRequest returns the request that describes the metadata quorum.
func QuorumRequest() *kmsg.DescribeQuorumRequest {
	q := kmsg.NewPtrDescribeQuorumRequest()
	q.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	return q
}

// Listens reports whether something accepts a connection at addr within some time.
func Listens(addr string, within time.Duration) bool {
	conn, err := net.DialTimeout("tcp", addr, within)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// listens is like Listens, but uses the network of UseDialer if there is one.
func (c *Config) listens(ctx context.Context, addr string) bool {
	dial := c.network
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}

	conn, err := dial(ctx, "tcp", addr)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// CurrentMetadata returns the metadata of all topics as of now. Admin.Metadata may answer from a cache.
func (c *Client) CurrentMetadata(ctx context.Context) (kadm.Metadata, error) {
	return c.Admin.Metadata(kadm.WithAuthorizedOps(ctx)) // the library's only way past its cache
}

// VersionsRequest returns an ApiVersions request that brokers accept. They refuse one without the name of its software.
func VersionsRequest() *kmsg.ApiVersionsRequest {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "klamm", "0"
	return request
}
