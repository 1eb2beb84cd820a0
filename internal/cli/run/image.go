package run

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/container"
	"github.com/klamm/klamm/internal/cli/nodefile"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/scram"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// kafkaReady is what Kafka's releases log when they are ready. Testcontainers and others wait for one of these lines.
const kafkaReady = `[BrokerServer id=%[1]d] Transitioning from RECOVERY to RUNNING
[KafkaRaftServer nodeId=%[1]d] Kafka Server started
[KafkaServer id=%[1]d] started (kafka.server.KafkaServer)
`

// image has what the commands of the container image share.
type image struct {
	app  *app.App
	home string
}

// Image returns klamm image, which the scripts of the container image and the Helm chart call.
func Image(a *app.App) *cobra.Command {
	i := &image{app: a}
	c := &cobra.Command{Use: "image", Short: "Commands for the container image", RunE: app.OnlySubcommands}
	c.PersistentFlags().StringVar(&i.home, "home", "/opt/kafka",
		"where the image's /opt/kafka is; its other paths move along")

	randomID := &cobra.Command{
		Use: "random-uuid", Short: "Print an id for a cluster", Args: app.Exactly(),
		Run: func(*cobra.Command, []string) { fmt.Fprintln(a.Out, wire.UUID(commitlog.NewDirectoryID())) },
	}
	c.AddCommand(i.runCommand(), i.formatCommand(), i.rackCommand(), i.checkRestartCommand(), randomID)
	return c
}

func (i *image) runCommand() *cobra.Command {
	c := &cobra.Command{Use: "run [FILE]", Short: "Run a node as Kafka's images do", Args: cobra.MaximumNArgs(1)}
	overrides := c.Flags().StringArray("override", nil, "property that overrides the file, as key=value (repeatable)")
	c.RunE = func(c *cobra.Command, args []string) error {
		postponeFirstCollection()
		unmapInitializers()

		setup, err := i.read(c.Flags().Arg(0), *overrides)
		if err != nil {
			return err
		}

		release, err := setup.ClaimZooKeeper(c.Context())
		if err != nil {
			return refuseContainer(err)
		}
		defer release()

		return i.serve(c.Context(), setup, *overrides)
	}
	return c
}

// serve runs the node until ctx ends.
func (i *image) serve(ctx context.Context, setup *container.Setup, overrides []string) error {
	cfg := setup.Config
	host := node.OSHost()

	// A container that says how to create its cluster may start empty again, for example on a tmpfs.
	startsAnew := cfg.NewClusterID != "" && len(cfg.Voters) <= 1 || len(setup.Users) > 0
	if dir, mark := node.LostDir(cfg, host); dir != "" && (!startsAnew || setup.Formatted()) {
		return &failure.Error{
			Code: failure.CodeStart,
			What: dir + " is empty, but this node kept its data there",
			Why:  "its volume may not be mounted, or the directory was removed",
			Try:  "mount it; or delete " + mark + " to go on without that data",
		}
	}

	private := append(configFiles(setup.File, i.app.Environ, overrides), setup.Secrets...)
	p := process{
		cfg:       cfg,
		host:      host,
		log:       serverLogger(i.app, slog.LevelInfo),
		services:  &beside{app: i.app, insecure: true, private: private},
		otherPort: "another port in KAFKA_LISTENERS",
		otherwise: "check the container's variables, its volumes and their owner",
		announce:  func(node.Info) { node.MarkDirs(cfg, host) },
	}
	p.ready = func(info node.Info) {
		if cfg.NewClusterID != "" && cfg.NewClusterID != info.ClusterID {
			p.log.Warn("CLUSTER_ID has no effect, because the cluster already has another id",
				"event", "config_warning", "cluster_id", info.ClusterID)
		}
		fmt.Fprintf(i.app.Out, kafkaReady, cfg.NodeID)
	}
	return p.run(ctx)
}

