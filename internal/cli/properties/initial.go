package properties

import (
	"bytes"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/secure"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/service/services"
)

// section is a part of an initial server.properties.
type section struct {
	title string
	keys  []entry
}

// entry is a key of a section. Without a value, it becomes a comment with the default.
type entry struct {
	key, value string
	note       string // after the key's documentation
}

// sections returns the keys that a new user should see.
func sections() []section {
	return []section{
		{"Identity", []entry{{"node.id", "1", ""}, {"process.roles", "broker,controller", "Usually, every node has both roles."}}},
		{"Listeners", []entry{
			{"listeners", "PLAINTEXT://localhost:9092", "An address that other machines can reach needs TLS with client certificates, or --insecure-listen."},
			{"advertised.listeners", "", "Needed behind NAT or a mapped container port. klamm doctor says whether to set it, and to what."},
			{"admin.listener", "", ""}, {"max.connections", "", ""}, {"max.connections.per.ip", "", ""},
		}},
		{"Cluster", []entry{
			{"controller.quorum.bootstrap.servers", "", "Name the first three nodes in the file of each node. On several machines, nodes need listeners of their own; docs/operate/run-in-production.md shows them."},
			{"broker.rack", "", ""},
		}},
		{"Data", []entry{{"log.dirs", "/var/lib/klamm", "Separate several directories with commas."}, {"log.flush.before.ack", "", ""}}},
		{"Defaults for topics", []entry{
			{"num.partitions", "", ""}, {"auto.create.topics.enable", "", ""}, {"log.retention.hours", "", ""}, {"log.retention.bytes", "", "The limit applies to each partition."},
			{"log.segment.bytes", "", ""}, {"message.max.bytes", "", ""}, {"compression.type", "", ""},
		}},
		{"Backups", []entry{
			{points.KeyScope, "", "It takes effect once the nodes have a store; docs/operate/backup.md shows how."},
		}},
		{"Consumer groups", []entry{{"offsets.retention.minutes", "", ""}, {"group.initial.rebalance.delay.ms", "", ""}, {"group.max.session.timeout.ms", "", ""}}},
		{"Monitoring", []entry{{"klamm.slow.request.ms", "", ""}}},
	}
}

// properties returns an initial server.properties with comments. With all, it has every key.
func properties(set *config.Set, all bool) []byte {
	var b bytes.Buffer
	fmt.Fprint(&b, "# Configuration of a Klamm node, in the format of Apache Kafka. klamm config explain KEY describes a key.\n")
	var done []string
	for _, s := range sections() {
		fmt.Fprintf(&b, "\n## %s\n", s.title)
		for _, e := range s.keys {
			if k, ok := set.Lookup(config.Broker, e.key); ok {
				writeEntry(&b, k, e)
				done = append(done, e.key)
			}
		}
	}
	if all {
		fmt.Fprint(&b, "\n## All other keys\n")
		for _, k := range set.Keys(config.Broker) {
			if !slices.Contains(done, k.Name) && k.NoEffect == "" {
				writeEntry(&b, k, entry{key: k.Name})
			}
		}
		fmt.Fprint(&b, "\n## Keys of Kafka that have no effect in Klamm\n")
		for _, k := range set.Keys(config.Broker) {
			if k.NoEffect != "" {
				fmt.Fprintf(&b, "# %s: %s\n", k.Name, k.NoEffect)
			}
		}
	}
	return b.Bytes()
}

// writeEntry writes a key with its documentation.
func writeEntry(b *bytes.Buffer, k *config.Key, e entry) {
	fmt.Fprintf(b, "\n# %s\n", k.Doc)
	if e.note != "" {
		fmt.Fprintf(b, "# %s\n", e.note)
	}
	if e.value != "" {
		fmt.Fprintf(b, "%s=%s\n", k.Name, e.value)
		return
	}
	fmt.Fprintf(b, "#%s=%s\n", k.Name, k.Default)
}

// initial returns klamm config init.
func initial(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "init", Short: "Print a commented server.properties to start with", Args: app.Exactly(),
		Example: "  klamm config init > server.properties\n  klamm config init --all | less",
	}
	all := c.Flags().Bool("all", false, "include every setting")
	c.RunE = func(*cobra.Command, []string) error {
		_, err := a.Out.Write(properties(keys(), *all))
		return err
	}
	return c
}

// starter is a file of klamm init.
type starter struct {
	kind, name string
	text       func() []byte
}

// starters returns the files of klamm init.
func starters() []starter {
	plain := func(s string) func() []byte { return func() []byte { return []byte(s) } }
	return []starter{
		{"properties", "server.properties", func() []byte { return properties(keys(), false) }},
		{"systemd", "klamm.service", plain(systemd)},
		{"docker", "Dockerfile", plain(dockerfile)},
		{"compose", "compose.yaml", plain(compose)},
	}
}

