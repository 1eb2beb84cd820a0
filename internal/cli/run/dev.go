// Package run holds the commands that run a node or a service in this process: klamm dev, klamm server, klamm registry, klamm console,
// klamm format, and the workers of klamm connect.
package run

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/nodefile"
	"github.com/klamm/klamm/internal/cli/secure"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/process/logging"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/services"
)

// Dev returns klamm dev, which runs a node that only this machine can reach.
func Dev(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "dev", Short: "Run a broker for development on this machine", Args: app.Exactly(),
		Example: `  klamm dev
  klamm dev --ephemeral                          # keep everything in memory
  klamm dev --secure                             # with TLS, authentication and ACLs, and files for clients
  klamm dev --tier ./klamm-tier                  # with tiered storage in a directory
  klamm dev --listen localhost:19092 --data-dir /tmp/try
  klamm dev --override num.partitions=6
  klamm dev --override klamm.console.listeners=http://localhost:9022`,
		Long: "Run a broker for development. Only this machine can connect to it. It keeps its data in\n" +
			"./klamm-data, and creates topics when they are first used. A schema registry runs beside it on port 8081,\n" +
			"a Connect worker on port 8083, whose connectors may use files in the current directory, a SQL server on port 8088,\n" +
			"which also speaks the Postgres protocol on port 5433, a REST proxy on port 8082, and the web console on port 9021.\n\n" +
			"To move a service, use --override klamm.SERVICE.listeners=http://localhost:PORT, where SERVICE is registry,\n" +
			"connect, sql, rest or console. The Postgres protocol moves with klamm.sql.klamm.postgres.listener=127.0.0.1:PORT.\n\n" +
			"With --secure, clients need TLS and authentication, as in production. ./klamm-secure has files with which\n" +
			"the usual clients connect; klamm itself needs none.",
	}
	f := c.Flags()
	d := dev{app: a}
	f.StringVar(&d.dir, "data-dir", "./klamm-data", "data directory")
	f.BoolVar(&d.ephemeral, "ephemeral", false, "keep all data in memory, and lose it at the end")
	f.StringVar(&d.listen, "listen", app.DefaultBroker, "host:port to listen on; the host must be a loopback address")
	f.StringVar(&d.secure, "secure", "", "use TLS, authentication and ACLs, with the files of klamm init --secure in `DIR`, which is created if it does not exist")
	f.Lookup("secure").NoOptDefVal = secure.DefaultDir
	f.StringVar(&d.tier, "tier", "", "keep restore points and the records of tiered topics in `DIR`, as in a bucket")
	overrides := f.StringArray("override", nil, "broker property as key=value (repeatable)")
	level := levelFlag(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		postponeFirstCollection()

		if d.ephemeral {
			if f.Changed("data-dir") {
				return app.Usage(c, "--ephemeral and --data-dir cannot be combined")
			}
			d.dir = "/memory" // in the node's own memory
		}
		if err := nodefile.RefuseSecrets(c, *overrides, "klamm server --config FILE, with the value in the file"); err != nil {
			return err
		}

		// With --secure, the overrides can only be judged together with the settings that its files bring.
		early := *overrides
		if d.secure != "" {
			early = nil
		}
		cfg, err := d.config(d.listen, early)
		if err != nil {
			return err
		}
		if taken := app.PortTaken(d.listen); taken != nil { // before there are any files
			return app.StartFailure(taken, "the node", d.elsewhere(f.Changed("data-dir")), "")
		}
		lvl, err := parseLevel(c, *level)
		if err != nil {
			return err
		}
		if err := d.createTier(); err != nil {
			return err
		}
		if d.secure != "" {
			if cfg, err = d.secureConfig(*overrides); err != nil {
				return err
			}
		}
		d.interactive = app.IsTerminal(a.Err)
		logs, end, err := d.logs(lvl)
		if err != nil {
			return err
		}
		defer end()
		d.admin = cfg.AdminListener
		host := node.OSHost()
		if d.ephemeral {
			host = node.MemHost()
		}
		forget := func() {}
		defer func() { forget() }()
		if d.interactive {
			for _, w := range cfg.Warnings {
				a.Say("warning: %s", w)
			}
		}
		log := slog.New(logs)
		p := process{
			cfg: cfg, host: host, log: log, services: &beside{app: a, dev: true, ephemeral: d.ephemeral},
			otherPort: d.elsewhere(f.Changed("data-dir")), otherwise: "klamm dev --data-dir ANOTHER",
		}
		p.services.private = append(configFiles("", nil, *overrides), d.secure)
		if p.services.warehouse, err = filepath.Abs(d.warehouse()); err != nil {
			return err
		}
		if d.ephemeral {
			defer os.RemoveAll(p.services.warehouse)
		}

		login := ""
		if d.files != nil {
			login = secure.ClientFile(d.files.Path)
			p.services.login = func() (map[string]string, error) { return client.LoadProperties(login, a.Environ) }
			p.announce = func(i node.Info) { d.writeClientFiles(clientAddr(d.listen, i.Addr), log) }
		}
		p.ready = func(i node.Info) {
			addr := clientAddr(d.listen, i.Addr)
			urls := p.services.urls()
			forget = a.Announce(addr, d.dir, login, urls[services.Registry], urls[services.Connect], urls[services.SQL])
			if d.interactive && !a.Quiet() {
				d.readyBlock(a.Err, i, addr, p.services.endpoints())
			}
		}
		return p.run(c.Context())
	}
	return c
}

