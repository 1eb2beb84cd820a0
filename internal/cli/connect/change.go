package connect

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/run"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

func create(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "create FILE", Short: "Add the connector in a file of properties or JSON to a worker", Args: app.Exactly("FILE"),
		Example: "  klamm connect create lines.properties\n  klamm connect create lines.json --replace",
	}
	dry := app.DryRunFlag(c)
	replace := c.Flags().Bool("replace", false, "replace the configuration if the connector exists")
	return withWorker(a, c, func(ctx context.Context, w *worker, args []string) error {
		creation, err := run.ReadConnector(args[0])
		if err != nil {
			return err
		}
		if strings.Trim(creation.Name, ".") == "" || creation.Config.Set()["connector.class"] == "" {
			return &failure.Error{
				Code: failure.CodeConfig, What: args[0] + " needs a name and a connector.class", Try: "klamm connect plugins",
			}
		}
		did, would := "created", "would create"
		method, target, body := http.MethodPost, "/connectors", any(creation)
		if *replace && w.call(ctx, http.MethodGet, path(creation.Name), nil, nil) == nil {
			did, would = "replaced", "would replace"
			method, target, body = http.MethodPut, path(creation.Name)+"/config", creation.Config
		}
		if *dry {
			err = w.validate(ctx, args[0], creation.Config)
		} else {
			err = w.call(ctx, method, target, body, nil)
		}
		if err == nil {
			a.Say("%s connector %s", app.Verb(*dry, did, would), creation.Name)
		}
		return err
	})
}

func (w *worker) validate(ctx context.Context, file string, config spec.Values) error {
	var result struct {
		Configs []struct{ Value struct{ Errors []string } }
	}
	target := "/connector-plugins/" + url.PathEscape(config.Set()["connector.class"]) + "/config/validate"
	if err := w.call(ctx, http.MethodPut, target, config, &result); err != nil {
		return err
	}
	var problems []string
	for _, key := range result.Configs {
		problems = append(problems, key.Value.Errors...)
	}
	if len(problems) > 0 {
		return &failure.Error{Code: failure.CodeConfig, What: file + " is not a valid connector", Why: strings.Join(problems, "\n")}
	}
	return nil
}

// change sends a request without a body about a connector. A dry run only checks that the connector exists.
func (w *worker) change(ctx context.Context, dry *bool, method, name, suffix string) error {
	if *dry {
		method, suffix = http.MethodGet, ""
	}
	return w.call(ctx, method, path(name)+suffix, nil, nil)
}

func setTarget(a *app.App, verb, did, short string) *cobra.Command {
	c := &cobra.Command{Use: verb + " NAME", Short: short, Args: app.Exactly("NAME"), Example: "  klamm connect " + verb + " lines"}
	dry := app.DryRunFlag(c)
	return withWorker(a, c, func(ctx context.Context, w *worker, args []string) error {
		err := w.change(ctx, dry, http.MethodPut, args[0], "/"+verb)
		if err == nil {
			a.Say("%s connector %s", app.Verb(*dry, did, "would "+verb), args[0])
		}
		return err
	})
}

func restart(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "restart NAME", Short: "Restart a connector and its tasks", Args: app.Exactly("NAME"),
		Example: "  klamm connect restart lines\n  klamm connect restart lines --failed\n  klamm connect restart lines --task 0",
	}
	dry := app.DryRunFlag(c)
	failed := c.Flags().Bool("failed", false, "restart only what has failed")
	task := c.Flags().Uint("task", 0, "restart only the task with this number")
	return withWorker(a, c, func(ctx context.Context, w *worker, args []string) error {
		what, suffix := "connector "+args[0], fmt.Sprintf("/restart?includeTasks=true&onlyFailed=%t", *failed)
		switch one := c.Flags().Changed("task"); {
		case one && *failed:
			return app.Usage(c, "--task and --failed cannot be combined")
		case one:
			what, suffix = fmt.Sprintf("task %d of %s", *task, what), fmt.Sprintf("/tasks/%d/restart", *task)
		case *failed:
			what = "what has failed of " + what
		}
		err := w.change(ctx, dry, http.MethodPost, args[0], suffix)
		if err == nil {
			a.Say("%s %s", app.Verb(*dry, "restarting", "would restart"), what)
		}
		return err
	})
}

func remove(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "delete NAME", Short: "Delete a connector, and keep its offsets", Args: app.Exactly("NAME"),
		Example: "  klamm connect delete lines\n  klamm connect delete lines -y",
	}
	harm := app.HarmFlags(c)
	harm.Warning = "Its configuration is lost; its offsets and topics stay"
	return withWorker(a, c, func(ctx context.Context, w *worker, args []string) error {
		err := w.destroy(ctx, a, harm, args[0], "delete connector "+args[0], func() error {
			return w.call(ctx, http.MethodDelete, path(args[0]), nil, nil)
		})
		if err == nil {
			a.Say("%s connector %s", app.Verb(*harm.DryRun, "deleted", "would delete"), args[0])
		}
		return err
	})
}

// destroy calls do if the connector exists and the user has confirmed, except in a dry run.
func (w *worker) destroy(ctx context.Context, a *app.App, harm *app.Harm, name, deed string, do func() error) error {
	if err := w.call(ctx, http.MethodGet, path(name), nil, nil); err != nil || *harm.DryRun {
		return err
	}
	if err := harm.Ask(a, name, deed); err != nil {
		return err
	}
	return do()
}
