package debug

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/nodefile"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
)

// The states of a check.
const (
	ok   = "ok"
	warn = "warn" // works, but perhaps not well or not for long
	bad  = "bad"
)

// check is the result of one check. Its status is ok, warn or bad.
type check health.Result

// Doctor returns klamm doctor, which checks this machine and its connection to a cluster.
func Doctor(a *app.App, checks nodefile.Checks) *cobra.Command {
	c := &cobra.Command{
		Use: "doctor", Short: "Check this machine and its connection to a cluster", Args: app.Exactly(),
		Long: `Check this machine (disk, limits, ports) and its connection to a cluster (versions, advertised
addresses, clock, and the time to produce and consume a record). The exit code is 6 if a check
fails. The checks write up to 16 MiB to the data directory and create a topic named
klamm-doctor-..., and delete both at the end. With tiered storage, each broker writes, reads, lists
and deletes an object in its store; with --config, this machine does so too. It also warns of
brokers whose disks have limited producers for most of the last minute.`,
		Example: `  klamm doctor
  klamm doctor -b broker.example:9092          # can clients on this machine use the cluster?
  klamm doctor --data-dir /var/lib/klamm
  klamm doctor --config server.properties      # why does this node not join its cluster?
  klamm doctor --no-round-trip -o json`,
	}
	form := app.OutputFlag(c)
	dir := c.Flags().String("data-dir", "./klamm-data", "directory whose disk to check; it need not exist yet")
	file := c.Flags().String("config", "", "server.properties to check, with its directories, ports and controllers")
	noTrip := c.Flags().Bool("no-round-trip", false, "skip the checks that need a topic: round trip and clock")
	c.RunE = func(c *cobra.Command, _ []string) error {
		d := &doctor{a: a, start: checks, form: form, dirs: []string{*dir}, ports: defaultPorts()}
		if *file != "" {
			if err := d.checkConfig(c, *file); err != nil {
				return err
			}
		}
		if err := d.examine(c, !*noTrip); err != nil {
			return err
		}
		if !form.Human() {
			columns := []app.Column[check]{{Name: "check"}, {Name: "status"}, {Name: "detail"}, {Name: "try"}}
			if err := app.PrintList(a, form, app.List[check]{Items: d.checks, Columns: columns}); err != nil {
				return err
			}
		}
		return verdict(d.checks)
	}
	return c
}

// verdict returns a failure if a check is bad.
func verdict(checks []check) error {
	failed := slices.DeleteFunc(slices.Clone(checks), func(k check) bool { return k.Status != bad })
	if len(failed) == 0 {
		return nil
	}
	return &failure.Error{
		Code: failure.CodeUnhealthy, What: fmt.Sprintf("%d of %s failed", len(failed), humanize.Count(len(checks), "check")),
		Why: failed[0].Detail, Try: failed[0].Try,
	}
}

// doctor is one run of klamm doctor.
type doctor struct {
	start  nodefile.Checks
	a      *app.App
	form   *app.Form
	checks []check
	dirs   []string // whose disks to check
	ports  []port
	file   string // the valid configuration that they are from, or empty
}

// say adds checks, and prints them immediately if the output is for people.
func (d *doctor) say(checks ...check) {
	for _, k := range checks {
		d.checks = append(d.checks, k)
		if d.form.Human() {
			d.print(d.a.Out, k)
		}
	}
}

// print prints a check for people, with the remedy on the next line.
func (d *doctor) print(w io.Writer, k check) {
	colour := map[string]string{ok: "green", warn: "yellow", bad: "red"}[k.Status]
	fmt.Fprintf(w, "%s  %-12s  %s\n", d.a.Paint(w, colour, fmt.Sprintf("%-4s", k.Status)),
		strings.ReplaceAll(k.Check, "_", " "), strings.ReplaceAll(k.Detail, "\n", "\n                    "))
	if k.Try != "" {
		fmt.Fprintf(w, "                    try: %s\n", strings.ReplaceAll(k.Try, "\n", "\n                    "))
	}
}

// examine runs all checks. It returns an error only if the command line is invalid.
func (d *doctor) examine(c *cobra.Command, trip bool) error {
	seeds, from, err := d.a.Seeds()
	if err != nil {
		return err
	}
	version := fmt.Sprintf("klamm %s, %s, %s/%s, %d CPUs",
		app.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.NumCPU())
	d.say(check{"version", ok, version, ""})
	checked := map[string]bool{}
	for _, dir := range d.dirs {
		if at := existing(dir); !checked[at] {
			checked[at] = true
			d.say(checkDisk(dir)...)
			d.say(checkSpace(dir))
		}
	}
	d.say(checkFiles())

	ctx, cancel := context.WithTimeout(c.Context(), d.a.Timeout())
	defer cancel()
	cl, err := d.a.Client(ctx, c, kgo.RetryTimeout(answerTimeout), kgo.RecordDeliveryTimeout(answerTimeout))
	if err != nil {
		f := failure.From(err)
		if f.Code == failure.CodeUsage {
			return err
		}
		d.checkPorts(nil)
		k := check{"broker", bad, f.What, "start the broker, or name another one with -b HOST:PORT"}
		if from == "the default" {
			// Nothing named a broker, so its absence is no fault.
			k.Status, k.Try = warn, "klamm dev, or name a broker with -b HOST:PORT"
		} else if from == d.file {
			k.Status, k.Try = warn, "klamm server --config "+d.file
		}
		d.say(k)
		return nil
	}
	defer cl.Close()
	way := &way{cl: cl, seeds: seeds}
	k, reached := way.ask(ctx)
	if !reached {
		seeds = nil
	}
	d.checkPorts(seeds)
	d.say(k)
	if !reached {
		return nil
	}
	d.say(way.versions(ctx)...)
	told := way.advertised(ctx)
	d.say(told...)
	for _, k := range told {
		if k.Status == bad {
			if trip {
				d.say(check{"round_trip", warn, "skipped, because clients cannot reach every broker", ""})
			}
			return nil
		}
	}
	d.say(way.diskLoad(ctx)...) // first, because a saturated disk can make the round trip use up the timeout
	if trip {
		d.say(roundTrip(ctx, d.a, c)...)
	}
	d.say(checkStore(ctx, cl)...)
	return nil
}

// checkPorts checks whether the ports are free. answering are the addresses of a broker that has answered.
func (d *doctor) checkPorts(answering []string) {
	// If the broker has one of the ports, it is the node that they are for, and uses the others too.
	running := slices.ContainsFunc(d.ports, func(p port) bool { return slices.ContainsFunc(answering, p.serves) })
	for _, p := range d.ports {
		d.say(p.check(running))
	}
}
