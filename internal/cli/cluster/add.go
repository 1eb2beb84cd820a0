package cluster

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/planning"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/nodes"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/client/settings"
)

// add returns klamm node add.
func add(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "add ID", Short: "Give a new node its share of the partitions, or print the configuration to start it with", Args: app.Exactly("ID"),
		Example: "  klamm node add 4 --print-config 10.0.0.4:9092 >server.properties   # for klamm server on the new machine\n  klamm node add 4 --wait            # once it runs; waits until it has joined\n  klamm node add 4 --dry-run",
		Long: "A node joins the cluster by itself when it starts, and gets replicas of new topics. The balancer\n" +
			"also moves its share of the existing partitions there, and this command watches. If the balancer is\n" +
			"off or holds back, or with --throttle, the command moves them itself. With --print-config, it prints\n" +
			"the server.properties of a node that is yet to be started. For a cluster with TLS or logins,\n" +
			"repeat klamm init --secure with all hosts instead.",
	}
	flags := planning.AddFlags(c)
	listen := c.Flags().String("print-config", "", "print the server.properties of a new node that listens on this host:port")
	c.RunE = withNodeID(func(c *cobra.Command, id int32) error {
		if _, err := flags.Rate(c); err != nil {
			return err
		}
		return a.RunLong(c, func(ctx context.Context, cl *client.Client) error {
			if *listen != "" {
				return printConfig(ctx, a, c, cl, id, *listen)
			}
			s, err := reassign.Look(ctx, cl)
			if err != nil {
				return err
			}
			there := func() bool { b, ok := s.Broker(id); return ok && !slices.Contains(s.Fenced, b.ID) }
			if !there() && c.Flags().Changed("wait") {
				a.Say("waiting for node %d to join", id)
				if err := a.Wait(ctx, fmt.Sprintf("node %d has not joined the cluster", id), func(ctx context.Context) (bool, error) {
					s, err = reassign.Look(ctx, cl)
					return err == nil && there(), err
				}); err != nil {
					return err
				}
			}
			if !there() {
				f := nodes.Missing(id)
				f.Why, f.Try = "it has not joined the cluster yet", fmt.Sprintf("klamm node add %d --print-config HOST:9092 >server.properties, then klamm server --config server.properties on its machine", id)
				return f
			}
			if b, _ := s.Broker(id); b.Cordoned {
				return &failure.Error{Code: failure.CodeRefused, What: fmt.Sprintf("node %d was drained", id), Try: fmt.Sprintf("klamm node undrain %d", id)}
			}

			if !flags.Throttled() && balancerFills(ctx, cl, s, id) {
				if done, err := fillByBalancer(ctx, a, cl, flags, s, id); done || err != nil {
					return err
				}

				a.Say("the balancer holds back, so this command fills node %d itself", id)
				if s, err = reassign.Look(ctx, cl); err != nil {
					return err
				}
			}

			plan := s.Plan()
			unmet := plan.Fill(id, tolerance)
			sayGaps(a, s, unmet)
			return flags.CarryOut(ctx, a, c, cl, plan.Moves(), nil)
		})
	})
	return c
}