func (i *image) formatCommand() *cobra.Command {
	c := &cobra.Command{Use: "format", Short: "Prepare the directories as kafka-storage does", Args: app.Exactly()}
	f := c.Flags()
	file := f.StringP("config", "c", "", "server.properties of the node")
	clusterID := f.StringP("cluster-id", "t", "", "cluster id")
	users := f.StringArrayP("add-scram", "S", nil,
		"first user, as SCRAM-SHA-512=[name=USER,password=PASSWORD] (repeatable)")
	ignore := f.BoolP("ignore-formatted", "g", false, "succeed if the directories are already prepared")

	f.BoolP("standalone", "s", false, "")
	f.BoolP("no-initial-controllers", "N", false, "")
	f.StringP("initial-controllers", "I", "", "")
	for _, name := range []string{"standalone", "no-initial-controllers", "initial-controllers"} {
		_ = f.MarkDeprecated(name, "and has no effect: the nodes agree on the voters by themselves")
	}

	c.RunE = func(c *cobra.Command, _ []string) error {
		setup, err := i.read(*file, nil)
		if err != nil || *ignore && setup.Formatted() {
			return err
		}

		cfg := setup.Config
		cfg.ClusterID = *clusterID
		cfg.FirstUsers = nil // the start adds the configured users
		for _, text := range *users {
			user, err := firstUser(text, func(password string) (string, error) { return password, nil })
			if err != nil {
				return app.Usage(c, "--add-scram: %s", err)
			}
			cfg.FirstUsers = append(cfg.FirstUsers, user)
		}

		if _, err := node.Format(cfg, node.OSHost(), nil); err != nil {
			return &failure.Error{Code: failure.CodeConfig, What: "could not prepare the directories", Why: err.Error()}
		}
		return nil
	}
	return c
}

func (i *image) rackCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "rack MACHINE LABEL", Short: "Print a label of a machine in Kubernetes", Args: app.Exactly("MACHINE", "LABEL"),
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		rack, err := i.kubernetes().MachineLabel(c.Context(), args[0], args[1])
		if err != nil {
			return &failure.Error{Code: failure.CodeStart, What: "could not find the node's rack", Why: err.Error()}
		}
		_, err = fmt.Fprintln(i.app.Out, rack)
		return err
	}
	return c
}

func (i *image) checkRestartCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "check-restart NAMESPACE NAME CHECKSUM", Short: "Fail if an upgrade would stop a node while another one is down",
		Args: app.Exactly("NAMESPACE", "NAME", "CHECKSUM"),
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := i.kubernetes().CheckRestart(c.Context(), args[0], args[1], args[2]); err != nil {
			return &failure.Error{
				Code: failure.CodeUnhealthy,
				What: "the nodes cannot restart safely",
				Why:  err.Error(),
				Try:  "wait until all nodes are ready, or accept an outage with the value upgradeCheck=false",
			}
		}
		return nil
	}
	return c
}

func (i *image) kubernetes() container.Kubernetes {
	return container.Kubernetes{
		Address:     net.JoinHostPort(i.app.Env("KUBERNETES_SERVICE_HOST"), i.app.Env("KUBERNETES_SERVICE_PORT")),
		Credentials: filepath.Join(i.root(), "etc/klamm/kubernetes"),
	}
}

func (i *image) root() string { return filepath.Join(i.home, "..", "..") }

// read returns the container's setup, with its users in the configuration.
func (i *image) read(file string, overrides []string) (*container.Setup, error) {
	options := container.Options{Root: i.root(), Environ: i.app.Environ, File: file, Overrides: overrides}
	setup, err := container.Read(options)
	if err == nil {
		err = nodefile.CheckServices(setup.Config, i.app.Environ)
	}
	if err != nil {
		return nil, refuseContainer(err)
	}

	for name, password := range setup.Users {
		for _, mechanism := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
			user, err := scramUser(name, password, mechanism, scram.LeastIterations)
			if err != nil {
				return nil, refuseContainer(err)
			}
			setup.Config.FirstUsers = append(setup.Config.FirstUsers, user)
		}
	}
	return setup, nil
}

func refuseContainer(err error) error {
	return &failure.Error{
		Code: failure.CodeConfig,
		What: "the container's configuration is not valid",
		Why:  err.Error(),
		Try:  "change its variables; KAFKA_SUPER_USERS sets super.users, and so on",
	}
}
