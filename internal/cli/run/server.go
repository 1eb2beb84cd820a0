package run

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/nodefile"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/process/logging"
)

// Server returns klamm server, which runs a node from a server.properties.
func Server(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "server --config FILE", Short: "Run a broker with a server.properties", Args: app.Exactly(),
		Example: "  klamm server --config server.properties\n  klamm server --config server.properties --override num.partitions=6\n  klamm server --config server.properties --insecure-listen",
	}
	f := c.Flags()
	file := f.String("config", "", "server.properties of the node")
	overrides := f.StringArray("override", nil, "property that overrides the file, as key=value (repeatable)")
	insecure := f.Bool("insecure-listen", false, "allow listeners that other machines can reach; anybody can then read and write all data")
	level := levelFlag(c)
	cut := f.String("cut", "", "file with the addresses of nodes that this one must not reach, for klamm local split")
	_ = f.MarkHidden("cut")
	readyText := f.String("ready-text", "", "text to print once clients can connect, for programs that wait for what another broker says")
	_ = f.MarkHidden("ready-text")
	c.RunE = func(c *cobra.Command, _ []string) error {
		postponeFirstCollection()
		unmapInitializers()

		cfg, err := nodefile.ReadConfig(c, nodeconfig.Source{File: *file, Environment: a.Environ, Overrides: *overrides, InsecureListen: *insecure})
		if err != nil {
			return err
		}
		lvl, err := parseLevel(c, *level)
		if err != nil {
			return err
		}
		host := node.OSHost()
		if err := checkNotLost(cfg, host, *file); err != nil {
			return err
		}
		if *cut != "" {
			n := &splittable{file: *cut, dial: host.Dial}
			host.Dial = n.Dial
			ctx, cancel := context.WithCancel(c.Context())
			var watching sync.WaitGroup
			watching.Go(func() { n.watch(ctx) })
			defer watching.Wait()
			defer cancel()
		}
		p := process{
			cfg: cfg, host: host, log: serverLogger(a, lvl), services: &beside{app: a, insecure: *insecure},
			otherPort: "another port in listeners", otherwise: "klamm doctor --config " + *file,
			announce: func(node.Info) { node.MarkDirs(cfg, host) },
			ready: func(node.Info) {
				if *readyText != "" {
					fmt.Fprintln(a.Out, *readyText)
				}
			},
		}
		p.services.private = configFiles(*file, a.Environ, *overrides)
		return p.run(c.Context())
	}
	return c
}

// checkNotLost refuses to start a node whose directory is empty although it has kept data there. file is its configuration.
func checkNotLost(cfg nodeconfig.Config, host node.Host, file string) error {
	dir, mark := node.LostDir(cfg, host)
	if dir == "" {
		return nil
	}

	f := &failure.Error{
		Code: failure.CodeStart, What: fmt.Sprintf("%s is empty, but this node kept its data there", dir),
		Why: "its disk may not be mounted, or the directory was removed; mount or restore it, and start again",
		Try: "klamm format --config " + file + ", only if you mean to start a new, empty cluster",
	}
	if len(cfg.Voters) > 0 {
		f.Try = "klamm format --config " + file + ", only if the data is lost: the node then copies its replicas from the others"
	}
	if len(cfg.LogDirs) > 1 {
		f.Try += "; or delete " + mark + " to go on without the data of this directory"
	}
	return f
}

// serverLogger returns a logger that writes JSON to standard error, or text if that is a terminal.
func serverLogger(a *app.App, level slog.Level) *slog.Logger {
	o := &slog.HandlerOptions{Level: level}
	if app.IsTerminal(a.Err) {
		return slog.New(audit.Always(slog.NewTextHandler(a.Err, o)))
	}
	return slog.New(audit.Always(logging.NewJSONHandler(a.Err, o)))
}