// printConfig prints the configuration of a new node.
func printConfig(ctx context.Context, a *app.App, c *cobra.Command, cl *client.Client, id int32, listen string) error {
	host, port, err := net.SplitHostPort(listen)
	first, notPort := strconv.Atoi(port)
	if err != nil || host == "" || notPort != nil || first < 1 || first > 65533 {
		return app.Usage(c, "--print-config %s: expected the address by which other nodes reach the new one, as host:port", listen)
	}
	s, err := reassign.Look(ctx, cl)
	if err != nil {
		return err
	}
	if _, ok := s.Broker(id); ok {
		return &failure.Error{Code: failure.CodeExists, What: fmt.Sprintf("node %d exists already", id), Try: "another id; klamm node list shows those in use"}
	}
	if isSecure(ctx, cl, s) {
		return &failure.Error{
			Code: failure.CodeRefused,
			What: fmt.Sprintf("could not print the configuration of node %d", id),
			Why:  "the cluster uses TLS or logins, so a new node needs its own keys and passwords",
			Try: "repeat klamm init --secure with --host for all hosts, old and new; " +
				"if that did not set up the cluster, adapt the file of another node",
		}
	}

	fmt.Fprintf(a.Out, "# Node %d. It joins the cluster when it starts: klamm server --config server.properties\nnode.id=%[1]d\nprocess.roles=broker,controller\n", id)
	if client.Loopback(host) {
		fmt.Fprintf(a.Out, "listeners=PLAINTEXT://%s\n", listen)
	} else {
		// Without TLS, clients and nodes must not share a listener.
		fmt.Fprintf(a.Out, "# The first listener is for clients. Let only nodes reach the others, and start with --insecure-listen.\n")
		fmt.Fprintf(a.Out, "listeners=PLAINTEXT://%s,CONTROLLER://%s,REPLICATION://%s\n", listen, net.JoinHostPort(host, strconv.Itoa(first+1)), net.JoinHostPort(host, strconv.Itoa(first+2)))
		fmt.Fprintf(a.Out, "controller.listener.names=CONTROLLER\ninter.broker.listener.name=REPLICATION\n")
	}
	fmt.Fprintf(a.Out, "controller.quorum.bootstrap.servers=%s\nlog.dirs=/var/lib/klamm\n", strings.Join(controllers(ctx, cl), ","))
	return nil
}

// isSecure reports whether this client's listener, or any other of a running broker, has TLS or logins.
func isSecure(ctx context.Context, cl *client.Client, s *reassign.State) bool {
	const keyListeners, keyProtocols = "listeners", "listener.security.protocol.map"

	if usesTLS, usesSASL := cl.Config.Protocol(); usesTLS || usesSASL {
		return true
	}

	q := settings.Query{Kind: kmsg.ConfigResourceTypeBroker, Keys: []string{keyListeners, keyProtocols}}
	for _, b := range s.Brokers {
		if !slices.Contains(s.Fenced, b.ID) {
			q.Names = append(q.Names, fmt.Sprint(b.ID))
		}
	}

	for _, broker := range settings.Describe(ctx, cl, q) {
		if hasSecureListener(broker.Value(keyListeners), broker.Value(keyProtocols)) {
			return true
		}
	}
	return false
}

// hasSecureListener takes the values of listeners and listener.security.protocol.map.
func hasSecureListener(listeners, protocolMap string) bool {
	protocols := map[string]string{}
	for pair := range strings.SplitSeq(strings.ToUpper(protocolMap), ",") {
		name, protocol, _ := strings.Cut(pair, ":")
		protocols[strings.TrimSpace(name)] = strings.TrimSpace(protocol)
	}

	for listener := range strings.SplitSeq(strings.ToUpper(listeners), ",") {
		name, _, _ := strings.Cut(strings.TrimSpace(listener), ":")
		switch cmp.Or(protocols[name], name) {
		case "SSL", "SASL_SSL", "SASL_PLAINTEXT":
			return true
		}
	}
	return false
}

// controllers returns the addresses of the quorum's voters, or those of the brokers if they are unknown.
func controllers(ctx context.Context, cl *client.Client) (addrs []string) {
	q, _ := health.AskQuorum(ctx, cl)
	for _, v := range q.Voters {
		if addr := q.Addrs[v.ID]; addr != "" {
			addrs = append(addrs, addr)
		}
	}
	if len(addrs) > 0 {
		return addrs
	}
	brokers, err := cl.Admin.ListBrokers(ctx)
	if err != nil {
		return nil
	}
	for _, b := range brokers {
		addrs = append(addrs, net.JoinHostPort(b.Host, fmt.Sprint(b.Port)))
	}
	slices.SortStableFunc(addrs, cmp.Compare[string])
	return addrs
}
