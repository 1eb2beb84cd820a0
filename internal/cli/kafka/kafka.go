// Package kafka has Kafka's command-line tools under their own names, for scripts and for people who know them:
// the options, the output and the exit codes are those of Apache Kafka 4.4. Common options that Kafka 4
// dropped still work. Where a Java tool prints a stack trace, these print its first line.
package kafka

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

// version is the release of Apache Kafka whose tools these imitate.
const version = "4.4.0"

// Commands returns all of Kafka's tools. Each name also works as the name of the program, with or without .sh.
func Commands(a *app.App) []*cobra.Command {
	cmds := client.Map(tools(), func(t tool) *cobra.Command { return t.command(a) })
	return cmds
}

// tools returns the tools, the most used ones first.
func tools() []tool {
	return []tool{
		topicsTool(), consoleProducerTool(), consoleConsumerTool(), groupsTool(), shareGroupsTool(), configsTool(), aclsTool(), delegationTokensTool(), getOffsetsTool(),
		deleteRecordsTool(), reassignTool(), leaderElectionTool(), transactionsTool(), metadataQuorumTool(), featuresTool(), clusterTool(), logDirsTool(), apiVersionsTool(), dumpLogTool(), producerPerfTool(), consumerPerfTool(),
	}
}

// tool is one of Kafka's tools.
type tool struct {
	name    string
	short   string
	about   string // what the tool prints about itself when it is called without options
	example string
	options func(*pflag.FlagSet)
	old     map[string]string // options of Kafka 3, and what they are called now
	prefix  string            // precedes the message of an error
	onParse bool              // prints the options if the command line cannot be parsed
	stdout  bool              // errors go to standard output, except errors in the command line
	greedy  bool              // a repeatable option takes all words up to the next option
	local   bool              // the tool works on files and connects to no broker
	verbs   verbs             // the subcommands, for tools that have some
	terse   bool              // errors in the command line are printed in one line
	called  string            // the tool's name in errors in the command line, if it is not name
	run     func(*run) error
}

// run is one run of a tool.
type run struct {
	options
	app  *app.App
	cmd  *cobra.Command
	ctx  context.Context
	args []string
	out  *bufio.Writer  // standard output
	err  io.Writer      // standard error
	cl   *client.Client // set by admin
}

// complaint is an error with the text that Apache's tools print.
type complaint struct {
	text    string
	plain   bool // printed on standard error, without the tool's prefix
	options bool // plain, and followed by the tool's options
}

// Error returns the text.
func (c complaint) Error() string { return c.text }

// saysf returns a complaint that is printed after the tool's prefix.
func saysf(format string, args ...any) error { return complaint{text: fmt.Sprintf(format, args...)} }

// plainf returns a complaint without the tool's prefix.
func plainf(format string, args ...any) error {
	return complaint{text: fmt.Sprintf(format, args...), plain: true}
}

// usagef returns a complaint about the command line. The tool's options are printed after it.
func usagef(format string, args ...any) error {
	return complaint{text: fmt.Sprintf(format, args...), options: true}
}

// command returns the tool as a command of klamm. The tool parses its options itself, because Java's syntax is not
// cobra's.
func (t tool) command(a *app.App) *cobra.Command {
	c := &cobra.Command{Use: t.name + " [OPTION]...", Short: t.short, Example: t.example, DisableFlagParsing: true, Args: cobra.ArbitraryArgs}
	o := t.newOptions()
	c.Flags().AddFlagSet(o.flags) // for manual pages
	c.SetHelpFunc(func(*cobra.Command, []string) { o.printHelp(a.Out) })
	c.ValidArgsFunction = o.complete(a)
	c.RunE = func(c *cobra.Command, args []string) error {
		out := bufio.NewWriterSize(a.Out, 64<<10)
		r := &run{options: o, app: a, cmd: c, ctx: c.Context(), args: args, out: out, err: after{out, a.Err}}
		err := r.main()
		if r.cl != nil {
			r.cl.Close()
		}
		err = r.end(err)
		if ferr := out.Flush(); ferr != nil && err == nil {
			err = ferr
		}
		return err
	}
	return c
}

// main parses the command line and does what it says.
func (r *run) main() error {
	if len(r.args) == 0 && r.tool.verbs == nil {
		return usagef("%s", r.tool.about)
	}
	bad, err := r.parse(r.args)
	switch {
	case err != nil && r.tool.verbs != nil:
		return r.badLine("%s", err)
	case err != nil && r.tool.onParse:
		return usagef("%s", err)
	case err != nil && r.tool.stdout:
		return plainf("%s", err)
	case err != nil:
		return err
	case r.has("help"):
		r.printHelp(r.out)
		return nil
	case r.has("version"):
		r.printf("%s (klamm %s)\n", version, app.Version)
		return nil
	case bad != nil && r.tool.onParse:
		return usagef("%s", bad)
	case bad != nil:
		return bad
	}
	r.fromEnvironment()
	return r.tool.run(r)
}

// end prints an error as the tool does and turns it into an exit code.
func (r *run) end(err error) error {
	var c complaint
	var done *failure.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &done) && done.What == "": // everything was said
		return err
	case errors.As(err, &c) && (c.plain || c.options):
		fmt.Fprintln(r.err, c.text)
		if c.options {
			r.printOptions(r.err)
		}
	case r.ctx.Err() != nil:
		return app.Said(130)
	case r.tool.stdout:
		r.println(r.tool.prefix + message(err))
	default:
		fmt.Fprintln(r.err, r.tool.prefix+message(err))
	}
	return app.Said(app.ExitFailed)
}

// printf writes to standard output.
func (r *run) printf(format string, args ...any) { fmt.Fprintf(r.out, format, args...) }

// println writes a line to standard output.
func (r *run) println(s string) { r.out.WriteString(s + "\n") }

// after writes to w once everything that before holds is written, so that the lines of both appear in order.
type after struct {
	before *bufio.Writer
	w      io.Writer
}

// Write flushes before and writes b.
func (a after) Write(b []byte) (int, error) {
	if err := a.before.Flush(); err != nil {
		return 0, err
	}
	return a.w.Write(b)
}
