// Package cli is the command line. It combines the commands of the packages below it, one package for each noun, and
// adds help, completion, manual pages and the names of Kafka's own tools.
package cli

import (
	"context"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/cli/acls"
	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apply"
	"github.com/klamm/klamm/internal/cli/backup"
	"github.com/klamm/klamm/internal/cli/benchcmd"
	"github.com/klamm/klamm/internal/cli/cluster"
	connectcmd "github.com/klamm/klamm/internal/cli/connect"
	"github.com/klamm/klamm/internal/cli/debug"
	"github.com/klamm/klamm/internal/cli/demo"
	"github.com/klamm/klamm/internal/cli/dump"
	"github.com/klamm/klamm/internal/cli/explain"
	"github.com/klamm/klamm/internal/cli/generate"
	"github.com/klamm/klamm/internal/cli/group"
	"github.com/klamm/klamm/internal/cli/job"
	"github.com/klamm/klamm/internal/cli/kafka"
	"github.com/klamm/klamm/internal/cli/local"
	"github.com/klamm/klamm/internal/cli/mirror"
	"github.com/klamm/klamm/internal/cli/partition"
	"github.com/klamm/klamm/internal/cli/profile"
	"github.com/klamm/klamm/internal/cli/properties"
	"github.com/klamm/klamm/internal/cli/queue"
	"github.com/klamm/klamm/internal/cli/quota"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/cli/run"
	"github.com/klamm/klamm/internal/cli/schemacmd"
	"github.com/klamm/klamm/internal/cli/share"
	"github.com/klamm/klamm/internal/cli/sql"
	"github.com/klamm/klamm/internal/cli/streams"
	"github.com/klamm/klamm/internal/cli/table"
	"github.com/klamm/klamm/internal/cli/team"
	"github.com/klamm/klamm/internal/cli/token"
	"github.com/klamm/klamm/internal/cli/topic"
	"github.com/klamm/klamm/internal/cli/txn"
	"github.com/klamm/klamm/internal/cli/user"
	"github.com/klamm/klamm/internal/client/failure"
)

// Process runs Main for a process. An interrupt or SIGTERM ends the command gracefully, a second one ends the process
// immediately. connectors are added to the built-in ones.
func Process(args []string, stdin io.Reader, stdout, stderr io.Writer, connectors ...connect.Connector) int {
	a := app.New(stdin, stdout, stderr)
	a.Connectors = connectors
	return runUntilSignal(a, args)
}

func runUntilSignal(a *app.App, args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)
	return Run(ctx, a, args)
}

// Main runs one command and returns its exit code. args begins with the program's name, as os.Args does.
// It returns soon after ctx ends.
func Main(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return Run(ctx, app.New(stdin, stdout, stderr), args)
}

// Run is like Main, for an App that the caller created.
func Run(ctx context.Context, a *app.App, args []string) int {
	root := rootFor(a, args)
	if len(args) > 0 {
		program := args[0]
		args = args[1:]
		if other := otherName(root, program); other != "" {
			args = append([]string{other}, args...)
		}
	}
	root.SetArgs(app.Plural(root, args))
	done := a.KeepWatch()
	root.SetIn(a.In)
	root.SetOut(a.Out)
	root.SetErr(a.Err)
	err := done(root.ExecuteContext(ctx))
	if err == nil {
		return app.ExitOK
	}
	f := failure.From(err)
	a.Diagnose(ctx, f)
	app.PrintFailure(f, a.Err)
	return app.ExitCode(err)
}

// Groups of commands that the help lists by name only.
const (
	other  = "other"
	compat = "compat" // Kafka's own tools
)

// toolPrefix begins the names of all of Kafka's own tools.
const toolPrefix = "kafka-"

