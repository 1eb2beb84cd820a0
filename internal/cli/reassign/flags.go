package reassign

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/placement"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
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

// moveRow is a move in a plan.
type moveRow struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	From      []int32 `json:"from"` // the replicas now; the first is the preferred leader
	To        []int32 `json:"to"`
	Bytes     int64   `json:"bytes_to_copy"`
}

// Show prints a plan.
func (f *Flags) Show(a *app.App, moves []placement.Move) error {
	rows := make([]moveRow, len(moves))
	for i, mv := range moves {
		rows[i] = moveRow{mv.Topic, mv.ID, mv.From, mv.To, mv.Copied()}
	}
	if len(rows) == 0 && f.Form.Human() {
		return nil
	}
	return app.PrintList(a, f.Form, app.List[moveRow]{
		Items: rows, ID: func(r moveRow) string { return fmt.Sprintf("%s/%d", r.Topic, r.Partition) },
		Columns: []app.Column[moveRow]{
			{Name: "topic"}, {Name: "partition"}, {Name: "from"}, {Name: "to"}, {Name: "to_copy", JSON: "bytes_to_copy", Text: func(r moveRow) string { return humanize.Bytes(r.Bytes) }},
		},
	})
}

// CarryOut prints a plan, starts its moves unless --dry-run was given, and follows them with --wait. fails are what went
// wrong before.
func (f *Flags) CarryOut(ctx context.Context, c *cobra.Command, m *Mover, moves []placement.Move, fails []*failure.Error) error {
	rate, err := f.Rate(c)
	if err != nil {
		return err
	}
	if err := f.Show(m.App, moves); err != nil {
		return err
	}
	if len(moves) == 0 {
		if len(fails) == 0 {
			m.App.Say("nothing to move")
		}
		return app.Partly(m.App, 0, fails)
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
		m.App.Say("would move %s", what)
		return app.Partly(m.App, len(moves), fails)
	}
	started, more, err := m.begin(ctx, moves, rate)
	fails = append(fails, more...)
	if err != nil {
		return err
	}
	began := m.App.Time()
	switch {
	case len(started) == 0:
	case *f.wait:
		if err := m.Follow(ctx, started); err != nil {
			return err
		}
		if rate > 0 {
			if err := m.release(ctx, started); err != nil {
				return err
			}
		}
		m.App.Say("moved %s in %s", humanize.Count(len(started), "partition"), humanize.Duration(m.App.Time().Sub(began)))
	default:
		wait := time.Duration(0)
		if total == 0 {
			wait = emptyMoveTime
		}
		moving, err := m.unfinished(ctx, started, wait)
		if err == nil && len(moving) == 0 && total == 0 {
			m.App.Say("moved %s", humanize.Count(len(started), "partition"))
			break
		}
		m.App.Say("moving %s; klamm partition moves shows the progress", what)
		if stuck := stuckText(moving); stuck != "" {
			m.App.Say("%s", stuck)
		}
		if rate > 0 {
			m.App.Say("klamm partition verify removes the limit of %s/s afterwards", humanize.Bytes(rate))
		}
	}
	return app.Partly(m.App, len(started), fails)
}

// begin starts moves, and changes the leaders of those that copy nothing and have therefore ended already.
func (m *Mover) begin(ctx context.Context, moves []placement.Move, rate int64) (started []placement.Move, fails []*failure.Error, err error) {
	if rate > 0 {
		if err := m.Throttle(ctx, moves, rate); err != nil {
			return nil, nil, err
		}
	}
	started, fails = m.Start(ctx, moves)
	var ended []placement.Move
	for _, mv := range started {
		if len(mv.Adding()) == 0 {
			ended = append(ended, mv)
		}
	}
	_, err = m.Elect(ctx, ended)
	return started, fails, err
}

// release removes the limits that Throttle has set for moves.
func (m *Mover) release(ctx context.Context, moves []placement.Move) error {
	topics, brokers := map[string]bool{}, map[int32]bool{}
	for _, mv := range moves {
		topics[mv.Topic] = true
		for _, id := range slices.Concat(mv.From, mv.To) {
			brokers[id] = true
		}
	}
	_, err := m.Unthrottle(ctx, sorted(brokers), sorted(topics))
	return err
}

// sorted returns the keys of a set in order.
func sorted[K cmp.Ordered](set map[K]bool) (keys []K) {
	for k := range set {
		keys = append(keys, k)
	}
	client.Sort(keys, cmp.Compare[K])
	return keys
}