// The files of klamm init that do not depend on the configuration.
var (
	//go:embed starters/klamm.service
	systemd string
	//go:embed starters/Dockerfile
	dockerfile string
	//go:embed starters/compose.yaml
	compose string
)

// Init returns klamm init, which writes files to start with.
func Init(a *app.App) *cobra.Command {
	kinds := client.Map(starters(), func(s starter) string { return s.kind })
	c := &cobra.Command{
		Use: "init", Short: "Write a server.properties, a systemd unit and files for Docker", Args: app.Exactly(),
		Example: `  klamm init                               # all files, to this directory
  klamm init --for systemd --dir /etc/klamm
  klamm init --for compose --for docker --dry-run
  klamm init --secure                      # TLS, authentication and ACLs for a node on this machine
  klamm init --secure --services all --host kafka-1 --host kafka-2 --host kafka-3
  klamm init --secure                      # once more: renew the certificates`,
		Long: `Write files to start with. None is overwritten without --force.

With --secure, ./klamm-secure gets all that a cluster needs for TLS, authentication and ACLs from its first start:
certificates, a server.properties for each node, the super user admin, the user developer for daily work, and files
with which the usual clients connect. Each service in --services runs beside every node, with its own user and only
the rights that it needs. When you run it again, it renews the certificates of the nodes, and clients notice nothing.`,
	}
	f := c.Flags()
	wanted := f.StringArray("for", nil, "file to write: "+strings.Join(kinds, ", ")+" (repeatable; default: all)")
	dir := f.String("dir", ".", "directory to write to; with --secure, the default is "+secure.DefaultDir)
	force := f.Bool("force", false, "overwrite existing files; passwords and the authority for certificates stay")
	safe := f.Bool("secure", false, "write what a secure cluster needs")
	hosts := f.StringArray("host", nil, "with --secure, where clients and other nodes reach a node, as HOST[:PORT][,NAME...] with further names for its certificate (repeat it for each node; default localhost)")
	i := initSecure{app: a}
	f.StringSliceVar(&i.services, "services", nil,
		"with --secure, the services to run: all, or some of "+strings.Join(services.Names(), ", "))
	f.StringVar(&i.tier, "tier", "", "with --secure, keep restore points and tiered records in `DIR`, which all nodes share")
	f.StringArrayVar(&i.overrides, "override", nil, "with --secure, another property for each node, as key=value (repeatable)")
	_ = c.RegisterFlagCompletionFunc("services", app.CompleteValues(append(services.Names(), allServices)...))
	dry := app.DryRunFlag(c)
	_ = c.RegisterFlagCompletionFunc("for", app.CompleteValues(kinds...))
	c.RunE = func(c *cobra.Command, _ []string) error {
		switch {
		case *safe && len(*wanted) > 0:
			return app.Usage(c, "--secure and --for cannot be combined; run klamm init twice")
		case *safe:
			i.dir = *dir
			i.force = *force
			i.dry = *dry
			if !f.Changed("dir") {
				i.dir = secure.DefaultDir
			}
			return i.run(c, *hosts)
		}
		for _, name := range []string{"host", "services", "tier", "override"} {
			if f.Changed(name) {
				return app.Usage(c, "--%s needs --secure", name)
			}
		}
		for _, w := range *wanted {
			if !slices.Contains(kinds, w) {
				return app.Usage(c, "--for %s: use one of %s", w, strings.Join(kinds, ", "))
			}
		}
		var files []starter
		for _, s := range starters() {
			if len(*wanted) > 0 && !slices.Contains(*wanted, s.kind) {
				continue
			}
			if _, err := os.Stat(filepath.Join(*dir, s.name)); err == nil && !*force {
				return &failure.Error{Code: failure.CodeExists, What: fmt.Sprintf("%s exists already; nothing was written", filepath.Join(*dir, s.name)), Try: "--force, which overwrites it, or another --dir"}
			}
			files = append(files, s)
		}
		if *dry {
			for _, s := range files {
				a.Say("would write %s", filepath.Join(*dir, s.name))
			}
			return nil
		}
		if err := os.MkdirAll(*dir, 0o755); err != nil {
			return failure.Input(err, "could not create %s", *dir)
		}
		for _, s := range files {
			if err := app.WriteFile(filepath.Join(*dir, s.name), s.text(), 0o644); err != nil {
				return failure.Input(err, "could not write %s", s.name)
			}
			a.Say("wrote %s", filepath.Join(*dir, s.name))
		}
		a.Say("next: klamm config check %s", filepath.Join(*dir, "server.properties"))
		return nil
	}
	return c
}
