package connect

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/service/connectclient"
)

func firstLine(trace string) string {
	line, _, _ := strings.Cut(trace, "\n")
	return humanize.OrDash(line)
}

func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List the connectors and their states", Args: app.Exactly(),
		Example: "  klamm connect list\n  klamm connect list --url http://connect:8083 -o json",
		Long: "List the connectors and their states. The table shows a connector as FAILED if all of its tasks have\n" +
			"failed, and as DEGRADED if some have. JSON has that in overall_state, and the connector's own state\nin state.",
	}
	form := app.OutputFlag(c)
	withWorker(a, c, func(ctx context.Context, w *connectclient.Client, _ []string) error {
		connectors, err := w.List(ctx)
		if err != nil {
			return err
		}
		l := app.List[connectclient.Summary]{Columns: []app.Column[connectclient.Summary]{
			{Name: "name"}, {Name: "type"},
			{Name: "state", Text: func(r connectclient.Summary) string { return humanize.OrDash(r.Overall) }},
			{Name: "tasks"}, {Name: "running"}, {Name: "failed"}, {Name: "retrying"}, {Name: "class", Wide: true},
			{Name: "runtime", Sparse: true},
			{Name: "warnings", Sparse: true, Text: describeWarnings},
			{Name: "error", Sparse: true, Text: func(r connectclient.Summary) string { return firstLine(r.Error) }},
		}}
		l.Items = client.Map(connectors, connectclient.Connector.Summary)
		if slices.ContainsFunc(l.Items, func(r connectclient.Summary) bool { return r.Runtime != "" }) {
			defer a.Say("some connectors run in Java; %s", javaCaveat)
		}
		return app.PrintFound(a, form, l, nil, "no connectors yet; klamm connect create FILE adds one")
	})
	a.Watchable(c)
	return c
}

func describeWarnings(r connectclient.Summary) string {
	if r.Warnings == 0 {
		return humanize.OrDash("")
	}

	return strconv.Itoa(r.Warnings)
}

type jobRow struct {
	Job      string         `json:"job"`
	State    store.State    `json:"state"`
	Worker   string         `json:"worker"`
	Progress store.Progress `json:"progress,omitzero"`
	Error    string         `json:"error"`
	Warnings []string       `json:"warnings,omitempty"`
}

func status(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "status NAME", Short: "Show the state of a connector and its tasks, with errors, warnings and progress", Args: app.Exactly("NAME"),
		Example: "  klamm connect status lines\n  klamm connect status lines --watch",
		Long:    "Show the state of a connector and its tasks. The exit code is 6 if one of them has failed.",
	}
	form := app.OutputFlag(c)
	withWorker(a, c, func(ctx context.Context, w *connectclient.Client, args []string) error {
		s, err := w.Status(ctx, args[0])
		if err != nil {
			return err
		}
		l := app.List[jobRow]{Columns: []app.Column[jobRow]{
			{Name: "job"}, {Name: "state"}, {Name: "worker"},
			{Name: "progress", Sparse: true, Text: func(r jobRow) string { return describeProgress(r.Progress) }},
			{Name: "error", Sparse: true, Text: func(r jobRow) string { return firstLine(r.Error) }},
		}}
		add := func(job string, s herder.JobStatus) {
			l.Items = append(l.Items, jobRow{job, s.State, s.Worker, s.Progress, s.Trace, s.Warnings})
		}
		add("connector", s.Connector)
		for _, task := range s.Tasks {
			add("task "+strconv.Itoa(task.ID), task.JobStatus)
		}
		if err := app.PrintList(a, form, l); err != nil {
			return err
		}
		if s.Runtime == store.RuntimeJava {
			sayRunsInJava(a, s.Name, s.RuntimeReason)
		}
		for _, row := range l.Items {
			for _, warning := range row.Warnings {
				a.Say("warning: %s: %s", row.Job, warning)
			}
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
	case p.Done == 0 && p.Total == 0:
		return p.Step
	case p.Done == p.Total:
		return fmt.Sprintf("%s: %d of %d", p.Step, p.Done, p.Total)
	case p.Total > 0:
		return fmt.Sprintf("%s: %d of about %d", p.Step, p.Done, p.Total)
	}
	return fmt.Sprintf("%s: %d", p.Step, p.Done)
}