// dev is one run of klamm dev.
type dev struct {
	app         *app.App
	dir, listen string
	admin       string // the configured address of the admin listener, or ""
	tier        string // the directory for --tier, or ""
	ephemeral   bool
	interactive bool        // standard error is a terminal
	secure      string      // the directory for --secure, or ""
	files       *secure.Dir // the same once it is open
}

// config returns the configuration of the node.
func (d *dev) config(listen string, overrides []string) (nodeconfig.Config, error) {
	all := nodeconfig.KeyServices + "=" + strings.Join(services.Names(), ",")
	cfg, err := nodeconfig.Dev(d.dir, listen, slices.Concat([]string{all}, d.tierSettings(), overrides))
	if err == nil {
		err = nodefile.CheckServices(cfg, d.app.Environ)
	}
	if err != nil {
		return cfg, &failure.Error{Code: failure.CodeConfig, Class: failure.CodeUsage, What: "klamm dev cannot start with these settings", Why: err.Error(), Try: "klamm dev --help"}
	}
	return cfg, nil
}

// secureConfig returns the configuration for --secure, and creates the files that it needs.
func (d *dev) secureConfig(overrides []string) (cfg nodeconfig.Config, err error) {
	if d.files, err = secure.Open(d.secure, d.app.Time()); err != nil {
		return cfg, err
	}
	const id = 1
	if _, _, err := d.files.Certify(id, secure.Names{Here: true}, false); err != nil {
		return cfg, err
	}
	// The node's own account always works, even if the data is older than the files and knows no users.
	settings := append(d.files.Settings(id, secure.Admin, ""), "admin.listener="+secure.Protocol+"://"+nodeconfig.DefaultAdminListener)
	for _, kind := range services.All() {
		settings = append(settings, kind.Prefix()+"listeners="+strings.Replace(kind.DefaultURL, "http:", "https:", 1))
	}
	return d.config(secure.Protocol+"://"+d.listen, append(settings, overrides...))
}

// writeClientFiles writes the files with which clients connect to a secure node at addr.
func (d *dev) writeClientFiles(addr string, log *slog.Logger) {
	kept, err := d.files.WriteClients([]string{addr}, false)
	if err != nil || len(kept) > 0 {
		log.Warn("some files for clients may have another address, because they could not be written or were changed by hand",
			"event", "client_files_kept", "files", kept, "address", addr, "error", err)
	}
}

// elsewhere returns the same command with another port. said reports whether --data-dir was given.
func (d *dev) elsewhere(said bool) string {
	line := "klamm dev"
	switch d.secure {
	case "":
	case secure.DefaultDir:
		line += " --secure"
	default:
		line += " --secure=" + d.secure
	}
	switch {
	case d.ephemeral:
		line += " --ephemeral"
	case said:
		line += " --data-dir " + d.dir
	}
	if d.tier != "" {
		line += " --tier " + d.tier
	}
	return line + " --listen " + app.OtherPort(d.listen)
}

