package connect

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/run"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connectclient"
)

func create(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "create FILE", Short: "Add the connector in a file of properties or JSON to a worker", Args: app.Exactly("FILE"),
		Example: "  klamm connect create lines.properties\n  klamm connect create lines.json --replace",
	}
	dry := app.DryRunFlag(c)
	replace := c.Flags().Bool("replace", false, "replace the configuration if the connector exists")
	return withWorker(a, c, func(ctx context.Context, w *connectclient.Client, args []string) error {
		creation, err := run.ReadConnector(args[0])
		if err != nil {
			return err
		}
		if err := checkRequired(args[0], creation); err != nil {
			return err
		}

		allowForJava(a, w)
		did, would := "created", "would create"
		send := func() error { return w.Create(ctx, creation) }
		if *replace && exists(ctx, w, creation.Name) == nil {
			did, would = "replaced", "would replace"
			send = func() error { return w.Replace(ctx, creation.Name, creation.Config) }
			if err := w.Unmask(ctx, creation.Name, creation.Config); err != nil {
				return err
			}
		}
		if *dry {
			err = validate(ctx, w, args[0], creation.Config)
		} else {
			err = send()
		}
		if err == nil {
			a.Say("%s connector %s", app.Verb(*dry, did, would), creation.Name)
		}
		return err
	})
}

// checkRequired names a missing key without which no request can be sent.
func checkRequired(file string, creation spec.Creation) error {
	switch {
	case creation.Name == "":
		return &failure.Error{Code: failure.CodeConfig, What: file + ` lacks the key "name"`}
	case strings.Trim(creation.Name, ".") == "":
		return &failure.Error{Code: failure.CodeConfig, What: "the name in " + file + " has only dots; choose another"}
	case creation.Config.Set()["connector.class"] == "":
		return &failure.Error{Code: failure.CodeConfig, What: file + ` lacks the key "connector.class"`, Try: "klamm connect plugins"}
	}
	return nil
}

func validate(ctx context.Context, w *connectclient.Client, file string, config spec.Values) error {
	problems, err := w.Validate(ctx, config)
	if err != nil || len(problems) == 0 {
		return err
	}
	messages := client.Map(problems, func(p connectclient.Problem) string { return p.Message })
	return &failure.Error{Code: failure.CodeConfig, What: file + " is not a valid connector", Why: strings.Join(messages, "\n")}
}

func exists(ctx context.Context, w *connectclient.Client, name string) error {
	_, err := w.Info(ctx, name)
	return err
}

// change calls do. A dry run only checks that the connector exists.
func change(ctx context.Context, w *connectclient.Client, dry *bool, name string, do func() error) error {
	if *dry {
		return exists(ctx, w, name)
	}
	return do()
}

func setTarget(a *app.App, verb, did, short string) *cobra.Command {
	c := &cobra.Command{Use: verb + " NAME", Short: short, Args: app.Exactly("NAME"), Example: "  klamm connect " + verb + " lines"}
	dry := app.DryRunFlag(c)
	return withWorker(a, c, func(ctx context.Context, w *connectclient.Client, args []string) error {
		err := change(ctx, w, dry, args[0], func() error { return w.SetTarget(ctx, args[0], verb) })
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
	return withWorker(a, c, func(ctx context.Context, w *connectclient.Client, args []string) error {
		what, do := "connector "+args[0], func() error { return w.Restart(ctx, args[0], *failed) }
		switch one := c.Flags().Changed("task"); {
		case one && *failed:
			return app.Usage(c, "--task and --failed cannot be combined")
		case one:
			what, do = fmt.Sprintf("task %d of %s", *task, what), func() error { return w.RestartTask(ctx, args[0], *task) }
		case *failed:
			what = "what has failed of " + what
		}
		err := change(ctx, w, dry, args[0], do)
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
	return withWorker(a, c, func(ctx context.Context, w *connectclient.Client, args []string) error {
		err := destroy(ctx, w, a, harm, args[0], "delete connector "+args[0], func() error {
			return w.Delete(ctx, args[0])
		})
		if err == nil {
			a.Say("%s connector %s", app.Verb(*harm.DryRun, "deleted", "would delete"), args[0])
		}
		return err
	})
}

// destroy calls do if the connector exists and the user has confirmed, except in a dry run.
func destroy(ctx context.Context, w *connectclient.Client, a *app.App, harm *app.Harm, name, deed string, do func() error) error {
	if err := exists(ctx, w, name); err != nil || *harm.DryRun {
		return err
	}
	if err := harm.Ask(a, name, deed); err != nil {
		return err
	}
	return do()
}
