package app

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/config"
)

// DefaultBroker is the address at which klamm dev listens by default.
const DefaultBroker = "localhost:9092"

// timeoutFlag is the value of --timeout. Zero means 30 s.
type timeoutFlag time.Duration

// String implements pflag.Value.
func (t *timeoutFlag) String() string { return t.duration().String() }

// duration returns the limit to use.
func (t timeoutFlag) duration() time.Duration { return cmp.Or(time.Duration(t), 30*time.Second) }

// Set parses a duration above zero.
func (t *timeoutFlag) Set(s string) error {
	d, err := humanize.ParseDuration(s)
	if err != nil || d <= 0 {
		return fmt.Errorf("%q is not a duration such as 30s or 1m", s)
	}
	*t = timeoutFlag(d)
	return nil
}

// Type implements pflag.Value.
func (t *timeoutFlag) Type() string { return "duration" }

// target is the cluster to connect to.
type target struct {
	addrs      []string
	from       string // the source of addrs: a flag, a variable, a profile or a default
	profile    string // "" if none is used
	protect    bool
	colour     string
	workers    []string // the profile's URLs of Connect
	sqlServers []string // and the SQL servers'
	conn       *client.Config
	properties map[string]string // what conn was made of
	reached    atomic.Bool       // one of addrs has accepted a connection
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
		if t.addrs = client.SplitBrokers(c.value()); len(t.addrs) > 0 {
			t.from = c.from
			break
		}
	}
	if len(t.addrs) == 0 && a.fallback != nil {
		t.addrs, t.from = a.fallback.addrs, a.fallback.from
	}
	if len(t.addrs) == 0 {
		if t.addrs, t.from, err = a.localBrokers(); err != nil {
			return nil, err
		}
	}
	for _, addr := range t.addrs {
		if err := client.CheckAddr(addr); err != nil {
			return nil, &failure.Error{Code: failure.CodeUsage, What: fmt.Sprintf("%s (from %s) is not a broker address", addr, t.from), Why: err.Error(), Try: "HOST:PORT, or HOST for port 9092"}
		}
	}
	properties := map[string]string{}
	if name != "" && (asked || t.from == "profile "+name) {
		t.profile, t.protect, t.colour = name, p.Protect, p.Colour
		t.workers = config.SplitList(p.Connect)
		t.sqlServers = config.SplitList(p.SQL)
		maps.Copy(properties, p.Properties)
	} else if said["security.protocol"] == "" {
		maps.Copy(properties, a.localLogin(t.addrs))
	}
	maps.Copy(properties, said)
	if err = client.ResolveProviders(properties, a.Environ); err == nil {
		t.conn, err = client.NewConfig(properties, Secret)
		if err != nil && a.loginOptional {
			t.conn, err = client.NewConfig(client.WithoutLogin(properties), Secret)
		}
	}
	if err != nil {
		return nil, &failure.Error{Code: failure.CodeUsage, What: "invalid client property", Why: err.Error(), Try: "-X NAME=VALUE with a name from librdkafka or Java; klamm profile edit changes the properties of a profile"}
	}
	for _, warning := range t.conn.Warnings {
		a.Say("warning: %s", warning)
	}
	t.properties = properties
	t.conn.Brokers, t.conn.Name, t.conn.Now = t.addrs, "klamm-cli", a.Time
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
			return nil, &failure.Error{Code: failure.CodeUsage, What: fmt.Sprintf("-X %s is not of the form key=value", kv), Try: "-X client.id=me"}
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

// DoWithoutLogin accepts a connection that names a listener with SASL and no login. It is for a server that connects only with
// its users' logins.
func (a *App) DoWithoutLogin() { a.loginOptional = true }

// SetDefaultBroker sets the broker to use if no flag, variable or profile names one. from says where the address is from.
func (a *App) SetDefaultBroker(addr, from string) {
	a.fallback, a.found = &target{addrs: []string{addr}, from: from}, nil
}

// Seeds returns the addresses to connect to first, and what named them: "--brokers" or "the default", for example.
func (a *App) Seeds() (addrs []string, from string, err error) {
	t, err := a.target()
	if err != nil {
		return nil, "", err
	}
	return t.addrs, t.from, nil
}

// ClientProperties returns the properties of the cluster to connect to, including its addresses, for a server that makes its own
// connections. Passwords and tokens may be references for Secret.
func (a *App) ClientProperties() (map[string]string, error) {
	t, err := a.target()
	if err != nil {
		return nil, err
	}
	properties := maps.Clone(t.properties)
	delete(properties, "metadata.broker.list")
	properties["bootstrap.servers"] = strings.Join(t.addrs, ",")
	return properties, nil
}