// rootFor returns a root command that can run args. A broker gets no other commands, because they would delay its start
// and stay in its memory. Neither do the commands that scripts call for single records or queries.
func rootFor(a *app.App, args []string) *cobra.Command {
	if len(args) < 2 || strings.HasPrefix(filepath.Base(args[0]), toolPrefix) {
		return Root(a)
	}

	switch args[1] {
	case "server":
		return newRoot(a, run.Server(a))
	case "image": // only the scripts of the container image call it
		return newRoot(a, run.Image(a))
	case "dev":
		return newRoot(a, run.Dev(a))
	case "produce":
		return newRoot(a, recordcmd.Produce(a))
	case "consume":
		return newRoot(a, recordcmd.Consume(a))
	case "sql":
		return newRoot(a, sql.Noun(a, run.SQLServe(a)))
	}
	return Root(a)
}

// newRoot returns the root command with the commands top below it. The help keeps their order; cobra sorts its own list.
func newRoot(a *app.App, top ...*cobra.Command) *cobra.Command {
	root := &cobra.Command{
		Use:   "klamm",
		Short: "A broker that every Kafka client can use, in one binary",
		Long:  "Klamm is a broker for every Kafka client, and a command line for every Kafka cluster.",
		Example: `  klamm dev                                    # start a broker, with its data in ./klamm-data
  klamm topic create orders -p 6
  echo hello | klamm produce orders
  klamm consume orders -o start`,
		Version:           app.Version, // gives --version
		SilenceErrors:     true,
		SilenceUsage:      true,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
		Args:              cobra.ArbitraryArgs,
		PersistentPreRunE: app.CheckSelection,
		RunE:              app.OnlySubcommands,
	}
	a.Flags(root)
	root.Flags().Bool("version", false, "show the version")
	root.SetHelpFunc(func(c *cobra.Command, _ []string) { help(c, top) })
	root.SetUsageFunc(func(c *cobra.Command) error { help(c, top); return nil })
	root.SetHelpCommand(helpCommand())
	root.SetFlagErrorFunc(flagError)
	root.AddGroup(&cobra.Group{ID: "run", Title: "Run a broker"}, &cobra.Group{ID: "data", Title: "Work with data"}, &cobra.Group{ID: "operate", Title: "Operate a cluster"},
		&cobra.Group{ID: other, Title: "Other commands"}, &cobra.Group{ID: compat, Title: "Kafka's own tools"})
	root.AddCommand(top...)
	return root
}

// Root returns the root command with all others below it.
func Root(a *app.App) *cobra.Command {
	var top []*cobra.Command
	add := func(group string, cmds ...*cobra.Command) {
		for _, c := range cmds {
			c.GroupID = group
		}
		top = append(top, cmds...)
	}
	add("run", run.Dev(a), demo.Command(a, Run), local.Noun(a), run.Server(a), run.Registry(a), run.Console(a), run.REST(a),
		run.Scheduler(a),
		properties.Init(a), properties.Noun(a, run.Checks()), run.Format(a))
	add("data", topic.Noun(a), recordcmd.Produce(a), recordcmd.Consume(a), recordcmd.Tail(a), group.Noun(a),
		share.Noun(a), queue.Noun(a), sql.Noun(a, run.SQLServe(a)), streams.Noun(a), schemacmd.Noun(a),
		connectcmd.Noun(a), table.Noun(a), job.Noun(a), txn.Noun(a))
	add("operate", cluster.Noun(a, apply.Export(a)), apply.Command(a), cluster.Nodes(a), partition.Noun(a), backup.Noun(a),
		mirror.Noun(a, run.MirrorServe(a)), team.Noun(a), user.Noun(a),
		token.Noun(a), acls.Noun(a), quota.Noun(a), explain.Command(a), debug.Clients(a), debug.Doctor(a, run.Checks()),
		benchcmd.Noun(a), generate.Noun(a), dump.Noun(a), debug.Noun(a), profile.Noun(a), run.MCP(a))
	add(other, completion(a), man(a), version(a))
	add(compat, kafka.Commands(a)...)
	return newRoot(a, top...)
}
