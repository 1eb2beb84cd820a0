package local

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/nodefile"
	"github.com/klamm/klamm/internal/cli/secure"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// upFlags are the flags of klamm local up.
type upFlags struct {
	count, port int
	overrides   []string
	secure      bool
	dry         *bool
}

// up returns klamm local up.
func up(a *app.App, dir *string) *cobra.Command {
	c := &cobra.Command{
		Use: "up", Short: "Start a cluster on this machine, or the nodes of it that do not run", Args: app.Exactly(),
		Example: "  klamm local up -n 3\n  klamm local up                 # start nodes again that were killed\n  klamm local up -n 4            # add a node to three\n  klamm local up -n 3 --port 19092 --override num.partitions=6\n  klamm local up -n 3 --secure   # with TLS, authentication and ACLs, and files for clients",
		Long:    "Start a cluster on this machine. Each node is a klamm server with its own small configuration\nfile, and runs until klamm local down. Only this machine can connect.",
	}
	var f upFlags
	c.Flags().IntVarP(&f.count, "nodes", "n", 3, "number of nodes; a cluster that exists can only grow")
	c.Flags().IntVar(&f.port, "port", 9092,
		"port of the first node; each further one has the next port, and the ports for metrics move with it (9644 for 9092)")
	c.Flags().StringArrayVar(&f.overrides, "override", nil, "property for the files of new nodes, as key=value (repeatable)")
	c.Flags().BoolVar(&f.secure, "secure", false, "create a cluster with TLS, authentication and ACLs; klamm connects by itself, and the directory has files for other clients")
	f.dry = app.DryRunFlag(c)
	c.RunE = func(c *cobra.Command, _ []string) error { return f.run(a, c, *dir) }
	return c
}

// run starts the cluster in dir.
func (f *upFlags) run(a *app.App, cmd *cobra.Command, dir string) error {
	c, err := find(a, dir)
	if err != nil {
		if failure.From(err).Code != failure.CodeNotFound {
			return err
		}
		if c, err = load(cmp.Or(dir, defaultDir)); err != nil {
			return err
		}
	}
	existed := len(c.Nodes)
	if err := f.check(cmd, c); err != nil {
		return err
	}
	if existed == 0 {
		c.Secure = f.secure
	}
	c.grow(max(f.count, existed), f.port, free)
	var begin []*member
	for i := range c.Nodes {
		n := &c.Nodes[i]
		switch n.state() {
		case stateDown:
			if taken := app.PortTaken(n.Addr); taken != nil {
				other := "another --port"
				if existed == 0 {
					other = fmt.Sprintf("klamm local up -n %d --port %d", f.count, f.port+10000)
				}
				return app.StartFailure(taken, fmt.Sprintf("node %d", n.ID), other, "")
			}
			begin = append(begin, n)
		case statePaused:
			begin = append(begin, n)
		}
	}
	if *f.dry {
		for _, n := range begin {
			a.Say("would start node %d on %s, with its files in %s", n.ID, n.Addr, c.dir)
		}
		return nil
	}
	if len(begin) == 0 {
		a.Say("nothing to start: %s already; klamm local list shows them", map[bool]string{true: "the node runs", false: "all nodes run"}[len(c.Nodes) == 1])
		return nil
	}
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return failure.Input(err, "could not create %s", c.dir)
	}
	began := a.Time()
	if err := c.certify(a); err != nil {
		return err
	}
	for _, n := range begin {
		if err := c.start(a, n, f.overrides); err != nil {
			return err
		}
		if err := c.save(a); err != nil { // after each one, so that none is ever forgotten
			return err
		}
	}
	id, err := c.wait(cmd.Context(), a)
	if err != nil {
		return err
	}
	c.welcome(a, id, a.Time().Sub(began), existed, begin)
	return nil
}

