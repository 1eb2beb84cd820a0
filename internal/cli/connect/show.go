package connect

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/store"
)

type connectorRow struct {
	Name    string      `json:"name"`
	Type    string      `json:"type"`
	State   store.State `json:"state"`
	Tasks   int         `json:"tasks"`
	Running int         `json:"running"`
	Failed  int         `json:"failed"`
	Class   string      `json:"class"`
	// Retrying counts the running tasks that wait for an outage to end.
	Retrying int `json:"retrying"`
	// Error is the first error of the connector or a task.
	Error string `json:"error"`
}

func newConnectorRow(s herder.Status, class string) connectorRow {
	row := connectorRow{Name: s.Name, Type: s.Type, State: s.Connector.State, Tasks: len(s.Tasks), Class: class, Error: s.Connector.Trace}
	for _, task := range s.Tasks {
		row.Error = cmp.Or(row.Error, task.Trace)
		switch task.State {
		case store.StateFailed:
			row.Failed++
		case store.StateRunning:
			row.Running++
			if task.Trace != "" {
				row.Retrying++
			}
		}
	}
	return row
}

func firstLine(trace string) string {
	line, _, _ := strings.Cut(trace, "\n")
	return humanize.OrDash(line)
}

func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List the connectors and their states", Args: app.Exactly(),
		Example: "  klamm connect list\n  klamm connect list --url http://connect:8083 -o json",
	}
	form := app.OutputFlag(c)
	withWorker(a, c, func(ctx context.Context, w *worker, _ []string) error {
		var connectors map[string]struct {
			Info   herder.Info
			Status herder.Status
		}
		if err := w.call(ctx, http.MethodGet, "/connectors?expand=status&expand=info", nil, &connectors); err != nil {
			return err
		}
		l := app.List[connectorRow]{Columns: []app.Column[connectorRow]{
			{Name: "name"}, {Name: "type"}, {Name: "state"}, {Name: "tasks"}, {Name: "running"}, {Name: "failed"},
			{Name: "retrying"}, {Name: "class", Wide: true},
			{Name: "error", Sparse: true, Text: func(r connectorRow) string { return firstLine(r.Error) }},
		}}
		for _, name := range slices.Sorted(maps.Keys(connectors)) {
			l.Items = append(l.Items, newConnectorRow(connectors[name].Status, connectors[name].Info.Config["connector.class"]))
		}
		return app.PrintFound(a, form, l, nil, "no connectors yet; klamm connect create FILE adds one")
	})
	a.Watchable(c)
	return c
}

type jobRow struct {
	Job      string         `json:"job"`
	State    store.State    `json:"state"`
	Worker   string         `json:"worker"`
	Progress store.Progress `json:"progress,omitzero"`
	Error    string         `json:"error"`
}

func status(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "status NAME", Short: "Show the state of a connector and its tasks, with errors and progress", Args: app.Exactly("NAME"),
		Example: "  klamm connect status lines\n  klamm connect status lines --watch",
		Long:    "Show the state of a connector and its tasks. The exit code is 6 if one of them has failed.",
	}
	form := app.OutputFlag(c)
	withWorker(a, c, func(ctx context.Context, w *worker, args []string) error {
		var s herder.Status
		if err := w.call(ctx, http.MethodGet, path(args[0])+"/status", nil, &s); err != nil {
			return err
		}
		l := app.List[jobRow]{Columns: []app.Column[jobRow]{
			{Name: "job"}, {Name: "state"}, {Name: "worker"},
			{Name: "progress", Sparse: true, Text: func(r jobRow) string { return describeProgress(r.Progress) }},
			{Name: "error", Sparse: true, Text: func(r jobRow) string { return firstLine(r.Error) }},
		}}
		add := func(job string, s herder.JobStatus) {
			l.Items = append(l.Items, jobRow{job, s.State, s.Worker, s.Progress, s.Trace})
		}
		add("connector", s.Connector)
		for _, task := range s.Tasks {
			add("task "+strconv.Itoa(task.ID), task.JobStatus)
		}
		if err := app.PrintList(a, form, l); err != nil {
			return err
		}
		if slices.ContainsFunc(l.Items, func(r jobRow) bool { return r.State == store.StateFailed }) {
			return app.Said(app.ExitUnhealthy)
		}
		return nil
	})
	a.Watchable(c)
	return c
}

func describeProgress(p store.Progress) string {
	switch {
	case p == store.Progress{}:
		return "-"
	case p.Total > 0:
		return fmt.Sprintf("%s: %d of about %d", p.Step, p.Done, p.Total)
	}
	return fmt.Sprintf("%s: %d", p.Step, p.Done)
}
