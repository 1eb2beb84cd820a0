package cluster

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
)

// bytesOrDash returns a size for people.
func bytesOrDash(n *int64) string { return humanize.Or(n, "-", humanize.Bytes) }

// nodeColumns returns the columns for a list of brokers.
func nodeColumns() []app.Column[health.Node] {
	return []app.Column[health.Node]{
		{Name: "node_id"}, {Name: "host"}, {Name: "port"}, {Name: "rack"},
		{Name: "controller", Text: func(r health.Node) string { return humanize.Yes(r.Controller) }},
		{Name: "fenced", Text: func(r health.Node) string { return humanize.Yes(r.Fenced) }},
		{Name: "partitions_led"}, {Name: "replicas", Wide: true}, {Name: "replicas_out_of_sync", Wide: true},
		{Name: "bytes", Text: func(r health.Node) string { return bytesOrDash(r.Bytes) }},
	}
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
			return app.PrintList(a, form, app.List[health.Node]{
				Items: s.Nodes(health.LogDirs(ctx, cl)), Columns: nodeColumns(), ID: func(r health.Node) string { return fmt.Sprint(r.ID) },
			})
		})
	}
	a.Watchable(c)
	return c
}

// nodePage is the output of describe for one broker.
type nodePage struct {
	health.Node
	Version    string    `json:"version"` // empty if the broker did not answer
	Dirs       []logDir  `json:"log_dirs"`
	Configs    []setting `json:"configs"` // keys that differ from the default
	Notes      []string  `json:"notes,omitempty"`
	unanswered error
}

// logDir is a log directory of a broker.
type logDir struct {
	Dir        string `json:"directory"`
	Partitions int    `json:"partitions"`
	Bytes      int64  `json:"bytes"`
	Total      *int64 `json:"total_bytes"`  // of its disk; null if unknown
	Usable     *int64 `json:"usable_bytes"` // of its disk; null if unknown
	Error      string `json:"error"`        // empty if it is online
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
			pages, fails := nodePages(*s, ctx, cl, ids)
			return cmp.Or(app.PrintPages(a, form, len(args), app.List[nodePage]{
				Items: pages,
				ID:    func(p nodePage) string { return fmt.Sprint(p.ID) },
				Columns: []app.Column[nodePage]{
					{Name: "node_id"}, {Name: "host"}, {Name: "port"}, {Name: "version"}, {Name: "partitions_led"},
					{Name: "replicas"},
				},
			}, func(w io.Writer, p nodePage) { p.print(w) }), app.Partly(a, len(pages), fails))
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

// nodePages collects the details of brokers.
func nodePages(s health.Cluster, ctx context.Context, cl *client.Client, ids []int32) (pages []nodePage, fails []*failure.Error) {
	dirs := health.LogDirs(ctx, cl)
	rows := s.Nodes(dirs)
	active := slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return !slices.Contains(s.Active(), id) })
	told := health.Versions(ctx, cl, active)
	ctx, cancel := context.WithTimeout(ctx, health.Patience)
	defer cancel()
	configs := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeBroker, Names: humanize.IDTexts(active)})
	for _, id := range ids {
		i := slices.IndexFunc(rows, func(r health.Node) bool { return r.ID == id })
		if i < 0 {
			fails = append(fails, missingNode(id))
			continue
		}
		p := nodePage{Node: rows[i], Version: told[id].Software, unanswered: told[id].Err, Dirs: []logDir{}, Configs: []setting{}}
		on := dirs[id]
		for _, d := range on.Sorted() {
			row := logDir{Dir: d.Dir, Bytes: d.Size()}
			d.Topics.Each(func(kadm.DescribedLogDirPartition) { row.Partitions++ })
			if d.TotalBytes >= 0 && d.UsableBytes >= 0 {
				row.Total, row.Usable = &d.TotalBytes, &d.UsableBytes
			}
			if d.Err != nil {
				row.Error = health.ErrorText(d.Err)
			}
			p.Dirs = append(p.Dirs, row)
		}
		if of := configs[strconv.Itoa(int(id))]; of != nil {
			if of.Err != nil && p.unanswered == nil {
				p.Notes = append(p.Notes, "could not read the configuration: "+health.ErrorText(of.Err))
			}
			for _, row := range of.Rows {
				if !row.IsDefault() {
					p.Configs = append(p.Configs, setting{&id, row})
				}
			}
		}
		pages = append(pages, p)
	}
	return pages, fails
}

// print writes the page for people.
func (p *nodePage) print(w io.Writer) {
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
	case p.unanswered != nil:
		fmt.Fprintf(w, "not answering: %s\n", health.ErrorText(p.unanswered))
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
		_ = app.PrintTable(w, false, p.Dirs, []app.Column[logDir]{
			{Name: "log_directory", JSON: "directory"}, {Name: "replicas", JSON: "partitions"},
			{Name: "size", Text: func(d logDir) string { return humanize.Bytes(d.Bytes) }},
			{Name: "free", Text: func(d logDir) string { return bytesOrDash(d.Usable) }},
			{Name: "of", Text: func(d logDir) string { return bytesOrDash(d.Total) }},
			{Name: "state", Text: func(d logDir) string { return cmp.Or(d.Error, "online") }},
		})
	}
	if len(p.Configs) > 0 {
		fmt.Fprintln(w)
		_ = app.PrintTable(w, false, p.Configs, []app.Column[setting]{
			{Name: "configuration", JSON: "key"}, {Name: "value", Text: func(c setting) string { return c.Text() }}, {Name: "source", Text: func(c setting) string { return c.FromText() }},
		})
	}
	if p.Fenced || p.unanswered != nil {
		fmt.Fprintln(w, "\nMore: klamm cluster health")
		return
	}
	fmt.Fprintf(w, "\nMore: klamm cluster config --broker %d --all   klamm node log-level %d\n", p.ID, p.ID)
}
