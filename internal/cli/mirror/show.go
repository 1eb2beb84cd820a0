package mirror

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
)

func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List mirrors with their state and lag", Args: app.Exactly(),
		Example: "  klamm mirror list\n  klamm mirror list --watch\n  klamm mirror list -o json",
	}
	form := app.OutputFlag(c)

	c.RunE = func(c *cobra.Command, _ []string) error {
		return run(a, c, func(ctx context.Context, store *mirrors.Store) error {
			all, err := store.List(ctx)
			if err != nil {
				return err
			}

			const none = "no mirrors yet; create one with klamm mirror create NAME --config FILE"
			return app.PrintFound(a, form, mirrorList(all), nil, none)
		})
	}
	a.Watchable(c)
	return c
}

func describe(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "describe NAME [TOPIC...]", Short: "Show a mirror's lag, its problems, and which groups can move",
		Args: app.AtLeast("NAME"),
		Long: `Show the state and the lag of a mirror's topics, what a failover would cost now, which groups can move, and
what the mirror does not copy. With topics, it shows their partitions and only their groups. The exit code is 6 if the
mirror has a problem.

LAG counts the offsets that are not copied yet. BEHIND is how long ago the source had only what is copied by now. AGE is
the same for the offsets of a group.`,
		Example: `  klamm mirror describe old
  klamm mirror describe old orders     # with its partitions
  klamm mirror describe old -o wide    # with its configuration
  klamm mirror describe old --watch`,
		ValidArgsFunction: completeNameAndTopics(a),
	}
	partitions := c.Flags().Bool("partitions", false, "show each partition")
	form := app.OutputFlag(c)

	c.RunE = func(c *cobra.Command, args []string) error {
		return run(a, c, func(ctx context.Context, store *mirrors.Store) error {
			d, err := store.Describe(ctx, args[0])
			if err == nil {
				err = d.Narrow(args[1:])
			}
			if err != nil {
				return err
			}

			p := page{wide: form.Wide(), partitions: *partitions || len(args) > 1}
			err = app.PrintPages(a, form, 1, mirrorList([]*mirrors.Description{d}), p.print)
			if c.Flags().Changed("watch") { // an error would end it
				return err
			}
			return cmp.Or(err, problemError(d.Name, "has", d.Notes))
		})
	}
	a.Watchable(c)
	return c
}

func mirrorList(all []*mirrors.Description) app.List[*mirrors.Description] {
	type row = *mirrors.Description
	return app.List[row]{
		Items: all,
		Columns: []app.Column[row]{
			{Name: "name"},
			{Name: "state"},
			{Name: "source"},
			{Name: "topics", Text: func(d row) string { return fmt.Sprint(len(d.Topics)) }},
			{Name: "lag"},
			{Name: "behind", JSON: "lag_seconds", Text: func(d row) string { return behind(d.Lag) }},
			{Name: "problems", Text: func(d row) string { return fmt.Sprint(len(d.Problems())) }},
			{Name: "source_cluster", Wide: true},
			{Name: "reason", Sparse: true},
		},
	}
}

func topicList(topics []mirrors.TopicDescription) app.List[mirrors.TopicDescription] {
	type row = mirrors.TopicDescription
	return app.List[row]{
		Items: topics,
		Columns: []app.Column[row]{
			{Name: "topic", JSON: "name"},
			{Name: "state", Text: func(t row) string { return withDirection(t.State, t.Reversed) }},
			{Name: "partitions", Text: func(t row) string { return fmt.Sprint(len(t.Partitions)) }},
			{Name: "lag"},
			{Name: "behind", JSON: "lag_seconds", Text: func(t row) string { return behind(t.Lag) }},
			{Name: "reason", Sparse: true},
		},
	}
}

// page prints a mirror for people.
type page struct{ wide, partitions bool }

func (p page) print(w io.Writer, d *mirrors.Description) {
	lag := humanize.Or(d.Offsets, "unknown", humanize.Number[int64])
	fmt.Fprintf(w, "%s   %s   from %s   lag %s", d.Name, d.State, d.Source, lag)
	if d.Seconds > 0 {
		fmt.Fprintf(w, ", %s behind", behind(d.Lag))
	}
	fmt.Fprintln(w)
	if d.Failover != nil {
		fmt.Fprintln(w, d.Failover.Summary)
	}

	printSection(w, p.wide, d.Topics, topicList(nil).Columns)
	if p.partitions {
		printPartitions(w, d.Topics)
	}
	printAborted(w, d.Topics)
	printSetAside(w, d.Topics)
	printGroups(w, d.Groups)

	if p.wide {
		printSection(w, true, slices.Sorted(maps.Keys(d.Config)), []app.Column[string]{
			{Name: "key", Text: func(key string) string { return key }},
			{Name: "value", Text: func(key string) string { return d.Config[key] }},
		})
	}
	printNotes(w, d.Notes)
}