// Client returns a client that is connected to the cluster, and fails within seconds if no broker answers. The caller
// must close it.
func (a *App) Client(ctx context.Context, c *cobra.Command, opts ...kgo.Opt) (*client.Client, error) {
	t, err := a.target()
	if err != nil {
		return nil, err
	}
	if a.verbose {
		a.Say("brokers: %s", t)
		if len(t.conn.Ignored) > 0 {
			a.Say("properties without effect here: %s", strings.Join(t.conn.Ignored, ", "))
		}
	}
	if t.protect && Changes(c) {
		a.Say("%s", a.Paint(a.Err, cmp.Or(t.colour, "red"), "profile "+t.profile+" (protected)"))
	}
	if Destroys(c) {
		a.Say("cluster: %s", t)
	}
	conn := *t.conn
	conn.Timeout = a.Timeout()
	if a.Dial != nil {
		conn.UseDialer(a.Dial)
	}
	cl, err := conn.Connect(ctx, opts...)
	if err != nil {
		f := failure.Wrap(err, "no broker answers at %s", t)
		if f.Code == failure.CodeUsage {
			return nil, Misuse(c, err)
		}
		if f.Code == failure.CodeUnreachable {
			f.Try = "start the brokers, or name others with -b HOST:PORT"
			if len(t.addrs) == 1 && sameLocal(t.addrs[0], DefaultBroker) { // klamm dev would listen there
				f.Try = "klamm dev   # or name another broker with -b HOST:PORT"
			}
		}
		return nil, f
	}
	t.reached.Store(true)
	return cl, nil
}

// Run runs f with a client, within --timeout.
func (a *App) Run(c *cobra.Command, f func(context.Context, *client.Client) error, opts ...kgo.Opt) error {
	ctx, cancel := context.WithTimeout(c.Context(), a.Timeout())
	defer cancel()
	cl, err := a.Client(ctx, c, append([]kgo.Opt{kgo.RetryTimeout(a.Timeout())}, opts...)...)
	if err != nil {
		return err
	}
	defer cl.Close()
	return a.inTime(ctx, Misuse(c, f(ctx, cl)))
}

// RunWith is like Run, and passes to f what load returns for arg.
func RunWith[A, T any](a *App, c *cobra.Command, load func(context.Context, *client.Client, A) (T, error), arg A,
	f func(context.Context, *client.Client, T) error) error {
	return a.Run(c, func(ctx context.Context, cl *client.Client) error {
		loaded, err := load(ctx, cl, arg)
		if err != nil {
			return err
		}
		return f(ctx, cl, loaded)
	})
}

// RunWithFound is like RunWith for a search that also returns a failure for each name that it does not find.
func RunWithFound[A, T any](a *App, c *cobra.Command, find func(context.Context, *client.Client, A) (T, []*failure.Error, error), arg A,
	f func(context.Context, *client.Client, T, []*failure.Error) error) error {
	return a.Run(c, func(ctx context.Context, cl *client.Client) error {
		found, fails, err := find(ctx, cl, arg)
		if err != nil {
			return err
		}
		return f(ctx, cl, found, fails)
	})
}

// inTime turns any error that --timeout caused into the same failure. The library can give up a moment before ctx ends.
func (a *App) inTime(ctx context.Context, err error) error {
	const moment = 50 * time.Millisecond
	if end, ok := ctx.Deadline(); err == nil || !ok || time.Until(end) > moment {
		return err
	}
	if f := failure.From(err); f.Code == failure.CodeTimeout || f.Code == failure.CodeUnreachable {
		f.Code, f.Try = failure.CodeTimeout, failure.TryTimeout
		f.Why = fmt.Sprintf("no answer within %s from %s", humanize.Duration(a.Timeout()), strings.Join(a.found.addrs, ","))
		return f
	}
	return err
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

// Web returns a client for the admin listeners of nodes, which logs in as the Kafka client does.
func (a *App) Web() *http.Client {
	var conn *client.Config // without a cluster, the pages may be open to everybody
	if t, err := a.target(); err == nil {
		conn = t.conn
	}
	return conn.HTTPClient()
}

// RunLong is like Run, but has no time limit unless --timeout was given. Single requests still obey --timeout.
func (a *App) RunLong(c *cobra.Command, f func(context.Context, *client.Client) error) error {
	ctx, cancel := a.Limit(c.Context())
	defer cancel()
	cl, err := a.Client(ctx, c, kgo.RetryTimeout(a.Timeout()))
	if err != nil {
		return err
	}
	defer cl.Close()
	return f(ctx, cl)
}

// Limit returns a context that ends after --timeout only if that was given.
func (a *App) Limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if a.TimeoutSet() {
		return context.WithTimeout(ctx, a.Timeout())
	}
	return context.WithCancel(ctx)
}

// Connected returns the RunE of a command that does all its work within Run.
func (a *App) Connected(f func(ctx context.Context, cl *client.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		return a.Run(c, func(ctx context.Context, cl *client.Client) error { return f(ctx, cl, args) })
	}
}