// check refuses flags that do not fit the cluster.
func (f *upFlags) check(cmd *cobra.Command, c *cluster) error {
	said := cmd.Flags().Changed
	existed := len(c.Nodes)
	if f.count < 1 || f.count > 20 {
		return app.Usage(cmd, "-n %d: must be from 1 to 20", f.count)
	}
	if f.port < 1 || f.port+f.count > 65535 {
		return app.Usage(cmd, "--port %d: must leave room for %s below 65536", f.port, humanize.Count(f.count, "node"))
	}
	for _, o := range f.overrides {
		if k, _, ok := strings.Cut(o, "="); !ok || k == "" || strings.ContainsAny(o, "\r\n") {
			return app.Usage(cmd, "--override %s is not of the form key=value", o)
		}
	}
	if err := nodefile.RefuseSecrets(cmd, f.overrides, "klamm local up without it; then add it to the properties files in "+c.dir+", and restart the nodes"); err != nil {
		return err
	}
	if strings.ContainsAny(c.dir, ",\n") {
		return app.Usage(cmd, "the path %s contains a comma, which separates directories in Kafka's format; choose another --dir", c.dir)
	}
	if existed == 0 {
		return nil
	}
	if f.secure && !c.Secure {
		return &failure.Error{
			Code: failure.CodeUsage, What: fmt.Sprintf("the cluster in %s exists already, and is not secure", c.dir),
			Try: "klamm local up --secure --dir ANOTHER, or klamm local down --delete first",
		}
	}
	if !said("nodes") {
		f.count = existed
	}
	_, port, _ := net.SplitHostPort(c.Nodes[0].Addr)
	switch first, _ := strconv.Atoi(port); {
	case said("port") && f.port != first:
		return app.Usage(cmd, "the cluster in %s has port %d; use another --dir for another cluster", c.dir, first)
	case said("nodes") && f.count < existed:
		return &failure.Error{
			Code: failure.CodeUsage, What: fmt.Sprintf("the cluster in %s has %s", c.dir, humanize.Count(existed, "node")),
			Why: "it can only grow here", Try: "klamm node drain " + fmt.Sprint(existed) + ", then klamm node remove " + fmt.Sprint(existed),
		}
	default:
		f.port = first
	}
	return nil
}

// certify makes sure that the nodes of a secure cluster have certificates, and clients their files.
func (c *cluster) certify(a *app.App) error {
	if !c.Secure {
		return nil
	}
	d, err := secure.Open(c.secrets(), a.Time())
	if err != nil {
		return err
	}
	c.files = d
	for _, n := range c.Nodes {
		if _, _, err := d.Certify(n.ID, secure.Names{Here: true}, false); err != nil {
			return err
		}
	}
	_, err = d.WriteClients(c.addrs(nil), false)
	return err
}

// free reports whether this process could listen on an address.
func free(addr string) bool {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return false
	}
	return l.Close() == nil
}

// start starts a node or resumes a paused one. The node has its own session, and outlives this process and its terminal.
func (c *cluster) start(a *app.App, n *member, extra []string) error {
	if n.state() == statePaused {
		if err := n.signal(sigResume); err != nil {
			return failure.Wrap(err, "could not resume node %d", n.ID)
		}
		return nil
	}
	file := c.file(*n, ".properties")
	if _, err := os.Stat(file); err != nil {
		var settings []string
		if c.Secure {
			settings = c.files.Settings(n.ID, secure.Nodes, "")
		}
		if err := app.WriteFile(file, c.properties(*n, settings, extra), 0o600); err != nil {
			return failure.Input(err, "could not write %s", file)
		}
	}
	self, err := os.Executable()
	if err != nil {
		return failure.Input(err, "could not find the program klamm")
	}
	log, err := os.OpenFile(c.file(*n, ".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return failure.Input(err, "could not open the log of node %d", n.ID)
	}
	defer log.Close()
	cmd := exec.Command(self, "server", "--config", file, "--cut", c.file(*n, cutFile))
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = c.dir, log, log, detached()
	// The file alone decides; variables such as KAFKA_LISTENERS would be the same for all nodes.
	cmd.Env = slices.DeleteFunc(slices.Clone(a.Environ), func(kv string) bool { return strings.HasPrefix(kv, "KAFKA_") })
	if err := cmd.Start(); err != nil {
		return failure.Input(err, "could not start node %d", n.ID)
	}
	n.PID = cmd.Process.Pid
	n.Began, _ = look(n.PID)
	return nil
}

// wait waits until all nodes that run belong to one cluster and serve clients, at most for --timeout. It returns the
// cluster's id.
func (c *cluster) wait(ctx context.Context, a *app.App) (id string, err error) {
	clients, err := c.connect(c.Nodes)
	if err != nil {
		return "", err
	}
	defer closeAll(clients)

	missing := ""
	err = a.Wait(ctx, "the nodes have not formed a cluster", func(ctx context.Context) (bool, error) {
		ids := map[string]bool{}
		for i, n := range c.Nodes {
			if n.state() == stateDown {
				return false, c.ended(n)
			}
			var brokers []kmsg.MetadataResponseBroker
			id, brokers = members(ctx, clients[i])
			if seen := len(brokers); seen < len(c.Nodes) {
				missing = fmt.Sprintf("node %d sees %d of %s", n.ID, seen, humanize.Count(len(c.Nodes), "node"))
				if seen == 0 {
					missing = fmt.Sprintf("node %d does not answer yet", n.ID)
				}
				return false, nil
			}
			ids[id] = true
		}
		missing = "the nodes belong to different clusters"
		return len(ids) == 1, nil
	})
	if err == nil {
		return id, nil
	}
	f := failure.From(err)
	if f.Code == failure.CodeTimeout {
		f.Why, f.Try = missing, "klamm local logs, or a longer --timeout"
	}
	return "", f
}

// connect returns a client for each of the nodes. The caller closes them.
func (c *cluster) connect(nodes []member) (clients []*kgo.Client, _ error) {
	var login []kgo.Opt
	if c.Secure {
		properties, err := client.LoadProperties(secure.ClientFile(c.secrets()), nil)
		var config *client.Config
		if err == nil {
			config, err = client.NewConfig(properties, app.Secret)
		}
		if err != nil {
			return nil, failure.Input(err, "could not log in")
		}
		login = config.Options()
	}

	for _, n := range nodes {
		cl, err := kgo.NewClient(append(slices.Clip(login),
			kgo.SeedBrokers(n.Addr), kgo.ClientID("klamm-cli"), kgo.DisableClientMetrics(), kgo.DialTimeout(time.Second))...)
		if err != nil {
			closeAll(clients)
			return nil, failure.Input(err, "could not connect to node %d", n.ID)
		}
		clients = append(clients, cl)
	}
	return clients, nil
}

func closeAll(clients []*kgo.Client) {
	for _, cl := range clients {
		cl.Close()
	}
}

// members asks a node for its cluster's id, and for the brokers that serve clients. While there is no active controller, it
// returns none.
func members(ctx context.Context, cl *kgo.Client) (id string, brokers []kmsg.MetadataResponseBroker) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := cl.SeedBrokers()[0].Request(ctx, kmsg.NewPtrMetadataRequest())
	if err != nil {
		return "", nil
	}
	m := resp.(*kmsg.MetadataResponse)
	if m.ClusterID == nil || m.ControllerID < 0 {
		return "", nil
	}
	return *m.ClusterID, m.Brokers
}