func printPartitions(w io.Writer, topics []mirrors.TopicDescription) {
	type row struct {
		Topic string `json:"topic"`
		mirrors.PartitionDescription
	}

	var rows []row
	for _, t := range topics {
		for _, p := range t.Partitions {
			rows = append(rows, row{t.Name, p})
		}
	}

	printSection(w, false, rows, []app.Column[row]{
		{Name: "topic"}, {Name: "partition"}, {Name: "state"}, {Name: "end"}, {Name: "copied"}, {Name: "lag"},
		{Name: "behind", Text: func(r row) string { return behind(r.Lag) }},
		{Name: "reason", Sparse: true},
	})
}

// printAborted lists the transactions that a failover has aborted.
func printAborted(w io.Writer, topics []mirrors.TopicDescription) {
	type row struct {
		Topic string `json:"topic"`
		mirrors.Transaction
	}

	var rows []row
	for _, t := range topics {
		for _, transaction := range t.Aborted {
			rows = append(rows, row{t.Name, transaction})
		}
	}
	if len(rows) == 0 {
		return
	}

	if slices.ContainsFunc(topics, func(t mirrors.TopicDescription) bool { return len(t.Aborted) > 0 && t.Rewind == nil }) {
		fmt.Fprintln(w, "\nThe failover has aborted these open transactions. Other partitions may have committed them.")
	} else {
		fmt.Fprintln(w, "\nThese transactions were open at the cut, and are aborted in all partitions.")
	}
	_ = app.PrintTable(w, false, rows, []app.Column[row]{
		{Name: "topic"}, {Name: "partition"}, {Name: "producer_id"}, {Name: "first_offset"},
	})
}

func printSetAside(w io.Writer, topics []mirrors.TopicDescription) {
	type row struct {
		Topic     string `json:"topic"`
		SideTopic string `json:"side_topic"`
		mirrors.Range
	}

	var rows []row
	for _, t := range topics {
		for _, removed := range client.Deref(t.Rewind).Removed {
			rows = append(rows, row{t.Name, t.Rewind.SideTopic, removed})
		}
	}
	if len(rows) == 0 {
		return
	}

	fmt.Fprintln(w, "\nThese offsets from after the cut are now in side topics, which stay until you delete them.")
	_ = app.PrintTable(w, false, rows, []app.Column[row]{
		{Name: "topic"}, {Name: "partition"}, {Name: "from"}, {Name: "to"}, {Name: "side_topic"},
	})
}

func printGroups(w io.Writer, groups []mirrors.GroupDescription) {
	type row = mirrors.GroupDescription
	canMove := map[string]string{
		mirrors.GroupReady:   "yes",
		mirrors.GroupRunning: "once its members have stopped",
		mirrors.GroupWaiting: "not yet",
	}

	printSection(w, false, groups, []app.Column[row]{
		{Name: "group", JSON: "name"},
		{Name: "state", Text: func(g row) string { return withDirection(g.State, g.Reversed) }},
		{Name: "can_move", Text: func(g row) string { return humanize.OrDash(canMove[g.State]) }},
		{Name: "topics", Text: func(g row) string { return humanize.OrDash(humanize.Some(g.Topics, 3, "and more")) }},
		{Name: "age", Text: func(g row) string { return behind(mirrors.Lag{Seconds: g.AgeSeconds}) }},
		{Name: "reason", Sparse: true},
	})
}

// printSection prints a table after a blank line, unless it is empty.
func printSection[T any](w io.Writer, wide bool, items []T, columns []app.Column[T]) {
	if len(items) > 0 {
		fmt.Fprintln(w)
		_ = app.PrintTable(w, wide, items, columns) // the App notices lost output
	}
}

// printNotes prints the problems last, where they stay in view.
func printNotes(w io.Writer, notes []mirrors.Note) {
	if len(notes) > 0 {
		fmt.Fprintln(w)
	}

	for _, label := range []string{"note", "problem"} {
		for _, n := range notes {
			if n.Problem != (label == "problem") {
				continue
			}

			fmt.Fprintf(w, "%s: %s\n", label, n)
			if n.Try != "" {
				fmt.Fprintf(w, "  try: %s\n", n.Try)
			}
		}
	}
}

// problemError returns a failure if some notes are problems. has is the verb of its message.
func problemError(mirror, has string, notes []mirrors.Note) error {
	problems := (&mirrors.Description{Notes: notes}).Problems()
	if len(problems) == 0 {
		return nil
	}

	return &failure.Error{
		Code: failure.CodeUnhealthy,
		What: fmt.Sprintf("mirror %s %s %s", mirror, has, humanize.Count(len(problems), "problem")),
		Why:  problems[0].String(),
		Try:  problems[0].Try,
	}
}

func withDirection(state string, reversed bool) string {
	if reversed {
		return state + " (reversed)"
	}
	return state
}

func behind(lag mirrors.Lag) string {
	if lag.Seconds == 0 {
		return "-"
	}
	return humanize.Duration(time.Duration(lag.Seconds) * time.Second)
}
