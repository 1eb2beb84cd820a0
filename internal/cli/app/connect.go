package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// DefaultBroker is the address at which klamm dev listens by default.
const DefaultBroker = "localhost:9092"

// timeoutFlag is the value of --timeout. Zero means 30 s.
type timeoutFlag time.Duration

// String implements pflag.Value.
func (t *timeoutFlag) String() string {
	if *t == 0 {
		return "30s"
	}
	return time.Duration(*t).String()
}

// Set parses a duration above zero.
func (t *timeoutFlag) Set(s string) error {
	d, err := ParseDuration(s)
	if err != nil || d <= 0 {
		return fmt.Errorf("%q is not a duration such as 30s or 1m", s)
	}
	*t = timeoutFlag(d)
	return nil
}

// Type implements pflag.Value.
func (t *timeoutFlag) Type() string { return "duration" }

// duration returns the limit to use.
func (t timeoutFlag) duration() time.Duration {
	if t == 0 {
		return 30 * time.Second
	}
	return time.Duration(t)
}

// target is the cluster to connect to.
type target struct {
	addrs   []string
	from    string // the source of addrs: a flag, a variable, a profile or a default
	profile string // "" if none is used
	protect bool
	colour  string
	conn    *connection
	reached atomic.Bool // one of addrs has accepted a connection
}

// String returns the addresses and what named them, for messages.
func (t *target) String() string {
	from := t.from
	if !strings.HasPrefix(from, "the ") {
		from = "from " + from
	}
	return fmt.Sprintf("%s (%s)", strings.Join(t.addrs, ","), from)
}

// target decides what to connect to. Flags win over the environment, the environment over the current profile, and the
// profile over the nodes that run on this machine (see localBrokers).
func (a *App) target() (*target, error) {
	if a.found != nil {
		return a.found, nil
	}
	name, p, asked, err := a.chosen()
	if err != nil {
		return nil, err
	}
	said, err := a.said()
	if err != nil {
		return nil, err
	}
	t := &target{}
	for _, c := range []struct {
		value func() string
		from  string
	}{
		{func() string { return cmp.Or(a.brokers, a.moreBrokers) }, "--brokers"},
		{func() string { return cmp.Or(said["bootstrap.servers"], said["metadata.broker.list"]) }, "-X"},
		{func() string { return only(asked, p.Brokers) }, "profile " + name},
		{func() string { return a.Env("KLAMM_BROKERS") }, "KLAMM_BROKERS"},
		{func() string { return a.Env("KAFKA_BOOTSTRAP_SERVERS") }, "KAFKA_BOOTSTRAP_SERVERS"},
		{func() string { return only(name != "", p.Brokers) }, "profile " + name},
	} {
		if t.addrs = SplitBrokers(c.value()); len(t.addrs) > 0 {
			t.from = c.from
			break
		}
	}
	if len(t.addrs) == 0 {
		if t.addrs, t.from, err = a.localBrokers(); err != nil {
			return nil, err
		}
	}
	for _, addr := range t.addrs {
		if err := checkAddr(addr); err != nil {
			return nil, &Failure{Exit: ExitUsage, Code: CodeUsage, What: fmt.Sprintf("%s (from %s) is not a broker address", addr, t.from), Why: err.Error(), Try: "HOST:PORT, or HOST for port 9092"}
		}
	}
	properties := map[string]string{}
	if name != "" && (asked || t.from == "profile "+name) {
		t.profile, t.protect, t.colour = name, p.Protect, p.Colour
		maps.Copy(properties, p.Properties)
	} else if said["security.protocol"] == "" {
		maps.Copy(properties, a.localLogin(t.addrs))
	}
	maps.Copy(properties, said)
	if t.conn, err = clientOptions(properties); err != nil {
		return nil, &Failure{Exit: ExitUsage, Code: CodeUsage, What: "invalid client property", Why: err.Error(), Try: "-X NAME=VALUE with a name from librdkafka or Java; klamm profile edit changes the properties of a profile"}
	}
	a.found = t
	return t, nil
}

// only returns the addresses of a profile if it counts, otherwise "".
func only(counts bool, brokers []string) string {
	if !counts {
		return ""
	}
	return strings.Join(brokers, ",")
}

// said returns the properties that -X sets.
func (a *App) said() (map[string]string, error) {
	said := map[string]string{}
	for _, kv := range a.properties {
		k, v, ok := strings.Cut(kv, "=")
		if !ok || strings.TrimSpace(k) == "" {
			return nil, &Failure{Exit: ExitUsage, Code: CodeUsage, What: fmt.Sprintf("-X %s is not of the form key=value", kv), Try: "-X client.id=me"}
		}
		said[strings.TrimSpace(k)] = v
	}
	maps.Copy(said, a.more)
	return said, nil
}

// SetConnection does what --brokers and -X do, for commands that parse their own flags and for an App that another
// command creates. An empty brokers leaves the choice to the defaults.
func (a *App) SetConnection(brokers string, properties map[string]string) {
	a.moreBrokers, a.more, a.found = brokers, properties, nil
}

