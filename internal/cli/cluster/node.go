package cluster

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/nodes"
)

// bytesOrDash returns a size for people.
func bytesOrDash(n *int64) string { return humanize.Or(n, "-", humanize.Bytes) }

// nodeColumns returns the columns for a list of brokers.
func nodeColumns(rows []health.Node) []app.Column[health.Node] {
	columns := []app.Column[health.Node]{
		{Name: "node_id"}, {Name: "host"}, {Name: "port"}, {Name: "rack"},
		{Name: "controller", Text: func(r health.Node) string { return humanize.Yes(r.Controller) }},
		{Name: "fenced", Text: func(r health.Node) string { return humanize.Yes(r.Fenced) }},
		{Name: "partitions_led"}, {Name: "replicas", Wide: true}, {Name: "replicas_out_of_sync", Wide: true},
		{Name: "bytes", Text: func(r health.Node) string { return bytesOrDash(r.Bytes) }},
	}
	if !slices.ContainsFunc(rows, func(r health.Node) bool { return r.Silent }) {
		return columns
	}

	return append(columns, app.Column[health.Node]{Name: "note", Text: func(r health.Node) string {
		if r.Silent {
			return "does not answer"
		}
		return "-"
	}})
}

// nodeList returns klamm node list.
func nodeList(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List brokers", Args: app.Exactly(),
		Example: "  klamm node list\n  klamm node list -o wide\n  klamm node list -o json",
	}
	form := app.OutputFlag(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		return app.RunWith(a, c, health.Describe, true, func(ctx context.Context, cl *client.Client, s *health.Cluster) error {
			if s.Controller < 0 {
				a.Say("there is no active controller, so no node can be fenced or elected; see klamm cluster health")
			}

			s.AskMoves(ctx, cl)
			rows := s.Nodes(health.LogDirs(ctx, cl))
			return app.PrintList(a, form, app.List[health.Node]{
				Items: rows, Columns: nodeColumns(rows), ID: func(r health.Node) string { return fmt.Sprint(r.ID) },
			})
		})
	}
	a.Watchable(c)
	return c
}

// nodeDescribe returns klamm node describe.
func nodeDescribe(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "describe ID...", Short: "Show the details of brokers: disks, replicas, configuration", Args: app.AtLeast("ID"),
		Example: "  klamm node describe 1\n  klamm node describe 1 2 3 -o json",
	}
	form := app.OutputFlag(c)
	c.ValidArgsFunction = a.CompleteNodes()
	c.RunE = func(c *cobra.Command, args []string) error {
		ids, err := nodeIDs(c, args)
		if err != nil {
			return err
		}
		return app.RunWith(a, c, health.Describe, true, func(ctx context.Context, cl *client.Client, s *health.Cluster) error {
			pages, fails := nodes.Describe(ctx, cl, s, ids)
			return cmp.Or(app.PrintPages(a, form, len(args), app.List[nodes.Details]{
				Items: pages,
				ID:    func(p nodes.Details) string { return fmt.Sprint(p.ID) },
				Columns: []app.Column[nodes.Details]{
					{Name: "node_id"}, {Name: "host"}, {Name: "port"}, {Name: "version"}, {Name: "partitions_led"},
					{Name: "replicas"},
				},
			}, printNode), app.Partly(a, len(pages), fails))
		})
	}
	a.Watchable(c)
	return c
}

// withNodeID returns the RunE of a command whose only argument is a node id.
func withNodeID(f func(*cobra.Command, int32) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		ids, err := nodeIDs(c, args)
		if err != nil {
			return err
		}
		return f(c, ids[0])
	}
}

// nodeIDs parses broker ids and removes duplicates.
func nodeIDs(c *cobra.Command, args []string) (ids []int32, err error) {
	for _, arg := range args {
		n, err := strconv.ParseInt(arg, 10, 32)
		if err != nil || n < 0 {
			return nil, app.Usage(c, "%s is not a node id; klamm node list shows them", arg)
		}
		if !slices.Contains(ids, int32(n)) {
			ids = append(ids, int32(n))
		}
	}
	return ids, nil
}

// printNode writes the details of a broker for people.
func printNode(w io.Writer, p nodes.Details) {
	fmt.Fprintf(w, "node %d   %s", p.ID, health.Member{Host: p.Host, Port: p.Port}.Addr())
	if p.Rack != "" {
		fmt.Fprintf(w, ", rack %s", p.Rack)
	}
	if p.Version != "" {
		fmt.Fprintf(w, ", %s", p.Version)
	}
	if p.Controller {
		fmt.Fprint(w, ", the active controller")
	}
	fmt.Fprintln(w)
	switch {
	case p.Fenced:
		fmt.Fprintln(w, "fenced: registered, but not serving clients")
	case p.Unanswered != nil:
		fmt.Fprintf(w, "not answering: %s\n", health.ErrorText(p.Unanswered))
	}
	fmt.Fprintf(w, "leads %s, holds %s, ", humanize.Count(p.Leads, "partition"), humanize.Count(p.Replicas, "replica"))
	if p.OutOfSync == 0 {
		fmt.Fprintln(w, "all in sync")
	} else {
		fmt.Fprintf(w, "%d not in sync\n", p.OutOfSync)
	}
	for _, n := range p.Notes {
		fmt.Fprintln(w, n)
	}
	if len(p.Dirs) > 0 {
		fmt.Fprintln(w)
		_ = app.PrintTable(w, false, p.Dirs, []app.Column[nodes.LogDir]{
			{Name: "log_directory", JSON: "directory"}, {Name: "replicas", JSON: "partitions"},
			{Name: "size", Text: func(d nodes.LogDir) string { return humanize.Bytes(d.Bytes) }},
			{Name: "free", Text: func(d nodes.LogDir) string { return bytesOrDash(d.Usable) }},
			{Name: "of", Text: func(d nodes.LogDir) string { return bytesOrDash(d.Total) }},
			{Name: "state", Text: func(d nodes.LogDir) string { return cmp.Or(d.Error, "online") }},
		})
	}
	if len(p.Configs) > 0 {
		fmt.Fprintln(w)
		_ = app.PrintTable(w, false, p.Configs, []app.Column[nodes.Setting]{
			{Name: "configuration", JSON: "key"}, {Name: "value", Text: func(c nodes.Setting) string { return c.Text() }},
			{Name: "source", Text: func(c nodes.Setting) string { return c.FromText() }},
		})
	}
	if p.Fenced || p.Unanswered != nil {
		fmt.Fprintln(w, "\nMore: klamm cluster health")
		return
	}
	fmt.Fprintf(w, "\nMore: klamm cluster config --broker %d --all   klamm node log-level %d\n", p.ID, p.ID)
}