// ended returns the failure for a node that has ended by itself, with the end of its log.
func (c *cluster) ended(n member) error {
	f := &failure.Error{Code: failure.CodeStart, What: fmt.Sprintf("node %d has ended", n.ID), Try: fmt.Sprintf("klamm local logs %d, and klamm local up once the reason is gone", n.ID)}
	file, err := os.Open(c.file(n, ".log"))
	if err != nil {
		return f
	}
	defer file.Close()
	const enough = 4096
	if end, err := file.Seek(0, io.SeekEnd); err == nil && end > enough {
		_, _ = file.Seek(-enough, io.SeekEnd)
	} else {
		_, _ = file.Seek(0, io.SeekStart)
	}
	text, _ := io.ReadAll(io.LimitReader(file, enough))
	if _, last, ok := humanize.CutLast(string(text), "error K"); ok {
		what, why, _ := strings.Cut(last, "\n  why: ")
		_, what, _ = strings.Cut(what, ": ")
		why, _, _ = strings.Cut(why, "\n  try: ")
		f.Why = strings.TrimSpace(what + ": " + why)
	}
	return f
}

// welcome says what runs, and what to try next. began are the nodes that were started now, and existed is how many there
// were before.
func (c *cluster) welcome(a *app.App, id string, took time.Duration, existed int, began []*member) {
	bold := func(s string) string { return a.Paint(a.Err, "bold", s) }
	if existed > 0 {
		for _, n := range began {
			a.Say("node %d runs on %s", n.ID, n.Addr)
		}
		return
	}
	a.Say("\n  %s  new cluster %q of %s, ready in %d ms\n", bold("klamm "+app.Version), id, humanize.Count(len(c.Nodes), "node"), took.Milliseconds())
	for _, n := range c.Nodes {
		metrics := "no metrics, as admin.listener is empty"
		if scheme, addr := c.adminListener(n); addr != "" {
			metrics = "metrics at " + scheme + "://" + addr + "/metrics"
		}
		a.Say("  Node %-6d %s  process %d, %s", n.ID, bold(n.Addr), n.PID, metrics)
	}
	a.Say("  Files       %s", c.dir)
	if c.Secure {
		a.Say("  Clients     use TLS and log in as %s; the files in %s are ready for them", secure.Admin, filepath.Dir(secure.ClientFile(c.secrets())))
	}
	a.Say("\n  Next:")
	if said := a.Env("KLAMM_BROKERS"); said != "" {
		a.Say("    unset KLAMM_BROKERS   # now %s", said)
	}
	for _, line := range [][2]string{
		{"klamm topic create orders", ""},
		{"seq 1000 | klamm produce orders", ""},
		{fmt.Sprintf("klamm local kill %d", c.Nodes[0].ID), "kill -9"},
		{"klamm consume orders -o start:end | wc -l", "nothing is lost"},
		{"klamm local up", "start it again"},
		{"klamm local down", "stop all nodes"},
	} {
		if line[1] == "" {
			a.Say("    %s", bold(line[0]))
		} else {
			a.Say("    %s   # %s", bold(fmt.Sprintf("%-42s", line[0])), line[1])
		}
	}
	a.Say("")
}