// Seeds returns the addresses to connect to first, and what named them: "--brokers" or "the default", for example.
func (a *App) Seeds() (addrs []string, from string, err error) {
	t, err := a.target()
	if err != nil {
		return nil, "", err
	}
	return t.addrs, t.from, nil
}

// checkAddr refuses an address that cannot be valid.
func checkAddr(addr string) error {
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

// Client returns a client that is connected to the cluster, and fails within seconds if no broker answers. The caller
// must close it.
func (a *App) Client(ctx context.Context, c *cobra.Command, opts ...kgo.Opt) (*kgo.Client, error) {
	t, err := a.target()
	if err != nil {
		return nil, err
	}
	if a.verbose {
		a.Say("brokers: %s", t)
		if len(t.conn.ignored) > 0 {
			a.Say("properties without effect here: %s", strings.Join(t.conn.ignored, ", "))
		}
	}
	if t.protect && Changes(c) {
		a.Say("%s", a.Paint(a.Err, cmp.Or(t.colour, "red"), "profile "+t.profile+" (protected)"))
	}
	if Destroys(c) {
		a.Say("cluster: %s", t)
	}
	cl, err := kgo.NewClient(slices.Concat([]kgo.Opt{
		kgo.SeedBrokers(t.addrs...),
		kgo.ClientID("klamm-cli"),
		kgo.DialTimeout(max(min(5*time.Second, a.Timeout()), time.Millisecond)),
		// When the library asks for metadata, it ignores the context and obeys only this limit.
		kgo.RequestTimeoutOverhead(max(min(10*time.Second, a.Timeout()), 100*time.Millisecond)),
		kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.UnknownTopicRetries(5),
		kgo.DisableClientMetrics(),
	}, t.conn.opts, opts)...)
	if err != nil {
		return nil, Usage(c, "%s", err)
	}
	if err := a.ping(ctx, t.addrs); err != nil {
		cl.Close()
		f := Failed(err, "no broker answers at %s", t)
		if f.Code == CodeUnreachable {
			f.Try = "start the brokers, or name others with -b HOST:PORT"
			if len(t.addrs) == 1 { // several addresses mean a cluster
				f.Try = "klamm dev   # or name another broker with -b HOST:PORT"
			}
		}
		return nil, f
	}
	t.reached.Store(true)
	return cl, nil
}

// ping checks that a broker accepts connections. The client library would retry for a long time.
func (a *App) ping(ctx context.Context, addrs []string) error {
	ctx, cancel := context.WithTimeout(ctx, min(5*time.Second, a.Timeout()))
	defer cancel()
	var err error
	for _, addr := range addrs {
		var conn net.Conn
		var d net.Dialer
		if conn, err = d.DialContext(ctx, "tcp", addr); err == nil {
			return conn.Close()
		}
	}
	return err
}

// Admin runs f with an administrative client, within --timeout.
func (a *App) Admin(c *cobra.Command, f func(context.Context, *kadm.Client) error) error {
	return a.AdminClient(c, func(ctx context.Context, _ *kgo.Client, adm *kadm.Client) error { return f(ctx, adm) })
}

// AdminClient is like Admin, and also passes the client that adm uses.
func (a *App) AdminClient(c *cobra.Command, f func(context.Context, *kgo.Client, *kadm.Client) error, opts ...kgo.Opt) error {
	ctx, cancel := context.WithTimeout(c.Context(), a.Timeout())
	defer cancel()
	cl, err := a.Client(ctx, c, append([]kgo.Opt{kgo.RetryTimeout(a.Timeout())}, opts...)...)
	if err != nil {
		return err
	}
	defer cl.Close()
	return a.inTime(ctx, f(ctx, cl, a.AdminOf(cl)))
}

// inTime turns any error that --timeout caused into the same failure. The library can give up a moment before ctx ends.
func (a *App) inTime(ctx context.Context, err error) error {
	const moment = 50 * time.Millisecond
	if end, ok := ctx.Deadline(); err == nil || !ok || time.Until(end) > moment {
		return err
	}
	f := Explain(err)
	if f.Code == CodeTimeout || f.Code == CodeUnreachable {
		f.Exit, f.Code, f.Try = ExitTimeout, CodeTimeout, tryTimeout
		f.Why = fmt.Sprintf("no answer within %s from %s", DurationText(a.Timeout()), strings.Join(a.found.addrs, ","))
	}
	return f
}

// AdminOf returns an administrative client that uses cl and obeys --timeout.
func (a *App) AdminOf(cl *kgo.Client) *kadm.Client {
	adm := kadm.NewClient(cl)
	adm.SetTimeoutMillis(int32(min(a.Timeout(), 15*time.Second).Milliseconds()))
	return adm
}

// Said returns what --brokers and -X set on this command line, for a new profile.
func (a *App) Said() (brokers string, properties map[string]string, err error) {
	said, err := a.said()
	if err != nil {
		return "", nil, err
	}
	brokers = cmp.Or(a.brokers, said["bootstrap.servers"], said["metadata.broker.list"])
	delete(said, "bootstrap.servers")
	delete(said, "metadata.broker.list")
	return brokers, said, nil
}
