package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/properties"
)

// fromEnvironment takes the brokers from the environment if the command line names none. Java's tools do not.
func (r *run) fromEnvironment() {
	for _, name := range []string{"KLAMM_BROKERS", "KAFKA_BOOTSTRAP_SERVERS"} {
		if v := r.app.Env(name); v != "" && !r.tool.local && !r.has("bootstrap-server") {
			_ = r.flags.Set("bootstrap-server", v)
		}
	}
}

// checkBrokers refuses brokers without a port, as Java's tools do.
func (r *run) checkBrokers() error {
	for hp := range strings.SplitSeq(r.text("bootstrap-server"), ",") {
		if _, addr, ok := strings.Cut(hp, "://"); ok {
			hp = addr
		}
		if _, port, err := net.SplitHostPort(strings.TrimSpace(hp)); err != nil || port == "" {
			return usagef("Please provide valid host:port like host1:9091,host2:9092\n")
		}
	}
	return nil
}

// rename treats the arguments of an option's old name as those of its present one, and warns. Java's tools print
// the warning on standard output, in the middle of data.
func (r *run) rename(old, now string) error {
	if !r.has(old) {
		return nil
	}
	if r.has(now) {
		return usagef("Options --%s and --%s cannot be specified together.", now, old)
	}
	fmt.Fprintf(r.err, "Option --%s is deprecated and will be removed in a future version. Use --%s instead.\n", old, now)
	values := []string{r.text(old)}
	if _, list := r.flags.Lookup(old).Value.(pflag.SliceValue); list {
		values = r.all(old)
	}
	for _, v := range values {
		_ = r.flags.Set(now, v) // old has taken it too
	}
	return nil
}

// properties returns those of a file of properties and of key=value arguments, which take precedence.
func (r *run) properties(file string, pairs []string) (map[string]string, error) {
	return mergeProperties(file, pairs, func() (map[string]string, error) {
		f, err := properties.ReadFile(file)
		if err != nil {
			return nil, err
		}
		return f.Map(), nil
	})
}

// clientProperties is like properties for --command-config, in which references to config providers are resolved.
func (r *run) clientProperties(pairs []string) (map[string]string, error) {
	file := r.text("command-config")
	props, err := mergeProperties(file, pairs, func() (map[string]string, error) { return client.LoadProperties(file, r.app.Environ) })
	if err != nil {
		return nil, err
	}
	if err := client.ResolveProviders(props, r.app.Environ); err != nil {
		return nil, plainf("%s", err)
	}
	return props, nil
}

// mergeProperties returns what load reads from file, unless file is empty, with the key=value pairs added.
func mergeProperties(file string, pairs []string, load func() (map[string]string, error)) (map[string]string, error) {
	props := map[string]string{}
	if file != "" {
		var err error
		props, err = load()
		if e, ok := errors.AsType[*fs.PathError](err); ok && e.Path == file && errors.Is(e, fs.ErrNotExist) {
			return nil, plainf("%s (No such file or directory)", file)
		} else if err != nil {
			return nil, plainf("%s", err)
		}
	}
	for _, pair := range pairs {
		k, v, _ := strings.Cut(pair, "=")
		props[k] = v
	}
	return props, nil
}

// connect returns a client of the brokers that the command line names, with a client's properties. Like Java's
// clients it ignores properties that it does not know. Close it.
func (r *run) connect(props map[string]string, opts ...kgo.Opt) (*client.Client, error) {
	known := map[string]string{}
	for _, k := range slices.Sorted(maps.Keys(props)) {
		if err := client.CheckProperty(k); err == nil {
			known[k] = props[k]
		} else if prefix, _, _ := strings.Cut(k, "."); prefix == "ssl" || prefix == "sasl" || prefix == "security" {
			fmt.Fprintf(r.err, "warning: ignoring %s\n", err)
		}
	}
	delete(known, "bootstrap.servers")
	brokers := cmp.Or(r.text("bootstrap-server"), props["bootstrap.servers"])
	a := *r.app
	a.SetConnection(brokers, known)
	opts = append([]kgo.Opt{kgo.RetryTimeout(time.Minute)}, opts...)

	cl, err := a.Client(r.ctx, r.cmd, opts...)
	if err == nil || failure.From(err).Why != client.ErrNoProtocol.Error() {
		return cl, err
	}

	// Kafka's tools connect without the login.
	fmt.Fprintln(r.err, "warning: security.protocol is not set, so brokers get no login and no encryption")
	known["security.protocol"] = "PLAINTEXT"
	a.SetConnection(brokers, known)
	return a.Client(r.ctx, r.cmd, opts...)
}

// logIn is connect for producers and consumers, which would retry a failed login forever without a word.
func (r *run) logIn(props map[string]string, opts ...kgo.Opt) (*client.Client, error) {
	cl, err := r.connect(props, opts...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.ctx, cl.Timeout)
	defer cancel()
	if err = cl.Ping(ctx); err == nil || r.ctx.Err() != nil {
		return cl, nil
	}
	f := failure.From(err)
	if f.Code == failure.CodeAuth {
		cl.CloseAllowingRebalance()
		return nil, plainf("ERROR The login failed: %s", caused(err))
	}
	fmt.Fprintf(r.err, "WARN %s; still trying\n", f) // Java's clients do not give up either
	return cl, nil
}

// admin sets cl, configured by --command-config.
func (r *run) admin(opts ...kgo.Opt) error {
	props, err := r.clientProperties(nil)
	if err != nil {
		return err
	}
	if r.cl, err = r.connect(props, append(opts, kgo.MetadataMinAge(10*time.Millisecond))...); err != nil {
		return err
	}
	return nil
}