// logs returns the handler for the node's logs. On a terminal, they go to a file in the data directory, or, if the node
// is ephemeral, only warnings go to the terminal. Otherwise they go to standard error as JSON. The caller must call end.
func (d *dev) logs(level slog.Level) (h slog.Handler, end func(), err error) {
	o := &slog.HandlerOptions{Level: level}
	switch {
	case !d.interactive:
		return audit.Always(logging.NewJSONHandler(d.app.Err, o)), func() {}, nil
	case d.ephemeral:
		return slog.NewTextHandler(d.app.Err, &slog.HandlerOptions{Level: max(level, slog.LevelWarn)}), func() {}, nil
	}
	if err := os.MkdirAll(d.dir, 0o700); err != nil {
		return nil, nil, &failure.Error{Code: failure.CodeStart, What: "could not create the data directory", Why: err.Error(), Try: "klamm dev --data-dir ANOTHER"}
	}
	file, err := os.OpenFile(filepath.Join(d.dir, "klamm.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, nil, &failure.Error{Code: failure.CodeStart, What: "could not open the log file", Why: err.Error(), Try: "klamm dev --data-dir ANOTHER"}
	}
	return audit.Always(logging.NewJSONHandler(file, o)), func() { _ = file.Close() }, nil
}

// clientAddr returns the address to show: the host that was asked for, with the port that was bound.
func clientAddr(asked, bound string) string {
	host, port, err := net.SplitHostPort(asked)
	if err != nil {
		return bound
	}
	host = cmp.Or(host, "localhost")
	if _, p, err := net.SplitHostPort(bound); err == nil {
		port = p
	}
	return net.JoinHostPort(host, port)
}

// readyBlock prints what runs, where it keeps its data, and three commands to try next.
func (d *dev) readyBlock(w io.Writer, i node.Info, addr string, endpoints []service.Endpoint) {
	bold := func(s string) string { return d.app.Paint(w, "bold", s) }
	cluster := fmt.Sprintf("new cluster %q", i.ClusterID)
	if !i.New {
		cluster = fmt.Sprintf("restarted cluster %q, %s, %s", i.ClusterID, humanize.Count(i.Topics, "topic"), humanize.Bytes(i.Bytes))
	}
	fmt.Fprintf(w, "\n  %s  %s  node 1  ready in %d ms\n\n", bold("klamm "+app.Version), cluster, i.ReadyIn.Milliseconds())
	who := "any client, no authentication, this machine only"
	if d.files != nil {
		who = "TLS, log in as " + secure.Admin + ", this machine only"
	}
	fmt.Fprintf(w, "  Kafka       %s  %s\n", bold(fmt.Sprintf("%-20s", addr)), who)
	d.printEndpoints(w, endpoints)
	switch {
	case i.Admin != "":
		fmt.Fprintf(w, "  Metrics     %s/metrics\n", i.Admin)
	case d.admin != "":
		fmt.Fprintf(w, "  Metrics     none: %s is in use; try --override admin.listener=127.0.0.1:9645\n", d.admin)
	}

	free := ""
	if i.Free >= 0 { // some file systems do not say
		free = "; " + humanize.Bytes(i.Free) + " free"
	}
	if d.tier != "" {
		fmt.Fprintf(w, "  Store       %s  (for topics with remote.storage.enable=true)\n", d.tier)
	}
	if d.ephemeral {
		fmt.Fprintf(w, "  Data        in memory  (gone after Ctrl-C%s)\n\n", free)
	} else {
		fmt.Fprintf(w, "  Data        %s  (kept after Ctrl-C%s)\n\n", d.dir, free)
	}
	if d.files == nil {
		fmt.Fprintf(w, "  Clients can connect to %s, or to any other local name of this machine.\n\n", addr)
	} else {
		fmt.Fprintln(w, "  These files are ready to use, and say how:")
		for _, c := range secure.Clients() {
			fmt.Fprintf(w, "    %-24s%s\n", c.Kinds, filepath.Join(d.secure, "clients", c.File))
		}
		fmt.Fprintln(w)
	}
	fmt.Fprintln(w, "  Next, in another terminal:")
	if said := d.app.Env("KLAMM_BROKERS"); said != "" && said != addr {
		fmt.Fprintf(w, "    export KLAMM_BROKERS=%s   # now %s\n", addr, said)
	}
	fmt.Fprintf(w, "    %s\n    %s\n    %s\n\n", bold("klamm topic create orders -p 6"), bold("echo 'hello' | klamm produce orders"), bold("klamm consume orders -o start"))
	logs := "Logs: " + filepath.Join(d.dir, "klamm.log") + "   "
	if d.ephemeral {
		logs = ""
	}
	fmt.Fprintf(w, "  For development only. %sStop: Ctrl-C\n", logs)
}

// printEndpoints prints where the services listen. The console comes first, because people open it.
func (d *dev) printEndpoints(w io.Writer, endpoints []service.Endpoint) {
	var others strings.Builder
	for _, e := range endpoints {
		switch {
		case e.URL == "":
		case e.Name != services.Console:
			fmt.Fprintf(&others, "  %-12s%s\n", e.Label, e.URL)
		case d.files == nil:
			fmt.Fprintf(w, "  %-12s%s\n", e.Label, d.app.Paint(w, "bold", e.URL))
		default:
			password := filepath.Join(d.secure, "clients", "password")
			fmt.Fprintf(w, "  %-12s%s  the password is in %s\n", e.Label, d.app.Paint(w, "bold", e.URL), password)
		}
	}
	fmt.Fprint(w, others.String())
}

// levelFlag adds --log-level to a command.
func levelFlag(c *cobra.Command) *string {
	return c.Flags().String("log-level", "info", "lowest level to log: debug, info, warn or error")
}

// parseLevel parses --log-level.
func parseLevel(c *cobra.Command, s string) (slog.Level, error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(s)); err != nil {
		return 0, app.Usage(c, "--log-level %s: the levels are debug, info, warn and error", s)
	}
	return l, nil
}

// warehouse returns the directory for tables, which the first of them creates. Other programs read them, so they are files even
// if the node is ephemeral.
func (d *dev) warehouse() string {
	if d.ephemeral {
		return filepath.Join(os.TempDir(), "klamm-warehouse-"+rand.Text())
	}
	return filepath.Join(d.dir, "warehouse")
}
