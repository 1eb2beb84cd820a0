package planning

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/placement"
)

// Flags are the flags of a command that moves partitions.
type Flags struct {
	Form     *app.Form
	Dry      *bool
	wait     *bool
	throttle *string
}

// AddFlags adds -o, --dry-run, --wait and --throttle to a command.
func AddFlags(c *cobra.Command) *Flags {
	return &Flags{
		Form:     app.OutputFlag(c),
		Dry:      app.DryRunFlag(c),
		wait:     c.Flags().Bool("wait", false, "show the progress until all moves have ended"),
		throttle: c.Flags().String("throttle", "", "most bytes per second that each broker may copy, such as 50MB"),
	}
}

// Waits reports whether --wait was given.
func (f *Flags) Waits() bool { return *f.wait }

// Throttled reports whether --throttle was given.
func (f *Flags) Throttled() bool { return *f.throttle != "" }

// Rate returns the value of --throttle, 0 for none.
func (f *Flags) Rate(c *cobra.Command) (int64, error) {
	if *f.throttle == "" {
		return 0, nil
	}
	n, err := humanize.ParseSize(*f.throttle)
	if err != nil || n <= 0 {
		return 0, app.Usage(c, "--throttle %s: not a size such as 50MB", *f.throttle)
	}
	return n, nil
}

// Show prints a plan.
func (f *Flags) Show(a *app.App, moves []placement.Move) error {
	rows := reassign.Describe(moves)
	if len(rows) == 0 && f.Form.Human() {
		return nil
	}
	return app.PrintList(a, f.Form, app.List[reassign.Planned]{
		Items: rows, ID: func(r reassign.Planned) string { return fmt.Sprintf("%s/%d", r.Topic, r.Partition) },
		Columns: []app.Column[reassign.Planned]{
			{Name: "topic"}, {Name: "partition"}, {Name: "from"}, {Name: "to"},
			{Name: "to_copy", JSON: "bytes_to_copy", Text: func(r reassign.Planned) string { return humanize.Bytes(r.Bytes) }},
			{Name: "reason", Sparse: true},
		},
	})
}

// CarryOut prints a plan, starts its moves unless --dry-run was given, and follows them with --wait. fails are what went
// wrong before. --wait also follows ongoing, the moves that an earlier command has started.
func (f *Flags) CarryOut(ctx context.Context, a *app.App, c *cobra.Command, cl *client.Client, moves []placement.Move, fails []*failure.Error, ongoing ...placement.Move) error {
	rate, err := f.Rate(c)
	if err != nil {
		return err
	}
	if err := f.Show(a, moves); err != nil {
		return err
	}
	if len(moves) == 0 && (len(ongoing) == 0 || !*f.wait || *f.Dry) {
		if len(ongoing) > 0 {
			a.Say("already moving %s; klamm partition moves shows the progress", humanize.Count(len(ongoing), "partition"))
		} else if len(fails) == 0 {
			a.Say("nothing to move")
		}
		return app.Partly(a, 0, fails)
	}
	total := int64(0)
	for _, mv := range moves {
		total += mv.Copied()
	}
	if total == 0 {
		rate = 0 // only leaders change, or replicas are removed
	}
	what := fmt.Sprintf("%s, %s to copy", humanize.Count(len(moves), "partition"), humanize.Bytes(total))
	if *f.Dry {
		a.Say("would move %s", what)
		return app.Partly(a, len(moves), fails)
	}
	started, more, err := reassign.Begin(ctx, cl, moves, rate)
	fails = append(fails, more...)
	if err != nil {
		return err
	}
	for _, mv := range ongoing {
		if *f.wait && !slices.ContainsFunc(moves, func(m placement.Move) bool { return m.Topic == mv.Topic && m.ID == mv.ID }) {
			started = append(started, mv)
		}
	}
	began := a.Time()
	switch {
	case len(started) == 0:
	case *f.wait:
		if err := follow(ctx, a, cl, started); err != nil {
			return err
		}
		if rate > 0 {
			if err := reassign.Release(ctx, cl, started); err != nil {
				return err
			}
		}
		a.Say("moved %s in %s", humanize.Count(len(started), "partition"), humanize.Duration(a.Time().Sub(began)))
	default:
		wait := time.Duration(0)
		if total == 0 {
			wait = emptyMoveTime
		}
		moving, err := reassign.Unfinished(ctx, cl, started, wait)
		if err == nil && len(moving) == 0 && total == 0 {
			a.Say("moved %s", humanize.Count(len(started), "partition"))
			break
		}
		a.Say("moving %s; klamm partition moves shows the progress", what)
		if stuck := reassign.StuckText(moving); stuck != "" {
			a.Say("%s", stuck)
		}
		if rate > 0 {
			a.Say("klamm partition verify removes the limit of %s/s afterwards", humanize.Bytes(rate))
		}
	}
	return app.Partly(a, len(started), fails)
}

// Run calls f with the state of the cluster. It has no time limit unless --timeout was given, because moves can take hours.
func Run(a *app.App, c *cobra.Command, f func(context.Context, *client.Client, *reassign.State) error) error {
	return a.RunLong(c, func(ctx context.Context, cl *client.Client) error {
		s, err := reassign.Look(ctx, cl)
		if err != nil {
			return err
		}
		return f(ctx, cl, s)
	})
}

// follow shows the progress of moves until they have ended.
func follow(ctx context.Context, a *app.App, cl *client.Client, moves []placement.Move) error {
	line, said := a.Progress("", 0), ""
	defer line.Done()
	return reassign.Follow(ctx, cl, moves, func(p reassign.Progress) {
		if stuck := reassign.StuckText(p.Moving); stuck != said {
			if said = stuck; stuck != "" {
				line.Done()
				a.Say("%s", stuck)
			}
		}
		line.Show(progressText(len(p.Moving), p.Copied, p.Total, p.Recent, p.Took))
	})
}

// emptyMoveTime is how long a command waits for moves that copy nothing.
const emptyMoveTime = 2 * time.Second

// progressText says how far moves are. new bytes were copied during the time took.
func progressText(partitions int, copied, total, new int64, took time.Duration) string {
	s := fmt.Sprintf("moving %s", humanize.Count(partitions, "partition"))
	if total > 0 {
		s += fmt.Sprintf("  %d%%  %s of %s", copied*100/total, humanize.Bytes(copied), humanize.Bytes(total))
	}
	if rate := float64(new) / max(took.Seconds(), 0.001); new > 0 && took > time.Second {
		s += fmt.Sprintf("  %s/s  %s left", humanize.Bytes(int64(rate)), LeftText(total-copied, rate))
	}
	return s
}

// LeftText returns how long it takes to copy bytes at a rate per second, or a dash if nothing is being copied.
func LeftText(bytes int64, rate float64) string {
	if rate <= 0 {
		return "-"
	}
	return humanize.Duration(max(time.Second, time.Duration(float64(bytes)/rate*float64(time.Second)).Round(time.Second)))
}

// Run checks --throttle before it connects, and is otherwise like the function Run.
func (f *Flags) Run(a *app.App, c *cobra.Command, do func(context.Context, *client.Client, *reassign.State) error) error {
	if _, err := f.Rate(c); err != nil {
		return err
	}
	return Run(a, c, do)
}
