package group

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
)

// pace is the progress of a group in a topic.
type pace struct {
	Group      string   `json:"group"`
	State      string   `json:"state"`
	Members    int      `json:"members"`
	Topic      string   `json:"topic"`
	Lag        int64    `json:"lag"`
	LagSeconds *float64 `json:"lag_seconds"`
	// Rates are records per second since the last row; null in the first.
	Consumed *float64 `json:"consumed_per_second"`
	Produced *float64 `json:"produced_per_second"`
	// CaughtUp is when the lag will be zero at the current rates; null if it does not shrink, and in the first row.
	CaughtUp *float64 `json:"caught_up_in_seconds"`
}

// watch returns klamm group watch.
func watch(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "watch [NAME...]", Short: "Watch the lag and throughput of groups", Args: cobra.ArbitraryArgs,
		Long:    "Watch groups until Ctrl-C: their lag, how fast they consume, how fast records are produced, and\nwhen they will have caught up at these rates. Without NAME, it shows all groups.",
		Example: "  klamm group watch billing\n  klamm group watch\n  klamm group watch billing --every 10s\n  klamm group watch billing -n 3 -o jsonl",
	}
	form := app.OutputFlag(c)
	every := app.DurationFlag(c, "every", 2*time.Second, "refresh interval")
	count := c.Flags().IntP("num", "n", 0, "stop after this many refreshes")
	c.ValidArgsFunction = a.CompleteGroups()
	c.RunE = func(c *cobra.Command, names []string) error {
		if *count < 0 || *every <= 0 {
			return app.Usage(c, "-n and --every must be greater than zero")
		}
		cl, err := a.Client(c.Context(), c)
		if err != nil {
			return err
		}
		defer cl.Close()
		var last map[paceKey]paceMark
		for n := 1; ; n++ {
			ctx, cancel := context.WithTimeout(c.Context(), a.Timeout())
			pages, fails, err := groups.DescribeAll(ctx, cl, names, groups.WithTimes)
			cancel()
			switch {
			case c.Context().Err() != nil:
				return nil
			case err != nil:
				return err
			case len(fails) > 0 && (n == 1 || len(pages) == 0):
				return app.Partly(a, 0, fails)
			}
			rows, marks := paces(pages, last, time.Now())
			last = marks
			if form.Human() && app.IsTerminal(a.Out) {
				a.ClearScreen()
			} else if form.Human() && n > 1 {
				fmt.Fprintln(a.Out)
			}
			if err := app.PrintList(a, form, paceList(rows)); err != nil {
				return err
			}
			if n == *count || !client.Sleep(c.Context(), *every) {
				return nil
			}
		}
	}
	return c
}

// paceList returns the list of rows to print.
func paceList(rows []pace) app.List[pace] {
	return app.List[pace]{
		Items: rows,
		Columns: []app.Column[pace]{
			{Name: "group"}, {Name: "state"}, {Name: "members"}, {Name: "topic"}, {Name: "lag"},
			{Name: "behind", Text: func(r pace) string { return secondsText(r.LagSeconds) }},
			{Name: "consumed", Text: func(r pace) string { return humanize.Rate(r.Consumed) }},
			{Name: "produced", Text: func(r pace) string { return humanize.Rate(r.Produced) }},
			{Name: "caught_up_in", Text: func(r pace) string {
				switch {
				case r.CaughtUp == nil:
					return "-"
				case r.Lag == 0:
					return "now"
				}
				return humanize.Duration(time.Duration(*r.CaughtUp * float64(time.Second)).Round(time.Second))
			}},
		},
	}
}

// paceKey identifies a row.
type paceKey struct{ group, topic string }

// paceMark is the position of a row at one moment, summed over the partitions with a committed offset.
type paceMark struct {
	at              time.Time
	committed, ends int64
	partitions      int
}

// paces calculates rates from the current and the last positions.
func paces(pages []groups.Description, last map[paceKey]paceMark, now time.Time) (rows []pace, marks map[paceKey]paceMark) {
	marks = map[paceKey]paceMark{}
	for _, p := range pages {
		b := groups.LagOf(p)
		if len(b.Topics) == 0 {
			rows = append(rows, pace{Group: p.Group, State: p.State, Members: b.Members})
		}
		for _, t := range b.Topics {
			m := paceMark{at: now}
			for _, o := range t.Partitions {
				if o.Committed >= 0 && o.End >= 0 {
					m.partitions++
					m.committed += o.Committed
					m.ends += o.End
				}
			}
			key := paceKey{p.Group, t.Topic}
			marks[key] = m
			r := pace{Group: p.Group, State: p.State, Members: b.Members, Topic: t.Topic, Lag: t.Lag, LagSeconds: t.LagSeconds}
			// Sums over different partitions cannot be compared.
			if was, ok := last[key]; ok && was.partitions == m.partitions && m.at.After(was.at) {
				took := m.at.Sub(was.at).Seconds()
				consumed, produced := float64(m.committed-was.committed)/took, float64(m.ends-was.ends)/took
				r.Consumed, r.Produced = &consumed, &produced
				if t.Lag == 0 {
					r.CaughtUp = new(float64)
				} else if consumed > produced {
					s := float64(t.Lag) / (consumed - produced)
					r.CaughtUp = &s
				}
			}
			rows = append(rows, r)
		}
	}
	return rows, marks
}
